"""A restore of one zone selects what the zone needs, and nothing that another zone uses."""

from typing import Any

import pytest

from controllers.api.endpoint_group import ENDPOINT_MANAGER, MANAGED_BY_LABEL
from controllers.api.group import DNSSEC_LABEL, ZONE_CLASSES, ZONE_UNITS, ZONES
from controllers.api.zone import BlockCause
from dns_api.operations.backup.restore import _describe_differences
from dns_api.operations.backup.restore_scope import Scope, find_saved_zone, select_zone
from dns_api.operations.output.errors import CommandError
from tests.dns_api.operations.backup.backup_objects import KEY, objects
from tests.support.objects import manifest, record_set, zone, zone_class


def unit(name: str, *record_sets: str) -> dict[str, Any]:
    items = [{"recordSetNamespace": "n", "recordSetName": each, "name": each} for each in record_sets]
    return manifest("ZoneUnit", name, {"zone": {"ref": {"namespace": "n", "name": name}}, "recordSets": items})


def owned_by(name: str) -> list[dict[str, Any]]:
    ref = {"zoneRef": {"name": name}}
    return [
        manifest("UpdateKey", f"{name}-key", ref | {"secretRef": {"name": f"{name}-tsig"}}),
        manifest("Secret", f"{name}-tsig", {}),
        manifest("Secret", f"{name}-dnssec", {}, namespace="keys"),
        manifest("RecordSet", f"{name}-www", ref),
        manifest("ZoneHistory", name, {}),
        manifest("ZoneHistory", f"{name}.part-1", {}),
        manifest("HostedZone", name, {}),
        manifest("HostedZone", f"{name}-page", {"page": {"zone": name}}),
        manifest("RecordWithdrawal", f"{name}-claim", ref, uid=name),
        manifest("RecordWithdrawalWaiver", f"{name}-waiver", {"claimRef": {"uid": name}}),
    ]


def test_only_the_zones_own_objects_are_selected() -> None:
    signed = zone("a.test") | {"status": {"provider": {"data": {"dnssec": {"secret": "keys/zone-dnssec"}}}}}
    generated = [
        record_set("source", labels={MANAGED_BY_LABEL: ENDPOINT_MANAGER}),
        record_set("ds", labels={DNSSEC_LABEL: "ds"}) | {"spec": {"zoneRef": {"name": "zone"}, "type": "DS"}},
    ]
    units = [unit("zone", "zone-www", "source", "ds"), unit("other")]
    backup = objects(signed, zone("b.test", "other"), *owned_by("zone"), *owned_by("other"), *generated, *units)
    scope = select_zone(backup, objects(zone("b.test", "other"), unit("other"), unit("zone")), KEY)
    selected = {(ref.kind, key.name) for ref, found in scope.backup.items() for key in found}
    assert selected == {(each["kind"], each["metadata"]["name"]) for each in (signed, units[0], *owned_by("zone"))}
    assert [each["recordSetName"] for each in scope.backup[ZONE_UNITS][KEY]["spec"]["recordSets"]] == ["zone-www"]
    assert scope.live[ZONES] == {}


@pytest.mark.parametrize(
    ("other_class", "live_guard", "is_restored", "warns"),
    [
        ("another", 10, True, False),
        ("class", 10, False, True),
        ("class", 0, False, False),
        ("class", None, True, False),
    ],
)
def test_shared_class_is_only_created(other_class: str, live_guard: int | None, is_restored: bool, warns: bool) -> None:
    live_class = zone_class()
    if live_guard:
        live_class["spec"]["changeGuard"] = {"maxPercent": live_guard}
    live = objects(zone("a.test"), zone("b.test", "other", other_class), *([] if live_guard is None else [live_class]))
    scope = select_zone(objects(zone("a.test"), zone_class()), live, KEY)
    assert (bool(scope.backup[ZONE_CLASSES]), bool(scope.warnings)) == (is_restored, warns)


def test_zone_is_found_as_in_other_commands() -> None:
    twin, reverse = zone("a.test", "twin", namespace="m"), zone("2.0.192.in-addr.arpa", "reverse")
    backup = objects(zone("a.test"), twin, reverse)
    assert [find_saved_zone(backup, each).name for each in ("m/twin", "zone", "192.0.2.0/24")] == [
        "twin",
        "zone",
        "reverse",
    ]
    with pytest.raises(CommandError, match=r"several .*n/zone, m/twin"):
        find_saved_zone(backup, "A.test.")


@pytest.mark.parametrize(("cause", "warnings"), [(BlockCause.CHANGE_GUARD, 1), (BlockCause.FROZEN_NAMES, 0)])
def test_restore_warns_only_about_a_block_that_it_lifts(cause: BlockCause, warnings: int) -> None:
    backup = objects(manifest("Zone", "zone", {}) | {"status": {"blockedChange": {"cause": cause}}})
    assert len(list(_describe_differences(Scope(backup, objects())))) == warnings
