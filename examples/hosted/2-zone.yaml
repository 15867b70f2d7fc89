# A Zone declares a domain. RecordSets in the same namespace can use it.
# To allow other namespaces, set spec.allowedRecordSets.
apiVersion: dns.appthrust.io/v1alpha1
kind: Zone
metadata:
  name: example.com
  annotations:
    dns.appthrust.io/description: The example zone
spec:
  domainName: example.com
  zoneClassRef:
    name: example
  # Must match the provider of the ZoneClass.
  provider:
    name: hosted.dns.appthrust.io
    version: v1alpha1
