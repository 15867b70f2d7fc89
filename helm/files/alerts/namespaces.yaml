- name: dns-api-namespaces
  rules:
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
        These APIs store nothing, so no records are lost. Afterwards, run `helm upgrade` with `-f helm/values-recommended.yaml` to do
        without them, or recreate them with `helm upgrade` or `kubectl apply -k`. Do not remove namespace finalizers.
