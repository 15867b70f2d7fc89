apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: dns-api-server
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
rules:
- apiGroups:
  - hosted.dns.appthrust.io
  resources:
  - hostedzones
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - hosted.dns.appthrust.io
  resources:
  - hostedzones/status
  verbs:
  - patch
