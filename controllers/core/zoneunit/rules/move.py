"""The rule that makes deletions in a moving zone wait for both providers.

Suppose that example.com is moving from Cloudflare to Route 53, and `shop` deletes its RecordSet for `www`. After
Cloudflare has deleted the records, Route 53 may still publish its copy. The RecordSet keeps its finalizer until that
copy is gone too. See docs/adr/0023-zone-moves.md.
"""

from collections.abc import Iterator
from typing import Final

from controllers.api.condition import ConditionResult, Reason, condition_unknown
from controllers.api.zone import Removal
from controllers.core.state.parts import MergedZoneUnit
from controllers.core.state.places import find_failure
from controllers.core.zoneunit.draft import Draft
from controllers.core.zoneunit.hold import ZONE, Hold
from lib.kube.objects import ObjectKey

AWAITING_STANDBY: Final = Hold(
    ZONE,
    condition_unknown(Reason.RECONCILING, "Waiting for the other provider of the move to clean up."),
    removal=Removal.STANDBY,
)
"""The hold of a terminating Zone, which asks the move controller to delete the zone at the standby provider."""


def hold_for_standby(draft: Draft) -> Iterator[Hold]:
    """Hold a deletion in a moving zone until the standby provider has deleted its copy too.

    This applies to a terminating Zone, and to a RecordSet that is terminating or disabled.
    """
    if draft.inputs.move.standby is None:
        return
    if draft.delete_units:
        yield AWAITING_STANDBY
        return
    current, copies = draft.current, draft.cache.standby.items
    for key, claim in draft.claims.items():
        is_deleted_here = key not in current.items or current.is_deleted(key)
        if not is_deleted_here or key not in copies:
            continue
        is_accepted = key in draft.results and draft.results[key].accepted
        if claim.deleting or (claim.spec.disabled and is_accepted):
            yield Hold(key, _awaiting_deletion(draft.cache.standby, key))


def _awaiting_deletion(standby: MergedZoneUnit, key: ObjectKey) -> ConditionResult:
    zone_class = standby.units[0].spec.zone.zone_class_ref.key
    message = f"The zone is moving, and ZoneClass {zone_class} has not removed the records yet."
    failure = find_failure(standby.results.get(key))
    return condition_unknown(Reason.RECONCILING, f"{message} {failure.message}" if failure else message)
