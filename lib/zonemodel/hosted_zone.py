"""The HostedZone resource. The manager writes its spec and the name servers write its status.

A HostedZone is either a manifest, which describes a whole zone, or an immutable page of a large zone's record
sets.
"""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from enum import StrEnum
from typing import Annotated, Any, Final

import dns.rdatatype
from pydantic import Field, WithJsonSchema, WrapValidator

from lib.base.model import Model
from lib.zonemodel.records import MAX_TTL_S, RecordBodies, RecordType
from lib.zonemodel.records.model import ATOMIC_LIST

GROUP: Final = "hosted.dns.appthrust.io"
VERSION: Final = "v1alpha1"
KIND: Final = "HostedZone"
PLURAL: Final = "hostedzones"

Digest = Annotated[str, Field(pattern=r"^sha256:[0-9a-f]{64}$")]

AWAITS_CUT_ANNOTATION: Final = f"{GROUP}/awaits-cut"
"""Marks the manifest of a new zone. A name server that has its signed parent loads it only together with the zone cut."""
SERVER_GROUP_LABEL: Final = f"{GROUP}/server-group"
"""The label of a manifest and its pages that names the group of name servers that serves them."""
DEFAULT_SERVER_GROUP: Final = ""
"""The group of the HostedZones without that label."""
SERVER_GROUP_PATTERN: Final = r"^[a-z]([a-z0-9-]{0,18}[a-z0-9])?$"
"""A group's name is short, because it is part of the name of a Service."""
GROUP_PREAMBLE: Final = b"\0\0\x80server-group="
"""The start of the first TCP message from a name server to the update gateway. The name of its group follows.

It has the QR bit of a response, so name servers never forward one from a client.
"""


def validate_server_group(name: str) -> str | None:
    """Return an error message unless `name` can be the name of an additional server group."""
    if name == "default":
        return "must not be default; omit the name to use the default group"
    if not re.fullmatch(SERVER_GROUP_PATTERN, name):
        return "must be 1 to 20 lowercase letters, digits or hyphens, start with a letter and not end with a hyphen"
    return None


def group_labels(group: str) -> dict[str, str]:
    """Return the labels of a group's HostedZones."""
    return {SERVER_GROUP_LABEL: group} if group else {}


def group_of_labels(labels: Mapping[str, str]) -> str:
    return labels.get(SERVER_GROUP_LABEL, DEFAULT_SERVER_GROUP)


def group_selector(group: str) -> str:
    """Return the label selector for a group's HostedZones."""
    return f"{SERVER_GROUP_LABEL}={group}" if group else f"!{SERVER_GROUP_LABEL}"


def group_service(default_service: str, group: str) -> str:
    """Return the name of a group's Service, given that of the default group."""
    return f"{default_service}-group-{group}" if group else default_service


def _list_map(*keys: str) -> dict[str, Any]:
    return {"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": list(keys)}


class Source(Model):
    """The ZoneUnit from which a snapshot was built."""

    name: Annotated[str, Field(description="Name of the ZoneUnit, in the same namespace.")]
    uid: Annotated[str, Field(description="UID of the ZoneUnit.")]
    generation: Annotated[int, Field(ge=0, description="Generation of the ZoneUnit that the snapshot reflects.")]


class SOATimers(Model):
    """SOA timer values (RFC 1035 section 3.3.13) and related apex settings."""

    refresh: Annotated[
        int, Field(ge=1, le=MAX_TTL_S, description="Interval in seconds at which secondaries check for changes.")
    ] = 600
    retry: Annotated[
        int, Field(ge=1, le=MAX_TTL_S, description="Seconds before a secondary retries a failed refresh.")
    ] = 120
    expire: Annotated[
        int, Field(ge=1, le=MAX_TTL_S, description="Seconds after which an unrefreshed secondary stops answering.")
    ] = 1209600
    ttl: Annotated[int, Field(ge=0, le=MAX_TTL_S, description="TTL in seconds of the SOA record.")] = 3600
    ns_ttl: Annotated[
        int | None,
        Field(alias="nsTTL", ge=0, le=MAX_TTL_S, description="TTL in seconds of the apex NS set. Defaults to ttl."),
    ] = None
    min_serial: Annotated[
        int | None,
        Field(
            ge=0, le=2**32 - 1, description="Lowest serial to publish (RFC 1982). Set it above a previous primary's."
        ),
    ] = None


class SOA(SOATimers):
    """The fields of a zone's SOA record, except the serial."""

    mname: Annotated[str, Field(description="Primary name server of the zone: absolute, lowercase, no trailing dot.")]
    rname: Annotated[
        str, Field(description="Mailbox of the person responsible, as a domain name without trailing dot.")
    ]
    minimum: Annotated[
        int, Field(ge=0, le=MAX_TTL_S, description="Seconds that a negative answer may be cached (RFC 2308).")
    ] = 300


MAX_NAME_SERVERS: Final = 64
"""The apex NS set is not paged. It is in the manifest and in the Zone's status, which every rollout rewrites."""


class NameServer(Model):
    """An authoritative name server for the zone."""

    name: Annotated[str, Field(description="Name of the server: absolute, lowercase, no trailing dot.")]
    addresses: Annotated[
        tuple[str, ...],
        Field(
            description="IPv4 and IPv6 addresses. Required if the name is inside the zone.",
            json_schema_extra={"x-kubernetes-list-type": "set"},
        ),
    ] = ()


class Transfer(Model):
    """Zone transfer access control and NOTIFY targets."""

    allow: Annotated[
        tuple[str, ...],
        Field(
            description="Addresses, prefixes or key:<name> entries that may transfer the zone.",
            json_schema_extra={"x-kubernetes-list-type": "set"},
        ),
    ] = ()
    notify: Annotated[
        tuple[str, ...],
        Field(
            description="Secondaries, as ADDRESS[:PORT][#KEY], that are sent a NOTIFY after each change (RFC 1996).",
            json_schema_extra={"x-kubernetes-list-type": "set"},
        ),
    ] = ()


SIGNER_TYPES: Final = {
    name: RecordType.parse(name) or RecordType.unlisted(name)
    for name in ("DNSKEY", "CDS", "CDNSKEY", "RRSIG", "NSEC", "NSEC3", "NSEC3PARAM")
}
"""The types that DNSSEC signing generates."""


class Variant(Model):
    """One of the alternative answers for a weighted record set."""

    weight: Annotated[int, Field(ge=1, le=65535, description="Share of the answers, relative to the other variants.")]
    values: Annotated[tuple[str, ...], Field(min_length=1, description="Addresses, or one CNAME target."), ATOMIC_LIST]
    signatures: Annotated[
        tuple[str, ...] | None, Field(description="RRSIG records of these values as base64 RDATA."), ATOMIC_LIST
    ] = None


def wire_type(code: int) -> RecordType:
    """Return the type of a record set in `wire` form. Unlike a RecordSet, a transferred zone can have any type."""
    name = dns.rdatatype.to_text(dns.rdatatype.RdataType.make(code))
    return SIGNER_TYPES.get(name) or RecordType.from_code(code) or RecordType.unlisted(f"TYPE{code}")


def _parse_type(value: object, parse: Callable[[object], RecordType]) -> RecordType:
    if re.fullmatch("TYPE[0-9]{1,5}", str(value)) and (found := wire_type(int(str(value)[4:]))) == value:
        return found
    return SIGNER_TYPES.get(str(value)) or parse(value)


class HostedRecordSet(RecordBodies):
    """A record set in a hosted zone."""

    name: Annotated[str, Field(description="Name relative to the zone, such as www, *.apps, or @ for the apex.")]
    type: Annotated[
        RecordType,
        WrapValidator(_parse_type),
        WithJsonSchema({"type": "string", "maxLength": 16, "pattern": "^[A-Z][A-Z0-9]*$"}),
        Field(description="Record type."),
    ]
    ttl: Annotated[int, Field(ge=0, le=MAX_TTL_S, description="TTL in seconds.")]
    wire: Annotated[
        tuple[str, ...] | None,
        Field(description="Generated DNSSEC records, or transferred records, as base64 RDATA instead of a body."),
        ATOMIC_LIST,
    ] = None
    variants: Annotated[
        tuple[Variant, ...] | None,
        Field(description="Answers of which each query gets one. Zone transfers and ANY queries get the body instead."),
        ATOMIC_LIST,
    ] = None

    def with_signatures(self, signatures: Iterable[tuple[str, ...] | None]) -> HostedRecordSet:
        """Return a copy in which each variant has the corresponding signatures."""
        if self.variants is None:
            return self
        pairs = zip(self.variants, signatures, strict=False)
        variants = tuple(variant.model_copy(update={"signatures": each}) for variant, each in pairs)
        return self.model_copy(update={"variants": variants})


RecordSets = Annotated[
    tuple[HostedRecordSet, ...],
    Field(description="Record sets, one for each owner name and type.", json_schema_extra=_list_map("name", "type")),
]


class PageRef(Model):
    """A reference to a page of record sets."""

    name: Annotated[str, Field(description="Name of the HostedZone that holds the page, in the same namespace.")]
    digest: Annotated[Digest, Field(description="Digest of the page's record sets.")]


class Page(Model):
    """A subset of a large zone's record sets."""

    zone: Annotated[str, Field(description="Name of the main HostedZone that this page belongs to.")]
    digest: Annotated[Digest, Field(description="Digest of the record sets of this page.")]
    record_sets: RecordSets = ()


class SecondaryState(Model):
    """What name servers need to know about a snapshot that was transferred from a primary."""

    primaries: Annotated[
        tuple[str, ...], Field(description="IP addresses whose NOTIFY messages are accepted."), ATOMIC_LIST
    ] = ()
    expired: Annotated[
        bool, Field(description="Whether the copy has expired. Queries are then answered with SERVFAIL.")
    ] = False


class HostedZoneSpec(Model):
    """The content of a zone, or one page of a large zone. A page sets only the `page` field."""

    domain_name: Annotated[str | None, Field(description="Apex of the zone: lowercase ASCII, no trailing dot.")] = None
    source: Annotated[Source | None, Field(description="The ZoneUnit from which this snapshot was built.")] = None
    serial: Annotated[
        int | None,
        Field(ge=0, le=2**32 - 1, description="SOA serial. It increases whenever the digest changes (RFC 1982)."),
    ] = None
    serial_offset: Annotated[
        int | None,
        Field(
            ge=0,
            le=2**32 - 1,
            description="How far the serial was ahead of Unix time when it last jumped. Used to advance it after a restore.",
        ),
    ] = None
    soa_signatures: Annotated[
        tuple[str, ...] | None,
        Field(
            description="RRSIG records of the SOA as base64 RDATA. Like the serial, they are not part of the digest."
        ),
        ATOMIC_LIST,
    ] = None
    soa: Annotated[SOA | None, Field(description="Start of authority values of the zone.")] = None
    name_servers: Annotated[
        tuple[NameServer, ...],
        Field(description="Name servers of the zone, served as its apex NS set.", json_schema_extra=_list_map("name")),
    ] = ()
    transfer: Annotated[Transfer | None, Field(description="Zone transfer permissions and notifications.")] = None
    secondary: Annotated[
        SecondaryState | None,
        Field(description="Set for a secondary zone, whose serial is the primary's. It is not part of the digest."),
    ] = None
    digest: Annotated[
        Digest | None, Field(description="Digest of the zone's content and settings, excluding the serial.")
    ] = None
    record_sets: RecordSets = ()
    pages: Annotated[
        tuple[PageRef, ...],
        Field(
            description="Pages that contain the record sets, if the zone is too large to store them inline.",
            json_schema_extra=_list_map("name"),
        ),
    ] = ()
    page: Annotated[
        Page | None, Field(description="Page content. Set only if this object is a page of another HostedZone.")
    ] = None


class ServerState(StrEnum):
    """The result of loading the latest snapshot on a name server."""

    SERVING = "Serving"
    REJECTED = "Rejected"


MAX_MISSING_KEYS: Final = 16
MISSING_KEYS_FIELD: Final = "missingTransferKeys"
"""The field of a Zone's `status.provider.data` that has the result of `find_missing_keys`."""


class ServerStatus(Model):
    """The status of the zone on one name server. Each server updates only its own entry."""

    name: Annotated[str, Field(description="Name of the server (its pod name in a cluster).")]
    observed_generation: Annotated[
        int, Field(ge=0, description="Generation of the HostedZone that the server last processed.")
    ]
    serial: Annotated[int, Field(ge=0, le=2**32 - 1, description="SOA serial that the server is serving.")]
    digest: Annotated[str, Field(description="Digest of the snapshot being served, or empty if there is none.")]
    state: Annotated[ServerState, Field(description="Serving, or Rejected when the newest snapshot could not be used.")]
    message: Annotated[str, Field(max_length=2048, description="Why a snapshot was rejected; empty otherwise.")] = ""
    notifications: Annotated[
        int | None,
        Field(ge=0, description="Increases when a primary sends a NOTIFY, which makes the manager refresh the zone."),
    ] = None
    missing_keys: Annotated[
        tuple[Annotated[str, Field(max_length=1024)], ...] | None,
        Field(
            max_length=MAX_MISSING_KEYS,
            json_schema_extra={"x-kubernetes-list-type": "atomic"},
            description="TSIG keys that the zone's transfer rules name and the server lacks.",
        ),
    ] = None
    last_transition_time: Annotated[
        str,
        Field(
            description="Time of the last change of this entry (RFC 3339).", json_schema_extra={"format": "date-time"}
        ),
    ]


def find_missing_keys(reports: Iterable[ServerStatus]) -> list[str]:
    """Return the TSIG keys that all reporting servers lack. It is normal that only the primary server has a key."""
    missing = [set(each.missing_keys or ()) for each in reports]
    return sorted(set.intersection(*missing)) if missing else []


def describe_missing_keys(keys: Sequence[str]) -> str:
    return (
        f"The transfer rules name the TSIG key {', '.join(keys)}, which no name server has; "
        "correct the name, or add the key to --tsig-keys or to the chart's tsigSecretName."
    )


class HostedZoneStatus(Model):
    """The status reported by the name servers."""

    servers: Annotated[
        tuple[ServerStatus, ...],
        Field(description="One entry for each name server.", json_schema_extra=_list_map("name")),
    ] = ()
