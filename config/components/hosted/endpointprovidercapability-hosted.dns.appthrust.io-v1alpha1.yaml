apiVersion: endpoint.dns.appthrust.io/v1alpha1
kind: EndpointProviderCapability
metadata:
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
  name: hosted.dns.appthrust.io-v1alpha1
spec:
  provider:
    name: hosted.dns.appthrust.io
    version: v1alpha1
  conversion:
    group: endpoint.hosted.dns.appthrust.io
    version: v1alpha1
    resource: endpointrecordsetconversions
