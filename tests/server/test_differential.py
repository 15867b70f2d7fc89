"""Differential tests against NSD, Knot and BIND on random zones.

Servers that are not installed, and zones that a server rejects, are skipped.
"""

import socket
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

import dns.flags
import dns.message
import dns.name
import dns.rcode
import dns.rdatatype
import pytest
from hypothesis import HealthCheck, Phase, given, settings
from hypothesis import strategies as st

from lib.zonemodel.rrset import ZoneData
from server.config import ZoneFile
from server.zone.lookup import MAX_CHAIN
from tests.effort import effort
from tests.server import zone_strategy
from tests.server.client import DnsClient, Record, framed, read_framed, records
from tests.server.differential import (
    BATCH_SIZE,
    QueryCase,
    requires_reference_servers,
    write_zones,
)
from tests.server.peer import run_peer
from tests.server.threaded_server import config, run_in_thread
from tests.support.name_servers import KINDS as PEERS


@dataclass(frozen=True)
class Response:
    """A response normalized for comparison: unordered, and without optional NS and additional records."""

    rcode: str
    authoritative: bool
    answer: frozenset[Record]
    authority: frozenset[Record]

    @classmethod
    def from_message(cls, reply: dns.message.Message) -> Response:
        answer = frozenset(records(reply.answer))
        authority = frozenset(records(reply.authority))
        authoritative = bool(reply.flags & dns.flags.AA)
        if answer and {kind for _, _, kind, _ in authority} <= {"NS"} and authoritative and not _is_referral(reply):
            authority = frozenset()
        return cls(dns.rcode.to_text(reply.rcode()), authoritative, answer, authority)


def _is_referral(reply: dns.message.Message) -> bool:
    """Return whether a CNAME chain ends at a delegation, in which case the NS records are required."""
    question = reply.question[0].rdtype
    kinds = {rrset.rdtype for rrset in reply.answer}
    return question not in kinds and dns.rdatatype.CNAME in kinds


def is_cname_loop(query_case: QueryCase, ours: Response, theirs: Response) -> bool:
    """Allow SERVFAIL for a CNAME loop. RFC 1034 section 3.6.2 specifies no RCODE; we follow NSD and Knot."""
    targets = {
        name: dns.name.from_wire(bytes.fromhex(data), 0)[0].to_text()
        for name, _, kind, data in ours.answer
        if kind == "CNAME"
    }
    name, seen = query_case.name, set[str]()
    while name in targets and name not in seen:
        seen.add(name)
        name = targets[name]
    return name in seen and theirs.rcode == "SERVFAIL"


def is_endless_chain(query_case: QueryCase, ours: Response, theirs: Response) -> bool:
    """Allow any limit on an endless DNAME chain, because RFC 1034 section 7.1 does not specify one."""
    return sum(kind == "CNAME" for _, _, kind, _ in ours.answer) >= MAX_CHAIN


ALLOWED_DIFFERENCES: dict[str, tuple[Callable[[QueryCase, Response, Response], bool], ...]] = {
    "nsd": (is_endless_chain,),
    "knot": (is_endless_chain,),
    "bind": (is_endless_chain, is_cname_loop),
}


def query_all(target: DnsClient, questions: Sequence[QueryCase]) -> list[dns.message.Message]:
    """Pipeline the queries over one connection and return the responses in query order."""
    found: dict[int, dns.message.Message] = {}
    with target.connect() as client:
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for first in range(0, len(questions), BATCH_SIZE):
            batch = questions[first : first + BATCH_SIZE]
            queries = (
                dns.message.make_query(each.name, each.kind, id=number, flags=0).to_wire()
                for number, each in enumerate(batch)
            )
            client.sendall(b"".join(map(framed, queries)))
            for _ in batch:
                reply = dns.message.from_wire(read_framed(client))
                found[first + reply.id] = reply
    return [found[number] for number in range(len(questions))]


def assert_same_responses(
    peer: str, questions: Sequence[QueryCase], ours: Sequence[Response], theirs: Mapping[QueryCase, Response]
) -> None:
    for query_case, mine in zip(questions, ours, strict=True):
        other = theirs.get(query_case)
        if (
            other is None
            or other == mine
            or any(is_allowed(query_case, mine, other) for is_allowed in ALLOWED_DIFFERENCES[peer])
        ):
            continue
        raise AssertionError(f"Responses to {query_case} differ.\n{peer}: {other}\ndns-api: {mine}")


def compare(zones: Sequence[ZoneData], folder: Path) -> None:
    files, questions = write_zones(zones, folder)
    with run_in_thread(config(zone_files=tuple(map(ZoneFile, files.values())))) as server:
        ours = list(map(Response.from_message, query_all(server.target, questions)))
    for peer in PEERS:
        with ExitStack() as stack:
            target = stack.enter_context(run_peer(peer, folder / peer, files))
            soas = query_all(target, [QueryCase(apex, apex, "SOA") for apex in files])
            served = {apex for apex, reply in zip(files, soas, strict=True) if reply.rcode() == dns.rcode.NOERROR}
            assert len(served) > len(files) // 2, f"{peer} serves {len(served)} of {len(files)} zones"
            known = [each for each in questions if each.zone in served]
            assert_same_responses(
                peer,
                questions,
                ours,
                dict(zip(known, map(Response.from_message, query_all(target, known)), strict=True)),
            )


few_zones = st.lists(zone_strategy.zones, min_size=3, max_size=3)
many_zones = st.lists(zone_strategy.zones, min_size=20, max_size=20)
SIZE_CHECKS = [HealthCheck.too_slow, HealthCheck.data_too_large, HealthCheck.large_base_example]


@requires_reference_servers
@settings(max_examples=2, phases=[Phase.generate], deadline=None, database=None, suppress_health_check=SIZE_CHECKS)
@given(few_zones)
@pytest.mark.slow
@pytest.mark.pure_python
def test_random_zones_match_reference_servers(tmp_path_factory: pytest.TempPathFactory, zones: list[ZoneData]) -> None:
    compare(zones, tmp_path_factory.mktemp("zones"))


@requires_reference_servers
@pytest.mark.slow
@pytest.mark.timeout(1800)
@settings(
    max_examples=effort(3, full=40),
    phases=[Phase.generate],
    deadline=None,
    database=None,
    suppress_health_check=SIZE_CHECKS,
)
@given(many_zones)
def test_many_random_zones_match_reference_servers(
    tmp_path_factory: pytest.TempPathFactory, zones: list[ZoneData]
) -> None:
    compare(zones, tmp_path_factory.mktemp("zones"))
