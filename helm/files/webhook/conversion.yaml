group: endpoint.webhook.dns.appthrust.io
version: v1alpha1
resource: endpointrecordsetconversions
