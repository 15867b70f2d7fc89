"""The ZoneUnit kind, the interface between the core controller and a provider.

The core controller writes the spec and the provider's controller writes the status. If the Provider sets
`zoneUnit.parts`, a large zone is split into numbered parts. docs/reference/provider-contract.md describes the wire format.
"""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import StrEnum
from functools import cached_property
from typing import Annotated, Any, Final, Protocol

from pydantic import Field

from controllers.api.condition import (
    Cause,
    Conditions,
    ConditionType,
    ObservedGeneration,
    ProgrammedCause,
    Reason,
    find_condition,
    find_provider_conflict,
    is_condition_true,
)
from controllers.api.meta import ApiObject, FullRef, ProviderRef, make_parser
from controllers.api.move import place_name
from controllers.api.ownership import OwnershipStatus
from controllers.api.proxy import PROXY, ProxyDecision, read_proxy_decision
from controllers.api.record_set import RecordSet
from controllers.api.record_withdrawal import WITHDRAWAL_KEYS, UnitWithdrawal, UnitWithdrawalStatus
from controllers.api.release import ADOPTION_OUTCOME
from controllers.api.routing import HEALTH
from controllers.api.server_group import PRIVATE_GROUP, group_of_class, is_private
from controllers.api.traits import traits_of
from controllers.api.ttl import TTL_ADJUSTMENT
from controllers.api.zone import Secondary, Takeover
from controllers.api.zone_class import ChangeGuard, ZoneClass
from controllers.api.zone_sources import HostnameFilter
from lib.base.model import INTERNED, CompactModel, Model
from lib.kube.objects import ObjectKey, ObjectMeta
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP
from lib.zonemodel.name import Fqdn, OwnerName, owner_fqdn
from lib.zonemodel.records import MAX_TTL_S, RecordBodies, RecordType
from lib.zonemodel.records.model import ATOMIC_LIST

PART_NAME: Final = re.compile(r".+\.(part|place)-[0-9]+\Z")
"""Matches the names of a zone's additional parts and places, such as `example.part-1`. No Zone may have such a name."""
ITEM_KEYS: Final = ["recordSetNamespace", "recordSetName"]


def part_name(zone: str, part: int) -> str:
    """Return the object name of a part: the zone's name for part 0, else `<zone>.part-<k>`."""
    return zone if part == 0 else f"{zone}.part-{part}"


class Awaited(StrEnum):
    """What a new hosted child zone still lacks before the name servers that it shares with its parent may serve it.

    `Names` are records of the parent that the child would hide. `Delegation` is the delegation in a signed parent.
    """

    NAMES = "Names"
    DELEGATION = "Delegation"


class UnitZone(Model):
    """The desired state of the zone, copied from the Zone."""

    ref: Annotated[FullRef, INTERNED, Field(description="Zone that this ZoneUnit belongs to.")]
    observed_generation: Annotated[int, Field(ge=0, description="Generation of the Zone that this entry is based on.")]
    domain_name: Annotated[str, Field(description="Domain name of the zone.")]
    zone_class_ref: Annotated[FullRef, INTERNED, Field(description="ZoneClass that the zone uses.")]
    controller_name: Annotated[
        str | None,
        Field(description="Controller of the ZoneClass when the zone was created. No other controller may manage it."),
    ] = None
    server_group: Annotated[
        str | None,
        Field(description="Server group of the ZoneClass when the zone was created, unless it is the default group."),
    ] = None
    adoption: Annotated[
        dict[str, Any] | None, Field(description="Existing zone to adopt, in the Provider's storage version.")
    ] = None
    parent_refs: Annotated[
        tuple[FullRef, ...] | None,
        Field(
            description="Zones that enclosed this zone when it was first accepted. Only they can revoke consent to it."
        ),
        ATOMIC_LIST,
    ] = None
    deletion_protection: Annotated[
        bool | None, Field(description="Setting of the ZoneClass, which stays in effect if the ZoneClass is deleted.")
    ] = None
    moved_from: Annotated[
        FullRef | None,
        Field(
            description="Terminating Zone in another namespace whose owner passed the domain, and its DNSSEC keys, "
            "to this zone. Set until the move is complete."
        ),
    ] = None
    replaces: Annotated[
        tuple[FullRef, ...] | None,
        Field(
            description="Zones whose domain this zone has taken over, or waits to. It becomes the parent of their children."
        ),
        ATOMIC_LIST,
    ] = None
    secondary: Annotated[Secondary | None, Field(description="Source of a secondary zone.")] = None
    catalog: Annotated[bool | None, Field(description="Whether this is the catalog zone of its ZoneClass.")] = None
    frozen: Annotated[
        bool | None,
        Field(
            description="Set on part 0 of a secondary or catalog zone whose Zone is rejected, missing or terminating. "
            "The provider leaves the zone's content unchanged."
        ),
    ] = None
    awaits: Annotated[
        Awaited | None,
        Field(
            description="Set on a new hosted zone that must not answer yet, because it lacks Names of its parent or the "
            "Delegation in a signed one. It has no effect on a zone that is served."
        ),
    ] = None
    keep_records: Annotated[
        bool | None,
        Field(
            description="Set on part 0 just before it is deleted, if the zone and its records must stay at the provider "
            "whatever the deletion policies are."
        ),
    ] = None
    source_hostnames: Annotated[
        HostnameFilter | None,
        Field(description="The Zone's spec.sources.hostnames. Other names are not imported from external-dns."),
    ] = None
    takeovers: Annotated[
        tuple[Takeover, ...] | None, Field(description="The Zone's spec.takeovers. Set only on part 0."), ATOMIC_LIST
    ] = None
    remove_orphans: Annotated[
        str | None,
        Field(
            description="If this equals status.zone.ownership.removalToken, the provider deletes the listed orphans."
        ),
    ] = None
    place: Annotated[
        int | None,
        Field(ge=1, description="Set after a Zone's first place. ZoneUnits of different places are separate zones."),
    ] = None
    standby: Annotated[
        bool | None,
        Field(description="Whether the Zone is moving, and this place has a copy of the active place's items."),
    ] = None

    @property
    def place_key(self) -> ObjectKey:
        """The key of this place's first ZoneUnit, by which a provider identifies the zone.

        At the Zone's original place, this equals the key of the Zone.
        """
        return ObjectKey(self.ref.namespace, place_name(self.ref.name, self.place)) if self.place else self.ref.key

    @property
    def taken_over(self) -> dict[str, str]:
        """Maps the absolute name of each entry in `takeovers` to the namespace that may replace the records there."""
        domain = Fqdn(self.domain_name)
        return {owner_fqdn(OwnerName(each.name), domain): each.namespace for each in self.takeovers or ()}

    @property
    def group(self) -> str:
        return self.server_group or DEFAULT_SERVER_GROUP

    @property
    def is_private(self) -> bool:
        return self.server_group == PRIVATE_GROUP

    def find_class_mismatch(self, zone_class: ZoneClass) -> str | None:
        """Return the setting that the zone was created with and `zone_class` does not have, or None if all match.

        A ZoneClass can be deleted and re-created under the same name with another controller, zone type or server
        group. The existing zone cannot follow such a change. The result is a phrase for a message.
        """
        # The Go implementation of dns-api wrote this ZoneUnit, and recorded no settings to compare.
        if self.controller_name is None:
            return None
        if zone_class.spec.controller_name != self.controller_name:
            return f"controllerName {self.controller_name}"
        if is_private(zone_class.spec.parameters) != self.is_private:
            return "zoneType Private" if self.is_private else "zoneType Public"
        if group_of_class(zone_class) != self.group:
            return f"serverGroup {self.server_group}" if self.server_group else "no serverGroup"
        return None


class HeldChange(Model):
    """A deletion or edit of a RecordSet that waits for a confirmation. Providers ignore it."""

    uid: Annotated[str, Field(description="UID of the RecordSet.")]
    generation: Annotated[int, Field(ge=0, description="Generation of the RecordSet that has the change.")]
    deleted_at: Annotated[str | None, Field(description="Time of the RecordSet's deletion. Not set for an edit.")] = (
        None
    )
    action: Annotated[str | None, Field(description="ID of the command or click that made the change.")] = None
    guard: Annotated[
        ChangeGuard | None, Field(description="Limit that blocked the change. Not set for deletion protection.")
    ] = None
    replaced: Annotated[
        bool | None, Field(description="Whether the change also created a RecordSet with other records at this name.")
    ] = None
    from_source: Annotated[bool | None, Field(description="Whether the RecordSet was generated for a source.")] = None


class Declared(Model):
    """Facts about a RecordSet that few ZoneUnit items need: its original TTL, why it is being deleted, and its proxy."""

    # These values are grouped in one field of `UnitRecordSet` to save memory. That class already has as many fields as
    # a `CompactModel` can store compactly.
    ttl: Annotated[
        int | None,
        Field(
            ge=1,
            le=MAX_TTL_S,
            description="TTL of the RecordSet, if the ZoneClass has a higher minimum. Providers ignore it.",
        ),
    ] = None
    disabled: Annotated[
        bool | None,
        Field(
            description="Whether the records are being deleted because the RecordSet is disabled. "
            "Such a deletion does not complete while the provider retains the records."
        ),
    ] = None
    released: Annotated[
        bool | None,
        Field(description="Whether the source gave up the name, so that any tenant may take over retained records."),
    ] = None
    kept: Annotated[
        bool | None,
        Field(description="Whether a deletion leaves the records at the provider, which then no longer owns them."),
    ] = None
    http: Annotated[
        bool | None,
        Field(description="Whether the source serves HTTP, so that a new name inherits a wildcard's proxy."),
    ] = None
    proxy: Annotated[
        ProxyDecision | None,
        Field(description="Proxy setting that the records had before they were disabled, or have at the other place."),
    ] = None
    held: Annotated[
        HeldChange | None, Field(description="Change that is not applied to this entry until it is confirmed.")
    ] = None


class UnitRecordSet(RecordBodies):
    """The desired state of one record set, copied from an accepted RecordSet."""

    __slots__ = ("_key",)

    record_set_namespace: Annotated[str, Field(description="Namespace of the RecordSet.")]
    record_set_name: Annotated[str, Field(description="Name of the RecordSet.")]
    tenant_namespace: Annotated[
        str | None,
        Field(description="Namespace whose record this is, if a controller wrote the RecordSet in another namespace."),
    ] = None
    observed_generation: Annotated[
        int, Field(ge=0, description="Generation of the RecordSet that this entry is based on.")
    ]
    name: Annotated[str, Field(description="Name relative to the zone.")]
    type: Annotated[RecordType, Field(description="Record type.")]
    ttl: Annotated[int | None, Field(ge=1, le=MAX_TTL_S, description="Time to live in seconds.")] = None
    declared: Annotated[
        Declared | None, Field(description="What the RecordSet declares, where the other fields do not show it.")
    ] = None
    options: Annotated[
        dict[str, Any] | None, Field(description="Provider-specific options, in the Provider's storage version.")
    ] = None
    adoption: Annotated[
        dict[str, Any] | None,
        Field(description="Existing records to adopt, in the Provider's storage version."),
    ] = None
    may_adopt: Annotated[
        bool | None,
        Field(description="Whether a grant lists this name and type for the tenant. The Zone's namespace needs none."),
    ] = None
    allowed: Annotated[
        bool,
        Field(
            description="Whether policy still allows the RecordSet. If false, the provider leaves the records unchanged.",
        ),
    ] = True
    deletion_requested: Annotated[bool, Field(description="Whether the provider must delete the records.")] = False

    @property
    def declared_ttl(self) -> int | None:
        return self.declared.ttl if self.declared is not None else None

    @property
    def disabled(self) -> bool:
        return self.declared is not None and bool(self.declared.disabled)

    @property
    def released(self) -> bool:
        return self.declared is not None and bool(self.declared.released)

    @property
    def kept(self) -> bool:
        return self.declared is not None and bool(self.declared.kept)

    @property
    def held(self) -> HeldChange | None:
        return self.declared.held if self.declared is not None and not self.deletion_requested else None

    @property
    def is_held_deletion(self) -> bool:
        """Whether the RecordSet was deleted, and the records stay until someone confirms that or takes it back."""
        return self.held is not None and self.held.deleted_at is not None

    @property
    def is_http(self) -> bool:
        return self.declared is not None and bool(self.declared.http)

    @property
    def earlier_proxy(self) -> ProxyDecision | None:
        return self.declared.proxy if self.declared is not None else None

    @property
    def tenant(self) -> str:
        """The namespace that the records belong to, as the core controller has computed with `derived.tenant_of`."""
        return self.tenant_namespace or self.record_set_namespace

    def may_adopt_in(self, zone_namespace: str) -> bool:
        """Return whether the tenant may adopt existing records at this name, or add its own records beside them.

        That needs a grant that lists the name, unless the tenant is the Zone's namespace.
        """
        return bool(self.may_adopt) or self.tenant == zone_namespace

    def proven_tenant(self, zone_namespace: str, class_namespace: str | None = None) -> str:
        """Return the namespace whose permissions and quotas outside the zone apply to this item, as for health checks.

        Suppose that `blog` owns the Zone, and labels one of its own RecordSets as a derived record of `shop`. `blog`
        must not gain the permissions of `shop` that way. So a RecordSet in the Zone's namespace counts for that
        namespace, whatever its label says. The exception is a Zone in `class_namespace`, the namespace of the
        ZoneClass, whose labels are trusted.
        """
        is_self_declared = self.record_set_namespace == zone_namespace != class_namespace
        return self.record_set_namespace if is_self_declared else self.tenant

    @property
    def title(self) -> str:
        """The RecordSet and its tenant, for messages."""
        return f"RecordSet {self.key}" + (f" of namespace {self.tenant}" if self.tenant_namespace else "")

    @property
    def key(self) -> ObjectKey:
        # Cache the key in a slot. A `cached_property` would add an entry to the instance's dict, and exceed the number
        # of entries that a `CompactModel` can store compactly.
        key: ObjectKey | None = getattr(self, "_key", None)
        if key is None:
            key = ObjectKey(self.record_set_namespace, self.record_set_name)
            object.__setattr__(self, "_key", key)
        return key


class ZoneUnitSpec(Model):
    """The desired state for the provider to program."""

    provider: Annotated[ProviderRef, INTERNED, Field(description="Provider and its storage version.")]
    zone: Annotated[UnitZone, INTERNED, Field(description="Desired state of the zone.")]
    part: Annotated[int, Field(ge=0, description="Part number. Always 0, unless the Provider sets zoneUnit.parts.")] = 0
    parts: Annotated[
        tuple[int, ...],
        Field(
            description="Numbers of the zone's other parts. Set only on part 0.",
            json_schema_extra={"x-kubernetes-list-type": "set"},
        ),
    ] = ()
    record_sets: Annotated[
        tuple[UnitRecordSet, ...],
        Field(
            description="Record sets assigned to this part.",
            json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ITEM_KEYS},
        ),
    ] = ()
    withdrawals: Annotated[
        tuple[UnitWithdrawal, ...],
        Field(
            description="RecordWithdrawals to verify. Set only on part 0.",
            json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": WITHDRAWAL_KEYS},
        ),
    ] = ()

    @property
    def has_unknown_group(self) -> bool:
        """Whether this is a hosted zone whose ZoneUnit does not record its server group.

        The Go implementation of dns-api wrote such ZoneUnits. They also lack `controllerName`.
        """
        return traits_of(self.provider.name).has_server_groups and self.zone.controller_name is None


class PrivateProviderData(Model):
    """Provider-specific status, including the controller's internal state."""

    data: Annotated[dict[str, Any] | None, Field(description="Data copied to the status of the Zone or RecordSet.")] = (
        None
    )
    state: Annotated[dict[str, Any] | None, Field(description="Internal state of the provider's controller.")] = None


class UnitZoneStatus(Model):
    """The provider's result for the zone."""

    conditions: Conditions = ()
    name_servers: Annotated[
        tuple[str, ...],
        Field(
            description="Names of the zone's authoritative servers.",
            json_schema_extra={"x-kubernetes-list-type": "set"},
        ),
    ] = ()
    provider: Annotated[PrivateProviderData | None, Field(description="Provider-specific status of the zone.")] = None
    ownership: Annotated[OwnershipStatus | None, Field(description="Set if the zone tracks ownership.")] = None


ERASED_STATE: Final = {"erased": True}
"""The provider state that a restore gives an item whose records were deleted together with their Zone.

The state shows that the item had records, so the item's tenant remains the holder of the name.
"""


class UnitRecordSetStatus(CompactModel):
    """The provider's result for one record set."""

    record_set_namespace: Annotated[str, Field(description="Namespace of the RecordSet.")]
    record_set_name: Annotated[str, Field(description="Name of the RecordSet.")]
    observed_generation: Annotated[
        int, Field(ge=0, description="Generation of the RecordSet that this result is based on.")
    ]
    conditions: Conditions = ()
    cause: ProgrammedCause = None
    provider: Annotated[PrivateProviderData | None, Field(description="Provider-specific status of the records.")] = (
        None
    )
    deletion_completed: Annotated[
        bool | None,
        Field(description="Whether the provider has finished the deletion that this generation of the item requests."),
    ] = None

    @cached_property
    def key(self) -> ObjectKey:
        return ObjectKey(self.record_set_namespace, self.record_set_name)

    @property
    def has_records(self) -> bool:
        """Whether the provider has, or may have, published records for this item.

        Programmed=True is not the only evidence. If an edit of published records fails, the condition becomes False,
        but the provider keeps its data and state about the records.
        """
        if is_condition_true(self.conditions, ConditionType.PROGRAMMED):
            return True
        if self.provider is None:
            return False
        # A provider can report health checks, a TTL adjustment and a proxy setting for an item that has no records.
        about_records = (self.provider.data or {}).keys() - {HEALTH, TTL_ADJUSTMENT, PROXY, ADOPTION_OUTCOME}
        return bool(self.provider.state or about_records)

    @property
    def proxy_decision(self) -> ProxyDecision | None:
        return read_proxy_decision(self.provider.data) if self.provider is not None else None

    @property
    def is_refused(self) -> bool:
        """Whether the provider has refused the item with ProviderConflict, and has no records for the item.

        That happens if the name already has records at the provider that belong to someone else.
        """
        return find_provider_conflict(self.conditions) is not None and not self.has_records

    def describes(self, item: UnitRecordSet) -> bool:
        """Return whether this result applies to `item` as it is now.

        A result is outdated if it is for another generation. A completed deletion is also outdated if `item` requests
        no deletion, because the result is then left over from a deleted RecordSet with the same name.
        """
        is_from_predecessor = self.deletion_completed and not item.deletion_requested
        return self.observed_generation == item.observed_generation and not is_from_predecessor

    def confirms_deletion(self, item: UnitRecordSet) -> bool:
        """Return whether the provider has finished the deletion that `item` requests."""
        return bool(self.deletion_completed) and self.describes(item)


def with_deletion_request(item: UnitRecordSet, result: UnitRecordSetStatus | None) -> UnitRecordSet:
    """Return `item` with `deletionRequested` set, in a way that the provider's old `result` cannot already confirm."""
    if item.deletion_requested:
        return item
    requested = item.model_copy(update={"deletion_requested": True})
    if result is None or not result.confirms_deletion(requested):
        return requested
    # The result confirms the deletion of an earlier RecordSet that had the same name and generation. Raise the item's
    # generation, so that the provider must confirm the new deletion separately.
    return requested.model_copy(update={"observed_generation": item.observed_generation + 1})


def with_disabled(item: UnitRecordSet, *, disabled: bool) -> UnitRecordSet:
    """Return `item` with `declared.disabled` set or cleared. An item that needs no change is not copied."""
    if item.disabled == disabled:
        return item
    return with_declared(item, disabled=disabled or None)


def with_released(item: UnitRecordSet, *, released: bool) -> UnitRecordSet:
    """Return `item` with `declared.released` set or cleared. An item that needs no change is not copied."""
    return item if item.released == released else with_declared(item, released=released or None)


def with_declared(item: UnitRecordSet, **marks: object) -> UnitRecordSet:
    """Return a copy of `item` with these fields of `declared`. None clears a field."""
    declared = (item.declared or Declared()).model_copy(update=marks)
    return item.model_copy(update={"declared": declared if declared.dump() else None})


class UnitProviderStatus(Model):
    """Provider state that applies to the entire zone."""

    data: Annotated[dict[str, Any] | None, Field(description="Data that is stored, but not copied to the Zone.")] = None
    state: Annotated[dict[str, Any] | None, Field(description="Internal state of the provider's controller.")] = None


class ZoneUnitStatus(Model):
    """The results reported by the provider."""

    observed_generation: ObservedGeneration = None
    conditions: Conditions = ()
    provider: Annotated[UnitProviderStatus | None, Field(description="Provider state for the entire zone.")] = None
    zone: Annotated[UnitZoneStatus | None, Field(description="Result for the zone. Set only on part 0.")] = None
    record_sets: Annotated[
        tuple[UnitRecordSetStatus, ...],
        Field(
            description="Results for the record sets of this part.",
            json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ITEM_KEYS},
        ),
    ] = ()
    withdrawals: Annotated[
        tuple[UnitWithdrawalStatus, ...],
        Field(
            description="Results for the withdrawals. Set only on part 0.",
            json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": WITHDRAWAL_KEYS},
        ),
    ] = ()

    @property
    def zone_data(self) -> Mapping[str, Any]:
        """The provider data that was last reported for the zone."""
        provider = self.zone.provider if self.zone is not None else None
        return (provider.data or {}) if provider is not None else {}


ZoneUnit = ApiObject[ZoneUnitSpec, ZoneUnitStatus]
parse_zone_unit = make_parser(ZoneUnitSpec, ZoneUnitStatus, all_annotations=True)


def select_active(units: Iterable[ZoneUnit]) -> list[ZoneUnit]:
    """Return the ZoneUnits of each Zone's active place, and omit those of the standby place of a moving Zone.

    The active place is the place with the highest number that has at least one part without `standby`. A move can
    therefore switch places atomically, by clearing `standby` on one ZoneUnit of the destination.
    """
    units = list(units)
    active: dict[ObjectKey, int] = defaultdict(lambda: -1)
    for unit in units:
        zone = unit.spec.zone
        if not zone.standby:
            active[zone.ref.key] = max(active[zone.ref.key], zone.place or 0)
    return [unit for unit in units if (unit.spec.zone.place or 0) == active[unit.spec.zone.ref.key]]


def find_missing_part(units: Sequence[ZoneUnit]) -> int | None:
    """Return the lowest number of a part that a zone should have but that is missing from `units`, or None."""
    existing = {unit.spec.part for unit in units}
    desired = {0}.union(*[unit.spec.parts for unit in units]) if units else set()
    return min(desired - existing, default=None)


def ownership_of(units: Sequence[ZoneUnit]) -> OwnershipStatus | None:
    """Return the ownership status that the provider reports in part 0 of a zone. `units` must be sorted by part."""
    reported = units[0].status.zone if units else None
    return reported.ownership if reported is not None else None


def is_pruned(unit: ZoneUnit) -> bool:
    """Return whether a ZoneUnit is an empty additional part that is being deleted.

    The core controller deletes such a part after its last item is removed, even though the zone stays.
    """
    return unit.deleting and unit.spec.part != 0 and not unit.spec.record_sets


def is_torn_down(units: Sequence[ZoneUnit]) -> bool:
    """Return whether a zone's ZoneUnits are being deleted as a whole.

    If part 0 stays and only empty additional parts are terminating, the zone is merely shrinking.
    """
    terminating = [unit for unit in units if unit.deleting]
    if not terminating:
        return False
    has_main = any(unit.spec.part == 0 for unit in units)
    return not has_main or not all(map(is_pruned, terminating))


def results_of(units: Iterable[ZoneUnit]) -> Iterator[UnitRecordSetStatus]:
    """Yield the provider's results for the items of all parts, except the empty parts that are being deleted.

    The results in such a part are stale, and could hide the current result of a re-created RecordSet.
    """
    for unit in units:
        if not is_pruned(unit):
            yield from unit.status.record_sets


def is_published(claim: RecordSet, items: Iterable[UnitRecordSet]) -> bool:
    """Return whether a RecordSet has an item among `items`, the items in its zone's ZoneUnits.

    Only an item proves that the core controller has admitted the RecordSet. The core finalizer does not, because
    tenants can add that finalizer to their own RecordSets.
    """
    name = claim.meta.name
    for item in items:
        if item.record_set_name == name and item.key == claim.key:
            # Compare the DNS name and type, because the item may belong to a deleted RecordSet with the same object
            # name.
            return (item.name, item.type) == (claim.spec.name, claim.spec.type)
    return False


_REJECTIONS: Final = (
    Reason.PROVIDER_CONFLICT,
    Reason.PROVIDER_INVALID_REQUEST,
    Reason.PROVIDER_ACCESS_DENIED,
    Reason.EXTERNAL_RESOURCE_MISMATCH,
    Reason.EXTERNAL_RESOURCE_NOT_FOUND,
)


def is_rejected(conditions: Conditions) -> bool:
    """Return whether the Programmed condition has one of the `_REJECTIONS` reasons, as opposed to a delay or outage."""
    programmed = find_condition(conditions, ConditionType.PROGRAMMED)
    return programmed is not None and programmed.reason in _REJECTIONS


def is_rejected_without_records(
    result: UnitRecordSetStatus, units: Sequence[ZoneUnit], at_name: Sequence[UnitRecordSet]
) -> bool:
    """Return whether the provider has rejected an item, and deleting the item would certainly remove no records.

    Callers can then drop the item without the protections for live records, such as the change guard. A rejection that
    comes from a problem with the whole zone or its ownership entries is no proof, because the existing records may
    belong to the item after all.

    Args:
        result: The provider's result for the item.
        units: The ZoneUnits of the item's zone.
        at_name: All items that have the item's DNS name, including the item itself.
    """
    if not is_rejected(result.conditions) or result.has_records or result.cause is Cause.TRACKING_BLOCKED:
        return False
    status = next((unit.status for unit in units if unit.spec.part == 0), None)
    if status is None or status.zone is None or _has_predecessor(result.key, at_name):
        return False
    # An item's ProviderConflict counts even if the zone is not Programmed, because the provider keeps that result while
    # it cannot list the zone. It proves nothing only if the zone itself has a ProviderConflict.
    if result.is_refused:
        return find_provider_conflict(status.zone.conditions) is None
    # Some providers store no state about an item's records. With such a provider, a rejected edit of live records looks
    # the same as a rejected new item.
    if not traits_of(units[0].spec.provider.name).reports_owned_records:
        return False
    return is_condition_true(status.zone.conditions, ConditionType.PROGRAMMED)


def _has_predecessor(key: ObjectKey, at_name: Sequence[UnitRecordSet]) -> bool:
    """Return whether the tenant of the item `key` is deleting another item at the same name.

    Suppose that `shop` replaces an A record with a CNAME, and the provider rejects the CNAME. The provider keeps the A
    record only while the CNAME's item exists. Dropping that item would therefore remove live records.
    """
    leaving = {item.tenant for item in at_name if item.deletion_requested and item.key != key}
    return any(item.key == key and item.tenant in leaving for item in at_name)


def items_of(units: Iterable[ZoneUnit]) -> Iterator[UnitRecordSet]:
    """Yield the items of all parts of a zone. An item that is moving from one part to another appears twice."""
    for unit in units:
        yield from unit.spec.record_sets


def parse_zone_unit_update(previous: ZoneUnit, obj: Mapping[str, Any]) -> ZoneUnit:
    """Parse a later version of a ZoneUnit, and reuse the Python objects of the items and results that are unchanged.

    Most updates of a ZoneUnit change only one item. Callers can then recognize the unchanged items cheaply with `is`.
    """
    meta, spec = ObjectMeta.parse(obj, all_annotations=True), previous.spec
    if not previous.has_same_generation(obj):
        spec = ZoneUnitSpec.model_validate(obj.get("spec") or {})
        spec = spec.model_copy(update={"record_sets": _reuse_unchanged(previous.spec.record_sets, spec.record_sets)})
    status = ZoneUnitStatus.model_validate(obj.get("status") or {})
    results = _reuse_unchanged(previous.status.record_sets, status.record_sets)
    return ApiObject(meta, spec, status.model_copy(update={"record_sets": results}))


class _Keyed(Protocol):
    @property
    def key(self) -> ObjectKey: ...


def _reuse_unchanged[ItemT: _Keyed](old: Sequence[ItemT], new: Sequence[ItemT]) -> tuple[ItemT, ...]:
    """Return `new`, but with the object from `old` for each item that is unchanged."""
    before = {item.key: item for item in old}
    return tuple(cached if (cached := before.get(item.key)) is not None and cached == item else item for item in new)
