"""Invariants to check after a crash."""

import time
from collections.abc import Iterable, Sequence

import dns.exception
import dns.message
import dns.query
import dns.rcode

from controllers.api.group import RECORD_SETS
from tests.product.harness import Harness
from tests.product.product import START_S
from tests.product.writer import TrackedRecord
from tests.server.client import records

REPLY_S = 0.25


def first_serial(harness: Harness, newest: int) -> int:
    """Return the serial in the first response after a restart, asserting that it is at least `newest`."""
    query = dns.message.make_query(harness.domain, "SOA", flags=0)
    deadline = time.monotonic() + START_S
    while time.monotonic() < deadline:
        try:
            reply = dns.query.udp(query, harness.server.host, REPLY_S, harness.server.port)
        except dns.exception.Timeout, ConnectionRefusedError:
            continue
        assert reply.rcode() == dns.rcode.NOERROR, reply
        serial = int(reply.answer[0][0].serial)
        assert serial >= newest
        return serial
    raise AssertionError("the name server did not answer")


def assert_answers_are_recent(harness: Harness, tracked: Iterable[TrackedRecord]) -> None:
    """Assert that each answer matches a value written since the last convergence."""
    for record in tracked:
        reply = harness.query(record.owner, record.type)
        if reply.rcode() == dns.rcode.NXDOMAIN:
            assert None in record.window, record
        else:
            assert reply.rcode() == dns.rcode.NOERROR, reply
            possible = [each.records(harness.domain) for each in record.window if each is not None]
            assert records(reply.answer) in possible, record


async def assert_nothing_is_lost(harness: Harness, tracked: Iterable[TrackedRecord]) -> None:
    """Assert that every acknowledged write is stored."""
    listing = await harness.client.list(RECORD_SETS, namespace=harness.namespace)
    stored = {obj["metadata"]["name"]: obj for obj in listing.items}
    for record in tracked:
        record.resolve(stored.pop(record.name, None))
    assert stored == {}


async def until_converged(harness: Harness, tracked: Sequence[TrackedRecord]) -> None:
    """Wait until every RecordSet is Programmed or deleted."""
    await harness.until_all_programmed(RECORD_SETS, {record.name for record in tracked if record.state is not None})
    for record in tracked:
        if record.state is None:
            await harness.until_deleted(RECORD_SETS, record.name)


def assert_all_answered(harness: Harness, tracked: Iterable[TrackedRecord]) -> None:
    """Assert that DNS answers match the stored RecordSets, and mark them as served."""
    for record in tracked:
        if record.state is None:
            assert harness.rcode(record.owner, record.type) == "NXDOMAIN", record
        else:
            harness.assert_answered([record.state])
        record.mark_served()
