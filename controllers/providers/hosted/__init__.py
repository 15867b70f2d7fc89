"""Provider that publishes ZoneUnits as HostedZone snapshots for the built-in name servers."""
