"""Conflict resolution between the RecordSets of one zone.

An *item* is the entry of an admitted RecordSet in the ZoneUnit. The item's *tenant* is the namespace that the records
belong to. In the examples, namespace `platform` owns the Zone, and `shop` and `blog` are other tenants.

- Each (name, type) has one owner. If `shop` has an item for `www A`, a RecordSet of `blog` for `www A` is rejected,
  even if that RecordSet is older. Otherwise, a new grant for `blog` could take a live name from `shop`. Age decides
  only between RecordSets that have no item yet.
- Two kinds of items can be displaced: a derived record that gives way, such as an automatic PTR record, and an item
  that the provider has refused (see `refused`).
- A CNAME excludes other types at its name (RFC 1034 section 3.6.2), unless the Provider disables that rule.
- A new record must not hide, or be hidden by, another namespace's records through a zone cut (RFC 1034 section
  4.2.1) or an empty non-terminal that masks a wildcard (RFC 4592 section 2.2.2). For example, if `blog` could
  delegate `eu`, the name servers of `blog` would answer for the `api.eu` of `shop`.
- No name can exist below a DNAME (RFC 6672 section 2.4), in any namespace: name servers would reject the zone.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from itertools import islice
from typing import Final, Protocol, override

from controllers.api.condition import ACCEPTED, ConditionResult, Reason, condition_false, condition_unknown
from controllers.api.derived import WILDCARD, derivation_of, included_from
from controllers.api.record_set import RecordSet
from controllers.api.wildcards import WildcardRules, rules_of
from controllers.api.zone import Zone
from controllers.api.zone_unit import UnitRecordSet
from controllers.core.celruntime.expression import Bindings
from controllers.core.providercontract.compiler import RuleSet
from controllers.core.providercontract.contract import Contract
from controllers.core.state.grant import evaluate_grants
from controllers.core.state.inputs import ZoneInputs
from lib.base.field import FieldError
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import APEX, ancestors
from lib.zonemodel.occlusion import Occlusion
from lib.zonemodel.records import RecordType

_MAX_SUBTREE_SCANS: Final = 32
"""The number of subtrees that `find_related` scans for. If more are needed, indexing the whole zone is faster."""


class AdmissionRule(Protocol):
    """A check of a new item whose result depends on the items that were admitted before, such as a size limit."""

    def check(self, item: UnitRecordSet) -> ConditionResult:
        """Return why a new record set cannot be admitted, or ACCEPTED."""

    def add(self, item: UnitRecordSet) -> None:
        """Record that an item was admitted, so that later calls of `check` count the item."""


class OcclusionIndex:
    """An index of a zone's names, which finds out whether a new item would hide other records or be hidden itself.

    A delegation, a child Zone or a DNAME hides the names below it. `claim_of` returns the RecordSet of an item.
    """

    def __init__(
        self,
        zone: Zone,
        inputs: ZoneInputs,
        items: Iterable[UnitRecordSet],
        claim_of: Callable[[ObjectKey], RecordSet | None],
    ) -> None:
        self._claim_of = claim_of
        self._zone = zone
        self._inputs = inputs
        self._children = inputs.authority.children
        self._wildcard_rules = rules_of(zone)
        self._subtrees: dict[str, dict[ObjectKey, UnitRecordSet]] = defaultdict(dict)
        self._cuts: dict[str, UnitRecordSet] = {}
        self._dnames: dict[str, UnitRecordSet] = {}
        for item in items:
            self.add(item)

    def add(self, item: UnitRecordSet) -> None:
        """Add an admitted record set."""
        for name in {item.name, *ancestors(item.name), APEX}:
            self._subtrees[name][item.key] = item
        if item.type is RecordType.DNAME:
            self._dnames[item.name] = item
        if item.type is RecordType.NS:
            # While new NS records replace old ones, the name has two NS items. Index the item that is not being
            # deleted, because that item decides which records are hidden from now on.
            is_replaced = item.deletion_requested and item.name in self._cuts
            if not is_replaced:
                self._cuts[item.name] = item

    def remove(self, item: UnitRecordSet) -> None:
        """Remove an item that the provider has refused, so that it does not block a request with a better rank."""
        for name in {item.name, *ancestors(item.name), APEX}.intersection(self._subtrees):
            self._subtrees[name].pop(item.key, None)

    def find_conflicting(self, item: UnitRecordSet) -> list[ObjectKey]:
        """Return the items that a new NS item would hide, but is not allowed to. Other types return no items."""
        below = self._subtree(item.name) if item.type is RecordType.NS else ()
        return [other.key for other in below if not self._may_delegate_over(item, other)]

    def _subtree(self, name: str) -> Iterable[UnitRecordSet]:
        return self._subtrees.get(name, {}).values()

    def check(self, item: UnitRecordSet) -> ConditionResult:
        """Return RecordSetConflict if a new record set would hide, or be hidden by, another namespace's data."""
        rules = (
            self._dnames_above,
            self._hidden_by_new_dname,
            self._cuts_above,
            self._hidden_by_new_delegation,
            self._masked_wildcards,
        )
        for conflicts in rules:
            for message in conflicts(item):
                return condition_false(Reason.RECORD_SET_CONFLICT, message)
        return ACCEPTED

    def _dnames_above(self, item: UnitRecordSet) -> Iterator[str]:
        for name in (item.name, *ancestors(item.name), APEX):
            dname = self._dnames.get(name)
            if dname is not None and _is_excluded_by_dname(item, name):
                yield f"{dname.title} redirects the names below {name} with a DNAME. Use another name."

    def _hidden_by_new_dname(self, item: UnitRecordSet) -> Iterator[str]:
        if item.type is not RecordType.DNAME:
            return
        for other in self._subtree(item.name):
            if _is_excluded_by_dname(other, item.name):
                yield f"The DNAME would hide {other.title} at {other.name}. Ask its owner to delete it first."
        for name, holder in sorted(self._children.items()):
            if item.name in (*ancestors(name), APEX):
                yield f"The DNAME would hide the Zone of namespace {holder} at {name}. Use another name."

    def _cuts_above(self, item: UnitRecordSet) -> Iterator[str]:
        """Yield a conflict for each delegation or child Zone of another namespace at or above the item's name.

        Suppose that `shop` delegates `eu`. Resolvers follow the referral, so they would never see an `api.eu` of
        `blog`.
        """
        for name in (item.name, *ancestors(item.name)):
            if name in self._children and self._inputs.authority.is_needed_in_parent(item):
                # The item's tenant has this name in the child zone too, and the child is being deleted or is not
                # delegated. Resolvers ask this zone for the name, now or once the child is gone, so the child is no
                # conflict.
                continue
            cut = self._cuts.get(name)
            if cut is not None and _replaces(item, cut):
                cut = None
            if cut is not None and self._is_trusted_glue(item, cut):
                # The item is a name server's address. A referral includes such glue, so the item is not hidden.
                continue
            if item.type is RecordType.DS and name == item.name:
                yield from self._foreign_ds(item, cut)
                continue
            if cut is not None and cut.tenant != item.tenant:
                yield f"{cut.title} delegates {name}, which would hide this record. Create it in the child zone."
            yield from self._foreign_child(item, name)

    def _is_trusted_glue(self, item: UnitRecordSet, cut: UnitRecordSet) -> bool:
        """Return whether an item is glue for the delegation `cut`, from a namespace that already controls the child.

        Suppose that `shop` delegates `eu` to `ns.eu`. If `blog` could publish the address of `ns.eu`, then `blog` would
        receive the queries for all of `eu`.
        """
        parties = (cut.tenant, self._children.get(cut.name), self._zone.meta.namespace)
        return item.tenant in parties and _is_glue(item, _name_servers(cut), self._zone.spec.domain_name)

    def _foreign_ds(self, item: UnitRecordSet, cut: UnitRecordSet | None) -> Iterator[str]:
        """Yield a conflict if a DS item comes from a namespace that has no authority over the child zone.

        DS records are on the parent's side of the cut, so nothing hides them. But if `shop` runs the zone `eu`, a wrong
        DS record from `blog` makes all of `eu` fail validation. So only the parent's owner, the namespace that
        delegates the child and the namespace that holds the child may set DS records.

        If the Zone of `shop` existed before the parent, only `shop` may. Otherwise, `blog` could get the right by
        creating an enclosing Zone.
        """
        holder = self._children.get(item.name)
        is_from_holder = item.proven_tenant(self._zone.meta.namespace) == holder
        if item.name in self._inputs.authority.earlier_children and not is_from_holder:
            yield f"Namespace {holder} held {item.name} before this Zone existed. Ask it to create the DS records."
        parties = set()
        if cut is not None:
            parties.add(cut.tenant)
        if item.name in self._children:
            parties.add(self._children[item.name])
        if not parties or self._is_from_zone_owner(item) or item.tenant in parties:
            return
        yield f"Namespace {min(parties)} delegates or holds {item.name}. Ask it to create the DS records."

    def _foreign_child(self, item: UnitRecordSet, name: str) -> Iterator[str]:
        holder = self._children.get(name)
        if holder in (None, item.tenant):
            return
        if item.type is RecordType.NS and name == item.name and self._is_from_zone_owner(item):
            return  # The owner of this Zone may create the NS records that delegate to another namespace's child Zone.
        yield f"A Zone in namespace {holder} holds {name}. Create the record in that Zone."

    def _hidden_by_new_delegation(self, item: UnitRecordSet) -> Iterator[str]:
        if item.type is not RecordType.NS:
            return
        for other in self._subtree(item.name):
            if not self._may_delegate_over(item, other):
                yield f"The delegation would hide {other.title} at {other.name}. Ask its owner to delete it first."
        for name, holder in sorted(self._children.items()):
            if holder != item.tenant and item.name in ancestors(name):
                yield f"The delegation would hide the Zone of namespace {holder} at {name}. Delegate another name."

    def _may_delegate_over(self, cut: UnitRecordSet, other: UnitRecordSet) -> bool:
        """Return whether the new NS item `cut` may be admitted although it would hide `other`, at or below its name."""
        if other.tenant == cut.tenant:
            return True
        if other.tenant == self._children.get(cut.name):
            # The tenant of `other` also has the child Zone that `cut` delegates to, and so keeps control of the name.
            return True
        if self._is_from_zone_owner(cut) and self._children.get(cut.name) == cut.tenant:
            # The Zone's owner delegates to a child Zone in the owner's namespace. That child Zone has passed the checks
            # for overlapping Zones, so `other` is moving to the child.
            return True
        if other.type is RecordType.DS and other.name == cut.name and self._is_from_zone_owner(other):
            return True
        if not other.allowed and self._is_from_zone_owner(cut):
            return True  # The Zone's owner has revoked the grant for `other`, and may now hide those records.
        if other.record_set_namespace == self._zone.meta.namespace and self._is_from_zone_owner(cut):
            # `other` is stored in the Zone's namespace for another tenant, like a copy from an included Zone. The
            # Zone's owner may override such a copy.
            return True
        return self._are_included_together(cut, other) or _replaces(cut, other)

    def _masked_wildcards(self, item: UnitRecordSet) -> Iterator[str]:
        """Yield a conflict if the item would stop another tenant's wildcard from answering for a name.

        Suppose that `shop` has `* A`, and `blog` creates `x.www`. The name `www` then exists without records, so the
        wildcard no longer matches `www`. That is allowed only if `blog` has a grant for `www A`, with which `blog`
        could override the wildcard anyway. An ACME challenge takes no name from a wildcard, because it gets stand-ins.
        """
        if self._is_from_zone_owner(item) or not ends_wildcard(item, None, self._wildcard_rules):
            return
        created = [name for name in ancestors(item.name) if not any(map(self._ends_wildcard, self._subtree(name)))]
        if not created:
            return
        top = created[-1]
        wildcard_name = ".".join(("*", *top.split(".")[1:]))
        labels = self._inputs.labels_of(item.tenant) or {}
        for wildcard in self._subtree(wildcard_name):
            if wildcard.tenant == item.tenant or self._are_included_together(item, wildcard):
                continue
            zones = self._inputs.granting_zones(item)
            if not any(evaluate_grants(zone, labels, top, wildcard.type).accepted for zone in zones):
                yield (
                    f"The wildcard {wildcard.title} would no longer answer for {top}. "
                    f"Ask the Zone's owner to create a record at {top} or to grant type {wildcard.type} for it."
                )

    def _ends_wildcard(self, item: UnitRecordSet) -> bool:
        return ends_wildcard(item, self._claim_of(item.key), self._wildcard_rules)

    def _are_included_together(self, item: UnitRecordSet, other: UnitRecordSet) -> bool:
        """Return whether both items are copies from one included Zone, which has already checked them for conflicts.

        Suppose that the Zone `public` admitted the `x.www` of `blog`, and later the `*` of `shop`. The copies can reach
        the Zone `internal` in the opposite order, in which a second check would reject `x.www`.
        """
        origin = included_from(self._claim_of(item.key))
        return origin is not None and origin == included_from(self._claim_of(other.key))

    def _is_from_zone_owner(self, item: UnitRecordSet) -> bool:
        return item.tenant == self._zone.meta.namespace


def ends_wildcard(item: UnitRecordSet, claim: RecordSet | None, rules: WildcardRules) -> bool:
    """Return whether an item puts the names above it out of a wildcard's reach. Challenges and stand-ins do not."""
    is_stand_in = claim is not None and derivation_of(claim) is WILDCARD
    return not is_stand_in and rules.classify(item.name, item.type, is_for_source=False).cause is None


def _is_excluded_by_dname(item: UnitRecordSet, dname: str) -> bool:
    """Return whether a DNAME at the name `dname` forbids an item at or below that name.

    Every item below the DNAME is forbidden. At the DNAME's own name, only NS records are.
    """
    return item.name != dname or item.type is RecordType.NS


def _replaces(item: UnitRecordSet, other: UnitRecordSet) -> bool:
    """Return whether `other` is being deleted, and `item` has the same name and type."""
    return other.deletion_requested and (other.name, other.type) == (item.name, item.type)


def _name_servers(cut: UnitRecordSet) -> Collection[str]:
    return cut.ns.name_servers if cut.ns is not None else ()


def _is_glue(item: UnitRecordSet, servers: Collection[str], domain: str) -> bool:
    """Return whether an item is an A or AAAA record set for one of the name servers in `servers`."""
    return item.type in (RecordType.A, RecordType.AAAA) and f"{item.name}.{domain}" in servers


def find_hidden(items: Collection[UnitRecordSet], domain: str) -> dict[ObjectKey, UnitRecordSet]:
    """Map the key of each item that a delegation hides to the topmost NS item that hides it."""
    cuts = {f"{item.name}.{domain}": item for item in items if item.type is RecordType.NS and item.name != APEX}
    occlusion = Occlusion(domain)
    for name, cut in cuts.items():
        occlusion.add(name, cut.type, _name_servers(cut))
    barriers = ((item, occlusion.find_hiding(f"{item.name}.{domain}", item.type)) for item in items if cuts)
    return {item.key: cuts[barrier.name] for item, barrier in barriers if barrier is not None}


CNAME_CONFLICT: Final = "a CNAME cannot share its name with other records"
_COEXISTENCE: Final = "forbid-cname-coexistence"

type PairValidator = Callable[[UnitRecordSet, UnitRecordSet], str | None]
"""A check of two record sets with the same name and different types. Returns the conflict message, or None."""


def validate_cname_exclusivity(first: UnitRecordSet, other: UnitRecordSet) -> str | None:
    """Return a conflict message if one of two record sets at the same name is a CNAME, or else None."""
    return CNAME_CONFLICT if RecordType.CNAME in (first.type, other.type) else None


@dataclass(frozen=True, slots=True)
class PairRules:
    """The Provider's CEL rules that decide whether two record sets of different types can share a name."""

    rule_set: RuleSet
    zone: Zone
    version: str

    @classmethod
    def from_contract(cls, storage: Contract, zone: Zone) -> PairRules | None:
        """Return a Provider version's CEL rules for two record sets at one name, or None if it declares none."""
        return cls(storage.pair_rules, zone, storage.version.name) if storage.pair_rules is not None else None

    def __call__(self, first: UnitRecordSet, other: UnitRecordSet) -> str | None:
        """Return why two record sets cannot share their name, or None if they can.

        The CEL rules run twice, with `self` and `other` swapped, and must pass both times. The built-in check that a
        CNAME has no other type beside it is skipped if the Provider disables that check in either order.
        """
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

    @override
    def __str__(self) -> str:
        return f"{self.item.title} owns {self.item.type} at {self.item.name}"


@dataclass(slots=True)
class OwnerIndex:
    """The items of a zone by DNS name, for finding an item that has the same type as a new one or excludes it."""

    validate_pair: PairValidator = validate_cname_exclusivity
    atomic_replacement: bool = False
    _by_name: dict[str, list[OwnedRecord]] = field(default_factory=dict)

    def add(self, item: UnitRecordSet, *, claim_exists: bool) -> None:
        """Add an item without checking for conflicts."""
        self._by_name.setdefault(item.name, []).append(OwnedRecord(item, claim_exists))

    def find_conflicting(self, item: UnitRecordSet) -> list[ObjectKey]:
        """Return the existing items that cannot share their name with a new one."""
        others = self._by_name.get(item.name, ())
        return [each.item.key for each in others if not self._check_conflicts(item, [each]).accepted]

    def admit(
        self, item: UnitRecordSet, *rules: AdmissionRule, displaced: Collection[ObjectKey] = ()
    ) -> ConditionResult:
        """Check a new item against the items at its name and against the `rules`. If it passes, add it to all of them.

        The check ignores the `displaced` items. If the new item is admitted, the caller must delete the displaced
        items.
        """
        others = [each for each in self._by_name.get(item.name, ()) if each.item.key not in displaced]
        result = self._check_conflicts(item, others)
        if not result.accepted:
            return _with_tenant(result, item)
        for rule in rules:
            if not (result := rule.check(item)).accepted:
                return _with_tenant(result, item)
        self.add(item, claim_exists=True)
        for rule in rules:
            rule.add(item)
        return ACCEPTED

    def update(self, items: Iterable[UnitRecordSet]) -> dict[ObjectKey, ConditionResult]:
        """Replace existing items with their edited versions, and return the conflict of each edit that is rejected.

        If two edits conflict with each other, the first in `items` wins. The item of a rejected edit keeps its old
        value.
        """
        by_name: dict[str, list[UnitRecordSet]] = {}
        for item in items:
            by_name.setdefault(item.name, []).append(item)
        errors: dict[ObjectKey, ConditionResult] = {}
        for name, desired in by_name.items():
            self._update_name(name, desired, errors)
        return errors

    def _update_name(self, name: str, desired: list[UnitRecordSet], errors: dict[ObjectKey, ConditionResult]) -> None:
        """Apply the edits at one DNS name, and add the rejected edits to `errors`.

        A rejected edit leaves the old item in place, and an edit that has already passed may conflict with that old
        item. So the check repeats until no further edit is rejected.
        """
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


def find_related(
    items: Collection[ObjectKey],
    keys_at: Mapping[str, Collection[ObjectKey]],
    claims: Collection[RecordSet],
    *,
    are_from_owner: bool = False,
    proves_name: Callable[[ObjectKey], bool] = lambda _: True,
) -> list[ObjectKey]:
    """Return the sorted keys of the items that are needed to check the RecordSets in `claims` for conflicts.

    Indexing only these items saves reading a large zone for one new RecordSet. For `x.www`, they are the items at
    `x.www`, `www` and the apex, all wildcards, and the items of one name below `www`, which show that `www` exists
    already. A new NS or DNAME record also needs every item below its name.

    Args:
        keys_at: The keys of `items` by DNS name. Keys that are not in `items` are ignored.
        are_from_owner: Whether all RecordSets belong to the Zone's owner. The owner may stop any wildcard from matching
            a name, so the wildcards and the name below `www` are not needed.
        proves_name: Returns whether an item shows that the names above it exist. See `ends_wildcard`.
    """
    above = {name for claim in claims for name in ancestors(claim.spec.name)}
    cuts = {claim.spec.name for claim in claims if claim.spec.type in (RecordType.NS, RecordType.DNAME)}
    masking = set() if are_from_owner else above
    if APEX in cuts or len(masking) + len(cuts) > _MAX_SUBTREE_SCANS:
        return sorted(items)
    related = {APEX, *above, *(claim.spec.name for claim in claims)}
    related.update(_names_that_decide_masking(masking, lambda key: key in items and proves_name(key), keys_at))
    for cut in cuts:
        related.update(_names_below(cut, keys_at))
    return sorted(key for name in related for key in keys_at.get(name, ()) if key in items)


def _names_that_decide_masking(
    above: Collection[str], counts: Callable[[ObjectKey], bool], keys_at: Mapping[str, Collection[ObjectKey]]
) -> Iterator[str]:
    """Yield the names that show whether a new record would stop a wildcard from matching one of its ancestors.

    These are all wildcard names, and for each ancestor in `above`, one existing name below that ancestor. An ancestor
    with such a name exists already, so no wildcard matches the ancestor today.
    """
    if above:  # Only an ancestor that starts to exist, such as `www` for a new `x.www`, can mask a wildcard.
        yield from (name for name in keys_at if "*" in name)
    for ancestor in above:
        yield from islice(_existing_names_below(ancestor, counts, keys_at), 1)


def _existing_names_below(
    ancestor: str, counts: Callable[[ObjectKey], bool], keys_at: Mapping[str, Collection[ObjectKey]]
) -> Iterator[str]:
    """Yield the DNS names below `ancestor` at which the zone has at least one item that `counts`."""
    for name in _names_below(ancestor, keys_at):
        if any(map(counts, keys_at[name])):
            yield name


def _names_below(origin: str, names: Iterable[str]) -> Iterator[str]:
    suffix = f".{origin}"
    return (name for name in names if name.endswith(suffix))


def _with_tenant(rejection: ConditionResult, item: UnitRecordSet) -> ConditionResult:
    """Add the tenant to the message of a rejected item whose RecordSet is stored in another namespace."""
    if item.tenant_namespace is None:
        return rejection
    return replace(rejection, message=f"{rejection.message} These records belong to namespace {item.tenant}.")


def _conflict_result(existing: OwnedRecord, message: str) -> ConditionResult:
    if existing.item.is_held_deletion:
        return condition_false(
            Reason.RECORD_SET_CONFLICT, f"{existing} until the Zone's owner confirms its deletion{message}."
        )
    if not existing.claim_exists:
        return condition_unknown(
            Reason.OWNER_STATE_NOT_RESOLVED,
            f"{existing} according to the ZoneUnit, but is missing. Waiting for it to be restored.",
        )
    return condition_false(Reason.RECORD_SET_CONFLICT, f"{existing}{message}.")
