# The Provider of provider.py, and a ZoneClass that selects it.
apiVersion: dns.appthrust.io/v1alpha1
kind: Provider
metadata:
  name: zonefile.example.com
spec:
  display:
    name: Zone files
  versions:
  - name: v1alpha1
    served: true
    storage: true
    recordSet:
      supportedTypes: [A, AAAA, TXT, CNAME, MX, CAA, NS]
---
apiVersion: dns.appthrust.io/v1alpha1
kind: ZoneClass
metadata:
  name: zonefile
spec:
  provider:
    name: zonefile.example.com
    version: v1alpha1
  controllerName: zonefile.example.com/controller
  deletionProtection: true
  parameters: {}
