# Deliberately invalid. The API server reports all four errors in one response.
apiVersion: dns.appthrust.io/v1alpha1
kind: RecordSet
metadata:
  name: wrong
spec:
  zoneRef:
    name: example.com
  provider:
    name: hosted.dns.appthrust.io
    version: v1alpha1
  type: A
  name: WWW
  ttl: 0
  a:
    addresses:
    - 192.0.2.300
    - 192.0.2.1
    - 192.0.2.1
