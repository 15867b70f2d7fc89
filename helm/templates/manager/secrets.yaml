{{- /* The hosted provider has no permission for all Secrets, but it reads the TSIG keys that the values name. */}}
{{- $readsSecrets := .Values.providers.hosted.enabled }}
{{- range include "dns-api.enabled" . | fromJsonArray }}
{{- if include "dns-api.provider-fact" (list $ . "readsSecrets") }}{{ $readsSecrets = true }}{{ end }}
{{- end }}
{{- if and $readsSecrets .Values.rbac.create }}
{{- range $namespace, $secrets := include "dns-api.named-secrets" . | fromJson }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  namespace: {{ $namespace | quote }}
  name: {{ include "dns-api.fullname" $ }}-secrets
  labels:
    {{- include "dns-api.labels" $ | nindent 4 }}
rules:
- apiGroups: [""]
  resources: [secrets]
  verbs: [get]
  {{- if not (has "*" $secrets) }}
  resourceNames: {{ toJson $secrets }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  namespace: {{ $namespace | quote }}
  name: {{ include "dns-api.fullname" $ }}-secrets
  labels:
    {{- include "dns-api.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "dns-api.fullname" $ }}-secrets
subjects:
- kind: ServiceAccount
  namespace: {{ $.Release.Namespace | quote }}
  name: {{ include "dns-api.service-account" (list $ "manager") }}
{{- end }}
{{- end }}
