"""Markers: the text that says which owner claims which record, in TXT records of its own or as entries of pages.

Owns reading and writing of that text. A marker that is ours and yet tells no record is a value of its own: it is never a reason
to delete anything.

One entry of a snapshot: a marker's name and its text, kept as they are.

Owns what makes an entry valid. Never rewrites a marker that somebody else wrote.
"""

from __future__ import annotations

import base64
import binascii
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final

from ownership.errors import FormatError
from ownership.member import Https, Member, MemberType, Srv
from ownership.naming import MARKER_LABEL, OwnerID, marker_name, parse_marker_name, parse_owner_id, quote
from zonemodel.name import Fqdn

_HERITAGE: Final = "heritage=dnsweaver"
_VERSION: Final = "2"
_BASE64URL: Final = re.compile(r"[A-Za-z0-9_-]*\Z")
_UINT16: Final = re.compile(r"[0-9]{1,5}\Z")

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
    }
)


@dataclass(frozen=True, slots=True)
class Marker:
    """A claim of `owner` to a record; `metadata` is sorted and keeps what other programs noted."""

    owner: OwnerID
    member: Member
    metadata: tuple[tuple[str, str], ...] = ()


@dataclass(frozen=True, slots=True)
class AmbiguousMarker:
    """A claim of `owner` from before markers told the record, or one that cannot be read; `reason` says which."""

    owner: OwnerID
    reason: str


def parse_marker(value: str) -> Marker | AmbiguousMarker | None:
    """Return what a text claims, None when it is no marker at all."""
    heritage, comma, rest = value.partition(",")
    if heritage != _HERITAGE:
        return None
    fields: dict[str, str] = {}
    problem = None
    for part in rest.split(",") if comma else ():
        key, equals, text = part.partition("=")
        if not equals:
            problem = f"found {quote(part)}, allowed is key=value"
        elif key in fields:
            problem = f"found {quote(key)} twice, allowed is once"
        fields[key] = text
    owner = OwnerID(fields.get("instance", ""))
    if problem is None and "heritage" in fields:
        problem = "found heritage twice, allowed is once"
    if problem is not None:
        return AmbiguousMarker(owner, problem)
    if "record-version" not in fields:
        return AmbiguousMarker(owner, "it tells no record")
    try:
        member = _parse_member(fields)
    except ValueError as error:
        return AmbiguousMarker(owner, str(error))
    metadata = tuple(sorted((key, text) for key, text in fields.items() if key not in _RESERVED))
    return Marker(owner, member, metadata)


def encode_marker(marker: Marker) -> str:
    """Return the text of a marker; raises FormatError for what it cannot carry."""
    try:
        return _encode_fields(marker)
    except UnicodeEncodeError as error:
        raise FormatError(
            f"found half of a surrogate pair in the record or the metadata of {marker.owner!r}"
        ) from error


def _encode_fields(marker: Marker) -> str:
    fields = {"record-version": _VERSION, **_member_fields(marker.member)}
    for key, text in marker.metadata:
        if key in _RESERVED or not key or set(key) & set(",=") or "," in text:
            message = f"found the metadata {quote(key)}={quote(text)}"
            raise FormatError(f"{message}, allowed are names of one's own without , and =, and values without ,")
        fields[key] = text.encode().decode()
    owner = parse_owner_id(marker.owner)
    head = [_HERITAGE, f"instance={owner}"] if owner else [_HERITAGE]
    return ",".join([*head, *(f"{key}={text}" for key, text in sorted(fields.items()))])


def _parse_member(fields: Mapping[str, str]) -> Member:
    """Return the record; raises ValueError, which says what keeps it from being told."""
    if (version := fields["record-version"]) != _VERSION:
        raise ValueError(f"record-version: found {quote(version)}, allowed is {_VERSION}")
    text = fields.get("record-type", "")
    try:
        kind = MemberType(text)
    except ValueError as error:
        raise ValueError(f"record-type: found {quote(text)}, allowed are {', '.join(MemberType)}") from error
    target = _decode_text_field(fields, "record-target")
    if kind is MemberType.SRV:
        numbers = (_parse_uint16(fields, f"record-srv-{name}") for name in ("priority", "weight", "port"))
        return Member(kind, target, srv=Srv(*numbers))
    if kind is MemberType.HTTPS:
        name, alpn = (
            _decode_text_field(fields, "record-https-target-name"),
            _decode_text_field(fields, "record-https-alpn"),
        )
        return Member(kind, target, https=Https(_parse_uint16(fields, "record-https-priority"), name, alpn))
    return Member(kind, target)


def _member_fields(member: Member) -> dict[str, str]:
    fields = {"record-type": str(member.type), "record-target": _encode_base64url(member.target)}
    if member.srv is not None:
        fields["record-srv-priority"] = str(member.srv.priority)
        fields["record-srv-weight"] = str(member.srv.weight)
        fields["record-srv-port"] = str(member.srv.port)
    if member.https is not None:
        fields["record-https-priority"] = str(member.https.priority)
        fields["record-https-target-name"] = _encode_base64url(member.https.target_name)
        fields["record-https-alpn"] = _encode_base64url(member.https.alpn)
    return fields


def _encode_base64url(text: str) -> str:
    return base64.urlsafe_b64encode(text.encode()).decode().rstrip("=")


def _decode_text_field(fields: Mapping[str, str], key: str) -> str:
    encoded = fields.get(key)
    if encoded is None:
        raise ValueError(f"{key} is missing")
    if not _BASE64URL.match(encoded):
        raise ValueError(f"{key}: found {quote(encoded)}, allowed is base64url without padding")
    try:
        return base64.urlsafe_b64decode(encoded + "=" * (-len(encoded) % 4)).decode()
    except (binascii.Error, UnicodeDecodeError) as error:
        raise ValueError(f"{key}: found {quote(encoded)}, allowed is base64url of UTF-8") from error


def _parse_uint16(fields: Mapping[str, str], key: str) -> int:
    text = fields.get(key, "")
    if not _UINT16.match(text) or int(text) > 0xFFFF:
        raise ValueError(f"{key}: found {quote(text)}, allowed are 0 to 65535")
    return int(text)


MAX_NAME_CHARS: Final = 300
"""Longer than any marker name; what is longer is refused before it is looked at."""


@dataclass(frozen=True, slots=True, order=True)
class Entry:
    """A claim: `name` is a marker name, `value` a marker that tells its record. Sorted by both, as pages are."""

    name: str
    value: str
    marker: Marker = field(compare=False, repr=False)

    @property
    def fqdn(self) -> Fqdn:
        """The name of the record set that the claim is about."""
        return Fqdn(self.name.removeprefix(f"{MARKER_LABEL}."))

    @property
    def owner(self) -> OwnerID:
        return self.marker.owner

    @property
    def type(self) -> MemberType:
        return self.marker.member.type


def parse_entry(name: str, value: str) -> Entry:
    """Return an entry; raises FormatError for a name that is not normalized and for a marker that tells no record."""
    if len(name) > MAX_NAME_CHARS:
        raise FormatError(f"found a name of {len(name)} characters, allowed are {MAX_NAME_CHARS}")
    parse_marker_name(name)
    marker = parse_marker(value)
    if marker is None:
        raise FormatError(f"{quote(name)}: found the value {quote(value)}, allowed is a marker")
    if not isinstance(marker, Marker):
        raise FormatError(f"{quote(name)}: found a marker that does not tell which record is claimed: {marker.reason}")
    return Entry(name, value, marker)


def build_entry(owner: OwnerID, fqdn: Fqdn, member: Member, metadata: Mapping[str, str] | None = None) -> Entry:
    """Return the entry of a claim to one record; raises FormatError for what the format cannot carry."""
    marker = Marker(owner, member, tuple(sorted((metadata or {}).items())))
    return parse_entry(marker_name(fqdn), encode_marker(marker))


def sorted_entries(entries: Iterable[Entry]) -> tuple[Entry, ...]:
    """Return entries as snapshots have them: each once, by name and then by value."""
    return tuple(sorted(set(entries)))
