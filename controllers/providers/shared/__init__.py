"""Code that the providers' controllers share, such as helpers for reconcile keys, conditions and status patches.

Each provider registers its own watches, in its `zoneunit`, `zoneclass` and `identity` packages. See
docs/development/writing-a-provider.md.

Read `view.py` first, for the inputs of a provider's reconcile, and then `status.py`, for its results.

The core controller writes `ZoneUnit.spec` and the provider writes `ZoneUnit.status`, under these rules:

- A provider reconciles all ZoneUnit parts of a zone together, under the key of part 0. While a part is missing, the
  zone's content is unknown.
- A result applies to the `observedGeneration` of its item or zone. A provider confirms that it has deleted an item's
  records by setting `deletionCompleted` in the item's status entry. An item with `allowed: false` must not be changed.
- The provider adds its finalizer before it creates anything, and removes the finalizer after cleanup.
- The provider's own status writes can trigger reconciles, so a reconciler must limit its requests to the DNS service.
"""
