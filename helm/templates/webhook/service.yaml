{{- if .Values.webhook.service.enabled }}
apiVersion: v1
kind: Service
metadata:
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.fullname" $ }}-webhook-service
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "dns-api.selector" (list $ "manager") | nindent 4 }}
  ports:
  - name: webhook
    port: 443
    targetPort: {{ .Values.manager.webhookPort }}
    protocol: TCP
{{- end }}
