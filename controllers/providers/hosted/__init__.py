"""Provider that publishes ZoneUnits as HostedZone snapshots for the built-in name servers.

Read `zoneunit/controller.py` first. `dnssec/` signs a snapshot, `alias/` and `secondary/` fetch records for it from
elsewhere, and `served/` checks what the name servers then answer.
"""
