"""Plan the RecordSets that a hostname should have in each Zone. Nothing here does I/O.

Suppose that an Ingress in namespace `shop` requests `www.example.com` with an IPv4 and an IPv6 address.
`build_requests` prepares a request to the conversion API of the Zone's provider. The API returns two *fragments*, each
with the content of one RecordSet: here an A and an AAAA. `plan_hostname` checks that the Zone grants both to `shop`,
and returns a plan with two RecordSets. If a step fails, the plan has a failure and no RecordSets. A new record type
that the Zone does not grant is only left out, so that it does not freeze the records beside it.

This module also decides when a hostname has finished moving between Zones. If the Zone eu.example.com is created,
`api.eu.example.com` is planned in that child Zone. The old RecordSet in example.com counts as replaced only once the
new RecordSet is Programmed, and resolvers get from the parent to the child.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain
from typing import Any, Final

from controllers.api.adoption import generated_adoption
from controllers.api.condition import STALLED, AdvisoryType, ConditionStatus, current_condition, is_condition_true
from controllers.api.derived import DELEGATION, derivation_of
from controllers.api.endpoint import (
    CONVERSION_KIND,
    CONVERTED_TYPES,
    EXPECTED_RECORDS_SIZE,
    NO_OPTIONS,
    ConversionInput,
    ConversionZone,
    EndpointReason,
    EndpointRecords,
    Fragment,
    HostnameSpec,
    PlacementReason,
    TargetType,
    are_too_large,
)
from controllers.api.endpoint_group import (
    ENDPOINT_MANAGER,
    HOSTNAME_ANNOTATION,
    LEAVING_ANNOTATION,
    MANAGED_BY_LABEL,
    OWNER_NAME_LABEL,
    OWNER_NAMESPACE_LABEL,
    RETIREMENT_ANNOTATION,
    SELECTED_ANNOTATION,
    SELECTED_BY_ANNOTATION,
    WAS_PROXIED_ANNOTATION,
)
from controllers.api.grant_advice import format_grant_command
from controllers.api.group import RECORD_SETS
from controllers.api.meta import ProviderRef
from controllers.api.record_set import RecordSet, RecordSetSpec, is_programmed
from controllers.api.replacement import can_replace
from controllers.api.reverse import PTR_ANNOTATION
from controllers.api.routing import ROUTING
from controllers.api.source_history import NO_SETTINGS, selected_by
from controllers.api.traits import traits_of
from controllers.api.translation import restate
from controllers.api.ttl import AUTOMATIC_TTL, DEFAULT_TTL_S
from controllers.api.zone import Zone, find_zone_rejection, is_usable
from controllers.api.zone_tree import IF_ON_LAN, Link, describe_private, withholds_private_addresses
from controllers.api.zone_unit import items_of
from controllers.apps.endpoint.conversion_client import EndpointConversionResult, EndpointFailure
from controllers.apps.endpoint.defaults import defaults_of, fill_options
from controllers.apps.endpoint.inputs import (
    RECORD_KEY_INDEX,
    HostnameInputs,
    generated_hostnames,
    has_conflict,
    lost_conflict,
    owner_key,
    record_key,
)
from controllers.apps.endpoint.proxy import http_annotation, was_proxied_elsewhere, with_proxy, without_idle_refusal
from controllers.apps.endpoint.selection import MAX_LISTED, MAX_ZONES_PER_DOMAIN, PUBLISHED, Placement, candidate_zones
from controllers.apps.shared.names import hashed_name
from lib.kube.objects import ObjectKey, ResourceRef
from lib.zonemodel.name import Fqdn, ancestors, relative_to, validate_absolute_name
from lib.zonemodel.records import RecordType

ALTERNATE_NAMES: Final = 8
COPIED_ANNOTATIONS: Final = (RETIREMENT_ANNOTATION, PTR_ANNOTATION)
OPTIONAL_ANNOTATIONS: Final = (*COPIED_ANNOTATIONS, LEAVING_ANNOTATION, SELECTED_ANNOTATION, WAS_PROXIED_ANNOTATION)
"""The annotations that the controller removes from an existing RecordSet when the desired RecordSet lacks them."""


@dataclass(frozen=True, slots=True)
class EndpointConversionRequest:
    """A prepared call to the API that converts a hostname's targets into records for a Zone's provider.

    Attributes:
        input: The body of the call. None if the hostname has no targets, in which case no call is needed.
        omits_own_targets: Whether this namespace's targets could not join a weighted name, so that `spec` has only the
            weighted members of other namespaces.
    """

    zone: Zone
    api: ResourceRef
    spec: HostnameSpec
    input: ConversionInput | None
    omits_own_targets: bool = False


@dataclass(frozen=True, slots=True)
class GeneratedRecordSet:
    """A RecordSet as the plan for a hostname requires it.

    Attributes:
        existing: The cached RecordSet with the same key, if there is one.
        selected_by: The value of the selected-by annotation, a digest of the Zone's source settings. It is kept apart
            from `annotations` so that a RecordSet with the right records counts as up to date even if its digest is
            old.
    """

    key: ObjectKey
    spec: RecordSetSpec
    labels: Mapping[str, str]
    annotations: Mapping[str, str]
    existing: RecordSet | None
    selected_by: str | None = None

    @property
    def up_to_date(self) -> bool:
        """Whether the existing RecordSet has the desired spec, labels and annotations."""
        existing = self.existing
        if existing is None or existing.deleting or existing.spec != self.spec:
            return False
        stale = any(each in existing.meta.annotations and each not in self.annotations for each in OPTIONAL_ANNOTATIONS)
        return (
            not stale
            and self.labels.items() <= existing.meta.labels.items()
            and self.annotations.items() <= existing.meta.annotations.items()
        )

    @property
    def programmed(self) -> bool:
        """Whether the RecordSet is up to date and Programmed at its current generation."""
        return self.existing is not None and self.up_to_date and is_programmed(self.existing)

    @property
    def is_settled(self) -> bool:
        """Whether waiting is pointless: the RecordSet is either Programmed, or Stalled until a person intervenes."""
        is_stalled = self.existing is not None and is_condition_true(self.existing.status.conditions, STALLED)
        return self.programmed or is_stalled

    def manifest(self) -> dict[str, Any]:
        """Build the manifest for server-side apply, with a UID precondition if the RecordSet exists."""
        metadata: dict[str, Any] = {
            "namespace": self.key.namespace,
            "name": self.key.name,
            "labels": dict(self.labels),
            "annotations": dict(self.annotations),
        }
        if self.selected_by is not None:
            metadata["annotations"][SELECTED_BY_ANNOTATION] = self.selected_by
        if self.existing is not None:
            metadata["uid"] = self.existing.meta.uid
        ref = RECORD_SETS
        return {"apiVersion": ref.api_version, "kind": ref.kind, "metadata": metadata, "spec": self.spec.dump()}


@dataclass(frozen=True, slots=True)
class HostnamePlan:
    """The desired RecordSets of a hostname in one Zone, or the failure that prevents publishing the hostname there.

    Attributes:
        previous: The desired RecordSets in the Zones that the hostname is moving out of, such as the parent of a new
            child Zone. Resolvers may still get those records, so they are kept up to date.
        omits_own_targets: Whether this namespace's targets could not join a weighted name, so that `desired` has only
            the weighted members of other namespaces.
        unusable_zone: If `zone` is None because the hostname's Zone is invalid, rejected or terminating, or does not
            take the source's private addresses, that Zone.
        refused: The record types that `desired` lacks because the Zone does not grant them, each with the reason.
    """

    zone: Zone | None
    desired: tuple[GeneratedRecordSet, ...] = ()
    failure: EndpointFailure | None = None
    previous: tuple[GeneratedRecordSet, ...] = ()
    omits_own_targets: bool = False
    unusable_zone: ObjectKey | None = None
    refused: Mapping[RecordType, EndpointFailure] = field(default_factory=dict)

    @property
    def resolved(self) -> bool:
        return self.failure is None

    @property
    def programmed(self) -> bool:
        """Whether the hostname is resolved and all its RecordSets are Programmed."""
        return self.resolved and bool(self.desired) and all(record_set.programmed for record_set in self.desired)

    def with_failure(self, reason: EndpointReason, message: str) -> HostnamePlan:
        """Return the plan marked as failed. An earlier failure takes precedence."""
        return self if self.failure is not None else replace(self, failure=EndpointFailure(reason, message))

    def find_refusal(self, source: ObjectKey, inputs: HostnameInputs) -> EndpointFailure | None:
        """Return why the plan leaves out a record type that one source has requested, if it does."""
        if self.zone is None or not self.refused:
            return None
        (request,) = (each for each in inputs.placer.requests if each.endpoint == source)
        requested = {each.type for each in request.spec.records}
        for target in inputs.placement(self.zone).verdicts[source].targets:
            if target.type is TargetType.HOSTNAME:
                requested.update(CONVERTED_TYPES)  # The provider's conversion chooses between a CNAME and aliases.
            else:
                requested.add(RecordType.AAAA if ":" in target.value else RecordType.A)
        return next((replace(each, is_partial=True) for kind, each in self.refused.items() if kind in requested), None)


type Plans = Sequence[HostnamePlan]
"""The plans of one hostname, with one plan for each Zone that publishes the hostname.

If no Zone does, there is a single failed plan without a Zone. If no source lists the hostname, there is no plan.
"""

_FAILURE_REASONS: Final = {
    PlacementReason.AMBIGUOUS: EndpointReason.AMBIGUOUS_ZONE,
    PlacementReason.UNSUPPORTED_ANNOTATION: EndpointReason.UNSUPPORTED_ANNOTATION,
    PlacementReason.HOSTNAME_TOO_LARGE: EndpointReason.HOSTNAME_TOO_LARGE,
    PlacementReason.SOURCE_UNKNOWN: EndpointReason.SOURCE_UNKNOWN,
}


def build_requests(inputs: HostnameInputs) -> list[EndpointConversionRequest | HostnamePlan]:
    """Return a conversion request for each Zone that publishes a hostname, or a failed plan where none can be made.

    If no Zone publishes the hostname, return one failed plan that explains why.
    """
    if invalid := _explain_invalid(inputs):
        return [invalid]
    occupied = [each for each in inputs.placements() if not each.is_vacant]
    return [build_request(each, inputs) for each in occupied] or [plan_without_zone(inputs.owner.key, inputs)]


def _explain_invalid(inputs: HostnameInputs) -> HostnamePlan | None:
    if error := validate_absolute_name(inputs.hostname):
        return _failed_plan(None, EndpointReason.INVALID_HOSTNAME, f"The hostname {error}.")
    if invalid := inputs.find_invalid_zone():
        # The hostname's Zone exists, but cannot be decoded. Fail here, or the hostname would move to a parent Zone as
        # if the invalid Zone had been deleted.
        return _plan_for_unusable(invalid, EndpointReason.ZONE_NOT_ACCEPTED, f"Zone {invalid} is invalid.")
    return None


def build_request(placement: Placement, inputs: HostnameInputs) -> EndpointConversionRequest | HostnamePlan:
    """Return the conversion request for a hostname in one Zone.

    Return a plan without RecordSets instead if the placement is blocked or empty, or if no conversion API is found.
    """
    zone, spec = placement.zone, placement.spec
    if placement.blocked_by is not None:
        return _failed_plan(zone, _FAILURE_REASONS[placement.blocked_by.reason], placement.blocked_by.message)
    if spec is None:
        return HostnamePlan(zone)
    api = _find_conversion_api(zone.spec.provider, inputs)
    if isinstance(api, EndpointFailure):
        return HostnamePlan(zone, failure=api)
    return EndpointConversionRequest(zone, api, spec, _conversion_input(spec, zone, inputs.default_ttl_s(zone)))


def _find_conversion_api(provider: ProviderRef, inputs: HostnameInputs) -> ResourceRef | EndpointFailure:
    """Return the conversion API that a provider's EndpointProviderCapability names.

    A built-in provider without that object can have a conversion that runs in this process, which is used instead.
    """
    label = f"{provider.name}/{provider.version}"
    capabilities = inputs.capabilities_for(provider)
    if len(capabilities) > 1:
        names = ", ".join(sorted(capability.meta.name for capability in capabilities)[:3])
        return EndpointFailure(
            EndpointReason.CAPABILITY_CONFLICT,
            f"Provider {label} has {len(capabilities)} EndpointProviderCapabilities ({names}). Delete all but one.",
        )
    if capabilities:
        conversion = capabilities[0].spec.conversion
        version = conversion.version or provider.version
        return ResourceRef(conversion.group, version, conversion.resource, CONVERSION_KIND, namespaced=False)
    for local in inputs.context.local_conversions:
        if local.provider == provider:
            return local.resource
    message = f"No EndpointProviderCapability exists for provider {label}."
    return EndpointFailure(EndpointReason.CONVERSION_UNSUPPORTED, message)


def plan_hostname(
    request: EndpointConversionRequest, converted: EndpointConversionResult, inputs: HostnameInputs
) -> HostnamePlan:
    """Plan a hostname's RecordSets in one Zone, from the conversion API's result and the source's literal records."""
    zone = request.zone
    if isinstance(converted, EndpointFailure):
        return HostnamePlan(zone, failure=converted)
    keeps_routing = all(ROUTING in (each.options or {}) for each in converted)
    if request.spec.options.routing is not None and not keeps_routing:
        message = f"Provider {zone.spec.provider.name} ignores health checks and routing policies. Remove them from the source."
        return _failed_plan(zone, EndpointReason.CONVERSION_FAILED, message)
    if request.spec.is_own_target:
        message = "The hostname is its own target, so it could not be resolved. Change the hostname or the target."
        return _failed_plan(zone, EndpointReason.INVALID_HOSTNAME, message)
    fragments = [*converted, *_literal_fragments(request.spec, zone, inputs.default_ttl_s(zone))]
    if not fragments:
        return _failed_plan(zone, EndpointReason.INVALID_HOSTNAME, "The hostname has no targets or records.")
    return _plan_fragments(request, fragments, inputs)


def _plan_fragments(
    request: EndpointConversionRequest, fragments: Sequence[Fragment], inputs: HostnameInputs
) -> HostnamePlan:
    """Plan one RecordSet for each converted or literal record type.

    If any type is invalid, or if the name of its RecordSet is in use, the plan fails for all types. A type that is not
    granted is left out, unless `_refusal_fails_plan` applies.
    """
    zone = request.zone
    # Parsing record data is expensive. Check the grants first, so that a namespace without a grant cannot cause that
    # work.
    refused = {
        each.type: failure for each in fragments if (failure := _check_grant(zone, each.name, each.type, inputs))
    }
    if refused:
        fix = _advise_on_grant(zone, list(refused), inputs)
        refused = {kind: replace(each, fix=fix) for kind, each in refused.items()}
    granted = [each for each in fragments if each.type not in refused]
    if refused and _refusal_fails_plan(set(refused), {each.type for each in granted}, zone, inputs):
        # A Zone without RecordSets for the hostname has nothing to freeze, even if another view publishes the hostname.
        freezes_nothing = not _existing_record_sets(zone, inputs)
        return HostnamePlan(zone, failure=replace(next(iter(refused.values())), is_partial=freezes_nothing))
    try:
        bodies = _parse_literal_records([each for each in request.spec.records if each.type not in refused], inputs)
    except ValueError as error:
        return _failed_plan(zone, EndpointReason.RECORD_SET_REJECTED, f"The records are invalid: {error}.")
    desired = []
    for fragment in granted:
        body = bodies.get(fragment.type, {})
        each = _build_record_set(zone, fragment, body, inputs)
        if each.existing is not None and not _is_shared(each.existing, inputs):
            message = f"RecordSet {each.key} already exists and is not owned by this EndpointRecordSet."
            return _failed_plan(zone, EndpointReason.RECORD_SET_NOT_OWNED, message)
        desired.append(each)
    return HostnamePlan(zone, tuple(desired), refused=refused)


def _refusal_fails_plan(refused: set[RecordType], granted: set[RecordType], zone: Zone, inputs: HostnameInputs) -> bool:
    """Return whether a plan must fail instead of leaving out the refused types. A failed plan deletes nothing."""
    record_sets = _existing_record_sets(zone, inputs)
    existing = {each.spec.type for each in record_sets}
    # A revoked grant deletes nothing, even if the sources now request only another type that is refused too.
    in_zone = (each.spec for each in record_sets if record_key(each)[0] == zone.key)
    has_lost_grant = any(_check_grant(zone, each.name, each.type, inputs) for each in in_zone)
    is_revoked = has_lost_grant or not refused.isdisjoint(existing)
    # Suppose that a source changes from an address to a CNAME that is not granted. The A record must stay.
    has_refused_target = not refused.isdisjoint(CONVERTED_TYPES) and granted.isdisjoint(CONVERTED_TYPES)
    loses_target = has_refused_target and not existing.isdisjoint(CONVERTED_TYPES)
    has_no_records = not granted and not existing
    return is_revoked or loses_target or has_no_records


def _existing_record_sets(zone: Zone, inputs: HostnameInputs) -> list[RecordSet]:
    """Return the hostname's RecordSets in a Zone, and in the Zones that the hostname is moving out of."""
    other_views = {each.zone.key for each in inputs.placements()} - {zone.key}
    return [each for each in inputs.record_sets if not each.deleting and record_key(each)[0] not in other_views]


def is_unwanted(existing: RecordSet, inputs: HostnameInputs) -> bool:
    """Return whether this namespace certainly needs no records for the hostname in a RecordSet's Zone.

    That is so if no source lists the hostname, or if the Zone is usable and leaves out all sources that list it. It is
    also so if the sources request only new literal records that the Zone refuses. Suppose that an Ingress is deleted,
    and that a DNSEndpoint with a refused TXT record remains. The A record must go as if the Ingress had been alone.
    """
    if not inputs.sources:
        return True
    zone = inputs.zone_for(existing)
    if zone is None or not is_usable(zone):
        return False
    placement = inputs.placement(zone)
    if placement.spec is None or placement.spec.targets or placement.blocked_by is not None:
        return placement.is_vacant
    requested = {each.type for each in placement.spec.records}
    name = relative_name(inputs.hostname, zone)
    refused = {kind for kind in requested if _check_grant(zone, name, kind, inputs)}
    return bool(refused) and refused == requested and not _refusal_fails_plan(refused, set(), zone, inputs)


def report_unused_targets(plan: HostnamePlan, source: ObjectKey, inputs: HostnameInputs) -> HostnamePlan:
    """Mark the plan as failed for the status of one source, if the plan lacks some of its targets or records.

    For example, if two Ingresses request different CNAME targets for `www`, only the first target is published. The
    second Ingress then reports TargetConflict.
    """
    if plan.zone is None:
        return plan
    if plan.omits_own_targets:
        message = (
            "The targets cannot be merged with the weighted members of other namespaces. "
            "Use a valid weight, the same kind of target, and the same health check and backup."
        )
        return plan.with_failure(EndpointReason.TARGET_CONFLICT, message)
    placement = inputs.placement(plan.zone)
    verdict = placement.verdicts[source]
    if verdict.reason is PlacementReason.UNSUPPORTED_ANNOTATION:
        return plan.with_failure(EndpointReason.UNSUPPORTED_ANNOTATION, verdict.message)
    if verdict.awaits_handover:
        return plan.with_failure(EndpointReason.AWAITING_HANDOVER, verdict.message)
    if placement.spec is None or set(verdict.targets).issubset(placement.spec.targets or ()):
        return replace(plan, failure=plan.failure or plan.find_refusal(source, inputs))
    other = next(key.name for key, each in placement.verdicts.items() if key != source and each.targets)
    message = f"The targets cannot be merged with those of EndpointRecordSet {other}. Remove the hostname from one."
    return plan.with_failure(EndpointReason.TARGET_CONFLICT, message)


def _is_shared(existing: RecordSet, inputs: HostnameInputs) -> bool:
    """Return whether the controller may overwrite an existing RecordSet that has the name of a planned RecordSet.

    It may if the RecordSet was generated for the same EndpointRecordSet, or for the same hostname and namespace.
    """
    return owner_key(existing) == inputs.owner.key or inputs.key in generated_hostnames(existing)


def hosted_zone_id(zone: Zone) -> str | None:
    data = zone.status.provider.data if zone.status.provider is not None else None
    return str(data["hostedZoneID"]) if data and "hostedZoneID" in data else None


def relative_name(hostname: str, zone: Zone) -> str:
    name = relative_to(Fqdn(hostname), Fqdn(zone.spec.domain_name))
    assert name is not None, "the hostname must be inside the selected zone"
    return name


def _conversion_input(spec: HostnameSpec, zone: Zone, default_ttl_s: int) -> ConversionInput | None:
    if not spec.targets:
        return None
    # Pass a default TTL only if the ZoneClass sets a different default than the standard one. Otherwise, the provider's
    # conversion chooses the TTL for a source that has none.
    options = spec.options if default_ttl_s == DEFAULT_TTL_S else fill_options(spec.options, ttl=default_ttl_s)
    return ConversionInput(
        hostname=spec.hostname,
        name=relative_name(spec.hostname, zone),
        zone=ConversionZone(domain_name=zone.spec.domain_name, id=hosted_zone_id(zone) if spec.options.alias else None),
        targets=spec.targets,
        options=options if options != NO_OPTIONS else None,
    )


def _literal_fragments(spec: HostnameSpec, zone: Zone, default_ttl_s: int) -> Iterator[Fragment]:
    """Yield the name, type and TTL of a RecordSet for each type in `spec.records`, such as TXT or MX.

    These records need no conversion. Their data is added later, after the grants have been checked.
    """
    name = relative_name(spec.hostname, zone)
    for kind in sorted({each.type for each in spec.records}):
        ttl_s = min(each.ttl or defaults_of(zone).ttl or default_ttl_s for each in spec.records if each.type == kind)
        if ttl_s == AUTOMATIC_TTL and traits_of(zone.spec.provider.name).has_automatic_ttl:
            yield Fragment(type=kind, name=name, options={"ttl": "Auto"})
        else:
            yield Fragment(type=kind, name=name, ttl=ttl_s)


def _parse_literal_records(
    records: Sequence[EndpointRecords], inputs: HostnameInputs
) -> dict[RecordType, dict[str, Any]]:
    """Return the RecordSet spec fields for each type in `records`. Raises ValueError."""
    if not records:
        return {}
    # Admission limits the size of the records in each EndpointRecordSet. Check again, because an object may have been
    # stored without admission, and because the merged records of several objects can exceed the limit.
    # Check the records of other hostnames only in the owner, because that takes milliseconds for each object.
    if inputs.owner.spec.has_oversized_records or are_too_large(records):
        raise ValueError(f"expected {EXPECTED_RECORDS_SIZE}")
    texts: dict[RecordType, set[str]] = {}
    for each in records:
        texts.setdefault(each.type, set()).update(each.rdata)
    return {kind: EndpointRecords(type=kind, rdata=tuple(sorted(rdata))).body() for kind, rdata in texts.items()}


def plan_without_zone(source: ObjectKey, inputs: HostnameInputs) -> HostnamePlan:
    """Return the failed plan that explains why no Zone publishes a source's hostname."""
    if invalid := _explain_invalid(inputs):
        return invalid
    placements = inputs.placements()
    if placements:
        zones = inputs.zones_for_domain(placements[0].zone.spec.domain_name)[:MAX_ZONES_PER_DOMAIN]
        willing = [each for each in zones if inputs.placement(each).verdicts[source].reason in PUBLISHED]
        children = filter(None, (inputs.find_child_in_other_view(each.zone) for each in placements))
        return _explain_unusable([*children, *willing]) or _explain_verdicts(placements, source, inputs)
    message = "No Zone matches the hostname. Create a Zone for its domain."
    not_found = _failed_plan(None, EndpointReason.ZONE_NOT_FOUND, message)
    return _explain_unusable(candidate_zones(inputs.hostname, inputs.zones_for_domain)) or not_found


def _explain_unusable(zones: Sequence[Zone]) -> HostnamePlan | None:
    for zone in zones:
        failure = find_zone_rejection(zone)
        if failure is not None and not zone.deleting:
            message = f"Zone {zone.key} is not accepted: {failure.message or failure.reason}"
            return _plan_for_unusable(zone.key, EndpointReason.ZONE_NOT_ACCEPTED, message)
    if zones:
        return _plan_for_unusable(zones[0].key, EndpointReason.ZONE_DELETING, f"Zone {zones[0].key} is being deleted.")
    return None


def _plan_for_unusable(zone: ObjectKey, reason: EndpointReason, message: str) -> HostnamePlan:
    return replace(_failed_plan(None, reason, message), unusable_zone=zone)


def _explain_verdicts(placements: Sequence[Placement], endpoint: ObjectKey, inputs: HostnameInputs) -> HostnamePlan:
    verdicts = {each.zone.key: each.verdicts[endpoint] for each in placements}
    for each in verdicts.values():
        if each.reason is PlacementReason.NO_TARGETS:
            return _failed_plan(None, EndpointReason.NO_TARGETS, each.message)
        if each.reason is PlacementReason.PROXY_REQUIRED:
            return _failed_plan(None, EndpointReason.PROXY_REQUIRED, each.message)
    for zone in (each.zone for each in placements if verdicts[each.zone.key].exclusion.withheld):
        return _explain_withheld(zone, verdicts[zone.key].exclusion.withheld, inputs)
    is_excluded = any(each.reason is PlacementReason.ADDRESSES_EXCLUDED for each in verdicts.values())
    reason = EndpointReason.ADDRESSES_EXCLUDED if is_excluded else EndpointReason.NOT_SELECTED
    return _failed_plan(None, reason, " ".join(f"Zone {key}: {each.message}" for key, each in verdicts.items()))


def _explain_withheld(zone: Zone, targets: Sequence[str], inputs: HostnameInputs) -> HostnamePlan:
    private, servers = describe_private(targets, MAX_LISTED), inputs.servers_of(zone)
    if not withholds_private_addresses(zone, servers):
        message = f"Zone {zone.key} has private in spec.sources.excludeNetworks, so it does not publish {private}."
    elif servers.is_undecided:
        message = f"Zone {zone.key} has no name servers yet, so it is unknown whether it may have {private}."
        return _plan_for_unusable(zone.key, EndpointReason.REACH_UNKNOWN, message)
    elif servers.is_inferred:
        message = f"Zone {zone.key} is public by default, so it does not publish {private}. {IF_ON_LAN}"
    else:
        message = f"Zone {zone.key} is public, so it does not publish {private}."
    return _plan_for_unusable(zone.key, EndpointReason.PRIVATE_ADDRESS, message)


def _check_grant(
    zone: Zone, name: str, kind: RecordType, inputs: HostnameInputs, *, adopts: bool = False
) -> EndpointFailure | None:
    """Return a failure unless the Zone grants the record to both the source's namespace and the RecordSet's namespace.

    The two differ if the manager writes all generated RecordSets to one shared namespace. If only the RecordSet's
    namespace were checked, every tenant could use the grants of the shared namespace.
    """
    for namespace, labels in inputs.grantees.items():
        if namespace == zone.meta.namespace:
            continue
        if labels is None:
            message = f"The labels of namespace {namespace} are not known yet."
            return EndpointFailure(EndpointReason.NAMESPACE_NOT_RESOLVED, message)
        result = inputs.context.evaluate_grant(zone, labels, name, kind, adopts=adopts)
        if not result.accepted:
            message = f"Namespace {namespace}, type {kind}: {result.message}"
            return EndpointFailure(EndpointReason.NOT_ALLOWED_BY_ZONE, message)
    return None


def _advise_on_grant(zone: Zone, types: Sequence[RecordType], inputs: HostnameInputs) -> str | None:
    commands = format_missing_grants(zone, types, inputs)
    return f"Ask the Zone's owner to grant the name with {commands}, or use a granted one." if commands else None


def format_missing_grants(zone: Zone, types: Sequence[str], inputs: HostnameInputs, *, adopts: bool = False) -> str:
    """Return the commands that grant the hostname with these types, or "" if no grant is known to be missing.

    There are two commands if the RecordSets go to a shared namespace, which lacks the grant too.
    """
    name, commands = relative_name(inputs.hostname, zone), []
    evaluate = inputs.context.evaluate_grant
    for namespace, labels in inputs.grantees.items():
        if namespace == zone.meta.namespace or labels is None:
            continue
        if missing := [each for each in types if not evaluate(zone, labels, name, each, adopts=adopts).accepted]:
            commands.append(format_grant_command(zone.key, namespace, name, sorted(missing)))
    return " and ".join(commands)


def _build_record_set(
    zone: Zone, fragment: Fragment, body: Mapping[str, Any], inputs: HostnameInputs
) -> GeneratedRecordSet:
    owner = inputs.owner.meta
    fields = {
        **fragment.dump(),
        **body,
        "zoneRef": {"namespace": zone.meta.namespace, "name": zone.meta.name},
        "provider": zone.spec.provider.dump(),
        "adoption": _adoption(zone, fragment, inputs),
    }
    spec = RecordSetSpec.model_validate(fields)
    was_proxied = was_proxied_elsewhere(zone, spec, inputs)
    spec = with_proxy(spec) if was_proxied else without_idle_refusal(zone, spec, inputs)
    if (editable := _find_editable(zone, spec, inputs)) is not None:
        name = editable.meta.name
        spec = restate(spec, editable.spec) or spec
    else:
        name = _new_name(zone, fragment, inputs)
    return GeneratedRecordSet(
        key=ObjectKey(inputs.namespace, name),
        spec=spec,
        labels={
            MANAGED_BY_LABEL: ENDPOINT_MANAGER,
            OWNER_NAMESPACE_LABEL: inputs.key.namespace,
            OWNER_NAME_LABEL: owner.name,
        },
        annotations={
            HOSTNAME_ANNOTATION: inputs.hostname,
            **http_annotation(zone, spec, inputs.record_set(name), inputs),
            **({WAS_PROXIED_ANNOTATION: "true"} if was_proxied else {}),
            **_selected_annotation(inputs.placement(zone), owner.key),
            **{each: owner.annotations[each] for each in COPIED_ANNOTATIONS if each in owner.annotations},
        },
        existing=inputs.record_set(name),
        selected_by=_selected_by(zone, inputs.record_set(name), inputs),
    )


def _selected_by(zone: Zone, existing: RecordSet | None, inputs: HostnameInputs) -> str | None:
    """Return the value of a RecordSet's selected-by annotation, or None if the RecordSet needs no such annotation."""
    digest = inputs.settings_of(zone).digest
    is_moving_out = all(each.zone.key != zone.key for each in inputs.placements())
    if existing is not None and is_moving_out:
        # Keep the old digest. The hostname may be leaving only because `coverChildZones` was turned off, and
        # `freezing.py` needs the earlier settings to detect that.
        digest = selected_by(existing)
    return None if digest == NO_SETTINGS.digest else digest


def _selected_annotation(placement: Placement, owner: ObjectKey) -> dict[str, str]:
    """Return an annotation that names a source that the Zone publishes, if the Zone does not publish `owner`.

    The owner labels name the same EndpointRecordSet in all views. The annotation shows users which source to edit.
    """
    published = [key for key, each in placement.verdicts.items() if each.reason in PUBLISHED]
    return {SELECTED_ANNOTATION: published[0].name} if published and owner not in published else {}


def _find_editable(zone: Zone, spec: RecordSetSpec, inputs: HostnameInputs) -> RecordSet | None:
    """Return the hostname's existing RecordSet with the Zone, name and type of `spec`, to be edited in place.

    A RecordSet's provider is immutable. So after a zone move, a RecordSet qualifies only if the provider that it names
    can express `spec`. Among several, a RecordSet that has lost a conflict comes last, and otherwise the oldest wins.
    """
    identity = (inputs.namespace, (zone.key, spec.name), spec.type)
    candidates = []
    for each in inputs.record_sets:
        if each.deleting or (each.meta.namespace, record_key(each), each.spec.type) != identity:
            continue
        if zone.spec.accepts_provider(each.spec.provider) and restate(spec, each.spec) is not None:
            candidates.append(each)
    return min(
        candidates, key=lambda each: (lost_conflict(each, inputs.context), each.meta.creation_timestamp), default=None
    )


def _new_name(zone: Zone, fragment: Fragment, inputs: HostnameInputs) -> str:
    """Return the object name for a new RecordSet.

    The usual name is deterministic, so a terminating RecordSet may still have it. Normally the controller waits until
    that RecordSet is gone. In two cases, waiting would leave the hostname without records, so an alternate name is
    used:

    - A change of type is undone, for example from A to CNAME and back to A.
    - The provider has already been asked to delete the records of the terminating RecordSet.
    """
    usual = record_set_name(inputs.owner.key, inputs.hostname, zone, fragment)
    existing = inputs.record_set(usual)
    if existing is None or not existing.deleting:
        return usual
    reverts_type = any(can_replace(fragment.type, each.spec.type) for each in inputs.record_sets if not each.deleting)
    deletions = (each.key for each in items_of(inputs.context.units_of(zone.key)) if each.deletion_requested)
    if not reverts_type and existing.key not in deletions:
        return usual
    names = (hashed_name(usual, (usual, str(number))) for number in range(ALTERNATE_NAMES))
    return next((name for name in names if inputs.record_set(name) is None), usual)


def _adoption(zone: Zone, fragment: Fragment, inputs: HostnameInputs) -> dict[str, Any] | None:
    adoption = generated_adoption(zone, inputs.provider_version(zone.spec.provider))
    if adoption is not None and _check_grant(zone, fragment.name, fragment.type, inputs, adopts=True):
        # The grant does not allow adoption. Request the record without adoption, which still succeeds if the name is
        # unused at the provider.
        return None
    return adoption


def record_set_name(owner: ObjectKey, hostname: str, zone: Zone, fragment: Fragment) -> str:
    """Return the usual object name of a generated RecordSet.

    The name has a hash of the RecordSet's immutable fields, so a change to such a field leads to a new RecordSet.
    """
    provider = zone.spec.provider
    identity = (str(owner), hostname, str(zone.key), provider.name, provider.version, fragment.name, fragment.type)
    return hashed_name(f"{owner.name}-{fragment.type.lower()}", identity)


def _failed_plan(zone: Zone | None, reason: EndpointReason, message: str) -> HostnamePlan:
    return HostnamePlan(zone, failure=EndpointFailure(reason, message))


def previous_zones(plan: HostnamePlan, inputs: HostnameInputs) -> list[Zone]:
    """Return the Zones that a hostname is moving out of, except for terminating Zones.

    These Zones no longer decide about the hostname, usually because a child Zone was created. Either they still have
    RecordSets of this namespace for the hostname, or they are parents that still answer for another namespace.
    """
    current = {each.zone.key for each in inputs.placements()}
    occupied = filter(None, (inputs.zone_for(each) for each in inputs.record_sets if not each.deleting))
    zones = {zone.key: zone for zone in chain(_answering_parents(plan, inputs), occupied)}
    return [zone for zone in zones.values() if zone.key not in current and not zone.deleting]


def _answering_parents(plan: HostnamePlan, inputs: HostnameInputs) -> Iterator[Zone]:
    """Yield the parent Zones that still answer for the hostname, if this namespace's RecordSet has a conflict.

    Suppose that `shop` holds `api.eu.example.com`, and that the new Zone eu.example.com is not delegated yet. If `blog`
    now requests the hostname, `blog` needs a waiting RecordSet in example.com as well as in the child. Otherwise, the
    parent would have no records for the hostname after `shop` has left.
    """
    if not any(each.existing is not None and has_conflict(each.existing) for each in plan.desired):
        return
    for zone in chain.from_iterable(map(inputs.zones_for_domain, ancestors(inputs.hostname))):
        if not is_usable(zone) or not awaits_delegation(plan.zone, zone, inputs):
            continue
        name = inputs.hostname.removesuffix(f".{zone.spec.domain_name}")
        at_name = inputs.context.record_sets.by_index(RECORD_KEY_INDEX, (zone.key, name))
        has_published_records = any(not each.deleting and inputs.is_published(each) for each in at_name)
        if has_published_records and not inputs.placement(zone).is_vacant:
            yield zone


def is_replaced(existing: RecordSet, zone: Zone | None, plans: Plans, inputs: HostnameInputs) -> bool:
    """Return whether the planned RecordSets make an existing, unplanned RecordSet in `zone` unnecessary.

    If there is a plan for the same Zone, it is enough that this plan has not failed. If the hostname moves to other
    Zones, the new RecordSets must normally be Programmed, and resolvers must be able to reach the new Zones.
    """
    for plan in plans:
        if zone is not None and plan.zone is not None and plan.zone.key == zone.key:
            return plan.resolved
    if _has_dropped_type(existing, plans):
        return True
    if not all(plan.resolved for plan in plans):
        return False
    if zone is not None and find_zone_rejection(zone) is not None:
        # A rejected Zone keeps serving its records, and may be accepted again. So a published RecordSet stays there.
        return not inputs.is_published(existing)
    if all(_obstructs_delegation(existing, plan, inputs) for plan in plans):
        # This RecordSet blocks the child's NS records, so waiting for the delegation would never end. The NS RecordSet
        # is generated only once the child has the hostname, and replaces this RecordSet in one step.
        return True
    return all(plan.programmed and not awaits_delegation(plan.zone, zone, inputs) for plan in plans)


def _has_dropped_type(existing: RecordSet, plans: Plans) -> bool:
    """Return whether a RecordSet's type is no longer needed in a Zone that the hostname is moving out of.

    For example, the source changes from an address to a hostname while the parent Zone still answers. The A RecordSet
    in the parent can be deleted once the CNAME RecordSet has been written there.
    """
    wanted = [each for plan in plans for each in plan.previous if each.spec.zone_ref == existing.spec.zone_ref]
    return bool(wanted) and all(each.up_to_date and each.spec.type != existing.spec.type for each in wanted)


def awaits_delegation(new: Zone | None, old: Zone | None, inputs: HostnameInputs) -> bool:
    """Return whether `new` is a child of the Zone `old`, and resolvers still get the child's names from `old`."""
    if new is None or old is None or old.spec.domain_name not in ancestors(new.spec.domain_name):
        return False
    # The child's domain can have several views. If the parent does not lead to `new`, as with a public parent and an
    # internal child, check the views that the parent does lead to. If there are none, the parent goes on answering.
    of_domain = filter(is_usable, inputs.zones_for_domain(new.spec.domain_name))
    reachable = [each for each in of_domain if inputs.link_to(each, old) is not Link.NONE]
    if any(each.key == new.key for each in reachable):
        return _lacks_delegation(new, old, inputs)
    return not reachable or any(_lacks_delegation(each, old, inputs) for each in reachable)


def _lacks_delegation(new: Zone, old: Zone, inputs: HostnameInputs) -> bool:
    """Return whether the parent Zone `old` is expected to get NS records for its child `new`, and has none yet."""
    # An edit of the child can add a parent, so a condition from before the edit says nothing about `old`.
    delegated = current_condition(new, AdvisoryType.DELEGATED)
    if delegated is not None and delegated.status is ConditionStatus.TRUE:
        return False
    if new.spec.delegation is not None:
        return True
    if inputs.link_to(new, old) is Link.SAME_SERVERS:
        return False
    # If the parent's provider does not support NS RecordSets, the Delegated condition would never become True. Do not
    # wait for the condition in that case.
    version = inputs.provider_version(old.spec.provider)
    return version is None or version.record_set.supports(RecordType.NS)


def _obstructs_delegation(existing: RecordSet, plan: HostnamePlan, inputs: HostnameInputs) -> bool:
    """Return whether the hostname's own RecordSets in a parent Zone are all that blocks the delegation to a child Zone.

    Suppose that a source has a CNAME at `eu` in example.com, and that the Zone eu.example.com is created. The hostname
    is now the child's apex. The NS RecordSet for `eu` reports a conflict until the CNAME is deleted from the parent.
    """
    if plan.zone is None or inputs.hostname != plan.zone.spec.domain_name:
        return False
    at_cut = inputs.context.record_sets.by_index(RECORD_KEY_INDEX, record_key(existing))
    own = {each.key for each in inputs.record_sets}
    if any(each.key not in own and inputs.is_published(each) for each in at_cut):
        return False
    from_child = (each for each in at_cut if each.meta.namespace == plan.zone.meta.namespace)
    return any(derivation_of(each) is DELEGATION and has_conflict(each) for each in from_child)
