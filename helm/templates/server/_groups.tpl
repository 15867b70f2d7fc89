{{/*
Render a template once for each server group, starting with the default group. Takes (list $ TEMPLATE).

The template gets a copy of the root context in which providers.hosted.server holds the group's settings, `Group` is its
name, and `Component` is the suffix of its object names.
*/}}
{{- define "dns-api.for-server-groups" -}}
{{- $root := first . }}
{{- $template := last . }}
{{- $groups := $root.Values.providers.hosted.serverGroups | default dict }}
{{- range $group := prepend (keys $groups | sortAlpha) "" }}
{{- $scope := dict "Values" $root.Values "Release" $root.Release "Chart" $root.Chart "Files" $root.Files "Capabilities" $root.Capabilities "Group" $group "Component" "server" }}
{{- if $group }}
{{- $values := deepCopy $root.Values }}
{{- $server := $values.providers.hosted.server }}
{{- /* A group must not inherit what exposes the default servers, or what gives them more zones and peers. */}}
{{- $service := dict "type" "ClusterIP" "externalTrafficPolicy" "Local" "allocateLoadBalancerNodePorts" true }}
{{- range $key, $value := dict "service" $service "hostPort" 0 "hostNetwork" false "extraArgs" list "tsigSecretName" "" }}
{{- $_ := set $server $key $value }}
{{- end }}
{{- range $key, $value := dict "enabled" false "hostPort" 0 "secretName" (printf "%s-%s" $server.tls.secretName $group) }}
{{- $_ := set $server.tls $key $value }}
{{- end }}
{{- $_ := mergeOverwrite $server (deepCopy (get $groups $group)) }}
{{- $_ := set $scope "Values" $values }}
{{- $_ := set $scope "Component" (printf "server-group-%s" $group) }}
{{- end }}
{{- with include $template $scope | trim }}
---
{{ . }}
{{- end }}
{{- end }}
{{- end }}
