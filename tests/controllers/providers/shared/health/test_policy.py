"""Validation of `options.routing`, and the values and members that a health state selects."""

from typing import Any

import pytest

from controllers.api.routing import (
    Policy,
    WeightedRouting,
    build_policy,
    format_health_check,
    parse_health_check,
    parse_routing,
)
from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.hosted.zoneunit.snapshot import build_desired
from controllers.providers.hosted.zoneunit.withdrawal import PublishedZone
from controllers.providers.shared.health.answer import apply_selection
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType
from tests.controllers.providers.shared.health.fake import CHECK

ONE, TWO, THREE, BACKUP = "192.0.2.1", "192.0.2.2", "192.0.2.3", "203.0.113.1"
DOMAIN = Fqdn("z.test")
MANY = [f"192.0.2.{each}" for each in range(33)]


def item(*values: str, kind: str = "A", name: str = "www", **routing: Any) -> UnitRecordSet:
    bodies = {"CNAME": {"target": "".join(values)}, "TXT": {"values": values}}
    body = {kind.lower(): bodies.get(kind, {"addresses": values})} if values else {}
    common = {"recordSetNamespace": "team", "recordSetName": name, "observedGeneration": 1, "name": name, "ttl": 60}
    return UnitRecordSet.model_validate({**common, "type": kind, **body, "options": {"routing": routing}})


def policy_of(source: UnitRecordSet) -> Policy:
    return build_policy(source.type, source, parse_routing(WeightedRouting, (source.options or {})["routing"]))


def member(value: str | None, weight: int = 1, **more: Any) -> dict[str, Any]:
    return {"id": value or "all", "value": value, "weight": weight, **more}


@pytest.mark.parametrize(
    ("source", "error"),
    [
        (item("x", kind="TXT"), "requires type A, AAAA or CNAME"),
        (item(healthCheck=CHECK), "cannot be used with an alias"),
        (item(ONE, latency=[]), "latency: is not supported"),
        (item(ONE, backup=[TWO]), "backup: requires healthCheck"),
        (item(ONE, healthCheck=CHECK, backup=["2001:db8::1"]), "must be an IPv4 address"),
        (item("::1", kind="AAAA", healthCheck=CHECK, backup=["fe80::1%eth0"]), "must be an IPv6 address"),
        (item("2001:db8::1", kind="AAAA", healthCheck=CHECK, backup=["2001:DB8:0::1"]), "is already one of"),
        (item(ONE, healthCheck=CHECK, backup=[TWO, TWO]), "twice"),
        (item("a.test", kind="CNAME", healthCheck=CHECK, backup=["B.test."]), "backup: must"),
        (item(*MANY, healthCheck=CHECK), "at most 32 values"),
        (item(ONE, healthCheck={"protocol": "TCP"}), "port: is required"),
        (item(ONE, healthCheck={"protocol": "TCP", "port": 1, "path": "/"}), "require HTTP"),
        (item(ONE, healthCheck={"protocol": "TCP", "port": 1, "host": "a"}), "require HTTP"),
        (item(ONE, healthCheck=CHECK | {"path": "/a\n"}), "healthCheck.path"),
        (item(ONE, healthCheck=CHECK | {"host": "a\n"}), "healthCheck.host"),
        (item(ONE, TWO, weighted=[member(ONE)]), f"no member has the value {TWO}"),
        (item(ONE, weighted=[member(ONE), member(TWO)]), "must also be listed in spec.a.addresses"),
        (item(ONE, weighted=[member(ONE), member(ONE)]), "its own id"),
        (item(ONE, weighted=[member(ONE, 256)]), r"weighted\[0\].weight"),
        (item(ONE, weighted=[member(ONE, values=[ONE])]), "both value and values"),
        (item(*MANY, weighted=[member(None)]), "at most 32 values"),
        (item("a.test", kind="CNAME", weighted=[member(None, values=["a.test", "b.test"])]), "one target"),
    ],
)
def test_invalid_routing(source: UnitRecordSet, error: str) -> None:
    with pytest.raises(ValueError, match=f"^options.routing.*{error}"):
        policy_of(source)


@pytest.mark.parametrize(
    ("unhealthy", "body", "weights"),
    [
        ((), [ONE, TWO], [80, 20]),
        ((ONE,), [TWO], []),
        ((ONE, TWO), [BACKUP], []),
        ((ONE, TWO, BACKUP), [ONE, TWO], [80, 20]),
    ],
)
@pytest.mark.parametrize("kind", ["A", "CNAME"])
def test_weights_combine_with_health(
    kind: str, unhealthy: tuple[str, ...], body: list[str], weights: list[int]
) -> None:
    def value(address: str) -> str:
        return address if kind == "A" else f"{address}.test"

    members = [member(value(THREE), 0), member(value(ONE), 80), member(value(TWO), 20)]
    declared = map(value, (ONE, TWO, THREE) if kind == "A" else (ONE,))
    source = item(*declared, kind=kind, healthCheck=CHECK, backup=[value(BACKUP)], weighted=members)
    policy = policy_of(source)
    assert value(THREE) not in policy.values
    entry = build_desired(apply_selection(source, policy, policy.select(set(map(value, unhealthy)))), DOMAIN).entry
    assert entry is not None
    published = entry.record.dump()[kind.lower()]
    assert published == ({"addresses": body} if kind == "A" else {"target": value(body[0])})
    assert [each.weight for each in entry.record.variants or ()] == weights


def test_an_address_that_can_return_is_not_withdrawn() -> None:
    items = (
        item("a.z.test", kind="CNAME", weighted=[member("a.z.test"), member("b.z.test")]),
        *(item(address, name=name) for name, address in (("a", ONE), ("b", TWO), ("c", THREE))),
    )
    entries = {each.key: each for source in items if (each := build_desired(source, DOMAIN).entry)}
    zone = PublishedZone.build(DOMAIN, entries, ())
    assert [zone.address_ttl("www", RecordType.A, each) for each in (ONE, TWO, THREE, BACKUP)] == [60, 60, None, None]
    unserved = {("www", RecordType.CNAME): ["c.z.test"], ("a", RecordType.A): [BACKUP]}
    zone = PublishedZone(zone.domain, zone.entries, zone.hosts, zone.tree, zone.hint_ttls_s, unserved)
    assert [zone.address_ttl("www", RecordType.A, each) for each in (THREE, BACKUP)] == [60, 60]


@pytest.mark.parametrize(
    "text", ["http://", "https://www.test:8443/up?a=b", "tcp://:22 interval=5 failures=1", "http:// status=200,401"]
)
def test_the_short_form_round_trips(text: str) -> None:
    assert format_health_check(parse_health_check(text)) == text


@pytest.mark.parametrize("text", ["", "http", "ftp://", "tcp://", "http://:x", "http:// often=1", "http:// interval"])
def test_invalid_short_forms(text: str) -> None:
    with pytest.raises(ValueError, match=r"^(must be|port|\")"):
        parse_health_check(text)


@pytest.mark.parametrize(
    "text",
    ["tcp://:1 status=200", *(f"http:// status={each}" for each in ("100", "600", "200,", "2xx", "200 status=401"))],
)
def test_invalid_expected_statuses(text: str) -> None:
    with pytest.raises(ValueError, match=r'^(status |"status")'):
        parse_health_check(text)
