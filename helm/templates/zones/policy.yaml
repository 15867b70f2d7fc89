{{- /*
Helm keeps a Zone that leaves the values, but not what leads resolvers to the zone. A template cannot see the previous state,
so the API server compares the two. Kubernetes exempts policies from admission, so a refused upgrade can still rewrite this one.
It must therefore depend on no value but the prefix of its own name. Deletions are not matched, because `helm uninstall` must
work. Helm deletes nothing once a write has failed.
*/}}
{{- $prefix := include "dns-api.fullname" . }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $prefix }}-reachable-zones
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchLabels: {app.kubernetes.io/instance: {{ .Release.Name | quote }}}
    resourceRules:
    - {apiGroups: ["*"], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: ["*"], scope: "*"}
  variables:
  - name: versions
    expression: "[dyn(oldObject), dyn(object)]"

  # Each variable in this group has two lists of strings: one for the object before the update, and one for after it.
  # Any change of reachableFrom can remove the delegation of the zone or of a child zone, so its absence is listed too.
  - name: ofZone
    expression: >-
      variables.versions.map(zone, (has(zone.spec.delegation) ? ['delegation'] : [])
      + ['reachableFrom=' + string(zone.spec.?reachableFrom.orValue('default'))])
  # An address is listed as NAME=ADDRESS. Kubernetes 1.30 has no function that flattens a list.
  - name: ofZoneClass
    expression: >-
      variables.versions.map(zoneClass, zoneClass.spec.?parameters.?nameServers.orValue([])
      .filter(server, zoneClass.spec.provider.name == 'hosted.dns.appthrust.io')
      .map(server, string(server.name) + server.?addresses.orValue([]).map(each, ' %s=%s'.format([server.name, each])).join())
      .join(' ').split(' '))
  # The annotations are those of MetalLB, kube-vip, Calico, Cilium, AWS, Azure and Google Cloud.
  - name: requestedAddresses
    expression: >-
      variables.versions.map(service, ([string(service.spec.?loadBalancerIP.orValue(''))]
      + service.metadata.?annotations.orValue({})
      .filter(key, key.matches('(?i)(/loadBalancerIPs|ipam.*[/-]ips|-eip-allocations|load-balancer-(ipv[46]|.*-addresses)|-pip-name(-ipv6)?)$'))
      .map(key, string(service.metadata.annotations[key])))
      .join(' ').findAll('[\\w.:-]+'))
  # An address that the load balancer has chosen stays until the Service requests one.
  - name: loadBalancerAddresses
    expression: >-
      variables.requestedAddresses.map(requested, size(requested) + size(variables.requestedAddresses[0]) > 0 ? requested
      : oldObject.?status.?loadBalancer.?ingress.orValue([]).map(each, string(each.?ip.orValue(''))))
  # The node ports of a LoadBalancer are not what clients use.
  - name: nodePorts
    expression: >-
      variables.versions.map(service, service.spec.ports
      .filter(port, oldObject.spec.type == 'NodePort' && port.name == 'dns' && has(port.nodePort))
      .map(port, 'nodePort=' + string(port.nodePort)))
  - name: ofService
    expression: >-
      [0, 1].map(side, (variables.versions[side].spec.type == 'LoadBalancer' ? ['LoadBalancer'] + variables.loadBalancerAddresses[side] : [])
      + variables.nodePorts[side]
      + variables.versions[side].spec.?externalIPs.orValue([]))
  - name: ofDeployment
    expression: >-
      variables.versions.map(deployment, deployment.spec.template.spec.containers.map(container, container.?ports.orValue([])
      .filter(port, port.?name.orValue('') == 'dns' && (has(port.hostPort) || has(deployment.spec.template.spec.hostNetwork)))
      .map(port, 'hostPort=%s:%d'.format([port.?hostIP.orValue(''), port.?hostPort.orValue(port.containerPort)])).join())
      + deployment.metadata.?annotations[?'dns.appthrust.io/server-groups'].orValue('').findAll('[^,]+').map(group, 'serverGroup=' + group))
  - name: provided
    expression: >-
      request.kind.kind == 'Zone' ? dyn(variables.ofZone)
      : request.kind.kind == 'ZoneClass' ? dyn(variables.ofZoneClass)
      : request.kind.kind == 'Service' ? dyn(variables.ofService)
      : dyn(variables.ofDeployment)

  - name: removed
    expression: variables.provided[0].filter(each, each != '' && !(each in variables.provided[1])).map(each, string(each))
  - name: added
    expression: variables.provided[1].filter(each, each != '' && !(each in variables.provided[0])).map(each, string(each))
  # A confirmation stays on the object. It includes the time of the last write to the spec, so that it does not allow the same
  # removal again after the value has come back. A Service has no generation that could serve for this.
  - name: lastWrite
    expression: >-
      (['0'] + oldObject.metadata.?managedFields.orValue([])
      .filter(entry, has(entry.time) && 'f:spec' in entry.?fieldsV1.orValue({})).map(entry, string(entry.time))).max()
  - name: confirmation
    expression: "[variables.lastWrite] + variables.removed.map(each, '-' + each) + variables.added.map(each, '+' + each)"
  # The order of the words is ignored, because CEL iterates over annotations in no fixed order.
  - name: isConfirmed
    expression: >-
      variables.versions.exists(each, sets.equivalent(variables.confirmation,
      each.metadata.?annotations[?'dns.appthrust.io/confirmed-removal'].orValue('').split(' ')))
  - name: advice
    expression: >-
      {'Zone': ('delegation' in variables.removed ? 'set delegate: true' : 'restore reachableFrom') + ' for this domain in zones',
      'ZoneClass': 'list the old names and addresses in zones[].parameters.nameServers',
      'Service': 'restore zones[].address or the service settings under providers.hosted',
      'Deployment': 'restore serverGroups, hostPort, hostIP or hostNetwork under providers.hosted'}[request.kind.kind]
  validations:
  - expression: >-
      object.metadata.?labels[?'dns.appthrust.io/name-servers'].orValue('') in ['', '{{ $prefix }}']
      || (oldObject != null && oldObject.metadata.?labels == object.metadata.?labels)
    reason: Forbidden
    message: >-
      These values delete the running name servers of the hosted provider.
      To keep them, pass the same -f files as at the installation, with providers.hosted.enabled.
      To confirm, run this and retry (a rollback by its number): kubectl delete validatingadmissionpolicybinding {{ $prefix }}-keep-name-servers
  - expression: >-
      oldObject == null || !oldObject.metadata.?labels[?'dns.appthrust.io/confirm-removals'].hasValue()
      || size(variables.removed) == 0 || variables.isConfirmed
    reason: Forbidden
    messageExpression: >-
      'This change removes what resolvers may still use: ' + variables.removed.join(', ')
      + '. To keep that, pass all of your -f files, and ' + variables.advice
      + '. To confirm, run this and retry (a rollback by its number): kubectl -n ' + request.namespace + ' annotate --overwrite '
      + request.resource.resource + (request.resource.group == '' ? '' : '.' + request.resource.group) + ' ' + request.name
      + " 'dns.appthrust.io/confirmed-removal=" + variables.confirmation.join(' ') + "'"
    # The API server uses this text if the other exceeds 5 KiB.
    message: This change removes more names and addresses of name servers than one confirmation can list. Make it in smaller steps.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $prefix }}-reachable-zones
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
spec:
  policyName: {{ $prefix }}-reachable-zones
  validationActions: [Deny]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ .Release.Namespace | quote }}}
    objectSelector:
      matchLabels: {dns.appthrust.io/confirm-removals: "true"}
    resourceRules:
    - {apiGroups: [dns.appthrust.io], apiVersions: ["*"], operations: [UPDATE], resources: [zones, zoneclasses], scope: "*"}
    - {apiGroups: [""], apiVersions: ["*"], operations: [UPDATE], resources: [services], scope: "*"}
    - {apiGroups: [apps], apiVersions: ["*"], operations: [UPDATE], resources: [deployments], scope: "*"}
{{- if .Values.providers.hosted.enabled }}
{{- /*
This binding refuses every object that was rendered without these name servers. Refusing only the manager's Deployment is not
enough. An upgrade without the values files would still take the manager's permissions away, and create the APIServices of the
default providers. Nothing would serve those APIServices, which blocks the deletion of every namespace, and no later upgrade would
remove them. A new object cannot carry a confirmation, so the administrator deletes the binding. It returns with the name servers.
*/}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $prefix }}-keep-name-servers
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
spec:
  policyName: {{ $prefix }}-reachable-zones
  validationActions: [Deny]
  matchResources:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
      - {key: dns.appthrust.io/name-servers, operator: Exists}
      - {key: dns.appthrust.io/name-servers, operator: NotIn, values: [{{ quote $prefix }}]}
{{- end }}
