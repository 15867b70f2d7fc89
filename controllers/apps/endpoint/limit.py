"""The limit on the hostnames that one namespace can have planned.

An Ingress of 18 KB can ask for 500 hostnames with 100 addresses each. A grant's `maxRecordSets` and a ResourceQuota act
only on the RecordSets, after the manager has done that work.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from controllers.api.endpoint import EndpointRouting, HostnameSpec
from controllers.api.record_set import RecordSet, RecordSetSpec
from controllers.api.routing import ROUTING
from controllers.apps.endpoint.inputs import (
    HOSTNAME_INDEX,
    NAMESPACE_INDEX,
    EndpointInformers,
    EndpointInputs,
    record_key,
)
from controllers.apps.shared.context import AppContext
from kube.objects import ObjectKey
from zonemodel.records import body_field, record_values
from zonemodel.records.structured import RecordsBody

MAX_HOSTNAMES_PER_NAMESPACE: Final = 5000
VALUES_PER_HOSTNAME: Final = 10
"""A hostname with more targets or records counts several times."""
GROWTH_FACTOR: Final = 2
"""Published hostnames can grow to this multiple of the limit, so that they follow their sources in a full namespace."""


@dataclass(frozen=True, slots=True)
class _Size:
    """How many times a hostname counts in all of its sources together, and in its RecordSets."""

    requested: int
    generated: int

    @property
    def count(self) -> int:
        """The RecordSets can be larger than the request, because a failure or a removal leaves them in place."""
        return max(self.requested, self.generated)


class HostnameLimit:
    """What each namespace uses of the limit. Create one for each leader term."""

    def __init__(self, context: AppContext, informers: EndpointInformers, maximum: int) -> None:
        self._context = context
        self._informers = informers
        self._maximum = maximum
        self._usage: dict[str, Counter[str]] = {}
        """By namespace, and then by hostname."""
        self._counted: dict[ObjectKey, Collection[str]] = {}
        """The hostnames that each endpoint listed or owned when it was last counted."""
        self._ceilings: dict[tuple[str, str], int] = {}
        """By namespace and hostname, the count of a published hostname when it last had room to grow."""

    def explain(self, *, is_published: bool) -> str:
        """Return why a hostname does not fit."""
        if is_published:
            problem = f"The namespace asks for over {GROWTH_FACTOR} times its limit of {self._maximum:,} hostnames."
        else:
            problem = f"The namespace has reached its limit of {self._maximum:,} hostnames."
        return f"{problem} A hostname counts in each source, and for every {VALUES_PER_HOSTNAME} targets or records."

    def find_excess(self, inputs: EndpointInputs) -> set[str]:
        """Count an endpoint's hostnames, and return those that do not fit.

        A hostname that has RecordSets fits unless it asks for more than they have, and the room for growth is used up.
        """
        usage = self._usage_of(inputs)
        listed = inputs.live_endpoint.spec.by_hostname if inputs.live_endpoint is not None else {}
        sizes = self._recount(inputs, usage)

        excess, total = set(), usage.total()
        can_grow = total <= GROWTH_FACTOR * self._maximum
        for hostname in listed:
            size = sizes[hostname]
            if hostname in usage:
                if not self._may_follow((inputs.key.namespace, hostname), size, can_grow=can_grow):
                    excess.add(hostname)
            elif total + size.count <= self._maximum:
                usage[hostname] = size.count
                total += size.count
            else:
                excess.add(hostname)
        if inputs.endpoint is None and not usage:
            del self._usage[inputs.key.namespace]
        return excess

    def _may_follow(self, key: tuple[str, str], size: _Size, *, can_grow: bool) -> bool:
        """Return whether a hostname that has RecordSets gets what its sources ask for."""
        if can_grow:
            self._ceilings[key] = size.count
            return True
        # Old and new RecordSets exist together during a change of the type. Their sum must not justify a larger request.
        ceiling = self._ceilings.setdefault(key, size.generated)
        return size.requested <= min(size.generated, ceiling)

    def _recount(self, inputs: EndpointInputs, usage: Counter[str]) -> dict[str, _Size]:
        """Update the usage of an endpoint's hostnames. Those that it lists without RecordSets must be admitted again."""
        current = tuple(inputs.members)
        sizes = {}
        for hostname in {*self._counted.pop(inputs.key, ()), *current}:
            # The inputs also have the RecordSets that lack the annotation from which the index is built.
            size = sizes[hostname] = self._measure(inputs, hostname, inputs.record_sets_for(hostname))
            if size.generated:
                usage[hostname] = size.count
            elif hostname in inputs.members or not self._is_counted(inputs.key.namespace, hostname):
                del usage[hostname]
                self._ceilings.pop((inputs.key.namespace, hostname), None)
        if current:
            self._counted[inputs.key] = current
        return sizes

    def _is_counted(self, namespace: str, hostname: str) -> bool:
        """Return whether a source will release a hostname. One that is deleted before its first reconcile does not."""
        sources = self._informers.endpoints.keys_by_index(HOSTNAME_INDEX, (namespace, hostname))
        return any(hostname in self._counted.get(each, ()) for each in sources)

    def _usage_of(self, inputs: EndpointInputs) -> Counter[str]:
        namespace = inputs.key.namespace
        if namespace in self._usage:
            return self._usage[namespace]
        # After a restart, a new endpoint is reconciled before those that already use the room.
        usage = self._usage[namespace] = Counter()
        for endpoint in self._informers.endpoints.by_index(NAMESPACE_INDEX, namespace):
            self._counted.setdefault(endpoint.key, endpoint.spec.hostnames)
            for hostname in endpoint.spec.hostnames:
                has_record_sets = self._context.record_sets.keys_by_index(HOSTNAME_INDEX, (namespace, hostname))
                if has_record_sets and hostname not in usage and (size := self._measure(inputs, hostname)).generated:
                    usage[hostname] = size.count
        return usage

    def _measure(self, inputs: EndpointInputs, hostname: str, known: Sequence[RecordSet] = ()) -> _Size:
        index_key = (inputs.key.namespace, hostname)
        sources = self._informers.endpoints.by_index(HOSTNAME_INDEX, index_key)
        requested = sum(_count_requested(each.spec.by_hostname[hostname]) for each in sources)
        found = known or self._context.record_sets.by_index(HOSTNAME_INDEX, index_key)
        # A RecordSet in another namespace may have forged labels. It must not use up this namespace's room.
        own = [each for each in found if each.meta.namespace == inputs.namespace]
        is_left_from_earlier_setting = bool(known and requested and not own)
        return _Size(requested, 1 if is_left_from_earlier_setting else _count_generated(own))


def _count_requested(spec: HostnameSpec) -> int:
    targets, routing = spec.targets or (), spec.options.routing or EndpointRouting()
    in_sets = sum(len(each.targets or targets) for each in routing.sets or ())
    records = sum(len(each.rdata) for each in spec.records)
    return _count(max(len(targets), in_sets) + len(routing.backup or ()) + records)


def _count_generated(record_sets: Iterable[RecordSet]) -> int:
    """Return the count in the Zone that has most of the hostname's records, or 0 without RecordSets."""
    by_zone: Counter[ObjectKey] = Counter()
    for each in record_sets:
        zone, _ = record_key(each)
        in_members, backups = _count_routed_values(each.spec)
        by_zone[zone] += max(_count_records(each.spec), in_members) + backups
    return max(map(_count, by_zone.values()), default=0)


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


def _count(values: int) -> int:
    return max(1, math.ceil(values / VALUES_PER_HOSTNAME))
