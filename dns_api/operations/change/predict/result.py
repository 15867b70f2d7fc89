"""The result of a prediction, which the checks and the commands read."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controllers.api.condition import Reason
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn, OwnerName, owner_fqdn

if TYPE_CHECKING:
    from controllers.core.preview.zone_diff import DryRunPlan


@dataclass(frozen=True, slots=True)
class Prediction:
    """How the manager is expected to respond to a change.

    Attributes:
        rejections: A message for each RecordSet that would not be accepted. The message starts with the name and type.
        guarded: The domains in which the change guard would block the change.
        derived: The lines that describe the changes to derived records.
        exposures: A warning for each public Zone that gets private addresses or names without being asked to.
        is_partial: Whether `derived` and `exposures` can be incomplete, because the user may not list related objects.
        is_denied: Whether no prediction was possible, because the user may not read the necessary objects.
    """

    rejections: Mapping[ObjectKey, str] = field(default_factory=dict)
    guarded: Sequence[str] = ()
    derived: Sequence[str] = ()
    exposures: Sequence[str] = ()
    is_partial: bool = False
    is_denied: bool = False


def summarize_plan(plan: DryRunPlan) -> Prediction:
    """Return the RecordSets that a dry run found rejected, and the domains in which the change guard would block."""
    rejections = {}
    for zone in plan.zones:
        for each in zone.record_sets:
            if each.result and each.result.status == "False" and each.result.reason is not Reason.FALLBACK:
                name = owner_fqdn(OwnerName(each.owner), Fqdn(str(zone.domain_name)))
                rejections[each.key] = f"{name} {each.type}: {each.result.reason}: {each.result.message}"
    guarded = [str(zone.domain_name) for zone in plan.zones if zone.guard_result]
    return Prediction(rejections, guarded)
