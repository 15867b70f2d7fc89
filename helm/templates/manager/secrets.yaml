{{- $providers := .Values.providers }}
{{- $readsSecrets := or $providers.cloudflare.enabled $providers.rfc2136.enabled $providers.hosted.enabled }}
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
