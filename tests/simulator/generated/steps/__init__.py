"""The steps of generated runs. Importing this package registers them all."""

from tests.simulator.generated.steps import (
    derived,
    disruptions,
    edits,
    moves,
    operations,
    previews,
    signing,
    tenants,
    zones,
)

__all__ = ["derived", "disruptions", "edits", "moves", "operations", "previews", "signing", "tenants", "zones"]
