"""Checks of what the name servers answer."""

from base64 import b64decode
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, Mock

import dns.flags
import dns.message
import dns.rdata
import dns.rrset
import pytest
from prometheus_client import REGISTRY

from controllers.probe.address import Address
from controllers.probe.answer import TIMED_OUT, Answer, Question
from controllers.probe.client import NetworkDnsClient
from controllers.probe.round import Server
from controllers.providers.hosted.parameters import DAY_S
from controllers.providers.hosted.served.monitor import ServedZoneMonitor, build_expectations
from controllers.providers.hosted.served.validate import ExpectedZone, find_problem
from lib.zonemodel import rdtype
from tests.controllers.providers.hosted.builders import KEY, manifest, report
from tests.controllers.providers.hosted.dnssec.signing import DOMAIN, NOW, ORIGIN, new_signer, parse_zone
from tests.controllers.providers.hosted.harness import INTERVALS, Harness, item

ADDRESS = Address("192.0.2.1")
SERVER = Server("ns-a", (ADDRESS,))
SIGNED = ExpectedZone(DOMAIN, is_signed=True, min_serial=0)


class FakeServer:
    """A DNS client that answers from the apex of a signed zone with serial 0."""

    def __init__(self) -> None:
        signer = new_signer()
        signer.update({}, NOW)
        self.zone = parse_zone(signer)
        apex = next(each for each in signer.rrsets() if each.rdtype == rdtype.RRSIG and each.owner == ORIGIN.to_wire())
        wires = [*apex.rdatas, *map(b64decode, signer.sign_soa(0, NOW))]
        self.signatures: list[Any] = [dns.rdata.from_wire("IN", "RRSIG", each, 0, len(each)) for each in wires]
        self.flags = dns.flags.AA
        self.is_reachable = True

    def ds(self, flags: int) -> frozenset[str]:
        key = next(each for each in self.zone["@", "DNSKEY"] if each.flags == flags)
        return frozenset({dns.dnssec.make_ds(ORIGIN, key, "SHA256").to_text(chunksize=0).upper()})

    async def query(
        self, server: Address, question: Question, timeout_s: float, *, recursion: bool = False
    ) -> dns.message.Message | Answer:
        if not self.is_reachable:
            return TIMED_OUT
        reply = dns.message.Message()
        reply.flags = self.flags
        reply.answer += [each for (name, _), each in self.zone.items() if (name, each.rdtype) == ("@", question.type)]
        signatures = [each for each in self.signatures if each.type_covered == question.type]
        if signatures and question.dnssec_ok:
            reply.answer.append(dns.rrset.from_rdata_list(ORIGIN, 60, signatures))
        return dns.message.from_wire(reply.to_wire())


async def problem(server: FakeServer, now_s: int = NOW, **expected: Any) -> str:
    return await find_problem(server, ADDRESS, replace(SIGNED, **expected), now_s) or ""


async def test_signed_zone_is_validated_from_the_parent_down() -> None:
    server = FakeServer()
    assert await problem(server) == await problem(server, ds=server.ds(257)) == ""
    assert "no DNSKEY matches" in await problem(server, ds=FakeServer().ds(257))
    assert "DNSKEY RRset has no valid signature" in await problem(server, ds=server.ds(256))
    for days in (-20, 45):
        assert "valid only from" in await problem(server, NOW + days * DAY_S)
    soa = server.zone["@", "SOA"]
    server.zone["@", "SOA"] = dns.rrset.from_rdata(ORIGIN, soa.ttl, soa[0].replace(serial=1))
    assert "SOA RRset has no valid signature" in await problem(server)
    server.signatures.clear()
    assert "not signed" in await problem(server)


async def test_unsigned_zone_needs_a_current_authoritative_soa() -> None:
    server = FakeServer()
    server.signatures.clear()
    assert await problem(server, is_signed=False, min_serial=2**32 - 1) == ""
    assert "the serial is 0" in await problem(server, is_signed=False, min_serial=1)
    server.flags = dns.flags.QR
    assert "without an authoritative answer" in await problem(server, is_signed=False)
    server.is_reachable = False
    assert await problem(server) == ""


@pytest.mark.parametrize(
    ("digest", "state", "is_checked"), [("a", "Serving", True), ("b", "Serving", False), ("a", "Rejected", False)]
)
def test_only_servers_that_claim_the_current_snapshot_are_checked(digest: str, state: str, is_checked: bool) -> None:
    published = manifest(report("ns-a", f"sha256:{digest * 64}", state=state), digest=f"sha256:{'a' * 64}")
    assert bool(build_expectations(published, [SERVER, Server("ns-b", ())], frozenset())) == is_checked


async def test_failure_is_reported_after_two_checks_and_cleared_after_one() -> None:
    server, changed = FakeServer(), Mock()
    monitor = ServedZoneMonitor(server, lambda: datetime.fromtimestamp(NOW, UTC), 60)
    monitor.changed.subscribe(changed)
    monitor.expect(KEY, {SERVER: SIGNED})
    results = []
    for server.flags in (dns.flags.AA, dns.flags.QR, dns.flags.QR, dns.flags.QR, dns.flags.AA):
        requeue = await monitor.check(KEY)
        assert requeue is not None
        failure = monitor.expect(KEY, {SERVER: SIGNED})
        assert REGISTRY.get_sample_value("dns_api_served_zone_invalid", {"zone": str(KEY)}) == (failure is not None)
        results.append((failure is not None and "ns-a" in failure.message, requeue.after_s))
    assert results == [(False, 60), (False, 10), (True, 10), (True, 10), (False, 60)]
    assert changed.call_count == 2
    monitor.forget(KEY)
    assert await monitor.check(KEY) is None


async def test_wrong_answers_reach_the_zone_status(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        NetworkDnsClient, "query", query := AsyncMock(return_value=dns.message.from_text("rcode REFUSED"))
    )
    env = Harness(tmp_path)
    env.config = replace(env.config, intervals=replace(INTERVALS, served_check_s=0.1))
    async with env:
        await env.start_servers("ns-a")
        await env.zone_class()
        await env.unit("z", [item("www")])
        await env.wait_until(lambda: env.has_reason(env.zone_condition("z"), "False", "ExternalResourceMismatch"))
        query.return_value = TIMED_OUT
        await env.wait_until(lambda: env.has_reason(env.zone_condition("z"), "True", "Programmed"))
