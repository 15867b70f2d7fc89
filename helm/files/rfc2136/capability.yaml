apiVersion: endpoint.dns.appthrust.io/v1alpha1
kind: EndpointProviderCapability
metadata:
  name: rfc2136.dns.appthrust.io-v1alpha1
spec:
  provider:
    name: rfc2136.dns.appthrust.io
    version: v1alpha1
  conversion:
    group: endpoint.rfc2136.dns.appthrust.io
    version: v1alpha1
    resource: endpointrecordsetconversions
