"""When a child Zone may take over names from its parents. This module does no I/O.

Suppose that example.com has `api.shop`, and someone creates an empty Zone for shop.example.com. `api.shop` would stop
resolving as soon as the parent delegates `shop`, or a name server of the parent loads the child. So both steps wait
until the child has `api`, or a user confirms the loss of that name.

See docs/adr/0024-splits-and-undeletion.md.
"""

import hashlib
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

from controllers.api.condition import AdvisoryType, ConditionType, Reason, is_condition_true
from controllers.api.derived import CHILD_DS, DELEGATION, WILDCARD, derivation_of, is_for_source
from controllers.api.group import CONFIRM_CHANGE
from controllers.api.traits import traits_of
from controllers.api.wildcards import is_wildcard, keeps_answering, names_in_child, rules_of
from controllers.api.zone import BlockCause, BlockedChange, Zone
from controllers.api.zone_tree import Servers
from controllers.api.zone_unit import Awaited, UnitRecordSet, ZoneUnit, items_of, results_of
from controllers.core.declaration.owner import find_hidden
from controllers.core.state.family import Child, Family, Lookups, Parent, read_family
from controllers.core.state.name_servers import name_server_names
from lib.base.text import format_list
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import APEX, Fqdn, OwnerName, ancestors, is_at_or_below, owner_fqdn
from lib.zonemodel.records import RecordType

_MAX_LISTED: Final = 10
type Names = set[tuple[str, RecordType]]
"""A set of (name, type) pairs. Each name is relative to the child zone."""


@dataclass(frozen=True, slots=True)
class Takeover:
    """What still keeps a child Zone from answering for names that its parent answers for.

    Attributes:
        awaits: What a new hosted child needs before the name servers may load it: the parent's names or a delegation.
        blocked: The names that would stop resolving, with the hash by which a user can confirm that loss.
    """

    awaits: Awaited | None = None
    blocked: BlockedChange | None = None


def evaluate_takeover(lookups: Lookups, zone: Zone | None) -> Takeover:
    """Return what keeps a Zone from taking over names from its parent zones. The result is empty for most Zones.

    The parents' records are read only if a hosted Zone is not served yet, or a requested delegation is not complete.
    """
    if zone is None or zone.deleting or zone.spec.catalog:
        return Takeover()
    above = [unit for domain in ancestors(zone.spec.domain_name) for unit in lookups.units_at(domain)]
    if not above:
        return Takeover()
    is_unserved = _is_unserved(lookups, zone)
    wants_delegation = zone.spec.delegation is not None
    if not is_unserved and (not wants_delegation or is_condition_true(zone.status.conditions, AdvisoryType.DELEGATED)):
        return Takeover()

    family = read_family(lookups, zone.meta.namespace, zone.spec.domain_name)
    child = next((each for each in family.children if each.key == zone.key), None)
    if child is None:  # The Zone has no ZoneUnit yet, so none of its records can be compared with the parent's.
        return Takeover(Awaited.NAMES if is_unserved else None)
    handover = Handover(family, child)
    return Takeover(handover.find_awaited() if is_unserved else None, handover.find_blocked())


def _is_unserved(lookups: Lookups, zone: Zone) -> bool:
    """Return whether a Zone uses the hosted provider, and its name servers do not serve the domain yet.

    The result is False if those name servers already serve the same domain from another Zone.
    """
    if not traits_of(zone.spec.provider.name).has_server_groups:
        return False
    units = [each for each in lookups.units_at(zone.spec.domain_name) if each.spec.part == 0]
    own = next((each for each in units if each.spec.zone.ref.key == zone.key), None)
    was_published = zone.status.provider is not None and "hostedZone" in (zone.status.provider.data or {})
    if own is None:
        return not was_published
    if was_published and own.spec.zone.awaits is None:
        # The Zone's status shows that the zone was published. The ZoneUnit may not show that, because a ZoneUnit that
        # has been created again starts without a status.
        return False
    servers = Servers.of_unit(own.spec)
    return not any(_is_served(each) for each in units if servers.are_shared_with(Servers.of_unit(each.spec)))


def _is_served(unit: ZoneUnit) -> bool:
    status = unit.status.zone
    if status is None or not _has_provider_data(unit, "hostedZone"):
        return False
    return unit.spec.zone.awaits is None or is_condition_true(status.conditions, ConditionType.PROGRAMMED)


def _has_provider_data(unit: ZoneUnit, field: str) -> bool:
    return field in unit.status.zone_data


class Handover:
    """A comparison of a child Zone's records with the records that its parents have at or below the child's domain."""

    def __init__(self, family: Family, child: Child) -> None:
        self._lookups = family.lookups
        self._child = child
        self._parents = [each for each in family.parents if self._takes_from(family, each)]

    def find_awaited(self) -> Awaited | None:
        """Return what a new hosted child needs before name servers that also serve its parent may load the child.

        The result is NAMES if the child lacks names of that parent and no user has confirmed the loss. It is DELEGATION
        if that parent is signed and does not delegate to the child yet, because validating resolvers would reject the
        child's answers. None means that the name servers may load the child.
        """
        neighbors = [each for each in self._parents if self._is_neighbor(each) and self._answers(each)]
        if any(map(self._would_lose_names, neighbors)):
            return Awaited.NAMES
        if any(each.is_signed for each in neighbors):
            return Awaited.DELEGATION
        # An edit of the child Zone can revoke a grant, which the stored items show only after the next composition.
        if neighbors and self._child.units[0].spec.zone.observed_generation != self._child.zone.meta.generation:
            return Awaited.NAMES
        # Keep returning DELEGATION after the NS records have reached the parent's ZoneUnit, because the name servers
        # get those records only later.
        is_cut_on_its_way = not neighbors and self._child.units[0].spec.zone.awaits is Awaited.DELEGATION
        return Awaited.DELEGATION if is_cut_on_its_way else None

    def find_blocked(self) -> BlockedChange | None:
        """Return the blocked change that lists the parent's names that the child lacks, or None if none would be lost.

        The result is also None once a user has confirmed the loss of exactly these names.
        """
        losing = [each for each in self._parents if self._answers(each) and self._would_lose_names(each)]
        if not losing:
            return None
        message = (
            f"The zone does not take over from Zone {losing[0].key} yet, because it lacks "
            f"{format_list(self._describe_losses(), _MAX_LISTED)}. "
            "Add those records to it, or confirm that they go offline."
        )
        return BlockedChange(cause=BlockCause.HIDDEN_NAMES, confirmation=self._hash_losses(), message=message)

    def may_delegate(self, parent: Parent) -> bool:
        """Return whether NS records for the child may be added to a parent now.

        The child's name servers must answer for the child, or have the child's snapshot ready to load with the NS
        records. The child must also have the names that the parent answers for below the delegation, unless a user has
        confirmed their loss.
        """
        is_staged = self._is_staged_beside(parent)
        if not is_staged and not self._child.answers:
            return False
        if not self._child.trusts(parent) or not self._answers(parent):
            return True
        if self._would_lose_names(parent):
            return False
        return is_staged or self._find_missing(parent, self._live_items()) <= self._find_missing(parent)

    def find_returning(self) -> dict[ObjectKey, Names]:
        """Return, by parent Zone, the names and types that the parent will answer for once the child is gone."""
        staying = (each for each in self._parents if each.zone is not None and not each.zone.deleting)
        return {each.key: covered for each in staying if (covered := self._find_covered(each))}

    def must_leave_with_cut(self) -> bool:
        """Return whether a terminating child must be removed at the same time as the parent's NS records for it.

        Suppose that the same name servers have shop.example.com and the signed example.com. Once the NS records for
        `shop` are gone, validating resolvers reject answers from the child. Removing the child at once is safe: a
        cached delegation leads to the same servers, which then answer from the parent.
        """
        if not self._child.zone.deleting or not all(map(self._is_neighbor, self._parents)):
            return False
        return any(each.is_signed for each in self._parents)

    def _is_staged_beside(self, parent: Parent) -> bool:
        """Return whether the child's snapshot is published on the parent's name servers, but is not loaded yet.

        The name servers load such a snapshot together with the parent's NS records for the child.
        """
        main = self._child.units[0]
        is_waiting = main.spec.zone.awaits is Awaited.DELEGATION and self._is_neighbor(parent)
        is_pending = self._child.programmed_reason == Reason.PROVIDER_CHANGE_PENDING
        return is_waiting and is_pending and _has_provider_data(main, "hostedZone")

    def _takes_from(self, family: Family, parent: Parent) -> bool:
        child = self._child
        if not child.trusts(parent) or parent.is_read_only or parent.is_written_by_hand:
            return False
        is_target = child.is_in_view_of(parent) and any(each is child for each in family.children_of(parent))
        return self._is_neighbor(parent) or (is_target and child.zone.spec.delegation is not None)

    def _is_neighbor(self, parent: Parent) -> bool:
        """Return whether the child's name servers also serve the parent. Both places of a moving parent count."""
        servers = self._child.servers
        if servers.are_shared_with(parent.servers):
            return True
        move = parent.zone.status.move if parent.zone is not None else None
        if move is None or move.standby is None:
            return False
        other = self._lookups.zone_class(move.standby.zone_class_ref.key)
        return other is not None and servers.are_shared_with(Servers.of_class(other))

    def _answers(self, parent: Parent) -> bool:
        """Return whether queries for the child's names are still answered from a parent."""
        if parent.manual_ns is not None or parent.generated_ns is not None:
            return False
        return not self._is_neighbor(parent) or _is_unserved(self._lookups, self._child.zone)

    def _would_lose_names(self, parent: Parent) -> bool:
        confirmation = self._child.zone.meta.annotations.get(CONFIRM_CHANGE)
        return bool(self._find_missing(parent)) and confirmation != self._hash_losses()

    def _describe_losses(self) -> list[str]:
        # Include the parents that already delegate to the child. The confirmation is a hash of this list, so the list
        # must not change while several parents delegate one after another.
        missing = {each for parent in self._parents for each in self._find_missing(parent)}
        domain = Fqdn(self._child.zone.spec.domain_name)
        return sorted(f"{owner_fqdn(OwnerName(name), domain)} {kind}" for name, kind in missing)

    def _hash_losses(self) -> str:
        return hashlib.sha256("\n".join(self._describe_losses()).encode()).hexdigest()[:16]

    def _find_missing(self, parent: Parent, items: Iterable[UnitRecordSet] | None = None) -> Names:
        """Return the names and types that the parent has in the child's domain, and that the child's `items` lack.

        If `items` is None, all items of the child are compared.
        """
        child = self._child
        types: dict[str, list[RecordType]] = defaultdict(list)
        # The addresses of the child's own name servers need no RecordSet, so count them as present.
        for name in name_server_names(child.zone, child.zone_class):
            types[name] += [RecordType.A, RecordType.AAAA]
        for item in items_of(child.units) if items is None else items:
            # A provider does not publish an item whose grant was revoked before the item's first publication.
            if item.allowed and not item.deletion_requested:
                types[item.name].append(item.type)
        answered = self._find_covered(parent) | self._find_under_wildcard(parent)
        return {(name, kind) for name, kind in answered if not keeps_answering(kind, types[name])}

    def _find_under_wildcard(self, parent: Parent) -> Names:
        """Return what the child needs in order to replace a wildcard of the parent that answers for the child's domain."""
        child = self._child
        items = [item for item in items_of(self._lookups.units_of(parent.key)) if not item.deletion_requested]
        # A ZoneUnit that awaits nothing has taken over before, and is only being restored.
        is_restored = self._is_neighbor(parent) and child.units[0].spec.zone.awaits is None
        if is_restored or parent.zone is None or not any(is_wildcard(item.name) for item in items):
            return set()
        rules, entries, older = rules_of(parent.zone), [], []
        for item in items:
            claim = self._lookups.record_set(item.key)
            if claim is not None and derivation_of(claim) in (WILDCARD, DELEGATION, CHILD_DS):
                continue
            entries.append(rules.classify(item.name, item.type, is_for_source=bool(claim and is_for_source(claim))))
            # If a cluster is rebuilt, the wildcard comes with the child, and has never answered for the child's names.
            if claim is not None and claim.meta.creation_timestamp < child.zone.meta.creation_timestamp:
                older.append(item)
        wildcard = rules.index(entries).wildcard_for(parent.name)
        return {(name, item.type) for item in older if item.name == wildcard for name in names_in_child(item.type)}

    def _live_items(self) -> list[UnitRecordSet]:
        results = results_of(self._child.units)
        live = {each.key for each in results if is_condition_true(each.conditions, ConditionType.PROGRAMMED)}
        return [item for item in items_of(self._child.units) if item.key in live]

    def _find_covered(self, parent: Parent) -> Names:
        """Return the names and types in the child's domain that the parent would answer for if there were no child."""
        cut = parent.name
        below = (item for item in items_of(self._lookups.units_of(parent.key)) if is_at_or_below(item.name, cut))
        items = [item for item in below if self._belongs_in_child(item, cut)]
        hidden = find_hidden(items, parent.unit.spec.zone.domain_name)
        visible = (item for item in items if item.key not in hidden)
        return {(APEX if item.name == cut else item.name.removesuffix(f".{cut}"), item.type) for item in visible}

    def _belongs_in_child(self, item: UnitRecordSet, cut: str) -> bool:
        if item.deletion_requested or (item.name == cut and item.type in (RecordType.NS, RecordType.DS)):
            return False
        claim = self._lookups.record_set(item.key)
        derivation = derivation_of(claim) if claim is not None else None
        # The child does not need to have the parent's generated glue, DS records or copies of a wildcard. Glue and DS
        # records exist only for their NS records, and a wildcard's copy is not a name that a user declared.
        return item.type is RecordType.NS or derivation not in (DELEGATION, CHILD_DS, WILDCARD)
