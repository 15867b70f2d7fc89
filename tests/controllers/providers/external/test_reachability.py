"""Tests that the external provider sends only DNS queries and never reads Secrets."""

import asyncio
import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import cast
from urllib.parse import urlsplit

import dns.flags
import dns.message
import dns.opcode
import dns.rdatatype
import pytest

from controllers.api.group import RECORD_SETS, ZONES
from controllers.api.record_withdrawal import RECORD_WITHDRAWALS
from controllers.probe.address import Address
from controllers.providers.external.registration import EXTERNAL
from lib.kube.client import Client
from lib.kube.transport import ClientConfig
from tests.controllers.probe.reference_servers import run_reference_server, zone_text
from tests.controllers.providers.external.harness import DOMAIN, Harness
from tools.control_plane import binary_dir

pytestmark = pytest.mark.real_process  # Probes third-party name servers.

REQUEST_LINE = re.compile(rb"(?:^|\r\n\r\n|\})(GET|POST|PUT|PATCH|DELETE|HEAD) (\S+) HTTP/1\.1\r\n")
BODY = "ns1 IN A 127.0.0.1\nns2 IN A 127.0.0.1\nwww IN A 192.0.2.1\n"
# The resources that RBAC allows the manager to write.
WRITES = {
    "zones",
    "zones/status",
    "recordsets",
    "recordsets/status",
    "zoneunits",
    "zoneunits/status",
    "zoneclasses/status",
    "recordwithdrawals/status",
    "recordwithdrawalwaivers/status",
    "leases",
    "events",
}


class RecordingHarness(Harness):
    """A harness that records the manager's API requests through a TCP proxy."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self.requests: set[tuple[str, str]] = set()

    async def new_manager_client(self) -> Client:
        at = urlsplit(self.api.url)
        server = await asyncio.start_server(
            lambda r, w: self._forward(r, w, str(at.hostname), int(at.port or 80)), "127.0.0.1", 0
        )
        self._stack.push_async_callback(_close, server)
        host, port = server.sockets[0].getsockname()[:2]
        return Client(ClientConfig(f"http://{host}:{port}"), field_manager="dns-api")

    async def _forward(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, host: str, port: int) -> None:
        theirs, ours = await asyncio.open_connection(host, port)
        await asyncio.gather(self._pump(reader, ours, record=True), self._pump(theirs, writer, record=False))

    async def _pump(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, *, record: bool) -> None:
        try:
            while octets := await reader.read(65536):
                if record:
                    for method, path in REQUEST_LINE.findall(octets):
                        self.requests.add((method.decode(), path.decode().partition("?")[0]))
                writer.write(octets)
                await writer.drain()
        except ConnectionError:
            pass
        finally:
            writer.close()


async def _close(server: asyncio.Server) -> None:
    server.close()


class _DnsProxy(asyncio.DatagramProtocol):
    """A UDP proxy that records each DNS query and its source port."""

    def __init__(self, target: Address) -> None:
        self._target = target
        self.seen: list[tuple[int, dns.message.Message]] = []

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.DatagramTransport, transport)  # asyncio's transport is not a subclass
        self._clients: dict[int, tuple[str, int]] = {}

    def datagram_received(self, data: bytes, addr: tuple[str, int]) -> None:
        message = dns.message.from_wire(data)
        if addr == (self._target.host, self._target.port):
            self._transport.sendto(data, self._clients[message.id])
        else:
            self.seen.append((addr[1], message))
            self._clients[message.id] = addr
            self._transport.sendto(data, (self._target.host, self._target.port))


@asynccontextmanager
async def dns_proxy(target: Address) -> AsyncIterator[tuple[Address, _DnsProxy]]:
    loop = asyncio.get_running_loop()
    transport, proxy = await loop.create_datagram_endpoint(lambda: _DnsProxy(target), local_addr=("127.0.0.1", 0))
    host, port = transport.get_extra_info("sockname")[:2]
    try:
        yield Address(host, port), proxy
    finally:
        transport.close()


@pytest.mark.skipif(binary_dir() is not None, reason="the proxy cannot inspect a real API server's TLS traffic")
async def test_provider_sends_only_queries_and_reads_no_secrets(tmp_path: Path) -> None:
    async with (
        run_reference_server("nsd", tmp_path / "nsd", {DOMAIN: zone_text(DOMAIN, BODY)}) as peer,
        dns_proxy(peer.address) as (address, proxy),
        RecordingHarness(tmp_path) as env,
    ):
        await env.zone(address)
        await env.record("www", "www", "A", {"addresses": ["192.0.2.1"]})
        await env.record("missing", "missing", "TXT", {"values": ["x"]})
        await env.withdrawal("old", "old", "192.0.2.9")
        await env.wait_for_reason(RECORD_SETS, "www", "True", "Programmed")
        await env.wait_for_reason(RECORD_SETS, "missing", "False", "ExternalResourceNotFound")
        await env.wait_for_message(RECORD_WITHDRAWALS, "old", "Withdrawn", "None of 1 servers returned the address")
        await env.delete(RECORD_SETS, "missing")
        await env.wait_for_deletion(RECORD_SETS, "missing")
        await env.request_reconcile()
        await env.wait_for_reason(ZONES, "shop", "True", "Programmed")
        await peer.edit(DOMAIN, zone_text(DOMAIN, BODY, 2), 2)

    queried = {
        (str(each.name), dns.rdatatype.to_text(each.rdtype)) for _, message in proxy.seen for each in message.question
    }
    assert {(f"www.{DOMAIN}.", "A"), (f"missing.{DOMAIN}.", "TXT"), (f"old.{DOMAIN}.", "A")} <= queried
    for _, message in proxy.seen:
        assert message.opcode() == dns.opcode.QUERY
        assert not message.flags & dns.flags.RD
        assert (message.edns, message.payload) == (0, 1232)
        assert not message.answer
        assert not message.authority
    assert len({message.id for _, message in proxy.seen}) > len(proxy.seen) * 0.9
    assert len({port for port, _ in proxy.seen}) > len(proxy.seen) * 0.5

    assert ("GET", "/apis/dns.appthrust.io/v1alpha1/zoneunits") in env.requests
    assert not [path for _, path in env.requests if "secrets" in path]
    written = {_resource(path) for method, path in env.requests if method != "GET"}
    assert written <= WRITES, written - WRITES


def test_provider_is_disabled_by_default_and_has_no_identity() -> None:
    assert EXTERNAL.enabled is False
    assert EXTERNAL.name == "external"
    assert EXTERNAL.kinds == ()
    assert EXTERNAL.libraries == ()
    (version,) = EXTERNAL.provider_manifest()["spec"]["versions"]
    assert "identity" not in version
    assert "recordWithdrawal" in version


def _resource(path: str) -> str:
    """Extract the resource and subresource from an API path."""
    parts = path.strip("/").split("/")
    parts = parts[2:] if parts[0] == "api" else parts[3:]
    parts = parts[2:] if parts[0] == "namespaces" and len(parts) > 2 else parts
    return "/".join([parts[0], *parts[2:3]])
