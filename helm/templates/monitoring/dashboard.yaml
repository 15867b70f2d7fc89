{{- if .Values.monitoring.dashboard.enabled }}
apiVersion: v1
kind: ConfigMap
metadata:
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.fullname" $ }}-dashboard
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
    {{- with .Values.monitoring.dashboard.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
data:
  dns-api-manager.json: |-
{{ .Files.Get "dashboards/manager.json" | indent 4 }}
{{- if .Values.providers.hosted.enabled }}
  dns-api-name-server.json: |-
{{ .Files.Get "dashboards/name-server.json" | indent 4 }}
{{- end }}
{{- end }}
