"""Import, rollback and aliases meet included and routed records."""

from typing import Any, cast
from unittest.mock import AsyncMock, Mock

import pytest
import typer

from controllers.api.derived import INCLUDED
from controllers.api.endpoint_group import MANAGED_BY_LABEL
from controllers.api.group import ZONES
from controllers.api.include import INCLUDE_MANAGER, INCLUDED_FROM_ANNOTATION
from controllers.core.history.observer import _find_source
from dns_api.cli.zone.import_command import TargetFlags
from dns_api.operations.change.diff import compare_changes
from dns_api.operations.history.planner import Planner
from dns_api.operations.history.reading import History
from dns_api.operations.history.targets import Target
from dns_api.operations.imports.convergence import Convergence, plan_records
from dns_api.operations.imports.importer import ZoneImport
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import Record, find_owner
from dns_api.operations.records.editor import ZoneEditor
from dns_api.operations.zones.deletion import Deletion, propose_deletion
from dns_api.operations.zones.lifecycle import find_zone
from lib.kube.errors import NotFound
from lib.kube.objects import ObjectKey, ObjectMeta
from lib.zonemodel.name import Fqdn, OwnerName
from tests.support.objects import record_set, zone

DOMAIN = Fqdn("a.test")
ZONE = zone(DOMAIN, namespace="n")
COPY: dict[str, Any] = {
    "labels": {MANAGED_BY_LABEL: INCLUDE_MANAGER},
    "annotations": {INCLUDED_FROM_ANNOTATION: "public"},
}
WEIGHTS = {"routing": {"weighted": [{"id": "a", "weight": 1, "value": "192.0.2.1"}]}}
CHECK = {"routing": {"healthCheck": {"protocol": "HTTP"}}}
ALIAS = {"alias": {"dnsName": "lb.example.net"}}
BODIES = {"A": {"addresses": ["192.0.2.1"]}, "AAAA": {"addresses": ["2001:db8::1"]}, "TXT": {"values": ["text"]}}


def www(kind: str = "A", metadata: dict[str, Any] | None = None, **spec: Any) -> dict[str, Any]:
    found = record_set(kind.lower(), owner="www", namespace="n", **(metadata or {}))
    fields = found["spec"] | {"type": kind, "a": None} | {kind.lower(): BODIES[kind]} | spec
    return found | {"spec": {name: value for name, value in fields.items() if value is not None}}


def editor(*existing: dict[str, Any]) -> ZoneEditor:
    return ZoneEditor(StoredZone.parse(ZONE), [Record(each, DOMAIN, find_owner(each)) for each in existing], "n")


def plan_import(existing: ZoneEditor, *record_sets: dict[str, Any]) -> Convergence:
    source = ZoneImport(DOMAIN, (), tuple(record_sets), Mock(), (), (), (), over_limit=0, gap="")
    return plan_records(source, existing, prune=True)


def test_import_keeps_the_records_that_its_override_would_hide() -> None:
    included = editor(www("A", COPY, options=WEIGHTS), www("AAAA", COPY), www("TXT", COPY))
    assert plan_import(included, www(), www("AAAA"), www("TXT")).changes == []
    plan = plan_import(included, www(a={"addresses": ["10.0.0.1"]}), www("AAAA"), www("TXT"))
    written = [(each.record.type, each.record.routing_lines) for each in plan.changes]
    assert written == [("A", ()), ("AAAA", ())]


def test_import_keeps_a_health_check_unless_it_brings_an_alias() -> None:
    checked = editor(www(options=CHECK))
    (change,) = plan_import(checked, www(ttl=5)).changes
    assert change.record.manifest["spec"]["options"] == CHECK
    plan = plan_import(checked, www(a=None, options=ALIAS))
    assert (plan.changes, len(plan.skipped)) == ([], 1)


@pytest.mark.parametrize("options", [WEIGHTS, CHECK])
def test_alias_replaces_the_routing_of_the_values(options: dict[str, Any]) -> None:
    changes = editor(www(options=options)).set_alias(OwnerName("www"), "lb.example.net.")
    assert [list(each.record.manifest["spec"]["options"]) for each in changes] == [["alias"], ["alias"]]


def test_history_names_the_included_zone_so_that_a_rollback_skips_its_copies() -> None:
    assert _find_source(ObjectMeta.parse(www("A", COPY)), INCLUDED) == "Zone n/public"


@pytest.mark.parametrize(("metadata", "steps"), [(COPY, 1), ({}, 0)])
def test_rollback_restores_an_override(metadata: dict[str, Any], steps: int) -> None:
    holder, item = ObjectKey("n", "a"), Mock(type="A", deletion_requested=False, is_held_deletion=False)
    item.name = "www"
    records = {holder: Record(www("A", metadata), DOMAIN)}
    planner = Planner(StoredZone.parse(ZONE), records, History([], 1, {holder: item}, True), 1, {})
    planner.restore(ObjectKey("n", "override"), Target({"name": "www", "type": "A", "ttl": 60, "a": BODIES["A"]}))
    assert len(planner.finish()) == steps


@pytest.mark.parametrize(("zone_name", "replaced"), [("zone", ["60 192.0.2.1"]), ("other", [])])
def test_rollback_shows_the_copy_that_its_override_replaces(zone_name: str, replaced: list[str]) -> None:
    records = {ObjectKey("n", "a"): Record(www("A", COPY, ttl=60, zoneRef={"name": zone_name}), DOMAIN)}
    planner = Planner(StoredZone.parse(ZONE), records, History([], 1, {}, True), 1, {})
    planner.restore(
        ObjectKey("n", "override"), Target({"name": "www", "type": "A", "ttl": 60, "a": {"addresses": ["10.0.0.1"]}})
    )
    (row,) = compare_changes(planner.finish())
    assert (list(row.old), list(row.new)) == (replaced, ["60 10.0.0.1"])


@pytest.mark.parametrize(
    ("name", "group", "found"), [(None, "in", "inside"), (None, "new", None), ("zone", "in", "zone")]
)
async def test_server_group_selects_the_view_of_an_import(name: str | None, group: str, found: str | None) -> None:
    inside = zone(DOMAIN, "inside") | {"status": {"provider": {"data": {"serverGroup": "in"}}}}
    client = Mock(list=AsyncMock(return_value=Mock(items=[ZONE, inside])))
    result = await find_zone(cast("Any", client), DOMAIN, "n", name, group)
    assert (result.meta.name if result else None) == found


@pytest.mark.parametrize(
    ("other", "subject", "warnings"),
    [
        ({"domainName": "b.test"}, "zone a.test", 0),
        ({}, "zone a.test (n/zone)", 0),
        ({"include": {"name": "zone"}}, "zone a.test (n/zone)", 1),
    ],
)
async def test_deletion_names_the_view_and_those_that_include_it(
    other: dict[str, Any], subject: str, warnings: int
) -> None:
    view = zone(DOMAIN, "inside", namespace="n")
    view["spec"] |= other
    client = Mock(list=AsyncMock(side_effect=lambda ref, **_: Mock(items=[ZONE, view] if ref == ZONES else [])))
    client.create, client.get = AsyncMock(), AsyncMock(side_effect=NotFound("no class", code=404))
    client.get_raw = AsyncMock(return_value={})
    proposal = await propose_deletion(cast("Any", client), StoredZone.parse(ZONE), [])
    (deletion,) = proposal.steps_of(Deletion)
    assert (deletion.subject, len(proposal.warnings)) == (subject, warnings)


def test_server_group_of_an_import_is_never_ignored() -> None:
    TargetFlags(server_group="in").check_server_group(applies=True)
    TargetFlags(server_group="in", zone_class="new", with_zone_class=True).check_server_group(applies=True)
    with pytest.raises(typer.BadParameter, match="requires --apply"):
        TargetFlags(server_group="in").check_server_group(applies=False)
    with pytest.raises(typer.BadParameter, match="--zone-class"):
        TargetFlags(server_group="in", zone_class="old").check_server_group(applies=True)
