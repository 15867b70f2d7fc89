"""Health checks, weights and routing policies in the record commands, the console's form, verify and import."""

from pathlib import Path
from typing import Any

import pytest

from dns_api.cli.console.routing import read_routing_form, routing_form
from dns_api.operations.history.entries import format_content
from dns_api.operations.input.routing import NO_EDIT, RoutingEdit, edit_routing, format_health, possible_answers
from dns_api.operations.input.values import InputError
from lib.zonemodel.records import RecordType
from tests.dns_api.operations.record_editing import WWW, editor, lines
from tests.dns_api.operations.zone_files import import_files

ONE, TWO, BACKUP = "192.0.2.1", "192.0.2.2", "203.0.113.1"
ROUTING: dict[str, Any] = {
    "healthCheck": {"protocol": "HTTP", "port": 8080},
    "backup": [BACKUP],
    "weighted": [{"id": "blue", "weight": 80, "value": ONE}, {"id": TWO, "weight": 20, "value": TWO}],
}


def spec(*addresses: str, routing: dict[str, Any] = ROUTING) -> dict[str, Any]:
    return {"type": "A", "a": {"addresses": list(addresses)}, "options": {"routing": routing}}


def edited(edit: RoutingEdit, *addresses: str) -> dict[str, Any]:
    return edit_routing(RecordType.A, spec(ONE, TWO), spec(*addresses or (ONE, TWO)), edit)


def test_a_new_record_shows_its_routing() -> None:
    edit = RoutingEdit("http://:8080", [BACKUP], [f"blue={ONE}=80", f"{TWO}=20"])
    changes = editor().set(WWW, RecordType.A, [ONE, TWO], 30, edit)
    assert changes[0].record.manifest["spec"]["options"] == {"routing": ROUTING}
    assert lines(changes) == [
        f"+ www 30 A blue: {ONE} (weight 80, 80%)",
        f"+ www 30 A {TWO} (weight 20, 20%)",
        "+ www 30 A health-check http://:8080",
        f"+ www 30 A backup {BACKUP}",
    ]


def test_history_shows_routing_and_options_in_words() -> None:
    content = spec(ONE, TWO, routing={"weighted": [{"id": each, "weight": 2, "value": each} for each in (ONE, TWO)]})
    content["options"]["cached"] = True
    assert format_content("A", content | {"ttl": 30}) == [
        f"30 {ONE} (weight 2, 50%)",
        f"30 {TWO} (weight 2, 50%)",
        "30 option cached true",
    ]


def test_expected_statuses_pass_through_the_flag_and_the_form() -> None:
    routing = edited(RoutingEdit("https:///login status=200,401"))
    assert routing["healthCheck"] == {"protocol": "HTTPS", "path": "/login", "expectedStatuses": [200, 401]}
    form = routing_form(spec(ONE, TWO, routing=routing))
    assert edited(read_routing_form(form | {"key": "www"})) == routing


def test_edits_change_only_what_they_name() -> None:
    assert edited(NO_EDIT) == ROUTING
    assert edited(NO_EDIT, TWO)["weighted"] == ROUTING["weighted"][1:]
    for weight in ("blue=0", f"{ONE}=0"):
        assert edited(RoutingEdit(weights=[weight]))["weighted"][0] == {"id": "blue", "weight": 0, "value": ONE}
    assert edited(RoutingEdit("off")).keys() == {"weighted"}
    assert edited(RoutingEdit(backup=["off"], weights=["off"])).keys() == {"healthCheck"}
    assert edited(RoutingEdit(replacement="off")) == {}


def test_a_member_can_get_other_values() -> None:
    both = edited(RoutingEdit(weights=[f"blue={ONE},{TWO}=70"]))["weighted"][0]
    assert both == {"id": "blue", "weight": 70, "values": [ONE, TWO]}


def test_a_member_without_values_outlasts_the_removal_of_one() -> None:
    routing = {"latency": [{"id": "eu", "region": "eu-west-1"}]}
    before, after = spec(ONE, TWO, routing=routing), spec(ONE, routing=routing)
    assert edit_routing(RecordType.A, before, after, NO_EDIT) == routing


@pytest.mark.parametrize(("weights", "expected"), [((0, 1), [{TWO}, {TWO}]), ((0, 0), [{ONE, TWO}, {ONE}, {TWO}])])
def test_verify_expects_a_drained_member_only_if_all_are(weights: tuple[int, int], expected: list[set[str]]) -> None:
    members = [member | {"weight": weight} for member, weight in zip(ROUTING["weighted"], weights, strict=True)]
    assert possible_answers(spec(ONE, TWO, routing={"weighted": members}), None) == expected


@pytest.mark.parametrize(
    ("edit", "addresses", "message"),
    [
        (NO_EDIT, (ONE, TWO, "192.0.2.3"), "^192.0.2.3 has no weight; give each value a weight"),
        (RoutingEdit(weights=[f"{ONE}=1", f"{TWO}=1"]), (ONE,), f"^{TWO} has a weight but is not one of the values"),
        (RoutingEdit("www"), (), "invalid health check"),
        (RoutingEdit(backup=["::1"]), (), "IPv4 address"),
        (RoutingEdit(weights=[ONE]), (), "VALUE=WEIGHT"),
        (RoutingEdit(weights=["=5"]), (), "VALUE=WEIGHT"),
        (RoutingEdit(weights=["blue=-5"]), (), "VALUE=WEIGHT"),
        (RoutingEdit(replacement="weighted: 1"), (), "YAML mapping"),
    ],
)
def test_invalid_edits(edit: RoutingEdit, addresses: tuple[str, ...], message: str) -> None:
    with pytest.raises(InputError, match=message) as raised:
        edited(edit, *addresses)
    typed = {"health_check": edit.health_check, "backup": edit.backup, "routing": edit.replacement}
    assert raised.value.field == next(filter(typed.get, typed), "weights")


@pytest.mark.parametrize("routing", [ROUTING, {"latency": [{"id": "eu", "region": "eu-west-1"}]}, {}])
def test_the_form_round_trips(routing: dict[str, Any]) -> None:
    form = routing_form(spec(ONE, TWO, routing=routing)) | {"key": "team/www"}
    assert edited(read_routing_form(form)) == routing


def test_verify_expects_a_member_or_all_served_values() -> None:
    assert possible_answers(spec(ONE, TWO), None) == [{ONE, TWO}, {ONE}, {TWO}]
    health = [{"value": ONE, "state": "Unhealthy", "served": False, "message": "timed out"}]
    data = {"health": [*health, {"value": TWO, "state": "Healthy", "served": True}]}
    assert set(possible_answers(spec(ONE, TWO), data)) == {frozenset({TWO})}
    assert list(format_health({"status": {"provider": {"data": data}}})) == [
        f"{ONE} is unhealthy (timed out) and not served"
    ]


def route53_set(name: str, identifier: str, address: str, **more: Any) -> dict[str, Any]:
    common = {"Name": f"{name}.t.example.", "Type": "A", "SetIdentifier": identifier}
    return {**common, "TTL": 60, "ResourceRecords": [{"Value": address}], **more}


@pytest.mark.parametrize(
    ("provider", "names"), [("route53", {"www", "app"}), ("hosted", {"www"}), ("cloudflare", set())]
)
def test_route_53_policies_are_imported_where_they_work(tmp_path: Path, provider: str, names: set[str]) -> None:
    sets = [
        route53_set("www", "blue", ONE, Weight=80),
        route53_set("www", "green", TWO, Weight=20),
        route53_set("app", "main", ONE, Failover="PRIMARY", HealthCheckId="abc"),
        route53_set("app", "spare", TWO, Failover="SECONDARY", TTL=300),
        route53_set("near", "a", ONE, GeoProximityLocation={"AWSRegion": "us-east-1"}),
    ]
    found = import_files(tmp_path, {"zone.json": {"ResourceRecordSets": sets}}, "--origin=t.example", provider=provider)
    routing = {str(each.name): each.manifest["spec"]["options"]["routing"] for each in found.records}
    assert routing.keys() == names
    assert found.report.count(" A: unsupported routing policy") == 3 - len(names)
    if "app" in names:
        assert routing["app"]["failover"] == [
            {"id": "main", "role": "Primary", "healthCheckID": "abc", "values": [ONE]},
            {"id": "spare", "role": "Secondary", "values": [TWO], "ttl": 300},
        ]


def test_octodns_pools_and_locations(tmp_path: Path) -> None:
    text = f"""
www:
  type: A
  value: 192.0.2.9
  octodns: {{healthcheck: {{protocol: TCP, port: 25}}}}
  dynamic:
    pools:
      main: {{fallback: spare, values: [{{value: {ONE}, weight: 4}}, {{value: {TWO}}}]}}
      spare: {{values: [{{value: {BACKUP}}}]}}
    rules: [{{pool: main}}]
geo: {{type: A, value: {ONE}, geo: {{EU: [{TWO}], NA-US-CA: [{BACKUP}]}}}}
"""
    found = import_files(tmp_path, {"t.example.yaml": text}, provider="route53")
    routing = {str(each.name): each.manifest["spec"]["options"]["routing"] for each in found.records}
    assert routing["www"] == {
        "weighted": [{"id": ONE, "value": ONE, "weight": 4}, {"id": TWO, "value": TWO, "weight": 1}],
        "backup": [BACKUP],
        "healthCheck": {"protocol": "TCP", "port": 25},
    }
    assert routing["geo"]["geolocation"] == [
        {"id": "default", "country": "*", "values": [ONE]},
        {"id": "EU", "continent": "EU", "values": [TWO]},
        {"id": "NA-US-CA", "country": "US", "subdivision": "CA", "values": [BACKUP]},
    ]
