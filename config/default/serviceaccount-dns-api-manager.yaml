apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: dns-api-system
  name: dns-api-manager
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
