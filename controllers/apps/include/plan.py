"""Pure planning of the copies that a Zone needs of the RecordSets in the Zone that it includes.

The copies are ordinary RecordSets, so history, the change guard, signing and backups need no special case for them.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from controllers.api.addresses import list_addresses, list_targets
from controllers.api.condition import AWAITS_NAME_REASONS, ConditionType, Reason, current_condition
from controllers.api.derived import INCLUDED, derivation_of, gives_way, tenant_of
from controllers.api.include import COPY_PREFIX, FOLLOWS_ANNOTATION, may_displace_copy, overrides
from controllers.api.meta import NamespacedRef, ProviderRef
from controllers.api.proxy import has_no_proxy, is_proxied, needs_proxy
from controllers.api.record_set import RecordSet, RecordSetSpec, accepted_reason, is_active, proxy_decision_of
from controllers.api.reverse import PTR_ANNOTATION
from controllers.api.routing import ROUTING
from controllers.api.server_group import group_of_class, group_of_zone
from controllers.api.translation import translate_spec
from controllers.api.zone import Zone
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_sources import ALL_SOURCES
from controllers.api.zone_tree import IF_ON_LAN, Servers, describe_private, find_withheld, withholds_private_addresses
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit, find_missing_part, is_published, items_of
from controllers.apps.shared.names import hashed_name
from controllers.derived.records import DerivedPlan, DerivedRecord, RecordKey, plan_derived
from lib.base.text import format_list
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import RecordBodies


@dataclass(frozen=True, slots=True)
class ZoneState:
    """A Zone with its RecordSets and ZoneUnits, and its ZoneClass if that can be read."""

    zone: Zone
    record_sets: Mapping[ObjectKey, RecordSet]
    units: Sequence[ZoneUnit]
    zone_class: ZoneClass | None = None

    @property
    def servers(self) -> Servers:
        group = group_of_class(self.zone_class) if self.zone_class is not None else group_of_zone(self.zone)
        return Servers.of_zone(self.zone, group, self.zone_class)


@dataclass(frozen=True, slots=True)
class Tenancy:
    """The lookups of the tenant rules. `is_granted` returns whether a Zone's grants allow one of its RecordSets."""

    tenant_of: Callable[[RecordSet], str]
    is_granted: Callable[[RecordSet, Zone], bool]

    @classmethod
    def from_units(cls, units: Sequence[ZoneUnit]) -> Tenancy:
        """Return the rules for a client. It does not know the manager's settings, but the ZoneUnits show their result."""
        tenants = {item.key: item.tenant for item in items_of(units)}
        return cls(lambda claim: tenants.get(claim.key) or tenant_of(claim), is_granted=lambda *_: True)


def find_include_problem(zone: Zone, source: Zone | None) -> str | None:
    """Return why a Zone cannot follow the one that it includes."""
    if source is None:
        return "The Zone in spec.include does not exist in this namespace. Create it, or remove spec.include."
    if source.deleting:  # Its records may only be moving to a Zone with another name.
        return f"Zone {source.key} in spec.include is being deleted. Include another Zone, or remove spec.include."
    if source.spec.domain_name != zone.spec.domain_name:
        return f"Zone {source.key} in spec.include has another domain. Include a Zone for {zone.spec.domain_name}."
    for each in (zone, source):
        if each.spec.read_only_reason is not None:
            return f"spec.include needs RecordSets in both Zones, but Zone {each.key} is a secondary or catalog zone."
    return None


def view_to_follow(zone: Zone, source: Zone | None, source_units: Sequence[ZoneUnit]) -> str | None:
    """Return the value that a Zone's FOLLOWS_ANNOTATION should have.

    It follows a Zone that moves, or that is created again in the same view, but not one that is created elsewhere.
    """
    if zone.spec.include is None:
        return None
    recorded = zone.meta.annotations.get(FOLLOWS_ANNOTATION, "")
    current = _view_of(source, source_units)
    if recorded.partition("/")[0] != zone.spec.include.name:
        return current
    if source is None or current is None:
        return recorded
    is_same_view = recorded.split("/")[:3] == current.split("/")[:3]
    has_moved = bool(source.spec.moves) and recorded.endswith(f"/{source.meta.uid}")
    return current if is_same_view or has_moved else recorded


def _view_of(zone: Zone | None, units: Sequence[ZoneUnit]) -> str | None:
    """Return a Zone's identity and who serves it, or None if its ZoneUnits do not record that."""
    if zone is None or not units or units[0].spec.has_unknown_group:
        return None
    spec = units[0].spec
    return f"{zone.meta.name}/{spec.provider.name}/{spec.zone.group}/{zone.meta.uid}"


@dataclass(slots=True)
class SettledCopies:
    """The inputs with which the latest plan found each copy up to date, and the settings of the Zones at that time.

    One edit causes several plans, and building a copy again takes most of the time of each. The informers replace only
    the objects that have changed, so comparing the inputs of all others takes almost none.
    """

    settings: tuple[object, ...] = ()
    inputs: dict[RecordKey, tuple[object, ...]] = field(default_factory=dict)


def plan_include(
    target: ZoneState, source: ZoneState, tenancy: Tenancy, settled: SettledCopies | None = None
) -> DerivedPlan:
    """Plan the copies in `target` of the records that the ZoneUnits of `source` have. This updates `settled`."""
    if not source.units or find_missing_part(source.units) is not None:
        return DerivedPlan()  # What the source publishes is unknown, not empty.
    followed, current = view_to_follow(target.zone, source.zone, source.units), _view_of(source.zone, source.units)
    if current is not None and followed != current:
        problem = (
            f"Zone {source.zone.key} in spec.include was created again with another provider or server group, so its "
            f"records may be private. To include them, remove this Zone's annotation {FOLLOWS_ANNOTATION}."
        )
        return DerivedPlan(problems=[problem])
    local_records = _LocalRecords(target, tenancy)
    exclusion = _Exclusion(target, source)
    settled = settled or SettledCopies()
    settings = (
        target.zone.spec,
        source.zone.key,
        source.zone.spec.provider,
        exclusion.is_default,
        source.servers.is_certainly_public,
    )
    known = settled.inputs if settled.settings == settings else {}
    inputs: dict[RecordKey, tuple[object, ...]] = {}
    desired: list[DerivedRecord] = []
    unchanged: set[RecordKey] = set()
    problems: list[str] = []
    for key, original in _select_originals(source).items():
        claim = source.record_sets.get(original.item.key)
        tenant = tenancy.tenant_of(claim) if claim is not None else original.item.tenant
        if local_records.override(original.item, tenant):
            continue
        inputs[key] = (original, claim, tenant, local_records.copies.get(key), key[0] in exclusion.exempt)
        if known.get(key) == inputs[key]:
            unchanged.add(key)
            continue
        accepted = accepted_spec(original, claim, source.zone)
        if accepted is None or local_records.contest(original.item):
            unchanged.add(key)
            del inputs[key]
            continue
        spec, problem = _adapt(accepted, claim, target.zone, exclusion)
        if problem:
            problems.append(f"{original.item.title} {problem}")
            del inputs[key]
        if spec is not None:
            choice = claim.meta.annotations.get(PTR_ANNOTATION) if claim is not None else None
            desired.append(_build_copy(target.zone, source.zone, spec, tenant, choice))
    copies = (each for key, group in local_records.copies.items() if key not in unchanged for each in group)
    plan = plan_derived(INCLUDED, desired, copies)
    for outdated in [each.record.spec for each in plan.writes] + [each.spec for each in plan.deletions]:
        inputs.pop((outdated.name, outdated.type), None)
    settled.settings, settled.inputs = settings, inputs
    return replace(plan, problems=problems)


def _adapt(
    accepted: RecordSetSpec, claim: RecordSet | None, zone: Zone, exclusion: _Exclusion
) -> tuple[RecordSetSpec | None, str]:
    """Return the spec of the copy in `zone`, if there can be one, and the end of a sentence about what it lacks."""
    if has_no_proxy(zone.spec.provider.name) and _needs_proxy(accepted, claim):
        return None, (
            f"cannot be included, because {accepted.name} works only behind Cloudflare's proxy. "
            "Declare the name in this Zone, or let your resolver ask the public DNS for it."
        )
    spec = translate(accepted, zone)
    if spec is None:
        return (
            None,
            "cannot be included, because it depends on features of its provider. Declare the name in this Zone.",
        )
    excluded = exclusion.find_excluded(spec)
    if not excluded:
        return spec, ""
    allowed = _without_addresses(spec, excluded)
    outcome = "is left out" if allowed is None else "is included only in part"
    return allowed, f"{outcome}, because {exclusion.explain(excluded)}"


class Original(NamedTuple):
    """An item to copy, and the provider version of its options."""

    item: UnitRecordSet
    provider: ProviderRef


def _select_originals(source: ZoneState) -> Mapping[RecordKey, Original]:
    """Return the item that holds each name and type, including terminating ones that are still published."""
    found: dict[RecordKey, Original] = {}
    for unit in source.units:
        for item in unit.spec.record_sets:
            claim = source.record_sets.get(item.key)
            # Copies are not copied again, so Zones can include each other. A maintained DS record is for the child's
            # keys in one server group only.
            if claim is not None and derivation_of(claim) is not None:
                continue
            if (item.name, item.type) not in found or not item.deletion_requested:
                found[item.name, item.type] = Original(item, unit.spec.provider)
    return found


def accepted_spec(original: Original, claim: RecordSet | None, source: Zone) -> RecordSetSpec | None:
    """Return the spec that the included Zone has accepted, or None if the copy must stay as it is."""
    item = original.item
    if claim is None or item.deletion_requested:  # Without its RecordSet, the item could itself be a copy.
        return None
    options, provider = item.options, source.spec.provider
    if options is not None and original.provider != source.spec.provider:
        # The item has the options in the storage version. Only the RecordSet has them in the version of the Zone.
        if not _is_accepted(claim):
            return None
        options, provider = claim.spec.options, claim.spec.provider
    content = {name: getattr(item, name) for name in ("name", "type", "ttl", *RecordBodies.model_fields)}
    return RecordSetSpec(zone_ref=claim.spec.zone_ref, provider=provider, options=options, **content)


def _needs_proxy(spec: RecordSetSpec, claim: RecordSet | None) -> bool:
    addresses = spec.a or spec.aaaa
    targets = list(addresses.addresses) if addresses else []
    if spec.cname:
        targets.append(spec.cname.target)
    has_proxy = is_proxied(spec.options, proxy_decision_of(claim) if claim is not None else None)
    return any(needs_proxy(each, is_proxied=has_proxy) for each in targets)


class _Exclusion:
    """The private data that the including Zone does not copy, because of `spec.sources.excludeNetworks` or its default."""

    def __init__(self, target: ZoneState, source: ZoneState) -> None:
        self._zone, self._servers = target.zone, target.servers
        self._sources = target.zone.spec.sources or ALL_SOURCES
        # The records of a public zone are no secret, even if they are private.
        self._is_secret = not source.servers.is_certainly_public
        self.is_default = self._is_secret and withholds_private_addresses(self._zone, self._servers)
        is_selective = self.is_default or bool(self._sources.exclude_networks)
        copies = (each for each in target.record_sets.values() if is_selective and derivation_of(each) is INCLUDED)
        # The default decides only about new names. A name that has a private target goes on following its original.
        self.exempt = {each.spec.name for each in copies if self._find_withheld(each.spec)}

    def find_excluded(self, spec: RecordSetSpec) -> list[str]:
        withheld = [] if spec.name in self.exempt else self._find_withheld(spec)
        return [*filter(self._sources.excludes, list_addresses(spec)), *withheld]

    def _find_withheld(self, spec: RecordSetSpec) -> list[str]:
        return find_withheld(self._zone, self._servers, list_targets(spec)) if self._is_secret else []

    def explain(self, excluded: Sequence[str]) -> str:
        if not self.is_default:
            return f"spec.sources.excludeNetworks excludes {format_list(excluded, 3)}."
        reason = f"a public Zone takes {describe_private(excluded, 3)} only if its spec.sources.excludeNetworks is []."
        return f"{reason} {IF_ON_LAN}" if self._servers.is_inferred else reason


def _without_addresses(spec: RecordSetSpec, excluded: Sequence[str]) -> RecordSetSpec | None:
    """Return the spec without the `excluded` addresses, or None if the whole record set must be left out.

    Only a plain list of addresses can be shortened. A routing policy would mean something else without a member.
    """
    body = spec.a or spec.aaaa
    if body is None or ROUTING in (spec.options or {}):
        return None
    remaining = tuple(each for each in body.addresses if each not in excluded)
    if not remaining:
        return None
    return spec.model_copy(update={spec.type.lower(): body.model_copy(update={"addresses": remaining})})


def _build_copy(zone: Zone, source: Zone, spec: RecordSetSpec, tenant: str, ptr_choice: str | None) -> DerivedRecord:
    name = hashed_name(f"{COPY_PREFIX}{spec.type.lower()}", (zone.meta.name, spec.name, spec.type, tenant))
    return DerivedRecord(
        INCLUDED, zone.key, name, spec, tenant, source.meta.name, annotations={PTR_ANNOTATION: ptr_choice}
    )


class _LocalRecords:
    """The RecordSets of the including Zone that compete with included records."""

    def __init__(self, target: ZoneState, tenancy: Tenancy) -> None:
        self._zone, self._tenancy = target.zone, tenancy
        self._items = {item.key: item for item in items_of(target.units) if not item.deletion_requested}
        self.copies: dict[RecordKey, list[RecordSet]] = {}
        self._by_name: dict[str, list[RecordSet]] = defaultdict(list)
        for each in target.record_sets.values():
            if gives_way(each):
                continue
            if derivation_of(each) is not INCLUDED:
                self._by_name[each.spec.name].append(each)
            elif not each.deleting:
                self.copies.setdefault((each.spec.name, each.spec.type), []).append(each)

    def override(self, original: UnitRecordSet, tenant: str) -> bool:
        """Return whether a RecordSet hides an included one. One tenant cannot displace the copy of another's record."""
        for local in self._against(original):
            if local.key in self._items and is_published(local, [self._items[local.key]]):
                return True
            reason = accepted_reason(local)
            if reason == Reason.ACCEPTED:
                return True  # The cache may not have its item yet.
            may_displace = may_displace_copy(self._tenancy.tenant_of(local), tenant, self._zone.meta.namespace)
            if reason in AWAITS_NAME_REASONS and may_displace:
                return True
        return False

    def contest(self, original: UnitRecordSet) -> bool:
        """Return whether a new copy could take the name from a RecordSet that the core controller has yet to evaluate."""
        if (original.name, original.type) in self.copies:
            return False
        waiting = (local for local in self._against(original) if accepted_reason(local) is None)
        return any(self._tenancy.is_granted(local, self._zone) for local in waiting)

    def _against(self, original: UnitRecordSet) -> Iterator[RecordSet]:
        for local in self._by_name.get(original.name, ()):
            if is_active(local) and overrides(local.spec.type, original.type):
                yield local


def _is_accepted(record_set: RecordSet) -> bool:
    accepted = current_condition(record_set, ConditionType.ACCEPTED)
    return accepted is not None and accepted.reason == Reason.ACCEPTED


def translate(spec: RecordSetSpec, zone: Zone) -> RecordSetSpec | None:
    """Return the spec of a copy in `zone`, or None if the Zone's provider cannot express the records."""
    translated = translate_spec(spec, zone.spec.provider)
    if translated is None:
        return None
    adoption = zone.spec.include.adoption if zone.spec.include else None
    return translated.model_copy(update={"zone_ref": NamespacedRef(name=zone.meta.name), "adoption": adoption})
