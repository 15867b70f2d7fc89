"""The zone source that watches HostedZone objects, serves their snapshots and reports status."""
