{{/*
Fail if extraArgs repeats or contradicts a flag of the chart, with which the container would not start. Listen flags are repeatable.
Takes (list VALUE_PATH EXTRA_ARGS CHART_ARGS_AS_YAML).
*/}}
{{- define "dns-api.check-extra-args" -}}
{{- $path := first . }}
{{- $own := list "--namespace" "--identity" }}
{{- range $arg := last . | fromYamlArray }}
{{- $own = append $own (regexReplaceAll "^--no-" (splitList "=" $arg | first) "--") }}
{{- end }}
{{- $own = without $own "--listen" "--tls-listen" }}
{{- range $arg := index . 1 }}
{{- $option := splitList "=" $arg | first }}
{{- if has (regexReplaceAll "^--no-" $option "--") $own }}
{{- fail (printf "%s.extraArgs: %s is managed by the chart; set the corresponding chart value instead" $path $option) }}
{{- end }}
{{- end }}
{{- end }}

{{/* Check the extraArgs of one server group. Takes the context of dns-api.for-server-groups. */}}
{{- define "dns-api.check-server-args" -}}
{{- $path := ternary "providers.hosted.server" (printf "providers.hosted.serverGroups.%s" .Group) (empty .Group) }}
{{- include "dns-api.check-extra-args" (list $path .Values.providers.hosted.server.extraArgs (include "dns-api.server-arguments" .)) }}
{{- end }}
