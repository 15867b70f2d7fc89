{{- if and .Values.providers.hosted.enabled .Values.providers.hosted.server.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.service-account" (list $ "server") }}
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
  {{- with .Values.providers.hosted.server.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
