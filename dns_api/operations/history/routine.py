"""Which edits are routine: those that do little harm if they are wrong, and that their author can undo."""

from collections.abc import Awaitable, Callable
from typing import Final

from controllers.api.group import RECORD_SETS
from controllers.api.zone_history import ZONE_HISTORIES
from controllers.runtime.rbac import Permission
from dns_api.operations.change.proposal import Effect
from dns_api.operations.change.records import Change
from dns_api.operations.change.review import Plan
from lib.kube.errors import KubeError
from lib.zonemodel.records import RecordType

type IsPermitted = Callable[[Permission], Awaitable[bool]]
_CRITICAL_TYPES: Final = (RecordType.NS, RecordType.DS, RecordType.MX)
"""A mistake in these loses a whole subtree or mail, and an undo brings back neither cached answers nor bounced mail."""


async def is_routine(plan: Plan, is_permitted: IsPermitted) -> bool:
    """Return whether a plan only adds or edits the records of one name, and can be applied unseen."""
    proposal = plan.proposal
    # No token may read other namespaces. If the manager then rejects the edit, the result says so.
    has_warnings = any(not each.is_about_review for each in plan.concerns)
    if has_warnings or proposal.skipped or not all(step.is_undoable for step in proposal.steps):
        return False
    if len({each.record.fqdn for each in proposal.changes}) > 1 or any(map(_is_drastic, proposal.changes)):
        return False
    try:
        return all([await _may_undo(each, is_permitted) for each in proposal.effects])
    except KubeError:
        return False


def _is_drastic(change: Change) -> bool:
    old, new = change.old, change.new
    if new is None or change.removes_records or new.type in _CRITICAL_TYPES:
        return True
    return old is not None and old.is_proxied and not new.is_proxied


async def _may_undo(effect: Effect, is_permitted: IsPermitted) -> bool:
    zone = effect.zone
    if not zone.is_readable:
        return False
    needed = {Permission(ZONE_HISTORIES.group, ZONE_HISTORIES.plural, "get", zone.key.namespace, zone.key.name)}
    for created in (each.record for each in effect.changes if each.old is None):
        needed.add(Permission(RECORD_SETS.group, RECORD_SETS.plural, "delete", created.key.namespace))
    return all([await is_permitted(each) for each in sorted(needed)])
