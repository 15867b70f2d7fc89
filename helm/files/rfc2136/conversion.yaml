group: endpoint.rfc2136.dns.appthrust.io
version: v1alpha1
resource: endpointrecordsetconversions
