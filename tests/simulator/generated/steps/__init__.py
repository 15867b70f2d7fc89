"""The steps of generated runs. Importing this package registers them all."""

from tests.simulator.generated.steps import derived, disruptions, edits, moves, operations, signing, tenants, zones

__all__ = ["derived", "disruptions", "edits", "moves", "operations", "signing", "tenants", "zones"]
