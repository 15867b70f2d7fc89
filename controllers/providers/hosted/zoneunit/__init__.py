"""ZoneUnit reconciliation for the hosted provider.

Read `controller.py` first. `content.py` chooses the records of the next snapshot, `publisher.py` writes the snapshot as
HostedZone objects, and `status.py` reports when the name servers have loaded it.
"""
