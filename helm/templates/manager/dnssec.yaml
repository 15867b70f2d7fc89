{{- $dnssec := .Values.providers.hosted.dnssec }}
{{- if ($dnssec).enabled }}
{{- if not .Values.providers.hosted.enabled }}
{{- fail "providers.hosted.dnssec.enabled: requires providers.hosted.enabled" }}
{{- end }}
{{- if eq $dnssec.namespace .Release.Namespace }}
{{- fail "providers.hosted.dnssec.namespace: must differ from the release namespace, because the manager can change every Secret in it" }}
{{- end }}
{{- if $dnssec.createNamespace }}
apiVersion: v1
kind: Namespace
metadata:
  name: {{ $dnssec.namespace | quote }}
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
  # Deleting the namespace would destroy the keys.
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Delete=false,Prune=false
    kustomize.toolkit.fluxcd.io/prune: disabled
{{- end }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  namespace: {{ $dnssec.namespace | quote }}
  name: {{ include "dns-api.fullname" $ }}-dnssec
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
rules:
{{ (.Files.Get "files/rbac.yaml" | fromYaml).dnssec | toYaml }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  namespace: {{ $dnssec.namespace | quote }}
  name: {{ include "dns-api.fullname" $ }}-dnssec
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "dns-api.fullname" $ }}-dnssec
subjects:
- kind: ServiceAccount
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.service-account" (list $ "manager") }}
{{- end }}
{{- end }}
