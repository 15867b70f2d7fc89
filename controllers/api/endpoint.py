"""Endpoint kinds (group endpoint.dns.appthrust.io): names to publish with what they point at, and who converts them for a provider.

Owns the types, labels, annotations and reasons. Knows no provider.

`EndpointRecordSetConversion`: the question what records an endpoint becomes at a provider, and its answer.

Created and answered in one request, stored nowhere. Owns the shapes and how a provider states its conversion. Decides nothing.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from enum import StrEnum
from ipaddress import IPv4Address, ip_address
from typing import Annotated, Any, Final

from pydantic import Field

from controllers.api.condition import Conditions
from controllers.api.meta import ApiObject, FullRef, ProviderRef, make_parser
from kube.objects import ResourceRef
from zonemodel.model import Model
from zonemodel.records import MAX_TTL_S, RecordType
from zonemodel.records.address import AAAABody, ABody
from zonemodel.records.cname import CNAMEBody

ENDPOINT_GROUP: Final = "endpoint.dns.appthrust.io"
ENDPOINT_VERSION: Final = "v1alpha1"

ENDPOINT_RECORD_SETS: Final = ResourceRef(ENDPOINT_GROUP, ENDPOINT_VERSION, "endpointrecordsets", "EndpointRecordSet")
ENDPOINT_PROVIDER_CAPABILITIES: Final = ResourceRef(
    ENDPOINT_GROUP, ENDPOINT_VERSION, "endpointprovidercapabilities", "EndpointProviderCapability", namespaced=False
)

MANAGED_BY_LABEL: Final = "app.kubernetes.io/managed-by"
ENDPOINT_MANAGER: Final = "dns-api-endpoint"
"""Field manager of generated RecordSets, and the value of their managed-by label."""
OWNER_NAMESPACE_LABEL: Final = f"{ENDPOINT_GROUP}/endpointrecordset-namespace"
OWNER_NAME_LABEL: Final = f"{ENDPOINT_GROUP}/endpointrecordset-name"
HOSTNAME_ANNOTATION: Final = f"{ENDPOINT_GROUP}/hostname"
"""On a generated RecordSet: the hostname that it was made for."""
ADOPTION_ANNOTATION: Final = f"{ENDPOINT_GROUP}/route53-recordset-adoption"
"""On a Zone, with the value `enabled`: generated RecordSets take records over that are there already."""
RETIREMENT_ANNOTATION: Final = f"{ENDPOINT_GROUP}/retirement"
"""On a Zone, a source or an EndpointRecordSet, with the value `disabled`: addresses are given up without a RecordWithdrawal."""
OMITTED_HOSTNAMES_ANNOTATION: Final = f"{ENDPOINT_GROUP}/left-out"
"""On an EndpointRecordSet: hostnames that its source did not put in, with reason and message, as JSON."""

MAX_HOSTNAMES: Final = 500
MAX_TARGETS: Final = 100
MAX_LABEL_CHARS: Final = 63
"""Names of EndpointRecordSets stand in a label of what is made for them, so they are no longer than a label's value."""

_SET: Final = {"x-kubernetes-list-type": "set"}
_ATOMIC: Final = {"x-kubernetes-list-type": "atomic"}
RESOLVED: Final = "Resolved"


class TargetType(StrEnum):
    """What an endpoint is reached by."""

    HOSTNAME = "Hostname"
    IP_ADDRESS = "IPAddress"


class EndpointReason(StrEnum):
    """Reasons of the condition Resolved."""

    RESOLVED = "Resolved"
    HOSTNAMES_NOT_RESOLVED = "HostnamesNotResolved"
    INVALID_HOSTNAME = "InvalidHostname"
    TOO_MANY_HOSTNAMES = "TooManyHostnames"
    ROUTE_NOT_ACCEPTED = "RouteNotAccepted"
    NO_MATCHING_LISTENER = "NoMatchingListener"
    UNSUPPORTED_ANNOTATION = "UnsupportedAnnotation"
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


UNKNOWN_REASONS: Final = frozenset({EndpointReason.CONVERSION_UNAVAILABLE, EndpointReason.NAMESPACE_NOT_RESOLVED})
"""Reasons that stand with Unknown: what is missing may come by itself. All others but Resolved stand with False."""


class EndpointTarget(Model):
    """What a hostname points at."""

    type: Annotated[TargetType, Field(description="Hostname or IPAddress.")]
    value: Annotated[
        str,
        Field(
            min_length=1,
            max_length=253,
            description="Canonical address, or a lowercase name without the trailing dot.",
        ),
    ]


class EndpointRecordSetSpec(Model):
    """Names and the targets that all of them point at."""

    hostnames: Annotated[
        tuple[str, ...],
        Field(
            min_length=1,
            max_length=MAX_HOSTNAMES,
            description="Absolute names: lowercase, no trailing dot; the first label may be *.",
            json_schema_extra=_SET,
        ),
    ]
    targets: Annotated[
        tuple[EndpointTarget, ...],
        Field(
            min_length=1,
            max_length=MAX_TARGETS,
            description="Addresses, or one name.",
            json_schema_extra=_ATOMIC,
        ),
    ]


class HostnameZone(Model):
    """The zone that a hostname was found to belong to."""

    ref: Annotated[FullRef, Field(description="The Zone.")]
    domain_name: Annotated[str, Field(description="Apex of the zone.")]
    provider: Annotated[ProviderRef, Field(description="Provider of the zone.")]


class HostnameRecordSet(Model):
    """One RecordSet that was made for a hostname."""

    ref: Annotated[FullRef, Field(description="The RecordSet.")]
    name: Annotated[str, Field(description="Name relative to the zone.")]
    type: Annotated[str, Field(description="Record type.")]
    fragment: Annotated[int, Field(ge=0, description="Place of its content among the fragments of the conversion.")]
    conditions: Conditions = ()


class HostnameStatus(Model):
    """What became of one hostname."""

    hostname: Annotated[str, Field(description="The hostname.")]
    zone: Annotated[HostnameZone | None, Field(description="Zone that it belongs to.")] = None
    record_sets: Annotated[
        tuple[HostnameRecordSet, ...],
        Field(description="RecordSets that were made for it.", json_schema_extra=_ATOMIC),
    ] = ()
    conditions: Conditions = ()


class EndpointRecordSetStatus(Model):
    """What became of the hostnames."""

    observed_generation: Annotated[int | None, Field(ge=0, description="Generation that the conditions speak of.")] = (
        None
    )
    hostname_count: Annotated[int | None, Field(ge=0, description="How many hostnames the spec has.")] = None
    hostnames: Annotated[
        tuple[HostnameStatus, ...],
        Field(
            description="Each hostname, those that were left out too.",
            json_schema_extra=_ATOMIC,
        ),
    ] = ()
    conditions: Conditions = ()


class ConversionResource(Model):
    """The API that converts."""

    group: Annotated[str, Field(min_length=1, max_length=253, description="Group of the conversion API.")]
    version: Annotated[
        str | None, Field(max_length=63, description="Version of the conversion API; that of the provider by default.")
    ] = None
    resource: Annotated[str, Field(min_length=1, max_length=63, description="Plural name of the resource.")]


class EndpointProviderCapabilitySpec(Model):
    """Who converts endpoints for a provider version."""

    provider: Annotated[ProviderRef, Field(description="Provider and version that zones name.")]
    conversion: Annotated[ConversionResource, Field(description="API that endpoints are converted by.")]


class EmptyCapabilityStatus(Model):
    """Capabilities have no status."""


EndpointRecordSet = ApiObject[EndpointRecordSetSpec, EndpointRecordSetStatus]
parse_endpoint_record_set = make_parser(EndpointRecordSetSpec, EndpointRecordSetStatus)
EndpointProviderCapability = ApiObject[EndpointProviderCapabilitySpec, EmptyCapabilityStatus]
parse_endpoint_provider_capability = make_parser(EndpointProviderCapabilitySpec, EmptyCapabilityStatus)


CONVERSION_KIND: Final = "EndpointRecordSetConversion"
CONVERSION_PLURAL: Final = "endpointrecordsetconversions"
DEFAULT_TTL_S: Final = 300
MAX_FRAGMENTS: Final = 10
CONVERTED_TYPES: Final = (RecordType.A, RecordType.AAAA, RecordType.CNAME)


class ConversionStatus(StrEnum):
    """Whether an endpoint could be converted."""

    SUCCESS = "Success"
    FAILURE = "Failure"


class ConversionZone(Model):
    """The zone that the records are for."""

    domain_name: Annotated[str, Field(min_length=1, max_length=253, description="Apex of the zone.")]


class ConversionInput(Model):
    """One hostname and its targets."""

    hostname: Annotated[str, Field(min_length=1, max_length=253, description="The hostname, absolute.")]
    name: Annotated[str, Field(min_length=1, max_length=253, description="The hostname relative to the zone.")]
    zone: Annotated[ConversionZone, Field(description="Zone of the hostname.")]
    targets: Annotated[
        tuple[EndpointTarget, ...],
        Field(
            min_length=1,
            max_length=MAX_TARGETS,
            description="What the hostname points at.",
            json_schema_extra={"x-kubernetes-list-type": "atomic"},
        ),
    ]


class ConversionSpec(Model):
    """The question."""

    uid: Annotated[str, Field(min_length=1, max_length=128, description="Identifies the question in the answer.")]
    input: Annotated[ConversionInput, Field(description="What is to be converted.")]


class Fragment(Model):
    """Content of one RecordSet."""

    type: Annotated[RecordType, Field(description="A, AAAA or CNAME.")]
    name: Annotated[str, Field(description="Name relative to the zone, that of the input.")]
    ttl: Annotated[int | None, Field(ge=1, le=MAX_TTL_S, description="Time to live in seconds.")] = None
    a: Annotated[ABody | None, Field(description="Body of an A record set.")] = None
    aaaa: Annotated[AAAABody | None, Field(description="Body of an AAAA record set.")] = None
    cname: Annotated[CNAMEBody | None, Field(description="Body of a CNAME record set.")] = None
    options: Annotated[dict[str, Any] | None, Field(description="Settings of the provider.")] = None


class ConversionResult(Model):
    """Whether it could be converted, and why not."""

    status: Annotated[ConversionStatus, Field(description="Success or Failure.")]
    reason: Annotated[str, Field(max_length=128, description="Why, as one CamelCase word for programs.")] = ""
    message: Annotated[str, Field(max_length=2048, description="Why, for people.")] = ""


class ConversionOutput(Model):
    """What it was converted into."""

    fragments: Annotated[
        tuple[Fragment, ...],
        Field(
            max_length=MAX_FRAGMENTS,
            description="Contents of RecordSets.",
            json_schema_extra={"x-kubernetes-list-type": "atomic"},
        ),
    ] = ()


class ConversionResponse(Model):
    """The answer."""

    uid: Annotated[str, Field(description="That of the question.")]
    result: Annotated[ConversionResult, Field(description="Whether it could be converted.")]
    output: Annotated[ConversionOutput | None, Field(description="Present on success.")] = None


@dataclass(frozen=True, slots=True)
class Unconvertible:
    """Why a provider has no records for an endpoint: one CamelCase word and a sentence."""

    reason: str
    message: str


ConvertFunc = Callable[[ConversionInput], tuple[Fragment, ...] | Unconvertible]
"""A provider's conversion: pure, and quick enough to run between two other requests."""


@dataclass(frozen=True, slots=True)
class EndpointConversion:
    """How one provider version converts endpoints. `provider` is what Zones name; the API's group is made from its name."""

    provider: ProviderRef
    convert: ConvertFunc

    @property
    def resource(self) -> ResourceRef:
        """The cluster-scoped resource that questions are created in."""
        group = f"endpoint.{self.provider.name}"
        return ResourceRef(group, ENDPOINT_VERSION, CONVERSION_PLURAL, CONVERSION_KIND, namespaced=False)

    def capability(self) -> dict[str, Any]:
        """Return the EndpointProviderCapability that leads to the API, ready to be applied."""
        ref = ENDPOINT_PROVIDER_CAPABILITIES
        conversion = {"group": self.resource.group, "version": self.resource.version, "resource": CONVERSION_PLURAL}
        return {
            "apiVersion": ref.api_version,
            "kind": ref.kind,
            "metadata": {"name": f"{self.provider.name}-{self.provider.version}"},
            "spec": {"provider": self.provider.dump(), "conversion": conversion},
        }


def address_fragments(name: str, addresses: tuple[str, ...], ttl_s: int) -> tuple[Fragment, ...]:
    """Return the A and AAAA fragments of addresses, each address once and in their order. Raises ValueError for no address."""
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
    """Return the addresses and the names among the targets, each once; an endpoint is reached by one kind only."""
    addresses = tuple(dict.fromkeys(item.value for item in endpoint.targets if item.type is TargetType.IP_ADDRESS))
    names = tuple(dict.fromkeys(item.value for item in endpoint.targets if item.type is TargetType.HOSTNAME))
    if addresses and names:
        return Unconvertible("MixedTargets", "The targets are addresses and names; allowed are addresses, or names.")
    try:
        for item in addresses:
            ip_address(item)
    except ValueError:
        return Unconvertible("InvalidTarget", f"The target {item!r} is no IPv4 or IPv6 address.")
    return addresses, names


def convert_to_standard_records(
    endpoint: ConversionInput, *, apex_alias: bool, ttl_s: int = DEFAULT_TTL_S
) -> tuple[Fragment, ...] | Unconvertible:
    """Convert as plain DNS does it: addresses to A and AAAA, one name to a CNAME; at the apex that only with `apex_alias`."""
    split = split_targets(endpoint)
    if isinstance(split, Unconvertible):
        return split
    addresses, names = split
    if addresses:
        return address_fragments(endpoint.name, addresses, ttl_s)
    if len(names) > 1:
        return Unconvertible("SeveralHostnames", f"A CNAME has one target, found {len(names)} names.")
    if endpoint.name == "@" and not apex_alias:
        return Unconvertible("ApexHostname", f"{endpoint.hostname} is the apex of its zone, where no CNAME can stand.")
    cname = CNAMEBody(target=names[0])
    return (Fragment(type=RecordType.CNAME, name=endpoint.name, ttl=ttl_s, cname=cname),)
