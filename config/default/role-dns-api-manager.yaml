apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  namespace: dns-api-system
  name: dns-api-manager
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
rules:
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - create
- apiGroups:
  - coordination.k8s.io
  resourceNames:
  - dns-api-manager
  resources:
  - leases
  verbs:
  - get
  - update
