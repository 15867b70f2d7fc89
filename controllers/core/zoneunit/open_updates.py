"""Detection of the RecordSet events of dynamic updates that need no immediate reconcile."""

from __future__ import annotations

from typing import Final

from controllers.api.record_set import RecordSet
from controllers.api.update_key import DYNAMIC_LABEL, UNDO_ANNOTATION, UNHURRIED_ANNOTATION
from kube.informer import Change
from kube.objects import ObjectKey

UPDATE_DELAY_S: Final = 0.5
"""How long such an event delays its reconcile. Any other event in the zone ends the delay."""


class OpenUpdates:
    """The zones and namespaces in which the update gateway has an undo log.

    Composition leaves out their dynamic RecordSets, so a reconcile for each write would only slow down the update.
    """

    def __init__(self) -> None:
        self._open: set[tuple[ObjectKey, str]] = set()

    def observe(self, zone: ObjectKey, change: Change[RecordSet]) -> bool:
        """Record an event in a zone, and return whether its reconcile can wait."""
        scope = (zone, change.key.namespace)
        if _has_undo_log(change.new):
            self._open.add(scope)
        elif _has_undo_log(change.old):
            self._open.discard(scope)
            # The clients have their answers. A DHCP server sends more updates at once, and its timeout is too short
            # for them to share the CPU with publication.
            return change.old is not None and UNHURRIED_ANNOTATION in change.old.meta.annotations
        return scope in self._open and _is_dynamic(change.new or change.old)


def _is_dynamic(claim: RecordSet | None) -> bool:
    return claim is not None and DYNAMIC_LABEL in claim.meta.labels


def _has_undo_log(claim: RecordSet | None) -> bool:
    return claim is not None and _is_dynamic(claim) and UNDO_ANNOTATION in claim.meta.annotations
