"""The limit on the hostnames that one namespace can have planned.

An Ingress of 18 KB can ask for 500 hostnames with 100 addresses each. A grant's `maxRecordSets` and a ResourceQuota act
only on the RecordSets, after the manager has done that work.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Final

from controllers.api.endpoint import EndpointReason, EndpointRecordSet, EndpointRouting, HostnameStatus
from controllers.api.record_set import RecordSetSpec
from controllers.api.routing import ROUTING
from controllers.apps.endpoint.conversion_client import EndpointFailure
from controllers.apps.endpoint.inputs import HostnameInputs, HostnameKey, record_key
from kube.objects import ObjectKey
from zonemodel.records import body_field, record_values
from zonemodel.records.structured import RecordsBody

MAX_HOSTNAMES_PER_NAMESPACE: Final = 5000
VALUES_PER_HOSTNAME: Final = 10
SOURCES_PER_HOSTNAME: Final = 2
"""Every source gets a status entry, so it must count. The second is free, for a canary or a change of the source."""


class HostnameLimit:
    """What each hostname counts against its namespace's limit. Create one for each leader term.

    A hostname can always keep its count, and can raise it only into free room.
    """

    def __init__(self, maximum: int, published: Iterable[HostnameInputs]) -> None:
        """`published` are the hostnames that have RecordSets. They keep their counts even if `maximum` is now lower."""
        self.failure = EndpointFailure(
            EndpointReason.TOO_MANY_HOSTNAMES,
            f"The namespace has reached its limit of {maximum:,} hostnames. A hostname counts once for every "
            f"{VALUES_PER_HOSTNAME} targets or records, or for every {SOURCES_PER_HOSTNAME} sources.",
        )
        self._maximum = maximum
        self._counts: Counter[HostnameKey] = Counter()
        self._totals: Counter[str] = Counter()
        self._refused: dict[str, dict[int, set[HostnameKey]]] = {}
        """By namespace, and then by the room that they need."""
        admitted_by: dict[ObjectKey, set[str]] = {}
        for inputs in published:
            self._set_count(inputs.key, _count_before_restart(inputs, admitted_by))

    def admit(self, inputs: HostnameInputs) -> bool:
        """Update a hostname's count, and return whether it can have what its sources ask for."""
        key, counted = inputs.key, self._counts[inputs.key]
        for refused in self._refused.get(key.namespace, {}).values():
            refused.discard(key)
        requested = _count([_requested_values(each, key.name) for each in inputs.sources])
        if requested - counted > self._remaining(key.namespace):
            self._refused.setdefault(key.namespace, {}).setdefault(requested - counted, set()).add(key)
            return False
        # A smaller request frees nothing while a failure or a deletion leaves the larger RecordSets in place.
        still_used = min(counted, _count_generated(inputs))
        self._set_count(key, max(requested, still_used))
        return True

    def pop_next(self, namespace: str) -> HostnameKey | None:
        """Return a refused hostname that would fit now. Call this after each `admit`, so that each wakes the next."""
        by_need = self._refused.get(namespace, {})
        for needed, refused in by_need.items():
            if refused and needed <= self._remaining(namespace):
                return refused.pop()
        if not any(by_need.values()):
            self._refused.pop(namespace, None)
        return None

    def _remaining(self, namespace: str) -> int:
        return max(self._maximum - self._totals[namespace], 0)

    def _set_count(self, key: HostnameKey, count: int) -> None:
        self._totals[key.namespace] += count - self._counts.pop(key, 0)
        if count:
            self._counts[key] = count
        if not self._totals[key.namespace]:
            del self._totals[key.namespace]


def _count_before_restart(inputs: HostnameInputs, admitted_by: dict[ObjectKey, set[str]]) -> int:
    """Return what the last leader admitted. RecordSets do not show how many sources they have, but the statuses do."""
    generated = _count_generated(inputs)
    values = []
    for source in inputs.sources:
        if source.key not in admitted_by:
            admitted_by[source.key] = {each.hostname for each in source.status.hostnames if not _is_excess(each)}
        if inputs.hostname in admitted_by[source.key]:
            requested = _requested_values(source, inputs.hostname)
            may_have_grown = source.status.observed_generation != source.meta.generation
            values.append(min(requested, generated * VALUES_PER_HOSTNAME) if may_have_grown else requested)
    return max(generated, _count(values))


def _is_excess(entry: HostnameStatus) -> bool:
    return any(each.reason == EndpointReason.TOO_MANY_HOSTNAMES for each in entry.conditions)


def _requested_values(source: EndpointRecordSet, hostname: str) -> int:
    spec = source.spec.by_hostname[hostname]
    targets, routing = spec.targets or (), spec.options.routing or EndpointRouting()
    in_sets = sum(len(each.targets or targets) for each in routing.sets or ())
    records = sum(len(each.rdata) for each in spec.records)
    return max(len(targets), in_sets) + len(routing.backup or ()) + records


def _count_generated(inputs: HostnameInputs) -> int:
    """Return the count in the Zone that has most of the hostname's records, or 0 without RecordSets."""
    by_zone: Counter[ObjectKey] = Counter()
    for each in inputs.record_sets:
        # A RecordSet in another namespace may have forged labels. It must not use up this namespace's room.
        if each.meta.namespace == inputs.namespace:
            in_members, backups = _count_routed_values(each.spec)
            by_zone[record_key(each)[0]] += max(_count_records(each.spec), in_members) + backups
    return max((_count([values]) for values in by_zone.values()), default=0)


def _count_records(spec: RecordSetSpec) -> int:
    """Count without parsing the records, which is slow and fails for a RecordSet that has bypassed admission."""
    if spec.rdata is not None:
        return len(spec.rdata)
    body = getattr(spec, body_field(spec.type, spec))
    return len(body.records if isinstance(body, RecordsBody) else record_values(spec.type, spec))


def _count_routed_values(spec: RecordSetSpec) -> tuple[int, int]:
    """Return the number of values in the members of any routing policy, and of backups. The options may be malformed."""
    routing = (spec.options or {}).get(ROUTING)
    if not isinstance(routing, dict):
        return 0, 0
    members = (each for policy in routing.values() for each in _items(policy) if isinstance(each, dict))
    in_members = sum(len(_items(each.get("values"))) or 1 for each in members)  # An alias has no values.
    return in_members, len(_items(routing.get("backup")))


def _items(value: object) -> Sequence[object]:
    return value if isinstance(value, list) else ()


def _count(values_by_source: Sequence[int]) -> int:
    return math.ceil(max(sum(values_by_source) / VALUES_PER_HOSTNAME, len(values_by_source) / SOURCES_PER_HOSTNAME))
