- name: dns-api-name-server
  # An outage must page within three minutes, however seldom Prometheus evaluates its other rules.
  interval: 30s
  rules:
  - alert: DnsApiZoneNotServed
    expr: max by (zone) (dns_api_zone_unserved) > 0
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: No ready name server of its server group answers for Zone {{ $labels.zone }}.
      description: >-
        Run `dns-api doctor`. If no name server is ready, check the pods, their logs and their RBAC permissions. If they are ready,
        check that providers.hosted.server.watchNamespace includes the Zone. The Zone's Programmed condition says whether they have
        rejected its snapshot, or whether a secondary zone has expired.
  - alert: DnsApiServerGroupDown
    # Only a leading manager knows which zones a group should have, and it can be lost together with the name servers.
    # Without a leader, a group that had zones during the last hour is assumed to need them still.
    expr: >-
      max by (server_group) (max_over_time(dns_api_server_zones[1h])) > 0
      unless max by (server_group) (dns_api_server_zones) > 0
      unless on () dns_api_leader_election_master_status == 1
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: No name server of the group {{ $labels.server_group }} reports a zone any more, and no manager reports being the leader.
      description: >-
        The group's zones get no answers, unless Prometheus has only lost its access to the pods, or the group's last Zone was
        deleted within the hour. Check the nodes and the pods of
        the name servers and the managers. This alert ends after an hour even if the outage lasts, but DnsApiNoLeader continues.
  - alert: DnsApiNameServersGone
    expr: absent(dns_api_server_zones{server_group="default"})
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: No name server of the group {{ $labels.server_group }} is reporting metrics.
      description: The group's zones may be unavailable. Check its pods and the Prometheus scrape configuration. The chart repeats the expression for each server group.
  - alert: DnsApiNameServerStale
    expr: dns_api_server_snapshot_age_seconds > 300
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.pod }} has not synced with the API server in the last five minutes."
      description: >-
        Check its connection to the API server and its RBAC permissions. Until it syncs, the name server has only the zones that it
        loaded earlier. A new pod has none.
  - alert: DnsApiNameServersDisagree
    expr: max by (server_group) (dns_api_server_zones) - min by (server_group) (dns_api_server_zones) > 0
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: The name servers of the group {{ $labels.server_group }} serve different numbers of zones.
      description: Check the HostedZone status for a name server that rejected a snapshot.
  - alert: DnsApiServerFailures
    expr: sum by (pod) (rate(dns_api_server_queries_total{rcode="SERVFAIL"}[5m])) > 0.01 * sum by (pod) (rate(dns_api_server_queries_total[5m]))
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.pod }} is answering more than 1% of queries with SERVFAIL."
      description: Check for secondary zones that have expired or failed to transfer.
  - alert: DnsApiQueriesShed
    expr: sum by (pod) (rate(dns_api_server_udp_shed_total[5m])) > 1
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.pod }} is overloaded and is dropping UDP queries."
      description: Identify the source of the traffic, add replicas, or add CPU and raise providers.hosted.server.udpSockets.
  - alert: DnsApiRateLimiting
    expr: sum by (pod) (rate(dns_api_server_rate_limited_total[5m])) > 100
    for: 10m
    labels:
      severity: info
    annotations:
      summary: "{{ $labels.pod }} is rate limiting many responses."
      description: Find the client in the query log. If it is a trusted resolver, add it to providers.hosted.server.rateLimitExempt. Otherwise suspect a reflection attack.
  - alert: DnsApiConnectionsRefused
    expr: sum by (pod) (rate(dns_api_server_tcp_refused_total[5m])) > 1
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.pod }} is rejecting TCP connections."
      description: Identify the clients with the most connections. The per-client or total connection limit was reached.
  - alert: DnsApiTlsFailures
    expr: sum by (pod) (rate(dns_api_server_tls_errors_total[15m])) > 1
    for: 15m
    labels:
      severity: info
    annotations:
      summary: "{{ $labels.pod }} has a high rate of TLS errors."
      description: Check that the certificate has not expired and matches the server name that clients use.
  - alert: DnsApiSecondariesNotNotified
    expr: sum by (pod) (increase(dns_api_server_notices_failed_total[1h])) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: Secondaries are not acknowledging NOTIFY messages from {{ $labels.pod }}.
      description: Check that the secondaries are reachable and accept the key. The log of the pod has the zone and the error. Without NOTIFY, they see changes only after the SOA refresh interval.
  - alert: DnsApiZonesWithheld
    expr: dns_api_server_zones_withheld > 0
    for: 15m
    labels:
      severity: critical
    annotations:
      summary: "{{ $labels.pod }} answers SERVFAIL for zones that it cannot load."
      description: The body of /readyz names the zones. Check that a manager is running to repair their snapshots.
