{{- if (.Values.zones).domains }}
{{- include "dns-api.check-zones" . }}
{{- $zones := .Values.zones }}
{{- $name := $zones.provider }}
{{- $provider := .Files.Get (printf "files/%s/provider.yaml" $name) | fromYaml }}
{{- $version := first $provider.spec.versions }}
{{- $providerRef := dict "name" $provider.metadata.name "version" $version.name }}

{{- if $version.identity }}
{{- $defaults := dict }}
{{- if eq $name "route53" }}{{ $defaults = dict "region" "us-east-1" "credentials" (dict "runtime" dict) }}{{ end }}
---
apiVersion: {{ $version.identity.resource.group }}/{{ $version.name }}
kind: {{ $version.identity.resource.kind }}
metadata:
  {{- include "dns-api.kept-metadata" (list $ $name dict) | nindent 2 }}
spec:
  {{- mergeOverwrite $defaults $zones.identity | toYaml | nindent 2 }}
{{- else if $zones.identity }}
{{- fail (printf "zones.identity: must not be set, because the %s provider has no identity" $name) }}
{{- end }}

{{- $parameters := deepCopy ($zones.parameters | default dict) }}
{{- with include "dns-api.owner-id" $zones }}{{ $_ := set $parameters "ownership" (dict "mode" "Snapshot" "ownerID" .) }}{{ end }}
---
apiVersion: dns.appthrust.io/v1alpha1
kind: ZoneClass
metadata:
  {{- include "dns-api.kept-metadata" (list $ $name dict) | nindent 2 }}
spec:
  provider: {{ toJson $providerRef }}
  controllerName: {{ $provider.metadata.name }}/controller
  {{- if $version.identity }}
  identityRef: {name: {{ $name }}}
  {{- end }}
  # This keeps the records if kubectl, which ignores the annotations, deletes or prunes a Zone.
  deletionProtection: true
  {{- /* An empty object enables the guard with its defaults. */}}
  {{- if kindIs "map" $zones.changeGuard }}
  changeGuard: {{ toJson $zones.changeGuard }}
  {{- end }}
  parameters:
    {{- toYaml $parameters | nindent 4 }}

{{- /* A provider that adopts zones by ID has that as the only required field of spec.adoption. */}}
{{- $idField := dig "zone" "schemas" "adoption" "openAPIV3Schema" "required" list $version | first }}
{{- /* A webhook cannot tell a delegation from the child's own NS records, and with Retain, none could be removed. */}}
{{- $canDelegate := and (ne $name "webhook") (ne (get $parameters "recordDeletionPolicy") "Retain") }}
{{- range $index, $domain := $zones.domains }}
{{- $hasParent := false }}
{{- range $zones.domains }}{{ if hasSuffix (printf ".%s" .name) $domain.name }}{{ $hasParent = true }}{{ end }}{{ end }}
{{- $annotations := deepCopy ($domain.annotations | default dict) }}
{{- if $domain.adoptRecords }}{{ $_ := set $annotations "endpoint.dns.appthrust.io/route53-recordset-adoption" "enabled" }}{{ end }}
---
apiVersion: dns.appthrust.io/v1alpha1
kind: Zone
metadata:
  {{- include "dns-api.kept-metadata" (list $ $domain.name $annotations) | nindent 2 }}
spec:
  domainName: {{ $domain.name | quote }}
  provider: {{ toJson $providerRef }}
  zoneClassRef: {name: {{ $name }}}
  {{- with $domain.zoneID }}
  {{- if not $idField }}
  {{- fail (printf "zones.domains[%d].zoneID: must not be set, because the %s provider has no zone IDs" $index $name) }}
  {{- end }}
  adoption: {{ dict $idField . | toJson }}
  {{- end }}
  {{- if and $hasParent $canDelegate }}
  delegation: {}
  {{- end }}
  allowedRecordSets:
    {{- dig "allowedRecordSets" $zones.allowedRecordSets $domain | toYaml | nindent 4 }}
  {{- with $domain.moves }}
  moves:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with $domain.sources }}
  sources:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
{{- end }}
