"""Tests for looking up an address in a published snapshot."""

from typing import Any

import pytest

from controllers.providers.hosted.zoneunit.snapshot import RecordKey, SnapshotEntry
from controllers.providers.hosted.zoneunit.withdrawal import PublishedZone
from lib.zonemodel.hosted_zone import HostedRecordSet, NameServer
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType

ADDRESS = "192.0.2.1"


def record(name: str, kind: str, ttl: int, **body: Any) -> HostedRecordSet:
    return HostedRecordSet.model_validate({"name": name, "type": kind, "ttl": ttl, kind.lower(): body})


def zone(*records: HostedRecordSet) -> PublishedZone:
    entries = {RecordKey(each.name, each.type): SnapshotEntry.from_record(each) for each in records}
    servers = (NameServer(name="ns1.example.com", addresses=("192.0.2.53",)), NameServer(name="ns.example.net"))
    return PublishedZone.build(Fqdn("example.com"), entries, servers)


EXAMPLE = zone(
    record("@", "A", 10, addresses=[ADDRESS]),
    record("www", "A", 300, addresses=["192.0.2.2", ADDRESS]),
    record("v6", "AAAA", 300, addresses=["2001:db8:0:0::1"]),
    record("alias", "CNAME", 900, target="www.example.com"),
    record("far", "CNAME", 60, target="alias.example.com"),
    record("out", "CNAME", 60, target="www.example.net"),
    record("loop", "CNAME", 60, target="loop.example.com"),
    record("*.app", "A", 20, addresses=[ADDRESS]),
    record("own.app", "TXT", 20, values=["x"]),
    record("deep.below.app", "TXT", 20, values=["x"]),
    record("*.tree", "CNAME", 70, target="www.example.com"),
)


@pytest.mark.parametrize(
    ("name", "ttl_s"),
    [
        ("@", 10),
        ("www", 300),
        ("alias", 900),
        ("far", 900),
        ("any.app", 20),
        ("any.thing.app", 20),
        ("*.app", 20),
        ("any.tree", 300),
        ("*.tree", 300),
    ],
)
def test_lookup_returns_largest_ttl_in_chain(name: str, ttl_s: int) -> None:
    assert EXAMPLE.address_ttl(name, RecordType.A, ADDRESS) == ttl_s


@pytest.mark.parametrize(
    "name", ["nothing", "out", "loop", "own.app", "below.app", "x.below.app", "v6", "ns1", "*", "tree"]
)
def test_lookup_returns_none_when_name_does_not_resolve_to_address(name: str) -> None:
    assert EXAMPLE.address_ttl(name, RecordType.A, ADDRESS) is None


def test_lookup_normalizes_addresses_and_respects_family() -> None:
    assert EXAMPLE.address_ttl("v6", RecordType.AAAA, "2001:db8::1") == 300
    assert EXAMPLE.address_ttl("www", RecordType.AAAA, ADDRESS) is None


def test_lookup_finds_name_server_addresses() -> None:
    assert EXAMPLE.address_ttl("ns1", RecordType.A, "192.0.2.53") == 0


def test_apex_wildcard_matches_only_nonexistent_names() -> None:
    found = zone(record("*", "A", 30, addresses=[ADDRESS]), record("a.b", "TXT", 30, values=["x"]))
    assert found.address_ttl("any.name", RecordType.A, ADDRESS) == 30
    assert found.address_ttl("b", RecordType.A, ADDRESS) is None
    assert found.address_ttl("c.b", RecordType.A, ADDRESS) is None


@pytest.mark.parametrize("kind", ["HTTPS", "SVCB"])
@pytest.mark.parametrize(
    ("owner", "target"), [("www", "."), ("*", "."), ("_8443._https.www", "."), ("@", "www.example.com")]
)
def test_address_hints_count_as_published(kind: str, owner: str, target: str) -> None:
    params = f"alpn=h2 ipv4hint=192.0.2.22,{ADDRESS} ipv6hint=2001:db8:0::1"
    hinted = zone(record(owner, kind, 900, records=[{"priority": 1, "target": target, "params": params}]))
    assert hinted.address_ttl("www", RecordType.A, ADDRESS) == 900
    assert hinted.address_ttl("www", RecordType.AAAA, "2001:db8::1") == 900
    assert hinted.address_ttl("www", RecordType.A, "192.0.2.2") is None
