"""The predictor's entry point: what will the manager do once a proposal is written?

A prediction runs the manager's own rules in the command. Its steps are these modules, in order:

1. `scope` reads the objects that the change can affect, and `state` parses them.
2. `record_edits` or `zone_edits` makes the change in a copy of that state.
3. `controllers.core.preview.zone_diff` composes each zone before and after the change, as the core controller does.
4. `consequences` repeats the following until nothing more is written:
   - `assumed_status` gives the objects the status that they have once the providers have succeeded.
   - `derived_records` plans the included records, PTR records and delegations.
   - `affected_sources` finds the Ingresses and other sources to plan again, and `source_records` plans their records.
5. `exposure` compares the two outcomes, to find private data that becomes public.

The answer is a `result.Prediction`. `dns-api plan` has manifests instead of a proposal, so `dns_api.operations.plan` replaces
the second step. A prediction is slow, and most edits of records need none, so this module chooses how much to predict.
"""

from collections.abc import Sequence
from dataclasses import replace

from controllers.api.addresses import list_hosts
from controllers.api.group import ZONE_CLASSES, ZONES
from controllers.api.zone_tree import is_moving_to_cloud
from dns_api.operations.change.predict.record_edits import predict_changes, predict_guard, with_creation
from dns_api.operations.change.predict.result import Prediction
from dns_api.operations.change.proposal import Effect, Fate, Proposal
from dns_api.operations.change.records import Change
from dns_api.operations.read.objects import StoredZone, publishes_to_internet, servers_of
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.search import networks_of
from dns_api.operations.read.store import ObjectStatus, Record
from lib.base.private import is_private_target
from lib.kube.errors import Forbidden


async def predict_proposal(
    reader: Reader, proposal: Proposal, validated: Sequence[Change], *, is_thorough: bool
) -> Prediction:
    """Predict the manager's response to a proposal, whose RecordSet changes are `validated`. Raises KubeError.

    A write of a Zone or ZoneClass is always predicted, because it can publish records anywhere. So is an edit of
    records that may reach a public Zone. Other edits are predicted only if `is_thorough` is set.
    """
    written = [each for step in proposal.steps for each in await step.preview_objects(reader.client)]
    written = [each for each in written if each["kind"] in (ZONES.kind, ZONE_CLASSES.kind)]
    deletes_zones = any(each.fate in (Fate.DELETED, Fate.RELEASED) for each in proposal.effects)
    records = await predict_changes(reader, validated) if is_thorough else Prediction()
    if records.is_denied:
        records = replace(records, guarded=await predict_guard(reader, proposal.effects, validated))
    if not written and not deletes_zones and not await _may_reach_public_zone(reader, proposal.effects):
        return records
    from dns_api.operations.change.predict.scope import read_zone_scope  # Slow to import.

    zones, record_sets = [each.zone for each in proposal.effects], [each.record.manifest for each in proposal.changes]
    scope = await read_zone_scope(reader, zones, list(map(with_creation, written)), record_sets)
    if not scope.has_consequences and not _gives_records_to_public_zone(proposal, scope.written_zones):
        return replace(records, is_partial=scope.is_partial)
    from dns_api.operations.change.predict.zone_edits import predict_zone_changes  # Slower still.

    found = await predict_zone_changes(reader, proposal, scope)
    return replace(found, rejections=records.rejections, is_denied=records.is_denied)


def _gives_records_to_public_zone(proposal: Proposal, written: Sequence[StoredZone]) -> bool:
    """Return whether a proposal edits the records of a public Zone, or declares an existing Zone to be public."""
    public = {each.key for each in written if publishes_to_internet(each)}
    for effect in proposal.effects:
        if effect.fate in (Fate.DELETED, Fate.RELEASED):
            continue
        if effect.changes and publishes_to_internet(effect.zone):
            return True
        if effect.zone.key in public and not _is_certainly_public(effect.zone):
            return True
    return False


def _is_certainly_public(zone: StoredZone) -> bool:
    return servers_of(zone).is_certainly_public or is_moving_to_cloud(zone)


async def _may_reach_public_zone(reader: Reader, effects: Sequence[Effect]) -> bool:
    """Return whether edits of records may give a private address to a public Zone in which the user did not enter it.

    This is only a cheap test, so that all other edits need no prediction.
    """
    for effect in (each for each in effects if each.zone.is_readable):
        zone = effect.zone
        writes_private = any(each.new and _has_private_address(each.new) for each in effect.changes)
        if writes_private and not effect.is_chosen and _is_certainly_public(zone):
            return True
        if _is_certainly_public(zone) and await _may_have_private_successor(reader, effect):
            return True
        if await _may_be_copied_to_public_zone(reader, effect, writes_private=writes_private):
            return True
    return False


async def _may_be_copied_to_public_zone(reader: Reader, effect: Effect, *, writes_private: bool) -> bool:
    """Return whether a public parent may get the changed records as glue, or a public view may include them."""
    zone = effect.zone
    # A deletion can change glue too: without its RecordSet, a name server has the addresses in the ZoneClass again.
    at_name_server = any(each.record.fqdn in zone.status.name_servers for each in effect.changes)
    changes_glue = at_name_server and zone.spec.delegation is not None
    if not writes_private and not changes_glue and not any(each.removes_records for each in effect.changes):
        return False
    try:
        related = await reader.list_zones_above([zone.domain])
    except Forbidden:  # The related Zones are unknown. A prediction then tells the user that the preview is incomplete.
        return writes_private or changes_glue
    public = [each for each in related if publishes_to_internet(each)]
    if changes_glue and any(each.domain != zone.domain for each in public):
        return True
    views = (each for each in public if each.domain == zone.domain and each.is_readable)
    is_included = any(each.included_name == zone.key.name for each in views)
    return is_included and (writes_private or await _may_have_private_successor(reader, effect))


async def _may_have_private_successor(reader: Reader, effect: Effect) -> bool:
    """Return whether removing records may make room for an included record or a RecordSet with a private address.

    A removal frees more than the record's own name: a quota, the names below a delegation, or an ACME challenge's host.
    """
    if not any(each.removes_records for each in effect.changes):
        return False
    if effect.zone.spec.include is not None:
        return True
    changed = {each.record.key for each in effect.changes}
    listed = (Record(each, effect.zone.domain) for each in await reader.list_record_sets([effect.zone.key]))
    waiting = (each for each in listed if each.status not in (ObjectStatus.LIVE, ObjectStatus.DISABLED))
    return any(each.key not in changed and _has_private_address(each) for each in waiting)


def _has_private_address(record: Record) -> bool:
    addresses = (str(each.network_address) for each in networks_of(record))
    return any(map(is_private_target, (*addresses, record.alias, *list_hosts(record.type, record.values))))
