"""Execution and scheduling of probe rounds.

A zone has at most one round in progress. Reconcilers read its latest result and never wait for DNS. Slow zones
use a separate worker pool, so they delay only each other.
"""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime
from math import inf
from typing import Final

from controllers.probe.address import Address, ServerName
from controllers.probe.answer import ProbeRecord, Question, build_questions, cname_question
from controllers.probe.client import TIMEOUT_S, BoundedDnsClient, DnsClient
from controllers.probe.delegation import Delegation, DelegationResolver, system_resolvers
from controllers.probe.round import AnswerCache, Answers, ProbeRound, Server, apex_questions, probe, query_servers
from controllers.runtime.controller import Controller, Requeue
from lib.base import system
from lib.base.timestamp import utc_now
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn

MAX_CNAME_HOPS: Final = 8
LABEL_OCTETS: Final = 10
CLOCK_NAME_OCTETS: Final = 8
INTERVAL_S: Final = 60.0
MAX_TIMEOUTS_PER_ROUND: Final = 24
"""A round's base time budget, as a multiple of the query timeout."""
BUDGET_PER_QUESTION_S: Final = 0.7
"""Extra time budget per question, enough for all workers to share one server's rate limit."""


@dataclass(frozen=True, slots=True)
class ProbePlan:
    """The records to probe in a zone and the servers to query.

    `servers` takes precedence over `name_servers`; if both are empty, the delegation is used. `resolvers`
    defaults to the host's resolvers. Changing `stamp` forces a new round. `expected_chars` is the size of the
    declared values, for which the round makes room.
    """

    domain: Fqdn
    records: tuple[ProbeRecord, ...] = ()
    servers: tuple[Server, ...] = ()
    name_servers: tuple[Address | ServerName, ...] = ()
    resolvers: tuple[Address, ...] = ()
    interval_s: float = INTERVAL_S
    timeout_s: float = TIMEOUT_S
    stamp: object = None
    expected_chars: int = 0

    def has_same_servers(self, other: ProbePlan) -> bool:
        """Return whether both plans have the same domain and server configuration."""
        mine, theirs = ((each.domain, each.servers, each.name_servers, each.resolvers) for each in (self, other))
        return mine == theirs


class Prober:
    """Runner of probe rounds. All zones share one client, and so one rate limit per server.

    `port` is the default name server port. `clock` is monotonic, and its readings are not comparable between
    probers.
    """

    def __init__(
        self,
        client: DnsClient,
        port: int,
        wall_clock: Callable[[], datetime] = utc_now,
        clock: Callable[[], float] = system.monotonic,
    ) -> None:
        self._client = client
        self._port = port
        self._wall_clock = wall_clock
        self._clock = clock
        self._clock_name = system.token_hex(CLOCK_NAME_OCTETS)

    async def probe(self, plan: ProbePlan) -> ProbeRound:
        """Discover the zone's name servers and query each of them for the planned records."""
        started, started_s = self._wall_clock(), self._clock()
        label = system.token_hex(LABEL_OCTETS)
        questions = [each for record in plan.records for each in build_questions(record, plan.domain, label)]
        proofs = {
            each for record in plan.records if record.proof for each in build_questions(record, plan.domain, label)
        }
        limit_s = round_timeout_s(plan.timeout_s, len(questions))
        client, cache = (
            BoundedDnsClient(self._client, budget_s=limit_s),
            AnswerCache(len(questions), plan.expected_chars),
        )
        delegation = await self._find_servers(plan, client)
        answers = await probe(plan.domain, delegation.servers, questions, client, plan.timeout_s, cache)
        answers = await self._follow_cnames(plan, answers, proofs, client, cache)
        overdue = (f"the probe timed out after {limit_s:.0f} s, before all servers had answered",)
        return ProbeRound(
            plan.domain,
            delegation.servers,
            answers,
            started,
            self._wall_clock(),
            label,
            (*(overdue if client.deadline_exceeded else ()), *delegation.errors),
            frozenset((*apex_questions(plan.domain), *questions)),
            delegation.names,
            started_s,
            self._clock(),
            self._clock_name,
            delegation.denied,
        )

    async def _find_servers(self, plan: ProbePlan, client: DnsClient) -> Delegation:
        if plan.servers:
            return Delegation(plan.servers)
        resolver = DelegationResolver(client, plan.resolvers or system_resolvers(), plan.timeout_s, self._port)
        return await (
            resolver.resolve_configured(plan.name_servers) if plan.name_servers else resolver.discover(plan.domain)
        )

    async def _follow_cnames(
        self,
        plan: ProbePlan,
        answers: Mapping[Address, Answers],
        proofs: Collection[Question],
        client: DnsClient,
        cache: AnswerCache,
    ) -> Mapping[Address, Answers]:
        """Query each server for the in-zone CNAME targets that its own responses left unresolved."""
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
            more = await query_servers(plan.domain, pending, client, plan.timeout_s, cache)
            for address, each in more.items():
                found[address].update(each)
        return found


def round_timeout_s(timeout_s: float, questions: int) -> float:
    """Return the time budget of a round, in seconds."""
    return MAX_TIMEOUTS_PER_ROUND * timeout_s + questions * BUDGET_PER_QUESTION_S


def _unresolved_targets(zone: str, answers: Answers, queried: Collection[Question]) -> Iterator[Question]:
    for question in queried:
        answer = answers.get(question)
        target = cname_question(answer, question, zone) if answer is not None else None
        if target is not None:
            yield target


WORKERS: Final = 16
"""Size of each worker pool, fast and slow."""
RESERVED_WORKERS: Final = 4
"""Fast workers reserved for namespaces with no running round, since a new zone may turn out to be slow."""
MIN_INTERVAL_S: Final = 1.0
INITIAL_RETRY_S: Final = 5.0
"""Delay after an incomplete round. It doubles with each further one, up to the plan's interval."""
FAST_DEADLINE_S: Final = 30.0
"""A round that takes longer is cancelled, and its zone moves to the slow pool."""
TIMEOUT_PENALTY_S: Final = 8 * FAST_DEADLINE_S
"""The duration assumed for a cancelled round. It keeps the zone in the slow pool for several rounds."""


@dataclass(frozen=True, slots=True)
class ProbeResult:
    """A completed round and its plan."""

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
    """Estimated round duration. It decays by at most half per round."""
    retry_s: float = inf
    """Current backoff after an incomplete round."""

    @property
    def slow(self) -> bool:
        return self.estimated_s > FAST_DEADLINE_S


class ProbeScheduler:
    """A scheduler that probes each zone periodically and when its plan changes.

    `on_done` is called after each round. `name` is the provider name used in logs and metrics.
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
        """Number of running rounds in the fast pool, by namespace."""
        self._parked: dict[str, dict[ObjectKey, None]] = {}
        """Zones waiting for a fast worker, by namespace, in arrival order."""
        self._fast = Controller(f"{name}-probe", self._run_fast, workers=WORKERS, stop_grace_s=0)
        self._slow = Controller(f"{name}-probe-slow", self._run_slow, workers=WORKERS, stop_grace_s=0)

    @property
    def controllers(self) -> tuple[Controller[ObjectKey], ...]:
        return self._fast, self._slow

    def request(self, zone: ObjectKey, plan: ProbePlan) -> ProbeResult | None:
        """Set the zone's plan and return its latest result, which may belong to an earlier plan."""
        entry = self._entries.get(zone)
        if entry is None:
            entry = self._entries[zone] = _ZoneSchedule(plan)
        entry.plan = plan
        self._schedule(zone, entry)
        return entry.result

    def forget(self, zone: ObjectKey) -> None:
        """Stop probing a zone and cancel its running round."""
        entry = self._entries.pop(zone, None)
        if entry is not None and entry.scope is not None and not entry.scope.expired():
            entry.scope.reschedule(asyncio.get_running_loop().time())

    def _due_s(self, entry: _ZoneSchedule) -> float:
        """Return the seconds until the zone's next round.

        With an unchanged plan, the pause is at least as long as the last round, so servers are never queried
        continuously.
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
        """Enqueue the next waiting zone from the namespace with the fewest running rounds."""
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
            return None  # The zone was removed or belongs to the other pool.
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
        """Run a round. Return None if it times out or `forget` cancels it."""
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
    return INITIAL_RETRY_S if entry.retry_s == inf else min(2 * entry.retry_s, entry.plan.interval_s)
