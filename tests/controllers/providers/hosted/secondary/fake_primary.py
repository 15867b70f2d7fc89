"""A scriptable TCP primary that can send invalid transfers."""

import asyncio
import struct
from collections.abc import Callable, Sequence

import dns.flags
import dns.message
import dns.rdatatype
import dns.rrset

from tests.support.name_servers import HOST

ZONE = "edit.test"

type Script = Callable[[dns.message.Message], Sequence[bytes]]
"""A function that maps a request to its response messages."""


def soa(serial: int) -> str:
    return f"edit.test. 300 IN SOA ns.edit.test. host.edit.test. {serial} 3600 1 86400 60"


def zone_records(serial: int, *hosts: str) -> list[str]:
    """Return the records of an AXFR, without the closing SOA."""
    return [
        soa(serial),
        "edit.test. 300 IN NS ns.edit.test.",
        *(f"{host}.edit.test. 300 IN A 192.0.2.{number}" for number, host in enumerate(hosts, 1)),
    ]


def reply(request: dns.message.Message, *records: str) -> bytes:
    """Build a response with these answer records, in order."""
    message = dns.message.make_response(request)
    message.flags |= dns.flags.AA
    for text in records:
        owner, ttl, klass, kind, data = text.split(" ", 4)
        message.answer.append(dns.rrset.from_text(owner, int(ttl), klass, kind, data))
    return message.to_wire(want_shuffle=False)


class FakePrimary:
    """A primary that answers with the `soa`, `axfr` and `ixfr` scripts and records each QTYPE in `requests`."""

    def __init__(self) -> None:
        self.port = 0
        self.requests: list[str] = []
        self.serve(1, "www")
        self._server: asyncio.Server | None = None

    def serve(self, serial: int, *hosts: str) -> None:
        """Answer both AXFR and IXFR with a full zone that contains `hosts`."""
        records = zone_records(serial, *hosts)
        self.axfr: Script = lambda request: [reply(request, *records, records[0])]
        self.ixfr: Script = self.axfr
        self.soa: Script = lambda request: [reply(request, soa(serial))]

    async def __aenter__(self) -> FakePrimary:
        self._server = await asyncio.start_server(self._serve, HOST, 0)
        self.port = self._server.sockets[0].getsockname()[1]
        return self

    async def __aexit__(self, *_: object) -> None:
        assert self._server is not None
        self._server.close()
        await self._server.wait_closed()

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            (size,) = struct.unpack("!H", await reader.readexactly(2))
            request = dns.message.from_wire(await reader.readexactly(size))
            kind = dns.rdatatype.to_text(request.question[0].rdtype)
            self.requests.append(kind)
            for octets in {"AXFR": self.axfr, "IXFR": self.ixfr}.get(kind, self.soa)(request):
                writer.write(struct.pack("!H", len(octets)) + octets)
            await writer.drain()
        except ConnectionError, asyncio.IncompleteReadError:
            pass
        finally:
            writer.close()
