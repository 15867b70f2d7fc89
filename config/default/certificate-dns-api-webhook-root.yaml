apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  namespace: dns-api-system
  name: dns-api-webhook-root
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
spec:
  isCA: true
  commonName: dns-api-webhook-root
  duration: 87600h0m0s
  privateKey:
    algorithm: ECDSA
    size: 256
  secretName: dns-api-webhook-root
  issuerRef:
    kind: Issuer
    name: dns-api-webhook-root
