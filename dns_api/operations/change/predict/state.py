"""Parse listed objects into the ClusterState that a prediction works on."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any, Final

from controllers.api.group import NAMESPACES, PROVIDERS, RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from controllers.api.provider import parse_provider
from controllers.api.record_set import parse_record_set
from controllers.api.record_withdrawal import (
    RECORD_WITHDRAWAL_WAIVERS,
    RECORD_WITHDRAWALS,
    parse_record_withdrawal,
    parse_record_withdrawal_waiver,
)
from controllers.api.zone import parse_zone
from controllers.api.zone_class import parse_zone_class
from controllers.api.zone_unit import parse_zone_unit
from controllers.core.preview.zone_diff import ClusterState
from lib.kube.objects import Manifest, ObjectKey, ObjectMeta, ResourceRef

type Objects = dict[ResourceRef, dict[ObjectKey, Manifest]]

PARSERS: Final[Mapping[ResourceRef, Callable[[Mapping[str, Any]], Any]]] = {
    NAMESPACES: ObjectMeta.parse,
    PROVIDERS: parse_provider,
    ZONE_CLASSES: parse_zone_class,
    ZONES: parse_zone,
    RECORD_SETS: parse_record_set,
    RECORD_WITHDRAWALS: parse_record_withdrawal,
    RECORD_WITHDRAWAL_WAIVERS: parse_record_withdrawal_waiver,
    ZONE_UNITS: parse_zone_unit,
}
"""Parsers for the kinds that affect a plan, in apply order."""


@dataclass(slots=True)
class ParsedObjects:
    by_resource: dict[ResourceRef, dict[ObjectKey, Any]] = field(default_factory=lambda: {ref: {} for ref in PARSERS})

    def snapshot(self) -> ClusterState:
        objects = self.by_resource
        return ClusterState(
            providers=dict(objects[PROVIDERS]),
            zone_classes=dict(objects[ZONE_CLASSES]),
            zones=dict(objects[ZONES]),
            record_sets=dict(objects[RECORD_SETS]),
            zone_units=dict(objects[ZONE_UNITS]),
            namespaces=dict(objects[NAMESPACES]),
            withdrawals=dict(objects[RECORD_WITHDRAWALS]),
            waivers=dict(objects[RECORD_WITHDRAWAL_WAIVERS]),
        )


def parse_state(objects: Mapping[ResourceRef, Iterable[Manifest]]) -> ClusterState:
    """Parse listed objects into a ClusterState. Skip malformed objects, as the controllers do."""
    parsed = ParsedObjects()
    for ref, listed in objects.items():
        for obj in listed:
            with suppress(ValueError):
                parsed.by_resource[ref][ObjectKey.parse(obj)] = PARSERS[ref](obj)
    return parsed.snapshot()


def with_written(state: ClusterState, written: Sequence[Manifest]) -> ClusterState:
    """Return `state` with the ZoneClasses, Zones and RecordSets that are `written`."""
    kinds = (ZONE_CLASSES, ZONES, RECORD_SETS)
    new = parse_state({ref: [each for each in written if each["kind"] == ref.kind] for ref in kinds})
    return replace(
        state,
        zone_classes={**state.zone_classes, **new.zone_classes},
        zones={**state.zones, **new.zones},
        record_sets={**state.record_sets, **new.record_sets},
    )
