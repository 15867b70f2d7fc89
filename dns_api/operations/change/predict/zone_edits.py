"""Predict what a command that writes a Zone or a ZoneClass does to the records of all zones."""

from dataclasses import replace
from typing import Final

from controllers.api.group import RECORD_SETS
from controllers.core.preview.zone_diff import make_plan
from dns_api.operations.change.predict.assumed_status import with_finished_moves, without_zone
from dns_api.operations.change.predict.consequences import MAX_ROUNDS, format_changes, predict_consequences
from dns_api.operations.change.predict.exposure import find_exposures
from dns_api.operations.change.predict.record_edits import as_stored
from dns_api.operations.change.predict.result import Prediction, summarize_plan
from dns_api.operations.change.predict.scope import ZoneScope
from dns_api.operations.change.predict.state import parse_state, with_written
from dns_api.operations.change.proposal import Fate, Proposal
from dns_api.operations.output.notices import inform
from dns_api.operations.read.objects import servers_of
from dns_api.operations.read.reader import Reader
from lib.kube.errors import Forbidden
from lib.kube.objects import ObjectKey

_SLOW_PREDICTION: Final = 5000


async def predict_zone_changes(reader: Reader, proposal: Proposal, scope: ZoneScope) -> Prediction:
    """Predict the records that follow from a proposal, whose related objects are in `scope`. Raises KubeError."""
    if (count := len(scope.objects[RECORD_SETS]) + len(proposal.changes)) > _SLOW_PREDICTION:
        inform(f"predicting the effect on {count:,} record sets")
    before = parse_state(scope.objects)
    superseded = [change for each in proposal.effects for change in each.superseded]
    edited = as_stored(scope.objects[RECORD_SETS], [*proposal.changes, *superseded])
    record_sets = parse_state({RECORD_SETS: edited}).record_sets
    after = with_written(replace(before, record_sets={**before.record_sets, **record_sets}), scope.written)
    for effect in proposal.effects:
        if effect.fate in (Fate.DELETED, Fate.RELEASED):
            after = without_zone(after, effect.zone.key)
    after = with_finished_moves(after)

    sources, is_partial = None, scope.is_partial
    if scope.can_affect_sources:
        from dns_api.operations.change.predict.affected_sources import Sources  # Slow to import.

        try:
            sources = await Sources.read(reader.client, before, after, scope.endpoints)
        except Forbidden:
            is_partial = True
    # A Zone whose ZoneClass the user cannot read would be rejected, and so would every record that follows. So a
    # partial prediction does not ask for the results of the Zones, and has only one round.
    named = [each.zone.key for each in proposal.effects if each.zone.key in after.zones and not is_partial]
    plan = make_plan(before, after, named_zones=named, skips_live=True)
    consequences = await predict_consequences(before, after, plan, sources, 1 if is_partial else MAX_ROUNDS)
    return Prediction(
        derived=[
            *format_changes(consequences.list_changes(shown=set(map(ObjectKey.parse, edited)))),
            *consequences.describe_delegations(),
        ],
        guarded=sorted({*summarize_plan(plan).guarded, *consequences.new.guarded} - {*consequences.old.guarded}),
        exposures=find_exposures(consequences, _find_entered(proposal)),
        is_partial=is_partial,
    )


def _find_entered(proposal: Proposal) -> set[ObjectKey]:
    """Return the RecordSets that the user has chosen for a public Zone, or that its provider has already.

    Other records of a new Zone do not count. They come from a file or a parent zone that may be meant for the LAN.
    """
    entered = set()
    for effect in proposal.effects:
        is_meant_to_be_public = effect.is_chosen and bool(effect.zone.meta.uid) and servers_of(effect.zone).is_public
        # A file for a zone that is public only by default describes the zone as its author wants it.
        is_meant_to_be_public |= effect.servers.is_inferred
        entered |= {each.record.key for each in effect.changes if is_meant_to_be_public or each.record.adoption}
    return entered
