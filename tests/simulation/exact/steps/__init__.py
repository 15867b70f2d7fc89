"""The steps. Importing this package registers them all."""

from tests.simulation.exact.steps import derived, policy, providers, records, signing, sources

__all__ = ["derived", "policy", "providers", "records", "signing", "sources"]
