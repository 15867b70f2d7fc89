- op: add
  path: /webhooks/0/matchConditions/-
  value:
    expression: request.operation != 'CREATE' || request.name != 'external.dns.appthrust.io'
    name: external.dns.appthrust.io
- op: add
  path: /webhooks/17/matchConditions/-
  value:
    expression: request.operation != 'CREATE' || request.name != 'external.dns.appthrust.io-v1alpha1'
    name: external.dns.appthrust.io-v1alpha1
