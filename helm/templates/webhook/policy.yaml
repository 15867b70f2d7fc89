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
  # This field is atomic, so a deployment tool reports a difference unless it has all of the API server's defaults.
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
    {{- if .Values.webhook.service.enabled }}
    - apiGroups: [dns.appthrust.io]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: [zoneunits, zoneunits/status, zonehistories, zones/status, zoneclasses/status, recordsets/status]
      scope: "*"
    - apiGroups: [hosted.dns.appthrust.io]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: [hostedzones]
      scope: "*"
    {{- else }}
    # Without the webhooks, tenants may write only sources such as Ingresses.
    - apiGroups:
      - dns.appthrust.io
      - endpoint.dns.appthrust.io
      {{- range keys .Values.providers | sortAlpha }}
      - {{ . }}.dns.appthrust.io
      {{- end }}
      apiVersions: ["*"]
      operations: [CREATE, UPDATE, DELETE]
      resources: ["*/*"]
      scope: "*"
    {{- end }}
  validations:
  - expression: >-
      ['patch', request.operation.lowerAscii()].exists(verb,
      authorizer.group(request.resource.group).resource(request.resource.resource)
      .subresource(request.?subResource.orValue('')).check(verb).allowed())
    reason: Forbidden
    {{- if .Values.webhook.service.enabled }}
    message: >-
      This resource is written by controllers and requires permission in all namespaces (a ClusterRoleBinding).
      Edit the spec of the Zone or RecordSet instead.
    {{- else }}
    message: >-
      dns-api runs without admission webhooks, so its objects require permission in all namespaces (a ClusterRoleBinding).
      Use a source such as an Ingress, or ask an administrator to set the chart value webhook.service.enabled.
  # Deleting a ZoneUnit deletes its records, whatever protects the Zone. The manager names the version that it deletes.
  # kubectl and the deletion of a namespace do not.
  - expression: >-
      request.operation != 'DELETE' || request.resource.resource != 'zoneunits'
      || has(oldObject.metadata.deletionTimestamp)
      || !('dns.appthrust.io/core' in oldObject.metadata.?finalizers.orValue([]))
      || request.options.?preconditions.?resourceVersion.hasValue()
    reason: Forbidden
    message: >-
      This ZoneUnit stays until its Zone is deleted. If the Zone is gone already, first remove the finalizer dns.appthrust.io/core.
    {{- end }}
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
