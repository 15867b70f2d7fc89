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
{{- $declared := include "dns-api.declared" . | fromJson }}
{{- $mayDisableWebhooks := printf "authorizer.group('admissionregistration.k8s.io').resource('validatingwebhookconfigurations').name('%s').check('patch').allowed()" (include "dns-api.fullname" $) }}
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
{{- /*
cert-manager applies the caBundle of each entry on the server side. An upgrade or rollback that removed an entry would
leave that field behind, and fail as invalid. So a new installation has every entry, and those that are not needed have no
rules. An upgrade keeps the entries that it finds and adds only those that it needs, so that it can be rolled back.
*/}}
{{- $hooks := list }}
{{- range $place := prepend (keys .Values.providers | sortAlpha) "core" }}
{{- range $hook := $.Files.Get (printf "files/%s/webhooks.yaml" $place) | fromYamlArray }}
{{- $_ := set $hook.clientConfig.service "namespace" $.Release.Namespace }}
{{- $_ := set $hook.clientConfig.service "name" (printf "%s-webhook-service" (include "dns-api.fullname" $)) }}
{{- $_ := set $hook "failurePolicy" $.Values.webhook.failurePolicy }}
{{- if not $.Values.webhook.certManager.enabled }}
{{- $_ := set $hook.clientConfig "caBundle" $.Values.webhook.tls.caBundle }}
{{- end }}
{{- $resource := index (index $hook.rules 0).resources 0 }}
{{- if not (has $place (append $enabled "core")) }}{{ $_ := unset $hook "rules" }}{{ end }}
{{- with get $own $resource }}
{{- $conditions := list (dict "name" "not-what-stays-the-same" "expression" "request.operation == 'CREATE' || object.spec != oldObject.spec") }}
{{- range $name := . }}
{{- $conditions = append $conditions (dict "name" $name "expression" (printf "request.operation != 'CREATE' || request.name != '%s'" $name)) }}
{{- end }}
{{- $_ := set $hook "matchConditions" $conditions }}
{{- end }}
{{- /*
The objects of `zones` are installed before a manager is ready. A second entry validates them if it reaches one, and admits
them otherwise. It applies only to users who could switch these webhooks off anyway.
*/}}
{{- if regexMatch "^(zones|zoneclasses|.*identities)$" $resource }}
{{- $lenient := deepCopy $hook }}
{{- $_ := set $lenient "name" (print "chart-" $hook.name) }}
{{- with get $declared $resource }}
{{- $byInstaller := printf "request.namespace == '%s' && request.?name.orValue('') in %s && %s" $.Release.Namespace (toJson .) $mayDisableWebhooks }}
{{- $_ := set $lenient "failurePolicy" "Ignore" }}
{{- $_ := set $lenient "matchConditions" (list (dict "name" "by-installer" "expression" $byInstaller)) }}
{{- $_ := set $hook "matchConditions" (list (dict "name" "not-by-installer" "expression" (printf "!(%s)" $byInstaller))) }}
{{- else }}
{{- $_ := unset $lenient "rules" }}
{{- end }}
{{- $hooks = append $hooks $lenient }}
{{- end }}
{{- $hooks = append $hooks $hook }}
{{- end }}
{{- end }}
{{- $installed := lookup "admissionregistration.k8s.io/v1" "ValidatingWebhookConfiguration" "" (include "dns-api.fullname" $) }}
{{- $kept := list }}
{{- range $installed.webhooks | default $hooks }}{{ $kept = append $kept .name }}{{ end }}
webhooks:
{{- range $hook := $hooks }}
{{- if or $hook.rules (has $hook.name $kept) }}
{{ list $hook | toYaml }}
{{- end }}
{{- end }}
{{- end }}
