core:
  cluster:
  - apiGroups:
    - ''
    resources:
    - events
    verbs:
    - create
    - patch
  - apiGroups:
    - ''
    resources:
    - namespaces
    verbs:
    - get
    - list
    - watch
  - apiGroups:
    - apiextensions.k8s.io
    resources:
    - customresourcedefinitions
    resourceNames:
    - recordsets.dns.appthrust.io
    verbs:
    - get
  - apiGroups:
    - dns.appthrust.io
    resources:
    - providers
    verbs:
    - get
    - list
    - watch
  - apiGroups:
    - dns.appthrust.io
    resources:
    - recordsets
    verbs:
    - create
    - delete
    - list
    - patch
    - watch
  - apiGroups:
    - dns.appthrust.io
    resources:
    - recordsets/status
    verbs:
    - patch
  - apiGroups:
    - dns.appthrust.io
    resources:
    - recordwithdrawals
    verbs:
    - create
    - list
    - watch
  - apiGroups:
    - dns.appthrust.io
    resources:
    - recordwithdrawals/status
    verbs:
    - patch
  - apiGroups:
    - dns.appthrust.io
    resources:
    - recordwithdrawalwaivers
    verbs:
    - list
    - watch
  - apiGroups:
    - dns.appthrust.io
    resources:
    - recordwithdrawalwaivers/status
    verbs:
    - patch
  - apiGroups:
    - dns.appthrust.io
    resources:
    - zoneclasses
    verbs:
    - list
    - watch
  - apiGroups:
    - dns.appthrust.io
    resources:
    - zonehistories
    verbs:
    - create
    - get
    - patch
  - apiGroups:
    - dns.appthrust.io
    resources:
    - zones
    verbs:
    - get
    - list
    - patch
    - watch
  - apiGroups:
    - dns.appthrust.io
    resources:
    - zones/status
    verbs:
    - patch
  - apiGroups:
    - dns.appthrust.io
    resources:
    - zoneunits
    verbs:
    - create
    - delete
    - list
    - patch
    - watch
  - apiGroups:
    - endpoint.dns.appthrust.io
    resources:
    - endpointprovidercapabilities
    verbs:
    - list
    - watch
  - apiGroups:
    - endpoint.dns.appthrust.io
    resources:
    - endpointrecordsets
    verbs:
    - list
    - watch
  - apiGroups:
    - endpoint.dns.appthrust.io
    resources:
    - endpointrecordsets/status
    verbs:
    - patch
  namespaced:
  - apiGroups:
    - coordination.k8s.io
    resources:
    - leases
    verbs:
    - create
  - apiGroups:
    - coordination.k8s.io
    resources:
    - leases
    resourceNames:
    - dns-api-manager
    verbs:
    - get
    - update
providers:
  hosted:
    cluster:
    - apiGroups:
      - dns.appthrust.io
      resources:
      - zoneclasses/status
      verbs:
      - patch
    - apiGroups:
      - dns.appthrust.io
      resources:
      - zoneunits/status
      verbs:
      - patch
    - apiGroups:
      - hosted.dns.appthrust.io
      resources:
      - hostedzones
      verbs:
      - create
      - delete
      - get
      - list
      - patch
      - watch
    namespaced:
    - apiGroups:
      - discovery.k8s.io
      resources:
      - endpointslices
      verbs:
      - list
      - watch
  route53:
    cluster:
    - apiGroups:
      - dns.appthrust.io
      resources:
      - zoneclasses/status
      verbs:
      - patch
    - apiGroups:
      - dns.appthrust.io
      resources:
      - zoneunits/status
      verbs:
      - patch
    - apiGroups:
      - route53.dns.appthrust.io
      resources:
      - route53identities
      verbs:
      - list
      - watch
    - apiGroups:
      - route53.dns.appthrust.io
      resources:
      - route53identities/status
      verbs:
      - patch
    namespaced: []
  cloudflare:
    cluster:
    - apiGroups:
      - ''
      resources:
      - secrets
      verbs:
      - get
    - apiGroups:
      - cloudflare.dns.appthrust.io
      resources:
      - cloudflareidentities
      verbs:
      - list
      - watch
    - apiGroups:
      - cloudflare.dns.appthrust.io
      resources:
      - cloudflareidentities/status
      verbs:
      - patch
    - apiGroups:
      - dns.appthrust.io
      resources:
      - zoneclasses/status
      verbs:
      - patch
    - apiGroups:
      - dns.appthrust.io
      resources:
      - zoneunits/status
      verbs:
      - patch
    namespaced: []
  external:
    cluster:
    - apiGroups:
      - dns.appthrust.io
      resources:
      - zoneclasses/status
      verbs:
      - patch
    - apiGroups:
      - dns.appthrust.io
      resources:
      - zoneunits/status
      verbs:
      - patch
    namespaced: []
  rfc2136:
    cluster:
    - apiGroups:
      - ''
      resources:
      - secrets
      verbs:
      - get
    - apiGroups:
      - dns.appthrust.io
      resources:
      - zoneclasses/status
      verbs:
      - patch
    - apiGroups:
      - dns.appthrust.io
      resources:
      - zoneunits/status
      verbs:
      - patch
    - apiGroups:
      - rfc2136.dns.appthrust.io
      resources:
      - rfc2136identities
      verbs:
      - list
      - watch
    - apiGroups:
      - rfc2136.dns.appthrust.io
      resources:
      - rfc2136identities/status
      verbs:
      - patch
    namespaced: []
  webhook:
    cluster:
    - apiGroups:
      - dns.appthrust.io
      resources:
      - zoneclasses/status
      verbs:
      - patch
    - apiGroups:
      - dns.appthrust.io
      resources:
      - zoneunits/status
      verbs:
      - patch
    namespaced: []
conversions:
  hosted:
    cluster:
    - apiGroups:
      - endpoint.hosted.dns.appthrust.io
      resources:
      - endpointrecordsetconversions
      verbs:
      - create
    namespaced: []
  route53:
    cluster:
    - apiGroups:
      - endpoint.route53.dns.appthrust.io
      resources:
      - endpointrecordsetconversions
      verbs:
      - create
    namespaced: []
  cloudflare:
    cluster:
    - apiGroups:
      - endpoint.cloudflare.dns.appthrust.io
      resources:
      - endpointrecordsetconversions
      verbs:
      - create
    namespaced: []
  external:
    cluster:
    - apiGroups:
      - endpoint.external.dns.appthrust.io
      resources:
      - endpointrecordsetconversions
      verbs:
      - create
    namespaced: []
  rfc2136:
    cluster:
    - apiGroups:
      - endpoint.rfc2136.dns.appthrust.io
      resources:
      - endpointrecordsetconversions
      verbs:
      - create
    namespaced: []
  webhook:
    cluster:
    - apiGroups:
      - endpoint.webhook.dns.appthrust.io
      resources:
      - endpointrecordsetconversions
      verbs:
      - create
    namespaced: []
sources:
  service:
    cluster:
    - apiGroups:
      - ''
      resources:
      - services
      verbs:
      - list
      - watch
    - apiGroups:
      - endpoint.dns.appthrust.io
      resources:
      - endpointrecordsets
      verbs:
      - create
      - delete
      - patch
    namespaced: []
  externalname:
    cluster:
    - apiGroups:
      - ''
      resources:
      - services
      verbs:
      - list
      - watch
    - apiGroups:
      - endpoint.dns.appthrust.io
      resources:
      - endpointrecordsets
      verbs:
      - create
      - delete
      - patch
    namespaced: []
  clusterip:
    cluster:
    - apiGroups:
      - ''
      resources:
      - services
      verbs:
      - list
      - watch
    - apiGroups:
      - endpoint.dns.appthrust.io
      resources:
      - endpointrecordsets
      verbs:
      - create
      - delete
      - patch
    namespaced: []
  nodeport:
    cluster:
    - apiGroups:
      - ''
      resources:
      - nodes
      verbs:
      - list
      - watch
    - apiGroups:
      - ''
      resources:
      - pods
      verbs:
      - list
      - watch
    - apiGroups:
      - ''
      resources:
      - services
      verbs:
      - list
      - watch
    - apiGroups:
      - endpoint.dns.appthrust.io
      resources:
      - endpointrecordsets
      verbs:
      - create
      - delete
      - patch
    namespaced: []
  headless:
    cluster:
    - apiGroups:
      - ''
      resources:
      - pods
      verbs:
      - list
      - watch
    - apiGroups:
      - ''
      resources:
      - services
      verbs:
      - list
      - watch
    - apiGroups:
      - discovery.k8s.io
      resources:
      - endpointslices
      verbs:
      - list
      - watch
    - apiGroups:
      - endpoint.dns.appthrust.io
      resources:
      - endpointrecordsets
      verbs:
      - create
      - delete
      - patch
    namespaced: []
  ingress:
    cluster:
    - apiGroups:
      - endpoint.dns.appthrust.io
      resources:
      - endpointrecordsets
      verbs:
      - create
      - delete
      - patch
    - apiGroups:
      - networking.k8s.io
      resources:
      - ingresses
      verbs:
      - list
      - watch
    namespaced: []
  gateway:
    cluster:
    - apiGroups:
      - apiextensions.k8s.io
      resources:
      - customresourcedefinitions
      resourceNames:
      - httproutes.gateway.networking.k8s.io
      verbs:
      - get
    - apiGroups:
      - endpoint.dns.appthrust.io
      resources:
      - endpointrecordsets
      verbs:
      - create
      - delete
      - patch
    - apiGroups:
      - gateway.networking.k8s.io
      resources:
      - gateways
      verbs:
      - list
      - watch
    - apiGroups:
      - gateway.networking.k8s.io
      resources:
      - httproutes
      verbs:
      - list
      - watch
    namespaced: []
  grpcroute:
    cluster:
    - apiGroups:
      - apiextensions.k8s.io
      resources:
      - customresourcedefinitions
      resourceNames:
      - grpcroutes.gateway.networking.k8s.io
      verbs:
      - get
    - apiGroups:
      - endpoint.dns.appthrust.io
      resources:
      - endpointrecordsets
      verbs:
      - create
      - delete
      - patch
    - apiGroups:
      - gateway.networking.k8s.io
      resources:
      - gateways
      verbs:
      - list
      - watch
    - apiGroups:
      - gateway.networking.k8s.io
      resources:
      - grpcroutes
      verbs:
      - list
      - watch
    namespaced: []
  tlsroute:
    cluster:
    - apiGroups:
      - apiextensions.k8s.io
      resources:
      - customresourcedefinitions
      resourceNames:
      - tlsroutes.gateway.networking.k8s.io
      verbs:
      - get
    - apiGroups:
      - endpoint.dns.appthrust.io
      resources:
      - endpointrecordsets
      verbs:
      - create
      - delete
      - patch
    - apiGroups:
      - gateway.networking.k8s.io
      resources:
      - gateways
      verbs:
      - list
      - watch
    - apiGroups:
      - gateway.networking.k8s.io
      resources:
      - tlsroutes
      verbs:
      - list
      - watch
    namespaced: []
  tcproute:
    cluster:
    - apiGroups:
      - apiextensions.k8s.io
      resources:
      - customresourcedefinitions
      resourceNames:
      - tcproutes.gateway.networking.k8s.io
      verbs:
      - get
    - apiGroups:
      - endpoint.dns.appthrust.io
      resources:
      - endpointrecordsets
      verbs:
      - create
      - delete
      - patch
    - apiGroups:
      - gateway.networking.k8s.io
      resources:
      - gateways
      verbs:
      - list
      - watch
    - apiGroups:
      - gateway.networking.k8s.io
      resources:
      - tcproutes
      verbs:
      - list
      - watch
    namespaced: []
  udproute:
    cluster:
    - apiGroups:
      - apiextensions.k8s.io
      resources:
      - customresourcedefinitions
      resourceNames:
      - udproutes.gateway.networking.k8s.io
      verbs:
      - get
    - apiGroups:
      - endpoint.dns.appthrust.io
      resources:
      - endpointrecordsets
      verbs:
      - create
      - delete
      - patch
    - apiGroups:
      - gateway.networking.k8s.io
      resources:
      - gateways
      verbs:
      - list
      - watch
    - apiGroups:
      - gateway.networking.k8s.io
      resources:
      - udproutes
      verbs:
      - list
      - watch
    namespaced: []
  dnsendpoint:
    cluster:
    - apiGroups:
      - apiextensions.k8s.io
      resources:
      - customresourcedefinitions
      resourceNames:
      - dnsendpoints.externaldns.k8s.io
      verbs:
      - get
    - apiGroups:
      - endpoint.dns.appthrust.io
      resources:
      - endpointrecordsets
      verbs:
      - create
      - delete
      - patch
    - apiGroups:
      - externaldns.k8s.io
      resources:
      - dnsendpoints
      verbs:
      - list
      - watch
    namespaced: []
  traefik:
    cluster:
    - apiGroups:
      - apiextensions.k8s.io
      resources:
      - customresourcedefinitions
      resourceNames:
      - ingressroutes.traefik.io
      verbs:
      - get
    - apiGroups:
      - apiextensions.k8s.io
      resources:
      - customresourcedefinitions
      resourceNames:
      - ingressroutetcps.traefik.io
      verbs:
      - get
    - apiGroups:
      - apiextensions.k8s.io
      resources:
      - customresourcedefinitions
      resourceNames:
      - ingressrouteudps.traefik.io
      verbs:
      - get
    - apiGroups:
      - endpoint.dns.appthrust.io
      resources:
      - endpointrecordsets
      verbs:
      - create
      - delete
      - patch
    - apiGroups:
      - traefik.io
      resources:
      - ingressroutes
      verbs:
      - list
      - watch
    - apiGroups:
      - traefik.io
      resources:
      - ingressroutetcps
      verbs:
      - list
      - watch
    - apiGroups:
      - traefik.io
      resources:
      - ingressrouteudps
      verbs:
      - list
      - watch
    namespaced: []
  istiogateway:
    cluster:
    - apiGroups:
      - ''
      resources:
      - services
      verbs:
      - list
      - watch
    - apiGroups:
      - apiextensions.k8s.io
      resources:
      - customresourcedefinitions
      resourceNames:
      - gateways.networking.istio.io
      verbs:
      - get
    - apiGroups:
      - endpoint.dns.appthrust.io
      resources:
      - endpointrecordsets
      verbs:
      - create
      - delete
      - patch
    - apiGroups:
      - networking.istio.io
      resources:
      - gateways
      verbs:
      - list
      - watch
    - apiGroups:
      - networking.k8s.io
      resources:
      - ingresses
      verbs:
      - list
      - watch
    namespaced: []
  istiovirtualservice:
    cluster:
    - apiGroups:
      - ''
      resources:
      - services
      verbs:
      - list
      - watch
    - apiGroups:
      - apiextensions.k8s.io
      resources:
      - customresourcedefinitions
      resourceNames:
      - virtualservices.networking.istio.io
      verbs:
      - get
    - apiGroups:
      - endpoint.dns.appthrust.io
      resources:
      - endpointrecordsets
      verbs:
      - create
      - delete
      - patch
    - apiGroups:
      - networking.istio.io
      resources:
      - gateways
      verbs:
      - list
      - watch
    - apiGroups:
      - networking.istio.io
      resources:
      - virtualservices
      verbs:
      - list
      - watch
    - apiGroups:
      - networking.k8s.io
      resources:
      - ingresses
      verbs:
      - list
      - watch
    namespaced: []
  node:
    cluster:
    - apiGroups:
      - ''
      resources:
      - nodes
      verbs:
      - list
      - watch
    - apiGroups:
      - endpoint.dns.appthrust.io
      resources:
      - endpointrecordsets
      verbs:
      - create
      - delete
      - patch
    namespaced: []
  listenerset:
    cluster:
    - apiGroups:
      - endpoint.dns.appthrust.io
      resources:
      - endpointrecordsets
      verbs:
      - create
      - delete
      - patch
    - apiGroups:
      - gateway.networking.k8s.io
      resources:
      - listenersets
      verbs:
      - list
      - watch
    namespaced: []
updateGateway:
  cluster:
  - apiGroups:
    - ''
    resources:
    - namespaces
    verbs:
    - list
    - watch
  - apiGroups:
    - dns.appthrust.io
    resources:
    - providers
    verbs:
    - list
    - watch
  - apiGroups:
    - dns.appthrust.io
    resources:
    - recordsets
    verbs:
    - list
    - watch
  - apiGroups:
    - dns.appthrust.io
    resources:
    - updatekeys
    verbs:
    - get
    - list
    - watch
  - apiGroups:
    - dns.appthrust.io
    resources:
    - updatekeys/status
    verbs:
    - patch
  - apiGroups:
    - dns.appthrust.io
    resources:
    - zoneclasses
    verbs:
    - list
    - watch
  - apiGroups:
    - dns.appthrust.io
    resources:
    - zones
    verbs:
    - list
    - watch
  - apiGroups:
    - dns.appthrust.io
    resources:
    - zoneunits
    verbs:
    - list
    - watch
  - apiGroups:
    - hosted.dns.appthrust.io
    resources:
    - hostedzones
    verbs:
    - get
  namespaced:
  - apiGroups:
    - coordination.k8s.io
    resources:
    - leases
    verbs:
    - create
  - apiGroups:
    - coordination.k8s.io
    resources:
    - leases
    resourceNames:
    - dns-api-update-gateway
    verbs:
    - get
    - update
  - apiGroups:
    - coordination.k8s.io
    resources:
    - leases
    resourceNames:
    - dns-api-update-replay
    verbs:
    - get
    - patch
updateGatewayOptIn:
- apiGroups:
  - ''
  resources:
  - secrets
  verbs:
  - get
- apiGroups:
  - dns.appthrust.io
  resources:
  - recordsets
  verbs:
  - create
  - delete
  - patch
dnssec:
- apiGroups:
  - ''
  resources:
  - secrets
  verbs:
  - create
  - delete
  - list
  - update
  - watch
server:
- apiGroups:
  - hosted.dns.appthrust.io
  resources:
  - hostedzones
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - hosted.dns.appthrust.io
  resources:
  - hostedzones/status
  verbs:
  - patch
