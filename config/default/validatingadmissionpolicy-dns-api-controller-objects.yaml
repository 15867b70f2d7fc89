apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: dns-api-controller-objects
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
    - apiGroups:
      - dns.appthrust.io
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      resources:
      - zoneunits
      - zoneunits/status
      - zonehistories
      - zones/status
      - zoneclasses/status
      - recordsets/status
      scope: '*'
    - apiGroups:
      - hosted.dns.appthrust.io
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      resources:
      - hostedzones
      scope: '*'
  validations:
  - expression: '[''patch'', request.operation.lowerAscii()].exists(verb, authorizer.group(request.resource.group).resource(request.resource.resource)
      .subresource(request.?subResource.orValue('''')).check(verb).allowed())'
    reason: Forbidden
    message: This resource is written by controllers and requires permission in all namespaces (a ClusterRoleBinding). Edit
      the spec of the Zone or RecordSet instead.
