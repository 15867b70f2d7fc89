{{- if .Values.updateGateway.enabled }}
apiVersion: v1
kind: Service
metadata:
  namespace: {{ .Release.Namespace | quote }}
  {{- include "dns-api.update-gateway-metadata" . | nindent 2 }}
  {{- with .Values.updateGateway.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.updateGateway.service.type }}
  selector:
    {{- include "dns-api.selector" (list $ "update-gateway") | nindent 4 }}
  ports:
  - {name: dns, port: 53, targetPort: dns, protocol: UDP}
  - {name: dns-tcp, port: 53, targetPort: dns-tcp, protocol: TCP}
{{- end }}
