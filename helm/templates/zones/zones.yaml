{{- include "dns-api.check-zones" . }}
{{- range $index, $entry := .Values.zones }}
{{- $name := include "dns-api.entry-provider" (list $ $entry) }}
{{- $class := include "dns-api.class-name" (list $ $entry) }}
{{- $provider := $.Files.Get (printf "files/%s/provider.yaml" $name) | fromYaml }}
{{- $version := first $provider.spec.versions }}
{{- $providerRef := dict "name" $provider.metadata.name "version" $version.name }}

{{- if $version.identity }}
{{- $defaults := dict }}
{{- if eq $name "route53" }}{{ $defaults = dict "region" "us-east-1" "credentials" (dict "runtime" dict) }}{{ end }}
---
apiVersion: {{ $version.identity.resource.group }}/{{ $version.name }}
kind: {{ $version.identity.resource.kind }}
metadata:
  {{- include "dns-api.kept-metadata" (list $ $class dict) | nindent 2 }}
spec:
  {{- mergeOverwrite $defaults $entry.identity | toYaml | nindent 2 }}
{{- else if $entry.identity }}
{{- fail (printf "zones[%d].identity: must not be set, because the %s provider has no identity" $index $name) }}
{{- end }}

{{- $parameters := deepCopy ($entry.parameters | default dict) }}
{{- if $entry.address }}{{ $_ := set $parameters "nameServers" (include "dns-api.name-servers" $entry | fromJsonArray) }}{{ end }}
{{- with include "dns-api.owner-id" $entry }}{{ $_ := set $parameters "ownership" (dict "mode" "Snapshot" "ownerID" .) }}{{ end }}
---
apiVersion: dns.appthrust.io/v1alpha1
kind: ZoneClass
metadata:
  {{- include "dns-api.kept-metadata" (list $ $class dict) | nindent 2 }}
spec:
  provider: {{ toJson $providerRef }}
  controllerName: {{ $provider.metadata.name }}/controller
  {{- if $version.identity }}
  identityRef: {name: {{ quote $class }}}
  {{- end }}
  # This keeps the records if kubectl, which ignores the annotations, deletes or prunes a Zone.
  deletionProtection: true
  {{- /* An empty object enables the guard with its defaults. */}}
  {{- if kindIs "map" $entry.changeGuard }}
  changeGuard: {{ toJson $entry.changeGuard }}
  {{- end }}
  parameters:
    {{- toYaml $parameters | nindent 4 }}

{{- $idField := dig $name "zoneIDField" "" ($.Files.Get "files/providers.yaml" | fromYaml) }}
{{- range $position, $domain := $entry.domains }}
---
apiVersion: dns.appthrust.io/v1alpha1
kind: Zone
metadata:
  {{- include "dns-api.kept-metadata" (list $ (include "dns-api.zone-name" (list $entry $domain)) ($domain.annotations | default dict)) | nindent 2 }}
spec:
  domainName: {{ $domain.name | quote }}
  provider: {{ toJson $providerRef }}
  zoneClassRef: {name: {{ quote $class }}}
  {{- with $domain.zoneID }}
  {{- if not $idField }}
  {{- fail (printf "zones[%d].domains[%d].zoneID: must not be set, because the %s provider has no zone IDs" $index $position $name) }}
  {{- end }}
  adoption: {{ dict $idField . | toJson }}
  {{- end }}
  {{- if $domain.delegate }}
  delegation: {}
  {{- end }}
  {{- /* An empty `reverse` selects the default forward zones. */}}
  {{- range $field, $value := pick $domain "catalog" "include" "moves" "reachableFrom" "reverse" "takeovers" }}
  {{ $field }}: {{ toJson $value }}
  {{- end }}
  {{- if not $domain.catalog }}
  allowedRecordSets:
    {{- dig "allowedRecordSets" $entry.allowedRecordSets $domain | toYaml | nindent 4 }}
  {{- with dig "sources" $entry.sources $domain }}
  sources:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- end }}
{{- end }}
{{- end }}
