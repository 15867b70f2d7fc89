"""The trial of a migration from external-dns. Nothing in this package writes to a cluster or a provider.

| Module | Step |
|---|---|
| `settings` | Read the flags from the Deployment, and translate them. |
| `registry` | Find the owner of each record in the TXT registry. |
| `values` | Build the chart values, and the objects that they declare. |
| `trial` | Run the manager's planners on those objects. |
| `report` | Say what happens to each record set. |
"""
