# Zones to create in the release namespace, with one entry for each provider account or view. Removing a domain or the release keeps them.
# An entry has domains, and optionally a name, provider, address, ownerID, identity, parameters, changeGuard, allowedRecordSets and sources.
# A domain's takeovers affect only records at a provider that have no RecordSet. To hand over an imported record, delete its RecordSet.
# Example: [{ownerID: GENERATED_ID, identity: {accountID: "123456789012"}, allowedRecordSets: [], domains: [{name: example.com}]}]
# Generate the ownerID with `openssl rand -hex 16`, and keep it for a rebuild.
zones: []

# DNS providers. A disabled provider has no controllers, webhooks or RBAC permissions. Its CRDs are still installed.
providers:
  route53:
    enabled: true
    # Sustained requests per second for each AWS account. AWS allows 10 for all tools together. Drift checks use up to a third.
    requestsPerSecond: 3
    # Number of PENDING changes at which a hosted zone defers further ones. 1 waits for each change to be INSYNC.
    maxPendingChanges: 32
    endpoint:
      conversionAPI:
        # Offer the conversion of endpoints to records as an APIService. Sources work without it. While no manager is ready, an
        # APIService blocks the deletion of every namespace, so values-recommended.yaml turns it off for all providers.
        enabled: true
  cloudflare:
    # Enable the Cloudflare provider. This lets the manager get Secrets: see manager.secrets.
    enabled: true
    # Average requests per second for each account. Cloudflare allows 4 for all tools together. Drift checks use up to a third.
    requestsPerSecond: 2
    endpoint:
      conversionAPI:
        enabled: true
  rfc2136:
    # Update zones on your own DNS servers. This lets the manager get Secrets: see manager.secrets.
    enabled: false
    endpoint:
      conversionAPI:
        enabled: true
  webhook:
    # Reach other DNS services through external-dns webhooks.
    enabled: false
    # The webhooks that ZoneClasses may use. Each has a name, url, namespaces and types, and optionally properties, txtFormat,
    # timeoutSeconds and a sidecar, which is a container for the manager's pods. Add its volumes to manager.extraVolumes.
    endpoints: []
    endpoint:
      conversionAPI:
        enabled: true
  external:
    # Observe zones that are edited outside dns-api. Requires webhook.service.enabled and webhook.certManager.enabled.
    enabled: false
    endpoint:
      conversionAPI:
        enabled: true
  hosted:
    # Serve zones from the built-in name servers. Requires webhook.service.enabled and webhook.certManager.enabled.
    enabled: false
    endpoint:
      conversionAPI:
        enabled: true
    dnssec:
      # Let the manager store DNSSEC keys. A ZoneClass can then enable signing.
      enabled: false
      # Dedicated namespace for the keys. The manager can read and write every Secret in it.
      namespace: dns-api-keys
      # Create that namespace. Uninstalling the chart does not delete it.
      createNamespace: true
    # Additional groups of name servers by name, such as {internal: {replicas: 1}}. A ZoneClass selects one with `serverGroup`.
    # Each has its own Deployment and Service, and takes the settings of `server`. It inherits all but service, hostPort,
    # hostIP, hostNetwork, tls.enabled, tsigSecretName and extraArgs.
    serverGroups: {}
    server:
      # Serve only the zones in this namespace. If empty, serve all namespaces. With hosted `zones`, only the release namespace is allowed.
      watchNamespace: ""
      replicas: 2
      image:
        repository: dns-api-server
        # Image tag. Defaults to the chart's appVersion.
        tag: ""
        pullPolicy: IfNotPresent
      # Container port for DNS. The NET_BIND_SERVICE capability is added if this port or tls.port is below 1024.
      port: 5353
      # Container port for health checks and metrics. Must be at least 1024.
      httpPort: 8080
      # Host port for DNS over UDP and TCP, such as 53. Limits each node to one server. 0 disables it.
      hostPort: 0
      # Node address for the host ports. Use one replica and a nodeSelector for that node. If empty, they take all addresses, and
      # port 53 captures the node's own queries to a local resolver such as 127.0.0.53.
      hostIP: ""
      # Use the host network. Limits each node to one server and requires `port` to be at least 1024.
      hostNetwork: false
      # Number of UDP sockets. Use one per CPU core available to the server.
      udpSockets: 1
      # Omit the addresses of MX, SRV, SVCB and HTTPS targets from answers.
      minimalResponses: false
      # Vary the order of A and AAAA records between answers.
      rotateAddresses: false
      # Follow CNAMEs into the owner's other zones in the group. Forwarders such as CoreDNS and dnsmasq need this, because they do not follow them.
      followCnames: true
      # Response rate limit: similar UDP responses per second to one client network. 0 disables the limit.
      rateLimit: 1000
      # Over the limit, one response in this many is truncated and the rest are dropped. With 1, every resolver can retry over TCP.
      rateLimitSlip: 1
      # Networks exempt from the limit. When empty: private networks, or only loopback if the Service may apply source NAT (type
      # LoadBalancer, or externalTrafficPolicy Cluster). Never include an address that internet traffic is translated to.
      rateLimitExempt: []
      # How long a terminating server keeps answering while it is removed from the Service. kube-proxy keeps sending known UDP
      # flows to it until its readiness probe has failed, which takes up to four seconds.
      drainDelaySeconds: 10
      service:
        type: ClusterIP
        annotations: {}
        # Static cluster IP. Allocated automatically if empty.
        clusterIP: ""
        # Deprecated since Kubernetes 1.36, and some clusters do not implement it. Use a LoadBalancer, hostPort or hostNetwork.
        externalIPs: []
        # Static address for type LoadBalancer. The load balancer must support UDP and TCP on the same address.
        loadBalancerIP: ""
        loadBalancerClass: ""
        loadBalancerSourceRanges: []
        allocateLoadBalancerNodePorts: true
        # Node port for UDP and TCP with type NodePort or LoadBalancer. 0 allocates one automatically.
        nodePort: 0
        # Node port for DNS over TLS. 0 allocates one automatically.
        tlsNodePort: 0
        # Routing of external traffic. Local preserves client addresses, which rate limits and zone transfer ACLs depend on.
        externalTrafficPolicy: Local
        # IP family policy, such as PreferDualStack. Uses the cluster default if empty.
        ipFamilyPolicy: ""
        ipFamilies: []
      # DNS over TLS on port 853.
      tls:
        enabled: false
        # Name of a kubernetes.io/tls Secret. If issuerRef.name is set, cert-manager issues it for dnsNames.
        secretName: dns-api-server-tls
        port: 8853
        # Host port for DNS over TLS, such as 853. 0 disables it.
        hostPort: 0
        dnsNames: []
        issuerRef:
          name: ""
          kind: ClusterIssuer
      # Name of a Secret containing TSIG key files for zone transfers.
      tsigSecretName: ""
      # Name of a Secret whose `secrets` key contains the DNS cookie secrets shared by all replicas.
      cookieSecretName: ""
      # Size limit of the volume that caches zone snapshots.
      cacheSizeLimit: 1Gi
      log:
        level: info
        format: json
      serviceAccount:
        # Create the ServiceAccount of the name servers. If false, it must already exist.
        create: true
        # Defaults to dns-api-server.
        name: ""
        annotations: {}
      resources:
        requests:
          cpu: 100m
          memory: 128Mi
        limits:
          memory: 1Gi
      # Additional flags for `dns-api server`, such as --notify=192.0.2.53.
      extraArgs: []
      extraEnv: []
      extraVolumes: []
      extraVolumeMounts: []
      podAnnotations: {}
      podLabels: {}
      nodeSelector: {}
      affinity: {}
      # The chart adds a toleration of 10 seconds for node.kubernetes.io/unreachable, unless one here has that key
      # or the servers use the node's ports.
      tolerations: []
      # If empty, pods are spread across nodes where possible. If `affinity` is empty, they also prefer different zones.
      topologySpreadConstraints: []
      priorityClassName: ""

# Automatic DNS records for Services, Ingresses, Gateways, DNSEndpoints and Nodes.
endpoint:
  # Namespace for generated RecordSets. Defaults to the namespace of each endpoint.
  recordSetNamespace: ""
  # Namespaces whose Services can supply the address of any Istio Gateway, such as istio-system. Tenants must not be able to write there.
  istioNamespaces: []
  # Hostnames that the sources of one namespace can publish. One with more than ten targets counts several times. Lowering it deletes nothing.
  maxHostnamesPerNamespace: 5000
  serviceSource:
    enabled: true
  externalNameSource:
    # Publish ExternalName Services.
    enabled: false
  clusterIPSource:
    # Publish the cluster IPs of ClusterIP Services.
    enabled: false
  nodePortSource:
    # Publish NodePort Services. Lets the manager read all Nodes and Pods.
    enabled: false
  headlessSource:
    # Publish headless Services. Lets the manager read all EndpointSlices and Pods.
    enabled: false
  nodeSource:
    # Publish each Node as NODE.DOMAIN. Lets the manager read all Nodes.
    enabled: false
    # Required. Any kubelet can publish unused names below this domain, so give Nodes their own, such as nodes.example.com.
    domain: ""
    # Namespace from which Nodes publish. It needs a grant unless it has the Zone. Defaults to the release namespace.
    namespace: ""
    # Publish only the Nodes that match, in the syntax of `kubectl --selector`.
    labelSelector: ""
  ingressSource:
    # Publish Ingress hostnames.
    enabled: false
  dnsEndpointSource:
    # Publish DNSEndpoints. Requires the external-dns CRD.
    enabled: false
  grpcRouteSource:
    # Publish GRPCRoute hostnames. Requires the Gateway API CRDs.
    enabled: false
  tlsRouteSource:
    # Publish TLSRoute hostnames. Requires the Gateway API CRDs.
    enabled: false
  tcpRouteSource:
    # Publish the annotated hostnames of TCPRoutes. Requires the Gateway API CRDs.
    enabled: false
  udpRouteSource:
    # Publish the annotated hostnames of UDPRoutes. Requires the Gateway API CRDs.
    enabled: false
  listenerSetSource:
    # Also publish the routes that are attached to ListenerSets. Requires a source for their kind.
    enabled: false
  traefikSource:
    # Publish the hostnames of IngressRoutes. Requires Traefik's CRDs.
    enabled: false
  istioGatewaySource:
    # Publish the hosts of Istio Gateways. Requires Istio's CRDs.
    enabled: false
  istioVirtualServiceSource:
    # Publish the hosts of VirtualServices. Requires Istio's CRDs.
    enabled: false
  gatewaySource:
    # Publish HTTPRoute hostnames, once the Gateway API CRDs are installed.
    enabled: false

# Admission webhooks, served by every manager replica.
webhook:
  # With Ignore, the API server stores objects without webhook validation while no manager is reachable.
  failurePolicy: Fail
  service:
    # If false, cert-manager is not needed, and only users with cluster-wide permission can write DNS objects.
    enabled: true
  certManager:
    enabled: true
  # Serving certificate to use when cert-manager is disabled.
  tls:
    # Name of a kubernetes.io/tls Secret.
    secretName: ""
    # Base64-encoded PEM certificate of the issuing CA.
    caBundle: ""

manager:
  replicas: 2
  # Secrets that the manager may get besides those in `zones`, by namespace, such as {team-a: [cloudflare]}. "*" allows all of a namespace.
  # With {}, as in the providers' values files, it may get no others. With null and no Secret in `zones`, the Cloudflare and RFC 2136
  # providers let it get every Secret in the cluster.
  secrets: null
  image:
    repository: dns-api-manager
    # Image tag. Defaults to the chart's appVersion.
    tag: ""
    pullPolicy: IfNotPresent
  log:
    level: info
    format: json
  serviceAccount:
    # Merged over serviceAccount.annotations.
    annotations: {}
  resources:
    requests:
      cpu: 100m
      memory: 256Mi
    limits:
      memory: 768Mi
  # Additional flags for `dns-api manager`, such as --route53-allowed-accounts=123456789012.
  extraArgs: []
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  # Container port for metrics, and for health checks if webhooks are disabled. Must be at least 1024.
  httpPort: 8080
  # Container port for webhooks. Must be at least 1024.
  webhookPort: 9443
  # How long a terminating manager keeps serving webhooks while its removal from the Service reaches the API servers.
  drainDelaySeconds: 5
  # Use the host network, for clusters where the API server cannot reach pod IPs. Limits each node to one manager.
  hostNetwork: false
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  affinity: {}
  # The chart adds a toleration of 10 seconds for node.kubernetes.io/unreachable, unless one here has that key.
  tolerations: []
  topologySpreadConstraints: []
  priorityClassName: ""

# The gateway for dynamic updates (RFC 2136). It uses the manager's image and log settings.
updateGateway:
  # The gateway can read DNS objects in all namespaces, but serves only the namespaces below.
  enabled: false
  # One replica is the leader, and the others relay requests to it. With only one, updates stop for minutes if its node is lost.
  replicas: 2
  # Existing namespaces in which the gateway can write RecordSets, and the TSIG Secrets that it can read in each, such as
  # {shop: [acme-tsig]}. "*" allows all Secrets of a namespace.
  namespaces: {}
  service:
    # Name servers forward updates to this Service. Expose it only for external clients without the hosted provider.
    type: ClusterIP
    annotations: {}
  # The HTTPS listener for routers (dyndns2) and the PowerDNS-compatible API. Its Service is dns-api-dyndns.
  dyndns:
    enabled: false
    # Name of a kubernetes.io/tls Secret. If issuerRef.name is set, cert-manager issues it for dnsNames.
    secretName: dns-api-dyndns-tls
    dnsNames: []
    issuerRef:
      name: ""
      kind: ClusterIssuer
    service:
      type: LoadBalancer
      annotations: {}
  serviceAccount:
    # If false, the ServiceAccount must already exist.
    create: true
    # Defaults to dns-api-update-gateway.
    name: ""
    annotations: {}
  resources:
    requests:
      cpu: 50m
      memory: 192Mi
    limits:
      memory: 768Mi
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  affinity: {}
  # The chart adds a toleration of 10 seconds for node.kubernetes.io/unreachable, unless one here has that key.
  tolerations: []
  # By default, the pods are spread across nodes and zones where possible.
  topologySpreadConstraints: []
  priorityClassName: ""

# Replaces dns-api in object names and in the app.kubernetes.io/name label. Set it only when you install, because selectors are immutable.
nameOverride: ""
# Replaces dns-api in object names, and takes precedence over nameOverride.
fullnameOverride: ""

# The manager's ServiceAccount.
serviceAccount:
  # If false, the ServiceAccount must already exist.
  create: true
  # Defaults to dns-api-manager.
  name: ""
  # ServiceAccount annotations, such as eks.amazonaws.com/role-arn.
  annotations: {}

rbac:
  # Create all roles and bindings. If you supply your own, `dns-api doctor` lists missing permissions.
  create: true

# Security context of all pods. Set a field to null to remove it, for example the three IDs on OpenShift.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  seccompProfile:
    type: RuntimeDefault

# Security context of all containers.
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# RBAC for cluster users.
people:
  # Extend the built-in ClusterRoles: view reads DNS resources, edit writes RecordSets, RecordWithdrawals and EndpointRecordSets,
  # and admin also writes Zones. Writing ZoneClasses, identities and waivers always needs an explicit grant.
  aggregateClusterRoles: false

# The web console, behind a single sign-on proxy that you run. It uses the manager's image, resources and nodes.
console:
  # The roles of the proxy's groups, such as [{name: shop-team, role: edit, namespace: shop}]. The role is view, edit or admin.
  # Without a namespace, it applies to all. The console is installed only if this is not empty.
  groups: []
  # Name of a Secret whose entry `password` the proxy sends with basic authentication. It needs at least 16 characters.
  proxySecretName: dns-api-console-proxy

imagePullSecrets: []

# Additional labels for all objects and pods.
commonLabels: {}

podDisruptionBudget:
  # Create a PodDisruptionBudget for each component that has more than one replica.
  enabled: true

networkPolicy:
  # Allow only required traffic. Needs a network plugin that enforces NetworkPolicies. Does not affect hostNetwork pods.
  enabled: false
  # Service and endpoint ports of the Kubernetes API server.
  apiServerPorts: [443, 6443]
  # Peers that may scrape metrics, in NetworkPolicyIngressRule.from format. If empty, all peers are allowed.
  metricsFrom: []
  # Additional rules for the manager. extraEgressPorts uses the NetworkPolicyEgressRule.ports format.
  manager:
    extraIngress: []
    extraEgressPorts: []
    extraEgress: []
  server:
    extraIngress: []
    # Additional egress ports, for example for secondaries that do not listen on port 53.
    extraEgressPorts: []
    extraEgress: []

# Health checks of record values, which the manager runs for RecordSets that have options.routing.healthCheck.
healthChecks:
  # CIDRs that checks may connect to, or the word public. Empty disables checks. Every namespace that can publish a record
  # can probe these networks, and the NetworkPolicy opens all their TCP ports to the manager.
  networks: []
  # Maximum number of distinct targets per namespace.
  limit: 100
  # Resolvers for CNAME targets, as IP[:PORT]. Empty selects the cluster's resolvers.
  resolvers: []

# The audit, which warns about records that are valid but do not work.
audit:
  # Resolver, as IP[:PORT], for names outside your zones. Empty disables these lookups. Every namespace that can publish a
  # record can learn whether a name exists there. For a port other than 53, set networkPolicy.manager.extraEgressPorts.
  resolver: ""
  # Maximum number of lookups per namespace and hour.
  lookupLimit: 200

monitoring:
  # ServiceMonitors for scraping metrics. Requires the Prometheus Operator CRDs.
  serviceMonitor:
    enabled: false
    interval: 30s
    labels: {}
  # Alerting rules. Requires the Prometheus Operator CRDs.
  prometheusRule:
    enabled: false
    labels: {}
  # Dashboards in a ConfigMap for the Grafana sidecar.
  dashboard:
    enabled: false
    labels:
      grafana_dashboard: "1"
