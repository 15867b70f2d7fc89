"""Pure planning of the PTR records of a reverse Zone.

An address belongs to one tenant, and its PTR record points to one of that tenant's names. The existing PTR record is the
only state: it keeps the address with its tenant and its forward Zone, and the choice stable. Other namespaces get only
the records that the grants of the reverse Zone would let them write themselves.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from controllers.api.condition import ConditionType, is_condition_true
from controllers.api.derived import REVERSE, derivation_of, gives_way, source_of, tenant_of
from controllers.api.group import DESCRIPTION
from controllers.api.meta import NamespacedRef
from controllers.api.record_set import RecordSet, RecordSetSpec
from controllers.api.reverse import PTR_ANNOTATION, PtrChoice
from controllers.api.ttl import DEFAULT_TTL_S
from controllers.api.zone import Zone
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_tree import Servers
from controllers.api.zone_unit import ZoneUnit, find_missing_part, is_torn_down
from controllers.apps.reverse.index import AddressIndex
from controllers.apps.shared.budget import DerivedBudget, NamespaceLookup
from controllers.apps.shared.names import hashed_name
from controllers.derived.forward_zones import Origins, select_forward_zones
from controllers.derived.records import DerivedPlan, DerivedRecord, plan_derived
from lib.base.text import format_list
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import owner_fqdn
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.structured import PTRRecord, RecordsBody

NAME_PREFIX: Final = "automatic-ptr"
MAX_LISTED_NAMES: Final = 3
MAX_POINTER_TTL_S: Final = 86_400
"""An address passes to others, whose PTR record must not wait for as long as its previous holder likes."""
_CHOICES: Final = {each.value: each for each in PtrChoice}


@dataclass(frozen=True, slots=True)
class Lookups:
    """Read access to the cluster's objects.

    Attributes:
        main_units: Returns part 0 of every zone in a namespace.
        pointers_at: Returns the automatic PTR records of a Zone at a relative name.
    """

    zone: Callable[[ObjectKey], Zone | None]
    namespace: NamespaceLookup
    zone_class: Callable[[ObjectKey], ZoneClass | None]
    record_set: Callable[[ObjectKey], RecordSet | None]
    record_sets_of: Callable[[ObjectKey], Sequence[RecordSet]]
    units_of: Callable[[ObjectKey], Sequence[ZoneUnit]]
    main_units: Callable[[str], Sequence[ZoneUnit]]
    pointers_at: Callable[[ObjectKey, str], Sequence[RecordSet]]


@dataclass(frozen=True, slots=True)
class Candidate:
    """A name that has an address. `source` is the name of its Zone, and `created` the time of its RecordSet."""

    target: str
    tenant: str
    source: str
    ttl_s: int = DEFAULT_TTL_S
    created: str = ""
    choice: PtrChoice = PtrChoice.AUTO
    is_name_server: bool = False


def choose(candidates: Sequence[Candidate], owner: str, current: RecordSet | None) -> Candidate | None:
    """Return the name for an address, if any. `owner` is the Zone's namespace, and `current` the existing PTR record."""
    candidates = _in_current_zone(candidates, current)
    holder = _find_holder(candidates, owner, current)
    current_target = _target_of(current)

    def rank(each: Candidate) -> tuple[bool, bool, bool, str, str, str]:
        # The address of a name server usually belongs to a host that has a name of its own.
        is_preferred, is_current = each.choice is PtrChoice.PREFER, each.target == current_target
        return not is_preferred, each.is_name_server, not is_current, each.created, each.target, each.source

    eligible = (each for each in candidates if each.tenant == holder and each.choice is not PtrChoice.NEVER)
    return min(eligible, key=rank, default=None)


def _in_current_zone(candidates: Sequence[Candidate], current: RecordSet | None) -> Sequence[Candidate]:
    """Return the names in the forward Zone that has the PTR record, or all names if it has given the record up.

    Permission to edit one Zone, as a token can have, must not be enough to redirect the PTR record of another.
    """
    if current is None:
        return candidates
    tenant, source, target = tenant_of(current), source_of(current), _target_of(current)
    wanted = (each for each in candidates if each.tenant == tenant and each.choice is not PtrChoice.NEVER)
    # During a move, the same name is in two Zones.
    zones = {each.source for each in wanted if each.source == source or each.target == target}
    return [each for each in candidates if each.source in zones] or candidates


def _find_holder(candidates: Sequence[Candidate], owner: str, current: RecordSet | None) -> str | None:
    """Return the tenant whose address it is. A name that opts out counts too, so opting out gives nothing away."""
    if any(each.tenant == owner and each.choice is PtrChoice.PREFER for each in candidates):
        return owner
    tenants = {each.tenant for each in candidates}
    if current is not None and tenant_of(current) in tenants:
        return tenant_of(current)
    if owner in tenants:
        return owner
    first = min(candidates, key=lambda each: (each.created, each.target), default=None)
    return first.tenant if first is not None else None


def _target_of(pointer: RecordSet | None) -> str | None:
    body = pointer.spec.ptr if pointer is not None else None
    return body.records[0].target if body is not None and body.records else None


@dataclass(slots=True)
class ReversePlanner:
    """The planner of one reverse Zone. Each plan covers only the addresses that have changed since the previous one.

    The first plan reads all forward zones. Later ones read those that were passed to `touch_zone`.
    """

    lookups: Lookups
    index: AddressIndex | None = None
    _inputs: tuple[object, ...] = ()
    _touched: set[ObjectKey] = field(default_factory=set)
    _problems: list[str] = field(default_factory=list)
    _budget: DerivedBudget = field(init=False)
    _over_budget: dict[str, set[str]] = field(default_factory=dict)
    """The reverse names that wait for room under `maxRecordSets`, by tenant."""

    def plan(self, zone: Zone) -> DerivedPlan:
        """Plan the changes. If some of them fail, pass their names to `retry`."""
        lookups = self.lookups
        index = self._update_index(zone)
        if index is None:
            return DerivedPlan()
        names, index.changed = index.changed, set()
        desired, existing = [], []
        for name in self._in_budget_order(names):
            pointers = [each for each in lookups.pointers_at(zone.key, name) if not each.deleting]
            current = min(pointers, key=_seniority, default=None)
            if current is not None and self._is_unknown(ObjectKey(zone.meta.namespace, source_of(current) or "")):
                index.changed.add(name)
                continue
            existing += pointers
            if (record := self._derive(zone, index, name, current)) is not None:
                desired.append(record)
        plan = plan_derived(REVERSE, desired, existing)
        plan.problems.extend(dict.fromkeys(self._problems))
        return plan

    def retry(self, names: Iterable[str]) -> None:
        """Include these reverse names in the next plan."""
        if self.index is not None:
            self.index.changed.update(names)

    def touch_zone(self, key: ObjectKey) -> None:
        """Have the next plan read a zone of this namespace, whose Zone, ZoneClass or ZoneUnits have changed."""
        self._touched.add(key)

    def _has_pointers(self, reverse: ObjectKey, forward: str) -> bool:
        pointers = (each for each in self.lookups.record_sets_of(reverse) if derivation_of(each) is REVERSE)
        return any(source_of(each) == forward and not each.deleting for each in pointers)

    def _in_budget_order(self, names: set[str]) -> Iterator[str]:
        """Yield the names that have a record, and then the others, including those that planning has made room for."""
        charged = {name: payer for name in sorted(names) if (payer := self._budget.payer(name))}
        others = set(names)
        for name, payer in charged.items():
            yield name
            if self._budget.payer(name) != payer:
                others |= self._over_budget.pop(payer, set())
        yield from sorted(others.difference(charged))

    def _update_index(self, zone: Zone) -> AddressIndex | None:
        """Return the current index, or None while it is unknown where the reverse zone is served or what it contains."""
        lookups = self.lookups
        own_units = lookups.units_of(zone.key)
        main = next((unit for unit in own_units if not unit.spec.part), None)
        if main is None or self._is_unknown(zone.key):
            return None
        inputs = (zone.meta.uid, zone.meta.generation, Servers.of_unit(main.spec))
        if self.index is None or inputs != self._inputs or self._budget.is_outdated():
            self._inputs, self.index = inputs, self._start_index(zone)

        if _selects_zones_independently(zone):
            main_units = [
                main,
                *(unit for key in self._touched for unit in lookups.units_of(key) if not unit.spec.part),
            ]
        else:
            main_units = list(lookups.main_units(zone.meta.namespace))
            self._touched.update(self.index.forward_zones)
        origins = Origins(lookups.zone, lookups.zone_class, partial(self._has_pointers, zone.key))
        selection = select_forward_zones(zone, main_units, origins)
        if selection is None:
            return None

        self.index.update_reverse(own_units)
        for forward in selection.zones:
            self.index.update_forward(forward, lookups.units_of(forward.key))
            self._touched.discard(forward.key)
        while self._touched:
            self.index.remove_forward(self._touched.pop())
        self._problems = list(selection.problems)
        return self.index

    def _start_index(self, zone: Zone) -> AddressIndex:
        """Return an empty index, and mark every forward zone and existing PTR record as changed."""
        index = AddressIndex(zone.key, zone.spec.domain_name)
        self._touched = {unit.spec.zone.ref.key for unit in self.lookups.main_units(zone.meta.namespace)}
        self._budget = DerivedBudget(zone, self.lookups.namespace)
        self._over_budget = {}
        for each in self.lookups.record_sets_of(zone.key):
            if derivation_of(each) is REVERSE and not each.deleting:
                index.changed.add(each.spec.name)
                self._charge(each.spec.name, tenant_of(each))
        return index

    def _is_unknown(self, key: ObjectKey) -> bool:
        """Return whether ZoneUnits of a zone are missing, for example during a restore. It is then not empty."""
        units = self.lookups.units_of(key)
        if units:
            return find_missing_part(units) is not None and not is_torn_down(units)
        zone = self.lookups.zone(key)
        return zone is not None and not zone.deleting

    def _derive(self, zone: Zone, index: AddressIndex, name: str, current: RecordSet | None) -> DerivedRecord | None:
        candidates = self._allowed_candidates(zone, index, name)
        chosen = choose(candidates, zone.meta.namespace, current)
        if chosen is None:
            self._budget.release(name)
            return None
        self._charge(name, chosen.tenant)
        self._problems += _describe_ignored_preferences(chosen, candidates)
        spec = RecordSetSpec(
            zone_ref=NamespacedRef(name=zone.meta.name),
            provider=zone.spec.provider,
            name=name,
            type=RecordType.PTR,
            ttl=min(chosen.ttl_s, MAX_POINTER_TTL_S),
            ptr=RecordsBody[PTRRecord](records=(PTRRecord(target=chosen.target),)),
        )
        object_name = hashed_name(NAME_PREFIX, (zone.meta.name, name, chosen.tenant))
        annotations = {DESCRIPTION: _describe_choice(chosen, candidates)}
        return DerivedRecord(
            REVERSE, zone.key, object_name, spec, chosen.tenant, chosen.source, annotations=annotations
        )

    def _charge(self, name: str, tenant: str) -> None:
        self._budget.charge(name, tenant, self._budget.limits(tenant, name, RecordType.PTR))

    def _allowed_candidates(self, zone: Zone, index: AddressIndex, name: str) -> list[Candidate]:
        for waiting in self._over_budget.values():
            waiting.discard(name)
        if index.is_below_cut(zone.key, name) or self._is_taken(zone, index, name):
            return []
        candidates = list(self._candidates(index, name))
        tenants = sorted({each.tenant for each in candidates})
        allowed = {tenant for tenant in tenants if self._may_name(zone, tenant, name)}
        return [each for each in candidates if each.tenant in allowed]

    def _may_name(self, zone: Zone, tenant: str, name: str) -> bool:
        """Return whether the reverse Zone lets a tenant have the PTR record at a name."""
        if tenant == zone.meta.namespace:
            return True
        if _is_evicted(zone, tenant, name):
            return False
        limits = self._budget.limits(tenant, name, RecordType.PTR)
        if self._budget.payer(name) == tenant:  # Neither a lower limit nor unknown labels delete a record.
            return bool(limits) or self.lookups.namespace(ObjectKey("", tenant)) is None
        if self._budget.is_used_up(tenant, limits):
            self._over_budget.setdefault(tenant, set()).add(name)
            self._problems.append(f"Some addresses of namespace {tenant} get no PTR record. Raise its maxRecordSets.")
            return False
        return bool(limits)

    def _is_taken(self, zone: Zone, index: AddressIndex, name: str) -> bool:
        """Return whether someone has published a PTR record at a name, or a CNAME as in RFC 2317."""
        for item in index.items_at(zone.key, name):
            if item.type not in (RecordType.PTR, RecordType.CNAME):
                continue
            claim = self.lookups.record_set(item.key)
            if claim is not None:
                is_automatic = derivation_of(claim) is REVERSE
            else:  # An automatic record whose RecordSet was lost must get it back.
                is_automatic = item.key.namespace == zone.meta.namespace and item.key.name.startswith(NAME_PREFIX)
            if not is_automatic:
                return True
        return False

    def _candidates(self, index: AddressIndex, name: str) -> Iterator[Candidate]:
        for zone, owner, item in index.records_at(name):
            target = owner_fqdn(owner, zone.domain)
            if item is None:
                yield Candidate(target, zone.key.namespace, zone.key.name, is_name_server=True)
                continue
            claim = self.lookups.record_set(item.key)
            ttl_s = item.ttl or DEFAULT_TTL_S
            if claim is None:
                yield Candidate(target, item.tenant, zone.key.name, ttl_s)
            elif not gives_way(claim):  # Otherwise it only repeats a wildcard.
                created, choice = claim.meta.creation_timestamp, self._read_choice(claim)
                yield Candidate(target, item.tenant, zone.key.name, ttl_s, created, choice)

    def _read_choice(self, claim: RecordSet) -> PtrChoice:
        choice = _CHOICES.get(claim.meta.annotations.get(PTR_ANNOTATION, PtrChoice.AUTO))
        if choice is None:
            self._problems.append(
                f"The annotation {PTR_ANNOTATION} of RecordSet {claim.key} is ignored. Set it to prefer, never or auto."
            )
        return choice or PtrChoice.AUTO


def _selects_zones_independently(reverse: Zone) -> bool:
    """Return whether only a change to a forward zone can select or deselect it.

    A named zone depends on the other views of its domain. After a move, all depend on the reverse Zone's earlier places.
    """
    has_names = reverse.spec.reverse is not None and reverse.spec.reverse.zones is not None
    return not has_names and not reverse.spec.moves


def _seniority(pointer: RecordSet) -> tuple[bool, str, ObjectKey]:
    """Order the PTR records at one name. There are several only while one tenant's replaces another's."""
    is_accepted = is_condition_true(pointer.status.conditions, ConditionType.ACCEPTED)
    return not is_accepted, pointer.meta.creation_timestamp, pointer.key


def _is_evicted(zone: Zone, tenant: str, name: str) -> bool:
    entries = zone.spec.evictions or ()
    return any(entry.namespace == tenant and entry.covers(name, RecordType.PTR) for entry in entries)


def _describe_ignored_preferences(chosen: Candidate, candidates: Sequence[Candidate]) -> Iterator[str]:
    for each in candidates:
        if each.choice is PtrChoice.PREFER and each.source != chosen.source and each.target != chosen.target:
            yield (
                f"{each.target} is preferred, but its PTR record stays with {chosen.target} of another Zone. "
                f"Set {PTR_ANNOTATION} to never there, or write the PTR record."
            )


def _describe_choice(chosen: Candidate, candidates: Sequence[Candidate]) -> str | None:
    """Return the comment of a PTR record whose address has several names."""
    others = sorted({each.target for each in candidates if each.choice is not PtrChoice.NEVER} - {chosen.target})
    if not others:
        return None
    verb = "Preferred to" if chosen.choice is PtrChoice.PREFER else "Chosen over"
    return f"{verb} {format_list(others, MAX_LISTED_NAMES)}"
