"""Health checks and failover for the RecordSets of every provider. See docs/guides/routing.md.

Suppose that the RecordSet `www` has the address 192.0.2.1, a health check and the backup 192.0.2.2. The manager checks
both addresses. When the first address fails, the provider is handed an ordinary item that has only the backup. The
ZoneUnit's spec does not change, so neither the change guard nor the history sees a failover.

Read `tracker.py` first, which is what a provider calls.

| Module | What the module does |
|---|---|
| `contract` | Adds `options.routing` and its status to a Provider manifest. |
| `networks` | Decides which addresses the operator allows checks to connect to. |
| `check` | Runs one TCP, HTTP or HTTPS check. |
| `monitor` | Schedules the checks, applies thresholds and limits the checks of each namespace. |
| `selection` | Selects the values to serve, allowing for failures of the manager's own network. |
| `answer` | Builds the item to publish and the Healthy condition, without I/O. |
| `tracker` | Connects the items of one zone to the monitor. |
"""
