"""The undeletion rule: names return to those who held them. A restored RecordSet is younger than any of its rivals."""

from __future__ import annotations

from controllers.api.condition import ACCEPTED, ConditionResult, Reason, condition_unknown
from controllers.api.record_set import RecordSet
from controllers.api.undeletion import holder_digest, must_be_listed, read_former_holders
from controllers.api.zone import Zone


def is_former_holder(claim: RecordSet, zone: Zone) -> bool:
    """Return whether a Zone is being undeleted, and lists a RecordSet's name and type as its namespace's."""
    holders = read_former_holders(zone.meta)
    return holders is not None and holder_digest(claim.meta, claim.spec.name, claim.spec.type) in holders


def check_undeletion(claim: RecordSet, zone: Zone) -> ConditionResult:
    """Make a RecordSet that has no item wait until the former holders have their names back."""
    if read_former_holders(zone.meta) is None:
        return ACCEPTED
    if not must_be_listed(claim.meta, zone.meta.namespace) or is_former_holder(claim, zone):
        return ACCEPTED
    return condition_unknown(
        Reason.RECONCILING,
        f"Waiting until the zone is undeleted. If that was interrupted, its owner must repeat "
        f"`dns-api zone undelete {zone.key}`.",
    )
