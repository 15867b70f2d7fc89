"""The zone source that watches HostedZone objects, serves their snapshots and reports status.

Read `watcher.py` first. For each change, `manifest.py` assembles and verifies the snapshot, `store.py` loads it, and
`status.py` reports it to the manager.
"""
