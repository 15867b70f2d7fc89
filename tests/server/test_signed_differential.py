"""Differential DNSSEC tests against NSD, Knot and BIND, on random zones signed by dnssec-signzone.

The reference servers differ in which redundant proofs they include. Our answer must match at least one server.
Among the matching servers, our authority section must lie between the intersection and the union of theirs.
"""

import socket
import subprocess
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import dns.flags
import dns.message
import dns.rcode
import dns.rdatatype
import dns.rrset
import pytest
from hypothesis import HealthCheck, Phase, given, settings
from hypothesis import strategies as st

from lib.zonemodel.name import WireName
from lib.zonemodel.rrset import RRset, ZoneData
from server.config import ZoneFile
from server.zone.lookup import MAX_CHAIN
from tests.effort import effort
from tests.server import zone_strategy
from tests.server.client import DnsClient, framed, read_framed
from tests.server.differential import BATCH_SIZE, QueryCase, requires_reference_servers, write_zones
from tests.server.peer import run_peer
from tests.server.threaded_server import config, run_in_thread
from tests.support.name_servers import KINDS as PEERS

SIGNING_MODES: tuple[tuple[str, ...], ...] = (
    (),
    ("-3", "-", "-H", "0"),
    ("-3", "aabb", "-H", "3"),
    ("-3", "-", "-H", "0", "-A"),
)
"""dnssec-signzone options, used in rotation: NSEC, NSEC3, salted NSEC3 and NSEC3 with opt-out."""

NOT_COMPARED = {"SOA", "MX", "TYPE65280"}
MIN_PEERS = 2

type Row = tuple[str, int, str, str, str]


@dataclass(frozen=True)
class Response:
    """A response normalized for comparison. RRSIGs are compared only by the type that they cover."""

    rcode: str
    authoritative: bool
    answer: frozenset[Row]
    authority: frozenset[Row]

    @classmethod
    def from_message(cls, reply: dns.message.Message) -> Response:
        answer, authority = rows(reply.answer), rows(reply.authority)
        if answer and not any(kind == "SOA" for _, _, kind, _, _ in authority):
            authority = frozenset(row for row in authority if "NS" not in row[2:4])  # NS is optional here.
        return cls(dns.rcode.to_text(reply.rcode()), bool(reply.flags & dns.flags.AA), answer, authority)


def rows(section: list[dns.rrset.RRset]) -> frozenset[Row]:
    return frozenset(
        (
            rrset.name.canonicalize().to_text(),
            rrset.ttl,
            dns.rdatatype.to_text(rrset.rdtype),
            dns.rdatatype.to_text(rrset.covers),
            "" if rrset.covers else rdata.to_digestable().hex(),
        )
        for rrset in section
        for rdata in rrset
    )


def sign(apex: str, path: Path, mode: Sequence[str]) -> Path | None:
    """Sign a zone and return the new file, or None if the signer rejects the zone."""
    make = ["dnssec-keygen", "-q", "-a", "ECDSAP256SHA256", "-f", "KSK", "-K", str(path.parent), apex]
    key = subprocess.run(make, capture_output=True, text=True, check=True).stdout.strip()
    with path.open("a") as file:
        file.write((path.parent / f"{key}.key").read_text())
    signed = path.with_suffix(".signed")
    command = ["dnssec-signzone", "-P", "-q", "-z", "-o", apex, "-f", str(signed), *mode, str(path), key]
    found = subprocess.run(command, cwd=path.parent, capture_output=True, check=False)
    return None if found.returncode else signed


def query_all(target: DnsClient, questions: Sequence[QueryCase]) -> list[dns.message.Message]:
    found: dict[int, dns.message.Message] = {}
    with target.connect() as client:
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for first in range(0, len(questions), BATCH_SIZE):
            batch = questions[first : first + BATCH_SIZE]
            for number, each in enumerate(batch):
                query = dns.message.make_query(each.name, each.kind, id=number, flags=0, want_dnssec=True)
                client.sendall(framed(query.to_wire()))
            for _ in batch:
                reply = dns.message.from_wire(read_framed(client))
                found[first + reply.id] = reply
    return [found[number] for number in range(len(questions))]


def assert_signed(query_case: QueryCase, reply: dns.message.Message) -> None:
    """Assert that every RRset has an RRSIG, except NS records and CNAMEs synthesized from a DNAME."""
    for section in (reply.answer, reply.authority):
        signed = {(rrset.name, rrset.covers) for rrset in section if rrset.covers}
        has_dname = any(rrset.rdtype == dns.rdatatype.DNAME for rrset in section)
        for rrset in section:
            if rrset.covers or rrset.rdtype == dns.rdatatype.NS or (has_dname and rrset.rdtype == dns.rdatatype.CNAME):
                continue
            assert (rrset.name, rrset.rdtype) in signed, f"{query_case}: {rrset} has no signature"


def compare(zones: Sequence[ZoneData], folder: Path, names: Sequence[str] = ()) -> None:
    """Compare responses for the relative `names`, or by default for names in and near each zone."""
    unsigned, questions = write_zones([with_apex_wildcard(number, zone) for number, zone in enumerate(zones)], folder)
    signed = {
        apex: sign(apex, path, SIGNING_MODES[number % len(SIGNING_MODES)])
        for number, (apex, path) in enumerate(unsigned.items())
    }
    files = {apex: path for apex, path in signed.items() if path is not None}
    assert files
    if names:
        questions = [
            QueryCase(apex, f"{name}.{apex}", kind) for apex in files for name in names for kind in ("A", "NS", "DS")
        ]
    questions = [each for each in questions if each.zone in files and each.kind not in NOT_COMPARED]
    with run_in_thread(config(zone_files=tuple(map(ZoneFile, files.values())))) as server:
        ours = query_all(server.target, questions)
    for query_case, reply in zip(questions, ours, strict=True):
        assert_signed(query_case, reply)
    theirs = []
    for peer in PEERS:
        with ExitStack() as stack:
            theirs.append(query_all(stack.enter_context(run_peer(peer, folder / peer, files)), questions))
    for query_case, reply, *others in zip(questions, ours, *theirs, strict=True):
        if sum(rrset.rdtype == dns.rdatatype.CNAME for rrset in reply.answer) >= MAX_CHAIN:
            continue  # Each server has its own chain limit.
        responses = [
            Response.from_message(other)
            for other in others
            if dns.rcode.to_text(other.rcode()) not in {"SERVFAIL", "REFUSED"}
        ]
        if len(responses) >= MIN_PEERS:
            assert agrees_with(Response.from_message(reply), responses), (
                f"No reference server agrees on {query_case}.\ndns-api:\n{reply}\nothers:\n{others[0]}\n{others[1]}"
            )


def agrees_with(ours: Response, theirs: Sequence[Response]) -> bool:
    alike = [
        each.authority
        for each in theirs
        if (each.rcode, each.authoritative, each.answer) == (ours.rcode, ours.authoritative, ours.answer)
    ]
    return bool(alike) and frozenset.intersection(*alike) <= ours.authority <= frozenset.union(*alike)


def with_apex_wildcard(number: int, zone: ZoneData) -> ZoneData:
    """Add an apex wildcard to every second zone. It would also match NSEC3 owner names."""
    star = WireName(b"\x01*" + zone.origin)
    if number % 2 == 0 or any(each.rdtype == zone_strategy.DNAME or each.owner == star for each in zone.rrsets):
        return zone
    return ZoneData(zone.origin, (*zone.rrsets, RRset(star, zone_strategy.TXT, 300, (b"\x01*",))))


def large_answer_zone() -> ZoneData:
    """Build a zone whose answers are very large."""
    name = partial(below, zone_strategy.APEX)
    servers = tuple(name(b"ns%d" % number, b"cut") for number in range(300))
    sets = (
        zone_strategy.soa(1),
        zone_strategy.apex_ns(),
        RRset(name(b"big"), zone_strategy.A, 60, tuple(number.to_bytes(4, "big") for number in range(400))),
        *(RRset(name(*labels), zone_strategy.CNAME, 60, (name(b"big"),)) for labels in ((b"alias",), (b"*", b"w"))),
        RRset(name(b"chain"), zone_strategy.CNAME, 60, (name(b"x", b"w"),)),
        RRset(name(b"old"), zone_strategy.DNAME, 60, (name(b"w"),)),
        RRset(name(b"cut"), zone_strategy.NS, 60, servers),
        *(RRset(server, zone_strategy.A, 60, (b"\xc0\0\2\1",)) for server in servers),
    )
    return ZoneData(zone_strategy.APEX, sets)


def below(apex: WireName, *labels: bytes) -> WireName:
    return WireName(b"".join(bytes((len(label),)) + label for label in labels) + apex)


few_zones = st.lists(zone_strategy.zones, min_size=8, max_size=8)
many_zones = st.lists(zone_strategy.zones, min_size=20, max_size=20)
SIZE_CHECKS = [HealthCheck.too_slow, HealthCheck.data_too_large, HealthCheck.large_base_example]
requires_signer = pytest.mark.requires("dnssec-keygen", "dnssec-signzone")


@requires_reference_servers
@requires_signer
@settings(max_examples=1, phases=[Phase.generate], deadline=None, database=None, suppress_health_check=SIZE_CHECKS)
@given(few_zones)
@pytest.mark.slow
@pytest.mark.pure_python
def test_signed_zones_match_reference_servers(tmp_path_factory: pytest.TempPathFactory, zones: list[ZoneData]) -> None:
    compare(zones, tmp_path_factory.mktemp("zones"))


@requires_reference_servers
@requires_signer
@pytest.mark.slow
def test_large_signed_answers_match_reference_servers(tmp_path: Path) -> None:
    names = ("alias", "chain", "x.w", "x.old", "cut", "x.cut", "no")
    compare([large_answer_zone()] * len(SIGNING_MODES), tmp_path, names)


@requires_reference_servers
@requires_signer
@pytest.mark.slow
@pytest.mark.timeout(1800)
@settings(
    max_examples=effort(2, full=10),
    phases=[Phase.generate],
    deadline=None,
    database=None,
    suppress_health_check=SIZE_CHECKS,
)
@given(many_zones)
def test_many_signed_zones_match_reference_servers(
    tmp_path_factory: pytest.TempPathFactory, zones: list[ZoneData]
) -> None:
    compare(zones, tmp_path_factory.mktemp("zones"))
