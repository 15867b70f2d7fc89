"""Limit the number of hostnames that the endpoint controller plans for one namespace.

An Ingress of 18 KB can request 500 hostnames with 100 addresses each. A grant's `maxRecordSets` and a ResourceQuota do
not protect the manager from that, because they apply to the RecordSets, after the work of planning is done.

A hostname counts once for every 10 targets or records, or once for every 2 sources, whichever is more. So that Ingress
counts as 5,000 hostnames, which is the default limit. A further hostname in the same namespace then reports
TooManyHostnames, until the namespace requests less.
"""

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Final

from controllers.api.endpoint import EndpointReason, HostnameStatus
from controllers.api.meta import as_list
from controllers.api.record_set import RecordSetSpec
from controllers.api.routing import ROUTING
from controllers.apps.endpoint.budget import count_values
from controllers.apps.endpoint.conversion_client import EndpointFailure
from controllers.apps.endpoint.inputs import HostnameInputs, HostnameKey, record_key
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import body_field, record_values
from lib.zonemodel.records.structured import RecordsBody

MAX_HOSTNAMES_PER_NAMESPACE: Final = 5000
VALUES_PER_HOSTNAME: Final = 10
SOURCES_PER_HOSTNAME: Final = 2
"""The number of sources that may share a hostname before the hostname counts twice against the limit.

Sources must count, because each source gets a status entry for the hostname. Two are allowed so that a canary, or a
change from one source to another, works at the limit.
"""


class HostnameLimit:
    """A count of each namespace's hostnames, in which large ones count more. Create one for each leader term.

    A hostname that was admitted can always keep its count. The count can grow only as far as the namespace's total
    stays within the limit.
    """

    def __init__(self, maximum: int, published: Iterable[HostnameInputs]) -> None:
        """Restore the counts of the `published` hostnames, which already have RecordSets.

        Those hostnames keep their counts even if the total exceeds `maximum`, for example after the limit was lowered.
        """
        self.failure = EndpointFailure(
            EndpointReason.TOO_MANY_HOSTNAMES,
            f"The namespace has reached its limit of {maximum:,} hostnames. A hostname counts once for every "
            f"{VALUES_PER_HOSTNAME} targets or records, or for every {SOURCES_PER_HOSTNAME} sources.",
        )
        self._maximum = maximum
        self._counts: Counter[HostnameKey] = Counter()
        self._totals: Counter[str] = Counter()
        self._refused: dict[str, dict[int, set[HostnameKey]]] = {}
        """The hostnames that did not fit, by namespace and then by how much their count would have to grow."""
        admitted_by: dict[ObjectKey, set[str]] = {}
        for inputs in published:
            self._set_count(inputs.key, _count_before_restart(inputs, admitted_by))

    def admit(self, inputs: HostnameInputs) -> bool:
        """Return whether a hostname's current requests fit into its namespace's limit. If they do, update the count."""
        key, counted = inputs.key, self._counts[inputs.key]
        for refused in self._refused.get(key.namespace, {}).values():
            refused.discard(key)
        requested = _count([count_values(each.spec.settings_of(key.name)) for each in inputs.sources])
        if requested - counted > self._remaining(key.namespace):
            self._refused.setdefault(key.namespace, {}).setdefault(requested - counted, set()).add(key)
            return False
        # When the sources request less, lower the count only as far as the RecordSets have shrunk. The larger
        # RecordSets can stay for a while, because the plan has failed or their deletion is not finished.
        still_used = min(counted, _count_generated(inputs))
        self._set_count(key, max(requested, still_used))
        return True

    def pop_next(self, namespace: str) -> HostnameKey | None:
        """Return a hostname that exceeded its namespace's limit on hostnames and would fit now, and forget that hostname.

        Call this after each `admit`, and enqueue the result. The reconcile of that hostname then enqueues the next one.
        """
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
    """Estimate the count at which the previous leader admitted a hostname.

    The RecordSets show the number of records, but not the number of sources. So this also counts each source whose
    status lists the hostname without TooManyHostnames. `admitted_by` caches those hostnames for each source.
    """
    generated = _count_generated(inputs)
    values = []
    for source in inputs.sources:
        if source.key not in admitted_by:
            admitted_by[source.key] = {each.hostname for each in source.status.hostnames if not _is_excess(each)}
        if inputs.hostname in admitted_by[source.key]:
            requested = count_values(source.spec.settings_of(inputs.hostname))
            may_have_grown = source.status.observed_generation != source.meta.generation
            values.append(min(requested, generated * VALUES_PER_HOSTNAME) if may_have_grown else requested)
    return max(generated, _count(values))


def _is_excess(entry: HostnameStatus) -> bool:
    return any(each.reason == EndpointReason.TOO_MANY_HOSTNAMES for each in entry.conditions)


def _count_generated(inputs: HostnameInputs) -> int:
    """Return how much a hostname's existing RecordSets count against the limit, or 0 if there are none.

    If the hostname is published in several Zones, only the Zone with the most records counts.
    """
    by_zone: Counter[ObjectKey] = Counter()
    for each in inputs.record_sets:
        # Count only the RecordSets in the namespace that the controller writes to. Otherwise, another tenant could use
        # up this namespace's limit by forging owner labels.
        if each.meta.namespace == inputs.namespace:
            in_members, backups = _count_routed_values(each.spec)
            by_zone[record_key(each)[0]] += max(_count_records(each.spec), in_members) + backups
    return max((_count([values]) for values in by_zone.values()), default=0)


def _count_records(spec: RecordSetSpec) -> int:
    """Return the number of records in a RecordSet.

    The records are not parsed, because that is slow, and can fail for a RecordSet that was stored without admission.
    """
    if spec.rdata is not None:
        return len(spec.rdata)
    body = getattr(spec, body_field(spec.type, spec))
    return len(body.records if isinstance(body, RecordsBody) else record_values(spec.type, spec))


def _count_routed_values(spec: RecordSetSpec) -> tuple[int, int]:
    """Return the number of values in all members of a RecordSet's routing policy, and the number of backup values.

    The options have not been validated, so anything that is malformed is skipped.
    """
    routing = (spec.options or {}).get(ROUTING)
    if not isinstance(routing, dict):
        return 0, 0
    members = (each for policy in routing.values() for each in as_list(policy) if isinstance(each, dict))
    # An alias member has no values, and counts as 1.
    in_members = sum(len(as_list(each.get("values"))) or 1 for each in members)
    return in_members, len(as_list(routing.get("backup")))


def _count(values_by_source: Sequence[int]) -> int:
    return math.ceil(max(sum(values_by_source) / VALUES_PER_HOSTNAME, len(values_by_source) / SOURCES_PER_HOSTNAME))
