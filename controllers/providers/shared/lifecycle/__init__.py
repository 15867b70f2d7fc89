"""The lifecycle of zones and records at a DNS service that has an API.

A provider describes its service with an `ApiProvider` (see `protocol.py`), and its ZoneUnit controller calls
`Lifecycle.reconcile`. The controller registers the watches and sends the patches; this package decides what they are.

`rrset.py` has a complete codec for services that change whole record sets. `abilities.py` has what only some services do.

One reconcile runs through these modules:

| Module | Step |
|---|---|
| `reconciler` | Skip an unchanged zone, and back off after a failure. |
| `drift` | Make a drift check wait for its turn. |
| `access` | Resolve the ZoneClass and identity. |
| `steps` | Choose between syncing, only deleting and waiting. |
| `zone` | Create, adopt or delete the zone. |
| `registry_import` | At the first connection, read external-dns's `registry`. |
| `propagation` | Poll the pending changes. |
| `selection` | Choose the names to read. |
| `record_set` | List the records, then use the next seven modules. |
| `holders` | Say whose each record is, and which requests may have it. |
| `plan` | Compute each RecordSet's change. |
| `rules` | Rewrite the plans with the next three modules, in a fixed order. |
| `ownership` | Check the changes against the zone's ownership records, and keep those up to date. |
| `gate` | Refuse a tenant's new records at hostnames that someone else holds. |
| `backoff` | Hold back changes that were recently rejected. |
| `batch` | Send the changes, and isolate those that are rejected. |
| `registry_cleanup` | Delete the registry entries of imported hostnames that are gone. |
| `store` | Write the results to the ZoneUnit's status. |
"""
