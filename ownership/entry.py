"""Ownership markers and snapshot entries.

A marker is a `heritage=dnsweaver,...` string that assigns one record to one owner. An entry pairs a marker with
its DNS name. Markers written by other programs are preserved verbatim.
"""

import base64
import binascii
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from operator import attrgetter
from typing import Final

from lib.zonemodel.name import Fqdn
from ownership.errors import FormatError
from ownership.member import SUBSTITUTE, Https, Member, MemberType, Srv
from ownership.naming import MARKER_LABEL, Layout, OwnerID, marker_name, parse_marker_name, parse_owner_id, quote

ALIAS_KEY: Final = "route53-alias"
"""An alias is recorded as a CNAME member. This metadata key holds its actual record type."""
TENANT_KEY: Final = "dns-api-tenant"
"""The `tenant_tag` of the namespace whose record it is."""
WITHDRAWN_KEY: Final = "dns-api-withdrawn"
"""Marks a shared value that its owner wants to replace. Other owners may change it, but do not delete it."""
RETAINED_KEY: Final = "dns-api-retained"
"""Marks a record that was kept on purpose when its RecordSet was deleted. With the value `released`, any tenant may have it."""

_OWN_PREFIX: Final = "dns-api-"
_MX_PREFERENCE_KEY: Final = "record-mx-preference"
"""dnsweaver's MX markers have this key, and only the exchange as their target. The key is also kept as metadata."""
_SUBSTITUTE_KEY: Final = "dns-api-value"
_SET_KEY: Final = "dns-api-set"
_HERITAGE: Final = "heritage=dnsweaver"
_VERSION: Final = "2"
_UNVERSIONED: Final = "record-version is missing"
_BASE64URL: Final = re.compile(r"[A-Za-z0-9_-]*\Z")
_UINT16: Final = re.compile(r"[0-9]{1,5}\Z")
_STANDARD_TYPES: Final = frozenset({"A", "AAAA", "CNAME", "TXT", "SRV", "HTTPS"})
_STANDARD_NAME: Final = re.compile(r"[a-z0-9_*.-]{1,253}\Z")

_RESERVED: Final = frozenset(
    {
        "heritage",
        "instance",
        "record-version",
        "record-type",
        "record-target",
        "record-srv-priority",
        "record-srv-weight",
        "record-srv-port",
        "record-https-priority",
        "record-https-target-name",
        "record-https-alpn",
        "record-https-params",
        _SUBSTITUTE_KEY,
        _SET_KEY,
    }
)


@dataclass(frozen=True, slots=True)
class Marker:
    """A parsed marker. `metadata` contains any additional key-value pairs, sorted."""

    owner: OwnerID
    member: Member
    metadata: tuple[tuple[str, str], ...] = ()

    @property
    def is_from_dns_api(self) -> bool:
        """Whether dns-api wrote the marker. Each of its markers has a tenant, or says that the record was retained."""
        keys = [key for key, _ in self.metadata]
        if self.member.type is MemberType.MX and _MX_PREFERENCE_KEY not in keys and self.member.is_valid:
            return True  # Only dns-api puts the preference into the target.
        return bool(self.member.substitute or self.member.set_tag) or any(key.startswith(_OWN_PREFIX) for key in keys)


@dataclass(frozen=True, slots=True)
class AmbiguousMarker:
    """A marker that is unversioned or malformed and so identifies no record. It never authorizes a deletion."""

    owner: OwnerID
    reason: str

    @property
    def covers_whole_name(self) -> bool:
        """Whether this is a well-formed marker from before version 2, which covers a whole name."""
        return self.reason == _UNVERSIONED


def parse_marker(value: str) -> Marker | AmbiguousMarker | None:
    """Parse a TXT value as a marker. Return None if it does not have the dnsweaver heritage."""
    heritage, comma, rest = value.partition(",")
    if heritage != _HERITAGE:
        return None
    fields: dict[str, str] = {}
    problem = stray = None
    for part in rest.split(",") if comma else ():
        key, equals, text = part.partition("=")
        # dnsweaver does not escape commas in metadata values. What follows one can look like anything.
        if not equals or not key:
            stray = part
            continue
        if key in fields and key in _RESERVED:
            problem = f"duplicate key {quote(key)}"
        fields[key] = text
    owner = OwnerID(fields.get("instance", ""))
    if problem is None and "heritage" in fields:
        problem = "duplicate key 'heritage'"
    if problem is not None:
        return AmbiguousMarker(owner, problem)
    if "record-version" not in fields:
        return AmbiguousMarker(owner, _UNVERSIONED if stray is None else f"expected key=value, got {quote(stray)}")
    try:
        member = replace(_parse_member(fields), set_tag=fields.get(_SET_KEY, ""))
    except ValueError as error:
        return AmbiguousMarker(owner, str(error))
    metadata = tuple(sorted((key, text) for key, text in fields.items() if key not in _RESERVED))
    return Marker(owner, member, metadata)


def encode_marker(marker: Marker) -> str:
    """Serialize a marker. Raises FormatError if the format cannot represent it."""
    try:
        return _encode_fields(marker)
    except UnicodeEncodeError as error:
        raise FormatError(
            f"the record or metadata of owner {marker.owner!r} contains an unpaired Unicode surrogate"
        ) from error


def _encode_fields(marker: Marker) -> str:
    fields = {"record-version": _VERSION, **_member_fields(marker.member)}
    for key, text in marker.metadata:
        if key in _RESERVED or not key or set(key) & set(",=") or "," in text:
            message = f"invalid metadata {quote(key)}={quote(text)}"
            raise FormatError(f"{message}: commas are not allowed, and keys must not be empty, reserved or contain '='")
        fields[key] = text.encode().decode()
    if marker.member.type is MemberType.MX and _MX_PREFERENCE_KEY in fields:
        if marker.is_from_dns_api:
            del fields[_MX_PREFERENCE_KEY]
        else:
            fields["record-target"] = _encode_base64url(marker.member.target.partition(" ")[2])
    owner = parse_owner_id(marker.owner)
    head = [_HERITAGE, f"instance={owner}"] if owner else [_HERITAGE]
    return ",".join([*head, *(f"{key}={text}" for key, text in sorted(fields.items()))])


def _parse_member(fields: Mapping[str, str]) -> Member:
    """Parse the record that a marker identifies. Raises ValueError."""
    if (version := fields["record-version"]) != _VERSION:
        raise ValueError(f"record-version: must be {_VERSION}, got {quote(version)}")
    text = fields.get("record-type", "")
    try:
        kind = MemberType(text)
    except ValueError as error:
        raise ValueError(f"record-type: unsupported type {quote(text)}") from error
    if (substitute := fields.get(_SUBSTITUTE_KEY)) is not None:
        if not SUBSTITUTE.match(substitute):
            raise ValueError(f"{_SUBSTITUTE_KEY}: must be proxied or a digest, got {quote(substitute)}")
        return Member(kind, "", substitute=substitute)
    target = _decode_text_field(fields, "record-target")
    if kind is MemberType.MX and _MX_PREFERENCE_KEY in fields:
        return Member(kind, f"{_parse_uint16(fields, _MX_PREFERENCE_KEY)} {target or '.'}")
    if kind is MemberType.SRV:
        numbers = (_parse_uint16(fields, f"record-srv-{name}") for name in ("priority", "weight", "port"))
        return Member(kind, target, srv=Srv(*numbers))
    if kind is MemberType.HTTPS:
        name, alpn = (
            _decode_text_field(fields, "record-https-target-name"),
            _decode_text_field(fields, "record-https-alpn"),
        )
        params = _decode_text_field(fields, "record-https-params") if "record-https-params" in fields else ""
        return Member(kind, target, https=Https(_parse_uint16(fields, "record-https-priority"), name, alpn, params))
    return Member(kind, target)


def _member_fields(member: Member) -> dict[str, str]:
    fields = {"record-type": str(member.type)}
    if member.set_tag:
        fields[_SET_KEY] = member.set_tag
    if member.substitute:
        return {**fields, _SUBSTITUTE_KEY: member.substitute}
    fields["record-target"] = _encode_base64url(member.target)
    if member.srv is not None:
        fields["record-srv-priority"] = str(member.srv.priority)
        fields["record-srv-weight"] = str(member.srv.weight)
        fields["record-srv-port"] = str(member.srv.port)
    if member.https is not None:
        fields["record-https-priority"] = str(member.https.priority)
        fields["record-https-target-name"] = _encode_base64url(member.https.target_name)
        fields["record-https-alpn"] = _encode_base64url(member.https.alpn)
        if member.https.params:  # dnsweaver keeps this key as metadata.
            fields["record-https-params"] = _encode_base64url(member.https.params)
    return fields


def _encode_base64url(text: str) -> str:
    return base64.urlsafe_b64encode(text.encode()).decode().rstrip("=")


def _decode_text_field(fields: Mapping[str, str], key: str) -> str:
    encoded = fields.get(key)
    if encoded is None:
        raise ValueError(f"{key} is missing")
    if not _BASE64URL.match(encoded):
        raise ValueError(f"{key}: must be base64url without padding, got {quote(encoded)}")
    try:
        return base64.urlsafe_b64decode(encoded + "=" * (-len(encoded) % 4)).decode()
    except (binascii.Error, UnicodeDecodeError) as error:
        raise ValueError(f"{key}: must be base64url-encoded UTF-8, got {quote(encoded)}") from error


def _parse_uint16(fields: Mapping[str, str], key: str) -> int:
    text = fields.get(key, "")
    if not _UINT16.match(text) or int(text) > 0xFFFF:
        raise ValueError(f"{key}: must be between 0 and 65535, got {quote(text)}")
    return int(text)


MAX_NAME_CHARS: Final = 300
"""Exceeds the length of any valid marker name. Longer names are rejected before parsing."""


@dataclass(frozen=True, order=True)
class Entry:
    """An ownership entry: a marker's DNS name and text. Entries sort by name, then value."""

    name: str
    value: str
    parsed: Marker | AmbiguousMarker = field(compare=False, repr=False)

    @property
    def is_exact(self) -> bool:
        """Whether the entry identifies a record. The unversioned markers of dnsweaver cover a whole name instead."""
        return isinstance(self.parsed, Marker)

    @property
    def marker(self) -> Marker:
        """The marker of an exact entry."""
        assert isinstance(self.parsed, Marker)
        return self.parsed

    @cached_property
    def layout(self) -> Layout:
        """The snapshot that the entry belongs in."""
        if not _STANDARD_NAME.match(self.name):
            return Layout.EXTENDED
        if not self.is_exact or (self.type in _STANDARD_TYPES and not self.marker.member.substitute):
            return Layout.STANDARD
        # dnsweaver has owned MX and NS records since 3.3.1, and must find its entries. Older versions stop at these
        # types, so the entries of dns-api stay out of the standard snapshot.
        is_readable = self.type is MemberType.NS or (self.type is MemberType.MX and self.get(_MX_PREFERENCE_KEY))
        return Layout.STANDARD if is_readable and not self.marker.is_from_dns_api else Layout.EXTENDED

    @property
    def fqdn(self) -> Fqdn:
        """The name of the owned record."""
        return Fqdn(self.name.removeprefix(f"{MARKER_LABEL}."))

    @property
    def owner(self) -> OwnerID:
        return self.parsed.owner

    @property
    def type(self) -> MemberType:
        return self.marker.member.type

    @cached_property
    def member(self) -> Member:
        """The canonical form of the record that an exact entry identifies."""
        return self.marker.member.identity

    @property
    def record_type(self) -> MemberType:
        """The type of the owned record, which differs from `type` for an alias."""
        alias_type = self.get(ALIAS_KEY)
        is_alias = self.type is MemberType.CNAME and alias_type in (MemberType.A, MemberType.AAAA)
        return MemberType(alias_type) if is_alias else self.type

    def get(self, key: str) -> str:
        """Return a metadata value of an exact entry, or "" if it has none."""
        return next((text for name, text in self.marker.metadata if name == key), "")

    def with_metadata(self, changes: Mapping[str, str]) -> Entry:
        """Return an exact entry with these metadata values. An empty value removes its key."""
        if all(self.get(key) == text for key, text in changes.items()):
            return self
        kept = {key: text for key, text in self.marker.metadata if key not in changes}
        changed = {key: text for key, text in changes.items() if text}
        return build_entry(self.owner, self.fqdn, self.marker.member, kept | changed)


def parse_entry(name: str, value: str) -> Entry:
    """Parse an entry. Raises FormatError if the name is not canonical or a versioned marker is malformed."""
    if len(name) > MAX_NAME_CHARS:
        raise FormatError(f"name has {len(name)} characters; the maximum is {MAX_NAME_CHARS}")
    parse_marker_name(name)
    marker = parse_marker(value)
    if marker is None:
        raise FormatError(f"{quote(name)}: value must be an ownership marker, got {quote(value)}")
    if not isinstance(marker, Marker) and ",record-version=" in value:
        raise FormatError(f"{quote(name)}: marker does not identify a record: {marker.reason}")
    return Entry(name, value, marker)


def build_entry(owner: OwnerID, fqdn: Fqdn, member: Member, metadata: Mapping[str, str] | None = None) -> Entry:
    """Build the entry that assigns a record to `owner`. Raises FormatError if it cannot be represented."""
    marker = Marker(owner, member, tuple(sorted((metadata or {}).items())))
    return parse_entry(marker_name(fqdn), encode_marker(marker))


def build_name_entry(owner: OwnerID, name: str) -> Entry:
    """Build the unversioned entry that covers everything at a marker's name. Raises FormatError."""
    return parse_entry(name, f"{_HERITAGE},instance={parse_owner_id(owner)}")


def sorted_entries(entries: Iterable[Entry]) -> tuple[Entry, ...]:
    """Deduplicate entries and sort them in snapshot order."""
    return tuple(sorted(set(entries), key=attrgetter("name", "value")))
