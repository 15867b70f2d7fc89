{{- define "dns-api.update-gateway-metadata" -}}
name: {{ include "dns-api.fullname" . }}-update-gateway
labels:
  {{- include "dns-api.labels" . | nindent 2 }}
  app.kubernetes.io/component: update-gateway
{{- end }}
{{- if .Values.updateGateway.enabled }}
{{- $gateway := .Values.updateGateway }}
{{- $pod := dict "part" $gateway "component" "update-gateway" "root" . }}
apiVersion: apps/v1
kind: Deployment
metadata:
  namespace: {{ .Release.Namespace | quote }}
  {{- include "dns-api.update-gateway-metadata" . | nindent 2 }}
spec:
  # Only the holder of the Lease is ready, so the old pod must stop first.
  replicas: 1
  strategy:
    {{- include "dns-api.strategy" true | nindent 4 }}
  selector:
    matchLabels:
      {{- include "dns-api.selector" (list $ "update-gateway") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "dns-api.pod-labels" $pod | nindent 8 }}
      {{- with $gateway.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "dns-api.service-account" (list $ "update-gateway") }}
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- include "dns-api.pod" $pod | nindent 6 }}
      containers:
      - name: update-gateway
        image: {{ include "dns-api.image" (dict "image" .Values.manager.image "root" .) | quote }}
        imagePullPolicy: {{ .Values.manager.image.pullPolicy }}
        args:
        - update-gateway
        - --listen=:5354
        - --metrics-listen=:8080
        - --namespace={{ .Release.Namespace }}
        - --log-level={{ .Values.manager.log.level }}
        - --log-format={{ .Values.manager.log.format }}
        securityContext:
          {{- toYaml .Values.securityContext | nindent 10 }}
        resources:
          {{- toYaml $gateway.resources | nindent 10 }}
        ports:
        - {name: dns, containerPort: 5354, protocol: UDP}
        - {name: dns-tcp, containerPort: 5354, protocol: TCP}
        - {name: http, containerPort: 8080, protocol: TCP}
        startupProbe:
          httpGet: {path: /healthz, port: http}
          periodSeconds: 1
          failureThreshold: 120
        livenessProbe:
          httpGet: {path: /healthz, port: http}
          timeoutSeconds: 5
        readinessProbe:
          httpGet: {path: /readyz, port: http}
          periodSeconds: 2
          timeoutSeconds: 2
{{- end }}
