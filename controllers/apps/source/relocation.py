"""Move the EndpointRecordSets of Nodes after the operator has changed the namespace from which Nodes publish.

Suppose that the namespace changes from `old` to `new`. Each Node gets a second EndpointRecordSet, in `new`. The one in
`old` is deleted when the second has RecordSets, which then inherit the names. If `new` does not exist or has no grant,
the records stay as they are, and the Node's Events report the problem.
"""

from collections.abc import Collection

from controllers.api.endpoint import EndpointReason, EndpointRecordSet
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.apps.shared.context import SourceContext
from controllers.apps.source.writer import endpoint_key, find_owner
from controllers.runtime.controller import old_and_new
from controllers.runtime.writes import delete_unchanged
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey, ResourceRef


class Relocation:
    """The EndpointRecordSets of a cluster-scoped kind that are outside `namespace`. Create one for each leader term."""

    def __init__(self, context: SourceContext, ref: ResourceRef, namespace: str) -> None:
        self._context = context
        self._ref = ref
        self._namespace = namespace
        self._former_namespaces: set[str] = set()

    def observe(self, change: Change[EndpointRecordSet]) -> None:
        if self._ref.namespaced or change.key.namespace == self._namespace:
            return
        if any(find_owner(self._ref, each.meta) for each in old_and_new(change)):
            self._former_namespaces.add(change.key.namespace)

    async def finish(self, owner: ObjectKey, hostnames: Collection[str], current: EndpointRecordSet | None) -> None:
        """Delete an object's EndpointRecordSets in former namespaces, if `current` can replace them. Raises KubeError.

        `hostnames` are the names that the object requests now.
        """
        for namespace in sorted(self._former_namespaces):
            former = self._context.endpoints.get(endpoint_key(self._ref, owner, namespace))
            if former is None or former.deleting or find_owner(self._ref, former.meta) != owner:
                continue
            if _can_replace(former, hostnames, current):
                await delete_unchanged(self._context.app.client, ENDPOINT_RECORD_SETS, former.meta)


def _can_replace(former: EndpointRecordSet, hostnames: Collection[str], current: EndpointRecordSet | None) -> bool:
    published = {each.hostname for each in former.status.hostnames if each.record_sets}
    if not published or not hostnames:
        return True
    ready = set()
    for each in current.status.hostnames if current is not None else ():
        # If all RecordSets go to one namespace, `current` gets none while `former` has the RecordSets of the same names.
        is_waiting = any(condition.reason == EndpointReason.RECORD_SET_NOT_OWNED for condition in each.conditions)
        if each.record_sets or is_waiting:
            ready.add(each.hostname)
    # If the domain has changed as well, no name is shared, so wait for any name.
    return bool(ready) and published.intersection(hostnames) <= ready
