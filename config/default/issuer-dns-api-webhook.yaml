apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  namespace: dns-api-system
  name: dns-api-webhook
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
spec:
  ca:
    secretName: dns-api-webhook-root
