"""Tests that very large referrals and CNAME answers use bounded time and memory."""

import threading
from functools import partial
from itertools import product
from pathlib import Path

import dns.flags
import dns.message
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from lib.zonemodel.name import WireName
from lib.zonemodel.rdtype import ANY
from lib.zonemodel.rrset import RRset, ZoneData
from lib.zonemodel.zonefile.codec import format_zone_file
from server.answer.matcher import Matcher
from server.answer.response import build_response
from server.config import ZoneFile
from server.listening.tcp import Connection
from server.plane.factory import PURE_PYTHON_ENV
from server.protocol.wire import DeferredReply, Transport
from server.zone.catalog import Catalog
from server.zone.encode import AnswerEncoder, encode_reply
from server.zone.index import ZoneChanges, ZoneIndex
from server.zone.lookup import resolve
from server.zone.validation import validate_zone
from server.zone.version import Zone
from tests.server.client import framed, read_framed
from tests.server.threaded_server import ThreadedServer, config, run_in_thread
from tests.server.zone.versions import with_changes
from tests.server.zone_strategy import (
    APEX,
    APEX_LABELS,
    CNAME,
    NS,
    A,
    addresses,
    apex_ns,
    below_apex,
    soa,
    zones_near_limit,
)
from tests.support.wire_names import from_labels

CUT = from_labels([b"cut", *APEX_LABELS])
MAX_MESSAGE_BYTES = 65535


BIG = below_apex(b"big")
ALIASES = tuple(below_apex(b"alias%d" % number) for number in range(200))
CUTS = tuple(below_apex(b"cut%d" % number) for number in range(200))


def shared_target_zone(count: int, *more: RRset) -> ZoneData:
    """Build a zone in which many CNAMEs and delegations point to one name with `count` addresses."""
    aliases = (RRset(owner, CNAME, 60, (BIG,)) for owner in ALIASES)
    cuts = (RRset(owner, NS, 60, (BIG,)) for owner in CUTS)
    return ZoneData(APEX, (soa(1), apex_ns(), addresses(BIG, count), *more, *aliases, *cuts))


def compile_python(data: ZoneData) -> Zone:
    return Zone(validate_zone(data))


def zone_data(servers: tuple[WireName, ...], sets: tuple[RRset, ...]) -> ZoneData:
    return ZoneData(APEX, (soa(1), apex_ns(), RRset(CUT, NS, 60, servers), *sets))


def referral(zone: Zone, limit: int) -> dns.message.Message:
    """Build the referral for a name below the cut, limited to `limit` octets."""
    name = from_labels([b"www", b"cut", *APEX_LABELS])
    question = name + bytes((0, 1, 0, 1))
    answer = encode_reply(resolve(zone.index, name, A), name)
    remaining = limit - 12 - len(question)
    body, heads = answer.body, answer.headers
    if len(body) > remaining:
        trim = next((trim for trim in answer.trims if trim.size <= remaining), None)
        if trim is None:
            return dns.message.from_wire(b"\0\1" + b"\x82\0\0\1\0\0\0\0\0\0" + question)
        body, heads = body[: trim.size], trim.headers
    return dns.message.from_wire(b"\0\1" + heads[0] + question + body)


def test_wildcard_provides_glue_for_many_name_servers() -> None:
    wild = addresses(from_labels([b"*", *APEX_LABELS]), 300)
    servers = tuple(sorted(from_labels([b"ns%d" % number, *APEX_LABELS]) for number in range(300)))
    zone = Zone(validate_zone(zone_data(servers, (wild,))))
    found = referral(zone, MAX_MESSAGE_BYTES)
    assert not found.flags & dns.flags.TC
    assert len(found.authority[0]) == len(servers)
    assert all(len(rrset) == len(wild.rdatas) for rrset in found.additional)


def test_oversized_required_glue_sets_tc() -> None:
    sets = tuple(addresses(from_labels([b"ns%d" % number, b"cut", *APEX_LABELS]), 4000) for number in range(17))
    zone = Zone(validate_zone(zone_data(tuple(each.owner for each in sets), sets)))
    assert referral(zone, MAX_MESSAGE_BYTES).flags & dns.flags.TC


def test_encoding_of_huge_any_answer_stops_at_limit() -> None:
    owner = from_labels([b"many", *APEX_LABELS])
    data = tuple(number.to_bytes(2, "big") for number in range(4600))
    sets = (RRset(owner, rdtype, 60, data) for rdtype in range(65280, 65300))
    index = validate_zone(ZoneData(APEX, (soa(1), apex_ns(), *sets)))
    for size_limit in (512, 1232, MAX_MESSAGE_BYTES):
        answer = encode_reply(resolve(index, owner, ANY), owner, max_octets=size_limit)
        assert size_limit < len(answer.body) < size_limit + 20


@pytest.mark.parametrize("above", [APEX, CUT], ids=["optional", "required"])
@pytest.mark.parametrize("addressed", [1, 2000])
def test_glue_lookup_stops_when_message_is_full(above: WireName, addressed: int) -> None:
    servers = tuple(WireName(b"\x05%05d" % number + above) for number in range(2000))
    sets = tuple(addresses(owner, 2) for owner in servers[-addressed:])
    index = CountingIndex(validate_zone(zone_data(servers, sets)))
    for size_limit in (512, 1232):
        resolve(index, CUT, A, None, size_limit)  # type: ignore[arg-type]  # Duck-typed index.
    assert index.looked_up < 10


class CountingIndex:
    """A `ZoneIndex` wrapper that counts name lookups."""

    def __init__(self, index: ZoneIndex) -> None:
        self._index = index
        self.looked_up = 0

    def exists(self, name: WireName) -> bool:
        self.looked_up += 1
        return self._index.exists(name)

    def __getattr__(self, name: str) -> object:
        return getattr(self._index, name)


KINDS = (((), b"host"), ((), b"alias"), ((), b"cut"), ((b"ns",), b"cut"), ((b"x",), b"cut"))
"""Leading labels of the names to query."""


@settings(deadline=None)
@given(zones_near_limit(), st.integers(512, 8192))
@pytest.mark.slow
@pytest.mark.pure_python
def test_stopping_encoding_early_does_not_change_response(data: ZoneData, limit: int) -> None:
    index = validate_zone(data)
    owners = [below_apex(*above, b"%s%d" % (label, number)) for above, label in KINDS for number in range(3)]
    for owner, qtype in product((*owners, APEX), (A, NS, ANY)):
        packet = bytes(12) + owner + bytes((0, qtype, 0, 1))
        replies = {
            build_response(
                packet,
                len(packet),
                encode_reply(resolve(index, owner, qtype, None, size_limit), owner, max_octets=size_limit),
                0,
                b"",
                limit,
            )
            for size_limit in (MAX_MESSAGE_BYTES, limit)
        }
        assert len(replies) == 1


def master_file(folder: Path, count: int) -> ZoneFile:
    path = folder / "zone"
    path.write_text(format_zone_file(shared_target_zone(count)))
    return ZoneFile(path)


@pytest.mark.slow
def test_large_cname_target_is_served_correctly_across_updates(tmp_path: Path) -> None:
    with run_in_thread(config(zone_files=(master_file(tmp_path, 4000),))) as server:
        assert_served(server, 4000)
        for count in (4001, 2, 4000):
            catalog, changes = server.server.catalog, ZoneChanges((addresses(BIG, count),))
            zone = catalog.zones[APEX]
            later = with_changes(zone, changes)
            server.read(partial(catalog.replace, later))
            assert_served(server, count)
        master_file(tmp_path, 3000)
        server.reload()
        assert_served(server, 3000)


def assert_served(server: ThreadedServer, count: int) -> None:
    for name in ("alias0.z.test.", "Alias199.Z.test."):
        full = server.target.query(name, "A", tcp=True)
        assert len(full.answer[0]) == 1
        assert len(full.answer[1]) == count
        for short in (server.target.query(name, "A"), server.target.query(name, "A", use_edns=0, payload=65535)):
            assert bool(short.flags & dns.flags.TC) is (count > 70)
            assert len(short.answer) == (0 if count > 70 else 2)
    for name in ("cut0.z.test.", "x.cut199.z.test."):
        full = server.target.query(name, "A", tcp=True)
        assert len(full.additional[0]) == count
        short = server.target.query(name, "A")
        assert short.authority == full.authority
        assert len(short.additional) == (0 if count > 30 else 1)
        assert not short.flags & dns.flags.TC


def trigger_idle_timeout(connection: Connection) -> None:
    connection.last_activity_s -= 1000
    connection._check_idle()


@pytest.mark.slow
@pytest.mark.pure_python
def test_large_tcp_answer_does_not_block_later_queries(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(PURE_PYTHON_ENV, "1")
    path = tmp_path / "zone"
    servers = tuple(below_apex(b"ns%d" % number, b"cut") for number in range(1000))
    path.write_text(format_zone_file(zone_data(servers, tuple(addresses(server, 1) for server in servers))))
    with run_in_thread(config(zone_files=(ZoneFile(path),))) as server, server.target.connect() as client:
        proceed, service = threading.Event(), server.server.listeners._context
        service.executor.submit(proceed.wait, 20)
        long, quick = (
            dns.message.make_query(name, "A", id=id_) for id_, name in enumerate(("x.cut.z.test.", "z.test."))
        )
        client.sendall(framed(long.to_wire()) + framed(quick.to_wire()))
        assert dns.message.from_wire(read_framed(client)).id == quick.id
        counted = server.read(lambda: sum(server.server.counters.tcp))
        (connection,) = server.read(lambda: [each for tcp in server.server.listeners._tcp for each in tcp.connections])
        server.read(partial(trigger_idle_timeout, connection))
        proceed.set()
        reply = dns.message.from_wire(read_framed(client))
        assert (reply.id, len(reply.authority[0]), len(reply.additional)) == (long.id, 1000, 1000)
        assert server.read(lambda: sum(server.server.counters.tcp)) == counted + 1


def test_large_answer_encodes_few_records_on_event_loop(monkeypatch: pytest.MonkeyPatch) -> None:
    catalog = Catalog()
    servers = tuple(below_apex(b"ns%d" % number, b"cut") for number in range(2000))
    catalog.replace(compile_python(zone_data(servers, tuple(addresses(server, 1) for server in servers))))
    packet = dns.message.make_query("x.cut.z.test.", "A").to_wire()
    encoded: list[int] = []
    full = AnswerEncoder.add

    def add(self: AnswerEncoder, rrset: RRset, qname: bytes) -> int:
        encoded.append(full(self, rrset, qname))
        return encoded[-1]

    monkeypatch.setattr(AnswerEncoder, "add", add)
    for transport in (Transport.TCP, Transport.TLS):
        encoded.clear()
        reply = Matcher(catalog).answer(packet, "192.0.2.1", transport)
        assert isinstance(reply, DeferredReply)
        assert sum(encoded) < 400
    encoded.clear()
    assert isinstance(Matcher(catalog).answer(packet, "192.0.2.1", Transport.UDP), bytes)
    assert sum(encoded) < 100
