{{- if and .Values.providers.hosted.enabled .Values.rbac.create }}
{{- $namespace := .Values.providers.hosted.server.watchNamespace }}
{{- $kind := ternary "Role" "ClusterRole" (ne $namespace "") }}
# Name servers only read HostedZones and report their status.
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  {{- with $namespace }}
  namespace: {{ . | quote }}
  {{- end }}
  name: {{ include "dns-api.fullname" $ }}-server
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
rules:
{{ (.Files.Get "files/rbac.yaml" | fromYaml).server | toYaml }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  {{- with $namespace }}
  namespace: {{ . | quote }}
  {{- end }}
  name: {{ include "dns-api.fullname" $ }}-server
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: {{ include "dns-api.fullname" $ }}-server
subjects:
- kind: ServiceAccount
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.service-account" (list $ "server") }}
{{- end }}
