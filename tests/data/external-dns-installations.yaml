# The settings of real external-dns installations, with example domains and accounts.
# `annotations` are those that the workloads use. `service` is the DNS service behind a webhook.
# On Route 53, each of `zones` also gets a private zone unless `private_zone` is false.
- id: cloudflare-unifi-1
  annotations:
    - external-dns.alpha.kubernetes.io/controller
    - external-dns.alpha.kubernetes.io/hostname
    - external-dns.alpha.kubernetes.io/target
  instances:
    - provider: cloudflare
      sources: [crd, gateway-httproute]
      flags:
        - --policy=sync
        - --domain-filter=example.com
        - --cloudflare-dns-records-per-page=1000
        - --cloudflare-proxied
        - --crd-source-apiversion=externaldns.k8s.io/v1alpha1
        - --crd-source-kind=DNSEndpoint
        - --gateway-name=envoy-external
        - --zone-id-filter=$(ZONE_ID)
        - --txt-owner-id=default
        - --txt-prefix=k8s.%{record_type}-
      zones: [example.com]
      private_zone: false
    - provider: webhook
      service: unifi
      sources: [gateway-httproute, service]
      flags:
        - --policy=sync
        - --domain-filter=example.com
        - --txt-owner-id=main
        - --txt-prefix=k8s.main.%{record_type}-
      zones: [example.com]
      private_zone: true
- id: ovh-unifi
  annotations:
    - external-dns.alpha.kubernetes.io/controller
    - external-dns.alpha.kubernetes.io/hostname
    - external-dns.alpha.kubernetes.io/target
  instances:
    - provider: ovh
      sources: [crd, gateway-httproute]
      flags:
        - --policy=sync
        - --domain-filter=example.com
        - --crd-source-apiversion=externaldns.k8s.io/v1alpha1
        - --crd-source-kind=DNSEndpoint
        - --gateway-name=envoy-external
        - --txt-owner-id=main
        - --txt-prefix=k8s.main.%{record_type}-
      zones: [example.com]
      private_zone: false
    - provider: webhook
      service: unifi
      sources: [crd, gateway-httproute, service]
      flags:
        - --policy=sync
        - --domain-filter=example.com
        - --crd-source-apiversion=externaldns.k8s.io/v1alpha1
        - --crd-source-kind=DNSEndpoint
        - --txt-owner-id=main
        - --txt-prefix=k8s.main.%{record_type}-
      zones: [example.com]
      private_zone: true
- id: cloudflare-1
  annotations:
    - external-dns.alpha.kubernetes.io/cloudflare-proxied
    - external-dns.alpha.kubernetes.io/exclude
    - external-dns.alpha.kubernetes.io/target
  instances:
    - provider: cloudflare
      sources: [service, ingress]
      flags:
        - --policy=upsert-only
        - --txt-owner-id=homelab
        - --annotation-filter=external-dns.alpha.kubernetes.io/exclude notin (true)
      zones: [example.com]
      private_zone: false
- id: cloudflare-unifi-2
  annotations:
    - external-dns.alpha.kubernetes.io/cloudflare-proxied
    - external-dns.alpha.kubernetes.io/controller
    - external-dns.alpha.kubernetes.io/external
    - external-dns.alpha.kubernetes.io/hostname
    - external-dns.alpha.kubernetes.io/target
  instances:
    - provider: cloudflare
      sources: [crd, gateway-httproute]
      flags:
        - --policy=sync
        - --domain-filter=example.com
        - --cloudflare-proxied
        - --crd-source-apiversion=externaldns.k8s.io/v1alpha1
        - --crd-source-kind=DNSEndpoint
        - --annotation-filter=external-dns.alpha.kubernetes.io/external=true
        - --gateway-name=envoy-external
        - --txt-prefix=k8s.
      zones: [example.com]
      private_zone: false
    - provider: webhook
      service: unifi
      sources: [gateway-httproute]
      flags:
        - --policy=sync
        - --domain-filter=example.com
        - --gateway-name=envoy-internal
        - --txt-owner-id=unifi
        - --txt-prefix=k8s.unifi.
      zones: [example.com]
      private_zone: true
- id: cloudflare-adguard
  annotations:
    - external-dns.alpha.kubernetes.io/controller
    - external-dns.alpha.kubernetes.io/hostname
    - external-dns.alpha.kubernetes.io/target
  instances:
    - provider: cloudflare
      sources: [crd, gateway-httproute]
      flags:
        - --policy=sync
        - --domain-filter=example.com
        - --cloudflare-dns-records-per-page=1000
        - --cloudflare-proxied
        - --crd-source-apiversion=externaldns.k8s.io/v1alpha1
        - --crd-source-kind=DNSEndpoint
        - --gateway-name=envoy-external
        - --zone-id-filter=$(ZONE_ID)
        - --txt-owner-id=default
        - --txt-prefix=k8s.
        - --annotation-filter=external-dns.alpha.kubernetes.io/controller in (external,dns-controller)
      zones: [example.com]
      private_zone: false
    - provider: webhook
      service: adguard
      sources: [crd, gateway-httproute]
      flags:
        - --policy=sync
        - --domain-filter=example.com
        - --crd-source-apiversion=externaldns.k8s.io/v1alpha1
        - --crd-source-kind=DNSEndpoint
        - --gateway-name=envoy-internal
        - --txt-owner-id=main
        - --txt-prefix=k8s.main.
        - --annotation-filter=external-dns.alpha.kubernetes.io/controller in (internal,dns-controller)
      zones: [example.com]
      private_zone: true
- id: cloudflare-unifi-3
  annotations:
    - external-dns.alpha.kubernetes.io/controller
    - external-dns.alpha.kubernetes.io/hostname
    - external-dns.alpha.kubernetes.io/target
  instances:
    - provider: cloudflare
      sources: [crd, gateway-httproute]
      flags:
        - --policy=sync
        - --domain-filter=example.com
        - --cloudflare-proxied
        - --crd-source-apiversion=externaldns.k8s.io/v1alpha1
        - --crd-source-kind=DNSEndpoint
        - --gateway-label-filter=gateway.example.com/traffic-policy=external
        - --txt-owner-id=default
        - --txt-prefix=k8s.
      zones: [example.com]
      private_zone: false
    - provider: webhook
      service: unifi
      sources: [gateway-httproute, service]
      flags:
        - --policy=sync
        - --domain-filter=example.com
        - --txt-owner-id=main
        - --txt-prefix=k8s.main.
      zones: [example.com]
      private_zone: true
- id: unifi
  annotations:
    - external-dns.kubernetes.io/target
  instances:
    - provider: webhook
      service: unifi
      sources: [gateway-httproute, crd]
      flags:
        - --policy=sync
        - --domain-filter=example.com
        - --txt-owner-id=homelab
        - --txt-prefix=k8s.
      zones: [example.com]
      private_zone: true
- id: cloudflare-unifi-4
  annotations:
    - external-dns.alpha.kubernetes.io/controller
    - external-dns.alpha.kubernetes.io/hostname
    - external-dns.alpha.kubernetes.io/target
    - external-dns/is-public
  instances:
    - provider: cloudflare
      sources: [gateway-httproute, crd]
      flags:
        - --policy=sync
        - --domain-filter=example.com
        - --cloudflare-dns-records-per-page=1000
        - --cloudflare-proxied
        - --crd-source-apiversion=externaldns.k8s.io/v1alpha1
        - --crd-source-kind=DNSEndpoint
        - --gateway-name=envoy-external
        - --annotation-filter=external-dns.alpha.kubernetes.io/target
        - --txt-owner-id=homelab
        - --txt-prefix=k8s.
      zones: [example.com]
      private_zone: false
    - provider: webhook
      service: unifi
      sources: [gateway-httproute, service]
      flags:
        - --policy=sync
        - --domain-filter=example.com
        - --domain-filter=example.org
        - --txt-owner-id=main
        - --txt-prefix=k8s.main.
      zones: [example.com, example.org]
      private_zone: true
- id: cloudflare-2
  annotations:
    - external-dns.alpha.kubernetes.io/target
    - external-dns.home.arpa/enabled
  instances:
    - provider: cloudflare
      sources: [ingress]
      flags:
        - --policy=sync
        - --domain-filter=example.com
        - --domain-filter=example.org
        - --domain-filter=example.net
        - --cloudflare-proxied
        - --txt-owner-id=default
        - --txt-prefix=k8s.
        - --annotation-filter=external-dns.home.arpa/enabled in (true)
      zones: [example.com, example.org, example.net]
      private_zone: false
- id: pdns
  annotations: []
  instances:
    - provider: pdns
      sources: [gateway-httproute, gateway-tlsroute, ingress, crd]
      flags:
        - --policy=sync
      zones: [example.com]
      private_zone: true
- id: cloudflare-unifi-5
  annotations:
    - external-dns.alpha.kubernetes.io/controller
    - external-dns.alpha.kubernetes.io/hostname
    - external-dns.alpha.kubernetes.io/target
    - internal-dns.alpha.kubernetes.io/target
  instances:
    - provider: cloudflare
      sources: [crd, gateway-httproute]
      flags:
        - --policy=sync
        - --domain-filter=example.com
        - --cloudflare-proxied
        - --crd-source-apiversion=externaldns.k8s.io/v1alpha1
        - --crd-source-kind=DNSEndpoint
        - --gateway-namespace=network
        - --annotation-filter=external-dns.alpha.kubernetes.io/target
        - --txt-owner-id=default
        - --txt-prefix=k8s.
      zones: [example.com]
      private_zone: false
    - provider: webhook
      service: unifi
      sources: [gateway-httproute, gateway-grpcroute, gateway-tlsroute, gateway-tcproute, gateway-udproute, service]
      flags:
        - --policy=sync
        - --domain-filter=example.com
        - --ignore-ingress-tls-spec
        - --annotation-filter=internal-dns.alpha.kubernetes.io/target
        - --txt-owner-id=main
        - --txt-prefix=k8s.main.
      zones: [example.com]
      private_zone: true
- id: cloudflare-3
  annotations:
    - external-dns.alpha.kubernetes.io/cloudflare-proxied
    - external-dns.alpha.kubernetes.io/hostname
    - external-dns.alpha.kubernetes.io/target
    - external-dns.alpha.kubernetes.io/ttl
  instances:
    - provider: cloudflare
      sources: [crd, ingress, service]
      flags:
        - --policy=sync
        - --domain-filter=example.com
        - --txt-owner-id=e-dns
        - --txt-prefix=auto.
      zones: [example.com]
      private_zone: false
- id: aws-1
  annotations:
    - external-dns.alpha.kubernetes.io/hostname
  instances:
    - provider: aws
      sources: [service, ingress]
      flags:
        - --policy=upsert-only
        - --domain-filter=example.com
        - --aws-zone-type=public
        - --txt-owner-id=platform
      zones: [example.com]
      private_zone: false
- id: azure-private-dns
  annotations:
    - external-dns.alpha.kubernetes.io/exclude
  instances:
    - provider: azure-private-dns
      sources: [ingress]
      flags:
        - --policy=sync
        - --domain-filter=dev.example.com
        - --txt-owner-id=dev-aks-active
        - --annotation-filter=external-dns.alpha.kubernetes.io/exclude notin (true)
      zones: [dev.example.com]
      private_zone: true
- id: aws-2
  annotations: []
  instances:
    - provider: aws
      sources: [service, ingress, gateway-httproute, gateway-tcproute, gateway-udproute]
      flags:
        - --policy=sync
        - --txt-owner-id=flux-prod
      zones: [example.com]
      private_zone: null
- id: aws-3
  annotations:
    - external-dns.alpha.kubernetes.io/hostname
    - external-dns.alpha.kubernetes.io/target
  instances:
    - provider: aws
      sources: [service, gateway-udproute, gateway-tcproute, gateway-grpcroute, gateway-httproute, gateway-tlsroute]
      flags:
        - --policy=sync
        - --domain-filter=example.com
        - --domain-filter=example.org
        - --txt-owner-id=applications-production
      zones: [example.com, example.org]
      private_zone: false
- id: aws-4
  annotations: []
  instances:
    - provider: aws
      sources: [crd]
      flags:
        - --policy=upsert-only
        - --txt-owner-id=cluster-external-dns
        - --managed-record-types=A
        - --managed-record-types=AAAA
        - --managed-record-types=CNAME
        - --aws-assume-role=arn:aws:iam::123456789012:role/external-dns
        - --aws-prefer-cname
        - --namespace=external-dns
        - --zone-id-filter=$(ZONE_ID)
        - --zone-id-filter=$(ZONE_ID_2)
      zones: [example.com, example.org]
      private_zone: false
- id: aws-5
  annotations:
    - external-dns.alpha.kubernetes.io/hostname
    - external-dns.alpha.kubernetes.io/ttl
  instances:
    - provider: aws
      sources: [ingress, service]
      flags:
        - --policy=upsert-only
        - --txt-owner-id=eks-prod
        - --annotation-filter=true
        - --domain-filter=k8s-prod.example.com
        - --domain-filter=imagery.example.com
        - --domain-filter=login.example.com
        - --domain-filter=field.example.com
        - --domain-filter=drone.example.com
        - --domain-filter=sandbox.example.com
        - --domain-filter=export.example.com
        - --domain-filter=ai.example.com
        - --domain-filter=website.example.com
      zones: [k8s-prod.example.com, imagery.example.com, login.example.com, field.example.com, drone.example.com, sandbox.example.com, export.example.com, ai.example.com, website.example.com]
      private_zone: false
- id: azure
  annotations:
    - external-dns.alpha.kubernetes.io/hostname
  instances:
    - provider: azure
      sources: [ingress, service, gateway-httproute]
      flags:
        - --policy=sync
        - --txt-owner-id=aks-dev
      zones: [example.com]
      private_zone: false
- id: aws-6
  annotations: []
  instances:
    - provider: aws
      sources: [service, ingress, gateway-httproute]
      flags:
        - --policy=upsert-only
        - --domain-filter=example.com
        - --txt-owner-id=data-platform
      zones: [example.com]
      private_zone: false
- id: google
  annotations: []
  instances:
    - provider: google
      sources: [ingress]
      flags:
        - --policy=sync
        - --txt-owner-id=demo-apps
        - --domain-filter=demo-apps.cluster
        - --domain-filter=apps.example.com
        - --google-project=example
      zones: [apps.example.com]
      private_zone: false
- id: cloudflare-4
  annotations: []
  instances:
    - provider: cloudflare
      sources: [ingress]
      flags:
        - --policy=sync
        - --domain-filter=example.com
        - --txt-owner-id=cluster
      zones: [example.com]
      private_zone: false
- id: cloudflare-5
  annotations:
    - external-dns.alpha.kubernetes.io/cloudflare-proxied
    - external-dns.alpha.kubernetes.io/target
  instances:
    - provider: cloudflare
      sources: [service, ingress]
      flags:
        - --policy=sync
        - --domain-filter=example.com
        - --txt-owner-id=lab
      zones: [example.com]
      private_zone: false
- id: cloudflare-6
  annotations:
    - external-dns.alpha.kubernetes.io/healthcheck-mode
    - external-dns.alpha.kubernetes.io/healthcheck-url
    - external-dns.alpha.kubernetes.io/hostname
    - external-dns.alpha.kubernetes.io/target
  instances:
    - provider: cloudflare
      sources: [service, ingress]
      flags:
        - --policy=sync
        - --txt-owner-id=k8s-external-dns-example.com
        - --txt-prefix=_external-dns.
      zones: [example.com]
      private_zone: false
- id: cloudflare-7
  annotations: []
  instances:
    - provider: cloudflare
      sources: [istio-virtualservice, ingress]
      flags:
        - --policy=upsert-only
      zones: [example.com, example.org]
      private_zone: false
- id: aws-7
  annotations: []
  instances:
    - provider: aws
      sources: [service, ingress, gateway-httproute]
      flags:
        - --policy=sync
        - --domain-filter=example.com
        - --gateway-listener-sets
        - --txt-owner-id=live
        - --txt-prefix=_external_dns.%{record_type}.
        - --exclude-record-types=AAAA
      zones: [example.com]
      private_zone: false
- id: cloudflare-8
  annotations:
    - external-dns.alpha.kubernetes.io/hostname
  instances:
    - provider: cloudflare
      sources: [service]
      flags:
        - --policy=sync
        - --txt-prefix=dmz-
      zones: [example.com]
      private_zone: false
