"""One holder per hostname, and the names of the zone's name servers."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.condition import ACCEPTED, ConditionType
from controllers.api.endpoint_group import OWNER_NAME_LABEL, OWNER_NAMESPACE_LABEL
from controllers.api.zone import ZoneStatus
from controllers.core.declaration.hostname import HostnameIndex, guess_endpoint_namespaces
from controllers.core.state.inputs import Namespaces
from controllers.core.state.name_servers import name_server_names
from dns_api.operations.change.predict.assumed_status import with_conditions
from tests.controllers.core import build
from tests.controllers.core.declaration.tenants import LABELS, SharedZone, grant

OK, CONFLICT = "Accepted", "RecordSetConflict"


@pytest.mark.parametrize(
    ("other", "reason"),
    [
        ("shop AAAA", CONFLICT),
        ("shop HTTPS", CONFLICT),
        ("shop SVCB", CONFLICT),
        ("_8443._https.shop HTTPS", CONFLICT),
        ("_8443._https.shop CNAME", CONFLICT),
        ("_dns.shop SVCB", CONFLICT),
        ("_acme-challenge.shop TXT", CONFLICT),
        ("_acme-challenge.shop CNAME", CONFLICT),
        ("_acme-challenge.shop NS", CONFLICT),
        ("_account._acme-challenge.shop TXT", CONFLICT),
        ("_validation-persist.shop TXT", CONFLICT),
        ("_validation-persist.shop CNAME", CONFLICT),
        ("_validation-persist.shop NS", CONFLICT),
        ("_validation-persist.api.shop TXT", OK),
        ("shop TXT", OK),
        ("shop MX", OK),
        ("key._domainkey.shop CNAME", OK),
        ("api.shop A", OK),
        ("_acme-challenge.api.shop TXT", OK),
    ],
)
def test_hostname_has_one_owner_among_granted_namespaces(other: str, reason: str) -> None:
    for first, second in (("a shop A", f"b {other}"), (f"b {other}", "a shop A")):
        zone = SharedZone()
        assert (zone.add(first), zone.add(second)) == (OK, reason)
    zone = SharedZone()
    assert (zone.add("a shop A"), zone.add(f"a {other}")) == (OK, OK)


def test_oldest_new_record_set_takes_the_hostname() -> None:
    zone = SharedZone()
    for text in ("b shop AAAA", "a shop A", "b shop HTTPS"):
        zone.declare(text)
    assert zone.published() == {"b shop AAAA", "b shop HTTPS"}
    assert "belongs to namespace b" in zone.result("a shop A").message


@pytest.mark.parametrize(
    ("wildcard", "challenge"),
    [("*.apps", "_acme-challenge.apps"), ("*", "_acme-challenge"), ("*", "_validation-persist")],
)
def test_challenge_belongs_to_the_wildcard_too(wildcard: str, challenge: str) -> None:
    zone = SharedZone()
    assert (zone.add(f"a {wildcard} A"), zone.add(f"b {challenge} TXT")) == (OK, CONFLICT)


def test_zone_owner_can_join_any_hostname_and_keeps_its_own() -> None:
    zone = SharedZone()
    joined = ("team _acme-challenge.shop TXT", "a shop A", "team shop HTTPS", "a shop AAAA")
    assert {zone.add(each) for each in joined} == {OK}
    assert {zone.result(each) for each in joined} == {ACCEPTED}
    assert (zone.add("team www A"), zone.add("a www AAAA")) == (OK, CONFLICT)


@pytest.mark.parametrize(
    ("pattern", "reason"),
    [(r"_acme-challenge\..*", OK), (r"_.*", CONFLICT), (r"(_acme-challenge\.)?shop", CONFLICT)],
)
def test_only_an_explicit_challenge_grant_makes_a_certificate_issuer(pattern: str, reason: str) -> None:
    for texts in (("a shop A", "c _acme-challenge.shop TXT"), ("c _acme-challenge.shop TXT", "a shop A")):
        zone = SharedZone(grant("a"), grant("c", pattern, "TXT"), grant("c", r"_acme-challenge\.other", "TXT"))
        assert [zone.add(each) for each in texts] == [OK, reason]


@pytest.mark.parametrize(
    ("pattern", "reason"), [(r"_validation-persist\..*", OK), (r"_acme-challenge\..*|_.*", CONFLICT)]
)
def test_lasting_proof_needs_a_grant_with_its_own_label(pattern: str, reason: str) -> None:
    zone = SharedZone(grant("a"), grant("c", pattern, "TXT"))
    assert (zone.add("a shop A"), zone.add("c _validation-persist.shop TXT")) == (OK, reason)


def test_lasting_proof_of_the_zone_owner_reserves_no_hostname() -> None:
    zone = SharedZone()
    assert (zone.add("team _validation-persist.shop TXT"), zone.add("a shop A")) == (OK, OK)


def test_older_challenge_of_an_issuer_goes_before_that_of_the_hostname_owner() -> None:
    zone = SharedZone(grant("a"), grant("c", r"_acme-challenge\..*", "TXT"))
    assert (zone.add("a shop A"), zone.add("team _acme-challenge.shop TXT")) == (OK, OK)
    assert (zone.add("c _acme-challenge.shop TXT"), zone.add("a _acme-challenge.shop TXT")) == (CONFLICT, CONFLICT)
    zone.delete("team _acme-challenge.shop TXT")
    assert zone.published() == {"a shop A", "c _acme-challenge.shop TXT"}


def test_owner_keeps_the_hostname_while_it_replaces_its_only_record() -> None:
    zone = SharedZone()
    assert (zone.add("a shop CNAME"), zone.add("b shop AAAA")) == (OK, CONFLICT)
    zone.delete("a shop CNAME")
    zone.declare("a shop A")
    assert zone.published() == {"a shop A"}


@pytest.mark.parametrize("holder", ["a", "team"])
@pytest.mark.parametrize(("replaced", "other"), [("*.shop", "shop"), ("shop", "*.shop")])
def test_challenge_does_not_take_a_hostname_during_a_replacement(holder: str, replaced: str, other: str) -> None:
    zone = SharedZone()
    assert (zone.add(f"{holder} {replaced} CNAME"), zone.add(f"b {other} A")) == (OK, OK)
    assert zone.add("b _acme-challenge.shop TXT") == CONFLICT
    zone.delete(f"{holder} {replaced} CNAME")
    zone.declare(f"{holder} {replaced} A")
    assert zone.published() == {f"{holder} {replaced} A", f"b {other} A"}


@pytest.mark.parametrize("waiting", ["b shop A", "b shop AAAA", "b _acme-challenge.shop TXT"])
@pytest.mark.parametrize("atomic", [True, False])
def test_source_keeps_its_hostname_while_its_new_type_is_blocked(waiting: str, atomic: bool) -> None:
    zone, generated = SharedZone(atomic=atomic), {OWNER_NAME_LABEL: "web"}
    assert (zone.add("a shop A", labels=generated), zone.add("b shop TXT"), zone.add(waiting)) == (OK, OK, CONFLICT)
    zone.declare("a shop CNAME", labels=generated)
    zone.delete("a shop A")
    assert zone.published() == {"a shop A", "b shop TXT"}
    zone.delete("a shop CNAME")
    zone.reconcile()
    zone.finish_deletions()
    assert zone.published() == {waiting, "b shop TXT"}


@pytest.mark.parametrize(("generated", "winner"), [("a shop A", "a shop A"), ("a shop CNAME", "b shop AAAA")])
def test_blocked_hand_written_replacement_leaves_one_tenant_on_the_hostname(generated: str, winner: str) -> None:
    zone, labels = SharedZone(), {generated: {OWNER_NAME_LABEL: "web"}}
    assert zone.add("a shop A", labels=labels.get("a shop A", {})) == OK
    assert (zone.add("b shop TXT"), zone.add("b shop AAAA")) == (OK, CONFLICT)
    zone.declare("a shop CNAME", labels=labels.get("a shop CNAME", {}))
    zone.delete("a shop A")
    assert zone.published() == {winner, "b shop TXT"}


@pytest.mark.parametrize("atomic", [True, False])
def test_hostname_passes_on_when_its_records_are_deleted(atomic: bool) -> None:
    zone = SharedZone(atomic=atomic)
    assert (zone.add("a shop A"), zone.add("b shop AAAA")) == (OK, CONFLICT)
    zone.delete("a shop A")
    assert zone.published() == ({"b shop AAAA"} if atomic else set())
    zone.finish_deletions()
    assert zone.published() == {"b shop AAAA"}


def publish_without_the_rule(zone: SharedZone, *texts: str) -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(HostnameIndex, "check", lambda *_: ACCEPTED)
        assert {zone.add(each) for each in texts} == {OK}


def test_published_records_stay_with_warnings_that_name_the_other_namespace() -> None:
    zone = SharedZone()
    publish_without_the_rule(zone, "a shop A", "b shop AAAA")
    assert zone.published() == {"a shop A", "b shop AAAA"}
    assert "Namespace b also has records" in zone.result("a shop A").message
    assert "belongs to namespace a" in zone.result("b shop AAAA").message
    assert str(zone.claims["b shop AAAA"].key) in str(zone.reconcile().zone_result)
    assert (zone.add("b shop HTTPS"), zone.add("a _acme-challenge.shop TXT")) == (CONFLICT, OK)
    zone.delete("b shop AAAA")
    assert (zone.result("a shop A"), zone.reconcile().zone_result) == (ACCEPTED, ACCEPTED)


def test_record_without_a_record_set_does_not_gain_seniority() -> None:
    zone = SharedZone()
    publish_without_the_rule(zone, "a shop A", "b shop AAAA")
    zone.declare("b shop HTTPS")
    del zone.claims["b shop AAAA"]
    assert zone.result("b shop HTTPS").reason == CONFLICT


def source(namespace: str) -> dict[str, Any]:
    return {"labels": {OWNER_NAMESPACE_LABEL: namespace}}


@pytest.mark.parametrize("shared", ["endpoints", "team"])
def test_endpoint_records_in_a_shared_namespace_belong_to_their_sources(shared: str) -> None:
    zone = with_name_servers(SharedZone(), "ns1.example.com")
    zone.overrides["namespaces"] = Namespaces(LABELS, endpoint=frozenset({shared}))
    assert zone.add(f"{shared} shop A", **source("a")) == OK
    assert zone.add(f"{shared} shop AAAA", **source("b")) == CONFLICT
    assert zone.add(f"{shared} ns1 A", **source("b")) == CONFLICT
    assert zone.add("a _acme-challenge.shop TXT") == OK
    assert guess_endpoint_namespaces(zone.claims.values(), ()) == {shared}, "new RecordSets are taken at their word"
    assert zone.add("b shop HTTPS", **source("a")) == CONFLICT, "the label is forged"
    assert zone.add("b blog A", **source("a")) == OK

    evaluated = [with_conditions(each, {ConditionType.ACCEPTED: ACCEPTED}) for each in zone.claims.values()]
    assert guess_endpoint_namespaces(evaluated, zone.units) == {shared}


def with_name_servers(zone: SharedZone, *names: str) -> SharedZone:
    zone.overrides["zone_class"] = build.zone_class(parameters={"nameServers": [{"name": name} for name in names]})
    return zone


@pytest.mark.parametrize(
    ("record", "reason"),
    [
        *((f"ns1.dns {kind}", CONFLICT) for kind in ("A", "AAAA", "CNAME", "TXT", "NS")),
        ("_acme-challenge.ns1.dns TXT", CONFLICT),
        ("_dns.ns1.dns SVCB", CONFLICT),
        ("dns NS", CONFLICT),
        ("dns DNAME", CONFLICT),
        ("@ DNAME", CONFLICT),
        ("@ A", CONFLICT),
        ("@ MX", OK),
        ("dns A", OK),
        ("other NS", OK),
        ("ns2 A", OK),
    ],
)
def test_name_servers_belong_to_the_zones_namespace(record: str, reason: str) -> None:
    servers = ("ns1.dns.example.com", "example.com", "ns2.example.net")
    assert with_name_servers(SharedZone(), *servers).add(f"a {record}") == reason
    assert with_name_servers(SharedZone(), *servers).add(f"team {record}") == OK


def test_record_that_predates_a_name_server_stays_with_a_warning() -> None:
    zone = SharedZone()
    assert zone.add("a ns1 A") == OK
    with_name_servers(zone, "ns1.example.com")
    assert zone.published() == {"a ns1 A"}
    assert "belongs to namespace team" in zone.result("a ns1 A").message
    assert "a/r0" in str(zone.reconcile().zone_result)


@pytest.mark.parametrize("declared", [None, "ns.example.com", ["ns.example.com"], [{"name": 1}]])
def test_name_servers_of_other_providers_come_from_the_status(declared: object) -> None:
    zone = replace(build.zone(), status=ZoneStatus(name_servers=("ns9.example.com", "ns.example.net")))
    assert name_server_names(zone, build.zone_class(parameters={"nameServers": declared})) == ("ns9",)
