- name: rfc2136identities.validate.rfc2136.dns.appthrust.io
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      namespace: dns-api-system
      name: dns-api-webhook-service
      port: 443
      path: /validate/rfc2136.dns.appthrust.io/v1alpha1/rfc2136identities
  rules:
  - apiGroups:
    - rfc2136.dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - rfc2136identities
    scope: Namespaced
  failurePolicy: Fail
  matchPolicy: Equivalent
  sideEffects: None
  timeoutSeconds: 10
- name: rfc2136identities-status.validate.rfc2136.dns.appthrust.io
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      namespace: dns-api-system
      name: dns-api-webhook-service
      port: 443
      path: /validate/rfc2136.dns.appthrust.io/v1alpha1/rfc2136identities/status
  rules:
  - apiGroups:
    - rfc2136.dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - UPDATE
    resources:
    - rfc2136identities/status
    scope: Namespaced
  failurePolicy: Fail
  matchPolicy: Equivalent
  sideEffects: None
  timeoutSeconds: 10
