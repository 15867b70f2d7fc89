"""Drivers for the providers whose zones must exist. Each reaches its backend through a proxy that can inject faults.

DNS_API_RFC2136_SERVER and DNS_API_WEBHOOK_SERVICE select other backends, as `tests/interop/check_providers.py` does.
"""

import asyncio
import base64
import json
import os
import tempfile
from collections.abc import Callable, Iterator
from contextlib import AsyncExitStack, ExitStack, closing, contextmanager, suppress
from pathlib import Path
from typing import Any

import dns.message
import dns.opcode
import dns.rcode
import dns.rdatatype
import pytest
from aiohttp import web

from controllers.providers.registration import EnabledProvider
from controllers.providers.rfc2136 import config as rfc2136
from controllers.providers.rfc2136.identity.resource import RFC2136_IDENTITIES
from controllers.providers.rfc2136.registration import enable_rfc2136
from controllers.providers.webhook import config as webhook
from controllers.providers.webhook.registration import enable_webhook
from tests.conformance.drivers import TTL, Object, Record, RRset, SharedZoneDriver, rrset
from tests.controllers.providers.rfc2136.servers import KEY, KEY_NAME, SECRET, SERVERS, Server
from tests.controllers.providers.webhook.services import SERVICES, Service
from tests.support.name_servers import HOST
from tools.ports import free_port

NOT_IN_POWERDNS = (
    "AMTRELAY AVC BRID DSYNC GPOS HHIT HIP ISDN NINFO NSAP NULL PX RESINFO RT TA TYPE65280 WALLET WKS X25 "
    "CDNSKEY CDS DNSKEY"
)
"""PowerDNS 4.7 rejects updates of types that it does not know, and omits the last three from transfers."""
INTERVALS: dict[str, Any] = {"change_poll_s": 0.01, "retry_s": 0.4, "max_retry_s": 0.8, "outage_s": 0.5, "grace_s": 0.2}


class ExistingZoneDriver(SharedZoneDriver):
    """The state that both proxies share.

    Attributes:
        backend: Direct access to the zones.
        before_write: Called once, after the provider has read the zone and before its next write arrives.
    """

    backend: Server | Service
    before_write: Callable[[], None] | None = None
    _domains: tuple[str, ...] = ()
    _writes = 0
    _available = True
    _rejected: str | None = None
    _after_write: Callable[[], None] | None = None
    _disconnect: str | None = None

    def prepare_zone(self, domain: str) -> None:
        self.backend.add_zone(domain)
        self._domains += (domain,)

    def has_zone(self, domain: str) -> bool:
        return domain in self._domains and bool(self.records(domain))

    def zones(self) -> Iterator[tuple[str, set[Record]]]:
        return ((each, self.records(each)) for each in self._domains)

    def records(self, domain: str) -> set[Record]:
        return {each for each in self.backend.records(domain) if each[1] != "SOA"}

    def lookup(self, domain: str, name: str, rdtype: str) -> RRset:
        kind = dns.rdatatype.to_text(dns.rdatatype.from_text(rdtype))
        records = (each for each in self.records(domain) if each[:2] == (name, kind))
        return {each for _, _, ttl, text in records for each in rrset(rdtype, text, ttl=ttl)}

    def set_addresses(self, domain: str, name: str, *addresses: str) -> None:
        self.backend.set_records(domain, name, "A", TTL, *addresses)

    def record_adoption(self, domain: str, name: str) -> Object:
        return {"enabled": True}

    def revision(self) -> object:
        return self._writes

    @contextmanager
    def outage(self) -> Iterator[None]:
        self._available = False
        try:
            yield
        finally:
            self._available = True

    def intercept_batches(self, patch: pytest.MonkeyPatch, rejected: str, after: Callable[[], None]) -> None:
        patch.setattr(self, "_rejected", rejected)
        patch.setattr(self, "_after_write", after)

    def disconnect_next_batch(self, *, applied: bool) -> None:
        self._disconnect = "response" if applied else "request"

    def _begin_write(self) -> str | None:
        """Count a write, and return whether to lose its "request" or "response"."""
        self._writes += 1
        hook, self.before_write = self.before_write, None
        if hook is not None:
            hook()
        lost, self._disconnect = self._disconnect, None
        return lost

    def _end_write(self) -> None:
        if self._after_write is not None:
            self._after_write()


class Rfc2136Driver(ExistingZoneDriver):
    name = "rfc2136"
    backend: Server

    async def start(self, stack: AsyncExitStack) -> EnabledProvider:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.kind = os.environ.get("DNS_API_RFC2136_SERVER", "knot")
        self.backend = SERVERS[self.kind](folder)
        stack.callback(self.backend.stop)
        proxy = await asyncio.start_server(self._forward, HOST, 0)
        stack.callback(proxy.close)
        self._port = proxy.sockets[0].getsockname()[1]
        return enable_rfc2136(rfc2136.Rfc2136Config(intervals=rfc2136.Intervals(**INTERVALS, secret_poll_s=1.0)))

    def credentials(self) -> list[Object]:
        tsig = {"keyName": KEY_NAME, "secretRef": {"name": self.name, "key": "secret"}}
        spec = {"server": f"{HOST}:{self._port}", "tsig": tsig}
        return [
            {"apiVersion": "v1", "kind": "Secret", "data": {"secret": base64.b64encode(SECRET.encode()).decode()}},
            {"apiVersion": RFC2136_IDENTITIES.api_version, "kind": RFC2136_IDENTITIES.kind, "spec": spec},
        ]

    def class_spec(self, policy: str) -> Object:
        return {"identityRef": {"name": self.name}, "parameters": {"nameServers": [f"{HOST}:{self.backend.port}"]}}

    def supports(self, rdtype: str) -> bool:
        return self.kind != "powerdns" or rdtype not in NOT_IN_POWERDNS.split()

    async def _forward(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError, EOFError):
            request = await _read_frame(reader)
            if not self._available:
                return
            if dns.opcode.from_flags(int.from_bytes(request[4:6], "big")) == dns.opcode.UPDATE:
                writer.write(await self._update(request))
                return
            upstream_reader, upstream = await asyncio.open_connection(HOST, self.backend.port)
            with closing(upstream):
                upstream.write(request)
                copying = asyncio.create_task(_copy(upstream_reader, writer))
                try:
                    await reader.read()
                finally:
                    copying.cancel()

    async def _update(self, request: bytes) -> bytes:
        lost = self._begin_write()
        if lost == "request":
            return b""
        if self._rejected is not None:
            update = dns.message.from_wire(request[2:], keyring=KEY)
            if any(str(rdata) == self._rejected for each in update.authority for rdata in each):
                reply = dns.message.make_response(update)
                reply.set_rcode(dns.rcode.SERVFAIL)
                return reply.to_wire(prepend_length=True)
        reader, writer = await asyncio.open_connection(HOST, self.backend.port)
        with closing(writer):
            writer.write(request)
            response = await _read_frame(reader)
        self._end_write()
        return b"" if lost else response


async def _read_frame(reader: asyncio.StreamReader) -> bytes:
    length = await reader.readexactly(2)
    return length + await reader.readexactly(int.from_bytes(length, "big"))


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with closing(writer), suppress(OSError):
        while data := await reader.read(65536):
            writer.write(data)


class WebhookDriver(ExistingZoneDriver):
    """The endpoint `main` may be used by every namespace, and `private` by none of the tests'.

    Attributes:
        ignores_writes: Answer changes with 204 without applying them.
        hidden: Omit the record sets whose name this accepts from listings.
    """

    name = "webhook"
    backend: Service
    ignores_writes = False
    hidden: Callable[[str], bool] | None = None

    async def start(self, stack: AsyncExitStack) -> EnabledProvider:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.kind = os.environ.get("DNS_API_WEBHOOK_SERVICE", "fake")
        self.backend = SERVICES[self.kind](folder, stack.enter_context(ExitStack()))
        runner, port = web.ServerRunner(web.Server(self._forward, access_log=None), shutdown_timeout=0.1), free_port()
        await runner.setup()
        stack.push_async_callback(runner.cleanup)
        await web.TCPSite(runner, HOST, port).start()
        self.url = f"http://{HOST}:{port}"
        fields = {"url": self.url, "types": self.backend.types, "properties": ["webhook/tier"]}
        endpoints = [{"name": "main", "namespaces": ["*"]}, {"name": "private", "namespaces": ["operators"]}]
        intervals = webhook.Intervals(**INTERVALS, confirm_absence_s=0.2)
        parsed = webhook.load_endpoints(json.dumps([each | fields for each in endpoints]))
        return enable_webhook(webhook.WebhookConfig(parsed, intervals=intervals))

    def class_spec(self, policy: str) -> Object:
        return {"parameters": {"endpoint": "main"}}

    def supports(self, rdtype: str) -> bool:
        return rdtype in self.backend.types

    async def _forward(self, request: web.BaseRequest) -> web.Response:
        body = json.loads(await request.read() or "null")
        if not self._available:
            return web.Response(status=500)
        if (request.method, request.path) == ("POST", "/records"):
            return await self._write(request, body)
        status, reply = await self.backend.handle(request.method, request.path, body)
        if request.path == "/records":
            reply = reply and [each for each in reply if self.hidden is None or not self.hidden(each["dnsName"])]
        return web.json_response(reply, status=status)

    async def _write(self, request: web.BaseRequest, body: Object) -> web.Response:
        lost, status = self._begin_write(), 204
        if any(self._rejected in each["targets"] for each in (*body["create"], *body["updateNew"])):
            return web.Response(status=500)
        if lost != "request" and not self.ignores_writes:
            status, _ = await self.backend.handle("POST", "/records", body)
            self._end_write()
        if lost and request.transport is not None:
            request.transport.abort()
        return web.Response(status=status)
