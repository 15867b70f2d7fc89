"""Whether the RecordSets that an update changed have been published, without I/O."""

from collections.abc import Collection, Iterator, Sequence
from enum import IntEnum
from typing import Final

from dns.rdatatype import RdataType

from controllers.api.condition import Condition, ConditionStatus, ConditionType, Reason, find_condition
from controllers.api.record_set import RecordSet, RecordSetSpec, is_active
from controllers.api.traits import traits_of
from controllers.api.zone_unit import UnitRecordSet, UnitRecordSetStatus, ZoneUnit, items_of, results_of
from controllers.apps.update.message import RejectedError
from controllers.apps.update.plan import RRsetKey
from controllers.apps.update.view import ZoneView

_PROVIDER_REJECTIONS: Final = (Reason.PROVIDER_CONFLICT, Reason.PROVIDER_INVALID_REQUEST)


class Progress(IntEnum):
    """How far a change has come."""

    STORED = 0
    """Only the RecordSet has the change."""
    COMPOSED = 1
    """The ZoneUnit has the change."""
    CONFIRMED = 2
    """The name servers that are not stale serve the change, or a cloud provider has seen it and not rejected it."""


def find_progress(view: ZoneView, touched: Collection[RRsetKey]) -> Progress:
    """Return the progress of the slowest `touched` RRset. The type ANY stands for every type at its name.

    Raises:
        RejectedError: The core controller or the provider has rejected one of them.
    """
    return min((progress for progress, _ in _progress_at_places(view, touched)), default=Progress.CONFIRMED)


def can_acknowledge(view: ZoneView, touched: Collection[RRsetKey]) -> bool:
    """Return whether each hosted place serves the RRsets, and any other has them in its ZoneUnit. Raises RejectedError."""
    found = list(_progress_at_places(view, touched))
    return all(
        progress >= (Progress.CONFIRMED if confirms_serving else Progress.COMPOSED)
        for progress, confirms_serving in found
    )


def _progress_at_places(view: ZoneView, touched: Collection[RRsetKey]) -> Iterator[tuple[Progress, bool]]:
    """Yield the progress of each RecordSet at each place that resolvers may use, and whether that place confirms serving."""

    def is_touched(records: RecordSetSpec | UnitRecordSet) -> bool:
        return (records.name, records.type.code) in touched or (records.name, RdataType.ANY) in touched

    names = sorted({name for name, _ in touched})
    claims = [claim for claim in view.claims_at(names) if is_touched(claim.spec)]
    active, standby = view.units_at(names), view.standby_units
    yield from _progress_at(active, claims, confirms_serving=view.confirms_serving)
    if not standby:
        return
    confirms_serving = traits_of(standby[0].spec.provider.name).confirms_serving
    yield from _progress_at(standby, claims, confirms_serving=confirms_serving)
    # A copy can outlast its RecordSet.
    originals = {item.key for item in items_of(active)}
    for item in items_of(standby):
        if item.key not in originals and is_touched(item):
            yield _deletion_progress(item, confirms_serving=confirms_serving), confirms_serving


def _progress_at(
    units: Sequence[ZoneUnit], claims: Sequence[RecordSet], *, confirms_serving: bool
) -> Iterator[tuple[Progress, bool]]:
    items = {item.key: item for item in items_of(units)}
    results = {result.key: result for result in results_of(units)}
    for claim in claims:
        if is_active(claim):
            yield (
                _write_progress(claim, items.get(claim.key), results.get(claim.key), confirms_serving=confirms_serving),
                confirms_serving,
            )
        else:
            yield _deletion_progress(items.get(claim.key), confirms_serving=confirms_serving), confirms_serving


def _deletion_progress(item: UnitRecordSet | None, *, confirms_serving: bool) -> Progress:
    if item is None:
        return Progress.CONFIRMED  # The item is removed once the provider has deleted the records.
    if not item.deletion_requested:
        return Progress.STORED
    # A deletion cannot conflict with anything, so there is no reason to wait for a cloud provider.
    return Progress.COMPOSED if confirms_serving else Progress.CONFIRMED


def _write_progress(
    claim: RecordSet, item: UnitRecordSet | None, result: UnitRecordSetStatus | None, *, confirms_serving: bool
) -> Progress:
    generation = claim.meta.generation
    own_conditions = [each for each in claim.status.conditions if each.observed_generation == generation]
    if item is None or item.deletion_requested or item.observed_generation != generation:
        _raise_if_rejected(claim, own_conditions)
        return Progress.STORED

    # The provider's result is in the ZoneUnit before the core controller copies it to the RecordSet.
    reported = result.conditions if result is not None and result.describes(item) else ()
    _raise_if_rejected(claim, reported or own_conditions)
    programmed = find_condition(reported, ConditionType.PROGRAMMED)
    if programmed is None:
        return Progress.COMPOSED
    if confirms_serving and not _is_served(programmed):
        return Progress.COMPOSED
    return Progress.CONFIRMED


def _is_served(programmed: Condition) -> bool:
    """Return whether the hosted provider reports that every name server that is not stale serves a change."""
    if programmed.status is ConditionStatus.UNKNOWN:
        return programmed.reason == Reason.PROVIDER_CHANGE_PENDING
    return programmed.status is ConditionStatus.TRUE


def _raise_if_rejected(claim: RecordSet, conditions: Sequence[Condition]) -> None:
    for each in conditions:
        # Other reasons, such as an outage of the provider, pass without a change to the RecordSet.
        is_final = each.type == ConditionType.ACCEPTED or each.reason in _PROVIDER_REJECTIONS
        if is_final and each.status is ConditionStatus.FALSE:
            raise RejectedError(f"{claim.spec.name} {claim.spec.type}: {each.reason}: {each.message}")
