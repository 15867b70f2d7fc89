"""Tests for the rules that decide whether a provider acts on a ZoneUnit or a ZoneClass."""

from dataclasses import replace
from typing import Any
from unittest.mock import Mock

import pytest

from controllers.api.condition import Reason, condition_false
from controllers.api.group import ZONE_UNITS
from controllers.api.zone_unit import parse_zone_unit
from controllers.core.providercontract.conversion_queue import CONVERSION_PENDING
from controllers.providers.hosted.config import BINDING
from controllers.providers.shared.context import CATALOG_INDEX, SharedInformers
from controllers.providers.shared.view import (
    ZoneUnitPhase,
    ZoneUnitView,
    determine_phase,
    evaluate_unit_class,
    get_stored_class,
)
from controllers.providers.shared.zoneclass_rules import zone_class_patches
from lib.kube.informer import Informer
from tests.controllers.apps.caches import store
from tests.controllers.providers.hosted.builders import KEY, NOW, unit, zone_class

FOREIGN_CLASS = zone_class(controllerName="other.example/controller")
FOREIGN_PROVIDER = {"provider": {"name": "other.example", "version": "v1alpha1"}}


def view(**changes: Any) -> ZoneUnitView:
    return replace(ZoneUnitView(key=KEY, parts=(unit(),), zone_class=zone_class(), provider=None), **changes)


@pytest.mark.parametrize(
    ("changes", "phase"),
    [
        ({}, ZoneUnitPhase.SYNC),
        ({"parts": ()}, ZoneUnitPhase.IGNORE),
        ({"parts": (unit(controller="other.example/controller"),)}, ZoneUnitPhase.IGNORE),
        # The Go dns-api records no controller, so the ZoneClass decides, or else the provider.
        ({"parts": (unit(controller=None),)}, ZoneUnitPhase.SYNC),
        ({"parts": (unit(controller=None),), "zone_class": FOREIGN_CLASS}, ZoneUnitPhase.IGNORE),
        ({"parts": (unit(controller=None, spec=FOREIGN_PROVIDER),), "zone_class": None}, ZoneUnitPhase.IGNORE),
        ({"parts": (unit(spec=FOREIGN_PROVIDER),)}, ZoneUnitPhase.SYNC),
        ({"parts": (unit(spec=FOREIGN_PROVIDER, deletionTimestamp=NOW),)}, ZoneUnitPhase.IGNORE),
        ({"parts": (unit(part=1),)}, ZoneUnitPhase.WAIT),
        ({"parts": (unit(spec={"parts": [1]}),)}, ZoneUnitPhase.WAIT),
        ({"parts": (unit(spec={"parts": [1]}), unit(part=1))}, ZoneUnitPhase.SYNC),
        ({"stored_class": CONVERSION_PENDING}, ZoneUnitPhase.WAIT),
    ],
)
def test_only_a_complete_zone_of_this_controller_is_synced(changes: dict[str, Any], phase: ZoneUnitPhase) -> None:
    assert determine_phase(view(**changes), BINDING) is phase


def test_main_part_is_part_0() -> None:
    assert [view(parts=parts).main for parts in ((), (unit(part=1),), (unit(), unit(part=1)))] == [None, None, unit()]


def test_class_of_another_controller_is_not_converted() -> None:
    context = Mock(binding=BINDING)
    assert get_stored_class(context, FOREIGN_CLASS) is None
    assert get_stored_class(context, zone_class()) is context.stored_classes.get.return_value


@pytest.mark.parametrize(
    ("of_class", "of_zone"),
    [(Reason.INVALID_PROVIDER, Reason.INVALID_PROVIDER), (Reason.INVALID_IDENTITY_REF, Reason.ZONE_CLASS_NOT_ACCEPTED)],
)
def test_only_some_reasons_of_a_class_are_copied_to_its_zones(of_class: Reason, of_zone: Reason) -> None:
    rejected = view(stored_class=condition_false(of_class, "No."))
    assert evaluate_unit_class(rejected, unit(), BINDING, Mock()).condition.reason == of_zone


@pytest.mark.parametrize(("deleted", "patches"), [(None, 1), (NOW, 0)])
def test_terminating_class_gets_no_status(deleted: str | None, patches: int) -> None:
    found = zone_class()
    context = Mock(binding=BINDING, now_rfc3339=lambda: NOW)
    context.informers.zone_classes.get.return_value = replace(
        found, meta=replace(found.meta, deletion_timestamp=deleted)
    )
    context.stored_classes.get.return_value = condition_false(Reason.INVALID_PROVIDER, "No.")
    assert len(zone_class_patches(context, found.key, Mock())) == patches


def test_only_the_main_part_of_a_catalog_zone_is_indexed_as_a_catalog() -> None:
    units = Informer(Mock(), ZONE_UNITS, parse_zone_unit)
    SharedInformers(Mock(), Mock(), units).register_indexes()
    spec = unit().spec.dump()
    catalog = spec | {"zone": spec["zone"] | {"catalog": True}}
    for name, each in {"ordinary": spec, "main": catalog, "other-part": catalog | {"part": 1}}.items():
        store(units, name, {"spec": each})
    assert [key.name for key in units.keys_by_index(CATALOG_INDEX, zone_class().key.namespace)] == ["main"]
