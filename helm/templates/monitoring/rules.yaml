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
{{- /* Only the values know which groups should exist. One that has never started, or has been gone for days, must alert too. */}}
{{- $isGone := "absent(dns_api_server_zones{server_group=%q})" }}
{{- $groups := list }}
{{- range prepend (keys (.Values.providers.hosted.serverGroups | default dict) | sortAlpha) "default" }}
{{- $groups = append $groups (printf $isGone .) }}
{{- end }}
{{ .Files.Get "files/alerts/server.yaml" | replace (first $groups) (join " or " $groups) | indent 2 }}
{{- end }}
{{- end }}
