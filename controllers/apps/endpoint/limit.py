"""The limit on the hostnames that one namespace can have planned.

An Ingress of 18 KB can ask for 500 hostnames with 100 addresses each. A grant's `maxRecordSets` and a ResourceQuota act
only on the RecordSets, after the manager has done that work.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Container, Iterable
from typing import Final

from controllers.api.endpoint import EndpointRecordSet, HostnameSpec
from controllers.apps.endpoint.inputs import HOSTNAME_INDEX, NAMESPACE_INDEX, EndpointInformers, EndpointInputs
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

    def find_excess(self, inputs: EndpointInputs) -> list[str]:
        """Count an endpoint's hostnames, and return those that do not fit. A hostname with RecordSets always does."""
        usage, name = self._usage_of(inputs.key.namespace), inputs.key.name
        endpoint = inputs.live_endpoint
        generated, new = self._split(endpoint, inputs.by_hostname) if endpoint is not None else ([], [])
        usage[name] = _weigh(generated) + _count_removed(inputs)
        if endpoint is None and not usage[name]:
            self._forget(inputs.key)
        if not new:
            return []
        room, excess = self._maximum - usage.total(), []
        for each in new:
            weight = _weigh([each])
            if weight > room:
                excess.append(each.hostname)
                continue
            room -= weight
            # Another source of the hostname must not take the room that the writer of its RecordSets needs.
            if inputs.is_writer(each.hostname):
                usage[name] += weight
        return excess

    def _forget(self, key: ObjectKey) -> None:
        usage = self._usage[key.namespace]
        del usage[key.name]
        if not usage:
            del self._usage[key.namespace]

    def _usage_of(self, namespace: str) -> Counter[str]:
        if namespace not in self._usage:
            # After a restart, a new endpoint is reconciled before those that already use the room.
            endpoints = self._informers.endpoints.by_index(NAMESPACE_INDEX, namespace)
            self._usage[namespace] = Counter({each.meta.name: _weigh(self._split(each)[0]) for each in endpoints})
        return self._usage[namespace]

    def _split(
        self, endpoint: EndpointRecordSet, known: Container[str | None] = ()
    ) -> tuple[list[HostnameSpec], list[HostnameSpec]]:
        """Return the hostnames for which the namespace has RecordSets, and the others.

        The `known` hostnames have some, even if those lack the annotation that the index is built from.
        """
        generated: list[HostnameSpec] = []
        new: list[HostnameSpec] = []
        for each in endpoint.spec.by_hostname.values():
            record_sets = self._context.record_sets.keys_by_index(
                HOSTNAME_INDEX, (endpoint.meta.namespace, each.hostname)
            )
            (generated if record_sets or each.hostname in known else new).append(each)
        return generated, new


def _count_removed(inputs: EndpointInputs) -> int:
    """Count the hostnames that an endpoint no longer lists, but that still have RecordSets.

    Any source of the namespace can take them over, so their room is not free yet.
    """
    listed = inputs.live_endpoint.spec.by_hostname if inputs.live_endpoint is not None else {}
    removed = (record_sets for hostname, record_sets in inputs.by_hostname.items() if hostname not in listed)
    # A RecordSet in another namespace may have forged labels.
    return sum(any(each.meta.namespace == inputs.namespace for each in record_sets) for record_sets in removed)


def _weigh(hostnames: Iterable[HostnameSpec]) -> int:
    counts = (len(each.targets or ()) + sum(len(records.rdata) for records in each.records) for each in hostnames)
    return sum(max(1, math.ceil(count / VALUES_PER_HOSTNAME)) for count in counts)
