"""The inputs of a hosted zone's reconcile, and the decision whether to publish the zone."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any, Final

from controllers.api.condition import ACCEPTED, ConditionResult, Reason, condition_false, condition_unknown
from controllers.api.group import ENDPOINT_SLICES, HOSTED_ZONES
from controllers.api.move import zone_of_place
from controllers.api.provider import Provider
from controllers.api.zone import is_following
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_unit import ZoneUnit
from controllers.core.providercontract.conversion_queue import ConvertedClass
from controllers.probe.address import Address
from controllers.probe.round import Server
from controllers.providers.hosted.config import HostedConfig
from controllers.providers.hosted.parameters import (
    DnssecPolicy,
    ZoneHeader,
    build_header,
    evaluate_parameters,
    parse_address_port,
    servers_without_addresses,
)
from controllers.providers.hosted.servers import (
    SERVICE_LABEL,
    ServerSlice,
    live_endpoints,
    live_servers,
    parse_server_slice,
    unready_servers,
)
from controllers.providers.shared.api import ProviderBinding
from controllers.providers.shared.context import DOMAIN_INDEX, ControllerContext
from controllers.providers.shared.places import find_other_place
from controllers.providers.shared.ttl_history import DEFAULT_UNKNOWN_TTL_S
from controllers.providers.shared.view import (
    ZoneUnitPhase,
    ZoneUnitView,
    determine_phase,
    evaluate_unit_class,
    gather_zone_unit,
    get_stored_class,
    get_zone_class,
    is_managed_unit,
)
from controllers.providers.shared.zoneclass_rules import evaluate_zone_class
from lib.kube.client import Client
from lib.kube.informer import Informer
from lib.kube.objects import ObjectKey, ObjectMeta
from lib.zonemodel.hosted_zone import (
    AWAITS_CUT_ANNOTATION,
    DEFAULT_SERVER_GROUP,
    HostedZoneSpec,
    HostedZoneStatus,
    ServerStatus,
    Transfer,
    group_of_labels,
    group_service,
)
from lib.zonemodel.name import Fqdn


@dataclass(frozen=True, slots=True)
class ManifestObject:
    """A cached HostedZone manifest. `spec.record_sets` is dropped to save memory."""

    meta: ObjectMeta
    spec: HostedZoneSpec
    servers: tuple[ServerStatus, ...]

    @property
    def zone_key(self) -> ObjectKey:
        return self.meta.key

    @property
    def awaits_cut(self) -> bool:
        return AWAITS_CUT_ANNOTATION in self.meta.annotations

    @property
    def is_staged(self) -> bool:
        """Whether the snapshot waits for its zone cut on every name server."""
        return self.awaits_cut and not self.servers

    def time_s(self, annotation: str) -> int:
        """Return the Unix time in an annotation, or 0 if it is missing or invalid."""
        text = self.meta.annotations.get(annotation, "")
        return int(text) if text.isdecimal() else 0


@dataclass(frozen=True, slots=True)
class PageObject:
    """A HostedZone that holds one page of a zone."""

    meta: ObjectMeta
    zone_key: ObjectKey
    digest: str


type HostedObject = ManifestObject | PageObject
type ServiceMembers = tuple[tuple[Server, ...], tuple[str, ...]]


def parse_hosted_object(obj: Mapping[str, Any]) -> HostedObject:
    """Parse a HostedZone; raises ValueError when it is neither a manifest nor a page."""
    meta = ObjectMeta.parse(obj, all_annotations=True)
    spec: Mapping[str, Any] = obj.get("spec") or {}
    page = spec.get("page")
    if page is not None:
        return PageObject(meta, ObjectKey(meta.namespace, str(page["zone"])), str(page["digest"]))
    trimmed = {name: value for name, value in spec.items() if name != "recordSets"}
    status = HostedZoneStatus.model_validate(obj.get("status") or {})
    return ManifestObject(meta, HostedZoneSpec.model_validate(trimmed), status.servers)


ZONE_INDEX: Final = "hosted/zone"
SERVICE_INDEX: Final = "hosted/service"
MANIFEST_DOMAIN_INDEX: Final = "hosted/manifest-domain"


@dataclass(frozen=True, slots=True)
class HostedInformers:
    """Provider-specific informers, run by the manager."""

    hosted_zones: Informer[HostedObject]
    endpoint_slices: Informer[ServerSlice]
    server_service: str

    @classmethod
    def create(cls, client: Client, config: HostedConfig) -> HostedInformers:
        """Create the informers and their indexes."""
        informers = cls(hosted_zone_informer(client), endpoint_slice_informer(client, config), config.server_service)
        informers.endpoint_slices.add_index(SERVICE_INDEX, lambda found: (found.meta.labels.get(SERVICE_LABEL),))
        informers.hosted_zones.add_index(ZONE_INDEX, lambda found: (found.zone_key,))
        informers.hosted_zones.add_index(MANIFEST_DOMAIN_INDEX, _manifest_domain)
        return informers

    def published_zones(self, group: str, domain: str) -> list[ObjectKey]:
        """Return the Zones that have a manifest for a domain in a server group."""
        return self.hosted_zones.keys_by_index(MANIFEST_DOMAIN_INDEX, (group, domain))

    def slices_of(self, group: str) -> list[ServerSlice]:
        """Return the EndpointSlices of a server group's Service."""
        return self.endpoint_slices.by_index(SERVICE_INDEX, group_service(self.server_service, group))

    def servers_by_service(self) -> dict[str, ServiceMembers]:
        """Return the live and the unready name servers of each group's Service."""
        services = {each.meta.labels.get(SERVICE_LABEL, "") for _, each in self.endpoint_slices.items()}
        members = {}
        for service in services:
            if service.startswith(self.server_service):
                slices = self.endpoint_slices.by_index(SERVICE_INDEX, service)
                members[service] = live_endpoints(slices), unready_servers(slices)
        return members

    @property
    def all(self) -> tuple[Informer[Any], ...]:
        return self.hosted_zones, self.endpoint_slices


def _manifest_domain(found: HostedObject) -> list[tuple[str, str | None]]:
    # Aliases cannot read the wire form of a secondary zone. They find its names through resolvers.
    if not isinstance(found, ManifestObject) or found.spec.secondary is not None:
        return []
    return [(group_of_labels(found.meta.labels), found.spec.domain_name)]


def hosted_zone_informer(client: Client) -> Informer[HostedObject]:
    return Informer(client, HOSTED_ZONES, parse_hosted_object)


def endpoint_slice_informer(client: Client, config: HostedConfig) -> Informer[ServerSlice]:
    return Informer(
        client, ENDPOINT_SLICES, parse_server_slice, namespace=config.namespace, label_selector=SERVICE_LABEL
    )


@dataclass(frozen=True, slots=True)
class ConflictingZone:
    """The main ZoneUnit, ZoneClass and manifest of another Zone with the same domain."""

    unit: ZoneUnit
    zone_class: ZoneClass | None
    manifest: ManifestObject | None
    stored_class: ConvertedClass | None = None
    """The ZoneClass converted to the storage version, if it needs conversion."""

    @property
    def group(self) -> str:
        return self.unit.spec.zone.group


@dataclass(frozen=True, slots=True, kw_only=True)
class HostedView(ZoneUnitView):
    """A ZoneUnit view with its snapshot, and its server group's live name servers and other Zones for the domain.

    While the Zone moves, `other_place` is part 0 of its other place, and `other_manifest` any snapshot there.
    """

    manifest: ManifestObject | None
    pages: Mapping[str, PageObject]
    live: tuple[str, ...]
    conflicting_zones: tuple[ConflictingZone, ...]
    endpoints: tuple[Server, ...] = ()
    unready: tuple[str, ...] = ()
    group: str = DEFAULT_SERVER_GROUP
    other_place: ZoneUnit | None = None
    other_manifest: ManifestObject | None = None

    @property
    def is_in_other_group(self) -> bool:
        """Whether the snapshot is labelled for other servers, for example because it was edited."""
        objects = [each for each in (self.manifest, *self.pages.values()) if each is not None]
        return any(group_of_labels(each.meta.labels) != self.group for each in objects)

    @property
    def is_unserved(self) -> bool:
        """Whether the zone is published, but no live name server answers from any of its snapshots."""
        manifest = self.manifest
        if manifest is None or manifest.is_staged or self.replaced_manifest is not None:
            return False
        if manifest.spec.secondary is not None and manifest.spec.secondary.expired:
            return True
        return not any(report.digest for report in manifest.servers if report.name in self.live)

    @property
    def replaced_manifest(self) -> ManifestObject | None:
        """The manifest of a terminating Zone that this one replaces. Name servers serve it until it is deleted."""
        for other in self.conflicting_zones:
            if other.manifest is not None and _replaces(self.parts[0], other.unit):
                return other.manifest
        return None


def _replaces(new: ZoneUnit, old: ZoneUnit) -> bool:
    """Return whether a Zone continues another for the same domain, because that was renamed or moved."""
    if new.deleting or not old.deleting:
        return False
    old_zone, moved_from = old.spec.zone.ref, new.spec.zone.moved_from
    is_renamed = new.spec.zone.place_key.namespace == old_zone.key.namespace
    is_moved = moved_from is not None and moved_from.key == old_zone.key
    return is_renamed or is_moved


def gather(context: ControllerContext, informers: HostedInformers, key: ObjectKey) -> HostedView:
    """Read a zone's reconcile inputs from the informer caches."""
    zone_unit = gather_zone_unit(context, key)
    found = informers.hosted_zones.by_index(ZONE_INDEX, key)
    manifest = _get_manifest(informers, key)
    group = zone_unit.parts[0].spec.zone.group if zone_unit.parts else _group_of_snapshot(manifest)
    slices = informers.slices_of(group)
    same_domain = _find_conflicting_zones(context, informers, zone_unit.parts[0]) if zone_unit.parts else ()
    other = find_other_place(context.informers.zone_units, zone_unit.parts[0]) if zone_unit.parts else None
    return HostedView(
        key=key,
        parts=zone_unit.parts,
        zone_class=zone_unit.zone_class,
        provider=zone_unit.provider,
        stored_class=zone_unit.stored_class,
        manifest=manifest,
        pages={each.meta.name: each for each in found if isinstance(each, PageObject)},
        live=live_servers(slices),
        endpoints=live_endpoints(slices),
        unready=unready_servers(slices),
        conflicting_zones=tuple(each for each in same_domain if each.group == group),
        group=group,
        other_place=other,
        other_manifest=_get_manifest(informers, other.key) if other is not None else None,
    )


def _group_of_snapshot(manifest: ManifestObject | None) -> str:
    return group_of_labels(manifest.meta.labels) if manifest is not None else DEFAULT_SERVER_GROUP


def _find_conflicting_zones(
    context: ControllerContext, informers: HostedInformers, part: ZoneUnit
) -> Iterator[ConflictingZone]:
    for unit in context.informers.zone_units.by_index(DOMAIN_INDEX, part.spec.zone.domain_name):
        if unit.spec.zone.place_key != part.spec.zone.place_key:
            zone_class = get_zone_class(context, unit)
            manifest = _get_manifest(informers, unit.key)
            yield ConflictingZone(unit, zone_class, manifest, get_stored_class(context, zone_class))


def _get_manifest(informers: HostedInformers, key: ObjectKey) -> ManifestObject | None:
    cached = informers.hosted_zones.get(key)
    return cached if isinstance(cached, ManifestObject) else None


class PublishAction(Enum):
    IGNORE = auto()  # managed by another controller
    WAIT = auto()  # the ZoneUnit or ZoneClass is not available yet, or cannot be published; only renew signatures
    FINALIZE = auto()  # being deleted
    CONFLICT = auto()  # another Zone owns the domain; publish nothing
    FREEZE = auto()  # keep the last snapshot and apply only deletions
    SERVE = auto()


@dataclass(frozen=True, slots=True)
class PublishDecision:
    """The action and conditions for a zone. `header` is None if there is nothing to publish.

    If set, `programmed` overrides the condition derived from server reports.
    """

    action: PublishAction
    accepted: ConditionResult = ACCEPTED
    programmed: ConditionResult | None = None
    header: ZoneHeader | None = None
    min_ready_servers: int = 1
    resolvers: tuple[Address, ...] | None = None
    """Resolvers for alias targets. Empty selects the system resolvers, and None pauses resolution."""
    allow_internal_alias_targets: bool = False
    unknown_ttl_s: int = DEFAULT_UNKNOWN_TTL_S
    dnssec: DnssecPolicy | None = None
    allowed_primaries: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, order=True)
class _AgeKey:
    """The order of Zones by creation time. Timestamps have one-second resolution, so the published Zone wins a tie."""

    created: str
    unpublished: bool
    zone: ObjectKey


FROZEN: Final = "Updates to the zone are paused"


def decide_publication(view: HostedView, binding: ProviderBinding) -> PublishDecision:
    match determine_phase(view, binding):
        case ZoneUnitPhase.IGNORE:
            return PublishDecision(PublishAction.IGNORE)
        case ZoneUnitPhase.WAIT:
            return keep_published(view)
        case ZoneUnitPhase.FINALIZE:
            return PublishDecision(PublishAction.FINALIZE)
    main = view.main
    assert main is not None, "an active ZoneUnit must have part 0"
    if main.spec.has_unknown_group:  # A guess could disclose an internal zone. The core controller rejects the Zone.
        return PublishDecision(PublishAction.IGNORE)
    return _decide_active(view, main, binding)


def _decide_active(view: HostedView, main: ZoneUnit, binding: ProviderBinding) -> PublishDecision:
    evaluation = evaluate_unit_class(view, main, binding, evaluate_parameters)
    accepted, parameters = evaluation.condition, evaluation.parameters
    winner = _find_domain_owner(view, main, binding)
    if winner is not None:
        domain = main.spec.zone.domain_name
        conflict = condition_false(
            Reason.PROVIDER_CONFLICT,
            f"Zone {zone_of_place(winner)} already uses {domain}. Only one Zone can serve a domain. "
            "For a second view, use another server group.",
        )
        return PublishDecision(PublishAction.CONFLICT, accepted, conflict)
    if parameters is None:
        return _freeze(
            view, accepted, condition_unknown(Reason.RECONCILING, f"{FROZEN} until its ZoneClass is accepted.")
        )
    if main.spec.zone.frozen:
        return _freeze(view, accepted, condition_unknown(Reason.RECONCILING, f"{FROZEN} until the Zone is accepted."))
    domain = Fqdn(main.spec.zone.domain_name)
    missing_glue = [f"nameServers[{index}] {name}" for index, name in servers_without_addresses(parameters, domain)]
    if missing_glue and not is_following(main.spec.zone.secondary):  # A secondary zone has its primary's name servers.
        message = (
            f"ZoneClass {main.spec.zone.zone_class_ref.key} must set addresses for {', '.join(missing_glue)}, "
            f"because name servers inside {domain} need glue records. {FROZEN}."
        )
        return _freeze(view, ACCEPTED, condition_false(Reason.PROVIDER_INVALID_REQUEST, message))
    header = build_header(parameters, domain)
    return PublishDecision(
        PublishAction.SERVE,
        ACCEPTED,
        None,
        header,
        parameters.min_ready_servers,
        resolvers=tuple(map(parse_address_port, parameters.resolvers)),
        allow_internal_alias_targets=parameters.allow_internal_alias_targets,
        unknown_ttl_s=parameters.unknown_ttl,
        dnssec=parameters.dnssec,
        allowed_primaries=parameters.allowed_primaries,
    )


def keep_published(view: HostedView) -> PublishDecision:
    """Return the decision to publish nothing new, but to keep the published records signed."""
    return PublishDecision(PublishAction.WAIT, header=published_header(view.manifest))


def _freeze(view: HostedView, accepted: ConditionResult, programmed: ConditionResult) -> PublishDecision:
    """Freeze the zone, keeping its published header so that deletions can still be published."""
    return PublishDecision(PublishAction.FREEZE, accepted, programmed, published_header(view.manifest))


def published_header(manifest: ManifestObject | None) -> ZoneHeader | None:
    spec = manifest.spec if manifest is not None else None
    if spec is None or spec.domain_name is None or spec.soa is None:
        return None
    return ZoneHeader(Fqdn(spec.domain_name), spec.soa, spec.name_servers, spec.transfer or Transfer())


def _find_domain_owner(view: HostedView, main: ZoneUnit, binding: ProviderBinding) -> ObjectKey | None:
    """Return the oldest Zone that competes for the domain, or None if that is this Zone."""
    own = _age_key(main, published=view.manifest is not None)
    ages = (_age_key(each.unit, published=each.manifest is not None) for each in _competitors(view, binding))
    oldest = min(ages, default=own)
    return oldest.zone if oldest < own else None


def find_replacement(view: HostedView, binding: ProviderBinding) -> ConflictingZone | None:
    """Return the Zone that is taking over the domain of a terminating one, if there is one."""
    competitors = list(_competitors(view, binding))
    if not any(_replaces(each.unit, view.parts[0]) for each in competitors):
        return None
    return min(competitors, key=lambda each: _age_key(each.unit, published=each.manifest is not None))


def _competitors(view: HostedView, binding: ProviderBinding) -> Iterator[ConflictingZone]:
    """Yield the other hosted Zones for the domain that are published or can be. A terminating Zone gives way."""
    for other in view.conflicting_zones:
        if other.unit.deleting or not is_managed_unit(other.unit, other.zone_class, binding):
            continue
        if other.manifest is not None or _has_accepted_class(other, view.provider, binding):
            yield other


def _has_accepted_class(zone: ConflictingZone, provider: Provider | None, binding: ProviderBinding) -> bool:
    if zone.zone_class is None:
        return False
    evaluation = evaluate_zone_class(zone.stored_class or zone.zone_class, provider, binding, evaluate_parameters)
    return evaluation.condition.accepted


def _age_key(unit: ZoneUnit, *, published: bool) -> _AgeKey:
    return _AgeKey(unit.meta.creation_timestamp, not published, unit.spec.zone.place_key)
