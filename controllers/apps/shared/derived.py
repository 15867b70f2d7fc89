"""Helpers for the controllers that write derived records: the records that a view includes, and PTR records."""

from collections.abc import Sequence
from typing import Any, Final

from controllers.api.group import ZONES
from controllers.api.zone import Zone
from controllers.apps.shared.context import AppContext
from controllers.runtime.controller import Requeue, has_changed
from controllers.runtime.recorder import EventType
from lib.kube.informer import Change
from lib.kube.objects import ObjectReference

MAX_WARNING_EVENTS: Final = 10
PROBLEM_RETRY_S: Final = 600.0
"""The interval at which a lasting problem is reported again, because Kubernetes deletes old Events."""
REJECTED_RETRY_S: Final = 30.0
"""The time until a rejected write is retried.

A rejection can end without a watch event, for example once the admission webhook's cache has a new Zone.
"""


def report_problems(
    context: AppContext, zone: Zone, reason: str, rejections: Sequence[str], problems: Sequence[str]
) -> Requeue | None:
    """Emit Warning Events on a Zone, and return when to reconcile the Zone again, or None if all is well.

    `rejections` are the messages for rejected writes, and `problems` the messages for records that cannot be derived.
    """
    messages = [*rejections, *problems]
    for message in messages[:MAX_WARNING_EVENTS]:
        context.recorder.event(ObjectReference.from_meta(ZONES, zone.meta), EventType.WARNING, reason, message)
    if not messages:
        return None
    return Requeue(REJECTED_RETRY_S if rejections else PROBLEM_RETRY_S)


def is_spec_change(change: Change[Any]) -> bool:
    """Return whether an object was created, edited or deleted, as opposed to a change of its status or metadata."""
    return has_changed(change, lambda obj: (obj.meta.uid, obj.meta.generation, obj.deleting))
