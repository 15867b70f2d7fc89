"""Offline preview of a change: compose each zone before and after it, and compare the results.

Providers, conversion webhooks and DNS servers are not contacted. A new or changed ZoneClass is assumed to be
accepted, and the plan lists that assumption.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import Any, Final

from controllers.api.condition import (
    ACCEPTED,
    Condition,
    ConditionResult,
    ConditionStatus,
    ConditionType,
    Reason,
    find_condition,
)
from controllers.api.derived import derivation_of, possible_tenants
from controllers.api.endpoint_group import FROZEN_BY_ANNOTATION
from controllers.api.meta import ApiObject
from controllers.api.provider import ConversionWebhook, Provider
from controllers.api.record_set import RecordSet, is_live
from controllers.api.record_withdrawal import (
    RecordWithdrawal,
    RecordWithdrawalWaiver,
    UnitWithdrawal,
    WithdrawalCondition,
    WithdrawalReason,
)
from controllers.api.zone import BlockedChange, Zone
from controllers.api.zone_class import ZoneClass, ZoneClassStatus
from controllers.api.zone_unit import (
    UnitRecordSet,
    ZoneUnit,
    ZoneUnitSpec,
    ZoneUnitStatus,
    select_active,
    with_declared,
)
from controllers.core.declaration.hostname import guess_endpoint_namespaces
from controllers.core.move.preview import preview_move
from controllers.core.providercontract.compiler import ClaimKind
from controllers.core.providercontract.contract import Contract, ContractCache
from controllers.core.providercontract.conversion import describe_conversion, plan_conversion
from controllers.core.state.authority import ZoneDirectory, admission_order, domain_keys, overlap_keys
from controllers.core.state.family import Lookups
from controllers.core.state.inputs import (
    ZONE_INDEX,
    CoreInformers,
    IncludeInputs,
    Namespaces,
    PlaceReader,
    SettingsKey,
    SourceInputs,
    WithdrawalInputs,
    ZoneInputs,
    class_key_of,
    gather,
    resolve_versions,
    resolve_withdrawal_versions,
    settings_keys_of,
    zone_key_of,
)
from controllers.core.withdrawal.inventory import WithdrawalAcceptance, WithdrawalInventory
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.composition import Composition, first_rejection
from controllers.core.zoneunit.guard import confirmation_hash
from lib.kube.objects import ObjectKey, ObjectMeta
from lib.zonemodel.hostname import hostnames_of
from lib.zonemodel.name import Fqdn, NameTree, relative_to
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.address import format_address

MAX_CNAME_CHAIN: Final = 16
WILDCARD_PROBE_LABEL: Final = "unused-wildcard-probe"


class ReleaseStatus(StrEnum):
    """The progress of a withdrawn address toward release."""

    IN_USE = "in use"  # a RecordSet still publishes the address
    UNVERIFIED = "unverified"  # no longer published, but not yet verified on the name servers
    VERIFIED = "verified"  # no longer published, and verified by the provider
    RELEASED = "released"  # released by a waiver


@dataclass(frozen=True, slots=True)
class WithdrawalPlan:
    """The predicted state of one RecordWithdrawal.

    `release_status` is None if it is not accepted. `published_by` lists the RecordSets through which the name
    resolves to the address.
    """

    key: ObjectKey
    owner: str
    address: str
    created: bool
    changed: bool
    acceptance: WithdrawalAcceptance
    release_status: ReleaseStatus | None
    published_by: tuple[ObjectKey, ...] = ()
    waiver: ObjectKey | None = None


@dataclass(frozen=True, slots=True)
class ZoneWithdrawals:
    """The evaluated withdrawals of one zone, either before or after the change."""

    claims: Mapping[ObjectKey, RecordWithdrawal]
    inventory: WithdrawalInventory
    addresses: AddressIndex

    @classmethod
    def from_inputs(
        cls, inputs: ZoneInputs, inventory: WithdrawalInventory, items: Iterable[UnitRecordSet]
    ) -> ZoneWithdrawals:
        domain = inputs.zone.spec.domain_name if inputs.zone is not None else ""
        return cls(
            {claim.key: claim for claim in inputs.withdrawals.claims}, inventory, AddressIndex(items, Fqdn(domain))
        )


def plan_withdrawals(
    before: ZoneWithdrawals, after: ZoneWithdrawals, requested: frozenset[ObjectKey]
) -> tuple[WithdrawalPlan, ...]:
    """Return the plans of the withdrawals that change or are `requested`."""
    previous = {plan.key: plan for plan in _withdrawal_plans(before, before)}
    return tuple(
        plan for plan in _withdrawal_plans(before, after) if plan.key in requested or plan != previous.get(plan.key)
    )


def _withdrawal_plans(before: ZoneWithdrawals, after: ZoneWithdrawals) -> Iterator[WithdrawalPlan]:
    items = {item.key: item for item in after.inventory.items or ()}
    for key, claim in sorted(after.claims.items()):
        acceptance, item = after.inventory.acceptances[key], items.get(key)
        old = before.claims.get(key)
        changed = old is not None and (old.spec, old.meta.labels, old.meta.annotations) != (
            claim.spec,
            claim.meta.labels,
            claim.meta.annotations,
        )
        plan = WithdrawalPlan(key, claim.spec.name, claim.spec.address, old is None, changed, acceptance, None)
        if item is None or not item.allowed:
            yield plan
            continue
        published_by = after.addresses.find_publishers(item)
        waiver = ObjectKey(item.waiver.namespace, item.waiver.name) if item.waiver is not None else None
        yield replace(
            plan, release_status=_release_status(claim, item, published_by), published_by=published_by, waiver=waiver
        )


class AddressIndex:
    """An index for resolving names against ZoneUnit items. Items pending deletion are ignored."""

    def __init__(self, items: Iterable[UnitRecordSet], domain: Fqdn) -> None:
        self._domain = domain
        self._items: Mapping[tuple[str, RecordType], UnitRecordSet] = {
            (item.name, item.type): item for item in items if not item.deletion_requested
        }
        self._tree = NameTree.from_owners(name for name, _ in self._items)

    def find_publishers(self, item: UnitWithdrawal) -> tuple[ObjectKey, ...]:
        """Return the RecordSets through which the name, or a name matched by its wildcard, resolves to the address."""
        names = [item.name, f"{WILDCARD_PROBE_LABEL}{item.name[1:]}"] if item.name.startswith("*") else [item.name]
        kind = RecordType(item.type.value)
        return tuple(sorted({key for name in names for key in self._walk(name, kind, item.address)}))

    def _walk(self, name: str, kind: RecordType, address: str) -> Iterator[ObjectKey]:
        """Follow CNAMEs. If they lead to the address, yield the first CNAME and the address RecordSet."""
        first: ObjectKey | None = None
        for _ in range(MAX_CNAME_CHAIN):
            source = self._tree.matching_owner(name)
            record = self._items.get((source, kind)) if source is not None else None
            if record is not None and address in _addresses(record):
                yield from {record.key, first or record.key}
                return
            alias = self._items.get((source, RecordType.CNAME)) if source is not None else None
            if alias is None or alias.cname is None:
                return
            target = relative_to(Fqdn(alias.cname.target), self._domain)
            if target is None:  # The chain leaves the zone.
                return
            first, name = first or alias.key, target


def _release_status(
    claim: RecordWithdrawal, item: UnitWithdrawal, published_by: tuple[ObjectKey, ...]
) -> ReleaseStatus:
    if item.waiver is not None:
        return ReleaseStatus.RELEASED
    if published_by:
        return ReleaseStatus.IN_USE
    ready = find_condition(claim.status.conditions, WithdrawalCondition.READY)
    verified = (
        ready is not None
        and ready.reason == WithdrawalReason.WITHDRAWN
        and ready.observed_generation == claim.meta.generation
    )
    return ReleaseStatus.VERIFIED if verified else ReleaseStatus.UNVERIFIED


def _addresses(item: UnitRecordSet) -> frozenset[str]:
    texts = item.a.addresses if item.a is not None else item.aaaa.addresses if item.aaaa is not None else ()
    return frozenset(format_address(text) for text in texts)


@dataclass(frozen=True, slots=True)
class ClusterState:
    """A snapshot of all objects that composition reads."""

    providers: Mapping[ObjectKey, Provider]
    zone_classes: Mapping[ObjectKey, ZoneClass]
    zones: Mapping[ObjectKey, Zone]
    record_sets: Mapping[ObjectKey, RecordSet]
    zone_units: Mapping[ObjectKey, ZoneUnit]
    namespaces: Mapping[ObjectKey, ObjectMeta]
    withdrawals: Mapping[ObjectKey, RecordWithdrawal] = field(default_factory=dict)
    waivers: Mapping[ObjectKey, RecordWithdrawalWaiver] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class _RequestedClaims:
    """The objects that the caller asked about, which are reported even if the change does not affect them."""

    record_sets: frozenset[ObjectKey]
    withdrawals: frozenset[ObjectKey]


class PlanAction(StrEnum):
    """The planned action for a zone or record set."""

    NONE = "none"
    CREATE = "create"
    CHANGE = "change"
    DELETE = "delete"


@dataclass(frozen=True, slots=True)
class FieldChange:
    """A changed field. None means absent, and lists are compared as single values."""

    field: str
    before: Any
    after: Any


@dataclass(frozen=True, slots=True)
class RecordSetDiff:
    """The planned change to one RecordSet. `result` is the core controller's Accepted result, if any.

    `origin` says where a derived record comes from.
    """

    key: ObjectKey
    type: str
    owner: str
    action: PlanAction
    changes: tuple[FieldChange, ...]
    result: ConditionResult | None
    origin: str | None = None


@dataclass(frozen=True, slots=True)
class ZoneDiff:
    """The planned change to one zone.

    Attributes:
        result: The Zone's Accepted result, if it changes or the caller asked about the Zone.
        unchanged: The number of objects omitted from `record_sets` and `withdrawals`.
        guard_result: The condition that the change guard would report if it blocks the change.
        confirmation: The hash that confirms a blocked change.
        frozen: What the Zone would report about names that its source settings leave out.
        parts: The ZoneUnit specs after the change, or None if they stay as they are.
        move_obstacles: Why the Zone's pending move would be refused, if the caller asked about the Zone.
    """

    key: ObjectKey
    domain_name: str
    action: PlanAction
    changes: tuple[FieldChange, ...]
    result: ConditionResult | None
    record_sets: tuple[RecordSetDiff, ...]
    unchanged: int
    guard_result: ConditionResult | None = None
    confirmation: str | None = None
    frozen: BlockedChange | None = None
    withdrawals: tuple[WithdrawalPlan, ...] = ()
    parts: Mapping[int, ZoneUnitSpec] | None = field(default=None, compare=False, repr=False)
    move_obstacles: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Assumption:
    """A ZoneClass that is assumed to be accepted, and any webhook conversion that it needs first."""

    zone_class: ObjectKey
    pending_conversion: str = ""


@dataclass(frozen=True, slots=True)
class DryRunPlan:
    """The affected zones and the assumptions that the plan makes."""

    zones: tuple[ZoneDiff, ...]
    assumed: tuple[Assumption, ...]


def make_plan(
    before: ClusterState,
    after: ClusterState,
    named: Iterable[ObjectKey] = (),
    named_zones: Iterable[ObjectKey] = (),
    named_withdrawals: Iterable[ObjectKey] = (),
    *,
    skips_live: bool = False,
) -> DryRunPlan:
    """Return the effects of changing the cluster from `before` to `after`.

    Rejections of the `named` RecordSets, `named_zones` and `named_withdrawals` are reported even if they are not
    new.

    Validating RecordSets takes most of the time. With `skips_live`, the published RecordSets at unchanged names are not
    validated again. Their records stay anyway, but the plan cannot say whether the change would reject them.
    """
    skipped = _find_unaffected(before, after) if skips_live else set()
    assumed = [
        key for key, item in after.zone_classes.items() if _is_new_or_changed(item, before.zone_classes.get(key))
    ]
    accepted = {key: _assume_accepted(after.zone_classes[key]) for key in assumed}
    old = _IndexedState(before, skipped)
    new = _IndexedState(replace(after, zone_classes={**after.zone_classes, **accepted}), skipped)
    requested = _RequestedClaims(frozenset(named), frozenset(named_withdrawals))
    named_zones = frozenset(named_zones)
    selected = {
        *named_zones,
        *(zone_key_of(after.record_sets[key]) for key in requested.record_sets),
        *(zone_key_of(after.withdrawals[key]) for key in requested.withdrawals),
    }
    plans = (
        _plan_zone(old.inputs(key), new.inputs(key), requested, key in selected)
        for key in sorted(old.keys | new.keys)
        if key in selected or old.cache_key(key) != new.cache_key(key)
    )
    zones = tuple(item for item in plans if item.key in selected or _should_report_zone(item))
    zones = tuple(new.with_move_obstacles(item) if item.key in named_zones else item for item in zones)
    return DryRunPlan(zones, tuple(new.assumption(key) for key in sorted(assumed)))


def _find_unaffected(before: ClusterState, after: ClusterState) -> set[ObjectKey]:
    """Return the keys of the Programmed RecordSets at names where no RecordSet changes."""
    changed = (each for key, each in after.record_sets.items() if each is not before.record_sets.get(key))
    names = {(zone_key_of(each), name) for each in changed for name in _names_of(each)}
    live = (each for each in after.record_sets.values() if is_live(each))
    return {each.key for each in live if names.isdisjoint((zone_key_of(each), name) for name in _names_of(each))}


def find_rejection(
    informers: CoreInformers, contracts: ContractCache, zone: ObjectKey, changed: Sequence[RecordSet]
) -> tuple[ConditionStatus, str] | None:
    """Return the Accepted status and message of a `changed` RecordSet that would not be accepted, or None.

    RecordSets must be indexed by ZONE_INDEX.
    """
    existing = informers.record_sets.by_index(ZONE_INDEX, zone)
    names = {name for claim in changed for name in _names_of(claim)}
    inputs = gather(informers, contracts, zone, (claim.meta.namespace for claim in (*existing, *changed)))
    composed = {item.key: item.observed_generation for unit in inputs.units for item in unit.spec.record_sets}
    # Items stay as they are without their RecordSets, so unrelated RecordSets need no evaluation.
    related = (each for each in existing if _names_of(each) & names or composed.get(each.key) != each.meta.generation)
    claims = {claim.key: claim for claim in (*related, *changed)}
    inputs = inputs.with_endpoint_namespaces(guess_endpoint_namespaces(claims.values(), inputs.units))
    composition = compose(replace(inputs, record_sets=tuple(claims.values())))
    return first_rejection(composition, changed)


def _names_of(claim: RecordSet) -> set[str]:
    """Return the names through which a RecordSet can conflict with another one."""
    return {claim.spec.name, *hostnames_of(claim.spec.name, claim.spec.type)}


_SWITCHES: Final = frozenset({"delegation", "reverse", "changeGuard"})
"""The fields of Zones and ZoneClasses in which an empty object turns a feature on."""


def diff_fields(before: Any, after: Any, path: str = "") -> Iterator[FieldChange]:
    """Yield the leaf differences between two JSON values. An empty object equals a missing one, unless it is a switch."""
    is_switched = path.rpartition(".")[2] in _SWITCHES and (before, after) in ((None, {}), ({}, None))
    old: object = {} if before is None else before
    new: object = {} if after is None else after
    if isinstance(old, Mapping) and isinstance(new, Mapping) and not is_switched:
        for name in dict.fromkeys((*old, *new)):
            yield from diff_fields(old.get(name), new.get(name), f"{path}.{name}" if path else name)
    elif before != after:
        yield FieldChange(path, before, after)


class _IndexedState:
    """A ClusterState indexed by zone. The zones are composed without the `skipped` RecordSets, whose items stay."""

    def __init__(self, state: ClusterState, skipped: Collection[ObjectKey]) -> None:
        self._state = state
        self._contracts = ContractCache()
        self._places = PlaceReader(state.zone_classes.get, state.providers.get, self._contracts)
        self._claims: dict[ObjectKey, list[RecordSet]] = defaultdict(list)
        self._by_settings: dict[SettingsKey, list[ObjectKey]] = defaultdict(list)
        self._units: dict[ObjectKey, list[ZoneUnit]] = defaultdict(list)
        self._withdrawals: dict[ObjectKey, list[RecordWithdrawal]] = defaultdict(list)
        self._waivers: dict[str, list[RecordWithdrawalWaiver]] = defaultdict(list)
        for claim in state.record_sets.values():
            if claim.key not in skipped:
                self._claims[zone_key_of(claim)].append(claim)
            for settings_key in settings_keys_of(claim):
                self._by_settings[settings_key].append(claim.key)
        self._all_units: dict[ObjectKey, list[ZoneUnit]] = defaultdict(list)
        for unit in state.zone_units.values():
            self._all_units[unit.spec.zone.ref.key].append(unit)
        active_units = select_active(state.zone_units.values())
        for unit in sorted(active_units, key=lambda item: item.spec.part):
            self._units[unit.spec.zone.ref.key].append(unit)
        for withdrawal in state.withdrawals.values():
            self._withdrawals[zone_key_of(withdrawal)].append(withdrawal)
        for waiver in state.waivers.values():
            self._waivers[waiver.meta.namespace].append(waiver)
        self.keys = {*state.zones, *self._claims, *self._units, *self._withdrawals}
        self._units_at: dict[str, dict[tuple[ObjectKey, int], ZoneUnit]] = defaultdict(dict)
        self._directory = ZoneDirectory(
            zones_at=lambda key: (),  # Zones are admitted in order here, so none has to wait for another.
            units_at=lambda key: list(self._units_at[key].values()),
            zone=state.zones.get,
            zone_class=state.zone_classes.get,
            record_set=state.record_sets.get,
            namespace=state.namespaces.get,
        )
        for unit in active_units:
            self._index(unit)
        self._admit_zones()

    def _index(self, unit: ZoneUnit) -> None:
        for key in domain_keys(unit.spec.zone.domain_name):
            self._units_at[key][unit.spec.zone.ref.key, unit.spec.part] = unit

    def _admit_zones(self) -> None:
        """Compose overlapping Zones in the controller's order, so that each sees the ZoneUnits of those before it."""
        zones = self._state.zones.values()
        counts = Counter(key for zone in zones for key in domain_keys(zone.spec.domain_name))
        for zone in sorted(zones, key=lambda zone: (zone.key not in self._units, admission_order(zone))):
            if sum(counts[key] for key in overlap_keys(zone.spec.domain_name)) == 1:
                continue
            existing = {unit.spec.part: unit for unit in self._units.get(zone.key, ())}
            for part, spec in (compose(self.inputs(zone.key)).parts or {}).items():
                unit = existing.get(part)
                self._index(replace(unit, spec=spec) if unit else ApiObject(zone.meta, spec, ZoneUnitStatus()))

    def cache_key(self, key: ObjectKey) -> tuple[object, ...]:
        """Return the inputs that determine a zone's composition."""
        inputs = self.inputs(key)
        return (
            inputs.zone,
            inputs.zone_class,
            inputs.provider,
            inputs.record_sets,
            inputs.units,
            inputs.namespaces,
            inputs.withdrawals.claims,
            inputs.withdrawals.waivers,
            inputs.authority,
        )

    def with_move_obstacles(self, diff: ZoneDiff) -> ZoneDiff:
        state = self._state
        lookups = Lookups(
            zones_at=lambda domain: [zone for zone in state.zones.values() if zone.spec.domain_name == domain],
            units_at=lambda domain: list(self._units_at[domain].values()),
            units_of=lambda key: select_active(self._units.get(key, ())),
            zone=state.zones.get,
            zone_class=state.zone_classes.get,
            provider=state.providers.get,
            record_set=state.record_sets.get,
        )
        found = preview_move(self.inputs(diff.key), diff.parts, self._places, state.zones.values(), lookups)
        return replace(diff, move_obstacles=tuple(found))

    def assumption(self, key: ObjectKey) -> Assumption:
        spec = self._state.zone_classes[key].spec
        provider = self._state.providers.get(ObjectKey("", spec.provider.name))
        served = self._contracts.resolve(provider, spec.provider)
        storage = self._contracts.storage(provider, spec.provider.name)
        if isinstance(served, Contract) and isinstance(storage, Contract):
            plan = plan_conversion(ClaimKind.ZONE_CLASS, {"parameters": spec.parameters}, served, storage)
            if isinstance(plan, ConversionWebhook):
                return Assumption(
                    key, describe_conversion(plan, ["parameters"], served.version.name, storage.version.name)
                )
        return Assumption(key)

    def inputs(self, key: ObjectKey) -> ZoneInputs:
        state = self._state
        zone = state.zones.get(key)
        provider = state.providers.get(ObjectKey("", zone.spec.provider.name)) if zone else None
        claims, units = self._claims.get(key, []), self._units.get(key, [])
        withdrawals = self._withdrawals.get(key, [])
        claimants = {claim.meta.namespace for claim in withdrawals}
        namespaces = {key.namespace, *claimants, *(name for claim in claims for name in possible_tenants(claim))}
        inputs = ZoneInputs(
            key=key,
            zone=zone,
            zone_class=state.zone_classes.get(class_key_of(zone)) if zone else None,
            provider=provider,
            record_sets=tuple(claims),
            units=tuple(units),
            versions=resolve_versions(self._contracts, provider, zone, units),
            namespaces=Namespaces.read(state.namespaces.get, namespaces, guess_endpoint_namespaces(claims, units)),
            authority=self._directory.evaluate(zone),
            include=IncludeInputs(self._directory.included_zone(zone)),
            withdrawals=WithdrawalInputs(
                claims=tuple(withdrawals),
                waivers={name: tuple(self._waivers.get(name, ())) for name in claimants},
                versions=resolve_withdrawal_versions(self._contracts, provider, withdrawals),
            ),
            sources=self._read_sources(zone) if zone else SourceInputs(),
        )
        return self._places.with_standby(inputs, self._all_units.get(key, ()))

    def _read_sources(self, zone: Zone) -> SourceInputs:
        def zones_at(key: str) -> list[Zone]:
            return [each for each in self._state.zones.values() if key in domain_keys(each.spec.domain_name)]

        directory = replace(self._directory, zones_at=zones_at)
        return SourceInputs.read(zone, directory, lambda key: self._by_settings.get(key, ()))


def _is_new_or_changed(zone_class: ZoneClass, before: ZoneClass | None) -> bool:
    return before is None or before.spec != zone_class.spec


def _assume_accepted(zone_class: ZoneClass) -> ZoneClass:
    condition = Condition(
        type=ConditionType.ACCEPTED,
        status=ConditionStatus.TRUE,
        observed_generation=zone_class.meta.generation,
        reason=Reason.ACCEPTED,
    )
    return replace(zone_class, status=ZoneClassStatus(conditions=(condition,)))


def _should_report_zone(plan: ZoneDiff) -> bool:
    has_changes = (
        plan.action is not PlanAction.NONE
        or bool(plan.record_sets or plan.withdrawals)
        or plan.guard_result is not None
        or plan.frozen is not None
    )
    return has_changes or (plan.result or ACCEPTED) is not ACCEPTED


def _plan_zone(before: ZoneInputs, after: ZoneInputs, requested: _RequestedClaims, selected: bool) -> ZoneDiff:
    """Compare two compositions of a zone. Problems that the change does not cause are shown only if it is `selected`."""
    old, new = compose(before), compose(after)
    changes = (*_claim_changes(before.zone, after.zone), *_version_changes(old, new))
    action = PlanAction.CHANGE if changes else PlanAction.NONE
    if before.zone is None and after.zone is not None:
        action = PlanAction.CREATE
    elif new.delete_units and not old.delete_units:
        action = PlanAction.DELETE
    record_sets = list(_plan_record_sets(before, after, old, new))
    known_rejections = _known_rejections(before, after, old, new) - requested.record_sets
    displayed = tuple(item for item in record_sets if _should_report_record_set(item, known_rejections))
    withdrawals = plan_withdrawals(_zone_withdrawals(before, old), _zone_withdrawals(after, new), requested.withdrawals)
    diff = ZoneDiff(
        key=after.key,
        domain_name=_domain_of(after),
        action=action,
        changes=changes,
        result=new.zone_result if selected or new.zone_result != old.zone_result else None,
        record_sets=displayed,
        unchanged=len(record_sets) - len(displayed) + len(after.withdrawals.claims) - len(withdrawals),
        withdrawals=withdrawals,
        parts=new.parts,
    )
    if new.frozen_hold is not None and (selected or new.frozen_hold != old.frozen_hold):
        diff = replace(diff, frozen=new.frozen_hold.blocked_change)
    return _with_guard_result(diff, old, new, requested.record_sets)


def _with_guard_result(
    diff: ZoneDiff, old: Composition, new: Composition, requested: Collection[ObjectKey]
) -> ZoneDiff:
    """Add the Zone's report if the change itself is blocked. An earlier change that is still held does not block it."""
    if new.change_set is None:
        return diff
    earlier = old.change_set.blocked if old.change_set is not None else frozenset()
    if all(change in earlier and change.key not in requested for change in new.change_set.blocked):
        return diff
    confirmation = confirmation_hash(new.change_set.blocked)
    return replace(diff, guard_result=new.change_set.blocked_result, confirmation=confirmation)


def _zone_withdrawals(inputs: ZoneInputs, composition: Composition) -> ZoneWithdrawals:
    return ZoneWithdrawals.from_inputs(inputs, composition.inventory, _composed_items(composition).values())


def _domain_of(inputs: ZoneInputs) -> str:
    if inputs.zone is not None:
        return inputs.zone.spec.domain_name
    return inputs.units[0].spec.zone.domain_name if inputs.units else ""


def _version_changes(old: Composition, new: Composition) -> Iterator[FieldChange]:
    """Yield the change of the ZoneUnit's storage version, if any."""
    if old.parts and new.parts:
        yield from diff_fields(old.parts[0].provider.dump(), new.parts[0].provider.dump(), "zoneUnit.provider")


def _plan_record_sets(
    before: ZoneInputs, after: ZoneInputs, old: Composition, new: Composition
) -> Iterator[RecordSetDiff]:
    old_items, new_items = _composed_items(old), _composed_items(new)
    old_claims = {claim.key: claim for claim in before.record_sets}
    new_claims = {claim.key: claim for claim in after.record_sets}
    for key in sorted(old_items.keys() | new_items.keys() | new_claims.keys()):
        item, claim = new_items.get(key), new_claims.get(key)
        action, changes = _compare(old_items.get(key), item)
        if action is PlanAction.NONE and claim is not None and key in old_claims:
            changes = tuple(_metadata_changes(old_claims[key].meta, claim.meta))
            action = PlanAction.CHANGE if changes else PlanAction.NONE
        existing = item or old_items.get(key)
        kind, owner = (
            (existing.type, existing.name) if existing else (new_claims[key].spec.type, new_claims[key].spec.name)
        )
        yield RecordSetDiff(key, str(kind), owner, action, changes, new.record_results.get(key), _origin_of(claim))


def _origin_of(claim: RecordSet | None) -> str | None:
    if claim is None or (derivation := derivation_of(claim)) is None:
        return None
    return derivation.describe_origin(claim.meta.namespace, claim.meta.annotations)


def _known_rejections(before: ZoneInputs, after: ZoneInputs, old: Composition, new: Composition) -> set[ObjectKey]:
    """Return the RecordSets that the change leaves as unaccepted as they were.

    Suppose that a RecordSet of `blog` waits for `www`, and that `shop` replaces its own RecordSet there. The rejection
    of `blog` then names another RecordSet, but that must not fail the plan of `shop`.
    """
    old_claims = {claim.key: claim for claim in before.record_sets}
    unedited = {claim.key for claim in after.record_sets if claim == old_claims.get(claim.key)}
    known = set()
    for key, result in new.record_results.items():
        previous = old.record_results.get(key)
        if previous is None or result.accepted:
            continue
        if result == previous or (key in unedited and result.status is previous.status):
            known.add(key)
    return known


def _should_report_record_set(record_set: RecordSetDiff, known_rejections: set[ObjectKey]) -> bool:
    if record_set.action is not PlanAction.NONE:
        return True
    result = record_set.result
    return result is not None and not result.accepted and record_set.key not in known_rejections


def _composed_items(composition: Composition) -> dict[ObjectKey, UnitRecordSet]:
    """Return the items that the ZoneUnits will contain once the composition is written."""
    if composition.delete_units:
        return {}
    if composition.parts is None:
        return dict(composition.current.items)
    return {item.key: item for part in composition.parts.values() for item in part.record_sets}


_IDENTITY_FIELDS: Final = frozenset({"recordSetNamespace", "recordSetName", "observedGeneration", "name", "type"})
_HIDDEN_FIELDS: Final = _IDENTITY_FIELDS | {"mayAdopt"}
"""A changed grant is shown on its Zone. It would otherwise look like a change to every record set that it covers."""
_DEFAULTS: Final = {"allowed": True, "deletionRequested": False}


def _compare(old: UnitRecordSet | None, new: UnitRecordSet | None) -> tuple[PlanAction, tuple[FieldChange, ...]]:
    if old is new:
        return PlanAction.NONE, ()
    before, after = _displayed_fields(old), _displayed_fields(new)
    if old is not None and new is not None and old.is_held_deletion and not new.is_held_deletion:
        old = old if new.deletion_requested else None  # Otherwise, a new RecordSet takes the records back.
    if new is None or (new.deletion_requested and (old is None or not old.deletion_requested)):
        return PlanAction.DELETE, tuple(diff_fields(_without_defaults(before), {}))
    if old is None:
        return PlanAction.CREATE, tuple(diff_fields({}, _without_defaults(after)))
    changes = tuple(diff_fields(before, after))
    return (PlanAction.CHANGE if changes else PlanAction.NONE), changes


def _displayed_fields(item: UnitRecordSet | None) -> dict[str, Any]:
    if item is None:
        return {}
    if item.held is not None:
        item = with_declared(item, held=None, released=None)
    return {name: value for name, value in item.dump().items() if name not in _HIDDEN_FIELDS}


def _without_defaults(item: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in item.items() if name not in _DEFAULTS or value != _DEFAULTS[name]}


def _claim_changes(old: Zone | None, new: Zone | None) -> Iterator[FieldChange]:
    if new is None:
        return
    yield from diff_fields(old.spec.declared.dump() if old else {}, new.spec.declared.dump())
    yield from _metadata_changes(old.meta if old else None, new.meta)


def _metadata_changes(old: ObjectMeta | None, new: ObjectMeta) -> Iterator[FieldChange]:
    for name in ("labels", "annotations"):
        before = getattr(old, name) if old is not None else {}
        for change in diff_fields(before, getattr(new, name)):
            if change.field != FROZEN_BY_ANNOTATION:  # The Zone reports these RecordSets, which do not change.
                yield replace(change, field=f"metadata.{name}[{change.field}]")
