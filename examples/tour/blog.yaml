# Adds blog.example.com to the zone in examples/hosted.
apiVersion: dns.appthrust.io/v1alpha1
kind: RecordSet
metadata: {name: blog}
spec:
  zoneRef: {name: example.com}
  provider: {name: hosted.dns.appthrust.io, version: v1alpha1}
  name: blog
  type: A
  ttl: 300
  a: {addresses: [192.0.2.1]}
