"""Zones whose records do not come from RecordSets: secondary zones and catalog zones."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from controllers.api.condition import ConditionResult
from controllers.providers.hosted.parameters import ZoneHeader
from controllers.providers.hosted.zoneunit.snapshot import SnapshotEntries
from lib.zonemodel.hosted_zone import SecondaryState


@dataclass(frozen=True, slots=True)
class GeneratedZone:
    """The content of a snapshot. A secondary zone also has its primary's `serial`."""

    header: ZoneHeader
    entries: SnapshotEntries
    serial: int | None = None
    secondary: SecondaryState | None = None


@dataclass(frozen=True, slots=True)
class Generation:
    """What a generated zone publishes and reports.

    Attributes:
        zone: None leaves the snapshot as it is.
        item_message: The message for the zone's RecordSets, which are not published.
        problem: If set, the Zone's Programmed condition.
        data: Additions to the Zone's `status.provider.data`.
        wait_s: The delay after which the result changes without an event.
        note: A sentence to add to the Programmed condition while the zone is served.
    """

    zone: GeneratedZone | None
    item_message: str
    problem: ConditionResult | None = None
    data: Mapping[str, Any] = field(default_factory=dict)
    wait_s: float | None = None
    note: str = ""
