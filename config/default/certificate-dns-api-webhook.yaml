apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  namespace: dns-api-system
  name: dns-api-webhook
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
spec:
  dnsNames:
  - dns-api-webhook-service.dns-api-system.svc
  - dns-api-webhook-service.dns-api-system.svc.cluster.local
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  secretName: dns-api-webhook-tls
  issuerRef:
    kind: Issuer
    name: dns-api-webhook
