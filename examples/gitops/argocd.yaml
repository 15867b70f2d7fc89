# cert-manager must be installed already.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  namespace: argocd
  name: dns-api
  annotations:
    # A server-side diff calls the old manager's webhooks. If they refuse one object, the new manager is never deployed.
    argocd.argoproj.io/compare-options: ServerSideDiff=false
  finalizers: [resources-finalizer.argocd.argoproj.io]  # Without this, the manager would outlive the Application.
spec:
  project: default
  destination: {server: "https://kubernetes.default.svc", namespace: dns-api-system}
  source:
    repoURL: https://git.example.com/platform/dns-api.git
    targetRevision: main
    path: helm
    helm:
      valueFiles: [values-route53.yaml]
      valuesObject:
        manager: {replicas: 2, image: {repository: registry.example.com/dns-api-manager}}
        serviceAccount: {annotations: {eks.amazonaws.com/role-arn: "arn:aws:iam::123456789012:role/dns-api"}}
        people: {aggregateClusterRoles: true}
        webhook: {service: {enabled: true}}  # The roles for people need admission.
        zones:
        - ownerID: GENERATED_ID  # Replace it with the output of `openssl rand -hex 16`, and keep that for a rebuild.
          identity: {accountID: "123456789012"}
          parameters: {zoneCreationPolicy: Deny}
          allowedRecordSets:
          - namespaces: {from: All}
          - namespaces: {selector: {matchLabels: {kubernetes.io/metadata.name: shop}}}
            records: [{name: {pattern: '@|[*][.]shop'}, types: [A, AAAA, CNAME]}]
          domains: [{name: example.com, zoneID: Z0123456789ABC}]
  syncPolicy:
    automated: {prune: true, selfHeal: true}
    syncOptions: [CreateNamespace=true, ServerSideApply=true]
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {namespace: argocd, name: dns-records}  # No finalizer, so the records outlive the Application.
spec:
  project: default
  destination: {server: "https://kubernetes.default.svc", namespace: dns-api-system}
  source:
    repoURL: https://git.example.com/platform/dns-api.git
    targetRevision: main
    path: examples/gitops/records
  syncPolicy:
    automated: {prune: true, selfHeal: true}
    retry: {limit: 10}  # RecordSets are rejected until a manager is ready.
