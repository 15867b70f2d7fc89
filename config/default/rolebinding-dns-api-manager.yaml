apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  namespace: dns-api-system
  name: dns-api-manager
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: dns-api-manager
subjects:
- kind: ServiceAccount
  namespace: dns-api-system
  name: dns-api-manager
