# Conflicts with the www RecordSet in examples/hosted.
apiVersion: dns.appthrust.io/v1alpha1
kind: RecordSet
metadata:
  name: mine
spec:
  zoneRef:
    name: example.com
  provider:
    name: hosted.dns.appthrust.io
    version: v1alpha1
  type: CNAME
  name: www
  ttl: 60
  cname:
    target: example.net
