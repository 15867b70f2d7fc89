"""Tests for the rules about zones, and for how doctor weighs their findings."""

import asyncio
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import cast

import dns.flags
import dns.message
import dns.rrset
import pytest

from controllers.probe.address import Address
from controllers.probe.answer import TIMED_OUT
from dns_api.operations.diagnose.directory import ZoneRecords
from dns_api.operations.diagnose.doctor.published import check_zones, summarize_zones
from dns_api.operations.diagnose.finding import Status
from dns_api.operations.diagnose.observation import Authority, DnssecState, Referral, ZoneObservation
from dns_api.operations.diagnose.rules import evaluate
from dns_api.operations.diagnose.zone_servers import ServerState, Target, ZoneServers
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from lib.kube.client import Client
from lib.kube.transport import ClientConfig
from tests.lib.kube.fake_api import FakeApi
from tests.lib.kube.fake_api_fixtures import api
from tests.support.objects import zone
from tools.chart import NAMESPACE

__all__ = ["api"]

DOMAIN = "shop.example"
ZONES = "/apis/dns.appthrust.io/v1alpha1/zones"
SLICES = "/apis/discovery.k8s.io/v1/endpointslices"
NAME_SERVERS = {"ns1.shop.example", "ns2.shop.example"}


class UdpOnlyServer(asyncio.DatagramProtocol):
    """A server that answers every UDP query with an SOA record and does not listen on TCP."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.DatagramTransport, transport)

    def datagram_received(self, data: bytes, addr: tuple[str, int]) -> None:
        reply = dns.message.make_response(dns.message.from_wire(data))
        reply.flags |= dns.flags.AA
        name = reply.question[0].name
        reply.answer.append(dns.rrset.from_text(name, 60, "IN", "SOA", "ns1.shop.example. h.shop.example. 1 2 3 4 5"))
        self._transport.sendto(reply.to_wire(), addr)


@contextmanager
def port_without_tcp() -> Iterator[socket.socket]:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as udp:
        udp.bind(("127.0.0.1", 0))
        udp.setblocking(False)
        yield udp


@pytest.mark.real_process
async def test_server_check_fails_when_tcp_is_blocked(api: FakeApi) -> None:
    api.put(ZONES, live_zone(DOMAIN).manifest)
    with port_without_tcp() as udp:
        port = udp.getsockname()[1]
        api.put(
            SLICES,
            {
                "metadata": {
                    "namespace": NAMESPACE,
                    "name": "servers",
                    "labels": {"kubernetes.io/service-name": "dns-api-server"},
                },
                "ports": [{"name": "dns", "port": port, "protocol": "UDP"}],
                "endpoints": [{"addresses": ["127.0.0.1"], "targetRef": {"kind": "Pod", "name": "server-0"}}],
            },
        )
        transport, _ = await asyncio.get_running_loop().create_datagram_endpoint(UdpOnlyServer, sock=udp.dup())
        async with Client(ClientConfig(api.url), field_manager="tester") as client:
            (finding,) = [
                each async for each in check_zones(Reader(client, "default"), NAMESPACE) if each.cause == "NoTCP"
            ]
        transport.close()
    assert finding.status is Status.PROBLEM
    assert finding.subject.startswith("server-0")
    assert "allow both TCP and UDP" in finding.fix


def live_zone(domain: str, group: str = "") -> StoredZone:
    condition = {"status": "True", "observedGeneration": 1, "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z"}
    status = {
        "conditions": [condition | {"type": each, "reason": each} for each in ("Accepted", "Programmed")],
        "nameServers": sorted(NAME_SERVERS),
        "provider": {"data": {"serverGroup": group}},
    }
    metadata = {"namespace": "default", "name": domain, "generation": 1}
    return StoredZone.parse(zone(domain) | {"metadata": metadata, "status": status})


def observe(domain: str, parent: str = "org", *delegated: str, group: str = "") -> ZoneObservation:
    own = ZoneServers(hosts=dict.fromkeys(NAME_SERVERS, frozenset({"192.0.2.1"})))
    return ZoneObservation(
        domain, ZoneRecords(live_zone(domain, group), []), Authority(parent, None), Referral(frozenset(delegated)), own
    )


@pytest.mark.parametrize(
    ("domain", "group", "servers", "parent", "expected"),
    [
        ("example.com", "", ["a.iana-servers.net"], "com", Status.NOTE),
        ("nas.lan", "", [], "", Status.NOTE),
        ("home.arpa", "", ["blackhole-1.iana.org"], "arpa", Status.NOTE),
        ("1.168.192.in-addr.arpa", "", [], "168.192.in-addr.arpa", Status.NOTE),
        ("shop.org", "internal", ["ns.cloud.net"], "org", Status.NOTE),
        ("shop.org", "internal", sorted(NAME_SERVERS), "org", Status.OK),
        ("shop.org", "", [], "org", Status.PROBLEM),
        ("shop.org", "", ["ns.cloud.net"], "org", Status.PROBLEM),
        ("shop.internal", "", ["old.internal"], "internal", Status.PROBLEM),
    ],
)
def test_private_zone_needs_no_delegation(
    domain: str, group: str, servers: list[str], parent: str, expected: Status
) -> None:
    assert [each.status for each in evaluate(observe(domain, parent, *servers, group=group))] == [expected]


@pytest.mark.parametrize(
    ("servers", "message"),
    [
        ([], "does not delegate"),
        (["ns1.shop.example"], "only one has ns2.shop.example"),
        ([*sorted(NAME_SERVERS), "old.example"], "only one has old.example"),
    ],
)
def test_doctor_only_warns_about_the_registrar(servers: list[str], message: str) -> None:
    *_, finding = summarize_zones([observe("shop.org", "org", *servers)])
    assert finding.status is Status.WARNING
    assert message in finding.message
    assert finding.fix.endswith("to ns1.shop.example, ns2.shop.example")


@pytest.mark.parametrize(
    ("is_registered", "in_trace", "in_doctor"),
    [(True, Status.UNKNOWN, Status.PROBLEM), (False, Status.PROBLEM, Status.WARNING)],
)
def test_silent_server_is_reported_once_for_all_zones(is_registered: bool, in_trace: Status, in_doctor: Status) -> None:
    target = Target("ns1.shop.example", Address("192.0.2.1"), is_direct=is_registered, is_published=not is_registered)
    zones = [observe(each, "org", *NAME_SERVERS) for each in ("a.org", "b.org")]
    zones = [replace(each, own=each.own.with_target(target), states=[ServerState(target, TIMED_OUT)]) for each in zones]
    (traced,) = [each for each in evaluate(zones[0]) if each.fix]
    (summarized,) = [each for each in summarize_zones(zones) if each.fix]
    assert (traced.status, summarized.status, summarized.fix) == (in_trace, in_doctor, traced.fix)
    assert summarized.message.endswith("the same applies to b.org")


@pytest.mark.parametrize(("is_parent_signed", "expected"), [(True, Status.PROBLEM), (False, Status.WARNING)])
def test_wrong_ds_matters_below_a_signed_parent(is_parent_signed: bool, expected: Status) -> None:
    state = DnssecState(frozenset({"1 13 2 AB"}), is_signed=True, is_parent_signed=is_parent_signed, matches_ds=False)
    *_, finding = summarize_zones([replace(observe("shop.org", "org", *NAME_SERVERS), dnssec=state)])
    assert (finding.check, finding.status) == ("dnssec", expected)
