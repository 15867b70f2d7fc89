apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: dns-api-reachable-zones
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
spec:
  policyName: dns-api-reachable-zones
  validationActions:
  - Deny
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: dns-api-system
    objectSelector:
      matchLabels:
        dns.appthrust.io/confirm-removals: 'true'
    resourceRules:
    - apiGroups:
      - dns.appthrust.io
      apiVersions:
      - '*'
      operations:
      - UPDATE
      resources:
      - zones
      - zoneclasses
      scope: '*'
    - apiGroups:
      - ''
      apiVersions:
      - '*'
      operations:
      - UPDATE
      resources:
      - services
      scope: '*'
    - apiGroups:
      - apps
      apiVersions:
      - '*'
      operations:
      - UPDATE
      resources:
      - deployments
      scope: '*'
