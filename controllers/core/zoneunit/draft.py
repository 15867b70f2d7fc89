"""The working copy of a zone's items that the steps of a composition edit."""

from collections.abc import Iterator, Mapping, MutableMapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto

from controllers.api.condition import ConditionResult
from controllers.api.derived import is_for_source
from controllers.api.endpoint_group import LEAVING_ANNOTATION, RELEASED
from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone
from controllers.api.zone_unit import (
    UnitRecordSet,
    ZoneUnitSpec,
    with_declared,
    with_deletion_request,
    with_disabled,
    with_released,
)
from controllers.core.declaration.refused import RefusedItems
from controllers.core.providercontract.conversion import Converted
from controllers.core.state.inputs import ZoneInputs
from controllers.core.state.parts import MergedZoneUnit
from controllers.core.state.release import with_release_request
from controllers.core.withdrawal.inventory import EMPTY_INVENTORY, WithdrawalInventory
from controllers.core.zoneunit.cache import CompositionCache
from controllers.core.zoneunit.guard import GuardedChangeSet
from controllers.core.zoneunit.hold import Hold
from lib.base.overlay import OverlayDict
from lib.kube.objects import ObjectKey


class ZoneState(Enum):
    """The state of a Zone, which decides what a composition may do to the items and ZoneUnits."""

    ACCEPTED = auto()
    """The Zone is accepted, so items can be added, updated and deleted."""
    REJECTED = auto()
    """The Zone is not accepted, but may be later. Items can be deleted, but not added or updated."""
    UNBOUND = auto()
    """The Zone is missing, or the ZoneUnits belong to an earlier Zone with this name. Items can only be deleted."""
    MERGING = auto()
    """The zone has several parts, but its Provider supports only one. All items move to part 0 unchanged."""
    TERMINATING = auto()
    """The Zone is being deleted. The items are deleted first, and then the ZoneUnits."""
    KEEPING_RECORDS = auto()
    """The Zone is being deleted, but its records must stay at the provider.

    The ZoneUnits are deleted with the items still in them, so the provider gets no request to delete a record.
    """
    UNDELETING = auto()
    """A user has canceled the deletion of the Zone, which Kubernetes itself cannot do.

    The terminating Zone and RecordSets lose their finalizers, so that they can be created again. The ZoneUnits stay.
    """


@dataclass(slots=True)
class Draft:
    """The desired state of one zone, which the steps and rules of a composition edit in turn.

    The fields that are not listed here are copied to `Composition`, and are described there.

    Attributes:
        stored: The items that the draft started from: `current`, converted to the Provider's storage version.
        claims: The RecordSets of `inputs` by key. RecordSets that need no work are usually left out.
        items: The desired items. An item that has not changed is the same object as in `stored`.
        payloads: The provider-specific fields of an accepted Zone, in the storage version.
        additions: The active RecordSets that had neither an item nor a hold before admission, oldest first.
    """

    inputs: ZoneInputs
    cache: CompositionCache
    state: ZoneState
    current: MergedZoneUnit
    stored: MergedZoneUnit
    zone_result: ConditionResult | None = None
    payloads: Converted | None = None

    claims: Mapping[ObjectKey, RecordSet] = field(init=False)
    items: MutableMapping[ObjectKey, UnitRecordSet] = field(init=False)
    additions: Sequence[RecordSet] = ()
    results: dict[ObjectKey, ConditionResult] = field(default_factory=dict)
    stale_results: set[ObjectKey] = field(default_factory=set)
    record_holds: dict[ObjectKey, Hold] = field(default_factory=dict)
    zone_holds: list[Hold] = field(default_factory=list)

    parts: Mapping[int, ZoneUnitSpec] | None = None
    delete_units: bool = False
    zone_needs_finalizer: bool = field(init=False)
    write_error: ConditionResult | None = None
    change_set: GuardedChangeSet | None = None
    inventory: WithdrawalInventory = EMPTY_INVENTORY

    def __post_init__(self) -> None:
        self.claims = {claim.key: claim for claim in self.inputs.record_sets}
        self.items = OverlayDict(self.stored.items)
        self.zone_needs_finalizer = self.state is ZoneState.ACCEPTED or bool(self.inputs.units)

    @property
    def zone(self) -> Zone:
        assert self.inputs.zone is not None, "only an unbound draft can lack its Zone"
        return self.inputs.zone

    @property
    def can_hold_deletions(self) -> bool:
        """Whether the change guard and the rule for a replacement Zone may hold deletions in this state of the Zone.

        A user ends such a hold by acting on the Zone, which is impossible if the Zone is missing. In the other excluded
        states, either the ZoneUnits are not this Zone's or no new deletion reaches the provider.
        """
        return self.state in (ZoneState.ACCEPTED, ZoneState.REJECTED, ZoneState.TERMINATING)

    @property
    def specs(self) -> Mapping[int, ZoneUnitSpec]:
        """The specs that the parts will have, whether or not the draft changes them."""
        if self.parts is not None:
            return self.parts
        return {unit.spec.part: unit.spec for unit in self.inputs.units}

    @property
    def refused_items(self) -> RefusedItems:
        cache = self.cache
        return RefusedItems(
            self.inputs.key.namespace,
            self.current,
            cache.standby,
            self.find_claim,
            cache.progress.gave_way,
            self.inputs.zone,
        )

    @property
    def keys_with_item(self) -> frozenset[ObjectKey]:
        """The keys of the RecordSets in `claims` that have an item in the draft."""
        return frozenset(key for key in self.claims if key in self.items)

    def can_let_go(self, key: ObjectKey) -> bool:
        """Return whether a terminating RecordSet is no longer needed, because its item has a held deletion."""
        return key not in self.record_holds and key in self.items and self.items[key].is_held_deletion

    def request_deletion(self, key: ObjectKey) -> None:
        """Ask the provider to delete an item's records."""
        claim = self.claims.get(key)
        is_disabled = claim is not None and bool(claim.spec.disabled) and not claim.deleting
        requested = with_deletion_request(self.items[key], self.stored.results.get(key))
        if claim is not None and self._is_given_up(claim):
            requested = with_released(requested, released=True)
        if claim is not None and self.inputs.zone is not None and not self.items[key].deletion_requested:
            requested = with_release_request(requested, claim, self.inputs.zone.spec.provider.name)
        self.items[key] = with_disabled(requested, disabled=is_disabled)

    def _is_given_up(self, claim: RecordSet) -> bool:
        """Return whether a generated RecordSet is being deleted because its source no longer asks for the name.

        That is not the case if the RecordSet is deleted along with the Zone or the Zone's namespace.
        """
        terminating = self.inputs.namespaces.terminating
        is_zone_leaving = self.state is ZoneState.TERMINATING or self.inputs.key.namespace in terminating
        if not claim.deleting or not is_for_source(claim) or is_zone_leaving:
            return False
        # Deleting a namespace can delete the RecordSet before the source, such as an Ingress. The endpoint controller
        # has then not set the annotation, so the deletion of the tenant's namespace counts too.
        is_namespace_deleted = self.inputs.tenant_of(claim) in terminating
        return is_namespace_deleted or claim.meta.annotations.get(LEAVING_ANNOTATION) == RELEASED

    def hold(self, hold: Hold) -> None:
        """Apply a hold: restore the held RecordSet's stored item, or cancel the deletion of a held Zone's ZoneUnits.

        The hold's condition becomes the Accepted result of a held RecordSet.
        """
        key = hold.subject
        if key is None:
            self.zone_holds.append(hold)
            self.delete_units = False
            self.zone_needs_finalizer = True
            return
        self.record_holds[key] = hold
        if key in self.items:
            stored = self.stored.items[key]
            if hold.note is not None and hold.note != stored.held:
                # Whether a source has given up the name cannot be read later, when the RecordSet is gone.
                stored = with_declared(stored, held=hold.note, released=self.items[key].released or None)
            self.items[key] = stored
        if hold.condition is None:
            self.results.pop(key, None)
        else:
            self.results[key] = hold.condition

    def set_zone_fields(self, **fields: object) -> None:
        """Change `spec.zone` of part 0, which must exist."""
        specs = self.specs
        zone = specs[0].zone.model_copy(update=fields)
        self.parts = {**specs, 0: specs[0].model_copy(update={"zone": zone})}

    def report_on_all(self, result: ConditionResult) -> None:
        """Set the Accepted result of every RecordSet."""
        self.results.update(dict.fromkeys(self.claims, result))

    def find_claim(self, key: ObjectKey) -> RecordSet | None:
        """Return a RecordSet of the zone by key, even if it was left out of `claims` because it needs no work."""
        return self.claims.get(key) or self.cache.converged.get(key)

    def find_without_item(self) -> list[RecordSet]:
        """Return the RecordSets that have neither an item nor a hold."""
        return [claim for key, claim in self.claims.items() if key not in self.items and key not in self.record_holds]

    def new_deletions(self) -> Iterator[UnitRecordSet]:
        """Yield the items whose deletion this draft requests, and whose stored version does not request it yet.

        The provider has not seen these requests, so a rule can still hold them.
        """
        for key in self.keys_with_item:
            item = self.items[key]
            if item.deletion_requested and not self.stored.items[key].deletion_requested:
                yield item
