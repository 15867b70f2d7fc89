"""One query and what came of it, as observers see it.

The query log: one query in so many, as a line.

Owns the sampling and the line. Lines are written between queries, a few at a time, never within the answering of one.
"""

from __future__ import annotations

import asyncio
import time
from collections import deque
from dataclasses import dataclass, field
from typing import Any, Final, Protocol

import dns.flags
import dns.rcode
import dns.rdataclass
import structlog

from server.protocol.presentation import format_name, format_type
from server.protocol.wire import MalformedQueryError, Transport, read_question, read_rcode

Endpoint = tuple[str, int]
"""A numeric address and a port."""


@dataclass(frozen=True, slots=True)
class Exchange:
    """`reply` is None when there was none. `time_ns` is Unix time."""

    transport: Transport
    client: Endpoint
    server: Endpoint
    query: bytes
    reply: bytes | None
    time_ns: int = field(default_factory=time.time_ns)

    @property
    def size_bytes(self) -> int:
        return len(self.query) + (0 if self.reply is None else len(self.reply))


class Observer(Protocol):
    """Somebody who is told about every query, from within its handling: taking note must be quick and must not raise."""

    def observe(self, exchange: Exchange) -> None: ...


_MAX_QUEUED: Final = 1000
_BATCH_SIZE: Final = 16

log = structlog.get_logger(__name__)


class QueryLog:
    """Logs one query in `one_in`; lines that come faster than they are written are left out."""

    def __init__(self, sample_interval: int) -> None:
        self.dropped = 0
        self._sample_interval = sample_interval
        self._until_next = 1
        self._queue: deque[Exchange] = deque()
        self._not_empty = asyncio.Event()

    def observe(self, exchange: Exchange) -> None:
        self._until_next -= 1
        if self._until_next:
            return
        self._until_next = self._sample_interval
        if len(self._queue) < _MAX_QUEUED:
            self._queue.append(exchange)
            self._not_empty.set()
        else:
            self.dropped += 1

    async def run(self) -> None:
        """Write lines until cancelled, then what is left."""
        try:
            while True:
                await self._not_empty.wait()
                self._not_empty.clear()
                while self._queue:
                    self._write_batch()
                    await asyncio.sleep(0)  # answering queries comes first
        finally:
            while self._queue:
                self._write_batch()

    def _write_batch(self) -> None:
        for _ in range(min(_BATCH_SIZE, len(self._queue))):
            log.info("query", **query_fields(self._queue.popleft()))


def query_fields(exchange: Exchange) -> dict[str, Any]:
    """Return the fields of a line: who asked what, over which transport, and what came back."""
    reply = exchange.reply
    return {
        "client": exchange.client[0],
        "port": exchange.client[1],
        "transport": exchange.transport.name.lower(),
        **_question_fields(exchange.query),
        "rcode": "none" if reply is None else dns.rcode.to_text(dns.rcode.Rcode.make(read_rcode(reply))),
        "flags": "" if reply is None else dns.flags.to_text(int.from_bytes(reply[2:4], "big") & 0x87B0).lower(),
        "size": 0 if reply is None else len(reply),
    }


def _question_fields(query: bytes) -> dict[str, str]:
    try:
        question = read_question(query)
    except (MalformedQueryError, IndexError):
        return {"name": "", "type": "", "class": ""}
    return {
        "name": format_name(question.name),
        "type": format_type(question.qtype),
        "class": dns.rdataclass.to_text(dns.rdataclass.RdataClass.make(question.qclass)),
    }
