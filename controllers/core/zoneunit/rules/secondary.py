"""The rule that stops the updates of a secondary or catalog zone whose Zone is no longer accepted.

An ordinary zone stops changing when its Zone is rejected, because the core controller stops updating the items. But a
secondary zone gets its records by zone transfer. If the ZoneClass stops allowing the secondary Zone of `shop`, the
transfers would go on. So this rule sets `frozen` in the ZoneUnit.
"""

from collections.abc import Iterable

from controllers.api.condition import ConditionStatus
from controllers.api.zone_unit import is_torn_down
from controllers.core.zoneunit.draft import Draft
from controllers.core.zoneunit.hold import Hold


def freeze(draft: Draft) -> Iterable[Hold]:
    """Set `frozen` in the ZoneUnit of a secondary or catalog zone whose Zone is missing, terminating or rejected.

    The provider then stops updating the zone. The field stays set while the Zone's Accepted result is Unknown, and is
    cleared when the Zone is accepted again.
    """
    zone, result = draft.inputs.zone, draft.zone_result
    is_rejected = result is not None and result.status is ConditionStatus.FALSE
    must_freeze = zone is None or zone.deleting or is_rejected
    if not must_freeze or draft.delete_units or is_torn_down(draft.inputs.units):
        return ()
    main = draft.specs.get(0)
    if main is None or main.zone.frozen:
        return ()
    if main.zone.secondary is not None or main.zone.catalog:
        draft.set_zone_fields(frozen=True)
    return ()
