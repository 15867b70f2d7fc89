"""Helpers that compute reconcile keys, conditions and patches for the providers' controllers.

This package registers no watches and sends no requests; each provider's `zoneunit`, `zoneclass` and `identity` package does.
See docs/development/writing-a-provider.md.

Core writes `ZoneUnit.spec` and the provider writes `ZoneUnit.status`, under these rules:

- A zone is reconciled by the key of its Zone, across all ZoneUnit parts. While a part is missing, the content is unknown.
- A result applies to the `observedGeneration` of its record set or zone. A deletion is complete when the part's
  `status.observedGeneration` is current and the record set has no status entry. `allowed: false` forbids changes.
- The provider adds its finalizer before it creates anything, and removes it after cleanup.
- The provider's own status writes trigger reconciles, so the reconciler must limit its requests to the DNS service.
"""
