"""The authority rule: which namespace may run a zone for a domain, whatever the provider or ZoneClass.

Suppose that `platform` runs example.com. A Zone of `shop` for shop.example.com would take over that subtree, so `shop`
needs the consent of `platform`. To consent, `platform` grants `shop` the type NS for shop.example.com, or delegates
that domain by hand to the name servers of the new Zone.

A Zone *holds* its domain from the moment that the Zone's ZoneUnit exists. The ZoneUnit records the enclosing Zones of
that moment in `parentRefs`, and only these Zones can revoke their consent. If `blog` later creates a Zone for `com`,
then `blog` gets no authority over example.com. Nor can an older, rejected Zone displace the holder by becoming valid.
Because the ZoneUnit stores the outcome, restarts and restores do not change it. See docs/concepts/multi-tenancy.md.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from controllers.api.condition import (
    ACCEPTED,
    ConditionResult,
    ConditionStatus,
    ConditionType,
    Reason,
    condition_false,
    condition_unknown,
    find_condition,
)
from controllers.api.derived import is_generated_delegation
from controllers.api.endpoint_group import ENDPOINT_MANAGER, MANAGED_BY_LABEL
from controllers.api.grant_advice import format_grant_command
from controllers.api.group import MOVE_TO
from controllers.api.meta import FullRef
from controllers.api.record_set import RecordSet, accepted_reason
from controllers.api.traits import traits_of
from controllers.api.zone import Zone, covers_child, is_usable
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_tree import Servers, is_cut_off, trusts
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit
from controllers.core.state.grant import evaluate_grants, evaluate_zone_grant, is_granted_to_anyone
from controllers.core.state.name_servers import name_server_names
from controllers.core.state.relatives import Relatives, claimed_names
from lib.kube.objects import ObjectKey, ObjectMeta
from lib.zonemodel.name import APEX, ancestors, is_at_or_below
from lib.zonemodel.records import RecordType

_STALLED: Final = frozenset({Reason.RECONCILE_ERROR, Reason.PROVIDER_CONVERSION_UNAVAILABLE})


@dataclass(frozen=True, slots=True)
class AuthorityResult:
    """Whether a Zone may use its domain, and how the Zone relates to the Zones at, above and below that domain.

    Attributes:
        parent_refs: The enclosing Zones at the time when this Zone was first accepted. Stored in the ZoneUnit.
        children: The namespace of each direct child zone, by the child's relative name.
        moved_from: The Zone in another namespace that is passing the domain to this Zone. Stored in the ZoneUnit.
        earlier_children: The child zones of other namespaces that existed first, and so never accepted this Zone's
            namespace as their parent.
        replaces: The hosted Zones that this Zone takes over from, most recent first. Stored in the ZoneUnit.
        inherited_names: The tenants of each name in the Zone that this Zone is about to replace.
        relatives: The parent and child zones, for checking new items. None if the Zone has neither.
    """

    result: ConditionResult = ACCEPTED
    parent_refs: tuple[FullRef, ...] = ()
    children: Mapping[str, str] = field(default_factory=dict)
    moved_from: FullRef | None = None
    earlier_children: frozenset[str] = frozenset()
    replaces: tuple[FullRef, ...] = ()
    inherited_names: Mapping[str, set[str]] = field(default_factory=dict)
    relatives: Relatives | None = field(default=None, compare=False)

    def is_needed_in_parent(self, item: UnitRecordSet) -> bool:
        """Return whether this zone may publish a new item, although the item's name is inside a child zone.

        That is so if the item's tenant holds the name in the child, and the child is terminating or reports that it is
        not delegated. Resolvers may then query this zone for the name, either now or once the child is gone.
        """
        return self.relatives is not None and self.relatives.is_needed_in_parent(item)

    def check_inherited(self, item: UnitRecordSet, zone: Zone) -> ConditionResult:
        """Reject an item whose name another tenant holds in the Zone that this Zone replaces.

        Suppose that the Zone `old` is renamed to `new`, and `shop` holds `www` in `old`. `new` starts empty, so `blog`
        could otherwise get `www` by creating a RecordSet first.
        """
        if not self.inherited_names or item.tenant == zone.meta.namespace:
            return ACCEPTED
        # A tenant that has this exact name and type in the old Zone may have it here too. For example, `cert-manager`
        # keeps `_acme-challenge.www`, although `shop` holds the hostname `www`.
        if item.tenant in self.inherited_names.get(f"{item.name} {item.type}", ()):
            return ACCEPTED
        for name in claimed_names(item.name, item.type):
            tenants = self.inherited_names.get(name)
            if tenants and item.tenant not in tenants:
                message = f"{name} belongs to namespace {min(tenants)} in the Zone that this one replaces."
                return condition_false(Reason.RECORD_SET_CONFLICT, f"{message} Use another name, or ask its owner.")
        return ACCEPTED


def domain_keys(domain: str) -> list[str]:
    """Return the keys under which a Zone or ZoneUnit for `domain` is indexed.

    For shop.example.com, these include `shop.example.com` and `.example.com`. So a lookup of a domain finds the objects
    for exactly that domain, and a lookup with a leading dot finds the objects below the domain.
    """
    return [domain, *(f".{name}" for name in ancestors(domain))]


def overlap_keys(domain: str) -> list[str]:
    """Return the keys to look up in the domain index to find every Zone or ZoneUnit at, above or below a domain."""
    return [domain, *ancestors(domain), f".{domain}"]


@dataclass(frozen=True, slots=True)
class ZoneDirectory:
    """Lookups of the Zones in all namespaces, and the rule that decides whether a Zone may use its domain.

    `zones_at` and `units_at` take a domain, or a domain with a leading dot to find everything below that domain.
    """

    zones_at: Callable[[str], Sequence[Zone]]
    units_at: Callable[[str], Sequence[ZoneUnit]]
    zone: Callable[[ObjectKey], Zone | None]
    zone_class: Callable[[ObjectKey], ZoneClass | None]
    record_set: Callable[[ObjectKey], RecordSet | None]
    namespace: Callable[[ObjectKey], ObjectMeta | None]

    def evaluate(self, zone: Zone | None) -> AuthorityResult:
        """Decide whether a Zone may use its domain, and find the Zone's parents, children and predecessor.

        A Zone without a ZoneUnit must pass every check for a new Zone. A Zone that has a ZoneUnit only needs the
        continued consent of the parents that the ZoneUnit records.
        """
        if zone is None:
            return AuthorityResult()
        domain = zone.spec.domain_name
        unit = self.unit_of(zone)
        refs = (unit.spec.zone.parent_refs or ()) if unit is not None else self._ancestor_refs(domain)
        denials = self._missing_consent(zone, refs) if unit is not None else self._admission_errors(zone, refs)
        children, moved_from = self._children(zone), self._moved_from(zone)
        earlier = frozenset(name for name in children if not self._is_parent_of(zone, moved_from, f"{name}.{domain}"))
        relatives = self._find_relatives(zone, refs, children)
        result = AuthorityResult(next(denials, ACCEPTED), refs, children, moved_from, earlier, relatives=relatives)
        return self._with_predecessor(result, zone, unit)

    def _find_relatives(self, zone: Zone, refs: Sequence[FullRef], children: Mapping[str, str]) -> Relatives | None:
        # Use only the parents that this Zone trusts. If `blog` creates a Zone for example.com after `shop` has
        # shop.example.com, the records of `blog` must not affect who holds the names in shop.example.com.
        above = (unit for domain in ancestors(zone.spec.domain_name) for unit in self.units_at(domain))
        parents = [unit for unit in above if trusts(zone.meta.namespace, refs, unit.meta.namespace)]
        if not parents and not children:
            return None
        return Relatives(zone, self._servers_of(zone), parents, children, self.units_at, self.zone, self.record_set)

    def _with_predecessor(self, result: AuthorityResult, zone: Zone, unit: ZoneUnit | None) -> AuthorityResult:
        """Add `replaces` and `inherited_names` to `result`, if the Zone replaces a hosted Zone, as in a rename.

        The predecessor is the Zone that the same name servers served for the domain when this Zone was first accepted.
        """
        replaces = (unit.spec.zone.replaces or ()) if unit is not None else self._find_replaced(zone)
        if not replaces:
            return result
        names: dict[str, set[str]] = {}
        predecessor = self._units(zone.spec.domain_name).get(replaces[0].key)
        # Suppose that `old` is renamed to `new` and then back. The ZoneUnit of `new` still lists `old` as replaced, but
        # the Zone that now has that name is newer. `new` must not inherit names from its own successor.
        is_successor = predecessor and unit and predecessor.meta.creation_timestamp > unit.meta.creation_timestamp
        for item in self._items(predecessor) if predecessor is not None and not is_successor else ():
            for name in claimed_names(item.name, item.type):
                names.setdefault(name, set()).add(item.tenant)
        return replace(result, replaces=replaces, inherited_names=names)

    def _find_replaced(self, zone: Zone) -> tuple[FullRef, ...]:
        """Return the Zones that a new hosted Zone replaces, as in a rename.

        The first result is the Zone that has the same domain on the same name servers. The rest are that Zone's
        predecessors.
        """
        zone_class = self.zone_class(zone.spec.zone_class_ref.resolve_key(zone.meta.namespace))
        if zone_class is None or not traits_of(zone.spec.provider.name).has_server_groups:
            return ()
        for holder in self._holders(zone.spec.domain_name):
            if holder.spec.zone.find_class_mismatch(zone_class) is None:
                return tuple(dict.fromkeys((holder.spec.zone.ref, *(holder.spec.zone.replaces or ()))))
        return ()

    def is_denied(self, zone: Zone) -> bool:
        """Return whether a Zone has no ZoneUnit and may not use its domain. The Zone's status may not show that yet."""
        return self.unit_of(zone) is None and self.evaluate(zone).result.status is ConditionStatus.FALSE

    def children_in_other_views(self, zone: Zone) -> list[Zone]:
        """Return the child Zones that take the hostnames of sources from `zone`, but that its clients cannot reach.

        Suppose that example.com is public, and that an internal lab.example.com is added. Sources now publish `app.lab`
        only in the child, so public clients would lose that name. The parent's records for that name are therefore
        frozen.

        A child's domain is left out if the domain also has a Zone that the parent's clients can reach. The domain is
        also left out if the parent's `coverChildZones` setting makes the parent publish the hostnames itself.
        """
        servers = self._servers_of(zone)
        by_domain: dict[str, list[Zone]] = {}
        for child in self.zones_at(f".{zone.spec.domain_name}"):
            if self._takes_hostnames(child) or self._keeps_hostnames_private(child, servers):
                by_domain.setdefault(child.spec.domain_name, []).append(child)

        found: list[Zone] = []
        private_domains: set[str] = set()
        for domain, candidates in sorted(by_domain.items(), key=lambda each: len(each[0])):
            # If home.example.com is private, the public example.com does not lead to lab.home.example.com either.
            is_below_private = not private_domains.isdisjoint(ancestors(domain))
            pairs = [(each, self._servers_of(each)) for each in candidates]
            # Most children are in the parent's view. Skip them here, because `is_denied` can be expensive.
            if not any(is_cut_off(servers, [pair], is_below_private=is_below_private) for pair in pairs):
                continue
            pairs = [(child, child_servers) for child, child_servers in pairs if not self.is_denied(child)]
            children = [child for child, _ in pairs]
            if not is_cut_off(servers, pairs, is_below_private=is_below_private):
                continue
            if not all(covers_child(zone, each) for each in children):
                admitted = [pair for pair in pairs if self._is_admitted_below(pair[0], zone)]
                found += (child for child, _ in admitted)
                # A Zone in another server group is not the nearest parent of the Zones in this zone's group.
                if any(each.group == servers.group for _, each in admitted):
                    private_domains.add(domain)
        return sorted(found, key=lambda each: each.key)

    def _takes_hostnames(self, child: Zone) -> bool:
        """Return whether sources publish the hostnames inside a child Zone only in that child, and not in a parent."""
        if is_usable(child):
            return True
        if child.deleting or self.unit_of(child) is None:
            return False
        # A rejected Zone with a ZoneUnit keeps serving its records and may be accepted again, so it keeps the
        # hostnames. The exception is a child whose parent has revoked its consent, because the parent's owner wants the
        # names back.
        return self.evaluate(child).result.status is not ConditionStatus.FALSE

    def _keeps_hostnames_private(self, child: Zone, parent: Servers) -> bool:
        """Return whether a child Zone is terminating, and its hostnames must not go to a public parent yet.

        The deletion can be blocked for days and then be undone, while the parent would have published the names.
        """
        return child.deleting and parent.may_be_public and is_cut_off(parent, [(child, self._servers_of(child))])

    def _is_admitted_below(self, child: Zone, parent: Zone) -> bool:
        unit = self.unit_of(child)
        recorded = unit.spec.zone.parent_refs if unit is not None else None
        return trusts(child.meta.namespace, recorded, parent.meta.namespace)

    def _servers_of(self, zone: Zone) -> Servers:
        zone_class = self.zone_class(zone.spec.zone_class_ref.resolve_key(zone.meta.namespace))
        if (unit := self.unit_of(zone)) is not None and not unit.spec.has_unknown_group:
            return Servers.of_unit(unit.spec).serving(zone, zone_class)
        return Servers.of_zone_in(zone, zone_class)

    def included_zone(self, zone: Zone | None) -> Zone | None:
        """Return the Zone that a Zone includes, if it exists and has the same domain."""
        if zone is None or zone.spec.include is None:
            return None
        source = self.zone(ObjectKey(zone.meta.namespace, zone.spec.include.name))
        return source if source is not None and source.spec.domain_name == zone.spec.domain_name else None

    def unit_of(self, zone: Zone) -> ZoneUnit | None:
        """Return a Zone's ZoneUnit with the lowest part number, or None if the Zone has no ZoneUnit for its domain."""
        units = self.units_at(zone.spec.domain_name)
        key = zone.key
        # Look for part 0 first. It is usually near the start of the list, which avoids sorting all parts of a large
        # zone.
        main = next((unit for unit in units if unit.spec.part == 0 and _zone_key(unit) == key), None)
        return main or self._units(zone.spec.domain_name).get(key)

    def _admission_errors(self, zone: Zone, refs: Sequence[FullRef]) -> Iterator[ConditionResult]:
        """Yield the reasons why a new Zone, which has no ZoneUnit yet, cannot use its domain.

        The caller reports only the first reason. So the wait for an older Zone, which ends by itself, comes last.
        """
        domain = zone.spec.domain_name
        holders = self._holders(domain)
        if not holders and not refs and accepted_reason(zone) == Reason.DENIED_BY_POLICY:
            # Suppose that a Zone of `blog` was denied because `shop` has the domain, and `shop` deletes its Zone in
            # order to recreate it. The Zone of `blog` must stay denied, or it would take the domain in between.
            yield _denied(
                f"The Zone that held {domain} was deleted. To claim the domain, delete and re-create this Zone."
            )
        for holder in holders:
            if holder.meta.namespace != zone.meta.namespace:
                yield from self._missing_move_consent(zone, holder)
        yield from self._missing_consent(zone, refs)
        for parent in self._parents(domain, refs):
            for server in self._captured_name_servers(zone, parent):
                yield _denied(
                    f"{domain} contains {server}, a name server of Zone {_zone_key(parent)}. "
                    "Ask its owner to delegate the domain with an NS RecordSet first, or use another domain."
                )
            for item in self._conflicting_items(zone, parent):
                yield _denied(
                    f"{domain} overlaps {item.title} ({item.type} at {item.name}) in Zone {_zone_key(parent)}. "
                    f"{self._advise_on_overlap(item, zone, parent)}, or use another domain."
                )
        for older in self._older_overlapping_zones(zone):
            yield condition_unknown(Reason.RECONCILING, f"Waiting for the older Zone {older.key}, which overlaps it.")

    def _advise_on_overlap(self, item: UnitRecordSet, child: Zone, parent: ZoneUnit) -> str:
        if item.is_held_deletion:
            return "Ask that Zone's owner to confirm the held deletion of the RecordSet"
        cut = _relative(child.spec.domain_name, parent.spec.zone.domain_name)
        owns_parent = child.meta.namespace == parent.meta.namespace
        if not owns_parent or not self._is_from_source(item) or not is_at_or_below(item.name, cut):
            return "Ask its owner to delete that RecordSet"
        name = _relative(item.name, cut)
        command = format_grant_command(child.key, item.record_set_namespace, name, [item.type])
        return f"Grant {name} to namespace {item.record_set_namespace} in this Zone with {command}"

    def _missing_move_consent(self, zone: Zone, holder: ZoneUnit) -> Iterator[ConditionResult]:
        """Yield an error unless the Zone that holds the domain in another namespace is passing the domain to `zone`.

        The holder must name `zone` in its move annotation. The holder must also be terminating, so that its owner can
        no longer take the decision back.
        """
        key, domain = _zone_key(holder), zone.spec.domain_name
        old = self.zone(key)
        if old is None or not is_moving_to(old, zone):
            yield _denied(
                f"Zone {key} already holds {domain}, and further views of that domain must be in its namespace. "
                f"Ask its owner for a grant instead, or to move the zone with the annotation {MOVE_TO}: {zone.key}"
            )
        elif not old.deleting:
            yield _denied(f"Zone {key} holds {domain} until its owner deletes it, which starts the move to this Zone.")

    def _moved_from(self, zone: Zone) -> FullRef | None:
        """Return the terminating Zone in another namespace that is passing its domain to `zone`, or None."""
        namespace = zone.meta.namespace
        if all(unit.meta.namespace == namespace for unit in self.units_at(zone.spec.domain_name)):
            return None
        for holder in self._holders(zone.spec.domain_name):
            is_foreign = holder.meta.namespace != namespace
            if is_foreign and not any(self._missing_move_consent(zone, holder)):
                return holder.spec.zone.ref
        return None

    def _older_overlapping_zones(self, zone: Zone) -> Iterator[Zone]:
        """Yield the new Zones of other namespaces, at, above or below the domain, that must be decided before `zone`.

        Without this order, `zone` could get the domain ahead of an older Zone only because `zone` is reconciled first.
        """
        for key in overlap_keys(zone.spec.domain_name):
            for other in self.zones_at(key):
                if other.meta.namespace == zone.meta.namespace:
                    continue
                if admission_order(other) < admission_order(zone) and self._is_pending(other):
                    yield other

    def _missing_consent(self, zone: Zone, refs: Sequence[FullRef]) -> Iterator[ConditionResult]:
        """Yield an error for each parent that does not consent to its child, from `zone` up to the topmost parent.

        So if example.com revokes its consent to shop.example.com, then eu.shop.example.com gets an error too.
        """
        links, seen = [(zone, refs)], set()
        while links:
            child, child_refs = links.pop()
            for parent in self._parents(child.spec.domain_name, child_refs):
                if not (result := self._consent(child, parent)).accepted:
                    yield result
                if parent.key in seen:
                    # A domain can have several Zones, so this parent may have been reached through a different child.
                    continue
                seen.add(parent.key)
                if (parent_zone := self.zone(_zone_key(parent))) is not None:
                    links.append((parent_zone, parent.spec.zone.parent_refs or ()))

    def _consent(self, child: Zone, parent: ZoneUnit) -> ConditionResult:
        """Check that a parent zone consents to a child Zone.

        A child in the parent's namespace needs no consent. Any other child needs a grant of type NS for the child's
        name, or a hand-written delegation in the parent that points to the child's name servers. If both zones use the
        same provider, the delegation may also point to the parent's name servers.
        """
        namespace, name = child.meta.namespace, _relative(child.spec.domain_name, parent.spec.zone.domain_name)
        if namespace == parent.meta.namespace:
            return ACCEPTED
        zone, unit = self.zone(_zone_key(parent)), self.unit_of(child)
        # A grant in the Zone that the parent includes counts too. With that grant, the tenant could delegate the name
        # in the included Zone, and the parent would copy the delegation.
        if any(self._grants(each, namespace, name, RecordType.NS) for each in (zone, self.included_zone(zone))):
            return ACCEPTED
        # Collect the name servers that a delegation may point to in order to count as consent. A delegation to
        # third-party servers is not consent: our servers would answer from the new child instead of sending resolvers
        # to the third party.
        servers = _name_servers(unit)
        if child.status.move is not None and child.status.move.standby is not None:
            servers.update(child.status.move.standby.name_servers)
        if child.spec.provider.name == parent.spec.provider.name:
            servers |= _name_servers(parent)
        # NS records do not say which namespace they are meant for. So if the parent grants type NS for the name to
        # `shop`, a new Zone of `blog` cannot use a delegation as consent.
        reserved = unit is None and zone is not None and is_granted_to_anyone(zone, name, RecordType.NS)
        delegation = None if reserved else self._delegation(parent, name)
        if delegation is not None and delegation.ns is not None and servers.issuperset(delegation.ns.name_servers):
            return ACCEPTED
        if self._labels(namespace) is None:
            return condition_unknown(
                Reason.RECONCILING, f"Waiting until the labels of namespace {namespace} are known."
            )
        return _denied(
            f"Zone {_zone_key(parent)} does not consent to the child zone {child.spec.domain_name}. Ask its owner to grant "
            f"type NS for {name} to namespace {namespace} with {format_grant_command(_zone_key(parent), namespace, name, [RecordType.NS])}."
        )

    def _captured_name_servers(self, child: Zone, parent: ZoneUnit) -> list[str]:
        """Return the parent's name servers whose addresses another namespace's child Zone would control.

        Suppose that example.com is served by ns1.infra.example.com. With a Zone for infra.example.com, `shop` could
        change that server's address and redirect all of example.com.
        """
        zone = self.zone(_zone_key(parent))
        if zone is None or child.meta.namespace == parent.meta.namespace:
            return []
        cut = _relative(child.spec.domain_name, zone.spec.domain_name)
        if self._delegation(parent, cut) is not None:
            # The parent's owner has delegated these names by hand, and so has given them away on purpose. A grant is
            # not enough, because a broad grant can cover a name server by accident.
            return []
        zone_class = self.zone_class(zone.spec.zone_class_ref.resolve_key(zone.meta.namespace))
        return [name for name in name_server_names(zone, zone_class) if is_at_or_below(name, cut)]

    def _conflicting_items(self, child: Zone, parent: ZoneUnit) -> Iterator[UnitRecordSet]:
        """Yield the parent's items of other namespaces than the child's that prevent a new child Zone.

        These are records that the child would hide, such as the `www.eu` of `blog` for a child eu.example.com of
        `shop`. They also include NS and DNAME records above the child, which the child would bypass.
        """
        if covers_child(self.zone(_zone_key(parent)), child):
            return
        name = _relative(child.spec.domain_name, parent.spec.zone.domain_name)
        is_delegated = self._delegation(parent, name) is not None
        owns_parent = child.meta.namespace == parent.meta.namespace
        refused = self._refused_keys(parent) if owns_parent else set()
        for item in self._items(parent):
            if item.key in refused:
                continue  # The provider has not published this item because of a conflict, so the child hides nothing.
            if child.meta.namespace in (item.tenant, item.record_set_namespace):
                continue
            if owns_parent and not item.allowed:
                continue  # The owner has revoked the grant for this record.
            if item.type in (RecordType.NS, RecordType.DNAME) and item.name in (*ancestors(name), APEX):
                yield item
            if is_delegated or not is_at_or_below(item.name, name):
                continue  # A delegation already hides the record, or the record is outside the child's domain.
            if not owns_parent or not self._will_move(item, child, name):
                yield item

    def _will_move(self, item: UnitRecordSet, child: Zone, cut: str) -> bool:
        """Return whether the endpoint controller will recreate a parent's item in the new child zone.

        That is so if the item was generated for a source, and the child grants the name to the RecordSet's namespace.
        """
        name = _relative(item.name, cut)
        return self._is_from_source(item) and self._grants(child, item.record_set_namespace, name, item.type)

    def _is_from_source(self, item: UnitRecordSet) -> bool:
        claim = self.record_set(item.key)
        return claim is not None and claim.meta.labels.get(MANAGED_BY_LABEL) == ENDPOINT_MANAGER

    def _refused_keys(self, unit: ZoneUnit) -> set[ObjectKey]:
        parts = (each for each in self.units_at(unit.spec.zone.domain_name) if _zone_key(each) == _zone_key(unit))
        return {result.key for part in parts for result in part.status.record_sets if result.is_refused}

    def _is_pending(self, zone: Zone) -> bool:
        """Return whether a Zone has no ZoneUnit yet, but is expected to be accepted soon.

        Newer Zones that overlap such a Zone must wait. A Zone that is rejected or stuck must not delay other Zones.
        """
        zone_class = self.zone_class(zone.spec.zone_class_ref.resolve_key(zone.meta.namespace))
        if zone.deleting or zone_class is None or self.unit_of(zone) is not None:
            return False
        accepted = find_condition(zone.status.conditions, ConditionType.ACCEPTED)
        if accepted is not None and (accepted.status is ConditionStatus.FALSE or accepted.reason in _STALLED):
            return False
        ready = find_condition(zone_class.status.conditions, ConditionType.ACCEPTED)
        allowed = evaluate_zone_grant(zone, zone_class, self._labels(zone.meta.namespace))
        return ready is not None and ready.status is ConditionStatus.TRUE and allowed.accepted

    def _ancestor_refs(self, domain: str) -> tuple[FullRef, ...]:
        """Return the enclosing Zones to record in the ZoneUnit of a new Zone for `domain`.

        These are the nearest Zones above the domain, followed by the parents that those Zones have recorded. If the
        domain itself already has a Zone, the new Zone gets the same recorded parents as that Zone.
        """
        nearest = next(filter(None, map(self._holders, (domain, *ancestors(domain)))), [])
        refs = [unit.spec.zone.ref for unit in nearest if unit.spec.zone.domain_name != domain]
        refs += [ref for unit in nearest for ref in unit.spec.zone.parent_refs or ()]
        return tuple({ref.key: ref for ref in refs}.values())

    def _parents(self, domain: str, refs: Sequence[FullRef]) -> list[ZoneUnit]:
        """Return the ZoneUnits of the nearest Zones in `refs`, a child's recorded parents, that still exist.

        If a recorded parent was replaced by a different Zone, as in a rename, return the ZoneUnit of the replacement.
        """
        for ancestor in ancestors(domain):
            units = self._units(ancestor)
            if matches := [units[ref.key] for ref in refs if ref.key in units]:
                return matches
            if successors := [
                each for each in units.values() if not set(refs).isdisjoint(each.spec.zone.replaces or ())
            ]:
                return successors
        return []

    def _children(self, zone: Zone) -> dict[str, str]:
        domain = zone.spec.domain_name
        units = (each for each in self.units_at(f".{domain}") if not covers_child(zone, self.zone(_zone_key(each))))
        below = {unit.spec.zone.domain_name for unit in units}
        direct = (name for name in below if below.isdisjoint(ancestors(name)))
        return {_relative(name, domain): self._holders(name)[0].meta.namespace for name in direct}

    def _is_parent_of(self, zone: Zone, moved_from: FullRef | None, child_domain: str) -> bool:
        """Return whether the Zone that holds `child_domain` accepts the namespace of `zone` as its parent.

        That is so if the child is in the same namespace, or has recorded a parent in that namespace. While `zone` takes
        over from a Zone in another namespace, the namespace of that Zone (`moved_from`) counts too.
        """
        owners = {zone.meta.namespace, (moved_from or zone.meta).namespace}
        for child in self._holders(child_domain):
            if any(trusts(child.meta.namespace, child.spec.zone.parent_refs, owner) for owner in owners):
                return True
        return False

    def _holders(self, domain: str) -> list[ZoneUnit]:
        """Return one ZoneUnit for each Zone that holds a domain, oldest first.

        Only one namespace can hold a domain. The Go implementation of dns-api allowed several, so such ZoneUnits can
        exist. The namespace with the oldest ZoneUnit then counts as the holder.
        """
        units = sorted(self._units(domain).values(), key=lambda unit: (unit.meta.creation_timestamp, unit.key))
        return [unit for unit in units if unit.meta.namespace == units[0].meta.namespace]

    def _units(self, domain: str) -> dict[ObjectKey, ZoneUnit]:
        return {_zone_key(unit): unit for unit in sorted(self.units_at(domain), key=lambda unit: -unit.spec.part)}

    def _items(self, unit: ZoneUnit) -> Iterator[UnitRecordSet]:
        for part in self.units_at(unit.spec.zone.domain_name):
            if _zone_key(part) == _zone_key(unit):
                yield from part.spec.record_sets

    def _delegation(self, parent: ZoneUnit, name: str) -> UnitRecordSet | None:
        """Return the hand-written NS item that the parent's own namespace has at `name`, or None.

        Generated NS records are ignored. The child Zone itself requests them, so they do not show that the parent
        consents.
        """
        cuts = (item for item in self._items(parent) if item.name == name and item.type is RecordType.NS)
        matches = (
            item for item in cuts if not is_generated_delegation(item.record_set_name, self.record_set(item.key))
        )
        owner = parent.meta.namespace
        return next((item for item in matches if item.tenant == owner and not item.deletion_requested), None)

    def _grants(self, zone: Zone | None, namespace: str, name: str, record_type: RecordType) -> bool:
        labels = self._labels(namespace)
        return zone is not None and labels is not None and evaluate_grants(zone, labels, name, record_type).accepted

    def _labels(self, namespace: str) -> Mapping[str, str] | None:
        meta = self.namespace(ObjectKey("", namespace))
        return meta.labels if meta is not None else None


def is_moving_to(old: Zone, new: Zone) -> bool:
    """Return whether the owner of `old` has named `new` as the Zone that may take over its domain."""
    return old.meta.annotations.get(MOVE_TO) == str(new.key)


def admission_order(zone: Zone) -> tuple[str, int, ObjectKey]:
    """Return the key that orders new Zones whose domains overlap: the oldest Zone is decided first.

    Creation timestamps have a resolution of one second. Within one second, a parent comes before its children.
    """
    return zone.meta.creation_timestamp, zone.spec.domain_name.count("."), zone.key


def consent_inputs(unit: ZoneUnit) -> tuple[set[str], list[UnitRecordSet]]:
    """Return the name servers and NS items of a ZoneUnit, which decide whether a parent consents to a child Zone.

    When these values change, the core controller reconciles the Zones at, above and below the domain again.
    """
    return _name_servers(unit), [item for item in unit.spec.record_sets if item.type is RecordType.NS]


def _name_servers(unit: ZoneUnit | None) -> set[str]:
    return set(unit.status.zone.name_servers) if unit is not None and unit.status.zone is not None else set()


def _zone_key(unit: ZoneUnit) -> ObjectKey:
    return unit.spec.zone.ref.key


def _relative(name: str, origin: str) -> str:
    return APEX if name == origin else name.removesuffix(f".{origin}")


def _denied(message: str) -> ConditionResult:
    return condition_false(Reason.DENIED_BY_POLICY, message)
