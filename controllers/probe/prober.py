"""One round over a zone: finds its servers, asks everything, and follows aliases where a proof depends on them.

Owns what is asked, and nothing that is remembered: each round finds the servers anew.

The rounds of all zones: which is due when, and what the newest one of each zone said.

Owns scheduling. A zone has at most one round under way, and its newest round is all that is kept of it; whoever looks at a zone never waits
for servers. Zones whose servers keep us waiting have workers of their own, so that they hold up one another and nobody else; of those that
are not known to, no namespace takes the last workers if it has one already. The manager runs `controllers`.
"""

from __future__ import annotations

import asyncio
import secrets
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from math import inf
from typing import Final

from controllers.probe.address import Address, ServerName
from controllers.probe.answer import ProbeRecord, Question, build_questions, cname_question
from controllers.probe.client import TIMEOUT_S, BoundedDnsClient, DnsClient
from controllers.probe.delegation import Delegation, DelegationResolver, system_resolvers
from controllers.probe.round import AnswerCache, Answers, ProbeRound, Server, apex_questions, probe, query_servers
from controllers.runtime.controller import Controller, Requeue
from kube.objects import ObjectKey
from zonemodel.name import Fqdn

MAX_CNAME_HOPS: Final = 8
LABEL_OCTETS: Final = 10
CLOCK_NAME_OCTETS: Final = 8
INTERVAL_S: Final = 60.0
MAX_TIMEOUTS_PER_ROUND: Final = 24
"""So many times in a row may a round wait in vain for servers: on the way to the zone, and for those of its servers that are silent."""
BUDGET_PER_QUESTION_S: Final = 0.7
"""What a round has for each name beside that: its part of a server's pace when all rounds of all workers ask that one server."""


@dataclass(frozen=True, slots=True)
class ProbePlan:
    """What to find out about a zone, and whom to ask: `servers`, else the `name_servers`, else those that the delegation leads to.

    Without `resolvers` those of this host are asked. A plan with another `stamp` is another plan, whatever else is the same.
    """

    domain: Fqdn
    records: tuple[ProbeRecord, ...] = ()
    servers: tuple[Server, ...] = ()
    name_servers: tuple[Address | ServerName, ...] = ()
    resolvers: tuple[Address, ...] = ()
    interval_s: float = INTERVAL_S
    timeout_s: float = TIMEOUT_S
    stamp: object = None

    def has_same_servers(self, other: ProbePlan) -> bool:
        """Say whether a round for the one asks the same servers about the same zone as one for the other, as far as plans tell."""
        mine, theirs = ((each.domain, each.servers, each.name_servers, each.resolvers) for each in (self, other))
        return mine == theirs


class Prober:
    """Probes zones with one exchange, so that the pace per server holds over all of them; `port` is that of servers known by name.

    `clock` counts seconds and is never put; what it says means nothing to another prober.
    """

    def __init__(
        self,
        exchange: DnsClient,
        port: int,
        wall_clock: Callable[[], datetime] = lambda: datetime.now(UTC),
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._exchange = exchange
        self._port = port
        self._wall_clock = wall_clock
        self._clock = clock
        self._clock_name = secrets.token_hex(CLOCK_NAME_OCTETS)

    async def probe(self, plan: ProbePlan) -> ProbeRound:
        """Return what every server says now."""
        started, started_s = self._wall_clock(), self._clock()
        label = secrets.token_hex(LABEL_OCTETS)
        questions = [each for record in plan.records for each in build_questions(record, plan.domain, label)]
        proofs = {
            each for record in plan.records if record.proof for each in build_questions(record, plan.domain, label)
        }
        limit_s = round_timeout_s(plan.timeout_s, len(questions))
        exchange, cache = BoundedDnsClient(self._exchange, budget_s=limit_s), AnswerCache(len(questions))
        delegation = await self._find_servers(plan, exchange)
        answers = await probe(plan.domain, delegation.servers, questions, exchange, plan.timeout_s, cache)
        answers = await self._follow_cnames(plan, answers, proofs, exchange, cache)
        overdue = (f"the look was ended after {limit_s:.0f} s, before every server had answered",)
        return ProbeRound(
            plan.domain,
            delegation.servers,
            answers,
            started,
            self._wall_clock(),
            label,
            (*(overdue if exchange.deadline_exceeded else ()), *delegation.errors),
            frozenset((*apex_questions(plan.domain), *questions)),
            delegation.names,
            started_s,
            self._clock(),
            self._clock_name,
            delegation.denied,
        )

    async def _find_servers(self, plan: ProbePlan, exchange: DnsClient) -> Delegation:
        if plan.servers:
            return Delegation(plan.servers)
        resolver = DelegationResolver(exchange, plan.resolvers or system_resolvers(), plan.timeout_s, self._port)
        return await (
            resolver.resolve_configured(plan.name_servers) if plan.name_servers else resolver.discover(plan.domain)
        )

    async def _follow_cnames(
        self,
        plan: ProbePlan,
        answers: Mapping[Address, Answers],
        proofs: Collection[Question],
        exchange: DnsClient,
        cache: AnswerCache,
    ) -> Mapping[Address, Answers]:
        """Ask where aliases lead, inside the zone, as far as servers have not told it with the alias: each server where its own lead."""
        found = {address: dict(each) for address, each in answers.items()}
        followed = dict.fromkeys(found, proofs)
        apex = apex_questions(plan.domain)[0]
        for _ in range(MAX_CNAME_HOPS):
            followed = {
                address: targets
                for address, queried in followed.items()
                if (targets := set(_unresolved_targets(plan.domain, found[address], queried)) - found[address].keys())
            }
            if not followed:
                break
            pending = {address: [apex, *sorted(each, key=str)] for address, each in followed.items()}
            more = await query_servers(plan.domain, pending, exchange, plan.timeout_s, cache)
            for address, each in more.items():
                found[address].update(each)
        return found


def round_timeout_s(timeout_s: float, questions: int) -> float:
    """Return in how many seconds a round with so many questions has to end."""
    return MAX_TIMEOUTS_PER_ROUND * timeout_s + questions * BUDGET_PER_QUESTION_S


def _unresolved_targets(zone: str, answers: Answers, queried: Collection[Question]) -> Iterator[Question]:
    for question in queried:
        answer = answers.get(question)
        target = cname_question(answer, question, zone) if answer is not None else None
        if target is not None:
            yield target


WORKERS: Final = 16
"""Of the quick zones, and as many of the slow ones."""
RESERVED_WORKERS: Final = 4
"""So many of the quick ones are kept for namespaces that have none: a zone is slow only when its first round has shown it."""
MIN_INTERVAL_S: Final = 1.0
INITIAL_RETRY_S: Final = 5.0
"""A round in which some server was not heard is made again after this, and ever later while that goes on, till it is the interval."""
FAST_DEADLINE_S: Final = 30.0
"""A round that takes longer is broken off, and made by those who have the time; the zone stays with them for some rounds."""
TIMEOUT_PENALTY_S: Final = 8 * FAST_DEADLINE_S
"""What a round counts for that was broken off: nobody knows how long it would have taken."""


@dataclass(frozen=True, slots=True)
class ProbeResult:
    """A round that has ended, and the plan that it carried out."""

    plan: ProbePlan
    round: ProbeRound


@dataclass(slots=True)
class _ZoneSchedule:
    plan: ProbePlan
    result: ProbeResult | None = None
    ended_s: float = 0.0
    duration_s: float = 0.0
    scope: asyncio.Timeout | None = None
    estimated_s: float = 0.0
    """What a round takes; half of a long one is remembered by the next."""
    retry_s: float = inf
    """How soon the next round follows one in which some server was not heard."""

    @property
    def slow(self) -> bool:
        return self.estimated_s > FAST_DEADLINE_S


class ProbeScheduler:
    """Probes each zone when its plan changes and whenever its interval has passed; `done` is told of each round.

    `name` is the provider's, for logs and metrics.
    """

    def __init__(
        self,
        name: str,
        probe: Callable[[ProbePlan], Awaitable[ProbeRound]],
        on_done: Callable[[ObjectKey], None],
        clock: Callable[[], float],
    ) -> None:
        self._probe = probe
        self._on_done = on_done
        self._clock = clock
        self._entries: dict[ObjectKey, _ZoneSchedule] = {}
        self._running: Counter[str] = Counter()
        """How many quick rounds of each namespace are under way."""
        self._parked: dict[str, dict[ObjectKey, None]] = {}
        """The zones that wait until rounds of others have ended, in order."""
        self._fast: Controller[ObjectKey] = Controller(f"{name}-probe", self._run_fast, workers=WORKERS)
        self._slow: Controller[ObjectKey] = Controller(f"{name}-probe-slow", self._run_slow, workers=WORKERS)

    @property
    def controllers(self) -> tuple[Controller[ObjectKey], ...]:
        return self._fast, self._slow

    def request(self, zone: ObjectKey, plan: ProbePlan) -> ProbeResult | None:
        """Return the newest round of a zone, whatever plan it carried out; a round for this plan follows if it is due."""
        entry = self._entries.get(zone)
        if entry is None:
            entry = self._entries[zone] = _ZoneSchedule(plan)
        entry.plan = plan
        self._schedule(zone, entry)
        return entry.result

    def forget(self, zone: ObjectKey) -> None:
        """Drop a zone: it is not asked about any more, and a round that is under way is broken off."""
        entry = self._entries.pop(zone, None)
        if entry is not None and entry.scope is not None and not entry.scope.expired():
            entry.scope.reschedule(asyncio.get_running_loop().time())

    def _due_s(self, entry: _ZoneSchedule) -> float:
        """Return in how many seconds the zone is to be probed; a changed plan waits only for as long as keeps rounds apart.

        A zone that takes longer than its interval rests for as long as it took: nobody's servers are to be asked all the time.
        """
        if entry.result is None:
            return 0.0
        since_s = self._clock() - entry.ended_s
        same = entry.result.plan == entry.plan
        return (max(min(entry.plan.interval_s, entry.retry_s), entry.duration_s) if same else MIN_INTERVAL_S) - since_s

    def _schedule(self, zone: ObjectKey, entry: _ZoneSchedule) -> None:
        workers = self._slow if entry.slow else self._fast
        workers.queue.add_after(zone, max(self._due_s(entry), 0.0))

    async def _run_fast(self, zone: ObjectKey) -> Requeue | None:
        namespace = zone.namespace
        if self._running[namespace] and self._running.total() >= WORKERS - RESERVED_WORKERS:
            self._parked.setdefault(namespace, {})[zone] = None
            return None
        self._running[namespace] += 1
        try:
            return await self._run(zone, FAST_DEADLINE_S)
        finally:
            self._running[namespace] -= 1
            self._unpark()

    def _unpark(self) -> None:
        """Let the next zone try, of the namespace with the fewest rounds under way."""
        self._running = +self._running
        if self._parked:
            namespace = min(self._parked, key=lambda each: self._running[each])
            zone = next(iter(self._parked[namespace]))
            del self._parked[namespace][zone]
            if not self._parked[namespace]:
                del self._parked[namespace]
            self._fast.enqueue(zone)

    async def _run_slow(self, zone: ObjectKey) -> Requeue | None:
        return await self._run(zone, None)

    async def _run(self, zone: ObjectKey, limit_s: float | None) -> Requeue | None:
        entry = self._entries.get(zone)
        if entry is None or entry.slow is not (limit_s is None):
            return None  # the others have it
        due_s = self._due_s(entry)
        if due_s > 0:
            return Requeue(due_s)
        plan, started_s = entry.plan, self._clock()
        probe_round = await self._probe_with_deadline(entry, plan, limit_s)
        if self._entries.get(zone) is not entry:
            return None
        if probe_round is None:
            entry.estimated_s = TIMEOUT_PENALTY_S
            self._schedule(zone, entry)
            return None
        entry.result = ProbeResult(plan, probe_round)
        entry.ended_s = self._clock()
        entry.duration_s = entry.ended_s - started_s
        entry.estimated_s = max(entry.duration_s, entry.estimated_s / 2)
        entry.retry_s = _next_retry_s(entry) if probe_round.incomplete else inf
        self._on_done(zone)
        if entry.slow is (limit_s is None):
            return Requeue(max(self._due_s(entry), 0.0))
        self._schedule(zone, entry)
        return None

    async def _probe_with_deadline(
        self, entry: _ZoneSchedule, plan: ProbePlan, limit_s: float | None
    ) -> ProbeRound | None:
        """Return the round for a plan, None when it was broken off: by the limit, or since the zone is forgotten."""
        try:
            async with asyncio.timeout(limit_s) as scope:
                entry.scope = scope
                return await self._probe(plan)
        except TimeoutError:
            if not scope.expired():
                raise
            return None
        finally:
            entry.scope = None


def _next_retry_s(entry: _ZoneSchedule) -> float:
    """Return how soon another round follows one more in which some server was not heard."""
    return INITIAL_RETRY_S if entry.retry_s == inf else min(2 * entry.retry_s, entry.plan.interval_s)
