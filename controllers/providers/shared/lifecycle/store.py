"""The ZoneUnit status during one reconcile: the state that was loaded from it, and the writes to it."""

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from controllers.api.condition import (
    ACCEPTED,
    PROGRAMMED,
    Cause,
    Condition,
    ConditionResult,
    ConditionStatus,
    ConditionType,
    Reason,
    condition_false,
    find_condition,
)
from controllers.api.meta import as_mapping
from controllers.api.observed import OBSERVED
from controllers.api.ownership import OwnershipStatus
from controllers.api.proxy import PROXY, ProxyDecision, read_proxy_decision
from controllers.api.release import ADOPTION_OUTCOME, AdoptionOutcome, read_adoption_outcome
from controllers.api.routing import read_health
from controllers.api.server_group import PRIVATE_GROUP, ZONE_TYPE_FIELD
from controllers.api.traits import traits_of
from controllers.api.ttl import TTL_ADJUSTMENT, TtlAdjustment, read_ttl_adjustment
from controllers.api.zone_unit import ERASED_STATE, PrivateProviderData, ZoneUnitStatus, is_pruned
from controllers.providers.shared.lifecycle.access import ZONE_PROPAGATED_REASONS, SavedClass
from controllers.providers.shared.lifecycle.model import Item, RemoteZone
from controllers.providers.shared.lifecycle.plan import Plan
from controllers.providers.shared.lifecycle.registry_import import DUE, NO_IMPORT, ImportState
from controllers.providers.shared.lifecycle.rrset import RRset
from controllers.providers.shared.lifecycle.state import RecordSetState, StateFormat, Stored, StoredZone, ZoneState
from controllers.providers.shared.reporter import StatusReporter
from controllers.providers.shared.status import ItemHealth, ItemResult, ProviderFields, ZoneResult, invalid_item_result
from controllers.providers.shared.view import ZoneUnitView
from controllers.runtime.writes import PatchSequence
from lib.kube.objects import ObjectKey
from lib.zonemodel.records.rdata import format_rdata
from ownership.naming import OwnerID

type SendPatches = Callable[[Iterable[PatchSequence]], Awaitable[None]]
"""The controller's function that writes to the API server. It raises KubeError."""

UNFINISHED_REASONS: Final = frozenset(
    {
        Reason.PROVIDER_CHANGE_PENDING,
        Reason.PROVIDER_CHANGE_DEFERRED,
        Reason.PROVIDER_UNAVAILABLE,
        Reason.PROVIDER_ACCESS_DENIED,
        Reason.PROVIDER_IDENTITY_NOT_READY,
        Reason.RECONCILING,
        Reason.RECONCILE_ERROR,
    }
)
"""The reasons of a Programmed condition that mean that a change may still have to be sent or confirmed."""
SAVED_CLASS_KEY: Final = "zoneClass"
"""The key of the `SavedClass` in `status.zone.provider.state`."""
OWNER_IDS_KEY: Final = "ownerIDs"
FOUND_KEY: Final = "asFound"
IMPORT_KEY: Final = "registryImport"
ITEM_PROPAGATED_REASONS: Final = ZONE_PROPAGATED_REASONS | {Reason.ZONE_CLASS_NOT_RESOLVED}
"""Zone condition reasons that are copied to its RecordSets."""


@dataclass(frozen=True, slots=True)
class Result:
    """A RecordSet's Programmed condition and next state. `deleted` means that its deletion is complete."""

    condition: ConditionResult
    state: RecordSetState
    deleted: bool = False


_NOTHING: Final = Stored()
DELETED: Final = Result(PROGRAMMED, RecordSetState(), deleted=True)
type Results = dict[ObjectKey, Result]


def read_stored_zone(status: ZoneUnitStatus) -> StoredZone:
    stored = _read_stored(status.zone.provider if status.zone is not None else None)
    unit_state = status.provider.state if status.provider is not None else None
    return StoredZone(stored.data, stored.state, unit_state or {})


def read_saved_class(status: ZoneUnitStatus) -> SavedClass | None:
    return SavedClass.parse(read_stored_zone(status).state.get(SAVED_CLASS_KEY))


def _read_owner_ids(stored: StoredZone) -> tuple[OwnerID, ...]:
    found = stored.state.get(OWNER_IDS_KEY)
    return tuple(OwnerID(each) for each in found if isinstance(each, str)) if isinstance(found, list) else ()


def _read_stored(provider: PrivateProviderData | None) -> Stored:
    return Stored(provider.data or {}, provider.state or {}) if provider is not None else Stored()


def _read_as_found(stored: Stored) -> Stored:
    if OBSERVED not in stored.data and FOUND_KEY not in stored.state:
        return _NOTHING
    return Stored(as_mapping(stored.data.get(OBSERVED)), as_mapping(stored.state.get(FOUND_KEY)))


def _with_as_found(stored: Stored, found: Stored) -> Stored:
    data = {**stored.data, OBSERVED: found.data} if found.data else stored.data
    return Stored(data, {**stored.state, FOUND_KEY: found.state} if found.state else stored.state)


class StatusStore:
    """The status of all ZoneUnit parts of a zone.

    Attributes:
        items: The items of all parts.
        zone: The zone's state. An assigned value is written by the next `report`. Use `save_zone` to write it at once.
        record_sets: The state of each item when the reconcile began.
        ttl_adjustments: For each item whose TTL differs at the service, the requested and the published TTL.
        proxy_decisions: For each item that has had records, the proxy setting that the provider chose, if any.
        adoption_outcomes: For each item that asked to adopt records, how the provider changed or created them.
        as_found: For each item, what `CodecAbilities.keep_as_found` has asked to save, if anything.
        saved_class: The ZoneClass settings to save with the zone's state.
        ownership: The state of ownership tracking, to write with the next `report`.
        owner_ids: The current and earlier owner IDs that may have ownership entries for the records. The IDs are kept
            while tracking is off.
        registry_import: The records that were imported from external-dns or retained, to save with the zone's state.
    """

    def __init__(
        self,
        view: ZoneUnitView,
        items_by_part: Sequence[Sequence[Item]],
        state_format: StateFormat,
        reporter: StatusReporter,
        send: SendPatches,
        health_of: Callable[[ObjectKey], ItemHealth | None],
    ) -> None:
        self._health_of = health_of
        self._view = view
        self._items_by_part = items_by_part
        self._format = state_format
        self._reporter = reporter
        self._send = send
        self._statuses = statuses = [reporter.get_status(part) for part in view.parts]
        maintained = (status for part, status in zip(view.parts, statuses, strict=True) if not is_pruned(part))
        self._entries = {entry.key: entry for status in maintained for entry in status.record_sets}
        stored_zone = read_stored_zone(statuses[0])
        self._public_data = stored_zone.data
        self._name_servers: tuple[str, ...] | None = None
        self.items = [item for part in items_by_part for item in part]
        self.zone = state_format.load_zone(stored_zone)
        self.saved_class: SavedClass | None = None
        self.ownership: OwnershipStatus | None = statuses[0].zone.ownership if statuses[0].zone is not None else None
        self.owner_ids = _read_owner_ids(stored_zone)
        self.registry_import = ImportState.parse(stored_zone.state.get(IMPORT_KEY))
        self.record_sets = {item.key: self._load_record_set(item) for item in self.items}
        self.ttl_adjustments = {
            item.key: adjustment
            for item in self.items
            if (adjustment := read_ttl_adjustment(self._stored(item).data, item.source.ttl)) is not None
        }
        self.proxy_decisions: dict[ObjectKey, ProxyDecision | None] = {
            item.key: item.source.earlier_proxy for item in self.items if item.source.earlier_proxy
        }
        for item in self.items:
            decision = read_proxy_decision(self._stored(item).data)
            if decision is not None or self.record_sets[item.key].has_had_records:
                self.proxy_decisions[item.key] = decision
        self.as_found = {item.key: _read_as_found(self._stored(item)) for item in self.items}
        self.adoption_outcomes = {
            item.key: outcome for item in self.items if (outcome := read_adoption_outcome(self._stored(item).data))
        }

    def observe_adoptions(self, plans: Iterable[Plan]) -> None:
        """Note what the first records of an adopting item replace, so that a user can undo the adoption."""
        if not traits_of(self._view.parts[0].spec.provider.name).releases_records:
            return  # The status schema of another provider may lack the field.
        for plan in plans:
            if plan.is_orphan or plan.item.adoption is None or self.record_sets[plan.key].has_had_records:
                continue
            if plan.change is None or plan.item.deleting or (plan.owned and not plan.adopts):
                self.adoption_outcomes.pop(plan.key, None)
            elif not plan.adopts:
                self.adoption_outcomes[plan.key] = AdoptionOutcome(created=True)
            elif isinstance(found := plan.owned[0], RRset):
                values = tuple(format_rdata(found.type.code, each) for each in found.rdatas)
                self.adoption_outcomes[plan.key] = AdoptionOutcome(ttl=found.ttl_s, values=values)
            else:
                self.adoption_outcomes[plan.key] = AdoptionOutcome()

    def last_condition(self, item: Item) -> Condition | None:
        """Return the Programmed condition that was last reported for the item's current generation."""
        entry = self._entries.get(item.key)
        if entry is None or entry.observed_generation != item.source.observed_generation:
            return None
        return find_condition(entry.conditions, ConditionType.PROGRAMMED)

    def last_cause(self, item: Item) -> Cause | None:
        """Return the cause that was reported together with `last_condition`."""
        return self._entries[item.key].cause if self.last_condition(item) is not None else None

    def was_programmed(self, item: Item) -> bool:
        """Return whether the item's records were in sync when they were last observed."""
        condition = self.last_condition(item)
        # Check `deleting` separately. An item normally keeps its generation when its RecordSet is deleted, so the old
        # `Programmed=True` still looks current.
        if condition is None or condition.status is not ConditionStatus.TRUE or item.deleting:
            return False
        # A health check can select other values without a new generation. The item then needs an ordinary update, which
        # must not be counted as a repair of drift.
        health = self._health_of(item.key)
        return health is None or _served_values(health.data) == _served_values(self._stored(item).data)

    def is_settled(self) -> bool:
        """Return whether the status is based on the current ZoneUnit and ZoneClass, and shows no work in progress."""
        for part, status in zip(self._view.parts, self._statuses, strict=True):
            if part.deleting or status.observed_generation != part.meta.generation:
                return False
        if read_saved_class(self._statuses[0]) != self.saved_class:
            return False
        if self.zone.zone_id is None or self.zone.zone_change is not None or self.zone.record_changes:
            return False
        if self.registry_import == DUE:
            return False
        return all(map(self._is_item_settled, self.items))

    def count_unsettled(self) -> int:
        """Return the number of items with a change that may still have to be sent or confirmed."""
        return sum(not self._is_item_settled(item) for item in self.items)

    def is_propagating(self, key: ObjectKey) -> bool:
        """Return whether the last change that an earlier reconcile sent for an item is still pending."""
        state = self.record_sets.get(key)
        return state is not None and state.change_id in self.zone.record_changes

    def _is_item_settled(self, item: Item) -> bool:
        condition = self.last_condition(item)
        if condition is None or item.deleting:
            return False
        if condition.status is ConditionStatus.TRUE:
            return self.was_programmed(item)
        return condition.reason not in UNFINISHED_REASONS or not item.source.allowed

    def observe_zone(self, zone: RemoteZone) -> None:
        """Remember the zone's name servers and public data, to include them in the next write of the status."""
        self._name_servers = zone.name_servers
        self._public_data = dict(zone.public_data)

    def observe_ttls(self, items: Iterable[Item]) -> None:
        """Remember which items have a different TTL at the service than in their spec, for the next status write."""
        for item in items:
            if item.adjusted_ttl_s is None or item.source.ttl is None:
                self.ttl_adjustments.pop(item.key, None)
            else:
                self.ttl_adjustments[item.key] = TtlAdjustment(
                    requested=item.source.ttl, published=item.adjusted_ttl_s, shared=item.is_ttl_shared or None
                )

    def forget_zone(self) -> None:
        """Clear the zone's ID, creation token, public data and ownership status, because the zone does not exist."""
        self.zone = ZoneState()
        self._public_data = {}
        self.ownership = None

    async def add_finalizers(self) -> None:
        await self._send(self._reporter.add_finalizers(self._view.parts))

    async def save_zone(self, state: ZoneState, *, is_intent: bool = False) -> None:
        """Write the zone's state to the ZoneUnit's status immediately.

        Set `is_intent` for the write that precedes the creation of a zone. That write fails with Conflict if the
        ZoneUnit has changed since it was read.
        """
        self.zone = state
        stored = self._dump_zone()
        zone = PrivateProviderData(data=dict(stored.data) or None, state=dict(stored.state) or None)
        await self._send(self._reporter.save_state(self._view.parts[0], stored.unit_state, zone, is_intent=is_intent))

    async def report(
        self, accepted: ConditionResult, programmed: ConditionResult, results: Mapping[ObjectKey, Result]
    ) -> None:
        """Write the zone's conditions and state, and the result of every item."""
        stored = self._dump_zone()
        zone = ZoneResult(
            accepted,
            programmed,
            self._name_servers,
            stored.data,
            stored.state,
            stored.unit_state,
            ownership=self.ownership,
        )
        item_accepted = _item_acceptance(accepted)
        results_by_part = [
            [self._item_result(item, results[item.key], item_accepted) for item in part] for part in self._items_by_part
        ]
        view = self._view
        await self._send(self._reporter.report(view.key, view.parts, zone, self._items_by_part, results_by_part))

    def _stored(self, item: Item) -> Stored:
        entry = self._entries.get(item.key)
        return _read_stored(entry.provider if entry is not None else None)

    def _load_record_set(self, item: Item) -> RecordSetState:
        stored = self._stored(item)
        if stored.state == ERASED_STATE:
            return RecordSetState(has_lost_ids=True)
        return self._format.load_record_set(item, stored)

    def _dump_record_set(self, item: Item, state: RecordSetState) -> Stored:
        if state.is_empty:
            return Stored(state=ERASED_STATE) if state.has_lost_ids else Stored()
        stored = self._format.dump_record_set(item, replace(state, has_lost_ids=False))
        return _with_as_found(stored, self.as_found.get(item.key, _NOTHING))

    def _dump_zone(self) -> StoredZone:
        data = dict(self._public_data)
        if self._view.parts[0].spec.zone.is_private:
            # Mark a private zone as private from the first status on, before the DNS service has returned the zone.
            # Code that reads the Zone relies on this field to avoid sending the zone's names to public name servers.
            data[ZONE_TYPE_FIELD] = PRIVATE_GROUP
        stored = self._format.dump_zone(self.zone, data)
        state = dict(stored.state)
        if self.saved_class is not None:
            state[SAVED_CLASS_KEY] = self.saved_class.dump()
        if self.owner_ids:
            state[OWNER_IDS_KEY] = list(self.owner_ids)
        if self.registry_import != NO_IMPORT:
            state[IMPORT_KEY] = self.registry_import.dump()
        return replace(stored, state=state)

    def _item_result(self, item: Item, result: Result, accepted: ConditionResult) -> ItemResult:
        stored = self._dump_record_set(item, result.state)
        if (adjustment := self.ttl_adjustments.get(item.key)) is not None:
            stored = replace(stored, data={**stored.data, TTL_ADJUSTMENT: adjustment.dump()})
        if result.state.has_had_records and (outcome := self.adoption_outcomes.get(item.key)) is not None:
            stored = replace(stored, data={**stored.data, ADOPTION_OUTCOME: outcome.dump()})
        # A choice becomes final with the first records. It outlasts their deletion, for a RecordSet that is disabled.
        is_final = result.state.has_had_records or item.deleting or item.source.earlier_proxy is not None
        if is_final and (decision := self.proxy_decisions.get(item.key)) is not None:
            stored = replace(stored, data={**stored.data, PROXY: decision.dump()})
        # Report a validation error only if the RecordSet is not terminating. An invalid RecordSet can still be deleted,
        # and should then report what delays the deletion.
        if item.error and not item.deleting:
            return replace(invalid_item_result(item.error), data=stored.data, state=stored.state)
        return ItemResult(
            result.condition, accepted, result.deleted, stored.data, stored.state, self._health_of(item.key)
        )


def _served_values(data: ProviderFields) -> list[str]:
    return [each.value for each in read_health(data) if each.served]


def _item_acceptance(zone: ConditionResult) -> ConditionResult:
    """Derive a RecordSet's Accepted condition from that of its Zone."""
    if zone.accepted:
        return ACCEPTED
    if zone.reason in ITEM_PROPAGATED_REASONS:
        return zone
    return condition_false(Reason.ZONE_NOT_ACCEPTED, f"The Zone is not accepted: {zone.reason}.")
