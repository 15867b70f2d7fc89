{{- if .Values.monitoring.prometheusRule.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.fullname" $ | quote }}
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
    {{- with .Values.monitoring.prometheusRule.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  groups:
{{ .Files.Get "files/alerts/manager.yaml" | indent 2 }}
{{- if include "dns-api.converting" . | fromJsonArray }}
{{ .Files.Get "files/alerts/namespaces.yaml" | indent 2 }}
{{- end }}
{{- if .Values.providers.hosted.enabled }}
{{ .Files.Get "files/alerts/server.yaml" | indent 2 }}
{{- end }}
{{- end }}
