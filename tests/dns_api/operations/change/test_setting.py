"""Parsing and planning of zone settings, without a server."""

from copy import deepcopy
from typing import Any

import pytest

from dns_api.cli.zone.settings_command import SettingFlags
from dns_api.operations.change.builder import head_from_parameters
from dns_api.operations.change.diff import format_rows
from dns_api.operations.change.rejection import explain_rejection
from dns_api.operations.change.setting import SETTINGS, ListMode, edit_spec, validate_hosted
from dns_api.operations.input.values import InputError
from dns_api.operations.read.apex import build_apex_records
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.registrar import build_delegation
from dns_api.operations.read.store import Record, find_owner
from dns_api.operations.zones.settings import HeaderChange, check_snapshot, plan_zone
from lib.kube.errors import Invalid, StatusCause
from lib.zonemodel.classless import classless_name, reverse_zones
from lib.zonemodel.name import Fqdn
from tests.support.objects import record_set, zone

DOMAIN = Fqdn("z.test")
ZONE = zone(DOMAIN, namespace="own") | {"status": {"nameServers": ["ns1.z.test"]}}
SPEC: dict[str, Any] = {
    "parameters": {
        "nameServers": [{"name": "ns1.z.test", "addresses": ["192.0.2.1"]}, {"name": "ns2.example.net"}],
        "transfer": {"allow": ["2001:DB8::1"]},
        "soa": {"mname": "ns1.z.test", "minimum": 60},
    },
    "changeGuard": {"maxPercent": 30, "minRecords": 5},
}
ADD, REMOVE, REPLACE = ListMode.ADD, ListMode.REMOVE, ListMode.REPLACE


def record(name: str, *addresses: str, namespace: str = "own", **metadata: Any) -> Record:
    manifest = record_set(name, *addresses, namespace=namespace, **metadata)
    return Record(manifest, DOMAIN, find_owner(manifest))


@pytest.mark.parametrize(
    ("name", "mode", "texts", "expected"),
    [
        ("name-server", REPLACE, "NS1.z.test.", "ns1.z.test=192.0.2.1"),
        ("name-server", REPLACE, "ns1.z.test=", "ns1.z.test"),
        ("name-server", ADD, "ns1.z.test=192.0.2.2,2001:DB8:0::2", "ns1.z.test=192.0.2.2,2001:db8::2 ns2.example.net"),
        ("name-server", REMOVE, "ns1.z.test", "ns2.example.net"),
        ("allow-transfer", ADD, "192.0.2.0/24 key:Xfr.", "2001:DB8::1 192.0.2.0/24 key:xfr"),
        ("allow-transfer", REMOVE, "2001:db8:0::1", "none"),
        ("allow-transfer", REPLACE, "none", "none"),
        ("notify", ADD, "[2001:db8::1]:5300", "[2001:db8::1]:5300"),
        ("notify", ADD, "192.0.2.1#Transfer.Example.", "192.0.2.1#transfer.example"),
        ("soa-contact", REPLACE, "Admin@Example.org", "admin.example.org"),
        ("soa-contact", REPLACE, "admin.example.org.", "admin.example.org"),
        ("soa-expire", ADD, "2w", "1209600"),
        ("soa-primary", REPLACE, "default", "the first name server"),
        ("negative-ttl", REPLACE, "0", "0"),
        ("negative-ttl", REPLACE, "default", "300"),
        ("change-guard", REPLACE, "100%", "100%"),
        ("change-guard", REPLACE, "on", "30%"),
        ("change-guard", REPLACE, "off", "off"),
        ("change-guard-min-records", REPLACE, "0", "0"),
        ("deletion-protection", REPLACE, "on", "on"),
    ],
)
def test_edit(name: str, mode: ListMode, texts: str, expected: str) -> None:
    original = deepcopy(SPEC)
    edited = edit_spec(original, {name: texts.split()}, mode)
    validate_hosted(edited)
    assert " ".join(SETTINGS[name].shown(edited)) == expected
    assert original == SPEC
    assert "minimum" not in edited["parameters"]["soa"]


@pytest.mark.parametrize(
    ("name", "mode", "texts", "error"),
    [
        ("name-server", REPLACE, "none", "at least one"),
        ("name-server", REMOVE, "ns1.z.test ns2.example.net", "at least one"),
        ("name-server", ADD, "192.0.2.1", "needs a name"),
        ("name-server", ADD, "a.test a.test=192.0.2.1", "conflicts"),
        ("name-server", ADD, "a.test=192.0.2", "IPv4 or IPv6"),
        ("allow-transfer", REPLACE, "192.0.2.1/24", "without host bits"),
        ("allow-transfer", REPLACE, "none 192.0.2.1", "conflicts"),
        ("notify", REMOVE, "192.0.2.1", "not in the list"),
        ("notify", ADD, "ns.example.net", "optional port"),
        ("soa-contact", REPLACE, "a.b@example.org", "cannot contain a dot"),
        ("soa-retry", REPLACE, "0", "1 or more"),
        ("soa-retry", REPLACE, "soon", "duration"),
        ("min-serial", REPLACE, "-1", "whole number"),
        ("change-guard", REPLACE, "0", "1 to 100"),
        ("deletion-protection", REPLACE, "yes", "on or off"),
    ],
)
def test_invalid_edit_names_the_setting(name: str, mode: ListMode, texts: str, error: str) -> None:
    with pytest.raises(InputError, match=error) as caught:
        validate_hosted(edit_spec(SPEC, {name: texts.split()}, mode))
    assert caught.value.field == name
    assert "spec." not in str(caught.value)


def test_guard_that_is_off_leaves_no_field_for_the_server_to_default() -> None:
    off = edit_spec(SPEC, {"change-guard": ["off"]})
    assert "changeGuard" not in off
    assert "changeGuard" not in edit_spec(off, {"change-guard-min-records": [""]})
    with pytest.raises(InputError, match="guard is off"):
        edit_spec(off, {"change-guard-min-records": ["3"]})


def test_soa_follows_a_removed_primary_unless_it_is_named() -> None:
    def primary(edits: dict[str, list[str]]) -> list[str]:
        return SETTINGS["soa-primary"].texts(edit_spec(SPEC, edits))

    assert primary({"name-server": ["ns2.example.net"]}) == []
    assert primary({"name-server": ["ns1.z.test"]}) == ["ns1.z.test"]
    assert primary({"name-server": ["ns2.example.net"], "soa-primary": ["ns1.z.test"]}) == ["ns1.z.test"]


def test_each_setting_has_a_flag() -> None:
    flags = {name.replace("_", "-") for name in SettingFlags.__dataclass_fields__}
    assert flags == SETTINGS.keys() - {"dnssec"}


def plan(server: str, *records: Record, is_requested: bool = True, subject: Any = ZONE) -> HeaderChange:
    new = edit_spec(SPEC, {"name-server": [server]}, ADD)
    readdressed = frozenset([server.partition("=")[0]] if "=" in server else [])
    return plan_zone(HeaderChange(StoredZone.parse(subject), is_requested), SPEC, new, records, readdressed)


def test_new_address_is_served_even_if_a_record_set_replaces_the_glue() -> None:
    assert format_rows(plan("ns1.z.test=192.0.2.2").rows) == [
        "- ns1.z.test 3600 A 192.0.2.1",
        "+ ns1.z.test 3600 A 192.0.2.2",
    ]
    effect = plan("ns1.z.test=192.0.2.2", record("ns1", "192.0.2.9"), record("www"))
    assert format_rows(effect.rows) == ["- ns1.z.test 60 A 192.0.2.9", "+ ns1.z.test 60 A 192.0.2.2"]
    assert [each.record.values for each in effect.changes] == [("192.0.2.2",)]
    assert plan("ns1.z.test=192.0.2.9", record("ns1", "192.0.2.9")).changes == []
    effect = plan("ns1.z.test=2001:db8::1", record("ns1", "192.0.2.9"))
    assert format_rows(effect.rows) == ["- ns1.z.test 60 A 192.0.2.9", "+ ns1.z.test 3600 AAAA 2001:db8::1"]


def test_record_sets_that_the_user_did_not_mean_are_kept() -> None:
    override = record("ns1", "192.0.2.9")
    assert plan("ns1.z.test", override) == HeaderChange(StoredZone.parse(ZONE), True, None, [], [], [])
    assert plan("ns1.z.test=192.0.2.2", override, is_requested=False).changes == []
    assert plan("ns3.z.test=2001:db8::1", record("ns3")).changes == []
    for foreign, manager in [
        (record("ns1", "192.0.2.9", namespace="shop"), "namespace shop"),
        (record("ns1", "192.0.2.9", labels={"kustomize.toolkit.fluxcd.io/name": "dns"}), "Flux"),
    ]:
        effect = plan("ns1.z.test=192.0.2.2", foreign)
        assert (format_rows(effect.rows), effect.changes) == ([], [])
        assert manager in effect.notes[0]


def test_invalid_class_can_be_repaired() -> None:
    invalid = edit_spec(SPEC, {"notify": ["192.0.2.999"]})
    assert plan_zone(HeaderChange(StoredZone.parse(ZONE), True), invalid, SPEC, [], frozenset()).rows == []


def test_name_server_that_would_break_the_zone_is_refused() -> None:
    for is_requested in (True, False):
        with pytest.raises(InputError, match="needs an address"):
            plan("ns3.z.test", is_requested=is_requested)
    unserved: dict[str, Any] = ZONE | {"status": {}}
    assert plan("ns3.z.test", is_requested=False, subject=unserved).header is None
    with pytest.raises(InputError, match="needs an address"):
        plan("ns3.z.test", subject=unserved)
    for name, kind in (("a.b", "CNAME"), ("b", "DNAME"), ("@", "DNAME")):
        redirect = Record({"metadata": {"name": "r"}, "spec": {"name": name, "type": kind}}, DOMAIN)
        with pytest.raises(InputError, match="cannot be a name server"):
            plan("a.b.z.test=192.0.2.3", redirect)


def test_settings_are_in_effect_once_every_live_server_has_them() -> None:
    header = head_from_parameters(SPEC["parameters"], DOMAIN)
    spec = {
        "soa": header.soa.dump(),
        "nameServers": [each.dump() for each in header.name_servers],
        "transfer": header.transfer.dump(),
    }
    reports = [{"name": "a", "observedGeneration": 2}, {"name": "old", "observedGeneration": 1}]
    reports.append({"name": "broken", "observedGeneration": 2, "message": "rejected"})
    snapshot = {"metadata": {"generation": 2}, "spec": spec, "status": {"servers": reports}}
    assert [check_snapshot(header, live, snapshot).reached for live in ([], ["a"], ["a", "old"], ["broken"])] == [
        True,
        True,
        False,
        False,
    ]
    assert not check_snapshot(header, [], snapshot | {"status": {}}).reached
    assert check_snapshot(header, [], None).terminal
    edits = {"soa-retry": ["1"], "name-server": ["a.test"], "allow-transfer": [], "notify": ["::1"]}
    for name, values in edits.items():
        wanted = head_from_parameters(edit_spec(SPEC, {name: values})["parameters"], DOMAIN)
        assert not check_snapshot(wanted, [], snapshot).reached


def test_registrar_gets_the_glue_that_is_served_and_the_ds_record() -> None:
    signed = ZONE | {"status": {"provider": {"data": {"dnssec": {"ds": ["1 13 2 AB"]}}}}}
    header = head_from_parameters(SPEC["parameters"], DOMAIN)
    for records, address in (([], "192.0.2.1"), ([record("ns1", "10.0.0.1"), record("www")], "10.0.0.1")):
        found = build_delegation(
            StoredZone.parse(signed), build_apex_records(StoredZone.parse(signed), header, 1, records), records
        )
        assert found is not None
        assert [" ".join(each) for each in found.records] == [
            "z.test NS ns1.z.test.",
            "z.test NS ns2.example.net.",
            f"ns1.z.test A {address}",
            "z.test DS 1 13 2 AB",
        ]
        assert ("cannot reach" in str(found.notes)) == bool(records)
    assert build_delegation(StoredZone.parse(ZONE), [], []) is None


@pytest.mark.parametrize(
    ("spec", "reach", "has_instructions"),
    [
        ({}, "PrivateNetwork", True),
        ({"reachableFrom": "PrivateNetwork"}, "PrivateNetwork", False),
        ({"include": {"name": "public"}}, "PrivateNetwork", False),
        ({"include": {"name": "public"}, "reachableFrom": "Internet"}, "Internet", True),
    ],
)
def test_zone_that_is_private_on_purpose_is_not_sent_to_the_registrar(
    spec: dict[str, object], reach: str, has_instructions: bool
) -> None:
    zone = StoredZone.parse(ZONE | {"spec": ZONE["spec"] | spec, "status": {"reachableFrom": reach}})
    apex = build_apex_records(zone, head_from_parameters(SPEC["parameters"], DOMAIN), 1, [])
    assert (build_delegation(zone, apex, []) is not None) == has_instructions


@pytest.mark.parametrize(
    ("text", "zones"),
    [
        ("10.1.4.0/22", [f"{octet}.1.10.in-addr.arpa" for octet in (4, 5, 6, 7)]),
        ("10.1.0.0/16", ["1.10.in-addr.arpa"]),
        ("203.0.113.131/25", ["128/25.113.0.203.in-addr.arpa"]),
        ("203.0.113.1/32", ["1.113.0.203.in-addr.arpa"]),
        ("2001:db8::/31", ["8.b.d.0.1.0.0.2.ip6.arpa", "9.b.d.0.1.0.0.2.ip6.arpa"]),
        ("203.0.113.1", []),
        ("128/25.113.0.203.in-addr.arpa", []),
    ],
)
def test_reverse_zones_cover_a_network(text: str, zones: list[str]) -> None:
    assert reverse_zones(text) == zones


@pytest.mark.parametrize(
    ("label", "first", "last"),
    [("128/25", 128, 255), ("64-26", 64, 127), ("128-255", 128, 255), ("0-31", 0, 31), ("0/31", 0, 1), ("5-9", 5, 9)],
)
def test_classless_zone_has_only_its_addresses(label: str, first: int, last: int) -> None:
    domain = f"{label}.2.0.192.in-addr.arpa"
    assert [octet for octet in range(256) if classless_name(f"192.0.2.{octet}", domain)] == [*range(first, last + 1)]
    assert classless_name(f"192.0.2.{first}", domain) == f"{first}.{domain}"
    assert classless_name(f"192.0.3.{first}", domain) is None


@pytest.mark.parametrize(
    ("owner", "kind", "path", "field", "expected"),
    [
        ("@", "CNAME", "spec.name", "name", "ALIAS"),
        ("@", "DS", "spec.name", "name", "registrar"),
        ("*", "NS", "spec.name", "name", 'the name "x" is not allowed; use y'),
        ("@", "NS", "spec.ns.nameServers[0]", "values", 'the value "x" is not allowed; use y'),
        ("@", "A", "spec.options.proxied", "", "spec.options.proxied: found"),
    ],
)
def test_rejection_is_explained(owner: str, kind: str, path: str, field: str, expected: str) -> None:
    error = Invalid("invalid", code=422, causes=(StatusCause(path, "", 'Invalid value: found "x", expected y'),))
    explained = explain_rejection(error, Record({"spec": {"name": owner, "type": kind}}, DOMAIN))
    assert explained.field == field
    assert expected in str(explained).replace("Invalid value: ", "")
