- op: add
  path: /webhooks/0/matchConditions/-
  value:
    expression: request.operation != 'CREATE' || request.name != 'rfc2136.dns.appthrust.io'
    name: rfc2136.dns.appthrust.io
- op: add
  path: /webhooks/17/matchConditions/-
  value:
    expression: request.operation != 'CREATE' || request.name != 'rfc2136.dns.appthrust.io-v1alpha1'
    name: rfc2136.dns.appthrust.io-v1alpha1
- op: add
  path: /webhooks/23/rules
  value:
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
- op: add
  path: /webhooks/24/rules
  value:
  - apiGroups:
    - rfc2136.dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - UPDATE
    resources:
    - rfc2136identities/status
    scope: Namespaced
