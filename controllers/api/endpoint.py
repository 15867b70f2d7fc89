"""Types of the `endpoint.dns.appthrust.io` group, which maps hostnames and targets to RecordSets.

EndpointRecordSetConversion is a create-only API, like TokenReview: its objects are never stored.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from functools import cached_property
from ipaddress import IPv4Address, ip_address
from typing import Annotated, Any, Final, Literal

import dns.name
from pydantic import Field

from controllers.api.condition import Conditions, ObservedGeneration
from controllers.api.endpoint_group import ENDPOINT_PROVIDER_CAPABILITIES, ENDPOINT_VERSION
from controllers.api.meta import ApiObject, FullRef, ProviderRef, make_parser
from controllers.api.routing import MAX_CHECKED_VALUES, MAX_ID_CHARS, MAX_MEMBERS, MAX_WEIGHT
from controllers.api.traits import SettingScope
from controllers.api.ttl import DEFAULT_TTL_S
from controllers.api.zone_sources import ParentKind, ServiceType, SourceKind
from lib.base.address import is_address
from lib.base.model import INTERNED, CompactModel, Model
from lib.kube.objects import ResourceRef
from lib.zonemodel.records import MAX_TTL_S, RecordType, decode_rrset
from lib.zonemodel.records.address import AAAABody, ABody
from lib.zonemodel.records.cname import CNAMEBody
from lib.zonemodel.records.model import ATOMIC_LIST
from lib.zonemodel.records.rdata import MAX_PARTS, MAX_TEXT_CHARS, is_too_large, parse_rdatas

MAX_HOSTNAMES: Final = 500
MAX_TARGETS: Final = 100
MAX_ORIGINS: Final = 32
"""The limit on a source's `origins`. A route has one origin per parent, and the Gateway API allows 32 parents."""
MAX_SELECTOR_RESULTS: Final = 512
MAX_STATE_MESSAGE_CHARS: Final = 320
MAX_TIME_CHARS: Final = 40
EXPECTED_RECORDS_SIZE: Final = (
    f"records with at most {MAX_TEXT_CHARS} characters and {MAX_PARTS} fields, labels and list items in total"
)
MAX_LABEL_CHARS: Final = 63
"""Maximum length of an EndpointRecordSet name, which is used as a label value on generated objects."""

_SET: Final = {"x-kubernetes-list-type": "set"}
RESOLVED: Final = "Resolved"


class TargetType(StrEnum):
    """The type of an endpoint target."""

    HOSTNAME = "Hostname"
    IP_ADDRESS = "IPAddress"


class EndpointReason(StrEnum):
    """The reasons of the Resolved condition."""

    RESOLVED = "Resolved"
    HOSTNAMES_NOT_RESOLVED = "HostnamesNotResolved"
    INVALID_HOSTNAME = "InvalidHostname"
    TOO_MANY_HOSTNAMES = "TooManyHostnames"
    HOSTNAME_TOO_LARGE = "HostnameTooLarge"
    ROUTE_NOT_ACCEPTED = "RouteNotAccepted"
    NO_MATCHING_LISTENER = "NoMatchingListener"
    UNSUPPORTED_ANNOTATION = "UnsupportedAnnotation"
    NO_TARGETS = "NoTargets"
    INVALID_TARGET = "InvalidTarget"
    SOURCE_DISABLED = "SourceDisabled"
    SOURCE_UNREADABLE = "SourceUnreadable"
    TARGET_CONFLICT = "TargetConflict"
    AWAITING_HANDOVER = "AwaitingHandover"
    HANDOVER_UNSAFE = "HandoverUnsafe"
    AMBIGUOUS_ZONE = "AmbiguousZone"
    NOT_SELECTED = "NotSelected"
    ADDRESSES_EXCLUDED = "AddressesExcluded"
    PRIVATE_ADDRESS = "PrivateAddress"
    REACH_UNKNOWN = "ReachUnknown"
    PROXY_REQUIRED = "ProxyRequired"
    REMOVAL_NOT_CONFIRMED = "RemovalNotConfirmed"
    SOURCE_UNKNOWN = "SourceUnknown"
    ZONE_NOT_FOUND = "ZoneNotFound"
    ZONE_DELETING = "ZoneDeleting"
    ZONE_NOT_ACCEPTED = "ZoneNotAccepted"
    NAMESPACE_NOT_RESOLVED = "NamespaceNotResolved"
    NOT_ALLOWED_BY_ZONE = "NotAllowedByZone"
    RECORD_SET_NOT_OWNED = "RecordSetNotOwned"
    RECORD_SET_REJECTED = "RecordSetRejected"
    CAPABILITY_CONFLICT = "EndpointProviderCapabilityConflict"
    CONVERSION_UNSUPPORTED = "EndpointRecordSetConversionUnsupported"
    CONVERSION_UNAVAILABLE = "EndpointRecordSetConversionUnavailable"
    CONVERSION_DENIED = "EndpointRecordSetConversionDenied"
    CONVERSION_INVALID = "EndpointRecordSetConversionInvalid"
    CONVERSION_FAILED = "EndpointRecordSetConversionFailed"


UNKNOWN_REASONS: Final = frozenset(
    {
        EndpointReason.CONVERSION_UNAVAILABLE,
        EndpointReason.NAMESPACE_NOT_RESOLVED,
        EndpointReason.NO_TARGETS,
        EndpointReason.REACH_UNKNOWN,
        EndpointReason.AWAITING_HANDOVER,
        EndpointReason.HANDOVER_UNSAFE,
    }
)
"""The reasons for which the Resolved condition is Unknown, because they are transient. Other failures make it False."""
LEFT_OUT_BY_CHOICE: Final = frozenset({EndpointReason.NOT_SELECTED, EndpointReason.ADDRESSES_EXCLUDED})
"""The reasons that mean that a Zone's `spec.sources` leaves a hostname out on purpose, which is not a problem."""


class PlacementReason(StrEnum):
    """Why a Zone publishes a source's hostname, or why it does not."""

    SELECTED = "Selected"
    FALLBACK = "Fallback"
    DEFAULT = "Default"
    OVERRIDDEN = "Overridden"
    NOT_SELECTED = "NotSelected"
    ADDRESSES_EXCLUDED = "AddressesExcluded"
    PROXY_REQUIRED = "ProxyRequired"
    NO_TARGETS = "NoTargets"
    AMBIGUOUS = "Ambiguous"
    UNSUPPORTED_ANNOTATION = "UnsupportedAnnotation"
    SOURCE_UNKNOWN = "SourceUnknown"
    HOSTNAME_TOO_LARGE = "HostnameTooLarge"


class EndpointTarget(CompactModel):
    """An IP address or hostname that the endpoint resolves to."""

    type: Annotated[TargetType, Field(description="Type of the target: Hostname or IPAddress.")]
    value: Annotated[
        str,
        Field(
            min_length=1,
            max_length=253,
            description="IP address in canonical form, or a lowercase hostname without a trailing dot.",
        ),
    ]


Ttl = Annotated[int | None, Field(ge=1, le=MAX_TTL_S, description="Time to live in seconds. Defaults to 300.")]


MAX_PROPERTIES: Final = 16


class ProviderProperty(Model):
    """A provider-specific property for an external-dns webhook."""

    name: Annotated[str, Field(min_length=1, max_length=128, description="Name, which the operator must allow.")]
    value: Annotated[str, Field(max_length=512, description="Value, which is sent unchanged.")]


AliasType = Literal["A", "AAAA"]


class RoutingSet(CompactModel):
    """Targets that form one member of a routing policy, like an endpoint with a set identifier in external-dns."""

    id: Annotated[str | None, Field(max_length=MAX_ID_CHARS, description="Set identifier.")] = None
    weight: Annotated[int | None, Field(ge=0, le=MAX_WEIGHT, description="Weight, for weighted routing.")] = None
    role: Annotated[str | None, Field(max_length=16, description="Primary or Secondary, for Route 53 failover.")] = None
    region: Annotated[str | None, Field(max_length=64, description="AWS region, for latency routing.")] = None
    continent: Annotated[str | None, Field(max_length=2, description="Continent code, for geolocation routing.")] = None
    country: Annotated[str | None, Field(max_length=2, description="Country code, for geolocation routing.")] = None
    subdivision: Annotated[str | None, Field(max_length=3, description="Subdivision code of the country.")] = None
    multivalue: Annotated[bool | None, Field(description="Whether to use multivalue answer routing.")] = None
    health_check_id: Annotated[
        str | None, Field(alias="healthCheckID", max_length=64, description="ID of a Route 53 health check.")
    ] = None
    targets: Annotated[
        tuple[EndpointTarget, ...] | None,
        Field(
            max_length=MAX_TARGETS,
            description="Targets of the set. Defaults to all targets of the hostname, which must include its addresses.",
        ),
        ATOMIC_LIST,
    ] = None
    ttl: Ttl = None
    alias: Annotated[bool | None, Field(description="Replaces options.alias for this set.")] = None
    alias_type: Annotated[AliasType | None, Field(description="Replaces options.aliasType for this set.")] = None
    evaluate_target_health: Annotated[
        bool | None, Field(description="Replaces options.evaluateTargetHealth for this set.")
    ] = None

    @property
    def policies(self) -> list[str]:
        """The routing policies for which this set has fields, named as in a RecordSet's `options.routing`."""
        selected = {
            "weighted": self.weight is not None,
            "failover": self.role,
            "latency": self.region,
            "geolocation": self.continent or self.country or self.subdivision,
            "multivalue": self.multivalue,
        }
        return [name for name, is_selected in selected.items() if is_selected]

    def member_fields(self) -> dict[str, Any]:
        """Return the fields that are copied unchanged to this set's member in a RecordSet's `options.routing`.

        These are the ID, the health check ID and the policy's settings, such as the weight, but not the targets or TTL.
        """
        own = ("multivalue", "targets", "ttl", "alias", "aliasType", "evaluateTargetHealth")
        return {name: value for name, value in self.dump().items() if name not in own}


class EndpointRouting(Model):
    """The health check and routing policy of a hostname."""

    health_checks: Annotated[
        tuple[Annotated[str, Field(max_length=1024)], ...] | None,
        Field(
            max_length=2,
            description="Health check, such as http://:8080/healthz. Two mean that the hostname's sources disagree.",
        ),
        ATOMIC_LIST,
    ] = None
    backup: Annotated[
        tuple[EndpointTarget, ...] | None,
        Field(max_length=MAX_CHECKED_VALUES, description="Targets for when all others are unhealthy."),
        ATOMIC_LIST,
    ] = None
    sets: Annotated[
        tuple[RoutingSet, ...] | None,
        Field(max_length=MAX_MEMBERS + 1, description="Members of the routing policy. More than 100 are an error."),
        ATOMIC_LIST,
    ] = None


class UnusableSetting(Model):
    """An invalid or unsupported annotation that only some providers would act on."""

    scope: Annotated[SettingScope, Field(description="Providers that would act on it, by name or by feature.")]
    message: Annotated[str, Field(max_length=MAX_STATE_MESSAGE_CHARS, description="The annotation and its problem.")]


def first_of_each_scope(settings: Iterable[UnusableSetting]) -> tuple[UnusableSetting, ...] | None:
    found: dict[SettingScope, UnusableSetting] = {}
    for each in settings:
        found.setdefault(each.scope, each)
    return tuple(found.values()) or None


class EndpointOptions(CompactModel):
    """Settings of the records for a hostname's targets. A provider uses those that apply to it."""

    ttl: Ttl = None
    alias: Annotated[
        bool | None, Field(description="Whether to prefer an alias to a CNAME, on Route 53 and in hosted zones.")
    ] = None
    ignore_default_alias: Annotated[
        bool | None, Field(description="Whether the provider chooses the type even if the Zone prefers aliases.")
    ] = None
    alias_type: Annotated[
        AliasType | None, Field(description="A or AAAA, to create an alias of only that type. Defaults to both.")
    ] = None
    evaluate_target_health: Annotated[
        bool | None, Field(description="Whether a Route 53 alias checks the health of its target. Defaults to true.")
    ] = None
    proxied: Annotated[bool | None, Field(description="Whether Cloudflare proxies the traffic.")] = None
    provider_specific: Annotated[
        tuple[ProviderProperty, ...] | None,
        Field(max_length=MAX_PROPERTIES, description="Properties for the webhook provider."),
        ATOMIC_LIST,
    ] = None
    routing: Annotated[
        EndpointRouting | None, Field(description="Health check and routing policy. A provider without them fails.")
    ] = None
    unusable: Annotated[
        tuple[UnusableSetting, ...] | None,
        Field(
            max_length=len(SettingScope),
            description="Set by sources. The Zones that these settings concern leave the hostname's records unchanged.",
        ),
        ATOMIC_LIST,
    ] = None

    @property
    def alias_types(self) -> tuple[RecordType, ...]:
        """The types of the RecordSets for a target that becomes an alias."""
        return (RecordType(self.alias_type),) if self.alias_type else (RecordType.A, RecordType.AAAA)

    @property
    def is_weighted(self) -> bool:
        """Whether the hostname has routing sets, and each set has a weight."""
        sets = self.routing.sets if self.routing is not None else None
        return bool(sets) and all(each.weight is not None for each in sets or ())

    @property
    def set_identifiers(self) -> frozenset[str | None]:
        """The identifiers of the routing sets. Empty if the hostname has no routing policy."""
        sets = self.routing.sets if self.routing is not None else None
        return frozenset(each.id for each in sets or ())

    def for_targets(self, targets: tuple[EndpointTarget, ...]) -> EndpointOptions:
        """Return a copy in which each routing set has `targets`, and the TTL and alias settings of these options.

        A set keeps the values that it already has. Call this before `merge_options` combines several sources of one
        hostname. Otherwise, a set without its own values would get the merged targets and settings of all sources.
        """
        if self.routing is None or not self.routing.sets:
            return self
        own = {
            "targets": targets,
            "ttl": self.ttl,
            "alias": self.alias,
            "alias_type": self.alias_type,
            "evaluate_target_health": self.evaluate_target_health,
        }
        sets = tuple(
            each.model_copy(update={name: value for name, value in own.items() if getattr(each, name) is None})
            for each in self.routing.sets
        )
        return self.model_copy(update={"routing": self.routing.model_copy(update={"sets": sets})})


NO_OPTIONS: Final = EndpointOptions()


def merge_options(options: Iterable[EndpointOptions]) -> EndpointOptions:
    """Combine the options of several sources that request the same hostname.

    The result has the lowest TTL that a source sets. A boolean option is true if any source sets it to true.
    """
    unique = set(options)
    if len(unique) <= 1:
        return next(iter(unique), NO_OPTIONS)
    nested = ("providerSpecific", "routing", "unusable")
    merged = dict(sorted(item for each in unique for item in each.dump().items() if item[0] not in nested))
    if len({each.alias_type for each in unique}) > 1:
        # The sources disagree, so together they need both A and AAAA aliases, which is the default.
        del merged["aliasType"]
    # Provider properties can depend on each other, so take the complete list of one source instead of mixing lists.
    lists = [each.provider_specific for each in unique if each.provider_specific]
    merged["providerSpecific"] = max(lists, key=lambda found: [(each.name, each.value) for each in found], default=None)
    unusable = (setting for each in unique for setting in each.unusable or ())
    merged["unusable"] = first_of_each_scope(sorted(unusable, key=lambda each: (each.scope, each.message)))
    ttl_s = min((each.ttl for each in unique if each.ttl is not None), default=None)
    return EndpointOptions.model_validate({**merged, "ttl": ttl_s, "routing": _merge_routing(unique)})


def _merge_routing(options: Iterable[EndpointOptions]) -> EndpointRouting | None:
    """Combine the routing settings of several sources that request the same hostname.

    If the sources disagree, the result keeps the conflicting values. The later conversion to RecordSets reports them.
    """
    routings = [each.routing or EndpointRouting() for each in options]
    checks = sorted({check for each in routings for check in each.health_checks or ()})
    backup = sorted({target for each in routings for target in each.backup or ()}, key=lambda each: each.value)
    # Truncate the lists, because the model rejects longer ones. Two health checks are enough for the conversion to
    # report a disagreement, and one set above the limit is enough for it to report too many sets.
    merged = EndpointRouting(
        health_checks=tuple(checks[:2]) or None,
        backup=tuple(backup[:MAX_CHECKED_VALUES]) or None,
        sets=tuple(_merge_routing_sets(routings)[: MAX_MEMBERS + 1]) or None,
    )
    return None if merged == EndpointRouting() else merged


def _merge_routing_sets(routings: Sequence[EndpointRouting]) -> list[RoutingSet]:
    """Return the distinct routing sets of all sources, in a stable order.

    If only some sources have sets, add an empty set that represents the sources without a set identifier.
    """
    sets = {member for each in routings for member in each.sets or ()}
    has_plain_source = not all(each.sets for each in routings)
    if sets and has_plain_source:
        sets.add(RoutingSet())
    return sorted(sets, key=lambda each: (each.id or "", each.model_dump_json()))


class EndpointRecords(Model):
    """Records of a type other than A, AAAA and CNAME, which are published as written."""

    type: Annotated[RecordType, Field(description="Record type. Use targets for A, AAAA and CNAME.")]
    ttl: Ttl = None
    rdata: Annotated[
        tuple[str, ...],
        Field(min_length=1, description="Records in zone file syntax, with absolute names."),
        ATOMIC_LIST,
    ]

    def body(self) -> dict[str, Any]:
        """Return the records as RecordSet spec fields. Raises ValueError if they are invalid."""
        if self.type in CONVERTED_TYPES:
            raise ValueError(f"type {self.type} must be declared as targets")
        if len(self.rdata) > MAX_TARGETS:
            raise ValueError(f"type {self.type} must have at most {MAX_TARGETS} records")
        return decode_rrset(self.type, parse_rdatas(self.type.code, self.rdata, dns.name.root))


def are_too_large(records: Iterable[EndpointRecords]) -> bool:
    """Return whether the zone file text of these records exceeds the size limits that bound the time to parse it."""
    return is_too_large([text for each in records for text in each.rdata])


type ParentKey = tuple[str | None, str | None]
"""The Gateway and the ListenerSet that a route is attached to. The pair identifies one of the route's origins."""


class Origin(CompactModel):
    """The properties of a hostname's source, such as its Ingress class, that the selectors of Zones match."""

    kind: Annotated[SourceKind, Field(description="Kind of the object.")]
    ingress_class: Annotated[
        str | None,
        Field(max_length=253, description="Class of the Ingress or Traefik route. Empty for a route without one."),
    ] = None
    predates_class: Annotated[
        bool | None,
        Field(
            description="Whether the hostname was published before this class of a Traefik route was read. "
            "If a Zone leaves it out only because of the class, its records are frozen."
        ),
    ] = None
    gateway: Annotated[
        str | None, Field(max_length=317, description="Namespace and name of the route's Gateway, such as edge/public.")
    ] = None
    listener_set: Annotated[
        str | None,
        Field(max_length=317, description="Namespace and name of the ListenerSet between the route and its Gateway."),
    ] = None
    targets: Annotated[
        tuple[Annotated[str, Field(max_length=253)], ...] | None,
        Field(
            max_length=MAX_TARGETS,
            description="Values of the hostname's targets that belong to this Gateway. Defaults to all of them.",
        ),
        ATOMIC_LIST,
    ] = None
    service_type: Annotated[ServiceType | None, Field(description="Type of the Service.")] = None
    inferred: Annotated[
        bool | None,
        Field(description="Whether the targets were discovered, so that they give way to declared ones."),
    ] = None
    discovered: Annotated[
        tuple[EndpointTarget, ...] | None,
        Field(
            max_length=MAX_TARGETS,
            description="The targets that a target annotation replaces, for the Zones that ignore such annotations.",
        ),
        ATOMIC_LIST,
    ] = None
    internal: Annotated[
        tuple[EndpointTarget, ...] | None,
        Field(
            max_length=MAX_TARGETS,
            description="The internal addresses of a Node, which a private Zone publishes instead of discovered ones.",
        ),
        ATOMIC_LIST,
    ] = None
    lost_at: Annotated[
        str | None,
        Field(
            max_length=MAX_TIME_CHARS,
            description="Time at which the object lost its targets, in RFC 3339 format. During the grace period, "
            "a Zone publishes these targets only while nothing else in the namespace serves the hostname.",
        ),
    ] = None
    discovered_lost_at: Annotated[
        str | None, Field(max_length=MAX_TIME_CHARS, description="Like lostAt, for only the discovered targets.")
    ] = None
    unprogrammed: Annotated[
        bool | None,
        Field(
            description="Whether the Gateway, the ListenerSet or a listener for the hostname reports Programmed=False, "
            "so that these targets replace no lost ones."
        ),
    ] = None

    @property
    def parent_key(self) -> ParentKey:
        return self.gateway, self.listener_set

    @property
    def parent_kind(self) -> ParentKind | None:
        """The kind of object that the route is attached to, or None if the source is not a route."""
        if self.listener_set:
            return ParentKind.LISTENER_SET
        return ParentKind.GATEWAY if self.gateway else None


Origins = Annotated[
    tuple[Origin, ...] | None,
    Field(
        max_length=MAX_ORIGINS,
        description="The object that requested the hostnames, once for each Gateway of a route. Sources set this field. "
        "Without it, Zones select this object by its own kind and labels.",
    ),
    ATOMIC_LIST,
]


class HostnameSpec(CompactModel):
    """The targets and settings of one hostname."""

    hostname: Annotated[str, Field(description="An item of spec.hostnames.")]
    targets: Annotated[
        tuple[EndpointTarget, ...] | None,
        Field(max_length=MAX_TARGETS, description="Targets to use instead of spec.targets."),
        ATOMIC_LIST,
    ] = None
    options: Annotated[EndpointOptions, Field(description="Settings of the records for the targets.")] = NO_OPTIONS
    records: Annotated[tuple[EndpointRecords, ...], Field(description="Records of other types."), ATOMIC_LIST] = ()
    standby: Annotated[
        bool | None,
        Field(description="Whether to omit these targets once another EndpointRecordSet in the namespace has some."),
    ] = None
    restored: Annotated[
        bool | None,
        Field(
            description="Whether the targets date from before the source was restored. They stay until it has new ones."
        ),
    ] = None
    sources: Annotated[
        tuple[str, ...] | None,
        Field(
            description="Sources that generated the hostname, unless that is only the main one for the object's kind. "
            "The hostname is kept while one of them is disabled."
        ),
        ATOMIC_LIST,
    ] = None
    origins: Origins = None

    @property
    def is_own_target(self) -> bool:
        """Whether one of the hostname's targets is the hostname itself, which would be a CNAME or alias loop."""
        return any(each.value == self.hostname for each in self.targets or ())


class EndpointRecordSetSpec(CompactModel):
    """A set of hostnames and their targets."""

    hostnames: Annotated[
        tuple[str, ...],
        Field(
            max_length=MAX_HOSTNAMES,
            description="Fully qualified hostnames, in lowercase and without a trailing dot. The first label may be *. "
            "Empty only if the object's source can publish none of its hostnames.",
            json_schema_extra=_SET,
        ),
    ]
    targets: Annotated[
        tuple[EndpointTarget, ...],
        Field(
            max_length=MAX_TARGETS,
            description="Targets of the hostnames: IP addresses or a single hostname. May be empty with overrides or origins.",
        ),
        ATOMIC_LIST,
    ] = ()
    overrides: Annotated[
        tuple[HostnameSpec, ...] | None,
        Field(max_length=MAX_HOSTNAMES, description="Settings of individual hostnames."),
        ATOMIC_LIST,
    ] = None
    origins: Origins = None
    skipped_origins: Annotated[
        Origins, Field(description="Like origins, for the hostnames that the source has skipped.")
    ] = None
    tls_only_hostnames: Annotated[
        tuple[str, ...] | None,
        Field(max_length=2 * MAX_HOSTNAMES, description="Hostnames that the Ingress lists only in spec.tls."),
        ATOMIC_LIST,
    ] = None
    selector_results: Annotated[
        dict[str, bool] | None,
        Field(
            max_length=MAX_SELECTOR_RESULTS,
            description="Whether the source matches the label and annotation selectors of its Zones, by their digests.",
        ),
    ] = None

    @cached_property
    def has_oversized_records(self) -> bool:
        """Whether the `records` of all hostnames together are too large to parse in one reconcile."""
        return are_too_large(records for each in self.overrides or () for records in each.records)

    @cached_property
    def by_hostname(self) -> Mapping[str, HostnameSpec]:
        """The settings of each hostname. To read only one, use `settings_of`, which does not build the others."""
        return {name: self.settings_of(name) for name in self.hostnames}

    def settings_of(self, hostname: str) -> HostnameSpec:
        """Return a listed hostname's settings. `spec.targets` and `spec.origins` apply unless an override has its own."""
        own = self._overrides_by_hostname.get(hostname) or HostnameSpec(hostname=hostname)
        shared = {"targets": self.targets, "origins": self.origins}
        return own.model_copy(update={key: each for key, each in shared.items() if getattr(own, key) is None})

    @cached_property
    def _overrides_by_hostname(self) -> Mapping[str, HostnameSpec]:
        return {each.hostname: each for each in self.overrides or ()}


class HostnameZone(Model):
    """The Zone that contains a hostname."""

    ref: Annotated[FullRef, Field(description="Reference to the Zone.")]
    domain_name: Annotated[str, Field(description="Domain name of the zone.")]
    provider: Annotated[ProviderRef, Field(description="Provider of the zone.")]


class HostnamePlacement(Model):
    """Whether one Zone publishes a hostname, and why."""

    ref: Annotated[FullRef, Field(description="Reference to the Zone.")]
    reason: Annotated[
        PlacementReason,
        Field(description="The Zone publishes this object's targets if the reason is Selected, Fallback or Default."),
    ]
    message: Annotated[str, Field(description="Explanation of the reason.")]
    warning: Annotated[
        str | None, Field(description="Set if a public Zone has a private address that it would now refuse.")
    ] = None


class HostnameRecordSet(CompactModel):
    """A RecordSet generated for a hostname."""

    ref: Annotated[FullRef, Field(description="Reference to the RecordSet.")]
    name: Annotated[str, Field(description="Name relative to the zone.")]
    type: Annotated[str, Field(description="Record type.")]
    generation: Annotated[int | None, Field(description="Generation of the RecordSet.")] = None
    observed_generation: Annotated[int | None, Field(description="Generation that the conditions are based on.")] = None
    fragment: Annotated[
        Fragment | None,
        Field(description="Content of the RecordSet. Omitted if it could make the status too large."),
    ] = None
    conditions: Conditions = ()


class HostnameState(StrEnum):
    """Whether the records that a source requests for a hostname are published."""

    LIVE = "Live"
    WAITING = "Waiting"
    REFUSED = "Refused"
    FROZEN = "Frozen"


class Publication(CompactModel):
    """The state of a hostname, with its reason and fix."""

    state: Annotated[
        HostnameState,
        Field(
            description="Live: published as requested. Waiting: not yet. Refused: not until someone acts. "
            "Frozen: earlier records stay published, but are not updated."
        ),
    ]
    reason: Annotated[str, Field(description="Machine-readable reason for the state, in CamelCase.")]
    message: Annotated[
        str | None, Field(description="Why the hostname is not live, or why a live one is proxied or not.")
    ] = None
    fix: Annotated[str | None, Field(description="What makes the hostname live.")] = None
    since: Annotated[
        str | None,
        Field(
            description="When the hostname became live or, if it is not live, when that began (RFC 3339).",
            json_schema_extra={"format": "date-time"},
        ),
    ] = None

    @property
    def is_live(self) -> bool:
        return self.state is HostnameState.LIVE


class HostnameStatus(CompactModel):
    """The observed state of one hostname."""

    hostname: Annotated[str, Field(description="The hostname.")]
    publication: Annotated[
        Publication | None, Field(description="State of the hostname. Omitted if it is outside all Zones.")
    ] = None
    zone: Annotated[
        Annotated[HostnameZone, INTERNED] | None,
        Field(description="Zone that contains the hostname, or the oldest of several."),
    ] = None
    placements: Annotated[
        tuple[HostnamePlacement, ...] | None,
        Field(description="Where the hostname is published, and why. Omitted if the only Zone simply publishes it."),
        ATOMIC_LIST,
    ] = None
    record_sets: Annotated[
        tuple[HostnameRecordSet, ...], Field(description="RecordSets generated for the hostname."), ATOMIC_LIST
    ] = ()
    conditions: Conditions = ()


class EndpointRecordSetStatus(CompactModel):
    """The observed state of an EndpointRecordSet."""

    observed_generation: ObservedGeneration = None
    state: Annotated[
        str | None, Field(description="Worst state of the hostnames, or Ignored if all are outside the Zones.")
    ] = None
    reason: Annotated[str | None, Field(description="Machine-readable reason for the state, in CamelCase.")] = None
    message: Annotated[str | None, Field(description="A hostname in that state, and why it is not live.")] = None
    hostname_count: Annotated[int | None, Field(ge=0, description="Number of hostnames in the spec.")] = None
    generated_record_set_count: Annotated[int | None, Field(ge=0, description="Number of generated RecordSets.")] = None
    hostnames: Annotated[
        tuple[HostnameStatus, ...],
        Field(description="Status of each hostname, including those that the source skipped."),
        ATOMIC_LIST,
    ] = ()
    conditions: Conditions = ()


class ConversionResource(Model):
    """A reference to an endpoint conversion API."""

    group: Annotated[str, Field(min_length=1, max_length=253, description="Group of the conversion API.")]
    version: Annotated[
        str | None, Field(max_length=63, description="Version of the conversion API. Defaults to the provider version.")
    ] = None
    resource: Annotated[str, Field(min_length=1, max_length=63, description="Plural name of the resource.")]


class EndpointProviderCapabilitySpec(Model):
    """The registration of an endpoint conversion API for one provider version."""

    provider: Annotated[ProviderRef, Field(description="Provider and version that the capability applies to.")]
    conversion: Annotated[ConversionResource, Field(description="API that converts endpoints to records.")]


class EmptyCapabilityStatus(Model):
    """A placeholder: EndpointProviderCapability has no status."""


type EndpointRecordSet = ApiObject[EndpointRecordSetSpec, EndpointRecordSetStatus]
parse_endpoint_record_set = make_parser(EndpointRecordSetSpec, EndpointRecordSetStatus)
type EndpointProviderCapability = ApiObject[EndpointProviderCapabilitySpec, EmptyCapabilityStatus]
parse_endpoint_provider_capability = make_parser(EndpointProviderCapabilitySpec, EmptyCapabilityStatus)


CONVERSION_KIND: Final = "EndpointRecordSetConversion"
CONVERSION_PLURAL: Final = "endpointrecordsetconversions"
MAX_FRAGMENTS: Final = 10
CONVERTED_TYPES: Final = (RecordType.A, RecordType.AAAA, RecordType.CNAME)


class ConversionStatus(StrEnum):
    """Whether a provider could convert a hostname and its targets to records."""

    SUCCESS = "Success"
    FAILURE = "Failure"


class ConversionZone(Model):
    """The zone that will contain the converted records."""

    domain_name: Annotated[str, Field(min_length=1, max_length=253, description="Domain name of the zone.")]
    id: Annotated[str | None, Field(description="Hosted zone ID. Set only if an alias is requested.")] = None


class ConversionInput(CompactModel):
    """One hostname and its targets."""

    hostname: Annotated[str, Field(min_length=1, max_length=253, description="Fully qualified hostname.")]
    name: Annotated[str, Field(min_length=1, max_length=253, description="The hostname relative to the zone.")]
    zone: Annotated[ConversionZone, INTERNED, Field(description="Zone of the hostname.")]
    targets: Annotated[
        tuple[EndpointTarget, ...],
        Field(min_length=1, max_length=MAX_TARGETS, description="Targets that the hostname resolves to."),
        ATOMIC_LIST,
    ]
    options: Annotated[EndpointOptions | None, Field(description="Requested settings of the records.")] = None


class ConversionSpec(Model):
    """An endpoint conversion request."""

    uid: Annotated[str, Field(min_length=1, max_length=128, description="Request ID, copied to the response.")]
    input: Annotated[ConversionInput, Field(description="Endpoint to convert.")]


class Fragment(CompactModel):
    """The content of one RecordSet to generate."""

    type: Annotated[RecordType, Field(description="A, AAAA or CNAME.")]
    name: Annotated[str, Field(description="Name relative to the zone. Must equal the name in the input.")]
    ttl: Annotated[int | None, Field(ge=1, le=MAX_TTL_S, description="Time to live in seconds.")] = None
    a: Annotated[ABody | None, Field(description="Record data for type A.")] = None
    aaaa: Annotated[AAAABody | None, Field(description="Record data for type AAAA.")] = None
    cname: Annotated[CNAMEBody | None, Field(description="Record data for type CNAME.")] = None
    options: Annotated[dict[str, Any] | None, Field(description="Provider-specific options.")] = None


class ConversionResult(Model):
    """The outcome of a conversion and the reason for a failure."""

    status: Annotated[ConversionStatus, Field(description="Success or Failure.")]
    reason: Annotated[str, Field(max_length=128, description="Machine-readable failure reason, in CamelCase.")] = ""
    message: Annotated[str, Field(max_length=2048, description="Human-readable explanation of the failure.")] = ""


class ConversionOutput(Model):
    """The records that an endpoint was converted to."""

    fragments: Annotated[
        tuple[Fragment, ...],
        Field(max_length=MAX_FRAGMENTS, description="One entry for each RecordSet to generate."),
        ATOMIC_LIST,
    ] = ()


class ConversionResponse(Model):
    """An endpoint conversion response."""

    uid: Annotated[str, Field(description="ID of the request.")]
    result: Annotated[ConversionResult, Field(description="Outcome of the conversion.")]
    output: Annotated[ConversionOutput | None, Field(description="Converted records. Set only on success.")] = None


@dataclass(frozen=True, slots=True)
class Unconvertible:
    """The CamelCase reason and the message for an endpoint that a provider cannot convert."""

    reason: str
    message: str


type ConvertFunc = Callable[[ConversionInput], tuple[Fragment, ...] | Unconvertible]
"""A provider's conversion function. It must be pure and fast, because it runs on the event loop."""


@dataclass(frozen=True, slots=True)
class EndpointConversion:
    """How one provider version converts a hostname and its targets to the content of RecordSets.

    Attributes:
        convert: The provider's function. It can ignore `options.routing`, because the conversion API adds routing to
            the function's results.
        routing_policies: The policies of `options.routing` that the provider supports. An empty tuple means only health
            checks, and None means not even those.
        has_native_routing: Whether a member of a routing policy can be an alias, and can name one of the provider's own
            health checks by ID.
        warn: Returns a warning about a conversion that has succeeded, or an empty string.
    """

    provider: ProviderRef
    convert: ConvertFunc
    routing_policies: tuple[str, ...] | None = ()
    has_native_routing: bool = False
    warn: Callable[[ConversionInput], str] | None = None

    @property
    def resource(self) -> ResourceRef:
        """The cluster-scoped resource that accepts conversion requests."""
        group = f"endpoint.{self.provider.name}"
        return ResourceRef(group, ENDPOINT_VERSION, CONVERSION_PLURAL, CONVERSION_KIND, namespaced=False)

    def capability(self) -> dict[str, Any]:
        """Return the EndpointProviderCapability manifest that registers this conversion."""
        ref = ENDPOINT_PROVIDER_CAPABILITIES
        conversion = {"group": self.resource.group, "version": self.resource.version, "resource": CONVERSION_PLURAL}
        return {
            "apiVersion": ref.api_version,
            "kind": ref.kind,
            "metadata": {"name": f"{self.provider.name}-{self.provider.version}"},
            "spec": {"provider": self.provider.dump(), "conversion": conversion},
        }


def address_fragments(name: str, addresses: tuple[str, ...], ttl_s: int) -> tuple[Fragment, ...]:
    """Group addresses into A and AAAA fragments, without duplicates. Raise ValueError for an invalid address."""
    parsed = list(dict.fromkeys(map(ip_address, addresses)))
    ipv4 = tuple(str(item) for item in parsed if isinstance(item, IPv4Address))
    ipv6 = tuple(str(item) for item in parsed if not isinstance(item, IPv4Address))
    fragments = []
    if ipv4:
        fragments.append(Fragment(type=RecordType.A, name=name, ttl=ttl_s, a=ABody(addresses=ipv4)))
    if ipv6:
        fragments.append(Fragment(type=RecordType.AAAA, name=name, ttl=ttl_s, aaaa=AAAABody(addresses=ipv6)))
    return tuple(fragments)


def split_targets(endpoint: ConversionInput) -> tuple[tuple[str, ...], tuple[str, ...]] | Unconvertible:
    """Return the unique (addresses, hostnames) among the targets. An endpoint must not mix the two."""
    addresses = tuple(dict.fromkeys(item.value for item in endpoint.targets if item.type is TargetType.IP_ADDRESS))
    names = tuple(dict.fromkeys(item.value for item in endpoint.targets if item.type is TargetType.HOSTNAME))
    if addresses and names:
        return Unconvertible("MixedTargets", "Targets must be either IP addresses or hostnames, not both.")
    for item in addresses:
        if not is_address(item):
            return Unconvertible("InvalidTarget", f"Target {item!r} is not a valid IPv4 or IPv6 address.")
    return addresses, names


def convert_to_standard_records(endpoint: ConversionInput, *, apex_alias: bool) -> tuple[Fragment, ...] | Unconvertible:
    """Convert addresses to A and AAAA records, or one hostname to a CNAME. An apex CNAME requires `apex_alias`."""
    split = split_targets(endpoint)
    if isinstance(split, Unconvertible):
        return split
    addresses, names = split
    ttl_s = (endpoint.options or NO_OPTIONS).ttl or DEFAULT_TTL_S
    if addresses:
        return address_fragments(endpoint.name, addresses, ttl_s)
    if len(names) > 1:
        return Unconvertible("SeveralHostnames", f"A CNAME must have exactly one target, got {len(names)} hostnames.")
    if endpoint.name == "@" and not apex_alias:
        return Unconvertible(
            "ApexHostname", f"{endpoint.hostname} is a zone apex and cannot have a CNAME; use IP address targets."
        )
    cname = CNAMEBody(target=names[0])
    return (Fragment(type=RecordType.CNAME, name=endpoint.name, ttl=ttl_s, cname=cname),)
