"""The source objects whose EndpointRecordSets are not written yet."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Any

from kube.informer import Informer
from kube.objects import ObjectKey


class SourceBacklog:
    """The new objects of one source, with their hostnames once those are known. `informers` are all that it reads."""

    def __init__(self, informers: Collection[Informer[Any]]) -> None:
        self._informers = informers
        self._by_namespace: dict[str, dict[str, frozenset[str] | None]] = {}

    @property
    def is_listing(self) -> bool:
        return not all(each.synced.is_set() or each.is_unlistable for each in self._informers)

    def add(self, key: ObjectKey) -> None:
        self._by_namespace.setdefault(key.namespace, {})[key.name] = None

    def narrow(self, key: ObjectKey, hostnames: Iterable[str]) -> None:
        """Record an object's hostnames, so that a write that keeps failing delays no others."""
        if key.name in self._by_namespace.get(key.namespace, ()):
            self._by_namespace[key.namespace][key.name] = frozenset(hostnames)

    def remove(self, key: ObjectKey) -> None:
        waiting = self._by_namespace.get(key.namespace, {})
        waiting.pop(key.name, None)
        if not waiting:
            self._by_namespace.pop(key.namespace, None)

    def may_request(self, namespace: str, hostnames: Collection[str]) -> bool:
        """Return whether an endpoint that is still to be written may list one of these hostnames."""
        waiting = self._by_namespace.get(namespace, {}).values()
        return self.is_listing or any(each is None or not each.isdisjoint(hostnames) for each in waiting)
