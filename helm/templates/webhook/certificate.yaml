{{- if and .Values.webhook.service.enabled .Values.webhook.certManager.enabled }}
{{- $host := printf "%s-webhook-service.%s.svc" (include "dns-api.fullname" .) .Release.Namespace }}
# A long-lived CA lets the serving certificate rotate without changing the CA bundle.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.fullname" $ }}-webhook-root
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.fullname" $ }}-webhook-root
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
spec:
  isCA: true
  commonName: {{ include "dns-api.fullname" $ }}-webhook-root
  duration: 87600h0m0s
  privateKey:
    algorithm: ECDSA
    size: 256
  secretName: {{ include "dns-api.fullname" $ }}-webhook-root
  issuerRef:
    kind: Issuer
    name: {{ include "dns-api.fullname" $ }}-webhook-root
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.fullname" $ }}-webhook
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
spec:
  ca:
    secretName: {{ include "dns-api.fullname" $ }}-webhook-root
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.fullname" $ }}-webhook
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
  secretName: {{ include "dns-api.fullname" $ }}-webhook-tls
  issuerRef:
    kind: Issuer
    name: {{ include "dns-api.fullname" $ }}-webhook
{{- end }}
