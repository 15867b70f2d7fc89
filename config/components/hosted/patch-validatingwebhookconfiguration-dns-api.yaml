- op: add
  path: /webhooks/0/matchConditions/-
  value:
    expression: request.operation != 'CREATE' || request.name != 'hosted.dns.appthrust.io'
    name: hosted.dns.appthrust.io
- op: add
  path: /webhooks/15/matchConditions/-
  value:
    expression: request.operation != 'CREATE' || request.name != 'hosted.dns.appthrust.io-v1alpha1'
    name: hosted.dns.appthrust.io-v1alpha1
- op: add
  path: /webhooks/-
  value:
    admissionReviewVersions:
    - v1
    clientConfig:
      service:
        name: dns-api-webhook-service
        namespace: dns-api-system
        path: /validate/hosted.dns.appthrust.io/v1alpha1/hostedzones
        port: 443
    failurePolicy: Fail
    matchPolicy: Equivalent
    name: hostedzones.validate.hosted.dns.appthrust.io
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
    sideEffects: None
    timeoutSeconds: 10
