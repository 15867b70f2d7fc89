apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata:
  name: v1alpha1.endpoint.rfc2136.dns.appthrust.io
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
  annotations:
    cert-manager.io/inject-ca-from: dns-api-system/dns-api-webhook
spec:
  group: endpoint.rfc2136.dns.appthrust.io
  version: v1alpha1
  groupPriorityMinimum: 1000
  versionPriority: 15
  service:
    namespace: dns-api-system
    name: dns-api-webhook-service
    port: 443
