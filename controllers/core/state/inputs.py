"""The inputs of one zone's composition, read from the informer caches."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from functools import partial
from operator import attrgetter
from typing import Any, Final

from controllers.api.condition import ConditionResult
from controllers.api.derived import CHILD_DS, DELEGATION, derivation_of, is_for_source, source_of, tenant_of
from controllers.api.endpoint_group import FROZEN_BY_ANNOTATION, SELECTED_BY_ANNOTATION
from controllers.api.group import NAMESPACES, PROVIDERS, RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from controllers.api.meta import NamespacedRef, ProviderRef
from controllers.api.move import Place
from controllers.api.provider import Provider, parse_provider
from controllers.api.record_set import RecordSet, parse_record_set
from controllers.api.record_withdrawal import RecordWithdrawal, RecordWithdrawalWaiver
from controllers.api.source_history import current_settings, is_removal_confirmed, next_history, removal_hash
from controllers.api.zone import BlockedChange, Zone, parse_zone
from controllers.api.zone_class import ChangeGuard, ZoneClass, parse_zone_class
from controllers.api.zone_sources import SourceHistory
from controllers.api.zone_unit import Awaited, UnitRecordSet, ZoneUnit, ZoneUnitParser, items_of
from controllers.core.providercontract.contract import Contract, ContractCache, UnresolvedVersion, provider_not_found
from controllers.core.providercontract.conversion import ConversionKey, ConversionOutcome
from controllers.core.state import active_units
from controllers.core.state.authority import AuthorityResult, ZoneDirectory, domain_keys
from controllers.core.state.withdrawal_informers import WithdrawalInformers
from kube.client import Client
from kube.informer import Informer
from kube.objects import ObjectKey, ObjectMeta
from zonemodel.records import RecordType

ZONE_INDEX: Final = active_units.ZONE_INDEX
DOMAIN_INDEX: Final = "core/domain"
CLASS_INDEX: Final = "zone_class"
PROVIDER_INDEX: Final = "provider"
CHILD_INDEX: Final = "core/child"
SETTINGS_INDEX: Final = "core/source-settings"
"""Index of generated RecordSets by their Zone and the name and value of an annotation that refers to its settings."""

Resolution = Contract | UnresolvedVersion
SettingsKey = tuple[ObjectKey, str, str]


@dataclass(frozen=True, slots=True)
class ResolvedVersions:
    """The compiled Provider versions that a zone uses.

    `served` is the version in the Zone's `spec.provider`. `previous` contains earlier storage versions that
    ZoneUnit parts still use.
    """

    served: Resolution
    storage: Resolution
    previous: Mapping[str, Resolution] = field(default_factory=dict)

    @property
    def are_resolved(self) -> bool:
        return isinstance(self.served, Contract) and isinstance(self.storage, Contract)


@dataclass(frozen=True, slots=True)
class ReplacementZone:
    """The Zone that will serve a domain once the current one is deleted.

    Attributes:
        stored: The record types of the replacement's items, by name.
        declared: The record types of the replacement's RecordSets, which may not be admitted yet. None if the
            replacement cannot take over, for example because it does not exist.
        is_parent: Whether the replacement encloses the domain. Names are still relative to the current Zone: when
            example.com replaces shop.example.com, the parent's `api.shop` is listed as `api`.
    """

    key: ObjectKey
    stored: Mapping[str, set[RecordType]]
    declared: Mapping[str, set[RecordType]] | None
    is_parent: bool = False


@dataclass(frozen=True, slots=True)
class Namespaces:
    """The namespaces of a Zone and its claims.

    Attributes:
        labels: The labels by namespace. A namespace that is not in the cache has no entry.
        terminating: The namespaces that are being deleted.
        endpoint: The namespaces whose RecordSets are generated for other tenants. A label on each such RecordSet
            names the tenant.
    """

    labels: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    terminating: frozenset[str] = frozenset()
    endpoint: frozenset[str] = frozenset()

    @classmethod
    def read(
        cls,
        find: Callable[[ObjectKey], ObjectMeta | None],
        names: Iterable[str],
        endpoint: frozenset[str] = frozenset(),
    ) -> Namespaces:
        metas = {name: meta for name in names if (meta := find(ObjectKey("", name))) is not None}
        labels = {name: meta.labels for name, meta in metas.items()}
        terminating = frozenset(name for name, meta in metas.items() if meta.deleting)
        return cls(labels, terminating, endpoint)


@dataclass(frozen=True, slots=True)
class GuardInputs:
    """The inputs of the change guard and deletion protection.

    Attributes:
        open_batches: The seconds for which the guard still collects changes, by namespace.
        is_crd_terminating: Whether RecordSets are being deleted because their CRD is.
    """

    open_batches: Mapping[str, float] = field(default_factory=dict)
    is_crd_terminating: bool = False


@dataclass(frozen=True, slots=True)
class ReplacementInputs:
    """The inputs of the rules that keep deleted records until something replaces them.

    Attributes:
        cutoff: An RFC 3339 time. A wait with a time limit is over if it began earlier, or if this is None.
        zone: The Zone that takes over this Zone's names.
    """

    cutoff: str | None = None
    zone: ReplacementZone | None = None


@dataclass(frozen=True, slots=True)
class IncludeInputs:
    """The inputs of a Zone with `spec.include`.

    Attributes:
        zone: The included Zone, whose grants and evictions also apply to the copies of its records.
        find_items: Returns the included Zone's live items at some names. A preview has None, because it shows the
            result and not the waits.
    """

    zone: Zone | None = None
    find_items: Callable[[Set[str]], list[UnitRecordSet]] | None = field(default=None, compare=False)


@dataclass(frozen=True, slots=True)
class WithdrawalInputs:
    """A zone's RecordWithdrawals, their waivers by namespace, and their Provider versions by name."""

    claims: tuple[RecordWithdrawal, ...] = ()
    waivers: Mapping[str, tuple[RecordWithdrawalWaiver, ...]] = field(default_factory=dict)
    versions: Mapping[str, Resolution] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class DelegationInputs:
    """What a child zone needs to know about its parents.

    Attributes:
        awaits: What a new hosted child waits for before it answers in place of the parent.
        blocked_takeover: The parent's names that the child would hide, whose loss needs confirmation.
        lasting: Why the child's deletion needs confirmation, if a delegation would outlast the child.
    """

    awaits: Awaited | None = None
    blocked_takeover: BlockedChange | None = None
    lasting: str = ""


@dataclass(frozen=True, slots=True)
class SourceInputs:
    """What edits of a Zone's source settings have left behind.

    Attributes:
        history: The Zone's next `status.sourceHistory`.
        frozen: The RecordSets that the current settings leave out, unless their deletion is confirmed.
        confirmation: The hash that confirms their deletion.
        views: The domain's other Zones, if the settings depend on them.
        children: The child Zones in other views.
    """

    history: SourceHistory | None = None
    frozen: Sequence[ObjectKey] = ()
    confirmation: str = ""
    views: Sequence[Zone] = ()
    children: Sequence[Zone] = ()

    @classmethod
    def read(
        cls, zone: Zone, directory: ZoneDirectory, find: Callable[[SettingsKey], Sequence[ObjectKey]]
    ) -> SourceInputs:
        """`find` returns the RecordSets that have a key of SETTINGS_INDEX."""
        has_selectors = zone.spec.sources is not None and zone.spec.sources.has_selectors
        same_domain = () if has_selectors else directory.zones_at(zone.spec.domain_name)
        views = [each for each in same_domain if each.key != zone.key and not directory.is_denied(each)]
        children = directory.children_in_other_views(zone)
        current = current_settings(zone, views, children)
        history = next_history(zone, current, lambda digest: bool(find((zone.key, SELECTED_BY_ANNOTATION, digest))))
        frozen = find((zone.key, FROZEN_BY_ANNOTATION, current.digest))
        if not frozen or is_removal_confirmed(zone, current):
            return cls(history)
        return cls(history, frozen, removal_hash(zone, current), views, children)


@dataclass(frozen=True, slots=True)
class MoveInputs:
    """The number of the place that the ZoneUnits have or will have, and the other place of a Zone that is moving."""

    place: int = 0
    standby: ZoneInputs | None = None


@dataclass(frozen=True, slots=True)
class ZoneInputs:
    """A snapshot of one zone and the objects that it depends on.

    Attributes:
        record_sets: The zone's RecordSets, except those that the CompositionCache lists as converged.
        units: The zone's ZoneUnits, sorted by part number.
        references_result: The result of `validate_references`, if it is known. Several steps need that result, and
            computing it reads every part.
    """

    key: ObjectKey
    zone: Zone | None
    zone_class: ZoneClass | None
    provider: Provider | None
    record_sets: tuple[RecordSet, ...]
    units: tuple[ZoneUnit, ...]
    versions: ResolvedVersions
    namespaces: Namespaces = field(default_factory=Namespaces)
    conversion_results: Mapping[ConversionKey, ConversionOutcome] = field(default_factory=dict)
    authority: AuthorityResult = field(default_factory=AuthorityResult)
    references_result: ConditionResult | None = None

    # Each optional feature has one value. The default describes a zone that does not use the feature.
    guard: GuardInputs = field(default_factory=GuardInputs)
    replacement: ReplacementInputs = field(default_factory=ReplacementInputs)
    include: IncludeInputs = field(default_factory=IncludeInputs)
    withdrawals: WithdrawalInputs = field(default_factory=WithdrawalInputs)
    delegation: DelegationInputs = field(default_factory=DelegationInputs)
    sources: SourceInputs = field(default_factory=SourceInputs)
    move: MoveInputs = field(default_factory=MoveInputs)

    def with_endpoint_namespaces(self, names: frozenset[str]) -> ZoneInputs:
        return replace(self, namespaces=replace(self.namespaces, endpoint=names))

    def labels_of(self, namespace: str) -> Mapping[str, str] | None:
        """Return a namespace's labels, or None if the namespace is not in the cache."""
        return self.namespaces.labels.get(namespace)

    def tenant_of(self, claim: RecordSet) -> str:
        """Return the namespace whose record a RecordSet is."""
        return tenant_of(claim, self.namespaces.endpoint)

    def granting_zones(self, item: UnitRecordSet) -> list[Zone]:
        """Return the Zones whose grants count for an item.

        Suppose that the Zone `internal` includes `public`, which grants `www` to `shop`. That grant also counts for the
        copy of `www` in `internal`, but not for a RecordSet that `shop` writes for `internal` directly.
        """
        is_local = item.record_set_namespace == self.key.namespace
        zones = (self.zone, self.include.zone if is_local else None)
        return [zone for zone in zones if zone is not None]

    @property
    def answering_standby(self) -> tuple[ZoneUnit, ...]:
        """The ZoneUnits of the other place, while resolvers may be sent there."""
        move = self.zone.status.move if self.zone is not None else None
        if self.move.standby is None or move is None or not move.uses_both_places:
            return ()
        return self.move.standby.units

    @property
    def change_guard(self) -> ChangeGuard | None:
        """The guard of the ZoneClass, unless the Zone or its namespace is being deleted."""
        if self.zone is None or self.zone_class is None:
            return None
        if self.zone.deleting or self.key.namespace in self.namespaces.terminating:
            return None
        return self.zone_class.spec.change_guard

    @property
    def has_deletion_protection(self) -> bool:
        """Whether the zone is protected.

        Deleting a namespace can remove the ZoneClass before the Zone, so the ZoneUnit has a copy of the setting.
        """
        if self.zone_class is not None:
            return bool(self.zone_class.spec.deletion_protection)
        return any(unit.spec.zone.deletion_protection for unit in self.units)

    @property
    def has_atomic_replacement(self) -> bool:
        """Whether the provider swaps a terminating item for its replacement in one step."""
        storage = self.versions.storage
        return isinstance(storage, Contract) and bool(storage.version.zone_unit.atomic_replacement)

    @property
    def supports_parts(self) -> bool:
        """Whether the provider combines several ZoneUnits into one zone."""
        storage = self.versions.storage
        return isinstance(storage, Contract) and bool(storage.version.zone_unit.parts)

    @property
    def can_keep_records(self) -> bool:
        """Whether the provider honors `spec.zone.keepRecords` of a ZoneUnit."""
        storage = self.versions.storage
        return isinstance(storage, Contract) and bool(storage.version.zone_unit.keep_records)

    @property
    def has_unsupported_parts(self) -> bool:
        """Whether the zone was split under an earlier declaration, although the provider needs one ZoneUnit."""
        return not self.supports_parts and any(unit.spec.part for unit in self.units)


@dataclass(slots=True)
class CoreInformers:
    """The informers that the core controller reads. The manager creates and runs them.

    `zone_units` has the active place of each Zone. Only providers and moves need `all_units`.
    """

    providers: Informer[Provider]
    zone_classes: Informer[ZoneClass]
    zones: Informer[Zone]
    record_sets: Informer[RecordSet]
    all_units: Informer[ZoneUnit]
    namespaces: Informer[ObjectMeta]
    withdrawals: WithdrawalInformers | None = None
    zone_units: active_units.ActiveUnits = field(init=False)

    def __post_init__(self) -> None:
        self.zone_units = active_units.ActiveUnits(self.all_units)

    @classmethod
    def from_client(cls, client: Client, withdrawals: WithdrawalInformers | None = None) -> CoreInformers:
        """Create the informers and their indexes."""
        units = ZoneUnitParser()
        core = cls(
            providers=Informer(client, PROVIDERS, parse_provider),
            zone_classes=Informer(client, ZONE_CLASSES, parse_zone_class),
            zones=Informer(client, ZONES, parse_zone),
            record_sets=Informer(client, RECORD_SETS, parse_record_set),
            all_units=Informer(client, ZONE_UNITS, units),
            namespaces=Informer(client, NAMESPACES, ObjectMeta.parse),
            withdrawals=withdrawals,
        )
        core.register_indexes()
        core.all_units.subscribe(lambda change: units.forget(change.key) if change.new is None else None)
        return core

    def __iter__(self) -> Iterator[Informer[Any]]:
        yield from (self.providers, self.zone_classes, self.zones, self.record_sets, self.all_units, self.namespaces)
        if self.withdrawals is not None:
            yield from (self.withdrawals.claims, self.withdrawals.waivers)

    @property
    def directory(self) -> ZoneDirectory:
        """A live view of the caches for the authority rule."""
        return ZoneDirectory(
            zones_at=partial(self.zones.by_index, DOMAIN_INDEX),
            units_at=partial(self.zone_units.by_index, DOMAIN_INDEX),
            zone=self.zones.get,
            zone_class=self.zone_classes.get,
            record_set=self.record_sets.get,
            namespace=self.namespaces.get,
        )

    def register_indexes(self) -> None:
        """Add the lookup indexes. Call this before starting the informers."""
        self.record_sets.add_index(ZONE_INDEX, lambda claim: (zone_key_of(claim),))
        self.record_sets.add_index(CHILD_INDEX, child_keys_of)
        self.record_sets.add_index(SETTINGS_INDEX, settings_keys_of)
        self.zone_units.add_index(DOMAIN_INDEX, lambda unit: domain_keys(unit.spec.zone.domain_name))
        self.zones.add_index(DOMAIN_INDEX, lambda zone: domain_keys(zone.spec.domain_name))
        self.zones.add_index(CLASS_INDEX, lambda zone: [class_key_at(zone, each) for each in zone.spec.places])
        self.zones.add_index(PROVIDER_INDEX, lambda zone: [each.provider.name for each in zone.spec.places])
        if self.withdrawals is not None:
            self.withdrawals.register_indexes()


def zone_key_of(claim: RecordSet) -> ObjectKey:
    """Return the key of the Zone that a RecordSet references."""
    return claim.spec.zone_ref.resolve_key(claim.meta.namespace)


def child_keys_of(claim: RecordSet) -> tuple[ObjectKey, ...]:
    """Return the child Zone of a generated NS, glue or DS RecordSet."""
    derivation = derivation_of(claim) if claim.meta.labels else None
    if derivation is not DELEGATION and derivation is not CHILD_DS:
        return ()
    source = source_of(claim)
    return (ObjectKey(claim.meta.namespace, source),) if source else ()


def settings_keys_of(claim: RecordSet) -> list[SettingsKey]:
    """Return a RecordSet's keys in SETTINGS_INDEX."""
    if claim.deleting or not is_for_source(claim):
        return []
    annotations = claim.meta.annotations
    names = (each for each in (SELECTED_BY_ANNOTATION, FROZEN_BY_ANNOTATION) if each in annotations)
    return [(zone_key_of(claim), name, annotations[name]) for name in names]


def read_sources(informers: CoreInformers, zone: Zone | None) -> SourceInputs:
    if zone is None:
        return SourceInputs()
    return SourceInputs.read(zone, informers.directory, partial(informers.record_sets.keys_by_index, SETTINGS_INDEX))


def class_key_of(zone: Zone) -> ObjectKey:
    """Return the key of the ZoneClass that a Zone references."""
    return zone.spec.zone_class_ref.resolve_key(zone.meta.namespace)


def class_key_at(zone: Zone, place: Place) -> ObjectKey:
    """Return the key of the ZoneClass at one of a Zone's places."""
    return place.zone_class_ref.resolve_key(zone.meta.namespace)


def contracts_of(inputs: ZoneInputs) -> tuple[Contract, Contract]:
    """Return the (served, storage) contracts of an accepted Zone."""
    served, storage = inputs.versions.served, inputs.versions.storage
    assert isinstance(served, Contract), "validate_references must pass first"
    assert isinstance(storage, Contract), "validate_references must pass first"
    return served, storage


def gather(informers: CoreInformers, contracts: ContractCache, key: ObjectKey, claimants: Iterable[str]) -> ZoneInputs:
    """Read one zone's inputs, except its RecordSets, from the informer caches. `claimants` are their namespaces."""
    zone = informers.zones.get(key)
    units = sorted(informers.zone_units.by_index(ZONE_INDEX, key), key=attrgetter("spec.part"))
    provider = informers.providers.get(ObjectKey("", zone.spec.provider.name)) if zone else None
    withdrawal_informers = informers.withdrawals
    withdrawals = withdrawal_informers.for_zone(key) if withdrawal_informers is not None else ()
    claimants = set(claimants) | {claim.meta.namespace for claim in withdrawals}
    waivers = withdrawal_informers.waivers_for(withdrawals) if withdrawal_informers is not None else {}
    inputs = ZoneInputs(
        key=key,
        zone=zone,
        zone_class=informers.zone_classes.get(class_key_of(zone)) if zone else None,
        provider=provider,
        record_sets=(),
        units=tuple(units),
        versions=resolve_versions(contracts, provider, zone, units),
        namespaces=Namespaces.read(informers.namespaces.get, {key.namespace, *claimants}),
        authority=informers.directory.evaluate(zone),
        include=IncludeInputs(informers.directory.included_zone(zone)),
        withdrawals=WithdrawalInputs(
            withdrawals, waivers, resolve_withdrawal_versions(contracts, provider, withdrawals)
        ),
    )
    places = PlaceReader(informers.zone_classes.get, informers.providers.get, contracts)
    return places.with_standby(inputs, informers.all_units.by_index(ZONE_INDEX, key))


@dataclass(frozen=True, slots=True)
class PlaceReader:
    """A reader of a zone's inputs at other places than the active one."""

    zone_class: Callable[[ObjectKey], ZoneClass | None]
    provider: Callable[[ObjectKey], Provider | None]
    contracts: ContractCache

    def with_standby(self, inputs: ZoneInputs, all_units: Sequence[ZoneUnit]) -> ZoneInputs:
        """Set `move`, given the Zone's ZoneUnits at all places."""
        unused = max(map(place_of, all_units), default=-1) + 1
        active = place_of(inputs.units[0]) if inputs.units else unused
        if active:
            inputs = replace(inputs, move=MoveInputs(active))
        if inputs.zone is None or len(all_units) == len(inputs.units):
            return inputs
        # Only a restore can leave more than two places. They are retired one after the other.
        number = min(each for each in map(place_of, all_units) if each != active)
        units = sorted((unit for unit in all_units if place_of(unit) == number), key=attrgetter("spec.part"))
        standby = self.at(inputs, _find_place(inputs.zone, units[0]), units)
        return replace(inputs, move=MoveInputs(active, standby))

    def at(self, inputs: ZoneInputs, place: Place, units: Sequence[ZoneUnit] = ()) -> ZoneInputs:
        """Return the inputs that the Zone would have at a place, whose ZoneUnits are `units`."""
        assert inputs.zone is not None, "only a Zone has places"
        zone = replace(inputs.zone, spec=inputs.zone.spec.at(place))
        provider = self.provider(ObjectKey("", place.provider.name))
        return replace(
            inputs,
            zone=zone,
            zone_class=self.zone_class(class_key_of(zone)),
            provider=provider,
            versions=resolve_versions(self.contracts, provider, zone, units),
            units=tuple(units),
            move=MoveInputs(place_of(units[0]) if units else inputs.move.place + 1),
            references_result=None,
        )


def place_of(unit: ZoneUnit) -> int:
    return unit.spec.zone.place or 0


def is_at(unit: ZoneUnit, zone: Zone, place: Place) -> bool:
    """Return whether a ZoneUnit has the class and provider of one of a Zone's places."""
    has_class = unit.spec.zone.zone_class_ref.key == class_key_at(zone, place)
    return has_class and unit.spec.provider.name == place.provider.name


def _find_place(zone: Zone, unit: ZoneUnit) -> Place:
    """Return the place of a ZoneUnit as the Zone declares it, or as it was before its entry was removed."""
    for place in reversed(zone.spec.places):
        if is_at(unit, zone, place):
            return place
    stored = unit.spec.zone
    zone_class = NamespacedRef(**stored.zone_class_ref.dump())
    return Place(zone_class_ref=zone_class, provider=unit.spec.provider, adoption=stored.adoption)


def find_included(informers: CoreInformers, included_zone: Zone | None, names: Set[str]) -> list[UnitRecordSet]:
    """Return the live items at `names` that a Zone copies from the one that it includes."""
    if included_zone is None or included_zone.deleting:
        return []
    originals = []
    for item in items_of(informers.zone_units.by_index(ZONE_INDEX, included_zone.key)):
        if item.name not in names or item.deletion_requested:
            continue
        claim = informers.record_sets.get(item.key)
        if claim is not None and derivation_of(claim) is None:
            originals.append(item)
    return originals


def resolve_versions(
    contracts: ContractCache, provider: Provider | None, zone: Zone | None, units: Iterable[ZoneUnit]
) -> ResolvedVersions:
    """Resolve the Provider versions that a zone uses. All are unresolved if the Zone does not exist."""
    if zone is None:
        return ResolvedVersions(served=(unresolved := provider_not_found("")), storage=unresolved)
    ref = zone.spec.provider
    storage = contracts.storage(provider, ref.name)
    previous: dict[str, Resolution] = {}
    if isinstance(storage, Contract):
        written = {unit.spec.provider.version for unit in units} - {storage.version.name}
        previous = {name: contracts.find(provider, ProviderRef(name=ref.name, version=name)) for name in written}
    return ResolvedVersions(contracts.resolve(provider, ref), storage, previous)


def resolve_withdrawal_versions(
    contracts: ContractCache, provider: Provider | None, withdrawals: Iterable[RecordWithdrawal]
) -> dict[str, Resolution]:
    """Resolve the versions that withdrawals reference. The acceptance rules check the Provider name separately."""
    result: dict[str, Resolution] = {}
    for claim in withdrawals:
        ref = claim.spec.provider
        is_elsewhere = provider is not None and ref.name != provider.meta.name
        if ref.version not in result and not is_elsewhere:
            result[ref.version] = contracts.resolve(provider, ref)
    return result


def place_revision(place: ZoneInputs | None) -> tuple[object, ...]:
    """Return what decides whether the other place of a moving zone can publish a record."""
    if place is None:
        return ()
    zone_class = place.zone_class.spec if place.zone_class is not None else None
    is_retired = bool(place.units) and place.units[0].deleting
    return place.move.place, zone_class, place.versions.served, place.versions.storage, is_retired
