- name: dns-api-manager
  rules:
  - alert: DnsApiNobodyLeads
    expr: sum(dns_api_leader_election_master_status) < 1 or absent(dns_api_leader_election_master_status)
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: No manager leads.
      description: Claims are not carried out. What is served stays as it is. Look at the Lease dns-api-manager and at the managers' logs.
  - alert: DnsApiNamespaceDeletionBlocked
    expr: max(aggregator_unavailable_apiservice{name=~".+[.]dns[.]appthrust[.]io"}) > 0 or absent(dns_api_leader_election_master_status)
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: The dns-api APIServices are unavailable, which blocks namespace deletion in the whole cluster.
      description: >-
        Deleted namespaces stay Terminating with NamespaceDeletionDiscoveryFailure, even if they contain no DNS resources. Confirm with
        `kubectl get apiservices -l app.kubernetes.io/name=dns-api`, then restore a ready manager, or fix the webhook certificate or the
        network path from the API server. If that will take long, run `kubectl delete apiservices -l app.kubernetes.io/name=dns-api`.
        These APIs store nothing, so no records are lost. Recreate them afterwards with `helm upgrade` or `kubectl apply -k`. Do not
        remove namespace finalizers.
  - alert: DnsApiTwoLead
    expr: sum(dns_api_leader_election_master_status) > 1
    for: 2m
    labels:
      severity: warning
    annotations:
      summary: More than one manager says that it leads.
      description: Writes are guarded by resourceVersions, but work is done twice. Compare the machines' clocks.
  - alert: DnsApiReconcilesFail
    expr: sum by (controller) (rate(dns_api_reconcile_errors_total{kind!~"Conflict|AlreadyExists"}[10m])) > 0.1
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.controller }} fails again and again."
      description: The log has the error of each key. What the API server could not take passes by itself; what it refuses does not.
  - alert: DnsApiUnexpectedErrors
    expr: sum by (controller) (increase(dns_api_reconcile_errors_total{kind="Unexpected"}[15m])) > 0
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.controller }} meets errors that nobody has thought of."
      description: The log has them with their tracebacks. Everything else goes on; report them.
  - alert: DnsApiQueueGrows
    expr: min_over_time(dns_api_workqueue_depth[15m]) > 100
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.controller }} has not caught up for a quarter of an hour."
      description: Changes take longer to be carried out than they come. Look at the time of a reconcile and at what the provider answers.
  - alert: DnsApiProviderFails
    expr: sum by (provider) (rate(dns_api_provider_calls_total{code!="ok"}[10m])) > 0.5 * sum by (provider) (rate(dns_api_provider_calls_total[10m]))
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: Most requests to {{ $labels.provider }} fail.
      description: The conditions of its Zones say how. Nothing is deleted for that reason.
  - alert: DnsApiDriftRepaired
    expr: sum by (provider) (increase(dns_api_drift_repairs_total[1h])) > 10
    labels:
      severity: info
    annotations:
      summary: Somebody else keeps changing records at {{ $labels.provider }}.
      description: They are put back each time. Find out who else writes there.
  - alert: DnsApiChangeHeld
    expr: max(dns_api_change_guard_held_zones) > 0
    for: 30m
    labels:
      severity: warning
    annotations:
      summary: A large change waits for a person.
      description: The Zone's condition names the step and what confirms it.
  - alert: DnsApiNotProgrammed
    expr: max by (kind, reason) (dns_api_unprogrammed_seconds) > 1800
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: "A {{ $labels.kind }} has not been programmed for half an hour: {{ $labels.reason }}."
      description: "kubectl get zones,recordsets -A -o wide says which and why, and the runbook of the reason what to do; NotJudged has none: no
        controller could look at the object, and the managers' log says why. What only the claim's author can mend may be routed there by its reason."
  - alert: DnsApiObjectsNotUnderstood
    expr: max by (resource) (dns_api_informer_undecodable_objects) > 0
    labels:
      severity: warning
    annotations:
      summary: Some {{ $labels.resource }} cannot be read; their last good state counts.
      description: The definitions are perhaps newer than the managers. The log names the objects.
  - alert: DnsApiFollowingFails
    expr: sum by (resource) (rate(dns_api_informer_failures_total[10m])) > 0.1
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.resource }} cannot be followed."
      description: The API server is away, or the ServiceAccount lacks a right. The log has the error.
