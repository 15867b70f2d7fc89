"""Tests that zones are replaced atomically under load, without losing queries."""

import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import dns.flags
import dns.message
import dns.rcode
import dns.rdatatype
import pytest

from lib.zonemodel.rrset import RRset
from lib.zonemodel.zonefile.codec import parse_zone_text
from server.config import ZoneFile
from server.zone.index import ZoneChanges
from tests.effort import effort
from tests.server.client import DnsClient
from tests.server.threaded_server import ThreadedServer, config, run_in_thread
from tests.server.zone.versions import with_changes

VERSIONS = effort(40, full=150)
QUESTIONS = [
    ("alias.swap.test.", "A"),
    ("no.swap.test.", "A"),
    ("swap.test.", "NS"),
    ("x.wild.swap.test.", "TXT"),
    ("x.child.swap.test.", "A"),
    ("swap.test.", "SOA"),
]


def text(version: int, hosts: int = 300) -> str:
    """Build a zone that encodes its version in every TTL and in the serial."""
    number = version + 1000
    lines = [
        "$ORIGIN swap.test.",
        f"$TTL {number}",
        f"@ IN SOA ns1 h {number} 2 3 4 {number}",
        "@ IN NS ns1",
        "ns1 IN A 192.0.2.1",
        "alias IN CNAME other",
        "other IN CNAME target",
        f"target IN A 192.0.2.{version % 250}",
        '*.wild IN TXT "x"',
        "child IN NS ns.child",
        "ns.child IN A 192.0.2.9",
        *(f"host{host} IN A 192.0.2.{host % 250}" for host in range(hosts)),
    ]
    return "\n".join(lines) + "\n"


def version_of(reply: dns.message.Message) -> int:
    """Return a response's zone version, asserting that all its records agree."""
    found = {rrset.ttl for section in (reply.answer, reply.authority, reply.additional) for rrset in section}
    for rrset in (*reply.answer, *reply.authority):
        if rrset.rdtype == dns.rdatatype.SOA:
            found |= {rdata.serial for rdata in rrset}
        if rrset.rdtype == dns.rdatatype.A and rrset.name.to_text() == "target.swap.test.":
            assert [rdata.to_text() for rdata in rrset] == [f"192.0.2.{(rrset.ttl - 1000) % 250}"]
    assert len(found) == 1, f"The response mixes zone versions: {reply}"
    return found.pop()


class QueryThread(threading.Thread):
    """A thread that queries continuously and records the zone versions that it sees."""

    def __init__(self, target: DnsClient, *, tcp: bool) -> None:
        super().__init__()
        self.versions: set[int] = set()
        self.failure: BaseException | None = None
        self._target = target
        self._tcp = tcp
        self._done = threading.Event()

    def run(self) -> None:
        latest = 0
        try:
            while not self._done.is_set():
                for name, rdtype in QUESTIONS:
                    version = version_of(self._target.query(name, rdtype, tcp=self._tcp))
                    assert version >= latest, "The zone version went backwards."
                    latest = version
                    self.versions.add(version)
        except BaseException as error:  # noqa: BLE001 - re-raised by finish()
            self.failure = error

    def finish(self) -> None:
        self._done.set()
        self.join(20)
        if self.failure is not None:
            raise self.failure


@contextmanager
def under_load(server: ThreadedServer) -> Iterator[list[QueryThread]]:
    clients = [
        QueryThread(server.target, tcp=False),
        QueryThread(server.target, tcp=False),
        QueryThread(server.target, tcp=True),
    ]
    for client in clients:
        client.start()
    try:
        yield clients
    finally:
        for client in clients:
            client.finish()


def assert_saw_many_versions(clients: list[QueryThread]) -> None:
    assert len(set().union(*(client.versions for client in clients))) > 10


def test_file_reload_is_atomic_under_load(tmp_path: Path) -> None:
    file = tmp_path / "swap.zone"
    file.write_text(text(0))
    with run_in_thread(config(zone_files=(ZoneFile(file),))) as server:
        with under_load(server) as clients:
            for version in range(1, 40):
                file.write_text(text(version))
                server.reload()
        assert_saw_many_versions(clients)


@pytest.mark.slow
def test_incremental_update_is_atomic_under_load(tmp_path: Path) -> None:
    file = tmp_path / "swap.zone"
    file.write_text(text(0))
    with run_in_thread(config(zone_files=(ZoneFile(file),))) as server:
        catalog = server.server.catalog
        (apex,) = catalog.zones
        with under_load(server) as clients:
            for version in range(1, VERSIONS):
                server.read(lambda: replace(server, apex, version))  # noqa: B023 - called immediately
                time.sleep(0)
        assert_saw_many_versions(clients)


def replace(server: ThreadedServer, apex: object, version: int) -> None:
    catalog = server.server.catalog
    zone = next(zone for origin, zone in catalog.zones.items() if origin == apex)
    new: tuple[RRset, ...] = parse_zone_text(text(version), None, "swap").rrsets
    changes = ZoneChanges(tuple(rrset for rrset in new if zone.index.rrsets_at(rrset.owner).get(rrset.rdtype) != rrset))
    catalog.replace(with_changes(zone, changes))
