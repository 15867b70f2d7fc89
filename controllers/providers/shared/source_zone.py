"""A zone as it was read from a file or a DNS service, before it is converted to RecordSets."""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, Final

import dns.exception
import dns.name
import dns.rdatatype

from lib.base.spelling import is_one_edit_away
from lib.zonemodel import rdtype
from lib.zonemodel.name import OwnerName, WireName, is_within
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.model import name_text
from lib.zonemodel.rrset import RRset, ZoneData
from lib.zonemodel.zonefile.reader import Location, ZoneFileError, parse_origin

ADDRESS_TYPES: Final = (RecordType.A, RecordType.AAAA)
ALIAS_TTL_S: Final = 60
"""The TTL for an imported alias if the file or DNS service states no TTL."""

_SERVICE_FEATURES: Final = frozenset(
    {"AKAMAICDN", "AKAMAITLC", "ALIAS", "ANAME", "FRAME", "LUA", "REDIRECT", "URL", "URL301", "URLFWD"}
)
"""What DNS services list among the record types, although no query returns it."""

UNKNOWN_NAME: Final = "(no name)"
"""The name to report for a skipped record whose owner name cannot be parsed."""

type SetKey = tuple[WireName, str]
"""The owner name and the record type that identify a record set."""


class SkipReason(StrEnum):
    TYPE = "unsupported record type"
    UNREADABLE = "unreadable record"
    OCCLUDED = "occluded by a delegation or DNAME"
    NAME = "unsupported owner name"
    OUTSIDE = "outside the zone"
    NAME_SERVER = "not a name server of the zone"
    WILDCARD_DELEGATION = "NS at a wildcard"
    APEX_CNAME = "CNAME at the apex"
    CONFLICT = "conflict with other data"
    TTL = "unsupported TTL"
    VALUE = "unsupported value"
    ALIAS = "alias that the provider does not support"
    ZONE_ID = "alias that needs the provider's zone ID"
    ROUTING = "unsupported routing policy"
    UNMANAGED = "managed by another writer"


@dataclass(frozen=True, slots=True)
class SkippedRecordSet:
    name: str
    type: str
    reason: SkipReason
    detail: str
    error: ZoneFileError | None = field(default=None, compare=False)
    """The mistake in a master file, if a line of that file is the reason."""


class SkipError(ValueError):
    """A record that is readable, but cannot be imported."""

    def __init__(self, reason: SkipReason, detail: str) -> None:
        super().__init__(detail)
        self.reason = reason


@dataclass(frozen=True, slots=True)
class Alias:
    """An imported alias: the name `owner` answers with the records of `target`.

    `ttl_s` is None if the provider chooses the TTL. `settings` are further fields for `options.alias`.
    """

    owner: WireName
    type: RecordType
    ttl_s: int | None
    target: str
    settings: Mapping[str, Any] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class RoutedSet:
    """An imported A, AAAA or CNAME record set that has a routing policy, such as weights.

    `routing` becomes `options.routing` of the RecordSet. `values` is empty if all members of the policy are aliases.
    """

    owner: WireName
    type: RecordType
    ttl_s: int | None
    values: tuple[str, ...]
    routing: Mapping[str, Any]

    @property
    def spec_fields(self) -> dict[str, Any]:
        values = list(dict.fromkeys(self.values))
        body = {self.type.field: self.type.model.build_body(values).dump()} if values else {}
        return {"ttl": self.ttl_s, **body, "options": {"routing": dict(self.routing)}}


@dataclass(slots=True)
class SourceZone:
    """The records to import, as read from a file or a DNS service. SOA and NS records may be missing.

    Attributes:
        assumptions: Messages about guesses that the reader made, so that the result may differ from the live zone. Any
            such message makes a strict import fail.
        provider: The name of the Provider that `zone_id` and `provider_fields` are meant for.
        provider_fields: Provider-specific RecordSet spec fields for each record set. A value of None removes the field.
        view: The name of the view, if the input has several zones with the same origin.
        routed_texts: The owner and text of each TXT value with a routing policy. Such values cannot be imported.
        is_fragment: Whether these are only some records to add to an existing zone, and not a whole zone.
        gap: Why the zone may have records that this source lacks. Only a reader that knows that it has the whole zone
            sets this to empty text, which allows pruning.
        default_ttl_sets: The names and types in a fragment that have the default TTL, because their lines state no TTL.
        unproxied_sets: The names and types for which the source states that Cloudflare does not proxy them.
        disabled: The record sets that the source keeps without serving them. They can conflict with the others.
    """

    origin: WireName
    rrsets: list[RRset] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    aliases: list[Alias] = field(default_factory=list)
    skipped: list[SkippedRecordSet] = field(default_factory=list)
    assumptions: list[str] = field(default_factory=list)
    comments: dict[SetKey, str] = field(default_factory=dict)
    provider: str | None = None
    zone_id: str | None = None
    provider_fields: dict[SetKey, dict[str, Any]] = field(default_factory=dict)
    view: str = ""
    routed: list[RoutedSet] = field(default_factory=list)
    routed_texts: list[tuple[WireName, str]] = field(default_factory=list)
    is_fragment: bool = False
    gap: str = "the source is not known to be the whole zone"
    default_ttl_sets: frozenset[tuple[str, str]] = frozenset()
    unproxied_sets: set[tuple[str, str]] = field(default_factory=set)
    disabled: SourceZone | None = None

    @classmethod
    def for_domain(cls, domain: str, provider: str | None = None, zone_id: str | None = None) -> SourceZone:
        """Return an empty zone. Raises ZoneFileError if the domain is invalid."""
        origin = WireName(parse_origin(domain, Location("origin", 1)).to_digestable())
        return cls(origin, provider=provider, zone_id=zone_id)

    @classmethod
    def from_zone(cls, zone: ZoneData) -> SourceZone:
        source = cls(zone.origin, list(zone.rrsets), list(zone.warnings))
        for (owner, code), comments in zone.comments.items():
            source.add_comments(owner, type_name(code), comments)
        return source

    @property
    def label(self) -> str:
        """The domain, and the view if there is one."""
        return f"{name_text(self.origin)}!{self.view}" if self.view else name_text(self.origin)

    @property
    def origin_name(self) -> dns.name.Name:
        return to_name(self.origin)

    def relative(self, owner: WireName) -> OwnerName:
        if owner == self.origin:
            return OwnerName("@")
        if not is_within(owner, self.origin):
            return OwnerName(f"{name_text(owner)}.")
        return OwnerName(name_text(owner[: -len(self.origin)] + b"\0"))

    def parse_owner(self, text: str) -> WireName:
        """Parse a relative or absolute name in the zone. Raises ValueError or DNSException."""
        owner = WireName(dns.name.from_text(text or "@", self.origin_name).to_digestable())
        if not is_within(owner, self.origin):
            raise ValueError("the name is outside the zone")
        return owner

    def add(self, owner: WireName, code: int, ttl_s: int, rdatas: Iterable[bytes]) -> None:
        unique = tuple(sorted(set(rdatas)))
        if not unique or (code == rdtype.CNAME and len(unique) > 1):
            raise ValueError(f"the record set cannot have {len(unique)} values")
        self.rrsets.append(RRset(owner, code, ttl_s, unique))

    def add_alias(
        self,
        owner: WireName,
        ttl_s: int | None,
        target: dns.name.Name,
        types: Iterable[RecordType] = ADDRESS_TYPES,
        settings: Mapping[str, Any] | None = None,
    ) -> None:
        text = name_text(target.to_digestable())
        self.aliases += (Alias(owner, each, ttl_s, text, settings or {}) for each in types)

    def add_comments(self, owner: WireName, kind: str, comments: Iterable[str]) -> None:
        """Store one comment for a record set, by joining the distinct comments of its records."""
        if combined := "; ".join(dict.fromkeys(filter(None, map(str.strip, comments)))):
            self.comments[owner, kind] = combined

    @contextmanager
    def skip_on_error(self, name: str, kind: str) -> Iterator[None]:
        """Report a record set as skipped if the block fails on malformed input or raises SkipError."""
        try:
            yield
        except (ValueError, TypeError, KeyError, AttributeError, OverflowError, dns.exception.DNSException) as error:
            reason = error.reason if isinstance(error, SkipError) else SkipReason.UNREADABLE
            detail = f"the field {error} is missing" if isinstance(error, KeyError) else str(error)
            mistake = None
            if isinstance(error, ZoneFileError):  # A copy has no traceback, which would keep the parsed file in memory.
                mistake = ZoneFileError(error.file, error.line, error.message)
            self.skipped.append(SkippedRecordSet(self._canonical_name(name), kind, reason, detail, mistake))

    def _canonical_name(self, text: str) -> str:
        """Return a skipped record's name in the spelling of RecordSets, or unchanged if it cannot be parsed.

        An import that prunes deletes the RecordSets that its input lacks. It must recognize a skipped name to keep that
        name's RecordSet.
        """
        if text == UNKNOWN_NAME:
            return text
        try:
            return self.relative(self.parse_owner(text))
        except ValueError, dns.exception.DNSException:
            return text


def to_name(wire: bytes) -> dns.name.Name:
    return dns.name.from_wire(wire, 0)[0]


def type_name(code: int) -> str:
    return RecordType.from_code(code) or dns.rdatatype.to_text(dns.rdatatype.RdataType.make(code))


def type_code(name: str) -> int:
    """Return the number of a type, including SOA and the types that a signer generates. Raises SkipError."""
    if kind := RecordType.parse(name):
        return kind.code
    try:
        return int(dns.rdatatype.from_text(name))
    except dns.rdatatype.UnknownRdatatype:
        raise SkipError(SkipReason.TYPE, _explain_unknown_type(name)) from None


def _explain_unknown_type(name: str) -> str:
    # octoDNS and DNSControl prefix the types of one service, as in `Route53Provider/ALIAS` and `CF_REDIRECT`.
    if name.upper() in _SERVICE_FEATURES or "/" in name or "_" in name:
        return f"{name} is a feature of a DNS service, not a record type"
    similar = next((each for each in RecordType if is_one_edit_away(name.upper(), each)), None)
    return f"{name} is an unknown type; " + (f"did you mean {similar}?" if similar else "check its spelling")
