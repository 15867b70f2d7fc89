"""Read the *family* of a domain: one namespace's Zones for that domain, and the parent Zones above them.

Suppose that `shop` has a public and an internal Zone for shop.example.com, and `platform` has a public and an internal
Zone for example.com. The family of shop.example.com then has two children and two parents. Each parent's NS records
refer to the child in the same view. The rules for delegations and zone moves read Zones in this form.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from controllers.api.condition import ConditionType, Reason, find_condition, is_condition_true
from controllers.api.delegation import is_signed, read_cds
from controllers.api.derived import CHILD_DS, INCLUDED, derivation_of, is_generated_delegation, source_of
from controllers.api.group import CONFIRM_CHANGE, KEEP_RECORDS, MOVE_TO
from controllers.api.provider import Provider
from controllers.api.record_set import RecordSet, accepted_reason
from controllers.api.traits import traits_of
from controllers.api.zone import Zone, covers_child
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_tree import (
    Servers,
    can_delegate,
    is_moving_to_cloud,
    may_refer_to,
    nearest_above,
    trusts,
    view_of_delegation,
)
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit, items_of
from controllers.core.state.inputs import CUT_INDEX, DOMAIN_INDEX, ZONE_INDEX, CoreInformers
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import ancestors
from lib.zonemodel.records import RecordType


@dataclass(frozen=True, slots=True)
class Lookups:
    """Functions that look up objects, either in the informer caches or in the simulated cluster of a preview.

    `zones_at` and `units_at` take a domain. `units_of` takes the key of a Zone. `cuts_at` returns the NS RecordSets
    for the key of a Zone and a relative name. The remaining functions take the key of the object to return.
    """

    zones_at: Callable[[str], Sequence[Zone]]
    units_at: Callable[[str], Sequence[ZoneUnit]]
    units_of: Callable[[ObjectKey], Sequence[ZoneUnit]]
    zone: Callable[[ObjectKey], Zone | None]
    zone_class: Callable[[ObjectKey], ZoneClass | None]
    provider: Callable[[ObjectKey], Provider | None]
    record_set: Callable[[ObjectKey], RecordSet | None]
    cuts_at: Callable[[tuple[ObjectKey, str]], Sequence[RecordSet]] = lambda _: ()

    @classmethod
    def from_informers(cls, informers: CoreInformers) -> Lookups:
        return cls(
            zones_at=partial(informers.zones.by_index, DOMAIN_INDEX),
            units_at=partial(informers.zone_units.by_index, DOMAIN_INDEX),
            units_of=partial(informers.zone_units.by_index, ZONE_INDEX),
            zone=informers.zones.get,
            zone_class=informers.zone_classes.get,
            provider=informers.providers.get,
            record_set=informers.record_sets.get,
            cuts_at=partial(informers.record_sets.by_index, CUT_INDEX),
        )


@dataclass(frozen=True, slots=True)
class Parent:
    """A Zone above a child Zone, with the NS and DS records that this parent has for the child.

    Attributes:
        unit: Part 0 of the parent's ZoneUnits.
        zone: The parent's Zone object. None while that object is missing, for example during a restore.
        name: The child's domain relative to the parent, such as `shop` for shop.example.com in example.com.
        manual_ns: The NS item at `name`, if that item was not generated for a child Zone.
        is_ns_included: Whether `manual_ns` is only a copy from a Zone that the parent includes. A generated delegation
            overrides such a copy.
        generated_ns: The NS item at `name` that was generated for a child Zone. The item stays here until the provider
            has deleted the records.
        has_waiting_ns: Whether an NS RecordSet that was not generated waits for the generated one to give up `name`.
    """

    unit: ZoneUnit
    zone: Zone | None
    zone_class: ZoneClass | None
    name: str
    manual_ns: UnitRecordSet | None = None
    is_ns_included: bool = False
    generated_ns: UnitRecordSet | None = None
    has_manual_ds: bool = False
    has_waiting_ns: bool = False

    @property
    def key(self) -> ObjectKey:
        return self.unit.spec.zone.ref.key

    @property
    def servers(self) -> Servers:
        return Servers.of_unit(self.unit.spec).serving(self.zone, self.zone_class)

    @property
    def manual_servers(self) -> frozenset[str]:
        """The name servers in the parent's hand-written NS records for the child.

        Empty if there are no such records.
        """
        item = self.manual_ns
        return frozenset(item.ns.name_servers if item is not None and item.ns is not None else ())

    @property
    def is_signed(self) -> bool:
        return is_signed(self.unit.status.zone_data)

    @property
    def is_read_only(self) -> bool:
        """Whether the parent is a secondary or catalog zone. Such a zone does not get its records from RecordSets."""
        zone = self.unit.spec.zone
        return zone.secondary is not None or bool(zone.catalog)

    @property
    def is_written_by_hand(self) -> bool:
        return traits_of(self.unit.spec.provider.name).is_written_by_hand

    @property
    def retains_records(self) -> bool:
        parameters = self.zone_class.spec.parameters if self.zone_class is not None else None
        return (parameters or {}).get("recordDeletionPolicy") == "Retain"


@dataclass(frozen=True, slots=True)
class Child:
    """A Zone that has ZoneUnits for its domain, seen as the target of a delegation.

    Attributes:
        units: The Zone's ZoneUnits, sorted by part number.
        keeps_zone_in_place: Whether the provider goes on serving the domain without a gap when this Zone replaces a
            Zone on the same name servers, or is replaced.
    """

    zone: Zone
    units: Sequence[ZoneUnit]
    zone_class: ZoneClass | None
    keeps_zone_in_place: bool

    @property
    def key(self) -> ObjectKey:
        return self.zone.key

    @property
    def servers(self) -> Servers:
        return Servers.of_unit(self.units[0].spec).serving(self.zone, self.zone_class)

    @property
    def view(self) -> str | None:
        """The server group whose parent Zones should delegate to this child, or None if the group is unknown."""
        return self.servers.view(view_of_delegation(self.zone))

    @property
    def name_servers(self) -> frozenset[str]:
        status = self.units[0].status.zone
        return frozenset(status.name_servers if status is not None else ())

    @property
    def answers(self) -> bool:
        """Whether the Zone is Accepted, and the provider reports the zone as Programmed and has named its servers."""
        is_accepted = is_condition_true(self.zone.status.conditions, ConditionType.ACCEPTED)
        return is_accepted and self.programmed_reason == Reason.PROGRAMMED and bool(self.name_servers)

    @property
    def programmed_reason(self) -> str | None:
        status = self.units[0].status.zone
        programmed = find_condition(status.conditions if status is not None else (), ConditionType.PROGRAMMED)
        return programmed.reason if programmed is not None else None

    @property
    def cds(self) -> tuple[str, ...] | None:
        """The DS records that the parent should have, as the child's provider reports them. None means no change."""
        return read_cds(current_data(self.units[0]))

    def waits_to_replace(self, other: Child) -> bool:
        """Return whether this Zone will take over from the Zone `other`, on the same name servers and without a gap.

        Suppose that the Zone `old` is renamed to `new`. The provider serves only one Zone for the domain, and reports
        ProviderConflict for `new` until `old` is gone. The parent's delegation stays valid throughout.
        """
        is_waiting = self.programmed_reason == Reason.PROVIDER_CONFLICT and not self.zone.deleting
        return is_waiting and self.keeps_zone_in_place and self.key != other.key and self._place == other._place

    @property
    def _place(self) -> tuple[object, ...]:
        unit, zone_class = self.units[0], self.zone_class
        identity = zone_class.spec.identity_ref if zone_class is not None else None
        account = (unit.spec.zone.zone_class_ref.namespace, identity) if identity is not None else None
        return unit.spec.zone.controller_name, unit.spec.zone.group, account

    def trusts(self, parent: Parent) -> bool:
        return trusts(self.key.namespace, self.units[0].spec.zone.parent_refs, parent.key.namespace)

    def stays_out_of(self, parent: Parent) -> bool:
        """Return whether this child is private, and `parent` would publish the child's name servers on the Internet."""
        if parent.generated_ns is not None:
            return self.servers.stays_out_of(parent.servers, is_established=True)
        # A move to a cloud does not start while the parent delegates a private child. So only a new delegation must be
        # kept from the parent's copy at the cloud, and a refused move does not end an existing delegation.
        may_become_public = is_moving_to_cloud(parent.zone) or parent.servers.is_undecided
        return self.servers.stays_out_of(parent.servers) or (self.servers.is_private and may_become_public)

    def asks(self, parent: Parent) -> bool:
        """Return whether `parent` should generate NS records for this child, if the child is in its view."""
        return self.zone.spec.delegation is not None or self.is_contradicted_by(parent)

    def is_contradicted_by(self, parent: Parent) -> bool:
        """Return whether validating resolvers reject this child's answers unless `parent` generates NS records for it.

        Suppose that the same name servers have the signed example.com and lab.example.com. They answer from the child,
        while the parent's signatures prove that there is no such zone. The NS records reveal nothing that these
        servers do not answer anyway, so the child need not ask for them. Hand-written NS records take their place.
        """
        has_manual_ns = parent.manual_ns is not None and not parent.manual_ns.deletion_requested
        if has_manual_ns or parent.has_waiting_ns or parent.is_read_only:
            return False
        return parent.is_signed and self.servers.are_shared_with(parent.servers)

    def is_in_view_of(self, parent: Parent) -> bool:
        """Return whether `parent` may publish NS records for this child.

        A public parent may not publish the name servers of an internal or private child. Nor does a parent delegate if
        its `coverChildZones` setting makes the parent publish the child's hostnames itself.
        """
        if self.stays_out_of(parent) or covers_child(parent.zone, self.zone):
            return False
        return can_delegate(parent.servers, self.servers, self.view, has_cut=parent.generated_ns is not None)


@dataclass(frozen=True, slots=True)
class Family:
    """One namespace's Zones for a domain (`children`, oldest first), and the Zones above that domain (`parents`).

    `parents` has the nearest enclosing Zones in each server group. A Zone further up is included while that Zone still
    has generated NS records for the domain.
    """

    children: Sequence[Child]
    parents: Sequence[Parent]
    lookups: Lookups

    def children_of(self, parent: Parent) -> list[Child]:
        """Return the child Zones that the NS records in `parent` can be meant for.

        If the domain has a public and an internal Zone, an internal parent refers only to the internal Zone.
        """
        group, views = parent.servers.group, {each.view for each in self.children}
        groups = {each.servers.group for each in self.parents}
        return [each for each in self.children if may_refer_to(group, each.view, views=views, parent_groups=groups)]


def current_data(unit: ZoneUnit) -> dict[str, Any] | None:
    """Return the data that the provider has reported about the zone, or None if there is no current data.

    A restore can bring back old data in a ZoneUnit's status, but without conditions. Such data is ignored until the
    provider has written conditions again.
    """
    status = unit.status.zone
    if status is None or status.provider is None or not status.conditions:
        return None
    return status.provider.data


def read_family(lookups: Lookups, namespace: str, domain: str) -> Family:
    zones = (zone for zone in lookups.zones_at(domain) if zone.meta.namespace == namespace)
    ordered = sorted(zones, key=lambda zone: (zone.meta.creation_timestamp, zone.key))
    children = [child for zone in ordered if (child := _read_child(lookups, zone)) is not None]
    return Family(children, list(_read_parents(lookups, domain)) if children else [], lookups)


def _read_child(lookups: Lookups, zone: Zone) -> Child | None:
    units = sorted(lookups.units_of(zone.key), key=lambda unit: unit.spec.part)
    if zone.spec.catalog or not units or units[0].spec.part or units[0].deleting:
        return None
    if units[0].spec.zone.domain_name != zone.spec.domain_name:
        return None
    provider = lookups.provider(ObjectKey("", zone.spec.provider.name))
    versions = provider.spec.versions if provider is not None else ()
    in_place = any(each.zone_unit.zone_replacement or each.zone.always_adopts for each in versions)
    return Child(zone, units, _read_class(lookups, units[0]), in_place)


def _read_parents(lookups: Lookups, domain: str) -> Iterator[Parent]:
    def main_units_at(name: str) -> list[ZoneUnit]:
        return sorted((unit for unit in lookups.units_at(name) if unit.spec.part == 0), key=lambda unit: unit.key)

    nearest = {unit.key for unit in nearest_above(domain, main_units_at, lambda unit: Servers.of_unit(unit.spec).group)}
    for ancestor in ancestors(domain):
        for unit in main_units_at(ancestor):
            if unit.spec.zone.is_private:
                continue
            parent = _read_parent(lookups, unit, domain.removesuffix(f".{ancestor}"))
            # Suppose that example.com delegates app.lab.example.com, and a Zone for lab.example.com is created.
            # example.com is no longer the nearest parent, but keeps the generated NS records until `lab` is delegated.
            # So example.com still counts as a parent.
            if parent is not None and (unit.key in nearest or parent.generated_ns is not None):
                yield parent


def _read_parent(lookups: Lookups, unit: ZoneUnit, name: str) -> Parent | None:
    """Read the NS and DS items that the enclosing zone `unit` has for the child at the relative `name`.

    Return None if the zone delegates a name above the child. For example, if example.com has NS records for `lab`, the
    real parent of app.lab.example.com is the zone that those NS records lead to.
    """
    manual_ns = generated_ns = None
    is_ns_included = has_manual_ds = False
    names = {name, *ancestors(name)}
    items = [item for item in items_of(lookups.units_of(unit.spec.zone.ref.key)) if item.name in names]
    # While one RecordSet replaces another, the name has two items. Read the terminating item first, so that the new
    # item overwrites it.
    for item in sorted(items, key=lambda each: not each.deletion_requested):
        claim = lookups.record_set(item.key)
        derivation = derivation_of(claim) if claim is not None else None
        if item.name != name:
            if item.type is RecordType.NS and not item.deletion_requested:
                return None
        elif item.type is RecordType.NS and is_generated_delegation(item.record_set_name, claim):
            generated_ns = item
        elif item.type is RecordType.NS:
            manual_ns, is_ns_included = item, derivation is INCLUDED
        elif item.type is RecordType.DS and not item.deletion_requested:
            # A DS RecordSet counts as generated only if it has the label and also names its child Zone. Without that
            # name, no controller keeps the DS records up to date.
            has_manual_ds = claim is not None and (derivation is not CHILD_DS or not source_of(claim))
    zone, zone_class = lookups.zone(unit.spec.zone.ref.key), _read_class(lookups, unit)
    has_waiting_ns = any(map(_is_waiting_by_hand, lookups.cuts_at((unit.spec.zone.ref.key, name))))
    return Parent(unit, zone, zone_class, name, manual_ns, is_ns_included, generated_ns, has_manual_ds, has_waiting_ns)


def _is_waiting_by_hand(cut: RecordSet) -> bool:
    return derivation_of(cut) is None and not cut.deleting and accepted_reason(cut) == Reason.RECORD_SET_CONFLICT


def _read_class(lookups: Lookups, unit: ZoneUnit) -> ZoneClass | None:
    return lookups.zone_class(unit.spec.zone.zone_class_ref.key)


def find_lasting_delegation(informers: CoreInformers, zone: Zone) -> str:
    """Return a message if deleting a Zone would leave NS records in a parent that point to the Zone's name servers.

    Suppose that example.com has hand-written NS records for `shop`, and the Zone shop.example.com is deleted. Someone
    else could create that zone on the same name servers and take over the name. So the deletion needs a confirmation.
    Return "" if there is no such risk, or if the user has confirmed the deletion.
    """
    is_confirmed = zone.meta.annotations.get(CONFIRM_CHANGE) == zone.meta.uid
    if is_confirmed or _is_served_after_deletion(zone):
        return ""
    family = read_family(Lookups.from_informers(informers), zone.meta.namespace, zone.spec.domain_name)
    child = next((each for each in family.children if each.key == zone.key), None)
    if child is None or any(each.waits_to_replace(child) for each in family.children):
        return ""
    for parent in filter(child.trusts, family.parents):
        item = _find_unremovable_ns(parent)
        if item is not None and _would_dangle(item, child, family.children_of(parent)):
            fix = "Delete those NS records first." if parent.manual_ns else "Its record deletion policy is Retain."
            return (
                f"{item.title} in Zone {parent.key} would still delegate to the zone's name servers, so others might "
                f"take over the name. {fix}"
            )
    return ""


def _is_served_after_deletion(zone: Zone) -> bool:
    annotations, traits = zone.meta.annotations, traits_of(zone.spec.provider.name)
    is_kept_at_provider = traits.keeps_zone_after_deletion and annotations.get(KEEP_RECORDS) == zone.meta.uid
    return is_kept_at_provider or traits.is_written_by_hand or MOVE_TO in annotations


def _find_unremovable_ns(parent: Parent) -> UnitRecordSet | None:
    """Return the parent's NS item for the child, if those NS records would stay after the child is deleted.

    The delegation controller does not delete hand-written NS records. Generated NS records stay at the provider if the
    parent's record deletion policy is Retain.
    """
    if parent.manual_ns is not None:
        return parent.manual_ns
    return parent.generated_ns if parent.retains_records else None


def _would_dangle(item: UnitRecordSet, leaving: Child, children: Sequence[Child]) -> bool:
    """Return whether the NS `item` lists a name server of the child `leaving` that no remaining child Zone uses."""
    if item.ns is None or all(each is not leaving for each in children):
        return False
    still_serving = {name for each in children if not each.zone.deleting for name in each.name_servers}
    abandoned = leaving.name_servers - still_serving
    return not abandoned.isdisjoint(item.ns.name_servers)
