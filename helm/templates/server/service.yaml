{{- define "dns-api.server-service" }}
{{- if .Values.providers.hosted.enabled }}
{{- $service := .Values.providers.hosted.server.service }}
{{- $outside := has $service.type (list "LoadBalancer" "NodePort") }}
# The manager discovers name servers from this Service's ready endpoints.
apiVersion: v1
kind: Service
metadata:
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.fullname" $ }}-{{ $.Component }}
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
    dns.appthrust.io/confirm-removals: "true"
  {{- with $service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $service.type }}
  {{- with $service.clusterIP }}
  clusterIP: {{ . }}
  {{- end }}
  {{- if eq $service.type "LoadBalancer" }}
  {{- with $service.loadBalancerIP }}
  loadBalancerIP: {{ . }}
  {{- end }}
  {{- with $service.loadBalancerClass }}
  loadBalancerClass: {{ . | quote }}
  {{- end }}
  {{- with $service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  allocateLoadBalancerNodePorts: {{ $service.allocateLoadBalancerNodePorts }}
  {{- end }}
  {{- if or $outside $service.externalIPs }}
  externalTrafficPolicy: {{ $service.externalTrafficPolicy }}
  {{- end }}
  {{- with $service.externalIPs }}
  externalIPs:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with $service.ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
  {{- end }}
  {{- with $service.ipFamilies }}
  ipFamilies:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  selector:
    {{- include "dns-api.selector" (list $ $.Component) | nindent 4 }}
  ports:
  - name: dns
    port: 53
    targetPort: dns
    protocol: UDP
    {{- if and $outside $service.nodePort }}
    nodePort: {{ $service.nodePort }}
    {{- end }}
  - name: dns-tcp
    port: 53
    targetPort: dns-tcp
    protocol: TCP
    {{- if and $outside $service.nodePort }}
    nodePort: {{ $service.nodePort }}
    {{- end }}
  {{- if .Values.providers.hosted.server.tls.enabled }}
  - name: dns-tls
    port: 853
    targetPort: dns-tls
    protocol: TCP
    {{- if and $outside $service.tlsNodePort }}
    nodePort: {{ $service.tlsNodePort }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
{{- include "dns-api.for-server-groups" (list $ "dns-api.server-service") }}
