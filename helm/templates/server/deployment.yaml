{{- define "dns-api.server-arguments" -}}
{{- $server := .Values.providers.hosted.server }}
- server
- --name=$(POD_NAME)
- --listen=:{{ $server.port }}
- --http=:{{ $server.httpPort }}
- --cache-dir=/var/cache/dns-api
- --no-register
- --peer={{ include "dns-api.fullname" . }}-{{ .Component }}.{{ .Release.Namespace }}.svc:53
{{- with .Group }}
- --server-group={{ . }}
{{- end }}
- --udp-sockets={{ $server.udpSockets }}
{{- if $server.minimalResponses }}
- --minimal-responses
{{- end }}
{{- if $server.rotateAddresses }}
- --rotate-addresses
{{- end }}
{{- if eq (toString $server.followCnames) "false" }}
- --no-follow-cnames
{{- end }}
- --rate-limit={{ $server.rateLimit }}
- --rate-limit-slip={{ $server.rateLimitSlip }}
{{- /* Behind source NAT, internet clients have private addresses. A load balancer may translate them even with the policy Local. */}}
{{- $service := $server.service }}
{{- $throughNodes := or (eq $service.type "NodePort") $service.externalIPs }}
{{- $sourceNAT := or (eq $service.type "LoadBalancer") (and $throughNodes (eq $service.externalTrafficPolicy "Cluster")) }}
{{- range $server.rateLimitExempt | default (ternary (list "127.0.0.0/8" "::1/128") list (not (empty $sourceNAT))) }}
- {{ printf "--rate-limit-exempt=%s" . | quote }}
{{- end }}
- --drain-delay={{ $server.drainDelaySeconds }}
- --log-level={{ $server.log.level }}
- --log-format={{ $server.log.format }}
{{- if .Values.updateGateway.enabled }}
- --update-gateway={{ include "dns-api.fullname" . }}-update-gateway.{{ .Release.Namespace }}.svc:53
{{- end }}
{{- with $server.watchNamespace }}
- --namespace={{ . }}
{{- end }}
{{- if $server.tls.enabled }}
- --tls-listen=:{{ $server.tls.port }}
- --tls-certificate=/etc/dns-api/tls/tls.crt
- --tls-key=/etc/dns-api/tls/tls.key
{{- end }}
{{- if $server.tsigSecretName }}
- --tsig-keys=/etc/dns-api/tsig
{{- end }}
{{- if $server.cookieSecretName }}
- --cookie-secrets=/etc/dns-api/cookie/secrets
{{- end }}
{{- end }}
{{- /* Takes (list PORT ADDRESS). */}}
{{- define "dns-api.host-port" -}}
hostPort: {{ first . }}
{{- with last . }}
hostIP: {{ quote . }}
{{- end }}
{{- end }}
{{- /*
A client-side patch, as Helm 3 sends, matches ports by their number alone, so it changes the UDP entry and misses the TCP one.
A container with a new name is replaced as a whole, so the name depends on the settings of these ports. Takes a group's settings.
*/}}
{{- define "dns-api.server-container-name" -}}
server
{{- if or .hostPort (ne (int .port) 5353) -}}
-{{ list .port .hostPort .hostIP | join " " | sha256sum | trunc 6 }}
{{- end }}
{{- end }}
{{- define "dns-api.server-deployment" }}
{{- if .Values.providers.hosted.enabled }}
{{- $server := .Values.providers.hosted.server }}
{{- if and $server.hostIP (not (or $server.hostPort $server.tls.hostPort)) }}
{{- fail (printf "providers.hosted.%s.hostIP: requires hostPort or tls.hostPort" (ternary "server" (print "serverGroups." .Group) (empty .Group))) }}
{{- end }}
{{- $lowest := int $server.port }}
{{- if $server.tls.enabled }}{{ $lowest = min $lowest (int $server.tls.port) }}{{ end }}
{{- $podSecurity := deepCopy (.Values.podSecurityContext | default dict) }}
{{- $security := deepCopy (.Values.securityContext | default dict) }}
{{- if lt $lowest 1024 }}
{{- $sysctl := dict "name" "net.ipv4.ip_unprivileged_port_start" "value" (toString $lowest) }}
{{- $_ := set $podSecurity "sysctls" (append ($podSecurity.sysctls | default list) $sysctl | uniq) }}
{{- $added := append (dig "capabilities" "add" list $security) "NET_BIND_SERVICE" | uniq }}
{{- $_ := mergeOverwrite $security (dict "capabilities" (dict "add" $added)) }}
{{- end }}
{{- $onNode := or $server.hostNetwork (ne (int $server.hostPort) 0) (ne (int $server.tls.hostPort) 0) }}
apiVersion: apps/v1
kind: Deployment
metadata:
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.fullname" $ }}-{{ $.Component }}
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
    app.kubernetes.io/component: {{ $.Component }}
    dns.appthrust.io/confirm-removals: "true"
  {{- /* Removing a group only deletes objects. This annotation gives the policy in zones/policy.yaml an update to refuse. */}}
  {{- if and .Values.providers.hosted.serverGroups (not .Group) }}
  annotations:
    dns.appthrust.io/server-groups: {{ keys .Values.providers.hosted.serverGroups | sortAlpha | join "," | quote }}
  {{- end }}
spec:
  replicas: {{ $server.replicas }}
  selector:
    matchLabels:
      {{- include "dns-api.selector" (list $ $.Component) | nindent 6 }}
  # A new server becomes ready only after loading all zones.
  strategy:
    {{- include "dns-api.strategy" $onNode | nindent 4 }}
  template:
    metadata:
      labels:
        {{- include "dns-api.pod-labels" (dict "part" $server "component" $.Component "root" .) | nindent 8 }}
      {{- with $server.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "dns-api.service-account" (list $ "server") }}
      {{- /* A stopping server waits up to 75 seconds for the updates that it has forwarded. */}}
      terminationGracePeriodSeconds: {{ add (int $server.drainDelaySeconds) (ternary 90 15 .Values.updateGateway.enabled) }}
      securityContext:
        {{- toYaml $podSecurity | nindent 8 }}
      {{- include "dns-api.pod" (dict "part" $server "component" $.Component "root" . "isServerOnHostPort" $onNode) | nindent 6 }}
      containers:
      - name: {{ include "dns-api.server-container-name" $server }}
        image: {{ include "dns-api.image" (dict "image" $server.image "root" .) | quote }}
        imagePullPolicy: {{ $server.image.pullPolicy }}
        args:
        {{- include "dns-api.server-arguments" . | trim | nindent 8 }}
        {{- range $server.extraArgs }}
        - {{ . | quote }}
        {{- end }}
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.name
        {{- with $server.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        securityContext:
          {{- toYaml $security | nindent 10 }}
        resources:
          {{- toYaml $server.resources | nindent 10 }}
        ports:
        - name: dns
          containerPort: {{ $server.port }}
          protocol: UDP
          {{- with $server.hostPort }}
          {{- include "dns-api.host-port" (list . $server.hostIP) | nindent 10 }}
          {{- end }}
        - name: dns-tcp
          containerPort: {{ $server.port }}
          protocol: TCP
          {{- with $server.hostPort }}
          {{- include "dns-api.host-port" (list . $server.hostIP) | nindent 10 }}
          {{- end }}
        {{- if $server.tls.enabled }}
        - name: dns-tls
          containerPort: {{ $server.tls.port }}
          protocol: TCP
          {{- with $server.tls.hostPort }}
          {{- include "dns-api.host-port" (list . $server.hostIP) | nindent 10 }}
          {{- end }}
        {{- end }}
        - name: http
          containerPort: {{ $server.httpPort }}
          protocol: TCP
        # The health endpoint starts after the zones load, which can be slow for large zones.
        startupProbe:
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 1
          failureThreshold: 300
        livenessProbe:
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 10
          timeoutSeconds: 5
        readinessProbe:
          httpGet:
            path: /readyz
            port: http
          periodSeconds: 2
          timeoutSeconds: 2
          failureThreshold: 2
        volumeMounts:
        - name: cache
          mountPath: /var/cache/dns-api
        {{- if $server.tls.enabled }}
        - name: tls
          mountPath: /etc/dns-api/tls
          readOnly: true
        {{- end }}
        {{- if $server.tsigSecretName }}
        - name: tsig
          mountPath: /etc/dns-api/tsig
          readOnly: true
        {{- end }}
        {{- if $server.cookieSecretName }}
        - name: cookie
          mountPath: /etc/dns-api/cookie
          readOnly: true
        {{- end }}
        {{- with $server.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
      - name: cache
        emptyDir:
          sizeLimit: {{ $server.cacheSizeLimit }}
      {{- if $server.tls.enabled }}
      - name: tls
        secret:
          secretName: {{ $server.tls.secretName | quote }}
      {{- end }}
      {{- with $server.tsigSecretName }}
      - name: tsig
        secret:
          secretName: {{ . | quote }}
      {{- end }}
      {{- with $server.cookieSecretName }}
      - name: cookie
        secret:
          secretName: {{ . | quote }}
      {{- end }}
      {{- with $server.extraVolumes }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
{{- end }}
{{- end }}
{{- include "dns-api.for-server-groups" (list $ "dns-api.server-deployment") }}
