"""Parsing of successive versions of ZoneUnits, without an informer."""

from collections.abc import Mapping
from typing import Any

from controllers.api.zone_unit import ZoneUnit, parse_zone_unit, parse_zone_unit_update
from lib.kube.objects import ObjectKey


class ZoneUnitParser:
    """A parser that treats each object as the next watch event, and so reuses the unchanged items."""

    def __init__(self) -> None:
        self._last: dict[ObjectKey, ZoneUnit] = {}

    def __call__(self, obj: Mapping[str, Any]) -> ZoneUnit:
        last = self._last.get(ObjectKey.parse(obj))
        unit = parse_zone_unit(obj) if last is None else parse_zone_unit_update(last, obj)
        self._last[unit.key] = unit
        return unit
