"""The trial of a migration from external-dns. Nothing in this package writes to a cluster or a provider.

Read `instances.py` first. The modules run in this order:

| Module | Step |
|---|---|
| `instances` | Read the flags of each Deployment. |
| `flags`, `settings` | Classify and translate them. |
| `zones` | Find and read the zones of each instance, and decide what must be granted in them. |
| `values`, `sidecars` | Build the chart values, and the objects that they declare. |
| `trial` | Run the manager's planners on those objects. |
| `workloads`, `report` | Say what happens to each record set. |
| `rollback` | After an uninstall, find the records that external-dns will not maintain. |
"""
