"""Tests that unusual zone content gives the same results with NSD, Knot and BIND."""

from pathlib import Path
from typing import Any

import dns.rdatatype
import pytest

from controllers.api.record_withdrawal import UnitWithdrawal
from controllers.api.zone_unit import UnitRecordSet
from controllers.probe.address import Address
from controllers.probe.answer import ProbeRecord, build_question
from controllers.probe.client import NetworkDnsClient
from controllers.probe.prober import ProbePlan, Prober
from controllers.probe.round import ProbeRound
from controllers.providers.external.comparison import build_desired, compare_records, evaluate_zone_authority
from controllers.providers.shared.withdrawal import ServerObservation, build_observation, probe_key_for
from lib.base.ratelimit import KeyedRateLimiter, RateLimitPolicy
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType
from tests.controllers.probe.reference_servers import run_reference_server, zone_text
from tests.support.name_servers import KINDS

pytestmark = pytest.mark.real_process  # Probes third-party name servers.

ZONE = Fqdn("shop.test")
ADDRESS = "192.0.2.1"
MANY = "".join(f"many 300 IN A 192.0.2.{number}\n" for number in range(1, 101))
CHAIN = "".join(f"a{number} IN CNAME a{number + 1}\n" for number in range(8)) + f"a8 900 IN A {ADDRESS}\n"
BODY = rf"""ns1 IN A 127.0.0.1
ns2 IN A 127.0.0.1
WWW 300 IN A {ADDRESS}
*.app 60 IN A {ADDRESS}
*.alias 60 IN CNAME www
upper IN CNAME WWW.Shop.TEST.
loop IN CNAME loop2
loop2 IN CNAME loop
old IN DNAME new
x.new 600 IN A {ADDRESS}
old2 IN DNAME new.elsewhere.test.
dot IN CNAME weird\.label
weird\.label 77 IN A {ADDRESS}
oct IN CNAME \000\255x
\000\255x 78 IN A {ADDRESS}
outside IN CNAME fake\.shop.test.
txt IN TXT "one" "" "two" "three"
mail IN MX 10 MX.Shop.TEST.
mail IN MX 5 b
deep.a.b IN TXT "x"
child IN NS ns.child
ns.child IN A 192.0.2.53
tochild IN CNAME host.child
dangling IN CNAME nothing
wildchain IN CNAME foo.app
six IN AAAA 2001:DB8::1
{CHAIN}{MANY}"""
SERVED_TTLS = {
    "www": 300,
    "foo.app": 60,
    "*.app": 60,
    "*.alias": 300,
    "upper": 300,
    "a0": 900,
    "a1": 900,
    "x.old": 600,
    "dot": 300,
    "oct": 300,
    "wildchain": 300,
    "many": 300,
}
NOT_SERVED = {
    "absent": "NXDOMAIN",
    "y.old": "NXDOMAIN",
    "z.old2": "NOERROR",
    "old": "NOERROR",
    "outside": "NOERROR",
    "dangling": "NXDOMAIN",
    "a.b": "NOERROR",
    "@": "NOERROR",
    "six": "NOERROR",
}
UNKNOWN = {"child": "REFERRAL", "host.child": "REFERRAL", "tochild": "REFERRAL"}


def withdrawal(name: str, address: str = ADDRESS) -> UnitWithdrawal:
    claim = {"claimNamespace": "team", "claimName": "old", "claimUID": name, "claimGeneration": 1}
    kind = "AAAA" if ":" in address else "A"
    return UnitWithdrawal.model_validate({**claim, "name": name, "type": kind, "address": address})


def record(name: str, kind: str, body: dict[str, Any], ttl: int = 300) -> UnitRecordSet:
    claim = {"recordSetNamespace": "team", "recordSetName": "r", "observedGeneration": 1}
    return UnitRecordSet.model_validate({**claim, "name": name, "type": kind, "ttl": ttl, kind.lower(): body})


async def run_probe(servers: tuple[Address, ...], *records: ProbeRecord) -> ProbeRound:
    plan = ProbePlan(ZONE, records, name_servers=servers, timeout_s=2.0)
    return await Prober(NetworkDnsClient(KeyedRateLimiter(RateLimitPolicy(1000.0))), 53).probe(plan)


def observe(found: ProbeRound, item: UnitWithdrawal) -> ServerObservation:
    observation = build_observation(item, found)
    assert observation is not None
    (only,) = observation.servers
    return only


@pytest.mark.parametrize("kind", KINDS)
async def test_address_is_found_through_cnames_dnames_and_wildcards(kind: str, tmp_path: Path) -> None:
    items = {name: withdrawal(name) for name in (*SERVED_TTLS, *NOT_SERVED, *UNKNOWN, "loop")}
    async with run_reference_server(kind, tmp_path / kind, {ZONE: zone_text(ZONE, BODY)}) as peer:
        found = await run_probe((peer.address,), *map(probe_key_for, items.values()))
    observed = {name: observe(found, item) for name, item in items.items()}
    assert {name: observed[name].ttl_s for name in observed if observed[name].serves_address} == SERVED_TTLS
    assert {
        name: observed[name].rcode for name in observed if observed[name].answered and not observed[name].serves_address
    } == NOT_SERVED
    unanswered = {name: observed[name].rcode for name in observed if not observed[name].answered}
    # BIND returns SERVFAIL for a CNAME loop; the others return the chain.
    assert unanswered.pop("loop") in ("CHAIN", "SERVFAIL")
    assert unanswered == UNKNOWN


SAME = [
    record("www", "A", {"addresses": [ADDRESS]}),
    record("txt", "TXT", {"values": ["onetwothree"]}),
    record(
        "mail",
        "MX",
        {"records": [{"preference": p, "exchange": e} for p, e in ((5, "b.shop.test"), (10, "mx.shop.test"))]},
    ),
    record("upper", "CNAME", {"target": "www.shop.test"}),
    record("child", "NS", {"nameServers": ["ns.child.shop.test"]}),
    record("six", "AAAA", {"addresses": ["2001:db8:0::1"]}),
    record("*.app", "A", {"addresses": [ADDRESS]}, ttl=3600),
    record("many", "A", {"addresses": [f"192.0.2.{number}" for number in range(1, 101)]}),
]


@pytest.mark.parametrize("kind", KINDS)
async def test_record_sets_match_on_all_server_implementations(kind: str, tmp_path: Path) -> None:
    records = [ProbeRecord(item.name, item.type.code) for item in SAME]
    async with run_reference_server(kind, tmp_path / kind, {ZONE: zone_text(ZONE, BODY)}) as peer:
        found = await run_probe((peer.address,), *records, ProbeRecord("www", RecordType.TXT.code))
    for item in SAME:
        reported = found.answers_for(build_question(item.name, item.type.code, ZONE, found.label))
        condition = compare_records(build_desired(item, ZONE), reported, require_all=True).programmed
        assert condition.accepted, (item.name, condition)
        assert ("TTL: expected 3600, got" in condition.message) is (item.ttl == 3600)


async def test_server_with_only_parent_zone_is_lame(tmp_path: Path) -> None:
    async with run_reference_server(
        "nsd", tmp_path / "nsd", {"test": zone_text("test", "ns1 A 127.0.0.1\nns2 A 127.0.0.1\n")}
    ) as peer:
        found = await run_probe((peer.address,), probe_key_for(withdrawal("www")))
    # The server returns an authoritative NXDOMAIN, but from the parent zone.
    assert observe(found, withdrawal("www")) == ServerObservation(str(peer.address), "LAME", answered=False)
    item = record("www", "A", {"addresses": [ADDRESS]})
    reported = found.answers_for(build_question("www", item.type.code, ZONE, found.label))
    assert (
        compare_records(build_desired(item, ZONE), reported, require_all=True).programmed.reason == "ProviderConflict"
    )
    assert evaluate_zone_authority(found).reason == "ProviderConflict"


@pytest.mark.parametrize("kind", ["nsd", "knot"])
async def test_ipv6_only_server_is_queried(kind: str, tmp_path: Path) -> None:
    async with run_reference_server(kind, tmp_path / kind, {ZONE: zone_text(ZONE, BODY)}, host="::1") as peer:
        found = await run_probe(
            (peer.address,), probe_key_for(withdrawal("www")), probe_key_for(withdrawal("six", "2001:db8::1"))
        )
    assert observe(found, withdrawal("www")).serves_address
    assert observe(found, withdrawal("six", "2001:db8::1")).serves_address
    assert [name for name, _ in found.apex(dns.rdatatype.SOA)] == [f"[::1]:{peer.address.port}"]
