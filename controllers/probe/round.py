"""A probe round, which sends every question to every name server of a zone."""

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
"""Maximum number of addresses probed at once, each with up to MAX_IN_FLIGHT queries."""
CACHE_BASE_CHARS: Final = 128 * 1024
CACHE_CHARS_PER_QUESTION: Final = 2048
"""A round may store CACHE_BASE_CHARS of distinct answers, plus this much per question."""
VALUE_OVERHEAD_CHARS: Final = 64
"""Approximate memory overhead of each stored value."""
NEVER: Final = datetime.min.replace(tzinfo=UTC)
UNRESOLVED: Final = "UNRESOLVED"
"""The `incomplete_reason` of a server whose address lookup failed."""

type Answers = Mapping[Question, Answer]


@dataclass(frozen=True, slots=True, order=True)
class Server:
    """An authoritative name server and the addresses to query.

    `incomplete_reason` is set if the server may have other addresses that are not queried.
    """

    name: str
    addresses: tuple[Address, ...]
    incomplete_reason: str = ""

    @property
    def unqueried(self) -> tuple[str, Answer] | None:
        """A label and placeholder answer for the addresses that are not queried, if any."""
        if not self.incomplete_reason:
            return None if self.addresses else (self.name, NO_ADDRESS)
        label = f"{self.name} (other addresses)" if self.addresses else self.name
        return label, Answer(AnswerKind.NOT_QUERIED, self.incomplete_reason)


@dataclass(frozen=True, slots=True)
class ProbeRound:
    """The answers collected in one round, by server address.

    `started_s` and `ended_s` are readings of the monotonic clock identified by `clock`. `label` is the random
    label used for wildcards. `errors`, `names` and `denied` come from server discovery; see Delegation.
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
        """Return (server label, answer) for each routable address, or nothing if the question was not in this round.

        Servers with no routable address, and addresses that were not queried, are represented by placeholder
        answers.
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
        """Whether a query timed out or a server could not be found, so that a retry may help."""
        if any(server.incomplete_reason == UNRESOLVED for server in self.servers) or not (self.servers or self.denied):
            return True
        return any(
            answer.outcome is AnswerKind.NO_RESPONSE for each in self.answers.values() for answer in each.values()
        )

    def unqueried_servers(self) -> tuple[str, ...]:
        """Return the name servers that are listed in the apex NS records but were not queried."""
        if self.names is None:
            return ()
        results = self.apex(dns.rdatatype.NS)
        return tuple(sorted({name for _, answer in results for name in answer.values} - self.names))

    def apex(self, kind: dns.rdatatype.RdataType) -> list[tuple[str, Answer]]:
        """Return each server's answer for a record type at the apex."""
        return self.answers_for(Question(self.zone, kind))


def apex_questions(zone: str) -> list[Question]:
    """Return the apex SOA and NS questions, which every round includes."""
    return [Question(zone, kind) for kind in (dns.rdatatype.SOA, dns.rdatatype.NS)]


def measure_values(values: Iterable[str]) -> int:
    """Return the room that values take in an AnswerCache."""
    return sum(len(each) + VALUE_OVERHEAD_CHARS for each in values)


class AnswerCache:
    """A size-limited store that deduplicates the answers of one round."""

    def __init__(self, questions: int, expected_chars: int = 0) -> None:
        """`expected_chars` is the size of the declared values. There is room for those, and for what they replace."""
        self._remaining_chars = CACHE_BASE_CHARS + questions * CACHE_CHARS_PER_QUESTION + 2 * expected_chars
        self._known: dict[Answer, Answer] = {}

    def intern(self, answer: Answer) -> Answer:
        """Return the shared copy of an answer, or TOO_MANY if the cache is full."""
        known = self._known.get(answer)
        if known is not None:
            return known
        texts = (*answer.values, *answer.chain, *answer.glue, answer.cut or "")
        size_chars = measure_values(texts)
        if size_chars > self._remaining_chars:
            return TOO_MANY
        self._remaining_chars -= size_chars
        self._known[answer] = answer
        return answer


async def probe(
    zone: str,
    servers: Sequence[Server],
    questions: Iterable[Question],
    client: DnsClient,
    timeout_s: float = TIMEOUT_S,
    cache: AnswerCache | None = None,
) -> Mapping[Address, Answers]:
    """Send the apex questions and `questions` to every server. `timeout_s` applies to each query."""
    queried = list(dict.fromkeys((*apex_questions(zone), *questions)))
    addresses = sorted({address for server in servers for address in server.addresses})
    return await query_servers(
        zone, dict.fromkeys(addresses, queried), client, timeout_s, cache or AnswerCache(len(queried))
    )


async def query_servers(
    zone: str, queried: Mapping[Address, Sequence[Question]], client: DnsClient, timeout_s: float, cache: AnswerCache
) -> Mapping[Address, Answers]:
    """Send each address its own list of questions, which must start with the apex SOA."""
    semaphore = asyncio.Semaphore(MAX_CONCURRENT_SERVERS)

    async def probe_server(address: Address) -> Answers:
        async with semaphore:
            return await _ServerProbe(zone, address, client, timeout_s, cache).query_all(queried[address])

    async with asyncio.TaskGroup() as tasks:
        running = {address: tasks.create_task(probe_server(address)) for address in queried}
    return {address: task.result() for address, task in running.items()}


class _ServerProbe:
    """The queries of one round to one address. Repeated timeouts skip the remaining queries."""

    def __init__(self, zone: str, server: Address, client: DnsClient, timeout_s: float, cache: AnswerCache) -> None:
        self._zone = zone
        self._server = server
        self._client = client
        self._timeout_s = timeout_s
        self._cache = cache
        self._last_timeout = TIMED_OUT
        self._timeouts = 0

    async def query_all(self, questions: Sequence[Question]) -> Answers:
        """Query the apex SOA, then the rest. A server without the SOA does not host the zone, so its answers cannot
        be used.
        """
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
        reply = await self._client.query(self._server, question, self._timeout_s)
        if isinstance(reply, dns.message.Message):
            self._timeouts = 0
            return self._cache.intern(parse_answer(reply, question, self._zone))
        if reply.outcome is AnswerKind.NO_RESPONSE:
            self._timeouts, self._last_timeout = self._timeouts + 1, reply
        return reply


def _label(server: Server, address: Address) -> str:
    return server.name if len(server.addresses) == 1 else f"{server.name} ({address})"
