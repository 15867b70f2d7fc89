# The installation before the upgrade. The previous version applies this file, so it must not use newer fields.
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Namespace, metadata: {name: platform}}
- {apiVersion: v1, kind: Namespace, metadata: {name: shop}}

# A shared zone, and a child zone whose DS record dns-api publishes in it. Both are signed.
- apiVersion: dns.appthrust.io/v1alpha1
  kind: ZoneClass
  metadata: {namespace: platform, name: signed}
  spec:
    provider: &hosted {name: hosted.dns.appthrust.io, version: v1alpha1}
    controllerName: hosted.dns.appthrust.io/controller
    parameters:
      nameServers: [{name: ns1.signed.test, addresses: [127.0.0.1]}]
      soa: {ttl: 1}
      negativeTTL: 1
      transfer: {allow: [0.0.0.0/0]}
      dnssec: {enabled: true, propagationDelay: 0, parentCheckInterval: 1, parentServers: [$NAME_SERVER]}
- apiVersion: dns.appthrust.io/v1alpha1
  kind: Zone
  metadata: {namespace: platform, name: signed}
  spec:
    domainName: signed.test
    provider: *hosted
    zoneClassRef: {name: signed}
    allowedRecordSets:
    - namespaces: {selector: {matchLabels: {kubernetes.io/metadata.name: shop}}}
      records: [{name: {pattern: shop|blog|www}, types: [A, AAAA, CNAME]}]
- apiVersion: dns.appthrust.io/v1alpha1
  kind: Zone
  metadata: {namespace: platform, name: child}
  spec: {domainName: child.signed.test, provider: *hosted, zoneClassRef: {name: signed}}
- apiVersion: dns.appthrust.io/v1alpha1
  kind: RecordSet
  metadata: {namespace: platform, name: delegation}
  spec: {zoneRef: {name: signed}, provider: *hosted, name: child, type: NS, ttl: 1, ns: {nameServers: [ns1.signed.test]}}
- apiVersion: dns.appthrust.io/v1alpha1
  kind: RecordSet
  metadata: {namespace: platform, name: www}
  spec: {zoneRef: {name: signed}, provider: *hosted, name: www, type: A, ttl: 1, a: {addresses: [192.0.2.1]}}
- apiVersion: dns.appthrust.io/v1alpha1
  kind: RecordSet
  metadata: {namespace: platform, name: mail}
  spec: {zoneRef: {name: signed}, provider: *hosted, name: "@", type: MX, ttl: 1, mx: {records: [{preference: 10, exchange: www.signed.test}]}}
- apiVersion: dns.appthrust.io/v1alpha1
  kind: RecordSet
  metadata: {namespace: platform, name: wildcard}
  spec: {zoneRef: {name: child}, provider: *hosted, name: "*.apps", type: CNAME, ttl: 1, cname: {target: www.signed.test}}
- apiVersion: dns.appthrust.io/v1alpha1
  kind: RecordWithdrawal
  metadata: {namespace: platform, name: retired, labels: {dns.appthrust.io/address: c000024d}}
  spec: {zoneRef: {name: signed}, provider: *hosted, name: retired, address: 192.0.2.77}

# Sources of a tenant. scenario.py adds those of the other zones.
- apiVersion: v1
  kind: Service
  metadata:
    namespace: shop
    name: shop
    annotations: {external-dns.alpha.kubernetes.io/hostname: shop.signed.test, external-dns.alpha.kubernetes.io/target: 192.0.2.2}
  spec: {ports: [{port: 80}]}
- apiVersion: networking.k8s.io/v1
  kind: Ingress
  metadata:
    namespace: shop
    name: blog
    annotations: {external-dns.alpha.kubernetes.io/hostname: blog.signed.test, external-dns.alpha.kubernetes.io/target: 192.0.2.3}
  spec: {rules: [{host: blog.signed.test}]}

# Route 53, with ownership tracking.
- apiVersion: route53.dns.appthrust.io/v1alpha1
  kind: Route53Identity
  metadata: {namespace: platform, name: route53}
  spec: {accountID: "111111111111", region: eu-central-1, credentials: {runtime: {}}}
- apiVersion: dns.appthrust.io/v1alpha1
  kind: ZoneClass
  metadata: {namespace: platform, name: route53}
  spec:
    provider: &route53 {name: route53.dns.appthrust.io, version: v1alpha1}
    controllerName: route53.dns.appthrust.io/controller
    identityRef: {name: route53}
    parameters: {ownership: {mode: Snapshot, ownerID: upgrade}}
- apiVersion: dns.appthrust.io/v1alpha1
  kind: Zone
  metadata: {namespace: platform, name: route53}
  spec: {domainName: example.test, provider: *route53, zoneClassRef: {name: route53}}
- apiVersion: dns.appthrust.io/v1alpha1
  kind: RecordSet
  metadata: {namespace: platform, name: route53-kept}
  spec: {zoneRef: {name: route53}, provider: *route53, name: kept, type: A, ttl: 60, a: {addresses: [192.0.2.1]}}
- apiVersion: dns.appthrust.io/v1alpha1
  kind: RecordSet
  metadata: {namespace: platform, name: route53-edited}
  spec: {zoneRef: {name: route53}, provider: *route53, name: edited, type: A, ttl: 60, a: {addresses: [192.0.2.1]}}
- apiVersion: dns.appthrust.io/v1alpha1
  kind: RecordSet
  metadata: {namespace: platform, name: route53-deleted}
  spec: {zoneRef: {name: route53}, provider: *route53, name: deleted, type: A, ttl: 60, a: {addresses: [192.0.2.1]}}

# Cloudflare, where only the ZoneUnit's status says which records are ours.
- {apiVersion: v1, kind: Secret, metadata: {namespace: platform, name: cloudflare}, stringData: {token: $CLOUDFLARE_TOKEN}}
- apiVersion: cloudflare.dns.appthrust.io/v1alpha1
  kind: CloudflareIdentity
  metadata: {namespace: platform, name: cloudflare}
  spec: {accessToken: {secretRef: {name: cloudflare, key: token}}}
- apiVersion: dns.appthrust.io/v1alpha1
  kind: ZoneClass
  metadata: {namespace: platform, name: cloudflare}
  spec:
    provider: &cloudflare {name: cloudflare.dns.appthrust.io, version: v1alpha1}
    controllerName: cloudflare.dns.appthrust.io/controller
    identityRef: {name: cloudflare}
    parameters: {}
- apiVersion: dns.appthrust.io/v1alpha1
  kind: Zone
  metadata: {namespace: platform, name: cloudflare}
  spec: {domainName: example.com, provider: *cloudflare, zoneClassRef: {name: cloudflare}}
- apiVersion: dns.appthrust.io/v1alpha1
  kind: RecordSet
  metadata: {namespace: platform, name: cloudflare-kept}
  spec: {zoneRef: {name: cloudflare}, provider: *cloudflare, name: kept, type: A, ttl: 60, a: {addresses: [192.0.2.1]}}
- apiVersion: dns.appthrust.io/v1alpha1
  kind: RecordSet
  metadata: {namespace: platform, name: cloudflare-edited}
  spec: {zoneRef: {name: cloudflare}, provider: *cloudflare, name: edited, type: A, ttl: 60, a: {addresses: [192.0.2.1]}}
- apiVersion: dns.appthrust.io/v1alpha1
  kind: RecordSet
  metadata: {namespace: platform, name: cloudflare-deleted}
  spec: {zoneRef: {name: cloudflare}, provider: *cloudflare, name: deleted, type: A, ttl: 60, a: {addresses: [192.0.2.1]}}

# A name that is not proxied, and one that is. scenario.py adds a proxied wildcard with the target of the first.
- apiVersion: dns.appthrust.io/v1alpha1
  kind: RecordSet
  metadata: {namespace: platform, name: cloudflare-direct}
  spec: {zoneRef: {name: cloudflare}, provider: *cloudflare, name: direct, type: A, a: {addresses: [203.0.113.7]}, ttl: 60}
- apiVersion: dns.appthrust.io/v1alpha1
  kind: RecordSet
  metadata: {namespace: platform, name: cloudflare-proxied}
  spec: {zoneRef: {name: cloudflare}, provider: *cloudflare, name: proxied, type: A, a: {addresses: [203.0.113.8]}, options: {ttl: Auto, proxied: true}}

# A LAN view of the zone at Cloudflare.
- apiVersion: dns.appthrust.io/v1alpha1
  kind: ZoneClass
  metadata: {namespace: platform, name: lan}
  spec:
    provider: *hosted
    controllerName: hosted.dns.appthrust.io/controller
    parameters: {nameServers: [{name: ns1.example.com, addresses: [192.168.1.53]}]}
- apiVersion: dns.appthrust.io/v1alpha1
  kind: Zone
  metadata: {namespace: platform, name: lan}
  spec:
    domainName: example.com
    provider: *hosted
    zoneClassRef: {name: lan}
    sources: {select: [{ingressClasses: [internal]}]}

# A hosted zone with a public name server.
- apiVersion: dns.appthrust.io/v1alpha1
  kind: ZoneClass
  metadata: {namespace: platform, name: public}
  spec:
    provider: *hosted
    controllerName: hosted.dns.appthrust.io/controller
    parameters: {nameServers: [{name: ns1.public.test, addresses: [192.0.2.53]}]}
- apiVersion: dns.appthrust.io/v1alpha1
  kind: Zone
  metadata: {namespace: platform, name: public}
  spec: {domainName: public.test, provider: *hosted, zoneClassRef: {name: public}}
