"""The inputs of one zone's composition, read from the informer caches."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from functools import partial
from operator import attrgetter
from typing import Any, Final

from controllers.api.condition import ConditionResult
from controllers.api.derived import CHILD_DS, DELEGATION, derivation_of, is_for_source, source_of, tenant_of
from controllers.api.endpoint_group import FROZEN_BY_ANNOTATION, SELECTED_BY_ANNOTATION
from controllers.api.group import NAMESPACES, PROVIDERS, RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from controllers.api.meta import ApiObject, NamespacedRef, ProviderRef
from controllers.api.move import Place
from controllers.api.provider import Provider, parse_provider
from controllers.api.record_set import RecordSet, parse_record_set, parse_record_set_update
from controllers.api.record_withdrawal import RecordWithdrawal, RecordWithdrawalWaiver
from controllers.api.source_history import current_settings, is_removal_confirmed, next_history, removal_hash
from controllers.api.wildcards import Clearance
from controllers.api.zone import BlockedChange, Zone, parse_zone
from controllers.api.zone_class import ChangeGuard, ZoneClass, parse_zone_class
from controllers.api.zone_sources import SourceHistory
from controllers.api.zone_unit import (
    Awaited,
    UnitRecordSet,
    ZoneUnit,
    items_of,
    parse_zone_unit,
    parse_zone_unit_update,
)
from controllers.core.providercontract.contract import Contract, ContractCache, UnresolvedVersion, provider_not_found
from controllers.core.providercontract.conversion import ConversionKey, ConversionOutcome
from controllers.core.state import active_units
from controllers.core.state.authority import AuthorityResult, ZoneDirectory, domain_keys
from controllers.core.state.withdrawal_informers import WithdrawalInformers
from lib.kube.client import Client
from lib.kube.informer import Informer, UpdateDecoder
from lib.kube.objects import ObjectKey, ObjectMeta
from lib.zonemodel.records import RecordType

ZONE_INDEX: Final = active_units.ZONE_INDEX
DOMAIN_INDEX: Final = "core/domain"
CLASS_INDEX: Final = "zone_class"
PROVIDER_INDEX: Final = "provider"
CHILD_INDEX: Final = "core/child"
CUT_INDEX: Final = "core/cut"
"""Index of NS RecordSets by the key of their Zone and their relative name."""
SETTINGS_INDEX: Final = "core/source-settings"
"""An index of the RecordSets of sources, by the source settings that selected or froze them.

A key consists of the Zone, the name of the RecordSet's annotation, and the digest of the settings in that annotation.
"""

type Resolution = Contract | UnresolvedVersion
type SettingsKey = tuple[ObjectKey, str, str]


@dataclass(frozen=True, slots=True)
class ResolvedVersions:
    """The compiled Provider versions that a zone uses.

    Attributes:
        served: The version that the Zone names in `spec.provider`.
        storage: The Provider's current storage version, in which ZoneUnits store payloads.
        previous: Earlier storage versions that some of the zone's ZoneUnits are still written in, by name.
    """

    served: Resolution
    storage: Resolution
    previous: Mapping[str, Resolution] = field(default_factory=dict)

    @property
    def are_resolved(self) -> bool:
        return isinstance(self.served, Contract) and isinstance(self.storage, Contract)


@dataclass(frozen=True, slots=True)
class ReplacementZone:
    """The Zone that will serve the current Zone's names once the current Zone is deleted, for example after a rename.

    Attributes:
        stored: The record types of the items in the replacement's ZoneUnits, by record name.
        declared: The record types of the replacement's RecordSets, which may not be admitted yet, by record name. None
            if the replacement cannot take over, for example because it does not exist.
        is_parent: Whether the replacement is a parent of the current Zone. Names are still relative to the current
            Zone: when example.com replaces shop.example.com, the parent's `api.shop` is listed as `api`.
    """

    key: ObjectKey
    stored: Mapping[str, set[RecordType]]
    declared: Mapping[str, set[RecordType]] | None
    is_parent: bool = False


@dataclass(frozen=True, slots=True)
class Namespaces:
    """The labels and state of the namespaces that a Zone, its RecordSets and its RecordWithdrawals are in.

    Attributes:
        labels: The labels by namespace. A namespace that is not in the cache has no entry.
        terminating: The namespaces that are being deleted.
        endpoint: The namespaces in which the endpoint controller generates RecordSets for the sources of other
            namespaces. A label on each such RecordSet names the tenant.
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
        open_batches: For each tenant, the seconds for which the guard still delays that tenant's changes, so that
            changes made in quick succession are counted together.
        is_crd_terminating: Whether the RecordSet CRD is being deleted, which makes Kubernetes delete every RecordSet.
    """

    open_batches: Mapping[str, float] = field(default_factory=dict)
    is_crd_terminating: bool = False


@dataclass(frozen=True, slots=True)
class ReplacementInputs:
    """The inputs of the rules that keep a deleted RecordSet's records published until other records replace them.

    Attributes:
        cutoff: The current time minus the grace period, in RFC 3339 format. Some rules wait for a replacement only
            during that period, and stop if the wait began before `cutoff`. With None, these rules do not wait.
        zone: The Zone that takes over this Zone's names.
    """

    cutoff: str | None = None
    zone: ReplacementZone | None = None


@dataclass(frozen=True, slots=True)
class IncludeInputs:
    """The inputs of a Zone that copies the records of another Zone through `spec.include`.

    Attributes:
        zone: The included Zone. The grants and evictions of that Zone also apply to the copies of its records.
        find_items: Returns the included Zone's items at the given names, except terminating and derived items. A
            preview sets None, because a preview shows the final result and not the holds on the way there.
    """

    zone: Zone | None = None
    find_items: Callable[[Set[str]], list[UnitRecordSet]] | None = field(default=None, compare=False)


@dataclass(frozen=True, slots=True)
class WithdrawalInputs:
    """The inputs for a zone's RecordWithdrawals.

    Attributes:
        claims: The RecordWithdrawals that reference the Zone.
        waivers: The waivers in the namespaces of these RecordWithdrawals, by namespace.
        versions: The Provider versions that these RecordWithdrawals name, by version name.
    """

    claims: tuple[RecordWithdrawal, ...] = ()
    waivers: Mapping[str, tuple[RecordWithdrawalWaiver, ...]] = field(default_factory=dict)
    versions: Mapping[str, Resolution] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class DelegationInputs:
    """The results of the rules that compare a child zone with its parent zones.

    Attributes:
        awaits: Why a new hosted child must not be served yet: the child lacks names that the parent has, or a signed
            parent lacks the delegation. None if the child may be served.
        blocked_takeover: Set if the child would hide names of the parent, and a user must confirm the loss.
        lasting: A message if deleting the child needs confirmation, because the parent's NS records would stay.
    """

    awaits: Awaited | None = None
    blocked_takeover: BlockedChange | None = None
    lasting: str = ""


@dataclass(frozen=True, slots=True)
class SourceInputs:
    """The inputs of the rule that freezes the records of sources which an edit of the Zone's settings leaves out.

    Suppose that a Zone's `spec.sources` is edited, and no longer selects the Ingress for `www`. The RecordSet for `www`
    then stays published until a user confirms its deletion. If no RecordSet is frozen, only `history` is set.

    Attributes:
        history: The value to write to the Zone's `status.sourceHistory`.
        frozen: The RecordSets that the current settings leave out. Empty once a user has confirmed their deletion.
        confirmation: The hash with which a user confirms the deletion of the `frozen` RecordSets.
        views: The other Zones for the same domain, if this Zone has no selectors. Such a Zone leaves out the sources
            that the other Zones select.
        children: The child Zones in other views, which take the hostnames in their domains away from this Zone.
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
        """Read a Zone's frozen RecordSets and its history of source settings.

        `find` takes a key of SETTINGS_INDEX, and returns the keys of the matching RecordSets.
        """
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
    """The inputs for moving a zone to another ZoneClass.

    Attributes:
        place: The place number of the zone's ZoneUnits, or the number that they will get if none exist yet.
        standby: The zone's inputs at the standby place, while the zone has ZoneUnits at two places.
    """

    place: int = 0
    standby: ZoneInputs | None = None


@dataclass(frozen=True, slots=True)
class ZoneInputs:
    """Everything that the composition of one zone reads: the Zone, and the objects that the Zone depends on.

    Attributes:
        record_sets: The zone's RecordSets, except the RecordSets that the CompositionCache lists as converged, which
            need no more work.
        units: The zone's ZoneUnits, sorted by part number.
        references_result: The saved result of `validate_references`, or None if that has not run yet. Several steps
            need the result, and computing it reads every part.
        cleared: The stand-ins and automatic records that need not wait for each other any more. With None, as in a
            preview, none of them waits.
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

    # Each field below has the inputs of one optional feature. The default is right for a zone without that feature.
    guard: GuardInputs = field(default_factory=GuardInputs)
    replacement: ReplacementInputs = field(default_factory=ReplacementInputs)
    include: IncludeInputs = field(default_factory=IncludeInputs)
    withdrawals: WithdrawalInputs = field(default_factory=WithdrawalInputs)
    delegation: DelegationInputs = field(default_factory=DelegationInputs)
    sources: SourceInputs = field(default_factory=SourceInputs)
    move: MoveInputs = field(default_factory=MoveInputs)
    cleared: Set[Clearance] | None = None

    def with_endpoint_namespaces(self, names: frozenset[str]) -> ZoneInputs:
        return replace(self, namespaces=replace(self.namespaces, endpoint=names))

    def labels_of(self, namespace: str) -> Mapping[str, str] | None:
        """Return a namespace's labels, or None if the namespace is not in the cache."""
        return self.namespaces.labels.get(namespace)

    def tenant_of(self, claim: RecordSet) -> str:
        """Return the namespace that a RecordSet's records belong to.

        For a generated RecordSet, that can differ from the namespace that the RecordSet is stored in.
        """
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
        """The ZoneUnits of a moving zone's standby place, but only while resolvers may query that place."""
        move = self.zone.status.move if self.zone is not None else None
        if self.move.standby is None or move is None or not move.uses_both_places:
            return ()
        return self.move.standby.units

    @property
    def change_guard(self) -> ChangeGuard | None:
        """The change guard settings of the ZoneClass, or None if no guard applies.

        The guard does not apply while the Zone or the Zone's namespace is being deleted.
        """
        if self.zone is None or self.zone_class is None:
            return None
        if self.zone.deleting or self.key.namespace in self.namespaces.terminating:
            return None
        return self.zone_class.spec.change_guard

    @property
    def has_deletion_protection(self) -> bool:
        """Whether the zone's ZoneClass sets `deletionProtection`.

        Deleting a namespace can remove the ZoneClass before the Zone. If the ZoneClass is missing, the copy of the
        setting in the ZoneUnits decides.
        """
        if self.zone_class is not None:
            return bool(self.zone_class.spec.deletion_protection)
        return any(unit.spec.zone.deletion_protection for unit in self.units)

    @property
    def has_atomic_replacement(self) -> bool:
        """Whether the provider can delete old records and publish their replacement, such as a CNAME, in one step."""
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
        """Whether the zone is stored in several parts, although the Provider no longer declares support for parts."""
        return not self.supports_parts and any(unit.spec.part for unit in self.units)


@dataclass(slots=True)
class CoreInformers:
    """The informers that the core controller reads. The manager creates and runs them.

    `zone_units` has only the ZoneUnits of each Zone's active place. `all_units` also has the standby ZoneUnits of
    moving zones, for code that must see both places, such as the provider controllers and the move controller.

    An index of RecordSets or ZoneUnits must not read the status, because a change of the status keeps the index values.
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
        record_set_updates = UpdateDecoder(parse_record_set_update, ApiObject.differs_only_in_status)
        unit_updates = UpdateDecoder(parse_zone_unit_update, ApiObject.differs_only_in_status)
        core = cls(
            providers=Informer(client, PROVIDERS, parse_provider),
            zone_classes=Informer(client, ZONE_CLASSES, parse_zone_class),
            zones=Informer(client, ZONES, parse_zone),
            record_sets=Informer(client, RECORD_SETS, parse_record_set, updates=record_set_updates),
            all_units=Informer(client, ZONE_UNITS, parse_zone_unit, updates=unit_updates),
            namespaces=Informer(client, NAMESPACES, ObjectMeta.parse),
            withdrawals=withdrawals,
        )
        core.register_indexes()
        return core

    def __iter__(self) -> Iterator[Informer[Any]]:
        yield from (self.providers, self.zone_classes, self.zones, self.record_sets, self.all_units, self.namespaces)
        if self.withdrawals is not None:
            yield from (self.withdrawals.claims, self.withdrawals.waivers)

    @property
    def directory(self) -> ZoneDirectory:
        """The lookups for deciding whether a Zone may use its domain. They read the current caches on each call."""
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
        self.record_sets.add_index(CUT_INDEX, _cut_keys_of)
        self.record_sets.add_index(SETTINGS_INDEX, settings_keys_of)
        self.zone_units.add_index(DOMAIN_INDEX, lambda unit: domain_keys(unit.spec.zone.domain_name))
        self.zones.add_index(DOMAIN_INDEX, lambda zone: domain_keys(zone.spec.domain_name))
        self.zones.add_index(CLASS_INDEX, lambda zone: [class_key_at(zone, each) for each in zone.spec.places])
        self.zones.add_index(PROVIDER_INDEX, lambda zone: [each.provider.name for each in zone.spec.places])
        if self.withdrawals is not None:
            self.withdrawals.register_indexes()


def zone_key_of(claim: RecordSet | RecordWithdrawal) -> ObjectKey:
    """Return the key of the Zone that a RecordSet or a RecordWithdrawal references."""
    return claim.spec.zone_ref.resolve_key(claim.meta.namespace)


def _cut_keys_of(claim: RecordSet) -> list[tuple[ObjectKey, str]]:
    return [(zone_key_of(claim), claim.spec.name)] if claim.spec.type is RecordType.NS else []


def child_keys_of(claim: RecordSet) -> tuple[ObjectKey, ...]:
    """Return the key of the child Zone that an NS, glue or DS RecordSet was generated for.

    Other RecordSets have none.
    """
    derivation = derivation_of(claim) if claim.meta.labels else None
    if derivation is not DELEGATION and derivation is not CHILD_DS:
        return ()
    source = source_of(claim)
    return (ObjectKey(claim.meta.namespace, source),) if source else ()


def settings_keys_of(claim: RecordSet) -> list[SettingsKey]:
    """Return the index keys that find a source's RecordSet by the Zone settings that selected or froze the RecordSet.

    Terminating and hand-written RecordSets are not indexed.
    """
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
    """Return the compiled Provider version that an accepted Zone names, and the compiled storage version."""
    served, storage = inputs.versions.served, inputs.versions.storage
    assert isinstance(served, Contract), "validate_references must pass first"
    assert isinstance(storage, Contract), "validate_references must pass first"
    return served, storage


def gather(informers: CoreInformers, contracts: ContractCache, key: ObjectKey, claimants: Iterable[str]) -> ZoneInputs:
    """Read the inputs of the Zone `key` from the informer caches, but leave `record_sets` empty for the caller to fill.

    `claimants` are the namespaces of the zone's RecordSets. The labels of these namespaces are read for the grants.
    """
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
    """A builder of the ZoneInputs for a moving zone's other place, with the ZoneClass and Provider of that place."""

    zone_class: Callable[[ObjectKey], ZoneClass | None]
    provider: Callable[[ObjectKey], Provider | None]
    contracts: ContractCache

    def with_standby(self, inputs: ZoneInputs, all_units: Sequence[ZoneUnit]) -> ZoneInputs:
        """Return `inputs` with the number of the active place in `move`, and the inputs of any standby place.

        `all_units` are the Zone's ZoneUnits at all places.
        """
        # A zone without active ZoneUnits gets the first number that is unused.
        active = place_of(inputs.units[0]) if inputs.units else max(map(place_of, all_units), default=-1) + 1
        if active:
            inputs = replace(inputs, move=MoveInputs(active))
        if inputs.zone is None or len(all_units) == len(inputs.units):
            return inputs
        # A zone normally has at most two places, but a restore can leave more. Treat the inactive place with the lowest
        # number as the standby place, so that the extra places are removed one after the other.
        number = min(each for each in map(place_of, all_units) if each != active)
        units = sorted((unit for unit in all_units if place_of(unit) == number), key=attrgetter("spec.part"))
        standby = self.at(inputs, _find_place(inputs.zone, units[0]), units)
        return replace(inputs, move=MoveInputs(active, standby))

    def at(self, inputs: ZoneInputs, place: Place, units: Sequence[ZoneUnit] = ()) -> ZoneInputs:
        """Return `inputs` as if the Zone used the ZoneClass and Provider of `place`.

        `units` are the ZoneUnits there.
        """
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
    """Return whether a ZoneUnit was written for the ZoneClass and provider that `place` names."""
    has_class = unit.spec.zone.zone_class_ref.key == class_key_at(zone, place)
    return has_class and unit.spec.provider.name == place.provider.name


def _find_place(zone: Zone, unit: ZoneUnit) -> Place:
    """Return the entry of the Zone's `spec.places` that a ZoneUnit was written for.

    If that entry has been removed from the Zone, rebuild the entry from the fields that the ZoneUnit has copied.
    """
    for place in reversed(zone.spec.places):
        if is_at(unit, zone, place):
            return place
    stored = unit.spec.zone
    zone_class = NamespacedRef(**stored.zone_class_ref.dump())
    return Place(zone_class_ref=zone_class, provider=unit.spec.provider, adoption=stored.adoption)


def find_included(informers: CoreInformers, included_zone: Zone | None, names: Set[str]) -> list[UnitRecordSet]:
    """Return the items at `names` in an included Zone, which the including Zone is expected to copy.

    Terminating items and derived records are left out, and so is everything in a terminating Zone.
    """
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
    """Resolve the versions of the zone's Provider that RecordWithdrawals name, and return them by version name.

    A withdrawal that names a different Provider is skipped. The acceptance rules check the Provider's name separately.
    """
    result: dict[str, Resolution] = {}
    for claim in withdrawals:
        ref = claim.spec.provider
        is_elsewhere = provider is not None and ref.name != provider.meta.name
        if ref.version not in result and not is_elsewhere:
            result[ref.version] = contracts.resolve(provider, ref)
    return result


def place_revision(place: ZoneInputs | None) -> tuple[object, ...]:
    """Return a cache key for the checks of whether a moving zone's other place can publish a record.

    The key changes when the place gets a different number, ZoneClass spec or Provider version, or is being deleted.
    """
    if place is None:
        return ()
    zone_class = place.zone_class.spec if place.zone_class is not None else None
    is_retired = bool(place.units) and place.units[0].deleting
    return place.move.place, zone_class, place.versions.served, place.versions.storage, is_retired
