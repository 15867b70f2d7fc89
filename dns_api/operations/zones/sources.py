"""Edits of a Zone's source settings, together with the deletion of the records that they leave out."""

from collections import defaultdict
from dataclasses import replace

from controllers.api.endpoint_group import FROZEN_BY_ANNOTATION
from controllers.api.group import CONFIRM_CHANGE, RECORD_SETS, ZONES
from controllers.api.source_history import removal_hash, selected_by
from controllers.api.view_advice import advise_selector
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.change.steps import PatchZone
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import Record
from dns_api.operations.zones.approval import ConfirmRemoval
from lib.kube.errors import Forbidden
from lib.kube.objects import ObjectKey


async def propose_sources(reader: Reader, step: PatchZone) -> Proposal:
    """Propose a patch, and to confirm the deletion of what it leaves out of this Zone and of the domain's others.

    The caller must ask before it applies a proposal that has a ConfirmRemoval. Raises KubeError.
    """
    proposal = step.propose()
    if step.zone.spec.sources == step.result.spec.sources:
        return proposal
    try:
        removals, notes = await _predict_removals(reader, step.result)
    except Forbidden:
        confirm = f"dns-api zone confirm {step.zone.key}"
        warning = f"you cannot list all sources; any names that this leaves out stay published until `{confirm}`"
        return replace(proposal, warnings=[warning])
    notes += [
        f"To confirm this in a manifest instead, annotate Zone {each.zone.key} with {CONFIRM_CHANGE}: {each.confirmation}"
        for each in removals
    ]
    # With the confirmations stored first, no Zone reports frozen names in between.
    return Proposal([*removals, step], notes=notes)


async def _predict_removals(reader: Reader, edited: StoredZone) -> tuple[list[ConfirmRemoval], list[str]]:
    """Return the removals, and how to avoid those that another view causes."""
    # These are slow to import, and most commands do not predict.
    from dns_api.operations.change.predict.scope import read_zone_scope
    from dns_api.operations.change.predict.state import parse_state, with_written

    scope = await read_zone_scope(reader, [edited], [edited.manifest])
    if scope.is_partial:
        raise Forbidden("The related objects cannot be listed.")
    if not scope.can_affect_sources:
        return [], []
    from dns_api.operations.change.predict.affected_sources import Sources  # Loads the manager.

    objects = {ref: {ObjectKey.parse(each): each for each in scope.objects[ref]} for ref in (ZONES, RECORD_SETS)}
    before = parse_state(scope.objects)
    after = with_written(before, scope.written)
    prediction = await (await Sources.read(reader.client, before, after, scope.endpoints)).plan_next_writes(after)

    by_zone: dict[tuple[ObjectKey, str], list[ObjectKey]] = defaultdict(list)
    for key, each in sorted(prediction.frozen.items()):
        # Another view may have frozen names from an earlier edit, and settings that this one does not change.
        is_unaffected = each.record_set.meta.annotations.get(FROZEN_BY_ANNOTATION) == each.settings.digest
        if not is_unaffected:
            by_zone[each.zone.key, removal_hash(each.zone, each.settings)].append(key)
    removals, notes = [], []
    for (zone_key, confirmation), keys in sorted(by_zone.items()):
        zone = StoredZone.parse(objects[ZONES][zone_key])
        removals.append(
            ConfirmRemoval(zone, confirmation, [Record(objects[RECORD_SETS][each], zone.domain) for each in keys])
        )
        views = (each for each in after.zones.values() if each.spec.domain_name == zone.domain)
        digests = {selected_by(prediction.frozen[each].record_set) for each in keys}
        if advice := advise_selector(after.zones[zone_key], views, digests):
            notes.append(advice)
    return removals, notes
