apiVersion: endpoint.dns.appthrust.io/v1alpha1
kind: EndpointProviderCapability
metadata:
  name: webhook.dns.appthrust.io-v1alpha1
spec:
  provider:
    name: webhook.dns.appthrust.io
    version: v1alpha1
  conversion:
    group: endpoint.webhook.dns.appthrust.io
    version: v1alpha1
    resource: endpointrecordsetconversions
