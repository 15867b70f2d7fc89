"""Track the source objects that a source controller has not processed yet.

These are new objects and, after the manager has started, all objects. Until an object is processed, its
EndpointRecordSet can be missing or out of date.

Suppose that the Ingress for `www` is replaced by a route while the manager is down. After the start, the Ingress's
EndpointRecordSet may be deleted before the route has been read. The backlog shows the endpoint controller that `www`
may still be requested, so the records are not deleted.
"""

from collections.abc import Callable, Collection, Iterable
from typing import Any

from lib.kube.informer import Informer
from lib.kube.objects import ObjectKey


class SourceBacklog:
    """The objects of one kind, such as Ingress, whose EndpointRecordSet may not have been written yet.

    `informers` are all informers that the kind's source controller reads. `enqueue` makes that controller reconcile an
    object ahead of its initial pass over all objects. The objects of a cluster-scoped kind count as part of `namespace`.
    """

    def __init__(
        self, kind: str, informers: Collection[Informer[Any]], enqueue: Callable[[ObjectKey], None], namespace: str = ""
    ) -> None:
        self.kind = kind
        self._namespace = namespace
        self._informers = informers
        self._enqueue = enqueue
        self._prioritized: set[str] = set()
        self._by_namespace: dict[str, dict[str, frozenset[str] | None]] = {}

    @property
    def is_listing(self) -> bool:
        return not all(each.synced.is_set() or each.is_unlistable for each in self._informers)

    def add(self, key: ObjectKey) -> None:
        self._by_namespace.setdefault(key.namespace or self._namespace, {})[key.name] = None

    def narrow(self, key: ObjectKey, hostnames: Iterable[str]) -> None:
        """Record which hostnames a pending object requests, before its EndpointRecordSet is written.

        Until then, the object is assumed to request any hostname. If the write keeps failing, the object now delays
        only its own hostnames, and not every hostname of the namespace.
        """
        waiting = self._by_namespace.get(key.namespace or self._namespace, {})
        if key.name in waiting:
            waiting[key.name] = frozenset(hostnames)

    def remove(self, key: ObjectKey) -> None:
        namespace = key.namespace or self._namespace
        waiting = self._by_namespace.get(namespace, {})
        waiting.pop(key.name, None)
        if not waiting:
            self._by_namespace.pop(namespace, None)
            self._prioritized.discard(namespace)

    def prioritize(self, namespace: str) -> None:
        """Enqueue a namespace's pending objects ahead of the initial pass, because a hostname is waiting for them.

        Edits overtake the initial pass, which all namespaces share. Without this, a namespace that keeps editing its
        sources would delay the hostnames of other namespaces.
        """
        if namespace in self._prioritized or namespace not in self._by_namespace:
            return
        self._prioritized.add(namespace)
        for name in self._by_namespace[namespace]:
            self._enqueue(ObjectKey("" if self._namespace else namespace, name))

    def may_request(self, namespace: str, hostnames: Collection[str]) -> bool:
        """Return whether a pending object in the namespace may request one of `hostnames`.

        The answer is always True while the informers are still listing, because not all objects are known yet.
        """
        waiting = self._by_namespace.get(namespace, {}).values()
        return self.is_listing or any(each is None or not each.isdisjoint(hostnames) for each in waiting)
