# Needs Flux 2.5 or later, and cert-manager.
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {namespace: flux-system, name: dns-api}
spec:
  interval: 5m
  url: https://git.example.com/platform/dns-api.git
  ref: {branch: main}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {namespace: flux-system, name: dns-api}
spec:
  interval: 30m
  releaseName: dns-api
  targetNamespace: dns-api-system
  install: {createNamespace: true, crds: CreateReplace}
  upgrade: {crds: CreateReplace}
  chart:
    spec:
      chart: helm
      reconcileStrategy: Revision  # By default, Flux ignores commits that keep the version in Chart.yaml.
      sourceRef: {kind: GitRepository, name: dns-api}
      valuesFiles: [helm/values.yaml, helm/values-route53.yaml]
  values:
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
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {namespace: flux-system, name: dns-records}
spec:
  interval: 30m
  retryInterval: 30s  # RecordSets are rejected until a manager is ready.
  sourceRef: {kind: GitRepository, name: dns-api}
  path: examples/gitops/records
  prune: true
  deletionPolicy: Orphan  # By default, deleting this Kustomization would delete the records.
  wait: true
  timeout: 5m
