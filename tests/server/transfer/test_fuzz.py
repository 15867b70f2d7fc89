"""Property tests with corrupted transfer, NOTIFY and TSIG requests."""

import asyncio
import time
from collections.abc import Iterator
from pathlib import Path

import dns.message
import dns.opcode
import pytest
from hypothesis import given
from hypothesis import strategies as st

from lib.zonemodel.hosted_zone import Transfer
from lib.zonemodel.name import to_wire
from lib.zonemodel.protocol.tsig import TsigAlgorithm, TsigKey, sign_request
from server.app import NameServer
from server.config import Address, ServerConfig, ZoneFile
from server.protocol.keyring import parse_key_name
from server.protocol.wire import DeferredReply, StreamedReply, Transport
from server.transfer.config import TransferConfig
from tests.server.transfer.harness import ZONE, query
from tests.server.transfer.zone import MutableZone
from tests.support.name_servers import HOST

KEY = TsigKey(parse_key_name("k"), TsigAlgorithm.HMAC_SHA256, b"secret of this test")


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NameServer]:
    """Yield a server with one primary zone and one unavailable zone. Its event loop is paused."""
    folder: Path = tmp_path_factory.mktemp("fuzz")
    (folder / "keys").write_text("hmac-sha256:k:c2VjcmV0IG9mIHRoaXMgdGVzdA==\n")
    MutableZone().fill(30).write(folder / "zone")
    transfer = TransferConfig(
        key_files=(folder / "keys",),
        all_zones=Transfer(allow=(HOST,)),
    )
    loop = asyncio.new_event_loop()
    config = ServerConfig((Address(HOST, 0),), zone_files=(ZoneFile(folder / "zone"),), transfer=transfer)

    async def make() -> NameServer:
        instance = NameServer(config)
        await instance.start()
        instance.catalog.mark_unavailable(to_wire("pulled.test"))
        return instance

    instance = loop.run_until_complete(make())
    yield instance
    loop.run_until_complete(instance.stop())
    loop.close()


@st.composite
def requests(draw: st.DrawFn) -> bytes:
    """Generate a signed or unsigned request and corrupt some of its bytes."""
    name = draw(st.sampled_from([ZONE, "pulled.test", "elsewhere.test", "www.edit.test", "."]))
    kind = draw(st.sampled_from(["AXFR", "IXFR", "SOA", "TXT", "ANY"]))
    message = query(kind, "edit.test" if name == "." else name, serial=draw(st.sampled_from([None, 0, 1, 2**31])))
    message.id = draw(st.integers(0, 65535))
    message.set_opcode(draw(st.sampled_from([dns.opcode.QUERY, dns.opcode.NOTIFY, dns.opcode.STATUS])))
    if draw(st.booleans()):
        message.use_edns(draw(st.sampled_from([0, 0, 1])), payload=draw(st.integers(0, 65535)))
    octets = message.to_wire()
    if draw(st.booleans()):
        octets = sign_request(octets, KEY, time.time() + draw(st.sampled_from([0, 0, 1000])))[0]
    changed = bytearray(octets)
    for _ in range(draw(st.integers(0, 3))):
        changed[draw(st.integers(0, len(changed) - 1))] = draw(st.integers(0, 255))
    end = draw(st.one_of(st.just(len(changed)), st.integers(0, len(changed))))
    return bytes(changed[:end]) + draw(st.sampled_from([b"", b"", b"\0"]))


@given(requests(), st.sampled_from(Transport))
def test_corrupted_request_gets_valid_response(server: NameServer, packet: bytes, transport: Transport) -> None:
    reply = server.listeners.matcher.answer(packet, HOST, transport)
    if isinstance(reply, StreamedReply):
        assert transport is not Transport.UDP
        return
    assert not isinstance(reply, DeferredReply)  # The zone has no large answers.
    if len(packet) < 12 or packet[2] & 0x80:
        assert reply is None
        return
    assert reply is not None
    assert reply[:2] == packet[:2]
    assert reply[2] & 0x80
    assert len(reply) <= (1232 if transport is Transport.UDP else 65535)
    if reply[2] >> 3 & 0xF in (dns.opcode.QUERY, dns.opcode.NOTIFY):  # Other opcodes use different formats.
        dns.message.from_wire(reply, keyring=False)
