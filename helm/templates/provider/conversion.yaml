{{- range $name := include "dns-api.converting" . | fromJsonArray }}
{{- $api := $.Files.Get (printf "files/%s/conversion.yaml" $name) | fromYaml }}
---
{{ include "dns-api.manifest" (dict "file" (printf "files/%s/capability.yaml" $name) "root" $) }}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata:
  name: {{ $api.version }}.{{ $api.group }}
  labels:
    {{- include "dns-api.labels" $ | nindent 4 }}
  {{- if $.Values.webhook.certManager.enabled }}
  annotations:
    cert-manager.io/inject-ca-from: {{ $.Release.Namespace }}/{{ include "dns-api.fullname" $ }}-webhook
  {{- end }}
spec:
  group: {{ $api.group }}
  version: {{ $api.version }}
  groupPriorityMinimum: 1000
  versionPriority: 15
  service:
    namespace: {{ $.Release.Namespace | quote }}
    name: {{ include "dns-api.fullname" $ }}-webhook-service
    port: 443
  {{- if not $.Values.webhook.certManager.enabled }}
  caBundle: {{ $.Values.webhook.tls.caBundle }}
  {{- end }}
{{- end }}
