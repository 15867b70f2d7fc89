"""The lifecycle of zones and records at a DNS service that has an API.

A provider describes its service with an `ApiProvider` (see `protocol.py`), and its ZoneUnit controller calls
`Lifecycle.reconcile`. The controller registers the watches and sends the status patches. This package decides which
requests go to the DNS service, and what the patches contain.

Read `protocol.py` first, and then `reconciler.py`.

`rrset.py` has a complete codec for services that change whole record sets. `abilities.py` has the features that only
some services offer.

A *listing* is the result of reading records from the service. A *sync* is one pass that takes a listing, plans a change
for each item, and sends the changes. One reconcile runs through these modules, from top to bottom:

| Module | What the module does |
|---|---|
| `reconciler` | Skips an unchanged zone, and backs off after a failure. |
| `drift` | Spaces out the drift checks of the zones that share an account. |
| `access` | Resolves the ZoneClass and identity. |
| `steps` | Decides whether to send all changes, only deletions, or nothing. |
| `zone` | Creates, adopts or deletes the zone. |
| `registry_import` | Reads external-dns's TXT registry when the Zone first connects. `registry` parses the entries. |
| `propagation` | Polls the changes that have not reached all name servers of the service. |
| `selection` | Chooses the names to read. |
| `record_set` | Runs the sync, with the next eight modules. |
| `holders` | Assigns existing records that no RecordSet owns to the RecordSets that may take them over. |
| `plan` | Computes each RecordSet's change. |
| `rules` | Rewrites the plans with the next three modules, in a fixed order. |
| `ownership` | Checks the changes against the zone's ownership entries, and keeps the entries up to date. |
| `gate` | Blocks a tenant's new records at hostnames where someone else has records. |
| `backoff` | Delays the retry of changes that the service recently rejected. |
| `batch` | Sends the changes, and splits a rejected batch to find the change at fault. |
| `registry_cleanup` | Deletes external-dns's registry entries for hostnames whose records were deleted. |
| `store` | Writes the results to the ZoneUnit's status. |
"""
