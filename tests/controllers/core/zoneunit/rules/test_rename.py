"""Tests for replacing a Zone by another for the same domain, and for who may do so."""

from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest

from controllers.api.group import MOVE_TO
from controllers.api.zone import Zone
from controllers.core.state.authority import ZoneDirectory
from controllers.core.state.inputs import (
    ReplacementInputs,
    ReplacementZone,
)
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.rules.rename import find_replacement_zone
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import RecordType
from tests.controllers.core.build import (
    ZONE,
    deleting,
    inputs,
    provider,
    record_set,
    units,
    zone,
    zone_class,
)

NEW = ObjectKey("team", "new")
WWW = {"www": {RecordType.A}}
STORED = units(compose(inputs(record_set("www"))))
DELETED = record_set("www", metadata=deleting())
CONSENT = {"annotations": {MOVE_TO: "other/new"}}


def other_zone(namespace: str, metadata: dict[str, Any] | None = None, **spec: Any) -> Zone:
    built = zone(metadata, **spec)
    return replace(built, meta=replace(built.meta, namespace=namespace, name="new"))


@pytest.mark.parametrize(
    ("metadata", "replacement", "outcome"),
    [
        ({}, ReplacementZone(NEW, WWW, {}), "held"),
        ({}, ReplacementZone(NEW, {}, {"www": {RecordType.CNAME}}), "held"),
        ({}, ReplacementZone(NEW, {"www": {RecordType.TXT}}, {}), "deleted"),
        (CONSENT, ReplacementZone(NEW, {}, None), "deleted"),
        (deleting(**CONSENT), ReplacementZone(NEW, {}, None), "held"),
        (deleting(**CONSENT), ReplacementZone(NEW, {}, {}), "held"),
        (deleting(), ReplacementZone(NEW, {}, {}), "deleted"),
        (deleting(), ReplacementZone(NEW, {}, WWW), "held"),
        (deleting(), ReplacementZone(NEW, WWW, WWW), "switched"),
    ],
)
def test_record_stays_until_the_replacement_zone_has_it(
    metadata: dict[str, Any], replacement: ReplacementZone, outcome: str
) -> None:
    composed = compose(
        replace(inputs(DELETED, zone=zone(metadata), units=STORED), replacement=ReplacementInputs(zone=replacement))
    )
    is_deleted = composed.parts is not None and composed.parts[0].record_sets[0].deletion_requested
    outcomes = {"held": bool(composed.find_held()), "deleted": is_deleted, "switched": composed.delete_units}
    assert [name for name, happened in outcomes.items() if happened] == [outcome]
    assert composed.needs_finalizer == {DELETED.key}


def test_zone_does_not_switch_while_a_record_set_is_live() -> None:
    given = inputs(record_set("www"), zone=zone(deleting()), units=STORED)
    assert not compose(replace(given, replacement=ReplacementInputs(zone=ReplacementZone(NEW, WWW, WWW)))).delete_units


@pytest.mark.parametrize(
    ("other", "metadata", "is_supported", "is_found"),
    [
        (other_zone("team"), {}, True, True),
        (other_zone("team"), {}, False, False),
        (other_zone("team", deleting()), {}, True, False),
        (other_zone("team", provider={"name": "other.test", "version": "v1"}), {}, True, False),
        (other_zone("other"), {}, True, False),
        (other_zone("other"), CONSENT, True, True),
    ],
)
def test_replacement_zone_needs_the_same_namespace_or_consent(
    other: Zone, metadata: dict[str, Any], is_supported: bool, is_found: bool
) -> None:
    old = zone(metadata)
    informers: Any = SimpleNamespace(
        zones=SimpleNamespace(by_index=lambda *_: [old, other]),
        zone_units=SimpleNamespace(by_index=lambda *_: []),
        zone_classes=SimpleNamespace(get=lambda _: zone_class()),
    )
    given = inputs(zone=old, units=STORED, provider=provider(zoneUnit={"zoneReplacement": is_supported}))
    claims = [record_set("www"), record_set("stranger", "mail", namespace="stranger")]
    found = find_replacement_zone(informers, given, lambda _: claims)
    assert found == (ReplacementZone(other.key, {}, WWW) if is_found else None)


@pytest.mark.parametrize(
    ("metadata", "namespace", "is_admitted"),
    [
        (deleting(**CONSENT), "other", True),
        (deleting(**CONSENT), "thief", False),
        (deleting(), "other", False),
        (CONSENT, "other", False),
    ],
)
def test_domain_and_keys_pass_only_to_the_zone_that_the_owner_named(
    metadata: dict[str, Any], namespace: str, is_admitted: bool
) -> None:
    directory = ZoneDirectory(
        zones_at=lambda _: [],
        units_at=lambda key: STORED if key == "example.com" else [],
        zone={ZONE: zone(metadata)}.get,
        zone_class=lambda _: None,
        record_set=lambda _: None,
        namespace=lambda _: None,
    )
    authority = directory.evaluate(other_zone(namespace, CONSENT))
    assert authority.result.accepted is is_admitted
    assert (authority.moved_from and authority.moved_from.key) == (ZONE if is_admitted else None)
