# Input for `dns-api plan` in the tutorial: one updated and one new RecordSet.
apiVersion: dns.appthrust.io/v1alpha1
kind: RecordSet
metadata:
  name: api-a.example.com
spec:
  zoneRef:
    name: example.com
  provider:
    name: hosted.dns.appthrust.io
    version: v1alpha1
  name: api
  type: A
  ttl: 60
  a:
    addresses: [192.0.2.20, 192.0.2.21]
---
apiVersion: dns.appthrust.io/v1alpha1
kind: RecordSet
metadata:
  name: shop-a.example.com
spec:
  zoneRef:
    name: example.com
  provider:
    name: hosted.dns.appthrust.io
    version: v1alpha1
  name: shop
  type: A
  ttl: 300
  a:
    addresses: [192.0.2.40]
