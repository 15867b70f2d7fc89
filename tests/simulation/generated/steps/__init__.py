"""The steps of generated runs. Importing this package registers them all."""

from tests.simulation.generated.steps import disruptions, edits, moves, operations, signing, tenants, zones

__all__ = ["disruptions", "edits", "moves", "operations", "signing", "tenants", "zones"]
