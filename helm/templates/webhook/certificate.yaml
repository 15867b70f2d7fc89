{{- if and .Values.webhook.service.enabled .Values.webhook.certManager.enabled }}
{{- $host := printf "dns-api-webhook-service.%s.svc" .Release.Namespace }}
# A long-lived CA lets the serving certificate rotate without changing the CA bundle.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  namespace: {{ .Release.Namespace }}
  name: dns-api-webhook-root
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  namespace: {{ .Release.Namespace }}
  name: dns-api-webhook-root
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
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
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  namespace: {{ .Release.Namespace }}
  name: dns-api-webhook
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
spec:
  ca:
    secretName: dns-api-webhook-root
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  namespace: {{ .Release.Namespace }}
  name: dns-api-webhook
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
spec:
  dnsNames:
  - {{ $host }}
  - {{ $host }}.cluster.local
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  secretName: dns-api-webhook-tls
  issuerRef:
    kind: Issuer
    name: dns-api-webhook
{{- end }}
