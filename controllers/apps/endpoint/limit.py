"""The limit on the hostnames that one namespace can have planned.

An Ingress of 18 KB can ask for 500 hostnames with 100 addresses each. A grant's `maxRecordSets` and a ResourceQuota act
only on the RecordSets, after the manager has done that work.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable
from typing import Final

from controllers.api.endpoint import EndpointRecordSet, HostnameSpec
from controllers.apps.endpoint.inputs import HOSTNAME_INDEX, NAMESPACE_INDEX, EndpointInformers
from controllers.apps.shared.context import AppContext
from kube.objects import ObjectKey

MAX_HOSTNAMES_PER_NAMESPACE: Final = 5000
VALUES_PER_HOSTNAME: Final = 10
"""A hostname with more targets or records counts several times."""


class HostnameLimit:
    """What each namespace uses of the limit. Create one for each leader term."""

    def __init__(self, context: AppContext, informers: EndpointInformers, maximum: int) -> None:
        self._context = context
        self._informers = informers
        self._maximum = maximum
        self._usage: dict[str, Counter[str]] = {}
        """By namespace, and then by the name of the EndpointRecordSet."""

    @property
    def message(self) -> str:
        return (
            f"The namespace has reached its limit of {self._maximum:,} hostnames. "
            f"A hostname with more than {VALUES_PER_HOSTNAME} targets or records counts several times."
        )

    def find_excess(self, endpoint: EndpointRecordSet) -> list[str]:
        """Count an endpoint's hostnames, and return those that do not fit. A hostname with RecordSets always does."""
        usage, name = self._usage_of(endpoint.meta.namespace), endpoint.meta.name
        generated, new = self._split(endpoint)
        usage[name] = _weigh(generated)
        if not new:
            return []
        room, excess = self._maximum - usage.total(), []
        for each in new:
            weight = _weigh([each])
            if weight <= room:
                room -= weight
                usage[name] += weight
            else:
                excess.append(each.hostname)
        return excess

    def forget(self, key: ObjectKey) -> None:
        """Stop counting a deleted endpoint."""
        usage = self._usage.get(key.namespace, Counter())
        usage.pop(key.name, None)
        if not usage:
            self._usage.pop(key.namespace, None)

    def _usage_of(self, namespace: str) -> Counter[str]:
        if namespace not in self._usage:
            # After a restart, a new endpoint is reconciled before those that already use the room.
            endpoints = self._informers.endpoints.by_index(NAMESPACE_INDEX, namespace)
            self._usage[namespace] = Counter({each.meta.name: _weigh(self._split(each)[0]) for each in endpoints})
        return self._usage[namespace]

    def _split(self, endpoint: EndpointRecordSet) -> tuple[list[HostnameSpec], list[HostnameSpec]]:
        """Return the hostnames for which the namespace has RecordSets, and the others."""
        generated: list[HostnameSpec] = []
        new: list[HostnameSpec] = []
        for each in endpoint.spec.by_hostname.values():
            record_sets = self._context.record_sets.keys_by_index(
                HOSTNAME_INDEX, (endpoint.meta.namespace, each.hostname)
            )
            (generated if record_sets else new).append(each)
        return generated, new


def _weigh(hostnames: Iterable[HostnameSpec]) -> int:
    counts = (len(each.targets or ()) + sum(len(records.rdata) for records in each.records) for each in hostnames)
    return sum(max(1, math.ceil(count / VALUES_PER_HOSTNAME)) for count in counts)
