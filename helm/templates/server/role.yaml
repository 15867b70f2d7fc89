{{- if .Values.providers.hosted.enabled }}
{{- $namespace := .Values.providers.hosted.server.watchNamespace }}
{{- $kind := ternary "Role" "ClusterRole" (ne $namespace "") }}
# Name servers only read HostedZones and report their status.
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  {{- with $namespace }}
  namespace: {{ . }}
  {{- end }}
  name: dns-api-server
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
rules:
{{ (.Files.Get "files/rbac.yaml" | fromYaml).server | toYaml }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  {{- with $namespace }}
  namespace: {{ . }}
  {{- end }}
  name: dns-api-server
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: dns-api-server
subjects:
- kind: ServiceAccount
  namespace: {{ .Release.Namespace }}
  name: dns-api-server
{{- end }}
