apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: dns-api-reachable-zones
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
    objectSelector:
      matchLabels:
        app.kubernetes.io/instance: dns-api
    resourceRules:
    - apiGroups:
      - '*'
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      resources:
      - '*'
      scope: '*'
  variables:
  - name: versions
    expression: '[dyn(oldObject), dyn(object)]'
  - name: ofZone
    expression: 'variables.versions.map(zone, (has(zone.spec.delegation) ? [''delegation''] : []) + [''reachableFrom='' +
      string(zone.spec.?reachableFrom.orValue(''default''))])'
  - name: ofZoneClass
    expression: variables.versions.map(zoneClass, zoneClass.spec.?parameters.?nameServers.orValue([]) .filter(server, zoneClass.spec.provider.name
      == 'hosted.dns.appthrust.io') .map(server, string(server.name) + server.?addresses.orValue([]).map(each, ' %s=%s'.format([server.name,
      each])).join()) .join(' ').split(' '))
  - name: requestedAddresses
    expression: variables.versions.map(service, ([string(service.spec.?loadBalancerIP.orValue(''))] + service.metadata.?annotations.orValue({})
      .filter(key, key.matches('(?i)(/loadBalancerIPs|ipam.*[/-]ips|-eip-allocations|load-balancer-(ipv[46]|.*-addresses)|-pip-name(-ipv6)?)$'))
      .map(key, string(service.metadata.annotations[key]))) .join(' ').findAll('[\\w.:-]+'))
  - name: loadBalancerAddresses
    expression: 'variables.requestedAddresses.map(requested, size(requested) + size(variables.requestedAddresses[0]) > 0 ?
      requested : oldObject.?status.?loadBalancer.?ingress.orValue([]).map(each, string(each.?ip.orValue(''''))))'
  - name: nodePorts
    expression: variables.versions.map(service, service.spec.ports .filter(port, oldObject.spec.type == 'NodePort' && port.name
      == 'dns' && has(port.nodePort)) .map(port, 'nodePort=' + string(port.nodePort)))
  - name: ofService
    expression: '[0, 1].map(side, (variables.versions[side].spec.type == ''LoadBalancer'' ? [''LoadBalancer''] + variables.loadBalancerAddresses[side]
      : []) + variables.nodePorts[side] + variables.versions[side].spec.?externalIPs.orValue([]))'
  - name: ofDeployment
    expression: variables.versions.map(deployment, deployment.spec.template.spec.containers.map(container, container.?ports.orValue([])
      .filter(port, port.?name.orValue('') == 'dns' && (has(port.hostPort) || has(deployment.spec.template.spec.hostNetwork)))
      .map(port, 'hostPort=%s:%d'.format([port.?hostIP.orValue(''), port.?hostPort.orValue(port.containerPort)])).join())
      + deployment.metadata.?annotations[?'dns.appthrust.io/server-groups'].orValue('').findAll('[^,]+').map(group, 'serverGroup='
      + group))
  - name: provided
    expression: 'request.kind.kind == ''Zone'' ? dyn(variables.ofZone) : request.kind.kind == ''ZoneClass'' ? dyn(variables.ofZoneClass)
      : request.kind.kind == ''Service'' ? dyn(variables.ofService) : dyn(variables.ofDeployment)'
  - name: removed
    expression: variables.provided[0].filter(each, each != '' && !(each in variables.provided[1])).map(each, string(each))
  - name: added
    expression: variables.provided[1].filter(each, each != '' && !(each in variables.provided[0])).map(each, string(each))
  - name: lastWrite
    expression: (['0'] + oldObject.metadata.?managedFields.orValue([]) .filter(entry, has(entry.time) && 'f:spec' in entry.?fieldsV1.orValue({})).map(entry,
      string(entry.time))).max()
  - name: confirmation
    expression: '[variables.lastWrite] + variables.removed.map(each, ''-'' + each) + variables.added.map(each, ''+'' + each)'
  - name: isConfirmed
    expression: variables.versions.exists(each, sets.equivalent(variables.confirmation, each.metadata.?annotations[?'dns.appthrust.io/confirmed-removal'].orValue('').split('
      ')))
  - name: advice
    expression: '{''Zone'': (''delegation'' in variables.removed ? ''set delegate: true'' : ''restore reachableFrom'') + ''
      for this domain in zones'', ''ZoneClass'': ''list the old names and addresses in zones[].parameters.nameServers'', ''Service'':
      ''restore zones[].address or the service settings under providers.hosted'', ''Deployment'': ''restore serverGroups,
      hostPort, hostIP or hostNetwork under providers.hosted''}[request.kind.kind]'
  validations:
  - expression: object.metadata.?labels[?'dns.appthrust.io/name-servers'].orValue('') in ['', 'dns-api'] || (oldObject !=
      null && oldObject.metadata.?labels == object.metadata.?labels)
    reason: Forbidden
    message: 'These values delete the running name servers of the hosted provider. To keep them, pass the same -f files as
      at the installation, with providers.hosted.enabled. To confirm, run this and retry (a rollback by its number): kubectl
      delete validatingadmissionpolicybinding dns-api-keep-name-servers'
  - expression: oldObject == null || !oldObject.metadata.?labels[?'dns.appthrust.io/confirm-removals'].hasValue() || size(variables.removed)
      == 0 || variables.isConfirmed
    reason: Forbidden
    messageExpression: '''This change removes what resolvers may still use: '' + variables.removed.join('', '') + ''. To keep
      that, pass all of your -f files, and '' + variables.advice + ''. To confirm, run this and retry (a rollback by its number):
      kubectl -n '' + request.namespace + '' annotate --overwrite '' + request.resource.resource + (request.resource.group
      == '''' ? '''' : ''.'' + request.resource.group) + '' '' + request.name + " ''dns.appthrust.io/confirmed-removal=" +
      variables.confirmation.join('' '') + "''"'
    message: This change removes more names and addresses of name servers than one confirmation can list. Make it in smaller
      steps.
