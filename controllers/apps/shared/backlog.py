"""The source objects that have not been read yet: new ones, and all of them after the manager has started.

Until a source is read, its EndpointRecordSet can be missing or out of date. The endpoint controller must not conclude
in that time that nobody requests a hostname.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from typing import Any

from kube.informer import Informer
from kube.objects import ObjectKey


class SourceBacklog:
    """The unread objects of one kind, with their hostnames once those are known.

    `informers` are all that the kind's controller reads. `enqueue` puts an object ahead of that controller's initial pass.
    """

    def __init__(self, informers: Collection[Informer[Any]], enqueue: Callable[[ObjectKey], None]) -> None:
        self._informers = informers
        self._enqueue = enqueue
        self._prioritized: set[str] = set()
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
            self._prioritized.discard(key.namespace)

    def prioritize(self, namespace: str) -> None:
        """Have a namespace's objects read next, because one of its hostnames is waiting for them.

        All namespaces share the initial pass, so a namespace that keeps editing its sources would otherwise make the
        others wait.
        """
        if namespace in self._prioritized or namespace not in self._by_namespace:
            return
        self._prioritized.add(namespace)
        for name in self._by_namespace[namespace]:
            self._enqueue(ObjectKey(namespace, name))

    def may_request(self, namespace: str, hostnames: Collection[str]) -> bool:
        """Return whether an endpoint that is still to be written may list one of these hostnames."""
        waiting = self._by_namespace.get(namespace, {}).values()
        return self.is_listing or any(each is None or not each.isdisjoint(hostnames) for each in waiting)
