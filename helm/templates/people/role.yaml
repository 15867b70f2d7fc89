{{- if and .Values.rbac.create (or .Values.people.aggregateClusterRoles (.Values.console).groups) }}
# For the built-in roles and the console's groups. Writing ZoneClasses, identities and waivers needs an explicit grant.
# Providers are cluster-scoped, so only a ClusterRoleBinding grants them. `dns-api plan` validates against their schemas.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "dns-api.fullname" $ }}-view
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
    {{- if .Values.people.aggregateClusterRoles }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    {{- end }}
rules:
- apiGroups: [dns.appthrust.io]
  resources: [providers, zoneclasses, zones, recordsets, recordwithdrawals, recordwithdrawalwaivers, zoneunits, zonehistories, syncstates{{ if .Values.updateGateway.enabled }}, updatekeys{{ end }}]
  verbs: [get, list, watch]
- apiGroups: [endpoint.dns.appthrust.io]
  resources: [endpointrecordsets]
  verbs: [get, list, watch]
{{- if .Values.providers.hosted.enabled }}
- apiGroups: [hosted.dns.appthrust.io]
  resources: [hostedzones]
  verbs: [get, list, watch]
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "dns-api.fullname" $ }}-edit
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
    {{- if .Values.people.aggregateClusterRoles }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    {{- end }}
rules:
- apiGroups: [dns.appthrust.io]
  resources: [recordsets, syncstates{{ if .Values.updateGateway.enabled }}, updatekeys{{ end }}]
  verbs: [create, update, patch, delete, deletecollection]
- apiGroups: [endpoint.dns.appthrust.io]
  resources: [endpointrecordsets]
  verbs: [create, update, patch, delete, deletecollection]
---
# Only admins write Zones, because a Zone grants access to other namespaces, and RecordWithdrawals, because even a
# rejected one counts against the limit of the Zone that it names and blocks its deletion.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "dns-api.fullname" $ }}-admin
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
    {{- if .Values.people.aggregateClusterRoles }}
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    {{- end }}
rules:
- apiGroups: [dns.appthrust.io]
  resources: [zones, recordwithdrawals]
  verbs: [create, update, patch, delete, deletecollection]
{{- end }}
