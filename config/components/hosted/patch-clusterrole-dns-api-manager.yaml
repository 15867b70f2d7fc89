- op: add
  path: /rules/-
  value:
    apiGroups:
    - hosted.dns.appthrust.io
    resources:
    - hostedzones
    verbs:
    - create
    - delete
    - get
    - list
    - patch
    - watch
- op: add
  path: /rules/-
  value:
    apiGroups:
    - endpoint.hosted.dns.appthrust.io
    resources:
    - endpointrecordsetconversions
    verbs:
    - create
