{{- $dyndns := .Values.updateGateway.dyndns | default dict }}
{{- if and .Values.updateGateway.enabled $dyndns.enabled }}
# This Service is separate so that exposing it does not expose the gateway's DNS port.
apiVersion: v1
kind: Service
metadata:
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.fullname" . }}-dyndns
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
    app.kubernetes.io/component: dyndns
  {{- with $dyndns.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $dyndns.service.type }}
  {{- if ne $dyndns.service.type "ClusterIP" }}
  # A request without an address publishes the one that it comes from.
  externalTrafficPolicy: Local
  {{- end }}
  selector:
    {{- include "dns-api.selector" (list $ "update-gateway") | nindent 4 }}
  ports:
  - {name: dyndns, port: 443, targetPort: dyndns, protocol: TCP}
{{- if $dyndns.issuerRef.name }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.fullname" . }}-dyndns
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
spec:
  dnsNames:
    {{- toYaml $dyndns.dnsNames | nindent 4 }}
  privateKey:
    # Older routers do not support ECDSA.
    algorithm: RSA
    size: 2048
    rotationPolicy: Always
  secretName: {{ $dyndns.secretName | quote }}
  issuerRef:
    kind: {{ $dyndns.issuerRef.kind }}
    name: {{ $dyndns.issuerRef.name | quote }}
{{- end }}
{{- end }}
