- op: add
  path: /rules/-
  value:
    apiGroups:
    - rfc2136.dns.appthrust.io
    resources:
    - rfc2136identities
    verbs:
    - list
    - watch
- op: add
  path: /rules/-
  value:
    apiGroups:
    - rfc2136.dns.appthrust.io
    resources:
    - rfc2136identities/status
    verbs:
    - patch
- op: add
  path: /rules/-
  value:
    apiGroups:
    - endpoint.rfc2136.dns.appthrust.io
    resources:
    - endpointrecordsetconversions
    verbs:
    - create
