{{- $components := list "manager" }}
{{- if .Values.providers.hosted.enabled }}
{{- $components = append $components "server" }}
{{- range $group, $_ := .Values.providers.hosted.serverGroups }}{{ $components = append $components (printf "server-group-%s" $group) }}{{ end }}
{{- end }}
{{- range $component := $components }}
---
# A separate Service keeps metrics off externally exposed Services. It includes unready pods.
apiVersion: v1
kind: Service
metadata:
  namespace: {{ $.Release.Namespace | quote }}
  name: {{ include "dns-api.fullname" $ }}-{{ $component }}-metrics
  labels:
    {{- include "dns-api.labels" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $component }}-metrics
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "dns-api.selector" (list $ $component) | nindent 4 }}
  ports:
  - name: http
    port: 8080
    targetPort: http
    protocol: TCP
{{- if $.Values.monitoring.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  namespace: {{ $.Release.Namespace | quote }}
  name: {{ include "dns-api.fullname" $ }}-{{ $component }}
  labels:
    {{- include "dns-api.labels" $ | nindent 4 }}
    {{- with $.Values.monitoring.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "dns-api.selector" (list $ (printf "%s-metrics" $component)) | nindent 6 }}
  endpoints:
  - port: http
    path: /metrics
    interval: {{ $.Values.monitoring.serviceMonitor.interval }}
{{- end }}
{{- end }}
