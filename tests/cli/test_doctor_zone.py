"""Tests for the name server and delegation checks in `dns-api doctor`."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from typing import cast

import dns.flags
import dns.message
import dns.rrset
import pytest

from controllers.probe.address import Address
from controllers.probe.delegation import Delegation
from controllers.probe.round import Server
from kube.client import Client
from kube.transport import ClientConfig
from operations.diagnose.doctor.finding import CheckResult, Finding
from operations.diagnose.doctor.zones import check_servers, evaluate_delegation, is_private_zone
from tests.kube.fake_api import FakeApi
from tests.kube.fake_api_fixtures import api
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
    condition = {"type": "Programmed", "status": "True", "reason": "Programmed", "observedGeneration": 1}
    api.put(
        ZONES,
        {
            "metadata": {"namespace": "default", "name": "zone", "generation": 1},
            "spec": {"domainName": DOMAIN, "provider": {"name": "hosted.dns.appthrust.io"}},
            "status": {"conditions": [{**condition, "type": "Accepted"}, condition]},
        },
    )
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
            (finding,) = [each async for each in check_servers(client, NAMESPACE)]
        transport.close()
    assert finding.result is CheckResult.FAILED
    assert finding.message.startswith("answers over UDP but not over TCP: ")
    assert "allow both TCP and UDP" in finding.remedy


def delegation(names: set[str], *errors: str) -> Finding:
    servers = tuple(Server(each, (Address("192.0.2.1"),)) for each in sorted(names))
    return evaluate_delegation(DOMAIN, NAME_SERVERS, Delegation(servers, errors))


@pytest.mark.parametrize(
    ("domain", "group", "server", "parent", "expected"),
    [
        ("example.com", "", "a.iana-servers.net", "", True),
        ("nas.lan", "", "", "the root", True),
        ("home.arpa", "", "blackhole-1.iana.org", "", True),
        ("1.168.192.in-addr.arpa", "", "", "168.192.in-addr.arpa", True),
        ("shop.org", "internal", "ns.cloud.net", "", True),
        ("shop.org", "internal", "ns1.shop.example", "", False),
        ("shop.org", "", "", "org", False),
        ("shop.org", "", "ns.cloud.net", "", False),
        ("shop.internal", "", "old.internal", "", False),
    ],
)
def test_private_zone_needs_no_delegation(domain: str, group: str, server: str, parent: str, expected: bool) -> None:
    servers = (Server(server, ()),) if server else ()
    errors = (f"no name server of {parent} delegates {domain}",) if parent else ()
    assert is_private_zone(domain, group, NAME_SERVERS, Delegation(servers, errors)) is expected


def test_matching_delegation_passes() -> None:
    found = delegation(NAME_SERVERS)
    assert (found.result, found.message) == (CheckResult.OK, "delegated to ns1.shop.example, ns2.shop.example")


@pytest.mark.parametrize(
    ("names", "errors", "message", "remedy"),
    [
        (
            set(),
            ("no name server of example delegates shop.example",),
            "no name server of example delegates",
            "set the NS records",
        ),
        ({"ns1.shop.example"}, (), "the delegation is missing ns2.shop.example", "NS records for shop.example"),
        (NAME_SERVERS | {"old.example"}, (), "unexpected name servers: old.example", "in the parent zone to"),
        (
            NAME_SERVERS,
            ("the apex lists ns2.shop.example, which is not in the delegation",),
            "the apex",
            "the same",
        ),
        (
            NAME_SERVERS,
            ("apex NS query failed: 192.0.2.1 REFUSED",),
            "REFUSED",
            "each one is reachable",
        ),
    ],
    ids=["not delegated", "missing server", "unexpected server", "apex mismatch", "lame"],
)
def test_mismatched_delegation_is_a_warning(
    names: set[str], errors: tuple[str, ...], message: str, remedy: str
) -> None:
    found = delegation(names, *errors)
    assert found.result is CheckResult.WARNING
    assert message in found.message
    assert remedy in found.remedy


def test_delegation_check_is_skipped_without_a_resolver() -> None:
    assert (
        delegation(set(), "no resolver returned name servers for a parent zone of shop.example").result
        is CheckResult.SKIPPED
    )
