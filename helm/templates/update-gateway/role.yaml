{{- if and .Values.updateGateway.enabled .Values.rbac.create }}
{{- $rules := (.Files.Get "files/rbac.yaml" | fromYaml).updateGateway }}
{{- range $kind, $granted := dict "ClusterRole" $rules.cluster "Role" $rules.namespaced }}
{{- $metadata := include "dns-api.update-gateway-metadata" $ }}
{{- if eq $kind "Role" }}{{ $metadata = printf "namespace: %q\n%s" $.Release.Namespace $metadata }}{{ end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  {{- $metadata | nindent 2 }}
rules:
{{ toYaml $granted }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  {{- $metadata | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: {{ include "dns-api.fullname" $ }}-update-gateway
subjects:
- kind: ServiceAccount
  namespace: {{ $.Release.Namespace | quote }}
  name: {{ include "dns-api.service-account" (list $ "update-gateway") }}
{{- end }}
{{- range $namespace, $secrets := .Values.updateGateway.namespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "dns-api.opt-in-metadata" (list $ $namespace) | nindent 2 }}
rules:
{{- range $rule := ($.Files.Get "files/rbac.yaml" | fromYaml).updateGatewayOptIn }}
{{- if and (has "secrets" $rule.resources) (not (has "*" $secrets)) }}
{{- $rule = set $rule "resourceNames" $secrets }}
{{- end }}
{{ toYaml (list $rule) }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "dns-api.opt-in-metadata" (list $ $namespace) | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "dns-api.fullname" $ }}-update-keys
subjects:
- kind: ServiceAccount
  namespace: {{ $.Release.Namespace | quote }}
  name: {{ include "dns-api.service-account" (list $ "update-gateway") }}
{{- end }}
{{- end }}
{{- define "dns-api.opt-in-metadata" -}}
namespace: {{ last . | quote }}
name: {{ include "dns-api.fullname" (first .) }}-update-keys
labels:
  {{- include "dns-api.labels" (first .) | nindent 2 }}
  app.kubernetes.io/component: update-gateway
{{- end }}
