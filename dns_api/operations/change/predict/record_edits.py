"""Predict whether the manager will accept edits of records, and which records follow from them."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from controllers.api.deletion_protection import CONFIRM_DELETION
from controllers.api.group import RECORD_SETS
from dns_api.operations.change.predict.result import Prediction, summarize_plan
from dns_api.operations.change.proposal import Effect, Fate
from dns_api.operations.change.records import Change, find_overridden_copies
from dns_api.operations.read.glue import read_zone_class
from dns_api.operations.read.manifests import zone_ref_key
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import ObjectStatus, summarize_status
from lib.base.timestamp import format_now
from lib.kube.errors import Forbidden
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.records import RecordType

if TYPE_CHECKING:
    from controllers.api.record_set import RecordSet
    from controllers.core.preview.zone_diff import ClusterState, DryRunPlan
    from dns_api.operations.change.predict.scope import Listed


async def predict_changes(reader: Reader, changes: Sequence[Change]) -> Prediction:
    """Predict the manager's response to changes. Raises KubeError.

    The changes must be in the form that the API server would store, as `check_changes` returns them.
    """
    if not changes:
        return Prediction()
    # These are slow to import, and most commands do not predict.
    from dns_api.operations.change.predict.consequences import (
        format_changes,
        has_waiting_record_sets,
        predict_consequences,
    )
    from dns_api.operations.change.predict.derived_records import Followers
    from dns_api.operations.change.predict.exposure import find_exposures
    from dns_api.operations.change.predict.name_server_redirects import reject_name_server_redirects
    from dns_api.operations.change.predict.scope import read_edit_scope
    from dns_api.operations.change.predict.state import parse_state

    try:
        objects = await read_edit_scope(reader, changes)
    except Forbidden:
        return Prediction(is_denied=True)
    stored = objects[RECORD_SETS]
    before, written, plan = await _compose(reader, objects, changes)
    after = replace(before, record_sets={**before.record_sets, **written})

    prediction = summarize_plan(reject_name_server_redirects(plan, before))
    prediction = replace(prediction, rejections=_lasting_rejections(prediction.rejections, before, after, changes))
    if not Followers.find(before, before, plan) and not has_waiting_record_sets(before):
        return prediction  # Most edits need not parse the other RecordSets.
    everything = parse_state({RECORD_SETS: stored}).record_sets
    old, new = replace(before, record_sets=everything), replace(before, record_sets={**everything, **written})
    # One round finds all that follows directly. Further rounds would compose whole zones, which an edit need not do.
    consequences = await predict_consequences(old, new, plan, max_rounds=1)
    derived = list(format_changes(consequences.list_changes(shown=written)))
    return replace(prediction, derived=derived, exposures=find_exposures(consequences, entered=written))


async def predict_guard(reader: Reader, effects: Sequence[Effect], changes: Sequence[Change]) -> Sequence[str]:
    """Return the domains in which the change guard would block `changes`. Raises KubeError.

    Unlike grants and conflicts, that needs no access to other namespaces, because the ZoneUnits have the zone's size.
    """
    guarded = set()
    for effect in (each for each in effects if each.fate is Fate.KEPT and any(change.old for change in each.changes)):
        zone_class = effect.zone_class or await read_zone_class(reader.client, effect.zone)
        if zone_class is not None and zone_class.spec.change_guard is not None:
            guarded.add(effect.zone.key)
    if not (counted := [each for each in changes if each.record.zone_key in guarded]):
        return ()
    from dns_api.operations.change.predict.scope import read_visible_scope  # Slow to import.

    *_, plan = await _compose(reader, await read_visible_scope(reader, counted), counted)
    return summarize_plan(plan).guarded


async def _compose(
    reader: Reader, objects: Listed, changes: Sequence[Change]
) -> tuple[ClusterState, Mapping[ObjectKey, RecordSet], DryRunPlan]:
    """Return the state before `changes`, the RecordSets that they write, and the effects of that."""
    from controllers.core.preview.zone_diff import make_plan
    from dns_api.operations.change.predict.state import parse_state

    stored = objects[RECORD_SETS]
    before = await reader.compute(lambda: parse_state(objects | {RECORD_SETS: _select_related(stored, changes)}))
    written = await reader.compute(lambda: parse_state({RECORD_SETS: as_stored(stored, changes)}).record_sets)
    after = replace(before, record_sets={**before.record_sets, **written})
    plan = await reader.compute(lambda: make_plan(before, after, [each.new.key for each in changes if each.new]))
    return before, written, plan


def _lasting_rejections(
    rejections: Mapping[ObjectKey, str], before: ClusterState, after: ClusterState, changes: Sequence[Change]
) -> Mapping[ObjectKey, str]:
    """Return the rejections that remain once the provider has finished the deletions in `changes`.

    A webhook provider cannot swap a CNAME and an A record in one step. The new RecordSet is in conflict until the old
    RecordSet is gone, and is accepted afterwards. That temporary conflict must not stop the change.
    """
    from controllers.core.preview.zone_diff import make_plan
    from dns_api.operations.change.predict.assumed_status import without_record_sets

    deleted = {each.record.key for each in changes if not each.new}
    labels = set(map(str, deleted))
    waiting = {key for key, message in rejections.items() if not labels.isdisjoint(message.split())}
    if not waiting:
        return rejections
    plan = make_plan(without_record_sets(before, deleted), without_record_sets(after, deleted), sorted(waiting))
    later = summarize_plan(plan).rejections
    lasting = {key: message for key, message in rejections.items() if key not in waiting}
    return lasting | {key: message for key, message in later.items() if key in waiting}


def _select_related(stored: Sequence[Manifest], changes: Sequence[Change]) -> list[Manifest]:
    """Return the stored RecordSets that the prediction of `changes` must evaluate.

    In a changed zone, a live RecordSet at an unchanged name is left out, because its ZoneUnit item stays the same
    anyway. The RecordSets of other zones are needed only if an NS record changes.
    """
    zones = {each.record.zone_key for each in changes}
    names = {each.record.name for each in changes}
    affects_other_zones = any(each.record.type is RecordType.NS for each in changes)

    def is_related(obj: Manifest) -> bool:
        if zone_ref_key(obj) not in zones:
            return affects_other_zones
        return obj["spec"].get("name") in names or summarize_status(obj) != ObjectStatus.LIVE

    return list(filter(is_related, stored))


def with_creation(obj: Manifest) -> Manifest:
    """Return an object with the metadata that the API server gives it, if it is new."""
    return obj | {"metadata": {"generation": 1, "creationTimestamp": format_now()} | obj["metadata"]}


def as_stored(stored: Sequence[Manifest], changes: Sequence[Change]) -> list[Manifest]:
    """Return the RecordSets that `changes` affect, as the API server would have them afterwards.

    A deleted RecordSet gets a deletionTimestamp. So does the copy of an included record that a new record overrides.
    """
    new = [each.new for each in changes if each.new]
    deleted = [each.record.manifest for each in changes if not each.new] + find_overridden_copies(stored, new)
    return [with_creation(each.manifest) for each in new] + [_as_deleted(each) for each in deleted]


def _as_deleted(obj: Manifest) -> Manifest:
    metadata = obj["metadata"]
    annotations = (metadata.get("annotations") or {}) | {CONFIRM_DELETION: metadata.get("uid", "")}
    return obj | {"metadata": metadata | {"deletionTimestamp": format_now(), "annotations": annotations}}
