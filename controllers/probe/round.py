"""One round over a zone: every server is asked every question, all anew.

Owns the order within a round and how a server that does not answer is spared the rest of it. A round is a value when it has ended;
nothing of it is asked from memory.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Final

import dns.message
import dns.rdatatype

from controllers.probe.address import Address
from controllers.probe.answer import (
    NO_ADDRESS,
    NOT_AUTHORITATIVE,
    TIMED_OUT,
    TOO_MANY,
    Answer,
    AnswerKind,
    Question,
    parse_answer,
)
from controllers.probe.client import TIMEOUT_S, DnsClient

MAX_IN_FLIGHT: Final = 32
MAX_CONSECUTIVE_TIMEOUTS: Final = 3
MAX_CONCURRENT_SERVERS: Final = 32
"""So many addresses are asked at a time; of each there are as many questions under way as `OUTSTANDING_LIMIT` says, all kept in memory."""
CACHE_BASE_CHARS: Final = 128 * 1024
CACHE_CHARS_PER_QUESTION: Final = 2048
"""So much of different answers is kept of a round: the first for every zone, the second for each question of its plan."""
VALUE_OVERHEAD_CHARS: Final = 64
"""What a value takes beside its text."""
NEVER: Final = datetime.min.replace(tzinfo=UTC)
UNRESOLVED: Final = "UNRESOLVED"
"""The gap of a server that may have addresses which nobody has told."""

Answers = Mapping[Question, Answer]


@dataclass(frozen=True, slots=True, order=True)
class Server:
    """One authoritative server: how it is called, and every address that it is asked at.

    `gap` is a word for addresses that it may have beside these and that are not asked, empty when there are none.
    """

    name: str
    addresses: tuple[Address, ...]
    incomplete_reason: str = ""

    @property
    def unqueried(self) -> tuple[str, Answer] | None:
        """What stands for the addresses that nobody asks: how they are called, and an answer that says nothing."""
        if not self.addresses:
            return self.name, Answer(
                AnswerKind.UNASKED, self.incomplete_reason
            ) if self.incomplete_reason else NO_ADDRESS
        return (
            (f"{self.name} (other addresses)", Answer(AnswerKind.UNASKED, self.incomplete_reason))
            if self.incomplete_reason
            else None
        )


@dataclass(frozen=True, slots=True)
class ProbeRound:
    """What every server of a zone said, by address, between two moments of the wall clock, and of a clock that nobody puts.

    `clock` names that clock, which means nothing beyond one process. `label` was new in this round: questions about wildcards ask for
    it. `faults` say what was wrong on the way to the servers. `names` are those of the servers, None when these are known by address.
    `denied` says that the zone above was asked and does not delegate to anybody; else nothing is known while there are no servers.
    """

    zone: str
    servers: tuple[Server, ...]
    answers: Mapping[Address, Answers]
    started: datetime = NEVER
    ended: datetime = NEVER
    label: str = ""
    errors: tuple[str, ...] = field(default=())
    questions: frozenset[Question] = frozenset()
    names: frozenset[str] | None = None
    started_s: float = 0.0
    ended_s: float = 0.0
    clock: str = ""
    denied: bool = False

    def answers_for(self, question: Question) -> list[tuple[str, Answer]]:
        """Return each server's word on a question with the server's name, one for each of its addresses that there is a way to.

        A server all of whose addresses are out of reach is there with that answer, and so are addresses that nobody knows or asks. A
        question of another round is told by none.
        """
        found = []
        for server in self.servers:
            replies = [
                (_label(server, address), answer)
                for address in server.addresses
                if (answer := self.answers.get(address, {}).get(question)) is not None
            ]
            reached = [reply for reply in replies if reply[1].outcome is not AnswerKind.UNROUTABLE]
            found += reached or replies[:1]
            if question in self.questions and server.unqueried is not None:
                found.append(server.unqueried)
        return found

    @property
    def incomplete(self) -> bool:
        """Whether some server has not answered in time, or not been found: a message may have got lost that another look may hear."""
        if any(server.incomplete_reason == UNRESOLVED for server in self.servers) or not (self.servers or self.denied):
            return True
        return any(answer.outcome is AnswerKind.SILENT for each in self.answers.values() for answer in each.values())

    def unqueried_servers(self) -> tuple[str, ...]:
        """Return the name servers that the apex names and that are none of those that were asked."""
        if self.names is None:
            return ()
        results = self.apex(dns.rdatatype.NS)
        return tuple(sorted({name for _, answer in results for name in answer.values} - self.names))

    def apex(self, kind: dns.rdatatype.RdataType) -> list[tuple[str, Answer]]:
        """Return each server's word on a type at the apex."""
        return self.answers_for(Question(self.zone, kind))


def apex_questions(zone: str) -> list[Question]:
    """Return what every round asks."""
    return [Question(zone, kind) for kind in (dns.rdatatype.SOA, dns.rdatatype.NS)]


class AnswerCache:
    """What is kept of the answers of one round: an answer that several servers give is kept once, and those past the bound not at all."""

    def __init__(self, questions: int) -> None:
        self._remaining_chars = CACHE_BASE_CHARS + questions * CACHE_CHARS_PER_QUESTION
        self._known: dict[Answer, Answer] = {}

    def intern(self, answer: Answer) -> Answer:
        """Return the answer to keep: TOO_MANY, which says nothing, when there is no room for it."""
        known = self._known.get(answer)
        if known is not None:
            return known
        texts = (*answer.values, *answer.chain, *answer.glue, answer.cut or "")
        size_chars = sum(len(each) + VALUE_OVERHEAD_CHARS for each in texts)
        if size_chars > self._remaining_chars:
            return TOO_MANY
        self._remaining_chars -= size_chars
        self._known[answer] = answer
        return answer


async def probe(
    zone: str,
    servers: Sequence[Server],
    questions: Iterable[Question],
    exchange: DnsClient,
    timeout_s: float = TIMEOUT_S,
    cache: AnswerCache | None = None,
) -> Mapping[Address, Answers]:
    """Ask every server every question about `zone`, and for its apex SOA and NS first; `timeout_s` is for one question."""
    queried = list(dict.fromkeys((*apex_questions(zone), *questions)))
    addresses = sorted({address for server in servers for address in server.addresses})
    return await query_servers(
        zone, dict.fromkeys(addresses, queried), exchange, timeout_s, cache or AnswerCache(len(queried))
    )


async def query_servers(
    zone: str, queried: Mapping[Address, Sequence[Question]], exchange: DnsClient, timeout_s: float, cache: AnswerCache
) -> Mapping[Address, Answers]:
    """Ask each address its own questions about `zone`, of which the first is for the SOA at the apex."""
    semaphore = asyncio.Semaphore(MAX_CONCURRENT_SERVERS)

    async def probe_server(address: Address) -> Answers:
        async with semaphore:
            return await _ServerProbe(zone, address, exchange, timeout_s, cache).query_all(queried[address])

    async with asyncio.TaskGroup() as tasks:
        running = {address: tasks.create_task(probe_server(address)) for address in queried}
    return {address: task.result() for address, task in running.items()}


class _ServerProbe:
    """The questions of one round to one address."""

    def __init__(self, zone: str, server: Address, exchange: DnsClient, timeout_s: float, cache: AnswerCache) -> None:
        self._zone = zone
        self._server = server
        self._exchange = exchange
        self._timeout_s = timeout_s
        self._cache = cache
        self._last_timeout = TIMED_OUT
        self._timeouts = 0

    async def query_all(self, questions: Sequence[Question]) -> Answers:
        """Ask for the apex SOA, the first question, alone: who has none does not have the zone, and its "no" is about another one."""
        first = await self._query(questions[0])
        if first.outcome is not AnswerKind.DATA:
            rest = NOT_AUTHORITATIVE if first.outcome.is_answer else first
            return {**dict.fromkeys(questions, rest), questions[0]: first}
        answers = {questions[0]: first}
        semaphore = asyncio.Semaphore(MAX_IN_FLIGHT)

        async def query(question: Question) -> None:
            try:
                answers[question] = await self._query(question)
            finally:
                semaphore.release()

        async with asyncio.TaskGroup() as tasks:
            for question in questions[1:]:
                await semaphore.acquire()
                if self._timeouts >= MAX_CONSECUTIVE_TIMEOUTS:
                    answers[question] = self._last_timeout
                    semaphore.release()
                else:
                    tasks.create_task(query(question))
        return answers

    async def _query(self, question: Question) -> Answer:
        reply = await self._exchange.query(self._server, question, self._timeout_s)
        if isinstance(reply, dns.message.Message):
            self._timeouts = 0
            return self._cache.intern(parse_answer(reply, question, self._zone))
        if reply.outcome is AnswerKind.SILENT:
            self._timeouts, self._last_timeout = self._timeouts + 1, reply
        return reply


def _label(server: Server, address: Address) -> str:
    return server.name if len(server.addresses) == 1 else f"{server.name} ({address})"
