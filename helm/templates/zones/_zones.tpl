{{/* The metadata of an object that `zones` declares. Takes (list $ NAME ANNOTATIONS). */}}
{{- define "dns-api.kept-metadata" -}}
{{- $root := first . }}
{{- /* Deleting a Zone deletes its records, so no deployment tool may do that when a value or the release is removed. */}}
{{- $keep := dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Delete=false,Prune=false" "kustomize.toolkit.fluxcd.io/prune" "disabled" }}
{{- range $key, $_ := last . }}
{{- if hasKey $keep $key }}
{{- fail (printf "zones: annotation %s of %s is managed by the chart and cannot be overridden" $key (index $ 1)) }}
{{- end }}
{{- end -}}
namespace: {{ $root.Release.Namespace | quote }}
name: {{ index . 1 | quote }}
labels:
  {{- /* These objects outlast the values, so a label that describes the release's name servers would become wrong. */}}
  {{- omit (include "dns-api.labels" $root | fromYaml) "dns.appthrust.io/name-servers" | toYaml | nindent 2 }}
  dns.appthrust.io/confirm-removals: "true"
annotations:
  {{- merge $keep (last .) | toYaml | nindent 2 }}
{{- end }}

{{/* The provider of an entry of `zones`, or nothing if that is ambiguous. Takes (list $ ENTRY). */}}
{{- define "dns-api.entry-provider" -}}
{{- $enabled := list }}
{{- range include "dns-api.enabled" (first .) | fromJsonArray }}
{{- if include "dns-api.provider-fact" (list (first $) . "isWritable") }}{{ $enabled = append $enabled . }}{{ end }}
{{- end }}
{{- if (last .).provider }}{{ (last .).provider }}{{ else if eq (len $enabled) 1 }}{{ first $enabled }}{{ end }}
{{- end }}

{{/* The name of an entry's ZoneClass and identity. Takes (list $ ENTRY). */}}
{{- define "dns-api.class-name" -}}
{{- (last .).name | default (include "dns-api.entry-provider" .) }}
{{- end }}

{{/* The name of a Zone. It depends on no other entry, so that adding a view renames nothing. Takes (list ENTRY DOMAIN). */}}
{{- define "dns-api.zone-name" -}}
{{- (last .).name }}{{ with (first .).name }}-{{ . }}{{ end }}
{{- end }}

{{/* The names of the objects that `zones` declares, by resource, as JSON. */}}
{{- define "dns-api.declared" -}}
{{- $declared := dict }}
{{- range $entry := .Values.zones }}
{{- $class := include "dns-api.class-name" (list $ $entry) }}
{{- $identities := printf "%sidentities" (include "dns-api.entry-provider" (list $ $entry)) }}
{{- range list "zoneclasses" $identities }}
{{- $_ := set $declared . (append (dig . list $declared) $class) }}
{{- end }}
{{- range $entry.domains }}
{{- $_ := set $declared "zones" (append (dig "zones" list $declared) (include "dns-api.zone-name" (list $entry .))) }}
{{- end }}
{{- end }}
{{- toJson $declared }}
{{- end }}

{{/* The owner ID, or nothing if ownership is not tracked. Takes an entry. YAML reads an unquoted `off` as false. */}}
{{- define "dns-api.owner-id" -}}
{{- if and .ownerID (ne (toString .ownerID) "off") }}{{ .ownerID }}{{ end }}
{{- end }}

{{/* The name servers of a hosted entry, with its address as the glue of the first, as JSON. Takes an entry. */}}
{{- define "dns-api.name-servers" -}}
{{- $servers := deepCopy (dig "parameters" "nameServers" list .) }}
{{- if .address }}
{{- range .domains }}
{{- $isForward := not (or .catalog (regexMatch "(^|[.])(in-addr|ip6)[.]arpa$" .name)) }}
{{- if and $isForward (not $servers) }}{{ $servers = list (dict "name" (print "ns1." .name)) }}{{ end }}
{{- /* A name outside these domains can be a secondary's, in front of a hidden primary. */}}
{{- $first := first $servers }}
{{- if and $first (not $first.addresses) (hasSuffix (print "." .name) (print "." $first.name)) }}
{{- $_ := set $first "addresses" (list $.address) }}
{{- end }}
{{- end }}
{{- end }}
{{- toJson $servers }}
{{- end }}

{{/* The address that `zones` gives a server group, or nothing. Takes (list $ GROUP), with "" for the default group. */}}
{{- define "dns-api.group-address" -}}
{{- $address := "" }}
{{- range (first .).Values.zones }}
{{- if and .address (eq (dig "parameters" "serverGroup" "" .) (last $)) }}{{ $address = .address }}{{ end }}
{{- end }}
{{- $address }}
{{- end }}

{{/* "true" if the values say that anyone can query a domain. The manager can know more. Takes (list $ ENTRY DOMAIN). */}}
{{- define "dns-api.is-public" -}}
{{- $entry := index . 1 }}
{{- if include "dns-api.provider-fact" (list (first .) (include "dns-api.entry-provider" (list (first .) $entry)) "isCloud") }}
{{- if ne (dig "parameters" "zoneType" "" $entry) "Private" }}true{{ end }}
{{- else if eq ((last .).reachableFrom | default "") "Internet" }}true{{ end }}
{{- end }}

{{/* The nearest domain of `zones` that can delegate a domain, or nothing. Takes (list $ ENTRY DOMAIN). */}}
{{- define "dns-api.parent-domain" -}}
{{- $root := first . }}
{{- $entry := index . 1 }}
{{- $child := (last .).name }}
{{- $parent := "" }}
{{- $parentEntry := dict }}
{{- $isPublic := include "dns-api.is-public" . }}
{{- /* Zones that external-dns has filled keep the delegations that they have. */}}
{{- range $other := ternary list $root.Values.zones (not (empty ($entry.parameters).importRegistries)) }}
{{- range $other.domains }}
{{- if and (hasSuffix (print "." .name) $child) (gt (len .name) (len $parent)) (not .catalog) }}
{{- /* Another entry can be an internal view, whose name servers must not appear in a public zone. */}}
{{- if or (deepEqual $entry $other) (and $isPublic (include "dns-api.is-public" (list $root $other .))) }}
{{- $parent = .name }}
{{- $parentEntry = $other }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- /* A webhook cannot tell a delegation from the child's own NS records, and with Retain, none could be removed. */}}
{{- $isWebhook := eq (include "dns-api.entry-provider" (list $root $entry)) "webhook" }}
{{- $retains := eq (dig "parameters" "recordDeletionPolicy" "" $parentEntry) "Retain" }}
{{- /* A VPC's resolver finds the most specific private zone by itself. */}}
{{- $isPrivate := eq (dig "parameters" "zoneType" "" $entry) "Private" }}
{{- if not (or $isWebhook $retains $isPrivate (last .).catalog) }}{{ $parent }}{{ end }}
{{- end }}

{{/*
Check that a domain below another one says whether it is delegated. Takes (list $ PATH ENTRY DOMAIN).
The chart does not derive the answer from the list of domains. Helm keeps the Zone of a parent that is removed from the list
or misspelled, so such an edit would delete the NS records of a child that is in use.
*/}}
{{- define "dns-api.check-delegate" -}}
{{- $path := index . 1 }}
{{- $domain := last . }}
{{- $parent := include "dns-api.parent-domain" (list (first .) (index . 2) $domain) }}
{{- if and $parent (not (hasKey $domain "delegate")) }}
{{- fail (printf "%s.delegate: is required, because %s is below %s; set it to true to have NS records written in %s, or to false" $path $domain.name $parent $parent) }}
{{- end }}
{{- if and $domain.delegate $domain.catalog }}
{{- fail (printf "%s.delegate: must not be true, because a catalog zone is never delegated" $path) }}
{{- end }}
{{- end }}

{{/* Reject the mistakes in `zones` that values.schema.json cannot find or explain. No webhook runs on a first install. */}}
{{- define "dns-api.check-zones" -}}
{{- /* Each of these has the path at which a key was first seen. */}}
{{- $classes := dict }}
{{- $zoneNames := dict }}
{{- $zoneIDs := dict }}
{{- $views := dict }}
{{- $unselective := dict }}
{{- range $index, $entry := .Values.zones }}
{{- $entryPath := printf "zones[%d]" $index }}
{{- include "dns-api.check-entry" (list $ $entryPath $entry) }}
{{- $class := include "dns-api.class-name" (list $ $entry) }}
{{- with get $classes $class }}
{{- fail (printf "%s.name: %s is named %s too; give the new entry a name of its own" $entryPath . $class) }}
{{- end }}
{{- $_ := set $classes $class $entryPath }}

{{- range $position, $domain := $entry.domains }}
{{- $path := printf "%s.domains[%d]" $entryPath $position }}
{{- $zoneName := include "dns-api.zone-name" (list $entry $domain) }}
{{- with get $zoneNames $zoneName }}
{{- fail (printf "%s.name: %s is repeated from %s; put a second view in an entry that has a name" $path $domain.name .) }}
{{- end }}
{{- $_ := set $zoneNames $zoneName $path }}
{{- if $domain.zoneID }}
{{- with get $zoneIDs $domain.zoneID }}
{{- fail (printf "%s.zoneID: %s has this ID too; list the zone once, with the selectors of both in sources.select" $path .) }}
{{- end }}
{{- $_ := set $zoneIDs $domain.zoneID $path }}
{{- end }}
{{- $sources := dig "sources" $entry.sources $domain }}
{{- if not (or ($sources).select ($sources).fallback $domain.catalog) }}
{{- $_ := set $unselective $domain.name $entryPath }}
{{- if ($sources).coverChildZones }}
{{- fail (printf "%s: with coverChildZones and no selector, %s would also publish the internal sources of its child zones; set sources.select, and list only public classes or Gateways in a public view" $path $domain.name) }}
{{- end }}
{{- end }}
{{- /* A Zone without a selector loses every source that another view selects. */}}
{{- if and (hasKey $views $domain.name) (hasKey $unselective $domain.name) }}
{{- fail (printf "%s: %s is also in %s, and %s does not say what it publishes; set sources.select in both, and list only public classes or Gateways in a public view" $path $domain.name (get $views $domain.name) (get $unselective $domain.name)) }}
{{- end }}
{{- $_ := set $views $domain.name $entryPath }}
{{- include "dns-api.check-delegate" (list $ $path $entry $domain) }}
{{- end }}
{{- end }}
{{- end }}

{{/* Takes (list $ PATH ENTRY). */}}
{{- define "dns-api.check-entry" -}}
{{- $root := first . }}
{{- $path := index . 1 }}
{{- $entry := last . }}
{{- $provider := include "dns-api.entry-provider" (list $root $entry) }}
{{- if not $provider }}
{{- fail (printf "%s.provider: is required unless exactly one provider is enabled; set it, or pass one of the chart's values files, such as values-route53.yaml" $path) }}
{{- end }}
{{- if not (get $root.Values.providers $provider).enabled }}
{{- fail (printf "%s.provider: %s is disabled; set providers.%s.enabled" $path $provider $provider) }}
{{- end }}
{{- $tracksOwnership := include "dns-api.provider-fact" (list $root $provider "tracksOwnership") }}
{{- if and (not $tracksOwnership) (include "dns-api.owner-id" $entry) }}
{{- fail (printf "%s.ownerID: must not be set, because the %s provider has no ownership tracking" $path $provider) }}
{{- end }}
{{- /* Many services behind a webhook cannot store the ownership records, and on an RFC 2136 server anyone can read them. There, tracking is off by default. */}}
{{- $isUndecided := and (not $entry.ownerID) (not (kindIs "bool" $entry.ownerID)) }}
{{- if and $isUndecided $tracksOwnership (not (has $provider (list "webhook" "rfc2136"))) }}
{{- fail (printf "%s.ownerID: is required; generate one with `openssl rand -hex 16` and keep it for a rebuild. It must be an ID that nobody can guess and no other cluster uses in these zones, or set it to off to turn ownership tracking off" $path) }}
{{- end }}
{{- if eq (toString $entry.ownerID) "GENERATED_ID" }}
{{- fail (printf "%s.ownerID: must not be the placeholder GENERATED_ID, with which anyone can list the managed names; replace it with the output of `openssl rand -hex 16`, and keep that for a rebuild" $path) }}
{{- end }}
{{- if ($entry.parameters).ownership }}
{{- fail (printf "%s.parameters.ownership: is managed by the chart; set %s.ownerID instead, to an ID or to off" $path $path) }}
{{- end }}
{{- $nameServers := include "dns-api.name-servers" $entry | fromJsonArray }}
{{- if and $entry.address (ne $provider "hosted") }}
{{- fail (printf "%s.address: must not be set, because only the hosted provider runs name servers" $path) }}
{{- else if $entry.address }}
{{- include "dns-api.check-address" (list $root $path $entry) }}
{{- else if and (eq $provider "hosted") (not $nameServers) }}
{{- fail (printf "%s.address: is required; set it to a free address of your load balancer, or list the servers in %s.parameters.nameServers" $path $path) }}
{{- end }}
{{- if eq $provider "hosted" }}{{ include "dns-api.check-transfer-keys" . }}{{ end }}
{{- include "dns-api.check-grants" (list $path $entry) }}
{{- range $index, $domain := $entry.domains }}
{{- include "dns-api.check-domain-kind" (list (printf "%s.domains[%d]" $path $index) $provider $entry $domain) }}
{{- if not (or $domain.catalog (hasKey $domain "allowedRecordSets") (hasKey $entry "allowedRecordSets")) }}
{{- fail (printf "%s.allowedRecordSets: must say who may publish in %s; use [{namespaces: {from: All}}] for every namespace, or [] for only %s" $path $domain.name $root.Release.Namespace) }}
{{- end }}
{{- include "dns-api.check-grants" (list (printf "%s.domains[%d]" $path $index) $domain) }}
{{- /* The manager checks a zone that has moved, because its provider is no longer that of the entry. */}}
{{- if and (eq ($domain.reachableFrom | default "") "PrivateNetwork") (not $domain.moves) (include "dns-api.provider-fact" (list $root $provider "isCloud")) }}
{{- fail (printf "%s.domains[%d].reachableFrom: must not be PrivateNetwork, because only the entry's parameters can make a zone at %s private, and any other zone there answers the whole Internet" $path $index $provider) }}
{{- end }}
{{- if and (eq (dig "parameters" "zoneType" "" $entry) "Private") (not $domain.zoneID) }}
{{- fail (printf "%s.domains[%d].zoneID: is required, because dns-api does not create private hosted zones" $path $index) }}
{{- end }}
{{- if eq $provider "hosted" }}
{{- range $nameServers }}
{{- if and (hasSuffix (print "." $domain.name) (print "." .name)) (not .addresses) }}
{{- fail (printf "%s.parameters.nameServers: %s needs addresses, because it is inside %s" $path .name $domain.name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Check that an entry's address can be the one of its server group's Service. Takes (list $ PATH ENTRY). */}}
{{- define "dns-api.check-address" -}}
{{- $hosted := (first .).Values.providers.hosted }}
{{- $path := index . 1 }}
{{- $entry := last . }}
{{- $group := dig "parameters" "serverGroup" "" $entry }}
{{- $server := $hosted.server }}
{{- $serverPath := "providers.hosted.server" }}
{{- if $group }}
{{- $server = get ($hosted.serverGroups | default dict) $group }}
{{- $serverPath = print "providers.hosted.serverGroups." $group }}
{{- if not (kindIs "map" $server) }}
{{- fail (printf "%s.address: the chart runs no server group %s; set %s, to {} for the default settings" $path $group $serverPath) }}
{{- end }}
{{- end }}
{{- $other := include "dns-api.group-address" (list (first .) $group) }}
{{- if ne $other $entry.address }}
{{- fail (printf "%s.address: another entry gives the same name servers the address %s; use one address, or set parameters.serverGroup" $path $other) }}
{{- end }}
{{- $pinned := dig "service" "loadBalancerIP" "" $server }}
{{- if and $pinned (ne $pinned $entry.address) }}
{{- fail (printf "%s.address: differs from %s.service.loadBalancerIP, which is %s; remove that value" $path $serverPath $pinned) }}
{{- end }}
{{- range $key, $_ := dig "service" "annotations" dict $server }}
{{- if regexMatch "^metallb[.].*/loadBalancerIPs$" $key }}
{{- fail (printf "%s.address: MetalLB refuses it beside the annotation %s; remove that, or list the addresses in %s.parameters.nameServers instead" $path $key $path) }}
{{- end }}
{{- end }}
{{- if or $server.hostPort $server.hostNetwork (eq (dig "service" "type" "" $server) "NodePort") }}
{{- fail (printf "%s.address: is for a load balancer, but %s uses the nodes' addresses; list those in %s.parameters.nameServers instead" $path $serverPath $path) }}
{{- end }}
{{- if not (include "dns-api.name-servers" $entry | fromJsonArray) }}
{{- fail (printf "%s.parameters.nameServers: is required, because a name server cannot be named after a reverse or catalog zone" $path) }}
{{- end }}
{{- end }}

{{/* Check that the name servers of an entry that names a TSIG key have any keys. Takes (list $ PATH ENTRY). */}}
{{- define "dns-api.check-transfer-keys" -}}
{{- $hosted := (first .).Values.providers.hosted }}
{{- $server := $hosted.server }}
{{- $serverPath := "providers.hosted.server" }}
{{- with dig "parameters" "serverGroup" "" (last .) }}
{{- $server = get ($hosted.serverGroups | default dict) . }}
{{- $serverPath = print "providers.hosted.serverGroups." . }}
{{- end }}
{{- /* A group that the chart does not run has its keys elsewhere. */}}
{{- if and (kindIs "map" $server) (not $server.tsigSecretName) (not (contains "--tsig-keys" (toJson $server.extraArgs))) }}
{{- $transfer := ((last .).parameters).transfer }}
{{- range concat (($transfer).allow | default list) (($transfer).notify | default list) }}
{{- if regexMatch "^key:|#" (toString .) }}
{{- fail (printf "%s.parameters.transfer: %s names a TSIG key, but the name servers have none; set %s.tsigSecretName to a Secret with the key" (index $ 1) . $serverPath) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Check a domain's catalog, takeovers, reverse and include. Takes (list PATH PROVIDER ENTRY DOMAIN). */}}
{{- define "dns-api.check-domain-kind" -}}
{{- $path := first . }}
{{- $domain := last . }}
{{- if $domain.catalog }}
{{- if ne (index . 1) "hosted" }}
{{- fail (printf "%s.catalog: must not be set, because only the hosted provider serves catalog zones" $path) }}
{{- end }}
{{- range list "allowedRecordSets" "sources" "include" "reverse" "takeovers" }}
{{- if hasKey $domain . }}
{{- fail (printf "%s.%s: must not be set, because a catalog zone has no RecordSets" $path .) }}
{{- end }}
{{- end }}
{{- end }}
{{- $taken := dict }}
{{- range $index, $each := $domain.takeovers }}
{{- if hasSuffix (printf ".%s" $domain.name) (printf ".%s" (trimSuffix "." $each.name)) }}
{{- fail (printf "%s.takeovers[%d].name: must be relative to %s, such as www, or @ for the apex" $path $index $domain.name) }}
{{- end }}
{{- if hasKey $taken $each.name }}
{{- fail (printf "%s.takeovers[%d].name: %s is listed twice; a hostname can go to only one namespace" $path $index $each.name) }}
{{- end }}
{{- $_ := set $taken $each.name true }}
{{- end }}
{{- if and (hasKey $domain "reverse") (not (regexMatch "(^|[.])(in-addr|ip6)[.]arpa$" $domain.name)) }}
{{- fail (printf "%s.reverse: must not be set, because %s is not below in-addr.arpa or ip6.arpa" $path $domain.name) }}
{{- end }}
{{- if eq (dig "include" "name" "" $domain) (include "dns-api.zone-name" (list (index . 2) $domain)) }}
{{- fail (printf "%s.include.name: is the name of this Zone; name the Zone of another entry, which is DOMAIN or DOMAIN-ENTRY" $path) }}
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
{{- if and (hasKey $grant "open") (not $grant.open) (not $grant.records) }}
{{- fail (printf "%s.open: cannot be false without records; list the names in records" $path) }}
{{- end }}
{{- range $grant.records }}
{{- if and $grant.open (or (has "NS" .types) (has "DS" .types) (has "DNAME" .types)) }}
{{- fail (printf "%s.records: NS, DS and DNAME delegate names; move them to a grant that is not open" $path) }}
{{- end }}
{{- /* The empty alternative always matches, so only a syntax error makes this false. */}}
{{- if not (regexMatch (print "|" .name.pattern) "") }}
{{- fail (printf "%s.records: %s is not a valid RE2 pattern; for the names below shop, write .*[.]shop" $path .name.pattern) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
