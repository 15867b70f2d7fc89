"""Tests against answers on which other name servers agree."""

from collections.abc import Iterator
from typing import Any

import dns.flags
import dns.message
import dns.rcode
import dns.rdatatype
import dns.rrset
import pytest

from server.config import ZoneFile
from tests.server.threaded_server import ThreadedServer, config, run_in_thread
from tests.support.data import read_yaml

VECTORS = read_yaml("peer-answers.yaml")


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ThreadedServer]:
    folder = tmp_path_factory.mktemp("zones")
    for name, text in VECTORS["zones"].items():
        (folder / name).write_text(text)
    files = tuple(ZoneFile(path, path.name) for path in sorted(folder.iterdir()))
    with run_in_thread(config(zone_files=files)) as found:
        yield found


def lines(section: list[dns.rrset.RRset]) -> set[str]:
    """Format records like the vector file, which omits SOA RDATA."""
    found = set()
    for rrset in section:
        kind = dns.rdatatype.to_text(rrset.rdtype)
        for rdata in rrset:
            data = "" if kind == "SOA" else f" {rdata.to_text(chunksize=0) if kind == 'DS' else rdata}"
            found.add(f"{rrset.name} {rrset.ttl} {kind}{data}")
    return found


@pytest.mark.parametrize("case", VECTORS["queries"], ids=lambda case: f"{case['qname'][-30:]} {case['qtype']}")
def test_answer_matches_reference_server_consensus(case: dict[str, Any], server: ThreadedServer) -> None:
    reply = server.target.query(case["qname"], case["qtype"])
    assert dns.rcode.to_text(reply.rcode()) == case["rcode"]
    assert bool(reply.flags & dns.flags.AA) is case["aa"]
    assert not reply.flags & dns.flags.TC
    assert lines(reply.answer) == set(case["answer"])
    is_authority_optional = case["answer"] and case["aa"] and not case["authority"]
    if not is_authority_optional:
        assert lines(reply.authority) == set(case["authority"])
    assert lines(reply.additional) >= set(case["additional"])
