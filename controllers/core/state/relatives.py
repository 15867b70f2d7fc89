"""Keep a name with its holder while the name moves between a parent Zone and a child Zone.

Suppose that `shop` holds `api.eu` in example.com, `blog` has a rejected RecordSet for the same name, and the owner
creates eu.example.com. Both tenants now need a RecordSet for `api` in the child, and the RecordSet of `blog` may be
first. So the parent keeps the item of `shop` until the child has admitted the new RecordSet of `shop`. The core
controller sees that item in the parent, and rejects the RecordSet of `blog` in the child.

The same applies when names return to the parent. Only the items stored in ZoneUnits decide, so a restart does not
change the outcome.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Final

from controllers.api.condition import (
    ACCEPTED,
    AdvisoryType,
    ConditionResult,
    ConditionStatus,
    Reason,
    condition_false,
    find_condition,
)
from controllers.api.derived import gives_way
from controllers.api.record_set import RecordSet
from controllers.api.traits import traits_of
from controllers.api.zone import Zone, covers_child
from controllers.api.zone_tree import Servers, is_visible
from controllers.api.zone_unit import UnitRecordSet, UnitRecordSetStatus, ZoneUnit
from lib.kube.objects import ObjectKey
from lib.zonemodel.hostname import hostnames_of
from lib.zonemodel.name import APEX, Fqdn, OwnerName, ancestors, is_at_or_below, owner_fqdn, relative_to
from lib.zonemodel.records import RecordType

SOMEONE_ELSE: Final = ""
"""A placeholder for an unknown holder, who may have records for the name at a parent zone's provider.

The placeholder is used if the parent has an item for the name, but the provider has not published that item.
"""

type Holders = Mapping[str, set[str]]
"""The tenants that hold each name. The keys are results of `claimed_names`, such as `www A` and `www`."""


def claimed_names(name: str, record_type: str) -> tuple[str, ...]:
    """Return the keys that a record set reserves for its tenant: first the name and type, and then the hostnames.

    For `www A`, the keys are `www A` and `www`. For `www MX`, the only key is `www MX`, because MX controls no
    hostname.
    """
    return f"{name} {record_type}", *hostnames_of(name, record_type)


@dataclass(frozen=True)
class Relatives:
    """The parent and child zones of one Zone, for checking that a new item does not take a name from its holder there.

    The items of the parents and children are read only when a new item needs such a check.

    Attributes:
        parents: The ZoneUnits of the enclosing Zones that `zone` trusts. See `zone_tree.trusts`.
        children: The relative names of the child zones directly below `zone`.
        units_at: Returns the ZoneUnits of a domain.
    """

    zone: Zone
    servers: Servers
    parents: Sequence[ZoneUnit]
    children: Collection[str]
    units_at: Callable[[str], Sequence[ZoneUnit]]
    zone_of: Callable[[ObjectKey], Zone | None]
    claim_of: Callable[[ObjectKey], RecordSet | None]
    _holders: dict[str, Holders] = field(default_factory=dict)

    def check(self, item: UnitRecordSet, local_holders: Callable[[], Holders]) -> ConditionResult:
        """Return RecordSetConflict if a new item's name belongs to another tenant in a parent or child zone.

        Suppose that `shop` holds `api.eu` in example.com. In eu.example.com, `api` is then reserved for `shop` until
        the RecordSet of `shop` is admitted there.

        `local_holders` returns the holders in this zone. That takes a scan of all items, so it is called only if
        needed.
        """
        holders = self._find_holders(self._find_child(item.name) or APEX)
        names = claimed_names(item.name, item.type)
        # A tenant that has this exact name and type in the related zone may have it here too. For example,
        # `cert-manager` keeps `_acme-challenge.www`, although `shop` holds the hostname `www`.
        if holders.get(names[0]) == {item.tenant}:
            return ACCEPTED
        may_adopt = item.may_adopt or item.tenant == self.zone.meta.namespace
        for name in names:
            tenants = holders.get(name, set())
            obstacles = set() if item.tenant in tenants else tenants - {SOMEONE_ELSE}
            if SOMEONE_ELSE in tenants and not may_adopt:
                obstacles.add(SOMEONE_ELSE)
            if not obstacles:
                continue
            # If the new item's tenant, or every other holder, already has the name in this zone, the related zone no
            # longer matters. The usual conflict rules within this zone then decide.
            local = local_holders().get(name, set())
            if item.tenant not in local and (absent := obstacles - local):
                return _conflict(name, max(absent))
        return ACCEPTED

    def check_adoption(self, item: UnitRecordSet) -> ConditionResult:
        """Return RecordSetConflict if adopting a record in this zone would let a delegation take that name offline.

        Suppose that example.com has an unmanaged record `web.shop`. The provider controller does not delegate `shop`
        while the delegation would hide that record. Adopting `web.shop` removes this obstacle. The name would then go
        offline, or go to whichever namespace has a RecordSet for `web` in the child. So the adopting tenant must add
        the record to the child zone first.
        """
        cut = self._find_child(item.name)
        if cut is None or item.adoption is None or item.type in (RecordType.NS, RecordType.DS):
            return ACCEPTED
        holders = self._find_holders(cut)
        names = claimed_names(item.name, item.type)
        if item.tenant in holders.get(names[0], ()):
            return ACCEPTED
        is_requested = any(holders.get(name, set()) - {item.tenant} for name in names)
        for unit in self._units_of_child(cut):
            child = self.zone_of(unit.spec.zone.ref.key)
            if child is None or child.deleting or not self._answers_for(unit):
                continue
            if is_requested or _is_delegation_waiting(child):
                message = (
                    f"Zone {child.key} will answer for {item.name} once it is delegated. "
                    f"Add the {item.type} records to that Zone first."
                )
                return condition_false(Reason.RECORD_SET_CONFLICT, message)
        return ACCEPTED

    def is_needed_in_parent(self, item: UnitRecordSet) -> bool:
        """Return whether this parent zone may publish a new item, although the item's name is inside a child zone.

        That is so if the item's tenant holds the name in the child, and the child is terminating or reports that it is
        not delegated. Resolvers may then query the parent for the name, either now or once the child is gone.
        """
        cut = self._find_child(item.name)
        if cut is None or item.type in (RecordType.NS, RecordType.DS, RecordType.DNAME):
            return False
        zones = (self.zone_of(unit.spec.zone.ref.key) for unit in self._units_of_child(cut))
        if not any(zone is not None and (zone.deleting or _is_undelegated(zone)) for zone in zones):
            return False
        holders = self._find_holders(cut)
        return any(item.tenant in holders.get(name, ()) for name in claimed_names(item.name, item.type))

    def is_answered_for_child(self, name: str) -> bool:
        """Return whether a name is inside a child zone, but resolvers still get their answers from this parent zone."""
        cut = self._find_child(name)
        if cut is None:
            return False
        return all(map(self._answers_for, self._units_of_child(cut)))

    def _answers_for(self, unit: ZoneUnit) -> bool:
        """Return whether this parent zone still answers for the names of the child zone that `unit` belongs to.

        That is so while the child's Delegated condition is False or Unknown, unless both zones are on the same name
        servers. Shared name servers answer from the child even without a delegation.
        """
        child = self.zone_of(unit.spec.zone.ref.key)
        if child is None or self.servers.are_shared_with(Servers.of_unit(unit.spec)):
            return False
        return _is_undelegated(child)

    def _find_child(self, name: str) -> str | None:
        return next((each for each in (name, *ancestors(name)) if each in self.children), None)

    def _units_of_child(self, cut: str) -> Sequence[ZoneUnit]:
        return self.units_at(f"{cut}.{self.zone.spec.domain_name}")

    def _find_holders(self, cut: str) -> Holders:
        """Return the holders of the names in the child zone with the relative name `cut`.

        If `cut` is the apex, return the holders that this zone's names have in the parent zones.
        """
        if cut not in self._holders:
            holders, in_other_views = defaultdict[str, set[str]](set), defaultdict[str, set[str]](set)
            for unit in self.parents if cut == APEX else self._units_of_child(cut):
                is_other_view = cut == APEX and not is_visible(Servers.of_unit(unit.spec).group, self.servers.group)
                if is_other_view and covers_child(self.zone_of(unit.spec.zone.ref.key), self.zone):
                    continue  # That view goes on answering for the names itself, so its tenants lose nothing.
                for name, tenant in self._read_holders(unit):
                    (in_other_views if is_other_view else holders)[name].add(tenant)
            # If the parent's views have different holders, a tenant of an internal view must not get the public name.
            self._holders[cut] = in_other_views | holders
        return self._holders[cut]

    def _read_holders(self, unit: ZoneUnit) -> Iterator[tuple[str, str]]:
        """Yield (name, holder) for each name that the items of a parent's or child's ZoneUnit reserve.

        The names have the form of `claimed_names`, and are relative to this zone.
        """
        items = list(self._select_items(unit))
        if not items:
            return
        results = {each.key: each for each in unit.status.record_sets}
        origin, domain = Fqdn(unit.spec.zone.domain_name), Fqdn(self.zone.spec.domain_name)
        for item in items:
            if gives_way(self.claim_of(item.key)):
                continue
            name = relative_to(owner_fqdn(OwnerName(item.name), origin), domain)
            assert name is not None, "only items inside this zone are selected"
            for holder in self._holders_of(item, results.get(item.key), unit):
                yield from ((each, holder) for each in claimed_names(name, item.type))

    def _holders_of(self, item: UnitRecordSet, result: UnitRecordSetStatus | None, unit: ZoneUnit) -> Iterator[str]:
        """Yield the holders of the name of an item in a parent or child zone.

        The item's tenant is a holder unless the provider has refused the item because of a conflict. SOMEONE_ELSE is a
        holder if a parent's provider may have unmanaged records at the name.
        """
        if result is None or not result.is_refused:
            yield item.tenant
        # A parent's provider may have someone else's records at the name. The provider reports that as a conflict, but
        # the report disappears during a retry. So assume such records until the item's own records are published.
        has_records = result is not None and result.has_records
        is_parent = unit.spec.zone.domain_name in ancestors(self.zone.spec.domain_name)
        if has_records or not is_parent or traits_of(unit.spec.provider.name).has_only_declared_records:
            return
        # If someone else has delegated this zone at the parent's provider, that delegation explains why the item is not
        # published. The delegation also hides any records that the parent has at the name, so nothing needs protection.
        # A parent with `coverChildZones` goes on answering for the name, so that parent's records need no protection.
        if not self._has_foreign_delegation and not covers_child(self.zone_of(unit.spec.zone.ref.key), self.zone):
            yield SOMEONE_ELSE

    @cached_property
    def _has_foreign_delegation(self) -> bool:
        """Whether a parent's provider cannot publish the NS item for this zone, because of someone else's records."""
        for unit in self.parents:
            cut = self.zone.spec.domain_name.removesuffix(f".{unit.spec.zone.domain_name}")
            cuts = {item.key for item in unit.spec.record_sets if (item.name, item.type) == (cut, RecordType.NS)}
            if cuts and any(each.key in cuts and each.is_refused for each in unit.status.record_sets):
                return True
        return False

    def _select_items(self, unit: ZoneUnit) -> Iterable[UnitRecordSet]:
        """Return the items of a parent's or child's ZoneUnit that can reserve names in this zone.

        All items of a child count. Of a parent, only the items inside this zone's domain count.
        """
        cut = relative_to(Fqdn(self.zone.spec.domain_name), Fqdn(unit.spec.zone.domain_name))
        if cut is None:
            return unit.spec.record_sets
        covered = (item for item in unit.spec.record_sets if is_at_or_below(item.name, cut))
        namespace = self.zone.meta.namespace
        if unit.meta.namespace == namespace:
            return covered
        # The parent belongs to another namespace, so only the items of this Zone's namespace count. If `platform` has
        # given the subtree to `shop`, records that `platform` has left in that subtree must not block `shop`.
        return (item for item in covered if item.tenant == namespace)


def _is_undelegated(zone: Zone) -> bool:
    delegated = find_condition(zone.status.conditions, AdvisoryType.DELEGATED)
    return delegated is not None and delegated.status is not ConditionStatus.TRUE


def _is_delegation_waiting(zone: Zone) -> bool:
    delegated = find_condition(zone.status.conditions, AdvisoryType.DELEGATED)
    return delegated is not None and delegated.reason in (Reason.DELEGATION_PENDING, Reason.DELEGATION_FAILED)


def _conflict(name: str, holder: str) -> ConditionResult:
    if holder == SOMEONE_ELSE:
        message = (
            f"{name} is not published in the parent zone, where someone else may have records for it. "
            "Use another name, or ask the Zone's owner for a grant that lists it."
        )
    else:
        message = f"{name} belongs to namespace {holder} in a parent or child zone. Use another name, or ask its owner."
    return condition_false(Reason.RECORD_SET_CONFLICT, message)
