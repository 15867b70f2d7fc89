- name: dns-api-manager
  rules:
  - alert: DnsApiNoLeader
    expr: sum(dns_api_leader_election_master_status) < 1 or absent(dns_api_leader_election_master_status)
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: No manager is the leader.
      description: Check the dns-api-manager Lease and the manager logs. Changes are not applied, and signatures are not renewed. Providers and running name servers keep the records that they have.
  - alert: DnsApiRestoreUnfinished
    expr: max(dns_api_restore_paused) > 0
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: An unfinished restore has paused the controllers, so no zone takes changes.
      description: >-
        Unless the restore is still running, run it again. `dns-api doctor` and the manager logs have the exact command.
        To resume with what it has written so far, run `dns-api delete lease dns-api-manager -n NAMESPACE`, with the
        namespace of your release. Until then, name servers keep answering, but dynamic updates fail and signatures are not renewed.
  - alert: DnsApiMultipleLeaders
    expr: sum(dns_api_leader_election_master_status) > 1
    for: 2m
    labels:
      severity: warning
    annotations:
      summary: More than one manager reports being the leader.
      description: Check the node clocks. Kubernetes writes are protected by resourceVersion checks, but work is duplicated.
  - alert: DnsApiCannotWrite
    expr: max(dns_api_reconcile_blocked_seconds) > 300
    labels:
      severity: critical
    annotations:
      summary: The manager has been unable to write to the API server for over five minutes.
      description: >-
        Changes are not published, and statuses may be out of date. Find the error in the manager logs, or with
        `kubectl get events -A --field-selector reason=EndpointWriteFailed`. For `failed calling webhook`, check that webhook's
        caBundle, its certificate and the network path from the API server. For `forbidden`, restore the chart's RBAC rules.
        Otherwise, check the CRDs, the API server and etcd. The manager retries about every five minutes, or when restarted.
  - alert: DnsApiReconcilesFail
    expr: sum by (controller) (rate(dns_api_reconcile_errors_total{kind!~"Conflict|AlreadyExists"}[10m])) > 0.1
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: Controller {{ $labels.controller }} is repeatedly failing to reconcile.
      description: Check the manager logs for the failing objects. Transient API errors clear on retry, but rejected requests need a fix.
  - alert: DnsApiUnexpectedErrors
    expr: sum by (controller) (increase(dns_api_reconcile_errors_total{kind="Unexpected"}[15m])) > 0
    labels:
      severity: warning
    annotations:
      summary: Controller {{ $labels.controller }} raised unexpected exceptions.
      description: Report a bug with the tracebacks from the manager logs. Other objects are still reconciled.
  - alert: DnsApiQueueGrows
    expr: min_over_time(dns_api_workqueue_depth[15m]) > 100
    labels:
      severity: warning
    annotations:
      summary: Controller {{ $labels.controller }} has had a work queue backlog for 15 minutes.
      description: Changes arrive faster than they are processed. Check reconcile latency and provider API responses.
  - alert: DnsApiProviderFails
    expr: sum by (provider) (rate(dns_api_provider_calls_total{code!="ok",provider!="audit"}[10m])) > 0.5 * sum by (provider) (rate(dns_api_provider_calls_total[10m]))
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: Most API requests to {{ $labels.provider }} are failing.
      description: Check the conditions of the provider's Zones for the error. Failed requests do not cause records to be deleted.
  - alert: DnsApiDriftRepaired
    expr: sum by (provider) (increase(dns_api_drift_repairs_total[1h])) > 10
    labels:
      severity: info
    annotations:
      summary: Records at {{ $labels.provider }} are repeatedly being changed outside dns-api.
      description: Identify and stop the other writer. dns-api reverts each change, and `dns-api zone history` shows the lost values.
  - alert: DnsApiChangeBlocked
    expr: max(dns_api_change_guard_held_zones) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: A change is blocked until it is confirmed, or names that a Zone no longer selects are still published.
      description: Read the Zone's status.blockedChange. Correct the change or, if intended, run `dns-api zone confirm ZONE`.
  - alert: DnsApiOrphanedRecords
    # The range bridges a restart of the manager, which would otherwise start the day again.
    expr: max by (zone) (min_over_time(dns_api_orphaned_record_sets[10m])) > 0
    for: 1d
    labels:
      severity: warning
    annotations:
      summary: Zone {{ $labels.zone }} has had orphaned records for a day.
      description: >-
        Run `dns-api doctor` to list them. Declare them again, remove them with `dns-api zone confirm ZONE --remove-orphans`,
        or keep them with `dns-api ownership release`.
  - alert: DnsApiNotProgrammed
    expr: max by (kind, reason) (dns_api_unprogrammed_seconds{kind!="Hostname"}) > 1800
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: A {{ $labels.kind }} has not been programmed for 30 minutes ({{ $labels.reason }}).
      description: >-
        Find the object with `kubectl get zones,recordsets -A -o wide` and follow the runbook for its reason. NotJudged means that
        no controller has reported on it, so check the manager logs. A Zone also counts while its OwnershipTracked condition is
        False, which `dns-api doctor` explains. You can use the reason label to route user errors to the object's owner.
  - alert: DnsApiHostnameNotLive
    expr: max by (reason) (dns_api_unprogrammed_seconds{kind="Hostname",reason!~"NotSelected|AddressesExcluded|AwaitingHandover|HandoverUnsafe"}) > 900
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: A hostname of a Service, Ingress or route has not been live for 15 minutes ({{ $labels.reason }}).
      description: >-
        Run `dns-api doctor`, which lists each hostname with its source and the fix. The source's team sees the same in the
        Events of its object.
  - alert: DnsApiInvalidObjects
    expr: max by (resource) (dns_api_informer_undecodable_objects) > 0
    labels:
      severity: warning
    annotations:
      summary: Some {{ $labels.resource }} cannot be decoded, so their last valid state is in use.
      description: Find the objects in the manager logs. Check whether the CRDs are newer than the manager.
  - alert: DnsApiWatchFailures
    expr: sum by (resource) (rate(dns_api_informer_failures_total[10m])) > 0.1
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: The manager cannot list or watch {{ $labels.resource }}.
      description: Check the manager logs. The API server may be unavailable, or the ServiceAccount may lack an RBAC permission.
  - alert: DnsApiDnssecError
    expr: max by (zone) (dns_api_dnssec_error) > 0
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: Zone {{ $labels.zone }} has a DNSSEC error, such as a missing key or a wrong DS record.
      description: Run `dns-api dnssec status -A` and follow the next action. A zone with a missing key accepts no changes.
  - alert: DnsApiServedZoneInvalid
    expr: max by (zone) (dns_api_served_zone_invalid) > 0
    for: 2m
    labels:
      severity: critical
    annotations:
      summary: A name server's answers for Zone {{ $labels.zone }} are wrong or fail DNSSEC validation.
      description: >-
        The Zone's Programmed condition names the server and the problem. For invalid signatures, check the manager's clock and
        `dns-api dnssec status`. If only one server is affected, read its logs and restart it.
  - alert: DnsApiZoneServedStale
    expr: max by (zone) (dns_api_zone_stale_servers) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: A name server has stopped loading the changes of Zone {{ $labels.zone }}.
      description: >-
        The Zone's Programmed condition names the server. Clients that still reach it get old data. Restore its connection to the
        API server, or stop it. For a server on another machine that is gone for good, run `dns-api name-server delete`.
  - alert: DnsApiRecordUnhealthy
    expr: max by (record_set) (dns_api_record_set_unhealthy) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: A server behind RecordSet {{ $labels.record_set }} fails its health check, or its health is unknown.
      description: >-
        The RecordSet's Healthy condition names the values and says which are served. If none is healthy although the servers
        are up, check that the manager can reach them.
  - alert: DnsApiAuditFindings
    expr: sum by (owner) (dns_api_audit_findings) > 0
    for: 1h
    labels:
      severity: warning
    annotations:
      summary: Namespace {{ $labels.owner }} has records that do not work, such as a CNAME whose target does not exist.
      description: >-
        Run `dns-api doctor`, or open the console's Diagnostics page. Each finding has a command that repairs it. If the record is
        intended, dismiss the finding with `dns-api record set NAME TYPE --dismiss CAUSE`.
  - alert: DnsApiSignaturesExpiring
    expr: min by (zone) (dns_api_dnssec_signature_expiry_seconds) < 604800
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: The signatures of Zone {{ $labels.zone }} expire in less than seven days.
      description: >-
        Check the Zone's conditions for the reason that it is not published. If you cannot fix it in time, remove the DS records
        from the parent, because validating resolvers reject expired signatures.
