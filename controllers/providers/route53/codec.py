"""Conversion to and from Route 53 names, record sets and change batches.

See "DNS domain name format" and "Supported DNS record types" in the Route 53 Developer Guide. The reprs of
`RecordKey`, `Alias`, `Unreadable` and parsed values are hashed into persisted state and must not change.
"""

import hashlib
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from ipaddress import IPv4Address, IPv6Address
from itertools import starmap
from typing import Any, Final, NamedTuple

from controllers.providers.route53.routing import POLICY_FIELDS, SetPolicy
from controllers.providers.shared.lifecycle.model import BatchSize
from lib.zonemodel.records import RecordBodies, RecordType, body_field, record_values
from lib.zonemodel.records.address import format_address
from lib.zonemodel.records.caa import CAARecord
from lib.zonemodel.records.model import MAX_STRING_OCTETS, absolute_name
from lib.zonemodel.records.rdata import RdataModel
from lib.zonemodel.records.txt import split_strings
from ownership.member import Member

UNESCAPED_OCTETS: Final = frozenset(b"abcdefghijklmnopqrstuvwxyz0123456789-_*/")
DOT: Final = ord(".")
BACKSLASH: Final = ord("\\")


def parse_name(text: str) -> str:
    """Normalize a name to lowercase with no trailing dot and octal escapes for special octets except `*` and `/`.

    The root is the empty string. Raises ValueError for an invalid escape.
    """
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
    """Format a name as Route 53 returns it, with `*` and `/` escaped and a trailing dot."""
    return name.replace("*", r"\052").replace("/", r"\057") + "."


def _format_name_octet(octet: int) -> str:
    if 65 <= octet <= 90:
        octet += 32
    return chr(octet) if octet in UNESCAPED_OCTETS else f"\\{octet:03o}"


def _parse_escape(octets: bytes, offset: int) -> tuple[int, int]:
    """Parse the escape whose backslash precedes `offset`. Return the octet and the next offset."""
    digits = octets[offset : offset + 3]
    if len(digits) == 3 and all(48 <= digit <= 55 for digit in digits) and digits[0] <= 51:
        return int(digits, 8), offset + 3
    if offset < len(octets) and not 48 <= octets[offset] <= 57:
        return octets[offset], offset + 1
    raise ValueError(f"an escape must be three octal digits or one character, got \\{digits.decode(errors='replace')}")


MAX_VALUE_CHARS: Final = 4000
"""Limit on an encoded value ("ResourceRecord" in the Route 53 API Reference)."""
MAX_VALUES: Final = 400
"""Limit on the values of one record set ("Quotas" in the Route 53 Developer Guide)."""
_STRING: Final = re.compile(r'"((?:[^"\\]|\\.)*)"\s*', re.DOTALL)
_CAA: Final = re.compile(r'\s*([0-9]{1,3})\s+([A-Za-z0-9]+)\s+(?:"((?:[^"\\]|\\.)*)"|(\S+))\s*\Z', re.DOTALL)
_ESCAPE: Final = re.compile(r"\\(?:([0-9]{3})|.)")
_OCTAL: Final = re.compile(r"[0-3][0-7]{2}")
_PRINTABLE: Final = re.compile(r"[ -~]*\Z")


@dataclass(frozen=True, slots=True)
class Unreadable:
    """A value that is invalid for its record type. It never equals a desired value."""

    text: str


type ParsedValue = IPv4Address | IPv6Address | bytes | str | tuple[int | str | bytes, ...] | Unreadable
"""A normalized record value; a tuple lists its fields in order. `fingerprint` hashes the repr into persisted state."""


@dataclass(frozen=True, slots=True)
class Route53Codec:
    """Converts one record type to and from a ResourceRecord value. Both functions raise ValueError for invalid input.

    `format` receives the record's index in its body, for error messages, and its value.
    """

    format: Callable[[int, Any], str]
    parse: Callable[[str], ParsedValue]


def format_values(record_type: RecordType, bodies: RecordBodies) -> tuple[str, ...]:
    """Format records as ResourceRecord values. Raises ValueError with the path of an invalid field."""
    codec = CODECS.get(record_type)
    if codec is None:
        raise ValueError(f"type: the Route 53 provider does not support {record_type} records")
    body = body_field(record_type, bodies)
    if body == "rdata":
        codec, records = _presentation_codec(record_type), RdataModel(record_type.code).values(bodies.rdata or ())
    else:
        records = record_values(record_type, bodies)
    values = tuple(starmap(codec.format, enumerate(records)))
    if not values:
        raise ValueError(f"{body}: must have at least one value")
    check_value_count(len(values), body)
    max_length = max(map(len, values))
    if max_length > MAX_VALUE_CHARS:
        raise ValueError(
            f"{body}: each value must be at most {MAX_VALUE_CHARS} characters "
            f"including quotes and escapes, got {max_length}"
        )
    return values


def check_value_count(count: int, path: str) -> None:
    """Raise ValueError if one record set cannot have this many values."""
    if count > MAX_VALUES:
        raise ValueError(f"{path}: must have at most {MAX_VALUES} values on Route 53, got {count}")


def parse_value(record_type: str, text: str) -> ParsedValue:
    """Normalize a value for comparison. Values of unsupported types are returned unchanged."""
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
    """Quote printable ASCII as a single character string."""
    return '"{}"'.format(text.replace("\\", "\\134").replace('"', '\\"'))


def quote_octets(octets: bytes) -> str:
    """Format octets as quoted strings of at most 255 octets, with octal escapes for unprintable ones."""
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
        raise ValueError(f"{path}: must contain only printable ASCII (0x20 to 0x7e)")


def _parse_txt(text: str) -> bytes:
    """Join the quoted strings of one value."""
    out, offset, source = bytearray(), 0, text.strip()
    while offset < len(source):
        match = _STRING.match(source, offset)
        if match is None:
            raise ValueError("a TXT value must be a sequence of quoted strings")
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
        raise ValueError("an MX value must start with a preference between 0 and 65535")
    return int(preference), parse_name(exchange)


def _parse_caa(text: str) -> tuple[int, str, bytes]:
    match = _CAA.match(text)
    if match is None:
        raise ValueError("a CAA value must consist of flags, tag and value")
    value = _unquote(match[3]) if match[3] is not None else match[4].encode()
    return int(match[1]), match[2].lower(), value


def _presentation_codec(record_type: RecordType) -> Route53Codec:
    """Build the codec for values in zone file syntax, in which Route 53 uses octal instead of decimal escapes."""
    model = RdataModel(record_type.code)

    def format_value(index: int, rdata: bytes) -> str:
        text = model.to_text(rdata)
        if text.startswith("\\#"):
            raise ValueError(f"record {index} needs the generic syntax of RFC 3597, which Route 53 does not support")
        return _ESCAPE.sub(lambda match: f"\\{int(match[1]):03o}" if match[1] else match[0], text)

    def parse(value: str) -> str:
        text = _ESCAPE.sub(lambda match: f"\\{int(match[1], 8):03}" if match[1] else match[0], value)
        return model.to_text(model.from_text(text))

    return Route53Codec(format_value, parse)


_PRESENTATION_TYPES: Final = ("SRV", "PTR", "HTTPS", "SVCB", "DS", "TLSA", "SSHFP", "NAPTR", "SPF")
CODECS: Final[Mapping[str, Route53Codec]] = {
    RecordType.A: Route53Codec(lambda _, address: str(IPv4Address(address)), IPv4Address),
    RecordType.AAAA: Route53Codec(lambda _, address: format_address(IPv6Address(address)), IPv6Address),
    RecordType.TXT: Route53Codec(_format_txt, _parse_txt),
    RecordType.CNAME: Route53Codec(lambda _, name: f"{name}.", parse_name),
    RecordType.MX: Route53Codec(lambda _, mx: f"{mx.preference} {absolute_name(mx.exchange)}", _parse_mx),
    RecordType.CAA: Route53Codec(_format_caa, _parse_caa),
    RecordType.NS: Route53Codec(lambda _, name: f"{name}.", parse_name),
    **{each: _presentation_codec(each) for each in map(RecordType, _PRESENTATION_TYPES)},
}
"""The keys are the types that the provider advertises."""


_SIMPLE_ROUTING_FIELDS: Final = frozenset({"Name", "Type", "TTL", "ResourceRecords", "AliasTarget"})
_MEMBER_FIELDS: Final = _SIMPLE_ROUTING_FIELDS | {"SetIdentifier", "HealthCheckId", *POLICY_FIELDS}

type ApiRecordSet = Mapping[str, Any]
"""A ResourceRecordSet in the format of the AWS SDK."""


class RecordKey(NamedTuple):
    """The normalized name and type of a record set."""

    name: str
    type: str

    @property
    def id(self) -> str:
        return f"{self.name} {self.type}"


@dataclass(frozen=True, slots=True)
class RecordValues:
    """The content of a non-alias record set. `count` includes duplicate values."""

    ttl_s: int
    values: frozenset[ParsedValue]
    count: int


@dataclass(frozen=True, slots=True)
class Alias:
    """The content of an alias record set."""

    dns_name: str
    hosted_zone_id: str
    evaluate_target_health: bool


type RecordContent = RecordValues | Alias


@dataclass(frozen=True, slots=True)
class Route53Record:
    """A record set in parsed and raw form.

    Attributes:
        answer: None if the record set has a feature that no RecordSet can express, such as geoproximity routing.
        policy: Set if the record set is a member of a routing policy and has an `answer`.
    """

    key: RecordKey
    answer: RecordContent | None
    raw: ApiRecordSet = field(compare=False)
    policy: SetPolicy | None = None

    @property
    def content(self) -> RecordContent | None:
        """The answer of a record set with simple routing, or None for any other."""
        return self.answer if self.policy is None else None

    @property
    def name(self) -> str:
        return self.key.name

    @property
    def type(self) -> str:
        return self.key.type

    @property
    def ttl_s(self) -> int | None:
        """None for an alias."""
        return self.raw.get("TTL")

    @property
    def lines(self) -> list[str]:
        if (target := self.raw.get("AliasTarget")) is not None:
            return [f"- alias {target['DNSName']}"]
        return [f"{self.ttl_s} {each['Value']}" for each in self.raw.get("ResourceRecords", ())]

    @property
    def routing_id(self) -> str | None:
        """Set if a routing policy or traffic policy controls the record set."""
        return self.raw.get("SetIdentifier") or self.raw.get("TrafficPolicyInstanceId")

    @property
    def id(self) -> str:
        return self.key.id if self.routing_id is None else f"{self.key.id} {self.routing_id}"


type ObservedRecords = Mapping[RecordKey, tuple[Route53Record, ...]]
"""All record sets in a hosted zone. A routing policy allows several per key."""


def group_by_key(records: Iterable[Route53Record]) -> ObservedRecords:
    grouped: dict[RecordKey, tuple[Route53Record, ...]] = {}
    for record in records:
        grouped[record.key] = (*grouped.get(record.key, ()), record)
    return grouped


def parse_record(raw: ApiRecordSet) -> Route53Record:
    """Parse a ResourceRecordSet. Raises ValueError if its name is invalid."""
    key = RecordKey(parse_name(str(raw["Name"])), str(raw["Type"]))
    policy = SetPolicy.parse(raw)
    if not raw.keys() <= (_SIMPLE_ROUTING_FIELDS if policy is None else _MEMBER_FIELDS):
        return Route53Record(key, None, raw)
    target = raw.get("AliasTarget")
    if target is not None:
        return Route53Record(key, _parse_alias(target), raw, policy)
    values = [str(each["Value"]) for each in raw.get("ResourceRecords", ())]
    parsed = frozenset(parse_value(key.type, value) for value in values)
    return Route53Record(key, RecordValues(int(raw.get("TTL", 0)), parsed, len(values)), raw, policy)


def build_record(key: RecordKey, ttl_s: int, values: Sequence[str]) -> Route53Record:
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
    """Build an alias record set. Raises ValueError if the target name is invalid."""
    target = {"HostedZoneId": hosted_zone_id, "DNSName": dns_name, "EvaluateTargetHealth": evaluate_target_health}
    return parse_record({"Name": f"{key.name}.", "Type": key.type, "AliasTarget": target})


def with_ttl(record: Route53Record, ttl_s: int) -> Route53Record:
    """Return the record set with another TTL. An alias has no TTL, and is returned unchanged."""
    return record if record.ttl_s is None else parse_record({**record.raw, "TTL": ttl_s})


def raw_values(record: Route53Record) -> list[str]:
    """Return the values verbatim."""
    return [str(each["Value"]) for each in record.raw.get("ResourceRecords", ())]


def txt_values(record: Route53Record) -> Iterator[tuple[bytes, str]]:
    """Yield the decoded octets and raw text of each TXT value."""
    for text in raw_values(record):
        parsed = parse_value(RecordType.TXT, text)
        yield (parsed, text) if isinstance(parsed, bytes) else (text.encode(), text)


def txt_strings(record: Route53Record) -> set[tuple[bytes, ...]]:
    """Return the character-strings of each TXT value. `content` ignores their boundaries."""
    return {tuple(map(_unquote, _STRING.findall(each["Value"]))) for each in record.raw["ResourceRecords"]}


def fingerprint(record: Route53Record) -> str:
    """Hash the normalized key and content of a record set."""
    match record.answer:
        case RecordValues(ttl_s, values):
            content = f"{ttl_s} {sorted(map(_stable_repr, values))!r}"
        case Alias() as alias:
            content = repr(alias)
        case None:
            content = repr(sorted(record.raw.items(), key=lambda each: str(each[0])))
    if record.policy is not None:
        content += f" {record.policy.kind} {record.policy.dump_member()!r}"
    return hashlib.sha256(f"{record.key!r} {content}".encode()).hexdigest()[:32]


def _stable_repr(value: ParsedValue) -> str:
    """Return a repr that is the same on every Python version."""
    return f"IPv6Address({format_address(value)!r})" if isinstance(value, IPv6Address) else repr(value)


def strip_id_prefix(text: str) -> str:
    """Remove the `/hostedzone/` or `/change/` prefix from an ID."""
    return text.rsplit("/", 1)[-1]


def _parse_alias(target: ApiRecordSet) -> Alias:
    return Alias(
        dns_name=parse_name(str(target["DNSName"])),
        hosted_zone_id=strip_id_prefix(str(target["HostedZoneId"])),
        evaluate_target_health=bool(target["EvaluateTargetHealth"]),
    )


MAX_BATCH: Final = BatchSize(records=1000, characters=32_000)
"""The limits of ChangeResourceRecordSets (Route 53 Developer Guide, "Quotas")."""


class ChangeAction(StrEnum):
    """A change action. New record sets use CREATE because UPSERT would overwrite an unowned one."""

    CREATE = "CREATE"
    UPSERT = "UPSERT"
    DELETE = "DELETE"


@dataclass(frozen=True, slots=True)
class ApiChange:
    """An element of a change batch."""

    action: ChangeAction
    record: Route53Record

    @property
    def size(self) -> BatchSize:
        """Its use of the batch limits, against which an UPSERT counts twice."""
        weight = 2 if self.action is ChangeAction.UPSERT else 1
        values = raw_values(self.record)
        # AWS does not document how an alias counts against the limit, so assume one value.
        return BatchSize(weight * max(1, len(values)), weight * sum(map(len, values)))

    def dump(self) -> dict[str, Any]:
        return {"Action": self.action.value, "ResourceRecordSet": dict(self.record.raw)}
