"""Domain names as Route 53 writes them, and as we compare them.

Route 53 returns names with a last dot and with three-digit octal escapes for everything but letters, digits, hyphen and underscore
("DNS domain name format" in its developer guide); what it is sent may be escaped or not, in any case. We compare names without the
last dot, in lowercase, with the asterisk as it is and every other special octet escaped.

Values of record sets: from a ledger's bodies to the texts that Route 53 takes, and from its texts to what they mean.

Pure. Owns quoting and chunking of texts and the comparison of addresses, names, MX and CAA by meaning ("Supported DNS record types" in
the developer guide). Never decides what to do about a difference.

Record sets of Route 53 as values that can be compared, and as the objects of its API.

Pure. Owns the equality that drift is judged by: an alias by its target without a TTL, everything else by TTL and values. Never decides
who a record set belongs to.

Changes, the batches that they are sent in, and how a refused batch is taken apart.

Pure. Owns the limits of one ChangeResourceRecordSets call and the rule which changes have to stand or fall together. Never sends one.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from ipaddress import IPv4Address, IPv6Address
from itertools import starmap
from typing import Any, Final, NamedTuple

from kube.objects import ObjectKey
from ownership.member import Member
from zonemodel.records import RecordBodies, RecordType, record_values
from zonemodel.records.caa import CAARecord
from zonemodel.records.model import MAX_STRING_OCTETS, absolute_name
from zonemodel.records.txt import split_strings

UNESCAPED_OCTETS: Final = frozenset(b"abcdefghijklmnopqrstuvwxyz0123456789-_*")
DOT: Final = ord(".")
BACKSLASH: Final = ord("\\")


def parse_name(text: str) -> str:
    """Return a name of Route 53 in the form that we compare; the root is empty. Raises ValueError on an escape that is none."""
    octets, out = text.encode(), []
    offset = 0
    while offset < len(octets):
        octet = octets[offset]
        offset += 1
        if octet == BACKSLASH:
            octet, offset = _parse_escape(octets, offset)
        elif octet == DOT:
            out.append(".")
            continue
        out.append(_format_name_octet(octet))
    return "".join(out).removesuffix(".")


def format_name(name: str) -> str:
    """Return a name in the form that Route 53 returns: escaped where it escapes, with the last dot."""
    return f"{name.replace('*', chr(92) + '052')}." if name else "."


def names_equal(one: str, other: str) -> bool:
    """Say whether two spellings are one name. Raises ValueError like `read_name`."""
    return parse_name(one) == parse_name(other)


def _format_name_octet(octet: int) -> str:
    if 65 <= octet <= 90:
        octet += 32
    return chr(octet) if octet in UNESCAPED_OCTETS else f"\\{octet:03o}"


def _parse_escape(octets: bytes, offset: int) -> tuple[int, int]:
    """Return the octet of an escape that begins before `at`, and where it ends."""
    digits = octets[offset : offset + 3]
    if len(digits) == 3 and all(48 <= digit <= 55 for digit in digits) and digits[0] <= 51:
        return int(digits, 8), offset + 3
    if offset < len(octets) and not 48 <= octets[offset] <= 57:
        return octets[offset], offset + 1
    raise ValueError(f"an escape is three octal digits or one character, found \\{digits.decode(errors='replace')}")


MAX_VALUE_CHARS: Final = 4000
"""Of a value as it is sent ("ResourceRecord" in the API reference)."""
_STRING: Final = re.compile(r'"((?:[^"\\]|\\.)*)"\s*', re.DOTALL)
_CAA: Final = re.compile(r'\s*([0-9]{1,3})\s+([A-Za-z0-9]+)\s+(?:"((?:[^"\\]|\\.)*)"|(\S+))\s*\Z', re.DOTALL)
_OCTAL: Final = re.compile(r"[0-3][0-7]{2}")
_PRINTABLE: Final = re.compile(r"[ -~]*\Z")


@dataclass(frozen=True, slots=True)
class Unreadable:
    """A value that is none for its type; it equals no value that we would write."""

    text: str


ParsedValue = IPv4Address | IPv6Address | bytes | str | tuple[int | str | bytes, ...] | Unreadable
"""A normalized record value; a tuple lists its fields in order. `fingerprint` hashes the repr into persisted state."""


@dataclass(frozen=True, slots=True)
class Route53Codec:
    """Converts one record type to and from a ResourceRecord value. Both functions raise ValueError for invalid input.

    `format` receives the record's index in its body, for error messages, and its value.
    """

    format: Callable[[int, Any], str]
    parse: Callable[[str], ParsedValue]


def format_values(record_type: RecordType, bodies: RecordBodies) -> tuple[str, ...]:
    """Return the values of a body as Route 53 takes them. Raises ValueError, naming the field, when one has no such form."""
    codec = CODECS.get(record_type)
    if codec is None:
        raise ValueError(f"type: the Route 53 provider does not support {record_type} records")
    values = tuple(starmap(codec.format, enumerate(record_values(record_type, bodies))))
    if not values:
        raise ValueError(f"{record_type.field}: found nothing, allowed: at least one value")
    max_length = max(map(len, values))
    if max_length > MAX_VALUE_CHARS:
        raise ValueError(
            f"{record_type.field}: found a value that takes {max_length} characters in Route 53 with its quotes and escapes, "
            f"allowed are {MAX_VALUE_CHARS}"
        )
    return values


def parse_value(record_type: str, text: str) -> ParsedValue:
    """Return what a value means; values of types that no claim can hold are compared as they are written."""
    codec = CODECS.get(record_type)
    if codec is None:
        return text
    try:
        return codec.parse(text)
    except ValueError:
        return Unreadable(text)


def value_to_member(record_type: str, value: ParsedValue) -> Member | None:
    """Return the normalized ownership member for a value, or None if a marker cannot represent it."""
    if isinstance(value, Unreadable):
        return None
    fields = value if isinstance(value, tuple) else (value,)
    try:
        text = " ".join([each.decode() if isinstance(each, bytes) else str(each) for each in fields])
        return Member.from_text(record_type, text).identity
    except ValueError:
        return None


def quote(text: str) -> str:
    """Return a printable text as one quoted string."""
    return '"{}"'.format(text.replace("\\", "\\134").replace('"', '\\"'))


def quote_octets(octets: bytes) -> str:
    """Return the octets of a text as quoted strings of at most 255 octets; what is not printable is written as an octal escape."""
    return " ".join(f'"{"".join(map(_escape_octet, chunk))}"' for chunk in split_strings(octets))


def _escape_octet(octet: int) -> str:
    if octet == ord('"'):
        return '\\"'
    return chr(octet) if 0x20 <= octet <= 0x7E and octet != ord("\\") else f"\\{octet:03o}"


def _format_caa(index: int, caa: CAARecord) -> str:
    _require_printable(f"caa.records[{index}].value", caa.value)
    return f"{caa.flags} {caa.tag} {quote(caa.value)}"


def _format_txt(index: int, text: str) -> str:
    _require_printable(f"txt.values[{index}]", text)
    chunks = [text[offset : offset + MAX_STRING_OCTETS] for offset in range(0, len(text), MAX_STRING_OCTETS)]
    return " ".join(quote(chunk) for chunk in chunks or [""])


def _require_printable(path: str, text: str) -> None:
    if not _PRINTABLE.match(text):
        raise ValueError(f"{path}: found characters outside of printable ASCII, allowed are 0x20 to 0x7e")


def _parse_txt(text: str) -> bytes:
    """Join the quoted strings of one value."""
    out, offset, source = bytearray(), 0, text.strip()
    while offset < len(source):
        match = _STRING.match(source, offset)
        if match is None:
            raise ValueError("a text is a row of quoted strings")
        out += _unquote(match[1])
        offset = match.end()
    return bytes(out)


def _unquote(text: str) -> bytes:
    out, offset = bytearray(), 0
    while offset < len(text):
        if text[offset] != "\\":
            out += text[offset].encode()
            offset += 1
        elif octal := _OCTAL.match(text, offset + 1):
            out.append(int(octal[0], 8))
            offset += 4
        else:
            out += text[offset + 1].encode()
            offset += 2
    return bytes(out)


def _parse_mx(text: str) -> tuple[int, str]:
    preference, exchange = text.split()
    if not preference.isdecimal() or int(preference) > 65535:
        raise ValueError("an MX begins with a preference")
    return int(preference), parse_name(exchange)


def _parse_caa(text: str) -> tuple[int, str, bytes]:
    match = _CAA.match(text)
    if match is None:
        raise ValueError("a CAA is flags, tag and value")
    value = _unquote(match[3]) if match[3] is not None else match[4].encode()
    return int(match[1]), match[2].lower(), value


CODECS: Final[Mapping[str, Route53Codec]] = {
    RecordType.A: Route53Codec(lambda _, address: str(IPv4Address(address)), IPv4Address),
    RecordType.AAAA: Route53Codec(lambda _, address: str(IPv6Address(address)), IPv6Address),
    RecordType.TXT: Route53Codec(_format_txt, _parse_txt),
    RecordType.CNAME: Route53Codec(lambda _, name: f"{name}.", parse_name),
    RecordType.MX: Route53Codec(lambda _, mx: f"{mx.preference} {absolute_name(mx.exchange)}", _parse_mx),
    RecordType.CAA: Route53Codec(_format_caa, _parse_caa),
    RecordType.NS: Route53Codec(lambda _, name: f"{name}.", parse_name),
}
"""The keys are the provider's `supportedTypes`."""


_SIMPLE_ROUTING_FIELDS: Final = frozenset({"Name", "Type", "TTL", "ResourceRecords", "AliasTarget"})
HOSTED_ZONE_PREFIX: Final = "/hostedzone/"

ApiRecordSet = Mapping[str, Any]
"""A ResourceRecordSet as the API takes and gives it."""


class RecordKey(NamedTuple):
    """Identity of a record set in its hosted zone: name without last dot, and type."""

    name: str
    type: str


@dataclass(frozen=True, slots=True)
class RecordValues:
    """The content of a record set with values; `count` tells one value from the same one twice."""

    ttl_s: int
    values: frozenset[ParsedValue]
    count: int


@dataclass(frozen=True, slots=True)
class Alias:
    """The content of an alias record set."""

    dns_name: str
    hosted_zone_id: str
    evaluate_target_health: bool


RecordContent = RecordValues | Alias


@dataclass(frozen=True, slots=True)
class Route53Record:
    """One record set: what it means and how it is written. `content` is None for what we never write, such as a routing policy."""

    key: RecordKey
    content: RecordContent | None
    raw: ApiRecordSet = field(compare=False)


ObservedRecords = Mapping[RecordKey, tuple[Route53Record, ...]]
"""Every record set of a hosted zone; several of one key when a routing policy tells them apart."""


def parse_record(raw: ApiRecordSet) -> Route53Record:
    """Return a ResourceRecordSet of a listing. Raises ValueError when its name cannot be read."""
    key = RecordKey(parse_name(str(raw["Name"])), str(raw["Type"]))
    if not raw.keys() <= _SIMPLE_ROUTING_FIELDS:
        return Route53Record(key, None, raw)
    target = raw.get("AliasTarget")
    if target is not None:
        return Route53Record(key, _parse_alias(target), raw)
    values = [str(each["Value"]) for each in raw.get("ResourceRecords", ())]
    parsed = frozenset(parse_value(key.type, value) for value in values)
    return Route53Record(key, RecordValues(int(raw.get("TTL", 0)), parsed, len(values)), raw)


def build_record(key: RecordKey, ttl_s: int, values: Sequence[str]) -> Route53Record:
    """Return a record set with values, to be written."""
    raw = {
        "Name": f"{key.name}.",
        "Type": key.type,
        "TTL": ttl_s,
        "ResourceRecords": [{"Value": value} for value in values],
    }
    return parse_record(raw)


def build_alias_record(
    key: RecordKey, dns_name: str, hosted_zone_id: str, *, evaluate_target_health: bool
) -> Route53Record:
    """Return an alias record set, to be written. Raises ValueError when the target's name cannot be read."""
    target = {"HostedZoneId": hosted_zone_id, "DNSName": dns_name, "EvaluateTargetHealth": evaluate_target_health}
    return parse_record({"Name": f"{key.name}.", "Type": key.type, "AliasTarget": target})


def fingerprint(record: Route53Record) -> str:
    """Return a short digest of what a record set is and means, the same for every spelling of it."""
    match record.content:
        case RecordValues(ttl_s, values):
            content = f"{ttl_s} {sorted(repr(value) for value in values)!r}"
        case Alias() as alias:
            content = repr(alias)
        case None:
            content = repr(sorted(record.raw.items(), key=lambda each: str(each[0])))
    return hashlib.sha256(f"{record.key!r} {content}".encode()).hexdigest()[:32]


def strip_id_prefix(text: str) -> str:
    """Return a hosted zone's or change's ID without the path that the API puts before it."""
    return text.rsplit("/", 1)[-1]


def _parse_alias(target: ApiRecordSet) -> Alias:
    return Alias(
        dns_name=parse_name(str(target["DNSName"])),
        hosted_zone_id=strip_id_prefix(str(target["HostedZoneId"])),
        evaluate_target_health=bool(target["EvaluateTargetHealth"]),
    )


MAX_BATCH_VALUES: Final = 1000
MAX_BATCH_CHARS: Final = 32_000


class ChangeAction(StrEnum):
    """What a change does; CREATE fails where a record set exists, which is why new ones are never UPSERTed."""

    CREATE = "CREATE"
    UPSERT = "UPSERT"
    DELETE = "DELETE"


@dataclass(frozen=True, slots=True)
class BatchSize:
    """What a change takes of a batch's limits: values, and characters of values. An UPSERT takes both twice."""

    values: int = 0
    characters: int = 0

    def __add__(self, other: BatchSize) -> BatchSize:
        return BatchSize(self.values + other.values, self.characters + other.characters)

    @property
    def fits(self) -> bool:
        return self.values <= MAX_BATCH_VALUES and self.characters <= MAX_BATCH_CHARS


@dataclass(frozen=True, slots=True)
class Change:
    """One change, made for one item of the ledger."""

    action: ChangeAction
    record: Route53Record
    item: ObjectKey

    @property
    def size(self) -> BatchSize:
        weight = 2 if self.action is ChangeAction.UPSERT else 1
        values = [str(each["Value"]) for each in self.record.raw.get("ResourceRecords", ())]
        # An alias has no values; what it counts as is not documented, so it counts as one.
        return BatchSize(weight * max(1, len(values)), weight * sum(map(len, values)))

    def dump(self) -> dict[str, Any]:
        """Return the change as the API takes it."""
        return {"Action": self.action.value, "ResourceRecordSet": dict(self.record.raw)}


ChangeGroup = tuple[Change, ...]
"""Changes that are only sent together: those of one owner name, when one of them makes room for another."""


def group_changes(changes: Iterable[Change]) -> list[ChangeGroup]:
    """Return the units of changes, deletions first within each.

    A deletion and whatever is written at its name go together, so that a name whose type changes is never left without records.
    """
    by_name: dict[str, list[Change]] = {}
    for change in changes:
        by_name.setdefault(change.record.key.name, []).append(change)
    groups: list[ChangeGroup] = []
    for group in by_name.values():
        group.sort(key=lambda change: change.action is not ChangeAction.DELETE)
        if group[0].action is ChangeAction.DELETE and batch_size([tuple(group)]).fits:
            groups.append(tuple(group))
        else:
            groups += [(change,) for change in group]
    return groups


def take_batch(groups: Sequence[ChangeGroup]) -> tuple[list[ChangeGroup], list[ChangeGroup]]:
    """Return the units of the next batch, and those that are left for later ones. A unit that never fits has to be left out."""
    batch: list[ChangeGroup] = []
    rest: list[ChangeGroup] = []
    size = BatchSize()
    for group in groups:
        new_size = size + batch_size([group])
        if new_size.fits:
            batch.append(group)
            size = new_size
        else:
            rest.append(group)
    return batch, rest


def batch_size(groups: Iterable[ChangeGroup]) -> BatchSize:
    """Return what units take of a batch."""
    total = BatchSize()
    for group in groups:
        for change in group:
            total += change.size
    return total


def split_batch(groups: Sequence[ChangeGroup]) -> list[list[ChangeGroup]]:
    """Return what a refused batch is tried as next, nothing when it cannot be taken apart any further.

    Once a unit is alone it is tried item by item: what was asked to be deleted does not wait for what cannot be written. The changes of
    one item stay together.
    """
    if len(groups) > 1:
        middle = len(groups) // 2
        return [list(groups[:middle]), list(groups[middle:])]
    by_item: dict[ObjectKey, list[Change]] = {}
    for change in groups[0] if groups else ():
        by_item.setdefault(change.item, []).append(change)
    return [[tuple(changes)] for changes in by_item.values()] if len(by_item) > 1 else []
