"""Builders for a zone with a change guard and programmed RecordSets."""

from collections.abc import Sequence
from typing import Any

from controllers.api.group import CONFIRM_CHANGE
from controllers.api.record_set import RecordSet
from controllers.api.zone_unit import ZoneUnit
from controllers.core.zoneunit.compose import compose
from tests.controllers.core.build import inputs, record_set, units, zone, zone_class

GUARDED = zone_class(changeGuard={"maxPercent": 30, "minRecords": 10})


def claims(count: int) -> list[RecordSet]:
    return [record_set(f"r{number:04}", f"w{number}") for number in range(count)]


def programmed_units(existing: Sequence[RecordSet], **more: Any) -> list[ZoneUnit]:
    return units(compose(inputs(*existing, **more)))


def confirmed(by: str | None) -> Any:
    return zone({"annotations": {CONFIRM_CHANGE: by}} if by is not None else {})
