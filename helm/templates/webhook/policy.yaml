# Providers and name servers trust these objects for any domain, so a namespaced Role, even one with wildcards, must not be enough
# to write them. The API server enforces this itself, also while the managers are down.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "dns-api.fullname" $ }}-controller-objects
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [dns.appthrust.io]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: [zoneunits, zoneunits/status, zonehistories, zones/status, zoneclasses/status, recordsets/status]
    - apiGroups: [hosted.dns.appthrust.io]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: [hostedzones]
  validations:
  - expression: >-
      ['patch', request.operation.lowerAscii()].exists(verb,
      authorizer.group(request.resource.group).resource(request.resource.resource)
      .subresource(request.?subResource.orValue('')).check(verb).allowed())
    reason: Forbidden
    message: >-
      This resource is written by controllers and requires permission in all namespaces (a ClusterRoleBinding).
      Edit the spec of the Zone or RecordSet instead.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "dns-api.fullname" $ }}-controller-objects
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
spec:
  policyName: {{ include "dns-api.fullname" $ }}-controller-objects
  validationActions: [Deny]
