apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: dns-api-manager
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
rules:
- apiGroups:
  - ''
  resources:
  - events
  verbs:
  - create
  - patch
- apiGroups:
  - ''
  resources:
  - namespaces
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - apiextensions.k8s.io
  resourceNames:
  - recordsets.dns.appthrust.io
  resources:
  - customresourcedefinitions
  verbs:
  - get
- apiGroups:
  - dns.appthrust.io
  resources:
  - providers
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - dns.appthrust.io
  resources:
  - recordsets
  verbs:
  - create
  - delete
  - list
  - patch
  - watch
- apiGroups:
  - dns.appthrust.io
  resources:
  - recordsets/status
  verbs:
  - patch
- apiGroups:
  - dns.appthrust.io
  resources:
  - recordwithdrawals
  verbs:
  - create
  - list
  - watch
- apiGroups:
  - dns.appthrust.io
  resources:
  - recordwithdrawals/status
  verbs:
  - patch
- apiGroups:
  - dns.appthrust.io
  resources:
  - recordwithdrawalwaivers
  verbs:
  - list
  - watch
- apiGroups:
  - dns.appthrust.io
  resources:
  - recordwithdrawalwaivers/status
  verbs:
  - patch
- apiGroups:
  - dns.appthrust.io
  resources:
  - zoneclasses
  verbs:
  - list
  - watch
- apiGroups:
  - dns.appthrust.io
  resources:
  - zonehistories
  verbs:
  - create
  - get
  - patch
- apiGroups:
  - dns.appthrust.io
  resources:
  - zones
  verbs:
  - get
  - list
  - patch
  - watch
- apiGroups:
  - dns.appthrust.io
  resources:
  - zones/status
  verbs:
  - patch
- apiGroups:
  - dns.appthrust.io
  resources:
  - zoneunits
  verbs:
  - create
  - delete
  - list
  - patch
  - watch
- apiGroups:
  - endpoint.dns.appthrust.io
  resources:
  - endpointprovidercapabilities
  verbs:
  - list
  - watch
- apiGroups:
  - endpoint.dns.appthrust.io
  resources:
  - endpointrecordsets
  verbs:
  - list
  - watch
- apiGroups:
  - endpoint.dns.appthrust.io
  resources:
  - endpointrecordsets/status
  verbs:
  - patch
- apiGroups:
  - ''
  resources:
  - services
  verbs:
  - list
  - watch
- apiGroups:
  - endpoint.dns.appthrust.io
  resources:
  - endpointrecordsets
  verbs:
  - create
  - delete
  - patch
- apiGroups:
  - ''
  resources:
  - secrets
  verbs:
  - get
- apiGroups:
  - cloudflare.dns.appthrust.io
  resources:
  - cloudflareidentities
  verbs:
  - list
  - watch
- apiGroups:
  - cloudflare.dns.appthrust.io
  resources:
  - cloudflareidentities/status
  verbs:
  - patch
- apiGroups:
  - dns.appthrust.io
  resources:
  - zoneclasses/status
  verbs:
  - patch
- apiGroups:
  - dns.appthrust.io
  resources:
  - zoneunits/status
  verbs:
  - patch
- apiGroups:
  - route53.dns.appthrust.io
  resources:
  - route53identities
  verbs:
  - list
  - watch
- apiGroups:
  - route53.dns.appthrust.io
  resources:
  - route53identities/status
  verbs:
  - patch
- apiGroups:
  - endpoint.cloudflare.dns.appthrust.io
  resources:
  - endpointrecordsetconversions
  verbs:
  - create
- apiGroups:
  - endpoint.route53.dns.appthrust.io
  resources:
  - endpointrecordsetconversions
  verbs:
  - create
