{{- if .Values.webhook.service.enabled }}
{{- $enabled := include "dns-api.enabled" . | fromJsonArray }}
{{- /* Exempt creation of the chart's own objects and no-op updates, because no manager may be running during an install or upgrade. */}}
{{- $own := dict "providers" list "endpointprovidercapabilities" list }}
{{- range $name := $enabled }}
{{- $manifest := $.Files.Get (printf "files/%s/provider.yaml" $name) | fromYaml }}
{{- $_ := set $own "providers" (append $own.providers $manifest.metadata.name) }}
{{- end }}
{{- range $name := include "dns-api.converting" . | fromJsonArray }}
{{- $manifest := $.Files.Get (printf "files/%s/capability.yaml" $name) | fromYaml }}
{{- $_ := set $own "endpointprovidercapabilities" (append $own.endpointprovidercapabilities $manifest.metadata.name) }}
{{- end }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: {{ include "dns-api.fullname" $ | quote }}
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
  {{- if .Values.webhook.certManager.enabled }}
  annotations:
    cert-manager.io/inject-ca-from: {{ .Release.Namespace }}/{{ include "dns-api.fullname" $ }}-webhook
  {{- end }}
webhooks:
{{- range $place := prepend $enabled "core" }}
{{- range $hook := $.Files.Get (printf "files/%s/webhooks.yaml" $place) | fromYamlArray }}
{{- $_ := set $hook.clientConfig.service "namespace" $.Release.Namespace }}
{{- $_ := set $hook.clientConfig.service "name" (printf "%s-webhook-service" (include "dns-api.fullname" $)) }}
{{- $_ := set $hook "failurePolicy" $.Values.webhook.failurePolicy }}
{{- if not $.Values.webhook.certManager.enabled }}
{{- $_ := set $hook.clientConfig "caBundle" $.Values.webhook.tls.caBundle }}
{{- end }}
{{- with get $own (index (index $hook.rules 0).resources 0) }}
{{- $conditions := list (dict "name" "not-what-stays-the-same" "expression" "request.operation == 'CREATE' || object.spec != oldObject.spec") }}
{{- range $name := . }}
{{- $conditions = append $conditions (dict "name" $name "expression" (printf "request.operation != 'CREATE' || request.name != '%s'" $name)) }}
{{- end }}
{{- $_ := set $hook "matchConditions" $conditions }}
{{- end }}
{{ list $hook | toYaml }}
{{- end }}
{{- end }}
{{- end }}
