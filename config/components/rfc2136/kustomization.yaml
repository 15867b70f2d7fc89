apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- apiservice-v1alpha1.endpoint.rfc2136.dns.appthrust.io.yaml
- endpointprovidercapability-rfc2136.dns.appthrust.io-v1alpha1.yaml
- provider-rfc2136.dns.appthrust.io.yaml
patches:
- path: patch-clusterrole-dns-api-manager.yaml
  target:
    kind: ClusterRole
    name: dns-api-manager
- path: patch-deployment-dns-api-manager.yaml
  target:
    kind: Deployment
    name: dns-api-manager
    namespace: dns-api-system
- path: patch-validatingwebhookconfiguration-dns-api.yaml
  target:
    kind: ValidatingWebhookConfiguration
    name: dns-api
