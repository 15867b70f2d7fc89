{{/* The metadata of an object that `zones` declares. Takes (list $ NAME ANNOTATIONS). */}}
{{- define "dns-api.kept-metadata" -}}
{{- $root := first . }}
{{- /* Deleting a Zone deletes its records, so no deployment tool may do that when a value or the release is removed. */}}
{{- $keep := dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Delete=false,Prune=false" "kustomize.toolkit.fluxcd.io/prune" "disabled" }}
{{- range $key, $_ := last . }}
{{- if hasKey $keep $key }}
{{- fail (printf "zones.domains: annotation %s of %s is managed by the chart and cannot be overridden" $key (index $ 1)) }}
{{- end }}
{{- end -}}
namespace: {{ $root.Release.Namespace | quote }}
name: {{ index . 1 | quote }}
labels:
  {{- include "dns-api.labels" $root | nindent 2 }}
annotations:
  {{- merge $keep (last .) | toYaml | nindent 2 }}
{{- end }}

{{/* The names of the objects that `zones` declares, by resource, as JSON. */}}
{{- define "dns-api.declared" -}}
{{- $declared := dict }}
{{- with (.Values.zones).domains }}
{{- $provider := $.Values.zones.provider }}
{{- $domains := list }}
{{- range . }}{{ $domains = append $domains .name }}{{ end }}
{{- $declared = dict "zones" $domains "zoneclasses" (list $provider) (printf "%sidentities" $provider) (list $provider) }}
{{- end }}
{{- toJson $declared }}
{{- end }}

{{/* The owner ID, or nothing if ownership is not tracked. Takes `zones`. YAML reads an unquoted `off` as false. */}}
{{- define "dns-api.owner-id" -}}
{{- if and .ownerID (ne (toString .ownerID) "off") }}{{ .ownerID }}{{ end }}
{{- end }}

{{/* Reject the mistakes in `zones` that values.schema.json cannot find or explain. No webhook runs on a first install. */}}
{{- define "dns-api.check-zones" -}}
{{- $zones := .Values.zones }}
{{- $provider := $zones.provider }}
{{- if not $provider }}
{{- fail "zones.provider: is required with zones.domains; set it, or pass one of the chart's values files, such as values-route53.yaml" }}
{{- end }}
{{- if not (get .Values.providers $provider).enabled }}
{{- fail (printf "zones.provider: %s is disabled; set providers.%s.enabled" $provider $provider) }}
{{- end }}
{{- if and (eq $provider "hosted") (include "dns-api.owner-id" $zones) }}
{{- fail "zones.ownerID: must not be set for the hosted provider, whose zones have no other writers" }}
{{- end }}
{{- /* Many services behind a webhook cannot store the ownership records, so there tracking is off by default. */}}
{{- $isUndecided := and (not $zones.ownerID) (not (kindIs "bool" $zones.ownerID)) }}
{{- if and $isUndecided (not (has $provider (list "hosted" "webhook"))) }}
{{- fail "zones.ownerID: is required; choose a name that no other cluster uses in these zones, or set it to off to turn ownership tracking off" }}
{{- end }}
{{- if ($zones.parameters).ownership }}
{{- fail "zones.parameters.ownership: is managed by the chart; set zones.ownerID instead, to an ID or to off" }}
{{- end }}
{{- include "dns-api.check-grants" (list "zones" $zones) }}
{{- $seen := list }}
{{- range $index, $domain := $zones.domains }}
{{- $path := printf "zones.domains[%d]" $index }}
{{- if has $domain.name $seen }}
{{- fail (printf "%s.name: %s is repeated" $path $domain.name) }}
{{- end }}
{{- $seen = append $seen $domain.name }}
{{- if not (or (kindIs "slice" $domain.allowedRecordSets) (kindIs "slice" $zones.allowedRecordSets)) }}
{{- fail (printf "zones.allowedRecordSets: must say who may publish in %s; use [{namespaces: {from: All}}] for every namespace, or [] for only %s" $domain.name $.Release.Namespace) }}
{{- end }}
{{- include "dns-api.check-grants" (list $path $domain) }}
{{- if eq $provider "hosted" }}
{{- range $zones.parameters.nameServers }}
{{- if and (hasSuffix (print "." $domain.name) (print "." .name)) (not .addresses) }}
{{- fail (printf "zones.parameters.nameServers: %s needs addresses, because it is inside %s" .name $domain.name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Takes (list PATH VALUES), where VALUES can have allowedRecordSets. */}}
{{- define "dns-api.check-grants" -}}
{{- range $index, $grant := (last .).allowedRecordSets }}
{{- $path := printf "%s.allowedRecordSets[%d]" (first $) $index }}
{{- $selector := $grant.namespaces.selector }}
{{- if eq ($grant.namespaces.from | default "") "All" }}
{{- if hasKey $grant.namespaces "selector" }}
{{- fail (printf "%s.namespaces.selector: cannot be combined with from: All" $path) }}
{{- end }}
{{- else if not (or ($selector).matchLabels ($selector).matchExpressions) }}
{{- fail (printf "%s.namespaces: needs a selector that is not empty, or from: All" $path) }}
{{- else if not $grant.records }}
{{- fail (printf "%s.records: is required with a selector, such as [{name: {pattern: shop}, types: [A, AAAA, CNAME]}]" $path) }}
{{- end }}
{{- range $grant.records }}
{{- /* The empty alternative always matches, so only a syntax error makes this false. */}}
{{- if not (regexMatch (print "|" .name.pattern) "") }}
{{- fail (printf "%s.records: %s is not a valid RE2 pattern; for the names below shop, write .*[.]shop" $path .name.pattern) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
