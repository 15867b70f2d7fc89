{{- $webhook := .Values.webhook }}
{{- range $name := list "external" "hosted" }}
{{- if (get $.Values.providers $name).enabled }}
{{- if not (and $webhook.service.enabled $webhook.certManager.enabled) }}
{{- fail (printf "providers.%s.enabled: requires webhook.service.enabled and webhook.certManager.enabled, because this provider runs only with admission; install cert-manager, and set both to true" $name) }}
{{- end }}
{{- end }}
{{- end }}
{{- if not $webhook.service.enabled }}
{{- $tenantWriters := dict "people.aggregateClusterRoles" .Values.people.aggregateClusterRoles "console.groups" (.Values.console).groups "updateGateway.enabled" .Values.updateGateway.enabled }}
{{- range $path, $isSet := $tenantWriters }}
{{- if $isSet }}
{{- fail (printf "%s: lets tenants write DNS objects, which is safe only with admission; install cert-manager and set webhook.service.enabled=true" $path) }}
{{- end }}
{{- end }}
{{- end }}
{{- $endpointNames := list }}
{{- range (.Values.providers.webhook).endpoints }}
{{- if has .name $endpointNames }}
{{- fail (printf "providers.webhook.endpoints: the name %s is repeated" .name) }}
{{- end }}
{{- $endpointNames = append $endpointNames .name }}
{{- end }}
{{- $podPorts := list (toString .Values.manager.httpPort) (toString .Values.manager.webhookPort) }}
{{- range include "dns-api.sidecars" . | fromJsonArray }}
{{- if $.Values.manager.hostNetwork }}
{{- fail "providers.webhook.endpoints: a sidecar cannot be used with manager.hostNetwork, because it would accept changes from the whole node" }}
{{- end }}
{{- $port := include "dns-api.url-port" .url }}
{{- if has $port $podPorts }}
{{- fail (printf "providers.webhook.endpoints: port %s of %s is already used in the manager's pod; give each sidecar its own" $port .name) }}
{{- end }}
{{- $podPorts = append $podPorts $port }}
{{- end }}
{{- if and $webhook.service.enabled (not $webhook.certManager.enabled) }}
{{- if not (and $webhook.tls.secretName $webhook.tls.caBundle) }}
{{- fail "webhook.tls: secretName and caBundle are required when webhook.certManager.enabled is false" }}
{{- end }}
{{- end }}
{{- with $webhook.tls.caBundle }}
{{- if not (contains "-----BEGIN CERTIFICATE-----" (b64dec .)) }}
{{- fail "webhook.tls.caBundle: must contain base64-encoded PEM certificates" }}
{{- end }}
{{- end }}
{{- $manager := .Values.manager }}
{{- $server := .Values.providers.hosted.server }}
{{- $hosted := .Values.providers.hosted.enabled }}
{{- /* Check for TCP port conflicts within each pod, and on nodes that may run both components. */}}
{{- $managerPorts := dict "manager.httpPort" $manager.httpPort }}
{{- if $webhook.service.enabled }}{{ $_ := set $managerPorts "manager.webhookPort" $manager.webhookPort }}{{ end }}
{{- $serverPorts := dict "providers.hosted.server.port" $server.port "providers.hosted.server.httpPort" $server.httpPort }}
{{- if $server.tls.enabled }}{{ $_ := set $serverPorts "providers.hosted.server.tls.port" $server.tls.port }}{{ end }}
{{- $hostPorts := dict }}
{{- range $path, $port := dict "providers.hosted.server.hostPort" $server.hostPort "providers.hosted.server.tls.hostPort" $server.tls.hostPort }}
{{- if ne (int $port) 0 }}{{ $_ := set $hostPorts $path $port }}{{ end }}
{{- end }}
{{- if $hosted }}
{{- range $path := list "port" "tls.port" }}
{{- $port := get $serverPorts (printf "providers.hosted.server.%s" $path) | default 1024 | int }}
{{- if and $server.hostNetwork (lt $port 1024) }}
{{- fail (printf "providers.hosted.server.%s: must be at least 1024 with hostNetwork, got %d; to expose a privileged port, use hostPort instead of hostNetwork" $path $port) }}
{{- end }}
{{- end }}
{{- if and $server.hostNetwork $hostPorts }}
{{- fail (printf "%s: cannot be combined with hostNetwork" (keys $hostPorts | sortAlpha | first)) }}
{{- end }}
{{- end }}
{{- $portGroups := list $managerPorts }}
{{- if $hosted }}
{{- $portGroups = append $portGroups $serverPorts }}
{{- $onNode := ternary $serverPorts $hostPorts $server.hostNetwork }}
{{- $hasPlacement := or $manager.nodeSelector $manager.affinity $server.nodeSelector $server.affinity }}
{{- $portGroups = append $portGroups (ternary (merge (dict) $managerPorts $onNode) $onNode (and $manager.hostNetwork (not $hasPlacement))) }}
{{- end }}
{{- range $ports := $portGroups }}
{{- $owners := dict }}
{{- range $path, $port := $ports }}
{{- with get $owners (toString $port) }}
{{- fail (printf "%s: port %v is already used by %s" $path $port .) }}
{{- end }}
{{- $_ := set $owners (toString $port) $path }}
{{- end }}
{{- end }}
{{- $service := $server.service }}
{{- if and (eq $service.clusterIP "None") (ne $service.type "ClusterIP") }}
{{- fail (printf "providers.hosted.server.service.clusterIP: cannot be None with Service type %s" $service.type) }}
{{- end }}
{{- if and (ne (int $service.nodePort) 0) (eq (int $service.nodePort) (int $service.tlsNodePort)) }}
{{- fail (printf "providers.hosted.server.service.tlsNodePort: port %d is already used by nodePort" (int $service.tlsNodePort)) }}
{{- end }}
{{- if and (eq $service.ipFamilyPolicy "SingleStack") (gt (len $service.ipFamilies) 1) }}
{{- fail "providers.hosted.server.service.ipFamilies: must have at most one entry with ipFamilyPolicy SingleStack" }}
{{- end }}
{{- if and $service.ipFamilies $service.clusterIP (ne $service.clusterIP "None") }}
{{- $family := ternary "IPv6" "IPv4" (contains ":" $service.clusterIP) }}
{{- if ne $family (first $service.ipFamilies) }}
{{- fail (printf "providers.hosted.server.service.clusterIP: %s must be an %s address to match ipFamilies[0]" $service.clusterIP (first $service.ipFamilies)) }}
{{- end }}
{{- end }}
{{- /* Extra flags, variables and volumes must not override the chart's, because other objects depend on them. */}}
{{- include "dns-api.check-extra-args" (list "manager" $manager.extraArgs (include "dns-api.manager-arguments" $)) }}
{{- include "dns-api.for-server-groups" (list $ "dns-api.check-server-args") }}
{{- $variables := dict "manager" (list "POD_NAME" "POD_NAMESPACE") "providers.hosted.server" (list "POD_NAME") }}
{{- $ownVolumes := dict "manager" (list "webhook-certificate" "no-token") "providers.hosted.server" (list "cache" "tls" "tsig" "cookie") }}
{{- range $path, $part := dict "manager" $manager "providers.hosted.server" $server }}
{{- range $variable := $part.extraEnv }}
{{- if has $variable.name (get $variables $path) }}
{{- fail (printf "%s.extraEnv: %s is managed by the chart and cannot be overridden" $path $variable.name) }}
{{- end }}
{{- end }}
{{- $volumes := list }}
{{- range $volume := $part.extraVolumes }}
{{- if has $volume.name (get $ownVolumes $path) }}
{{- fail (printf "%s.extraVolumes: %s is reserved by the chart; use a different name" $path $volume.name) }}
{{- end }}
{{- $volumes = append $volumes $volume.name }}
{{- end }}
{{- range $mount := $part.extraVolumeMounts }}
{{- if not (has $mount.name $volumes) }}
{{- fail (printf "%s.extraVolumeMounts: volume %s is not defined in extraVolumes" $path $mount.name) }}
{{- end }}
{{- end }}
{{- end }}
{{- $monitoring := .Values.monitoring }}
{{- $extraLabels := dict "manager.podLabels" $manager.podLabels "providers.hosted.server.podLabels" $server.podLabels "monitoring.serviceMonitor.labels" $monitoring.serviceMonitor.labels "monitoring.prometheusRule.labels" $monitoring.prometheusRule.labels "monitoring.dashboard.labels" $monitoring.dashboard.labels }}
{{- range $path, $labels := set (deepCopy $extraLabels) "commonLabels" .Values.commonLabels }}
{{- range $key := keys $labels }}
{{- if (has $key (list "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/version" "app.kubernetes.io/managed-by" "app.kubernetes.io/component" "helm.sh/chart" "dns.appthrust.io/name-servers" "dns.appthrust.io/confirm-removals")) }}
{{- fail (printf "%s: label %s is managed by the chart and cannot be overridden" $path $key) }}
{{- end }}
{{- end }}
{{- end }}
{{- range $path, $labels := $extraLabels }}
{{- range $key := keys $labels }}
{{- if hasKey $.Values.commonLabels $key }}
{{- fail (printf "%s: label %s is already set in commonLabels" $path $key) }}
{{- end }}
{{- end }}
{{- end }}
{{- if and $server.tls.enabled $server.tls.issuerRef.name (not $server.tls.dnsNames) }}
{{- fail "providers.hosted.server.tls.dnsNames: at least one name is required when issuerRef.name is set" }}
{{- end }}
{{- if and $hosted (eq (include "dns-api.service-account" (list . "manager")) (include "dns-api.service-account" (list . "server"))) }}
{{- fail "providers.hosted.server.serviceAccount.name: must differ from serviceAccount.name, because name servers must not have the manager's permissions" }}
{{- end }}
{{- $dyndns := .Values.updateGateway.dyndns | default dict }}
{{- if $dyndns.enabled }}
{{- if not .Values.updateGateway.enabled }}
{{- fail "updateGateway.dyndns.enabled: requires updateGateway.enabled" }}
{{- end }}
{{- if and $dyndns.issuerRef.name (not $dyndns.dnsNames) }}
{{- fail "updateGateway.dyndns.dnsNames: at least one name is required when issuerRef.name is set" }}
{{- end }}
{{- end }}
{{- if .Values.updateGateway.enabled }}
{{- range $namespace, $secrets := .Values.updateGateway.namespaces }}
{{- if eq $namespace (($.Values.providers.hosted.dnssec).namespace | default "") }}
{{- fail (printf "updateGateway.namespaces.%s: must not be set, because that namespace holds the DNSSEC private keys" $namespace) }}
{{- end }}
{{- if and (eq $namespace $.Release.Namespace) (has "*" $secrets) }}
{{- fail (printf "updateGateway.namespaces.%s: must list Secrets by name, because the release namespace holds the webhook's private key" $namespace) }}
{{- end }}
{{- end }}
{{- range $other := ternary (list "manager" "server") (list "manager") $hosted }}
{{- if eq (include "dns-api.service-account" (list $ $other)) (include "dns-api.service-account" (list $ "update-gateway")) }}
{{- fail (printf "updateGateway.serviceAccount.name: must differ from the %s's ServiceAccount, because they must not share permissions" $other) }}
{{- end }}
{{- end }}
{{- end }}
{{- if and $server.watchNamespace (ne $server.watchNamespace .Release.Namespace) }}
{{- range $index, $entry := .Values.zones }}
{{- if and $entry.domains (eq (include "dns-api.entry-provider" (list $ $entry)) "hosted") }}
{{- fail (printf "providers.hosted.server.watchNamespace: the name servers would not serve zones[%d], whose Zones are in the release namespace; leave it empty or set it to %s" $index $.Release.Namespace) }}
{{- end }}
{{- end }}
{{- end }}
{{- range $group, $settings := .Values.providers.hosted.serverGroups }}
{{- $path := printf "providers.hosted.serverGroups.%s" $group }}
{{- if eq $group "default" }}
{{- fail (printf "%s: set providers.hosted.server to configure the default group" $path) }}
{{- end }}
{{- if gt (len (printf "%s-server-group-%s-metrics" (include "dns-api.fullname" $) $group)) 63 }}
{{- fail (printf "%s: the names of its Services would exceed 63 characters; use a shorter name" $path) }}
{{- end }}
{{- range $key := list "serviceAccount" "watchNamespace" }}
{{- if hasKey $settings $key }}
{{- fail (printf "%s.%s: applies to all groups; set it in providers.hosted.server" $path $key) }}
{{- end }}
{{- end }}
{{- end }}
{{- range $part := prepend (values (.Values.providers.hosted.serverGroups | default dict)) $server }}
{{- range $arg := $part.extraArgs }}
{{- if hasPrefix "--server-group" $arg }}
{{- fail "extraArgs: --server-group is managed by the chart; add the group to providers.hosted.serverGroups instead" }}
{{- end }}
{{- end }}
{{- end }}
