- op: add
  path: /webhooks/0/matchConditions/-
  value:
    expression: request.operation != 'CREATE' || request.name != 'rfc2136.dns.appthrust.io'
    name: rfc2136.dns.appthrust.io
- op: add
  path: /webhooks/15/matchConditions/-
  value:
    expression: request.operation != 'CREATE' || request.name != 'rfc2136.dns.appthrust.io-v1alpha1'
    name: rfc2136.dns.appthrust.io-v1alpha1
- op: add
  path: /webhooks/-
  value:
    admissionReviewVersions:
    - v1
    clientConfig:
      service:
        name: dns-api-webhook-service
        namespace: dns-api-system
        path: /validate/rfc2136.dns.appthrust.io/v1alpha1/rfc2136identities
        port: 443
    failurePolicy: Fail
    matchPolicy: Equivalent
    name: rfc2136identities.validate.rfc2136.dns.appthrust.io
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
    sideEffects: None
    timeoutSeconds: 10
- op: add
  path: /webhooks/-
  value:
    admissionReviewVersions:
    - v1
    clientConfig:
      service:
        name: dns-api-webhook-service
        namespace: dns-api-system
        path: /validate/rfc2136.dns.appthrust.io/v1alpha1/rfc2136identities/status
        port: 443
    failurePolicy: Fail
    matchPolicy: Equivalent
    name: rfc2136identities-status.validate.rfc2136.dns.appthrust.io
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
    sideEffects: None
    timeoutSeconds: 10
