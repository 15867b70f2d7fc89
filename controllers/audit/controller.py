"""The continuous audit, which reports findings in `status.audit` of the RecordSet, as Events and as a metric.

It remembers which names each check has read. An edit therefore repeats only the checks that depend on it.
"""

import sys
from bisect import bisect_left, insort
from collections import Counter, OrderedDict
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from itertools import islice
from typing import Final

from controllers.api.condition import ConditionStatus, ConditionType, find_condition
from controllers.api.group import RECORD_SETS
from controllers.api.record_set import AuditStatus, RecordSet, ReportedFinding, is_active
from controllers.api.zone import Zone
from controllers.audit.findings import AuditFinding, CheckResult, Directory, Impact, Lookup
from controllers.audit.records import is_audited, read_record_set, read_zone
from controllers.audit.resolver import CONCURRENT_LOOKUPS, AuditConfig, build_client, look_up, may_look_up
from controllers.probe.client import BoundedDnsClient
from controllers.runtime import metrics
from controllers.runtime.controller import Controller, Requeue, Watches, has_changed
from controllers.runtime.recorder import EventRecorder, EventType
from lib.base import system
from lib.base.fairness import FairScheduler, TimeSlice
from lib.base.ratelimit import TokenBucket, map_concurrently
from lib.kube.client import Client
from lib.kube.errors import NotFound
from lib.kube.informer import Change, Informer
from lib.kube.objects import ObjectKey, ObjectReference
from lib.zonemodel.chain import ChainEnd

SETTLE_S: Final = 60.0
"""How long a finding must last before it is reported. Records and their targets are created in any order."""
HOUR_S: Final = 3600.0
"""The period of the budgets, and the interval between two lookups of a name."""
EVENTS_PER_HOUR: Final = 20
"""The budget of each namespace. The findings beyond it are only counted."""
_BATCH_DELAY_S: Final = 1.0
_WRITES_PER_BATCH: Final = 50
"""Limits the status writes of a namespace, because the deletion of one target can break thousands of records."""


class Dependents:
    """The RecordSets whose checks have read each name."""

    def __init__(self) -> None:
        self._names: dict[ObjectKey, tuple[str, ...]] = {}
        self._keys: dict[str, set[ObjectKey]] = {}
        self._sorted: list[str] = []
        """The names of `_keys`, which are spelled backwards, so that a subtree is a range."""

    def track(self, key: ObjectKey, names: Collection[str]) -> None:
        """Replace the names that a RecordSet depends on."""
        # Thousands of records can depend on the same long names, so they share one copy.
        old, new = set(self._names.pop(key, ())), {sys.intern(name[::-1]) for name in names}
        if new:
            self._names[key] = tuple(new)
        for name in new - old:
            if name not in self._keys:
                insort(self._sorted, name)
            self._keys.setdefault(name, set()).add(key)
        for name in old - new:
            self._keys[name].remove(key)
            if not self._keys[name]:
                del self._keys[name], self._sorted[bisect_left(self._sorted, name)]

    def find(self, impact: Impact) -> Iterator[ObjectKey]:
        name = impact.name[::-1]
        yield from self._keys.get(name, ())
        if impact.is_subtree:  # The slash follows the dot in ASCII.
            for below in self._sorted[bisect_left(self._sorted, f"{name}.") : bisect_left(self._sorted, f"{name}/")]:
                yield from self._keys[below]


@dataclass(slots=True)
class _OutsideName:
    askers: set[ObjectKey] = field(default_factory=set)
    answer: ChainEnd | None = None
    due_at: float = 0.0


@dataclass(slots=True)
class _Report:
    """A finding that is not dismissed. `due_at` is when it has lasted long enough, or None once it is reported."""

    finding: AuditFinding
    due_at: float | None


@dataclass(slots=True)
class _Tenant:
    """The work and the budgets of one namespace. The dictionaries without values are ordered sets."""

    lookup_budget: TokenBucket
    event_budget: TokenBucket
    changed: dict[ObjectKey, None] = field(default_factory=dict)
    stale: dict[ObjectKey, None] = field(default_factory=dict)
    unreported: dict[ObjectKey, None] = field(default_factory=dict)
    unwritten: dict[ObjectKey, AuditStatus | None] = field(default_factory=dict)
    """The value that `status.audit` should have, for the RecordSets that have another."""
    outside: OrderedDict[Lookup, _OutsideName] = field(default_factory=OrderedDict)
    """Ordered by the time at which they are due."""
    counts: Counter[str] = field(default_factory=Counter)


class Auditor:
    """The audit for one leader term. The keys of `controller` have only a namespace."""

    def __init__(
        self,
        client: Client,
        zones: Informer[Zone],
        record_sets: Informer[RecordSet],
        record_sets_of: Callable[[ObjectKey], Iterable[ObjectKey]],
        recorder: EventRecorder,
        config: AuditConfig,
    ) -> None:
        self._api = client
        self._record_sets, self._record_sets_of = record_sets, record_sets_of
        self._recorder, self._config, self._client = recorder, config, build_client()
        self._directory, self._dependents = Directory(), Dependents()
        self._scheduler = FairScheduler()
        self._tenants: dict[str, _Tenant] = {}
        self._lookups: dict[ObjectKey, set[Lookup]] = {}
        self._reports: dict[ObjectKey, list[_Report]] = {}
        # With a limit on workers, the namespaces that wait for the resolver could take all of them.
        self.controller = Controller(
            "audit", self._reconcile, workers=sys.maxsize, batch_delay_s=_BATCH_DELAY_S, stop_grace_s=0
        )
        self._watches = Watches()
        self._watches.watch(zones, self._on_zone, self.controller)
        self._watches.watch(record_sets, self._on_record_set, self.controller)

    def close(self) -> None:
        self._watches.close()
        metrics.AUDIT_FINDINGS.clear()

    def _tenant(self, namespace: str) -> _Tenant:
        if namespace not in self._tenants:
            limits = (self._config.lookup_limit, EVENTS_PER_HOUR)
            lookups, events = (TokenBucket(limit / HOUR_S, limit, system.monotonic()) for limit in limits)
            self._tenants[namespace] = _Tenant(lookups, events)
        return self._tenants[namespace]

    def _note_changed(self, keys: Iterable[ObjectKey]) -> list[ObjectKey]:
        """Note RecordSets that must be read again, and return the keys to reconcile."""
        namespaces: dict[str, None] = {}
        for key in keys:
            self._tenant(key.namespace).changed[key] = namespaces[key.namespace] = None
        return [ObjectKey(each, "") for each in namespaces]

    def _on_record_set(self, change: Change[RecordSet]) -> list[ObjectKey]:
        # The core controller replaces the whole status, so it can bring back findings from its cache.
        if change.is_status_only and not has_changed(change, lambda claim: (_acceptance(claim), claim.status.audit)):
            return []
        return self._note_changed([change.key])

    def _on_zone(self, change: Change[Zone]) -> list[ObjectKey]:
        old = self._directory.zone(change.key)
        new = read_zone(change.new) if change.new is not None and is_audited(change.new) else None
        if old == new:
            return []
        keys = [*self._record_sets_of(change.key), *(self._directory.remove_zone(change.key) if old else ())]
        if new is not None:
            self._directory.add_zone(new)
        self._invalidate(Impact(each.domain, is_subtree=True) for each in (old, new) if each is not None)
        return self._note_changed(keys)

    def _invalidate(self, impacts: Iterable[Impact]) -> None:
        for impact in dict.fromkeys(impacts):
            for key in sorted(self._dependents.find(impact)):
                self._tenant(key.namespace).stale[key] = None
                self.controller.enqueue(ObjectKey(key.namespace, ""))

    async def _reconcile(self, key: ObjectKey) -> Requeue | None:
        tenant = self._tenant(key.namespace)
        while tenant.changed or tenant.stale:
            # Without turns, every busy namespace would add a time slice to each iteration of the event loop.
            async with self._scheduler.turn(key.namespace, key):
                await self._work_for_one_slice(tenant)
        delays_s = [self._report(key.namespace, tenant), await self._look_up(tenant)]
        await self._write_statuses(tenant)
        if tenant.unwritten:
            delays_s.append(_BATCH_DELAY_S)
        if tenant.stale:
            self.controller.enqueue(key)
        due_s = [each for each in delays_s if each is not None]
        if due_s:
            return Requeue(min(due_s))
        if self._is_blank(tenant):
            del self._tenants[key.namespace]
        return None

    async def _work_for_one_slice(self, tenant: _Tenant) -> None:
        time_slice = TimeSlice()
        while tenant.changed or tenant.stale:
            if tenant.changed:
                self._read(tenant.changed.popitem()[0], tenant)
            else:
                self._check(tenant.stale.popitem()[0], tenant)
            if await time_slice.yield_if_spent():
                return

    def _is_blank(self, tenant: _Tenant) -> bool:
        """Return whether forgetting a namespace would change nothing."""
        now = system.monotonic()
        has_spent = tenant.lookup_budget.delay_s(now, self._config.lookup_limit) or tenant.event_budget.delay_s(
            now, EVENTS_PER_HOUR
        )
        return not (has_spent or tenant.changed or tenant.stale or tenant.counts)

    def _read(self, key: ObjectKey, tenant: _Tenant) -> None:
        claim = self._record_sets.get(key)
        zone = self._directory.zone(claim.spec.zone_ref.resolve_key(key.namespace)) if claim is not None else None
        if claim is None or zone is None or not _counts_as_published(claim, zone.key):
            self._invalidate(self._directory.remove(key))
        else:
            self._invalidate(self._directory.put(zone.key, read_record_set(claim, zone.domain)))
        tenant.stale[key] = None

    def _check(self, key: ObjectKey, tenant: _Tenant) -> None:
        claim = self._record_sets.get(key)
        is_accepted = claim is not None and _acceptance(claim) is ConditionStatus.TRUE
        result = self._directory.check(key, self._find_answer) if is_accepted else CheckResult()
        self._dependents.track(key, result.names)
        tenant.unwritten.pop(key, None)
        if claim is not None and not claim.deleting:
            status = self._build_status(claim) if result.findings else None
            if status != claim.status.audit:
                tenant.unwritten[key] = status
        if self._config.resolver is not None:
            self._track_lookups(key, set(filter(may_look_up, result.lookups)), tenant)

        known = {each.finding.problem: each for each in self._reports.pop(key, ())}
        due_at = system.monotonic() + SETTLE_S
        reports = [known.pop(each.problem, _Report(each, due_at)) for each in result.findings if not each.is_dismissed]
        for ended in known.values():
            if ended.due_at is None:
                self._count(key.namespace, ended.finding.problem.cause, -1)
        if reports:
            self._reports[key] = reports
        if any(each.due_at is not None for each in reports):
            tenant.unreported[key] = None
        else:
            tenant.unreported.pop(key, None)

    def _build_status(self, claim: RecordSet) -> AuditStatus:
        """A token for one zone can read the status, so the findings name no other record and no other Zone."""
        problems = self._directory.check_discreetly(claim.key, self._find_answer)
        findings = tuple(ReportedFinding(cause=each.cause, message=each.message, fix=each.advice) for each in problems)
        return AuditStatus(observed_generation=claim.meta.generation, findings=findings)

    async def _write_statuses(self, tenant: _Tenant) -> None:
        """Write some of the statuses. If a RecordSet has changed meanwhile, the event of the write repeats its check."""
        for key, status in list(islice(tenant.unwritten.items(), _WRITES_PER_BATCH)):
            patch = {"status": {"audit": status.dump() if status is not None else None}}
            with suppress(NotFound):
                await self._api.patch_merge(RECORD_SETS, patch, **key._asdict(), subresource="status")
            del tenant.unwritten[key]

    def _report(self, namespace: str, tenant: _Tenant) -> float | None:
        """Report the findings that have lasted, and return the seconds until the next one has."""
        now, waiting = system.monotonic(), list[float]()
        for key in list(tenant.unreported):
            for report in self._reports[key]:
                if report.due_at is not None and report.due_at <= now:
                    report.due_at = None
                    self._count(namespace, report.finding.problem.cause, 1)
                    self._record_event(report.finding, tenant)
            due = [each.due_at - now for each in self._reports[key] if each.due_at is not None]
            waiting += due
            if not due:
                del tenant.unreported[key]
        return min(waiting, default=None)

    def _record_event(self, finding: AuditFinding, tenant: _Tenant) -> None:
        claim = self._record_sets.get(finding.record.owner)
        if claim is not None and tenant.event_budget.try_acquire(system.monotonic()):
            regarding = ObjectReference.from_meta(RECORD_SETS, claim.meta)
            self._recorder.event(regarding, EventType.WARNING, finding.problem.cause, str(finding))

    def _count(self, namespace: str, cause: str, change: int) -> None:
        counts = self._tenant(namespace).counts
        counts[cause] += change
        metrics.AUDIT_FINDINGS.labels(namespace, cause).set(counts[cause])
        if not counts[cause]:
            del counts[cause]
            metrics.AUDIT_FINDINGS.remove(namespace, cause)

    def _find_answer(self, namespace: str, lookup: Lookup) -> ChainEnd | None:
        known = self._tenant(namespace).outside.get(lookup)
        return known.answer if known is not None else None

    def _track_lookups(self, key: ObjectKey, lookups: set[Lookup], tenant: _Tenant) -> None:
        for lookup in self._lookups.pop(key, set()) - lookups:
            tenant.outside[lookup].askers.remove(key)
            if not tenant.outside[lookup].askers:
                del tenant.outside[lookup]
        for lookup in sorted(lookups):
            if lookup not in tenant.outside:
                tenant.outside[lookup] = _OutsideName()
                tenant.outside.move_to_end(lookup, last=False)
            tenant.outside[lookup].askers.add(key)
        if lookups:
            self._lookups[key] = lookups

    async def _look_up(self, tenant: _Tenant) -> float | None:
        """Make some of the lookups that are due, and return the seconds until the next one is due and affordable."""
        if self._config.resolver is None or not tenant.outside:
            return None
        now = system.monotonic()
        first = islice(tenant.outside.items(), CONCURRENT_LOOKUPS)
        due = [lookup for lookup, known in first if known.due_at <= now and tenant.lookup_budget.try_acquire(now)]
        ask = partial(look_up, BoundedDnsClient(self._client), self._config.resolver)
        for lookup, answer in zip(due, await map_concurrently(ask, due, CONCURRENT_LOOKUPS), strict=True):
            known = tenant.outside[lookup]  # Only this namespace's reconcile changes the table.
            if answer != known.answer:
                tenant.stale.update(dict.fromkeys(sorted(known.askers)))
            known.answer, known.due_at = answer, now + HOUR_S
            tenant.outside.move_to_end(lookup)
        now = system.monotonic()
        return max(next(iter(tenant.outside.values())).due_at - now, tenant.lookup_budget.delay_s(now))


def _counts_as_published(claim: RecordSet, zone: ObjectKey) -> bool:
    """Anyone can create a RecordSet in any zone, so only those of the Zone's namespace count before they are accepted."""
    acceptance = _acceptance(claim)
    is_expected = acceptance is ConditionStatus.UNKNOWN and claim.meta.namespace == zone.namespace
    return is_active(claim) and (acceptance is ConditionStatus.TRUE or is_expected)


def _acceptance(claim: RecordSet) -> ConditionStatus:
    accepted = find_condition(claim.status.conditions, ConditionType.ACCEPTED)
    return accepted.status if accepted is not None else ConditionStatus.UNKNOWN
