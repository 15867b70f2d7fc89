"""Predict whether the manager would refuse to move a Zone to another provider."""

from collections.abc import Sequence

from dns_api.operations.change.predict.record_edits import with_creation
from dns_api.operations.read.reader import Reader
from lib.kube.errors import Forbidden
from lib.kube.objects import Manifest, ObjectKey


async def predict_move(reader: Reader, zone: ObjectKey, written: Sequence[Manifest]) -> Sequence[str] | None:
    """Return the reasons why the manager would refuse to move a Zone, once the objects in `written` are stored.

    Return None if the user may not list the objects that this prediction needs.
    """
    # These are slow to import, and most commands do not predict.
    from controllers.core.preview.zone_diff import make_plan
    from dns_api.operations.change.predict.state import PARSERS, parse_state, with_written

    try:
        before = {ref: await reader.list_objects(ref) for ref in PARSERS}
    except Forbidden:
        return None
    state = parse_state(before)
    plan = make_plan(state, with_written(state, list(map(with_creation, written))), named_zones=[zone])
    return next(each.move_obstacles for each in plan.zones if each.key == zone)
