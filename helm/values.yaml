# What runs. A provider that is off leaves nothing behind but its definitions: no controllers, no webhook entries, no privileges.
providers:
  route53:
    enabled: true
    endpoint:
      conversionAPI:
        # Serve the API that says what records a load balancer's name becomes. Needs webhook.service.
        enabled: true
  cloudflare:
    # The only provider that reads Secrets.
    enabled: true
    endpoint:
      conversionAPI:
        enabled: true
  external:
    # Zones that somebody else edits. Needs webhook.service with certificates of cert-manager.
    enabled: false
  hosted:
    # Zones in our own name servers. Needs webhook.service with certificates of cert-manager.
    enabled: false
    server:
      # The one namespace whose zones are served; all when empty.
      watchNamespace: ""
      replicas: 2
      image:
        repository: dns-api-server
        # The chart's appVersion when empty.
        tag: ""
        pullPolicy: IfNotPresent
      # Where the server listens in its pod, on all addresses. Below 1024, as with tls.port, it gets the capability NET_BIND_SERVICE,
      # and no other.
      port: 5353
      # Health and metrics; 1024 or more.
      httpPort: 8080
      # The node's port that leads to the pod's, for UDP and TCP, such as 53; none when 0. One server on a node then.
      hostPort: 0
      # Have the network of the node, and its ports: one server on a node, and `port` of 1024 or more.
      hostNetwork: false
      # Sockets for UDP, one for each core that the server may use.
      udpSockets: 1
      # Replies of one kind to one network over UDP in a second, 0 for any number.
      rateLimit: 1000
      # Over the limit, one response in this many is truncated and the rest are dropped. With 1, every resolver can retry over TCP.
      rateLimitSlip: 1
      # Networks exempt from the limit. When empty: private networks, or only loopback if the Service may apply source NAT (type
      # LoadBalancer, or externalTrafficPolicy Cluster). Never include an address that internet traffic is translated to.
      rateLimitExempt: []
      # How long a server that stops goes on answering, so that nobody sends to it any more when it ends.
      drainDelaySeconds: 5
      service:
        type: ClusterIP
        annotations: {}
        # An address of the cluster of one's own choice.
        clusterIP: ""
        externalIPs: []
        # LoadBalancer only. What it is must take UDP and TCP on one address.
        loadBalancerIP: ""
        loadBalancerClass: ""
        loadBalancerSourceRanges: []
        allocateLoadBalancerNodePorts: true
        # LoadBalancer and NodePort: the nodes' port for UDP and TCP, and that for TLS; any when 0.
        nodePort: 0
        tlsNodePort: 0
        # For all that comes from outside. Local keeps the client's address, which rate limits and transfer lists go by.
        externalTrafficPolicy: Local
        # For example PreferDualStack; what the cluster does by itself when empty.
        ipFamilyPolicy: ""
        ipFamilies: []
      # DNS over TLS on port 853.
      tls:
        enabled: false
        # Secret of type kubernetes.io/tls. With issuerRef.name, cert-manager makes it for dnsNames.
        secretName: dns-api-server-tls
        port: 8853
        # The node's port that leads to the pod's, such as 853; none when 0.
        hostPort: 0
        dnsNames: []
        issuerRef:
          name: ""
          kind: ClusterIssuer
      # Secret whose entries are files of TSIG keys for zone transfers.
      tsigSecretName: ""
      # Secret with an entry `secrets`: cookie secrets that all servers share.
      cookieSecretName: ""
      # What the last good snapshots may take on a node's disk.
      cacheSizeLimit: 1Gi
      log:
        level: info
        format: json
      serviceAccount:
        annotations: {}
      resources:
        requests:
          cpu: 100m
          memory: 128Mi
        limits:
          memory: 1Gi
      # Further flags of `dns-api server`, for example --notify=192.0.2.53.
      extraArgs: []
      extraEnv: []
      extraVolumes: []
      extraVolumeMounts: []
      podAnnotations: {}
      podLabels: {}
      nodeSelector: {}
      affinity: {}
      tolerations: []
      # Spread over nodes and zones as far as there are any, when empty.
      topologySpreadConstraints: []
      priorityClassName: ""

# Publishing of what the cluster runs.
endpoint:
  # Namespace of all RecordSets that endpoints become; each endpoint's own when empty.
  recordSetNamespace: ""
  serviceSource:
    enabled: true
  gatewaySource:
    # Needs the definitions of the Gateway API.
    enabled: false

# Admission. All managers answer, whichever of them leads.
webhook:
  service:
    enabled: true
  certManager:
    enabled: true
  # Without cert-manager: the Secret of type kubernetes.io/tls, and the authority that signed it, PEM in base64.
  tls:
    secretName: ""
    caBundle: ""

manager:
  replicas: 2
  image:
    repository: dns-api-manager
    # The chart's appVersion when empty.
    tag: ""
    pullPolicy: IfNotPresent
  log:
    level: info
    format: json
  serviceAccount:
    # For example the role that AWS gives to a pod.
    annotations: {}
  resources:
    requests:
      cpu: 100m
      memory: 256Mi
    limits:
      memory: 768Mi
  # Further flags of `dns-api manager`, for example --route53-allowed-accounts=123456789012.
  extraArgs: []
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  # Metrics, and health when admission is not served; 1024 or more, as webhookPort.
  httpPort: 8080
  webhookPort: 9443
  # How long a terminating manager keeps serving webhooks while its removal from the Service reaches the API servers.
  drainDelaySeconds: 5
  # Have the network of the node, where the API server reaches no pods otherwise; one manager on a node then.
  hostNetwork: false
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  affinity: {}
  tolerations: []
  topologySpreadConstraints: []
  priorityClassName: ""

# What people may do, by the cluster's own roles view, edit and admin in the namespaces that they are bound in.
people:
  # view reads claims, classes and what became of them; edit writes RecordSets, withdrawals and endpoints; admin writes Zones, too.
  # Classes, identities and waivers stay with who has been given them.
  aggregateClusterRoles: false

imagePullSecrets: []

# Labels of every object and pod, beside the chart's own.
commonLabels: {}

podDisruptionBudget:
  # For components with more than one replica: one alone would keep its node from being drained.
  enabled: true

networkPolicy:
  # Only what is needed gets in and out. Needs a network that enforces it; pods with hostNetwork are not concerned.
  enabled: false
  # Ports of the Kubernetes API, behind its Service and directly.
  apiServerPorts: [443, 6443]
  # Who may read metrics: peers as in NetworkPolicyIngressRule.from; everybody when empty.
  metricsFrom: []
  # More than that: ports as in NetworkPolicyEgressRule.ports, and whole rules.
  manager:
    extraIngress: []
    extraEgressPorts: []
    extraEgress: []
  server:
    extraIngress: []
    # For example of secondaries that listen elsewhere than on port 53.
    extraEgressPorts: []
    extraEgress: []

# Spans of the managers for OpenTelemetry.
tracing:
  # URL of a collector that takes OTLP over HTTP, such as http://collector:4318/v1/traces; none when empty. A NetworkPolicy lets its port
  # through. How much is sampled, and more, is said by manager.extraEnv (OTEL_TRACES_SAMPLER, OTEL_EXPORTER_OTLP_HEADERS, OTEL_RESOURCE_ATTRIBUTES).
  endpoint: ""

monitoring:
  # Needs the definitions of the Prometheus operator.
  serviceMonitor:
    enabled: false
    interval: 30s
    labels: {}
  prometheusRule:
    enabled: false
    labels: {}
  # A ConfigMap that Grafana's sidecar picks up.
  dashboard:
    enabled: false
    labels:
      grafana_dashboard: "1"
