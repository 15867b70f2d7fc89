# The name "@" is the zone apex, example.com.
apiVersion: dns.appthrust.io/v1alpha1
kind: RecordSet
metadata:
  name: apex-a.example.com
spec:
  zoneRef:
    name: example.com
  provider:
    name: hosted.dns.appthrust.io
    version: v1alpha1
  type: A
  name: "@"
  ttl: 300
  a:
    addresses:
    - 192.0.2.10
    - 192.0.2.11
---
apiVersion: dns.appthrust.io/v1alpha1
kind: RecordSet
metadata:
  name: apex-aaaa.example.com
spec:
  zoneRef:
    name: example.com
  provider:
    name: hosted.dns.appthrust.io
    version: v1alpha1
  type: AAAA
  name: "@"
  ttl: 300
  aaaa:
    addresses:
    - "2001:db8::10"
---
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
  type: A
  name: api
  ttl: 60
  a:
    addresses:
    - 192.0.2.20
---
# This wildcard matches blue.app and a.b.app, but not app itself (RFC 4592).
apiVersion: dns.appthrust.io/v1alpha1
kind: RecordSet
metadata:
  name: wildcard.app-a.example.com
spec:
  zoneRef:
    name: example.com
  provider:
    name: hosted.dns.appthrust.io
    version: v1alpha1
  type: A
  name: "*.app"
  ttl: 60
  a:
    addresses:
    - 192.0.2.30
