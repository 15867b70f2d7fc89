- op: add
  path: /webhooks/0/matchConditions/-
  value:
    expression: request.operation != 'CREATE' || request.name != 'hosted.dns.appthrust.io'
    name: hosted.dns.appthrust.io
- op: add
  path: /webhooks/17/matchConditions/-
  value:
    expression: request.operation != 'CREATE' || request.name != 'hosted.dns.appthrust.io-v1alpha1'
    name: hosted.dns.appthrust.io-v1alpha1
- op: add
  path: /webhooks/21/rules
  value:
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
