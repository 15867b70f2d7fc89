"""Invariants to check after a crash."""

from __future__ import annotations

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


def first_serial(stage: Harness, newest: int) -> int:
    """Return the serial in the first response after a restart, asserting that it is at least `newest`."""
    query = dns.message.make_query(stage.domain, "SOA", flags=0)
    deadline = time.monotonic() + START_S
    while time.monotonic() < deadline:
        try:
            reply = dns.query.udp(query, stage.server.host, REPLY_S, stage.server.port)
        except (dns.exception.Timeout, ConnectionRefusedError):
            continue
        assert reply.rcode() == dns.rcode.NOERROR, reply
        serial = int(reply.answer[0][0].serial)
        assert serial >= newest
        return serial
    raise AssertionError("the name server did not answer")


def assert_answers_are_recent(stage: Harness, slots: Iterable[TrackedRecord]) -> None:
    """Assert that each answer matches a value written since the last convergence."""
    for slot in slots:
        reply = stage.query(slot.owner, slot.type)
        if reply.rcode() == dns.rcode.NXDOMAIN:
            assert None in slot.window, slot
        else:
            assert reply.rcode() == dns.rcode.NOERROR, reply
            possible = [each.records(stage.domain) for each in slot.window if each is not None]
            assert records(reply.answer) in possible, slot


async def assert_nothing_is_lost(stage: Harness, slots: Iterable[TrackedRecord]) -> None:
    """Assert that every acknowledged write is stored."""
    listing = await stage.client.list(RECORD_SETS, namespace=stage.namespace)
    stored = {obj["metadata"]["name"]: obj for obj in listing.items}
    for slot in slots:
        slot.resolve(stored.pop(slot.name, None))
    assert stored == {}


async def until_converged(stage: Harness, slots: Sequence[TrackedRecord]) -> None:
    """Wait until every RecordSet is Programmed or deleted."""
    await stage.until_all_programmed(RECORD_SETS, {slot.name for slot in slots if slot.state is not None})
    for slot in slots:
        if slot.state is None:
            await stage.until_deleted(RECORD_SETS, slot.name)


def assert_all_answered(stage: Harness, slots: Iterable[TrackedRecord]) -> None:
    """Assert that DNS answers match the stored RecordSets, and mark them as served."""
    for slot in slots:
        if slot.state is None:
            assert stage.rcode(slot.owner, slot.type) == "NXDOMAIN", slot
        else:
            stage.assert_answered([slot.state])
        slot.mark_served()
