# The manifest that starts each section of docs/reference/api.md, in the order of that page. Every kind needs one.
# A ZoneClass named PROVIDER-example starts that provider's section of docs/reference/providers.md instead.
---
apiVersion: dns.appthrust.io/v1alpha1
kind: RecordSet
metadata: {name: shop}
spec:
  zoneRef: {name: example.com}
  provider: {name: hosted.dns.appthrust.io, version: v1alpha1}
  name: shop  # Relative to the zone.
  type: A
  ttl: 300
  a: {addresses: [192.0.2.1]}
---
apiVersion: dns.appthrust.io/v1alpha1
kind: Zone
metadata: {name: example.net}
spec:
  domainName: example.net
  zoneClassRef: {name: public}
  provider: {name: hosted.dns.appthrust.io, version: v1alpha1}
  allowedRecordSets:  # The namespace shop may publish shop.example.net.
  - namespaces: {selector: {matchLabels: {kubernetes.io/metadata.name: shop}}}
    records: [{name: {pattern: shop}, types: [A, AAAA, CNAME]}]
---
apiVersion: dns.appthrust.io/v1alpha1
kind: ZoneClass
metadata: {name: public}
spec:
  provider: {name: hosted.dns.appthrust.io, version: v1alpha1}
  controllerName: hosted.dns.appthrust.io/controller
  deletionProtection: true
  parameters:
    nameServers: [{name: ns1.example.net, addresses: [192.0.2.53]}]
---
apiVersion: endpoint.dns.appthrust.io/v1alpha1
kind: EndpointRecordSet
metadata: {name: shop}
spec:
  hostnames: [shop.example.com]
  targets: [{type: IPAddress, value: 192.0.2.10}]
---
apiVersion: dns.appthrust.io/v1alpha1
kind: UpdateKey
metadata: {name: acme}
spec:
  zoneRef: {name: example.com}
  secretRef: {name: acme-tsig}
  names: [_acme-challenge, _acme-challenge.*]
  types: [TXT]
---
apiVersion: route53.dns.appthrust.io/v1alpha1
kind: Route53Identity
metadata: {name: route53}
spec:
  accountID: "123456789012"
  region: eu-central-1
  credentials: {runtime: {}}
---
apiVersion: cloudflare.dns.appthrust.io/v1alpha1
kind: CloudflareIdentity
metadata: {name: cloudflare}
spec:
  accessToken: {secretRef: {name: cloudflare-token, key: token}}
---
apiVersion: rfc2136.dns.appthrust.io/v1alpha1
kind: RFC2136Identity
metadata: {name: bind}
spec:
  server: 192.0.2.53:53
  tsig:
    keyName: dns-api
    algorithm: hmac-sha256
    secretRef: {name: bind-tsig, key: secret}
---
apiVersion: dns.appthrust.io/v1alpha1
kind: RecordWithdrawal
metadata:
  name: old-web
  labels: {dns.appthrust.io/address: c0000201}  # The address in hexadecimal.
spec:
  zoneRef: {name: shop}
  provider: {name: external.dns.appthrust.io, version: v1alpha1}
  name: www
  address: 192.0.2.1
---
apiVersion: dns.appthrust.io/v1alpha1
kind: RecordWithdrawalWaiver
metadata: {name: old-web}
spec:
  claimRef: {name: old-web, uid: 6f1c2b9e-0d4a-4c57-9a3e-5b8d7e2f1a60}
  specDigest: sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08
  address: 192.0.2.1
  reason: The zone's owner has confirmed that the record is gone.
  reservationRef: {group: "", kind: Service, namespace: default, name: web, uid: 0b7e4d12-8c3f-4a69-b1d5-2e9f6a7c3d84}
---
apiVersion: dns.appthrust.io/v1alpha1
kind: Provider
metadata: {name: files.example.com}
spec:
  display: {name: Files}
  versions:
  - name: v1alpha1
    served: true
    storage: true
    recordSet: {supportedTypes: [A, AAAA, TXT, CNAME]}
---
apiVersion: endpoint.dns.appthrust.io/v1alpha1
kind: EndpointProviderCapability
metadata: {name: files.example.com-v1alpha1}
spec:
  provider: {name: files.example.com, version: v1alpha1}
  conversion: {group: endpoint.files.example.com, resource: endpointrecordsetconversions}
---
apiVersion: dns.appthrust.io/v1alpha1
kind: ZoneUnit
metadata: {name: example.net}
spec:
  provider: {name: hosted.dns.appthrust.io, version: v1alpha1}
  zone:
    ref: {namespace: default, name: example.net}
    observedGeneration: 1
    domainName: example.net
    zoneClassRef: {namespace: default, name: public}
  recordSets:
  - {recordSetNamespace: shop, recordSetName: shop, observedGeneration: 1, name: shop, type: A, ttl: 300, a: {addresses: [192.0.2.1]}}
---
apiVersion: hosted.dns.appthrust.io/v1alpha1
kind: HostedZone
metadata: {name: example.com}
spec:
  domainName: example.com
  serial: 1800000000
  soa: {mname: ns1.example.com, rname: hostmaster.example.com}
  nameServers: [{name: ns1.example.com, addresses: [192.0.2.53]}]
  recordSets: [{name: shop, type: A, ttl: 300, a: {addresses: [192.0.2.1]}}]
---
apiVersion: dns.appthrust.io/v1alpha1
kind: ZoneHistory
metadata: {name: example.net}
spec:
  revision: 0  # No change has been recorded yet.
---
apiVersion: dns.appthrust.io/v1alpha1
kind: SyncState
metadata: {name: platform.5b1f0c9e2d}
spec:
  name: platform
  id: 7c1e94ab
  zoneRef: {namespace: default, name: example.net}
  recordNamespace: default
  digests: |
    www A 3f9c01d2a47b
---
apiVersion: dns.appthrust.io/v1alpha1
kind: ZoneClass
metadata: {name: hosted-example}
spec:
  provider: {name: hosted.dns.appthrust.io, version: v1alpha1}
  controllerName: hosted.dns.appthrust.io/controller
  parameters:
    nameServers:
    - {name: ns1.example.com, addresses: [192.0.2.53]}  # A name inside the zone needs addresses.
    - {name: ns2.example.net}
---
apiVersion: dns.appthrust.io/v1alpha1
kind: ZoneClass
metadata: {name: route53-example}
spec:
  provider: {name: route53.dns.appthrust.io, version: v1alpha1}
  controllerName: route53.dns.appthrust.io/controller
  identityRef: {name: route53}
  parameters:
    ownership: {mode: Snapshot, ownerID: GENERATED_ID}  # From `openssl rand -hex 16`.
---
apiVersion: dns.appthrust.io/v1alpha1
kind: ZoneClass
metadata: {name: cloudflare-example}
spec:
  provider: {name: cloudflare.dns.appthrust.io, version: v1alpha1}
  controllerName: cloudflare.dns.appthrust.io/controller
  identityRef: {name: cloudflare}
  parameters:
    ownership: {mode: Snapshot, ownerID: GENERATED_ID}  # From `openssl rand -hex 16`.
---
apiVersion: dns.appthrust.io/v1alpha1
kind: ZoneClass
metadata: {name: rfc2136-example}
spec:
  provider: {name: rfc2136.dns.appthrust.io, version: v1alpha1}
  controllerName: rfc2136.dns.appthrust.io/controller
  identityRef: {name: bind}
---
apiVersion: dns.appthrust.io/v1alpha1
kind: ZoneClass
metadata: {name: webhook-example}
spec:
  provider: {name: webhook.dns.appthrust.io, version: v1alpha1}
  controllerName: webhook.dns.appthrust.io/controller
  parameters:
    endpoint: powerdns
---
apiVersion: dns.appthrust.io/v1alpha1
kind: ZoneClass
metadata: {name: external-example}
spec:
  provider: {name: external.dns.appthrust.io, version: v1alpha1}
  controllerName: external.dns.appthrust.io/controller
  parameters:
    probeInterval: 60s
