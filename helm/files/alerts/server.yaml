- name: dns-api-name-server
  rules:
  - alert: DnsApiNameServersGone
    expr: absent(dns_api_server_zones)
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: No name server tells its metrics.
      description: Nobody answers for the hosted zones, or nobody can be seen to do so.
  - alert: DnsApiNameServerStale
    expr: dns_api_server_snapshot_age_seconds > 300
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.pod }} has not heard of the API server for over five minutes."
      description: It answers from its last snapshots. Changes do not get there until the API is back.
  - alert: DnsApiNameServersDisagree
    expr: max(dns_api_server_zones) - min(dns_api_server_zones) > 0
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: Name servers serve different numbers of zones.
      description: Look for a server that rejects a snapshot in the status of HostedZones.
  - alert: DnsApiServerFailures
    expr: sum by (pod) (rate(dns_api_server_queries_total{rcode="SERVFAIL"}[5m])) > 0.01 * sum by (pod) (rate(dns_api_server_queries_total[5m]))
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.pod }} answers more than one query in a hundred with SERVFAIL."
      description: Zones that expired or that could not be pulled are answered so.
  - alert: DnsApiQueriesShed
    expr: sum by (pod) (rate(dns_api_server_udp_shed_total[5m])) > 1
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.pod }} gives up queries because too many wait."
      description: Add replicas, cores with udpSockets, or find out who asks so much.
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
      summary: "{{ $labels.pod }} refuses TCP connections."
      description: Single clients hold as many connections as they may.
  - alert: DnsApiTlsFailures
    expr: sum by (pod) (rate(dns_api_server_tls_errors_total[15m])) > 1
    for: 15m
    labels:
      severity: info
    annotations:
      summary: "{{ $labels.pod }} sees many failures of TLS."
      description: The certificate may have expired, or may not be for the name that clients ask for.
  - alert: DnsApiSecondariesNotNotified
    expr: sum by (pod) (increase(dns_api_server_notices_failed_total[30m])) > 0
    for: 30m
    labels:
      severity: warning
    annotations:
      summary: Secondaries do not answer notices of {{ $labels.pod }}.
      description: They will see changes only when the zone's refresh time is over.
  - alert: DnsApiZonesWithheld
    expr: dns_api_server_zones_withheld > 0
    for: 15m
    labels:
      severity: critical
    annotations:
      summary: "{{ $labels.pod }} has zones of primaries that are not there or expired."
      description: Their primaries could not be asked for longer than the zones allow.
