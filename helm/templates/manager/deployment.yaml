{{- define "dns-api.manager-arguments" -}}
{{- $manager := .Values.manager }}
{{- $enabled := include "dns-api.enabled" . | fromJsonArray }}
{{- $converting := include "dns-api.converting" . | fromJsonArray }}
- manager
- --log-level={{ $manager.log.level }}
- --log-format={{ $manager.log.format }}
- --metrics-listen=:{{ $manager.httpPort }}
{{- if .Values.webhook.service.enabled }}
- --webhook-cert-dir=/etc/dns-api/webhook
- --webhook-listen=:{{ $manager.webhookPort }}
- --drain-delay={{ $manager.drainDelaySeconds }}
{{- end }}
{{- range $name := keys .Values.providers | sortAlpha }}
- --{{ $name }}-controller-enabled={{ has $name $enabled }}
{{- if include "dns-api.provider-fact" (list $ $name "hasConversion") }}
- --{{ $name }}-endpoint-conversion-enabled={{ has $name $converting }}
{{- end }}
{{- with and (has $name $enabled) (get $.Values.providers $name).requestsPerSecond }}
- --{{ $name }}-requests-per-second={{ . }}
{{- end }}
{{- with and (has $name $enabled) (get $.Values.providers $name).maxPendingChanges }}
- --{{ $name }}-max-pending-changes={{ int . }}
{{- end }}
{{- end }}
{{- if ne (include "dns-api.fullname" .) "dns-api" }}
- --hosted-server-service={{ include "dns-api.fullname" $ }}-server
{{- end }}
{{- if (.Values.providers.hosted.dnssec).enabled }}
- --hosted-dnssec-namespace={{ .Values.providers.hosted.dnssec.namespace }}
{{- end }}
{{- if has "webhook" $enabled }}
{{- $endpoints := list }}
{{- range .Values.providers.webhook.endpoints }}{{ $endpoints = append $endpoints (omit . "sidecar") }}{{ end }}
- {{ printf "--webhook-endpoints=%s" (toJson $endpoints) | quote }}
{{- end }}
{{- with .Values.endpoint.recordSetNamespace }}
- --endpoint-recordset-namespace={{ . }}
{{- end }}
{{- range $key, $source := .Values.endpoint }}
{{- if hasSuffix "Source" $key }}
- --{{ trimSuffix "Source" $key | lower }}-source-enabled={{ $source.enabled }}
{{- end }}
{{- end }}
{{- if (.Values.endpoint.nodeSource).enabled }}
{{- $nodes := .Values.endpoint.nodeSource }}
- --node-source-domain={{ required "endpoint.nodeSource.domain: is required when endpoint.nodeSource.enabled is true; set it to a domain such as nodes.example.com" $nodes.domain | lower | trimSuffix "." }}
- --node-source-namespace={{ $nodes.namespace | default .Release.Namespace }}
{{- with $nodes.labelSelector }}
- {{ printf "--node-source-label-selector=%s" . | quote }}
{{- end }}
{{- end }}
- --endpoint-max-hostnames={{ .Values.endpoint.maxHostnamesPerNamespace | default 5000 | int }}
{{- range .Values.endpoint.istioNamespaces }}
- --istio-namespace={{ . }}
{{- end }}
{{- with (.Values.audit).resolver }}
- {{ printf "--audit-resolver=%s" . | quote }}
- --audit-lookup-limit={{ $.Values.audit.lookupLimit | default 200 | int }}
{{- end }}
{{- with (.Values.healthChecks).networks }}
- --health-check-networks={{ join "," . }}
- --health-check-limit={{ $.Values.healthChecks.limit | default 100 | int }}
{{- with $.Values.healthChecks.resolvers }}
- --health-check-resolvers={{ join "," . }}
{{- end }}
{{- end }}
{{- end }}
{{- $manager := .Values.manager }}
apiVersion: apps/v1
kind: Deployment
metadata:
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.fullname" $ }}-manager
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
    app.kubernetes.io/component: manager
spec:
  replicas: {{ $manager.replicas }}
  selector:
    matchLabels:
      {{- include "dns-api.selector" (list $ "manager") | nindent 6 }}
  strategy:
    {{- include "dns-api.strategy" $manager.hostNetwork | nindent 4 }}
  template:
    metadata:
      labels:
        {{- include "dns-api.pod-labels" (dict "part" $manager "component" "manager" "root" .) | nindent 8 }}
      {{- with $manager.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "dns-api.service-account" (list $ "manager") }}
      terminationGracePeriodSeconds: {{ add (int $manager.drainDelaySeconds) 25 }}
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- include "dns-api.pod" (dict "part" $manager "component" "manager" "root" .) | nindent 6 }}
      containers:
      - name: manager
        image: {{ include "dns-api.image" (dict "image" $manager.image "root" .) | quote }}
        imagePullPolicy: {{ $manager.image.pullPolicy }}
        args:
        {{- include "dns-api.manager-arguments" . | trim | nindent 8 }}
        {{- range $manager.extraArgs }}
        - {{ . | quote }}
        {{- end }}
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.name
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.namespace
        {{- with $manager.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        securityContext:
          {{- toYaml .Values.securityContext | nindent 10 }}
        resources:
          {{- toYaml $manager.resources | nindent 10 }}
        ports:
        - name: http
          containerPort: {{ $manager.httpPort }}
          protocol: TCP
        {{- if .Values.webhook.service.enabled }}
        - name: webhook
          containerPort: {{ $manager.webhookPort }}
          protocol: TCP
        {{- end }}
        # Webhooks start after the caches sync, which can be slow in a large cluster.
        startupProbe:
          httpGet:
            path: /readyz
            {{- include "dns-api.manager-port" . | nindent 12 }}
          periodSeconds: 2
          failureThreshold: 450 # A small API server takes three minutes to list 50,000 RecordSets.
        livenessProbe:
          httpGet:
            path: /healthz
            {{- include "dns-api.manager-port" . | nindent 12 }}
          periodSeconds: 20
          timeoutSeconds: 5
        readinessProbe:
          httpGet:
            path: /readyz
            {{- include "dns-api.manager-port" . | nindent 12 }}
          periodSeconds: 5
          timeoutSeconds: 5
        {{- if or .Values.webhook.service.enabled $manager.extraVolumeMounts }}
        volumeMounts:
        {{- if .Values.webhook.service.enabled }}
        - name: webhook-certificate
          mountPath: /etc/dns-api/webhook
          readOnly: true
        {{- end }}
        {{- with $manager.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- end }}
      {{- $sidecars := include "dns-api.sidecars" . | fromJsonArray }}
      {{- range $sidecars }}
      {{- $container := dict "name" (printf "webhook-%s" .name) "securityContext" $.Values.securityContext }}
      {{- range $field, $value := .sidecar }}{{ $_ := set $container $field $value }}{{ end }}
      {{- /* An empty volume at this path keeps the manager's Kubernetes token out of the sidecar. */}}
      {{- $noToken := dict "name" "no-token" "mountPath" "/var/run/secrets/kubernetes.io/serviceaccount" "readOnly" true }}
      {{- $_ := set $container "volumeMounts" (append ($container.volumeMounts | default list) $noToken) }}
      {{- list $container | toYaml | nindent 6 }}
      {{- end }}
      {{- if or .Values.webhook.service.enabled $manager.extraVolumes $sidecars }}
      volumes:
      {{- if $sidecars }}
      - name: no-token
        emptyDir: {}
      {{- end }}
      {{- if .Values.webhook.service.enabled }}
      - name: webhook-certificate
        secret:
          secretName: {{ include "dns-api.certificate" . | quote }}
      {{- end }}
      {{- with $manager.extraVolumes }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
      {{- end }}
