{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.service-account" (list $ "manager") }}
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
  {{- with merge (dict) .Values.manager.serviceAccount.annotations .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
