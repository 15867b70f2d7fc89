{{- define "dns-api.server-certificate" }}
{{- $tls := .Values.providers.hosted.server.tls }}
{{- if and .Values.providers.hosted.enabled $tls.enabled $tls.issuerRef.name }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.fullname" $ }}-{{ $.Component }}
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
spec:
  dnsNames:
    {{- toYaml $tls.dnsNames | nindent 4 }}
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  secretName: {{ $tls.secretName | quote }}
  issuerRef:
    kind: {{ $tls.issuerRef.kind }}
    name: {{ $tls.issuerRef.name | quote }}
{{- end }}
{{- end }}
{{- include "dns-api.for-server-groups" (list $ "dns-api.server-certificate") }}
