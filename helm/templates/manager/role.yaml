{{- if .Values.rbac.create }}
{{- /* `make manifests` generates files/rbac.yaml from controllers/rbac.py. */}}
{{- $rbac := .Files.Get "files/rbac.yaml" | fromYaml }}
{{- $features := list $rbac.core }}
{{- range $key, $source := .Values.endpoint }}
{{- if and (hasSuffix "Source" $key) $source.enabled }}{{ $features = append $features (get $rbac.sources (trimSuffix "Source" $key | lower)) }}{{ end }}
{{- end }}
{{- range include "dns-api.enabled" . | fromJsonArray }}{{ $features = append $features (get $rbac.providers .) }}{{ end }}
{{- range include "dns-api.converting" . | fromJsonArray }}{{ $features = append $features (get $rbac.conversions .) }}{{ end }}
{{- $cluster := list }}
{{- $namespaced := list }}
{{- range $features }}
{{- $cluster = concat $cluster .cluster }}
{{- $namespaced = concat $namespaced .namespaced }}
{{- end }}
{{- /* An identity can be in any namespace. If the values name their Secrets, secrets.yaml grants those instead of all. */}}
{{- if or (kindIs "map" .Values.manager.secrets) (include "dns-api.named-secrets" . | fromJson) }}
{{- range $cluster }}{{ if has "secrets" .resources }}{{ $cluster = without $cluster . }}{{ end }}{{ end }}
{{- end }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "dns-api.fullname" $ }}-manager
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
rules:
{{ uniq $cluster | toYaml }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "dns-api.fullname" $ }}-manager
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "dns-api.fullname" $ }}-manager
subjects:
- kind: ServiceAccount
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.service-account" (list $ "manager") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.fullname" $ }}-manager
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
rules:
{{ uniq $namespaced | toYaml }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.fullname" $ }}-manager
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "dns-api.fullname" $ }}-manager
subjects:
- kind: ServiceAccount
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.service-account" (list $ "manager") }}
{{- if include "dns-api.converting" . | fromJsonArray }}
---
# This built-in Role lets the manager read the CA that authenticates aggregated API requests.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  namespace: kube-system
  name: {{ include "dns-api.fullname" $ }}-manager-authentication
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: extension-apiserver-authentication-reader
subjects:
- kind: ServiceAccount
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.service-account" (list $ "manager") }}
{{- end }}
{{- end }}
