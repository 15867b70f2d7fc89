{{- if and .Values.updateGateway.enabled .Values.updateGateway.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.service-account" (list $ "update-gateway") }}
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
  {{- with .Values.updateGateway.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
