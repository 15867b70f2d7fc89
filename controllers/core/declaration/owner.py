"""Conflict resolution between the RecordSets of one zone.

- Each (name, type) has one owner. A RecordSet in the ZoneUnit is never evicted; among new ones, the oldest wins.
- A CNAME excludes other types at its name (RFC 1034 section 3.6.2), unless the Provider disables that rule.
- A new record must not hide, or be hidden by, another namespace's records through a zone cut (RFC 1034 section
  4.2.1) or an empty non-terminal that masks a wildcard (RFC 4592 section 2.2.2).
- No name can exist below a DNAME (RFC 6672 section 2.4), in any namespace: name servers would reject the zone.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Final

from controllers.api.condition import ACCEPTED, ConditionResult, Reason, condition_false, condition_unknown
from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone
from controllers.api.zone_unit import UnitRecordSet
from controllers.core.celruntime.expression import Bindings
from controllers.core.declaration.grant import evaluate_grants
from controllers.core.providercontract.compiler import RuleSet
from controllers.core.providercontract.contract import Contract
from controllers.core.zoneunit.inputs import ZoneInputs
from kube.objects import ObjectKey
from zonemodel.field import FieldError
from zonemodel.name import APEX, ancestors, is_at_or_below
from zonemodel.records import RecordType

_MAX_SUBTREE_SCANS: Final = 32
"""Indexing the whole zone is faster than scanning it for more subtrees."""


class OcclusionIndex:
    """The name tree of one zone, with its delegations and child zones."""

    def __init__(self, zone: Zone, inputs: ZoneInputs, items: Iterable[UnitRecordSet]) -> None:
        self._zone = zone
        self._inputs = inputs
        self._children = inputs.authority.children
        self._subtrees: dict[str, list[UnitRecordSet]] = defaultdict(list)
        self._cuts: dict[str, UnitRecordSet] = {}
        self._dnames: dict[str, UnitRecordSet] = {}
        for item in items:
            self.add(item)

    def add(self, item: UnitRecordSet) -> None:
        """Add an admitted record set."""
        for name in {item.name, *ancestors(item.name), APEX}:
            self._subtrees[name].append(item)
        if item.type is RecordType.NS and not (item.deletion_requested and item.name in self._cuts):
            self._cuts[item.name] = item
        elif item.type is RecordType.DNAME:
            self._dnames[item.name] = item

    def check(self, item: UnitRecordSet) -> ConditionResult:
        """Return RecordSetConflict if a new record set would hide, or be hidden by, another namespace's data."""
        for conflicts in (self._dname_conflicts, self._cuts_above, self._data_below, self._masked_wildcards):
            for message in conflicts(item):
                return condition_false(Reason.RECORD_SET_CONFLICT, message)
        return ACCEPTED

    def _dname_conflicts(self, item: UnitRecordSet) -> Iterator[str]:
        for name in (item.name, *ancestors(item.name), APEX):
            if name in self._dnames and (name != item.name or item.type is RecordType.NS):
                yield f"RecordSet {self._dnames[name].key} redirects the names below {name} with a DNAME. Use another name."
        if item.type is not RecordType.DNAME:
            return
        for other in self._subtrees.get(item.name, ()):
            if other.name != item.name or other.type is RecordType.NS:
                yield f"The DNAME would hide RecordSet {other.key} at {other.name}. Ask its owner to delete it first."
        for name, holder in sorted(self._children.items()):
            if item.name in (*ancestors(name), APEX):
                yield f"The DNAME would hide the Zone of namespace {holder} at {name}. Use another name."

    def _cuts_above(self, item: UnitRecordSet) -> Iterator[str]:
        namespace = item.record_set_namespace
        for name in (item.name, *ancestors(item.name)):
            cut = self._cuts.get(name)
            if cut is not None and _succeeds(item, cut):
                cut = None
            if cut is not None and self._is_glue(item, cut):
                continue
            if item.type is RecordType.DS and name == item.name:
                # DS records are on the parent side of the cut and determine whether the child zone validates.
                parties = {self._children.get(name), cut.record_set_namespace if cut else None} - {None}
                if parties and namespace not in (*parties, self._zone.meta.namespace):
                    yield f"Another namespace delegates or holds {name}. Ask it to create the DS records."
                continue
            if cut is not None and cut.record_set_namespace != namespace:
                yield f"RecordSet {cut.key} delegates {name}, which would hide this record. Create it in the child zone."
            delegates = item.type is RecordType.NS and name == item.name and namespace == self._zone.meta.namespace
            if self._children.get(name, namespace) != namespace and not delegates:
                yield f"A Zone in namespace {self._children[name]} holds {name}. Create the record in that Zone."

    def _data_below(self, item: UnitRecordSet) -> Iterator[str]:
        if item.type is not RecordType.NS:
            return
        namespace = item.record_set_namespace
        exempt = (namespace, self._children.get(item.name))
        for other in self._subtrees.get(item.name, ()):
            if (other.type, other.name, other.record_set_namespace) == (
                RecordType.DS,
                item.name,
                self._zone.meta.namespace,
            ):
                continue
            revoked = not other.allowed and namespace == self._zone.meta.namespace
            if other.record_set_namespace not in exempt and not revoked and not _succeeds(item, other):
                yield f"The delegation would hide RecordSet {other.key} at {other.name}. Ask its owner to delete it first."
        for name, holder in sorted(self._children.items()):
            if holder != namespace and name != item.name and is_at_or_below(name, item.name):
                yield f"The delegation would hide the Zone of namespace {holder} at {name}. Delegate another name."

    def _masked_wildcards(self, item: UnitRecordSet) -> Iterator[str]:
        namespace = item.record_set_namespace
        created = [name for name in ancestors(item.name) if name not in self._subtrees]
        if not created or namespace == self._zone.meta.namespace:
            return
        top, labels = created[-1], self._inputs.labels_of(namespace) or {}
        for wildcard in self._subtrees.get(".".join(("*", *top.split(".")[1:])), ()):
            if wildcard.record_set_namespace == namespace:
                continue
            if not evaluate_grants(self._zone, labels, top, wildcard.type).accepted:
                yield (
                    f"The wildcard RecordSet {wildcard.key} would no longer answer for {top}. "
                    f"Ask the Zone's owner to create a record at {top} or to grant type {wildcard.type} for it."
                )

    def _is_glue(self, item: UnitRecordSet, cut: UnitRecordSet) -> bool:
        servers = cut.ns.name_servers if cut.ns is not None else ()
        return item.type in (RecordType.A, RecordType.AAAA) and f"{item.name}.{self._zone.spec.domain_name}" in servers


def _succeeds(item: UnitRecordSet, other: UnitRecordSet) -> bool:
    return other.deletion_requested and (other.name, other.type) == (item.name, item.type)


def find_hidden(items: Collection[UnitRecordSet], domain: str) -> dict[ObjectKey, UnitRecordSet]:
    """Map each record set that a zone cut hides to the topmost such cut. Glue, and NS and DS at the cut, are visible."""
    cuts = {item.name: item for item in items if item.type is RecordType.NS and item.name != APEX}
    if not cuts:
        return {}
    visible = (cut for name, cut in cuts.items() if cuts.keys().isdisjoint(ancestors(name)))
    servers = {server for cut in visible if cut.ns is not None for server in cut.ns.name_servers}
    hidden = {}
    for item in items:
        own_name = () if item.type in (RecordType.NS, RecordType.DS) else (item.name,)
        above = [cuts[name] for name in (*own_name, *ancestors(item.name)) if name in cuts]
        if above and not (item.type in (RecordType.A, RecordType.AAAA) and f"{item.name}.{domain}" in servers):
            hidden[item.key] = above[-1]
    return hidden


CNAME_CONFLICT: Final = "a CNAME cannot share its name with other records"
_COEXISTENCE: Final = "forbid-cname-coexistence"

PairValidator = Callable[[UnitRecordSet, UnitRecordSet], str | None]
"""A check of two record sets with the same name and different types. Returns the conflict message, or None."""


def validate_cname_exclusivity(first: UnitRecordSet, other: UnitRecordSet) -> str | None:
    """Apply the default pair rule: a CNAME cannot coexist with another type."""
    return CNAME_CONFLICT if RecordType.CNAME in (first.type, other.type) else None


@dataclass(frozen=True, slots=True)
class PairRules:
    """A PairValidator that evaluates the Provider's CEL rules."""

    rule_set: RuleSet
    zone: Zone
    version: str

    @classmethod
    def from_contract(cls, storage: Contract, zone: Zone) -> PairRules | None:
        """Return the pair rules of a Provider version, or None if it has none."""
        return cls(storage.pair_rules, zone, storage.version.name) if storage.pair_rules is not None else None

    def __call__(self, first: UnitRecordSet, other: UnitRecordSet) -> str | None:
        """Validate a pair. A rule must pass in both orders; a toggle applies if it matches in either order."""
        bindings = [self._bind(first, other), self._bind(other, first)]
        values = [item for item in bindings if isinstance(item, Bindings)]
        if len(values) < len(bindings):
            return next(item.message for item in bindings if isinstance(item, FieldError))
        if RecordType.CNAME in (first.type, other.type) and not any(map(self._allows_coexistence, values)):
            return CNAME_CONFLICT
        evaluations = [self.rule_set.evaluate(item) for item in values]
        errors = [error for item in evaluations for error in (*item.errors, *item.failures)]
        return errors[0].message if errors else None

    def _allows_coexistence(self, values: Bindings) -> bool:
        return any(
            name == _COEXISTENCE and disabled is True for name, disabled in self.rule_set.evaluate_toggles(values)
        )

    def _bind(self, first: UnitRecordSet, other: UnitRecordSet) -> Bindings | FieldError:
        meta, spec = self.zone.meta, self.zone.spec
        return self.rule_set.bind(
            {
                "self": first.dump(),
                "other": other.dump(),
                "zone": {"namespace": meta.namespace, "name": meta.name, "domainName": spec.domain_name},
                "provider": {"name": spec.provider.name, "version": spec.provider.version},
                "toVersion": self.version,
            }
        )


@dataclass(frozen=True, slots=True)
class OwnedRecord:
    """A ZoneUnit item. `claim_exists` is false if its RecordSet is missing, for example during a restore."""

    item: UnitRecordSet
    claim_exists: bool

    def __str__(self) -> str:
        return f"RecordSet {self.item.key} owns {self.item.type} at {self.item.name}"


@dataclass(slots=True)
class OwnerIndex:
    """The owned record sets of a zone, indexed by DNS name."""

    validate_pair: PairValidator = validate_cname_exclusivity
    atomic_replacement: bool = False
    _by_name: dict[str, list[OwnedRecord]] = field(default_factory=dict)

    def add(self, item: UnitRecordSet, *, claim_exists: bool) -> None:
        """Add an item without checking for conflicts."""
        self._by_name.setdefault(item.name, []).append(OwnedRecord(item, claim_exists))

    def admit(self, item: UnitRecordSet, occlusion: OcclusionIndex) -> ConditionResult:
        """Add a new item unless it conflicts with an existing one."""
        result = self._check_conflicts(item, self._by_name.get(item.name, ()))
        if result.accepted:
            result = occlusion.check(item)
        if result.accepted:
            self.add(item, claim_exists=True)
            occlusion.add(item)
        return result

    def update(self, items: Iterable[UnitRecordSet]) -> dict[ObjectKey, ConditionResult]:
        """Replace existing items and return the conflicts. Earlier items win; a rejected item keeps its old value."""
        by_name: dict[str, list[UnitRecordSet]] = {}
        for item in items:
            by_name.setdefault(item.name, []).append(item)
        errors: dict[ObjectKey, ConditionResult] = {}
        for name, desired in by_name.items():
            self._update_name(name, desired, errors)
        return errors

    def _update_name(self, name: str, desired: list[UnitRecordSet], errors: dict[ObjectKey, ConditionResult]) -> None:
        """Repeat until stable, because each rejection restores an old item that other updates may conflict with."""
        while True:
            updated = {item.key for item in desired}
            owned = [entry for entry in self._by_name[name] if entry.item.key not in updated]
            error_count = len(errors)
            for item in desired:
                result = self._check_conflicts(item, owned)
                if result.accepted:
                    owned.append(OwnedRecord(item, claim_exists=True))
                else:
                    errors[item.key] = result
            if len(errors) == error_count:
                self._by_name[name] = owned
                return
            desired = [item for item in desired if item.key not in errors]

    def _check_conflicts(self, item: UnitRecordSet, others: Collection[OwnedRecord]) -> ConditionResult:
        if self.atomic_replacement:
            others = [each for each in others if not each.item.deletion_requested]
        for existing in others:
            if existing.item.type == item.type:
                return _conflict_result(existing, "")
        for existing in others:
            if (message := self.validate_pair(item, existing.item)) is not None:
                return _conflict_result(existing, f"; {message}")
        return ACCEPTED


def sort_by_age(claims: Iterable[RecordSet]) -> list[RecordSet]:
    """Sort RecordSets by precedence: oldest first, then by namespace and name."""
    return sorted(claims, key=lambda claim: (claim.meta.creation_timestamp, claim.key))


def find_related(items: Mapping[ObjectKey, UnitRecordSet], claims: Collection[RecordSet]) -> list[ObjectKey]:
    """Return the items that OwnerIndex and OcclusionIndex need in order to check `claims`, sorted by key.

    These are the items at or above each name, those below a new NS or DNAME, the wildcards, and one item below each
    ancestor to show that the ancestor exists.
    """
    above = {name for claim in claims for name in ancestors(claim.spec.name)}
    cuts = {claim.spec.name for claim in claims if claim.spec.type in (RecordType.NS, RecordType.DNAME)}
    if APEX in cuts or len(above) + len(cuts) > _MAX_SUBTREE_SCANS:
        return sorted(items)
    existing = [item.name for item in items.values()]
    names = {APEX, *above, *(claim.spec.name for claim in claims)}
    for suffix in (f".{name}" for name in above):
        names.add(next((name for name in existing if name.endswith(suffix)), APEX))
    for suffix in (f".{name}" for name in cuts):
        names.update(name for name in existing if name.endswith(suffix))
    return sorted(key for key, name in zip(items, existing, strict=True) if name in names or "*" in name)


def _conflict_result(existing: OwnedRecord, message: str) -> ConditionResult:
    if not existing.claim_exists:
        return condition_unknown(
            Reason.OWNER_STATE_NOT_RESOLVED,
            f"{existing} according to the ZoneUnit, but is missing. Waiting for it to be restored.",
        )
    return condition_false(Reason.RECORD_SET_CONFLICT, f"{existing}{message}.")
