"""The query observer interface and the sampled query log."""

import asyncio
from abc import ABC, abstractmethod
from collections import deque
from dataclasses import dataclass, field
from typing import Any, Final, override

import dns.flags
import dns.rcode
import dns.rdataclass
import structlog

from lib.base import system
from lib.zonemodel.presentation import format_name, format_type
from server.protocol.wire import MalformedQueryError, Transport, read_question, read_rcode

type Endpoint = tuple[str, int]
"""An IP address and a port."""


@dataclass(frozen=True, slots=True)
class Exchange:
    """A query and its response. `reply` is None if the query was dropped; `time_ns` is Unix time."""

    transport: Transport
    client: Endpoint
    server: Endpoint
    query: bytes
    reply: bytes | None
    time_ns: int = field(default_factory=lambda: int(system.time() * 1e9))

    @property
    def size_bytes(self) -> int:
        return len(self.query) + (0 if self.reply is None else len(self.reply))


class Observer(ABC):
    """A recorder of one in `sample_interval` queries. It runs on the query path, so it must not block or raise."""

    def __init__(self, sample_interval: int) -> None:
        self.sample_interval = sample_interval
        self.dropped = 0
        self._until_next = 1

    def observe(self, exchange: Exchange) -> None:
        """Record the exchange if it is sampled."""
        self._until_next -= 1
        if not self._until_next:
            self._until_next = self.sample_interval
            self.record(exchange)

    @abstractmethod
    def record(self, exchange: Exchange) -> None:
        """Queue a sampled exchange, or count it as dropped."""


_MAX_QUEUED: Final = 1000
_BATCH_SIZE: Final = 64

log = structlog.get_logger(__name__)


class QueryLog(Observer):
    """An observer that logs one in `sample_interval` queries and drops entries when its queue is full."""

    def __init__(self, sample_interval: int) -> None:
        super().__init__(sample_interval)
        self._queue: deque[Exchange] = deque()
        self._not_empty = asyncio.Event()

    @override
    def record(self, exchange: Exchange) -> None:
        if len(self._queue) < _MAX_QUEUED:
            self._queue.append(exchange)
            self._not_empty.set()
        else:
            self.dropped += 1

    async def run(self) -> None:
        """Write queued entries until cancelled, then flush the rest."""
        try:
            while True:
                await self._not_empty.wait()
                self._not_empty.clear()
                while self._queue:
                    self._write_batch()
                    await asyncio.sleep(0)  # Yield to query handling.
        finally:
            while self._queue:
                self._write_batch()

    def _write_batch(self) -> None:
        for _ in range(min(_BATCH_SIZE, len(self._queue))):
            log.info("query", **query_fields(self._queue.popleft()))


def query_fields(exchange: Exchange) -> dict[str, Any]:
    """Return the structured log fields for a query and its response."""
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
    except MalformedQueryError, IndexError:
        return {"name": "", "type": "", "class": ""}
    return {
        "name": format_name(question.name),
        "type": format_type(question.qtype),
        "class": dns.rdataclass.to_text(dns.rdataclass.RdataClass.make(question.qclass)),
    }
