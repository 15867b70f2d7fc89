{{- define "dns-api.update-gateway-metadata" -}}
name: {{ include "dns-api.fullname" . }}-update-gateway
labels:
  {{- include "dns-api.labels" . | nindent 2 }}
  app.kubernetes.io/component: update-gateway
{{- end }}
{{- if .Values.updateGateway.enabled }}
{{- $gateway := .Values.updateGateway }}
{{- $dyndns := $gateway.dyndns | default dict }}
{{- $pod := dict "part" $gateway "component" "update-gateway" "root" . }}
apiVersion: apps/v1
kind: Deployment
metadata:
  namespace: {{ .Release.Namespace | quote }}
  {{- include "dns-api.update-gateway-metadata" . | nindent 2 }}
  {{- if and $dyndns.enabled $dyndns.dnsNames }}
  annotations:
    # `dns-api key create` prints this URL.
    dns.appthrust.io/update-url: {{ printf "https://%s" (first $dyndns.dnsNames) | quote }}
  {{- end }}
spec:
  replicas: {{ $gateway.replicas | default 2 }}
  strategy:
    {{- include "dns-api.strategy" false | nindent 4 }}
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
      # The preStop hook takes 5 seconds, and the updates in progress at most 70.
      terminationGracePeriodSeconds: 85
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
        - --advertise=$(POD_IP)
        - --metrics-listen=:8080
        - --namespace={{ .Release.Namespace }}
        - --log-level={{ .Values.manager.log.level }}
        - --log-format={{ .Values.manager.log.format }}
        {{- if $dyndns.enabled }}
        - --dyndns=:8443
        - --dyndns-certificate=/etc/dns-api/dyndns/tls.crt
        - --dyndns-key=/etc/dns-api/dyndns/tls.key
        {{- end }}
        env:
        - name: POD_IP
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: status.podIP
        # Keep accepting connections until the nodes have removed this endpoint.
        lifecycle:
          preStop:
            sleep: {seconds: 5}
        securityContext:
          {{- toYaml .Values.securityContext | nindent 10 }}
        resources:
          {{- toYaml $gateway.resources | nindent 10 }}
        ports:
        - {name: dns, containerPort: 5354, protocol: UDP}
        - {name: dns-tcp, containerPort: 5354, protocol: TCP}
        - {name: http, containerPort: 8080, protocol: TCP}
        {{- if $dyndns.enabled }}
        - {name: dyndns, containerPort: 8443, protocol: TCP}
        {{- end }}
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
      {{- if $dyndns.enabled }}
        volumeMounts:
        - {name: dyndns-tls, mountPath: /etc/dns-api/dyndns, readOnly: true}
      volumes:
      - name: dyndns-tls
        secret:
          secretName: {{ $dyndns.secretName | quote }}
      {{- end }}
{{- end }}
