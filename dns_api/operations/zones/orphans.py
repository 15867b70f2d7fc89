"""Review and confirmation of the removal of orphaned records."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import Final, override

from controllers.api.group import REMOVE_ORPHANS, ZONES
from controllers.api.ownership import OrphanedRecords
from dns_api.operations.change.diff import Row, Section
from dns_api.operations.change.proposal import Effect, Proposal, Step, Wait, WriteContext
from dns_api.operations.change.records import Change
from dns_api.operations.change.result import Deed, Verb
from dns_api.operations.change.waiting import as_wait
from dns_api.operations.read.conditions import WaitState
from dns_api.operations.read.objects import SharedZone, StoredZone
from dns_api.operations.read.orphans import TrackedPlace, tracked_places
from dns_api.operations.read.waiting import wait_for
from lib.base.text import pluralize
from lib.kube.client import Client
from lib.kube.objects import Manifest

_DURING_REBUILD: Final = "during a rebuild or restore, all records that have not been applied yet look orphaned"
_UNRELIABLE: Final = "Until that is fixed, these may be live records, for example those of another cluster."


@dataclass(frozen=True, slots=True)
class RemoveOrphans(Step):
    """Confirm the removal of the orphans that a place lists. If the list has changed since, nothing is removed."""

    place: TrackedPlace

    @property
    def removed(self) -> list[OrphanedRecords]:
        return [each for each in self.place.ownership.orphans if each.is_removable]

    @override
    def deeds(self) -> Sequence[Deed]:
        return [Deed(Verb.CONFIRM, f"the removal of the orphaned records of {self.place.zone.domain}")]

    @override
    def effects(self) -> Sequence[Effect]:
        return [Effect(self.place.zone)]

    @override
    def sections(self) -> Sequence[Section]:
        return [Section([_build_row(each) for each in self.removed])]

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        return ()  # One write cannot stop halfway, and those who may not remove the records can still look at them.

    @override
    async def write(self, context: WriteContext) -> Wait:
        zone = self.place.zone
        patch = {"metadata": {"annotations": {REMOVE_ORPHANS: self.place.ownership.removal_token}}}
        await context.client.patch_merge(ZONES, patch, **zone.key._asdict())
        return as_wait(partial(wait_for, context.client, ZONES, [zone.manifest], self._evaluate))

    def _evaluate(self, zone: Manifest | None) -> WaitState:
        if zone is None:
            return WaitState(False, "it was deleted", terminal=True)
        places = tracked_places(StoredZone.parse(zone))
        place = next((each for each in places if each.is_destination == self.place.is_destination), None)
        if place is None:
            return WaitState(False, "the orphaned records are no longer reported", terminal=True)
        if not any(each in place.ownership.orphans for each in self.removed):
            return WaitState(True)
        if place.ownership.removal_token != self.place.ownership.removal_token:
            return WaitState(False, "the list of orphaned records has changed; review it again", terminal=True)
        return WaitState(False, place.problem or "the provider has not removed the orphaned records")


def _build_row(orphan: OrphanedRecords) -> Row:
    # The status has no TTL, for which the dash stands.
    return Row(orphan.name, orphan.type, [f"- {value}" for value in orphan.values or ("",)], [])


def propose_orphan_removal(zone: StoredZone) -> Proposal:
    """Propose to remove the listed orphans of one place. Raises CommandError if the Zone is unreadable or invalid."""
    if isinstance(zone, SharedZone):
        raise zone.unreadable_error()
    zone.require_valid()
    places = tracked_places(zone)
    place = next((each for each in places if each.ownership.removal_token), None)
    if place is None:
        remaining = [f"{each.orphans} {each.orphans_fix}" for each in places if each.orphans]
        return Proposal(notes=remaining or [f"{zone.domain} has no orphaned records"])

    step = RemoveOrphans(place)
    notes = [f"This deletes {pluralize(len(step.removed), 'orphaned record set')} from {place.title}."]
    if retained := [each for each in place.ownership.orphans if each.retained]:
        notes.append(f"It skips {pluralize(len(retained), 'record set')} that the deletion policy has retained.")
    if shared := [each for each in place.ownership.orphans if each.shared and not each.retained]:
        notes.append(f"It skips {pluralize(len(shared), 'record set')} in which another owner has values.")
    if unlisted := (place.ownership.orphan_count or 0) - len(place.ownership.orphans):
        notes.append(f"Afterwards, the Zone lists more of the other {unlisted:,}.")
    warnings = [f"{place.problem} {_UNRELIABLE}"] if place.problem else []
    # The token covers more than the rows, which show only the first values.
    scope = f"{place.ownership.removal_token} {place.problem}"
    return Proposal([step], notes=notes, warnings=[*warnings, _DURING_REBUILD], scope=scope)
