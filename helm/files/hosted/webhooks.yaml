- name: hostedzones.validate.hosted.dns.appthrust.io
  admissionReviewVersions:
  - v1
  clientConfig:
    service:
      namespace: dns-api-system
      name: dns-api-webhook-service
      port: 443
      path: /validate/hosted.dns.appthrust.io/v1alpha1/hostedzones
  rules:
  - apiGroups:
    - hosted.dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - DELETE
    - UPDATE
    resources:
    - hostedzones
    scope: Namespaced
  failurePolicy: Fail
  matchPolicy: Equivalent
  sideEffects: None
  timeoutSeconds: 10
