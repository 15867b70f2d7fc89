"""Conversion to and from Cloudflare's representation of records, zones, accounts and tokens.

Cloudflare returns internationalized names as U-labels (RFC 5890); they are compared as A-labels. A TXT record is
identified by its joined text, which saved fingerprints and ownership entries also have, and its strings are kept beside
that. Unparsable record content matches nothing, whereas a malformed ID raises InvalidResponseError.
"""

import base64
import re
import unicodedata
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from ipaddress import IPv4Address, IPv6Address
from typing import Any, Final

from controllers.api.meta import as_strings
from controllers.providers.cloudflare.errors import InvalidResponseError
from lib.base.timestamp import parse_time
from lib.zonemodel.name import to_wire
from lib.zonemodel.records import CORE_TYPES, RecordBodies, RecordType, encode_bodies, record_values
from lib.zonemodel.records.caa import encode_caa
from lib.zonemodel.records.mx import MXRecord, encode_mx
from lib.zonemodel.records.rdata import canonical_rdata, format_rdata, join_fields, load_rdata, split_fields
from lib.zonemodel.records.txt import encode_text, join_strings, list_strings
from ownership.member import Member

ACE_PREFIX: Final = "xn--"


def parse_name(text: str) -> str:
    """Normalize a name to lowercase A-labels without a trailing dot."""
    return ".".join(map(_to_a_label, text.lower().rstrip(".").split(".")))


def name_variants(name: str) -> tuple[str, ...]:
    """Return the name and, if it differs, its Unicode form."""
    return tuple(dict.fromkeys((name, ".".join(map(_to_u_label, name.split("."))))))


def _to_a_label(label: str) -> str:
    if label.isascii():
        return label
    return ACE_PREFIX + unicodedata.normalize("NFC", label).encode("punycode").decode("ascii")


def _to_u_label(label: str) -> str:
    if not label.startswith(ACE_PREFIX):
        return label
    try:
        text = label.removeprefix(ACE_PREFIX).encode("ascii").decode("punycode")
        text.encode()  # Punycode can encode lone surrogates, which UTF-8 cannot
    except UnicodeError:
        return label
    return text if parse_name(text) == label else label


_STRING: Final = re.compile(r'\s*"((?:[^"\\]|\\.)*)"', re.DOTALL)
_ESCAPE: Final = re.compile(r"\\(\d{3}|.)", re.DOTALL)


def quote_txt(text: str | bytes) -> str:
    """Format a text as TXT content, in quoted strings of at most 255 octets."""
    return quote_strings(encode_text(text))


def quote_strings(rdata: bytes) -> str:
    """Format TXT rdata as content."""
    return " ".join(f'"{_escape(each)}"' for each in list_strings(rdata))


def parse_txt_candidates(content: str) -> tuple[bytes, ...]:
    """Return the rdata for each possible interpretation of TXT content: as quoted strings first, then verbatim."""
    bare = encode_text(content)
    quoted = _unquote(content)
    return (bare,) if quoted is None else (quoted, bare)


def _unquote(content: str) -> bytes | None:
    """Convert quoted strings to rdata, or return None if the content is anything else. A long string is split."""
    output, position = bytearray(), 0
    end = len(content.rstrip())
    while position < end:
        match = _STRING.match(content, position)
        if match is None:
            return None
        output += encode_text(_unescape(match.group(1)))
        position = match.end()
    return bytes(output) if position else None


def _unescape(text: str) -> bytes:
    output, position = bytearray(), 0
    for match in _ESCAPE.finditer(text):
        output += text[position : match.start()].encode()
        escaped = match.group(1)
        output += (
            bytes((int(escaped),))
            if escaped.isdecimal() and len(escaped) == 3 and int(escaped) < 256
            else escaped.encode()
        )
        position = match.end()
    return bytes(output + text[position:].encode())


def _escape(octets: bytes) -> str:
    output = []
    for octet in octets:
        if octet in b'"\\':
            output.append("\\" + chr(octet))
        elif 0x20 <= octet < 0x7F:
            output.append(chr(octet))
        else:
            output.append(f"\\{octet:03d}")
    return "".join(output)


AUTO_TTL: Final = 1
_ID: Final = re.compile(r"[0-9a-f]{32}\Z")
_CAA: Final = re.compile(r'(\d+)\s+([A-Za-z0-9]+)\s+"?(.*?)"?\Z', re.DOTALL)


def is_valid_id(value: object) -> bool:
    """Return whether the value is a Cloudflare ID (32 lowercase hexadecimal digits)."""
    return isinstance(value, str) and _ID.match(value) is not None


@dataclass(frozen=True, slots=True)
class CloudflareRecord:
    """A DNS record as returned by Cloudflare.

    `values` lists the possible interpretations of the content, most likely first, and is empty if it is
    unparsable. `name` is absolute and lowercase, `ttl_s` is 1 for an automatic TTL, and `tags` is sorted.
    `is_read_only` marks a record that another Cloudflare product maintains, such as Workers or Email Routing.
    `settings` has the names of the further settings that are turned on, such as `flatten_cname`.
    `txt_rdatas` has the rdata for each of a TXT record's `values`, which lack the boundaries between its strings.
    """

    id: str
    name: str
    type: str
    values: tuple[bytes, ...]
    ttl_s: int
    proxied: bool
    comment: str
    tags: tuple[str, ...]
    created: datetime | None
    is_read_only: bool = False
    settings: tuple[str, ...] = ()
    txt_rdatas: tuple[bytes, ...] = ()

    @property
    def lines(self) -> list[str]:
        ttl, mark = "auto" if self.ttl_s == 1 else self.ttl_s, " (proxied)" if self.proxied else ""
        rdatas = (self.txt_rdatas or self.values)[:1]
        return [f"{ttl} {format_rdata(RecordType(self.type).code, each)}{mark}" for each in rdatas]


def parse_record(raw: object) -> CloudflareRecord:
    if not isinstance(raw, Mapping) or not is_valid_id(raw.get("id")):
        raise InvalidResponseError("Cloudflare API returned a record with a malformed ID")
    name, record_type = raw.get("name"), raw.get("type")
    if not isinstance(name, str) or not isinstance(record_type, str):
        raise InvalidResponseError("Cloudflare API returned a record without a name or type")
    ttl, meta, settings = raw.get("ttl"), raw.get("meta"), raw.get("settings")
    content = raw.get("content")
    txt_rdatas = parse_txt_candidates(content) if record_type == RecordType.TXT and isinstance(content, str) else ()
    return CloudflareRecord(
        id=str(raw["id"]),
        name=parse_name(name),
        type=record_type,
        values=_parse_rdata(record_type, raw),
        ttl_s=int(ttl) if isinstance(ttl, int | float) else 0,
        proxied=raw.get("proxied") is True,
        comment=str(raw.get("comment") or ""),
        tags=tuple(sorted(normalize_tag(each) for each in raw.get("tags") or () if isinstance(each, str))),
        created=parse_time(raw.get("created_on")),
        is_read_only=isinstance(meta, Mapping) and meta.get("read_only") is True,
        settings=tuple(filter(settings.get, settings)) if isinstance(settings, Mapping) else (),
        txt_rdatas=txt_rdatas,
    )


def parse_records(raw: Iterable[object]) -> tuple[CloudflareRecord, ...]:
    """Parse records. Raises InvalidResponseError on duplicate IDs."""
    records = tuple(parse_record(each) for each in raw)
    if len({each.id for each in records}) != len(records):
        raise InvalidResponseError("Cloudflare API returned two records with the same ID")
    return records


def normalize_tag(tag: str) -> str:
    """Lowercase the name of a `name:value` tag. Only the value is case-sensitive."""
    name, colon, value = tag.partition(":")
    return f"{name.lower()}{colon}{value}"


def comparable_tags(tags: Iterable[str]) -> tuple[str, ...]:
    """Return tags in a form that is equal for equal tags. `production` and `production:` both have an empty value."""
    return tuple(sorted(normalize_tag(each if ":" in each else f"{each}:") for each in tags))


type RecordFields = dict[str, Any]
"""The JSON fields of a record in an API request."""


@dataclass(frozen=True, slots=True)
class CloudflareCodec:
    """Converts one record type to and from the API's fields. Both functions raise ValueError for invalid input.

    `format` receives one value of a body. `parse` returns the candidates for `CloudflareRecord.values`.
    """

    format: Callable[[Any], RecordFields]
    parse: Callable[[Mapping[str, Any]], tuple[bytes, ...]]


@dataclass(frozen=True, slots=True)
class DesiredRecord:
    """A record's comparison value, as in `CloudflareRecord.values`, and its API fields.

    `txt_rdata` has the strings that a TXT record must have. It is None if any strings with the same text will do.
    """

    value: bytes
    fields: RecordFields
    txt_rdata: bytes | None = None

    def matches(self, record: CloudflareRecord) -> bool:
        return self.value in record.values if self.txt_rdata is None else self.txt_rdata in record.txt_rdatas


def format_records(record_type: RecordType, bodies: RecordBodies) -> tuple[DesiredRecord, ...]:
    """Return each distinct record in a body.

    Raises:
        ValueError: The body is missing, or Cloudflare cannot store one of its records.
    """
    codec = CODECS.get(record_type)
    if codec is None:
        raise ValueError(f"the Cloudflare provider does not support {record_type} records")
    if record_type is RecordType.TXT and (bodies.rdata or record_values(record_type, bodies)):
        rdatas = dict.fromkeys(encode_bodies(bodies, record_type))
        return tuple(DesiredRecord(join_strings(each), {"content": quote_strings(each)}, each) for each in rdatas)
    values = record_values(record_type, bodies)
    if not values:
        raise ValueError("is missing")
    records = {_comparison_key(record_type, value): codec.format(value) for value in values}
    # A record that reads back differently would be rewritten on every reconcile.
    if record_type not in CORE_TYPES and any(key not in codec.parse(fields) for key, fields in records.items()):
        raise ValueError(f"the Cloudflare API cannot represent this {record_type} data exactly")
    return tuple(DesiredRecord(value, fields) for value, fields in records.items())


MAX_RECORD_OCTETS: Final = 4096
MAX_RECORD_SET_CHARS: Final = 8192


def check_size(records: Sequence[DesiredRecord]) -> None:
    """Raise ValueError if the records exceed a limit from "DNS record types" in Cloudflare's documentation.

    Cloudflare does not say whether it counts quotes and headers. They are left out, so that it decides close cases.
    """
    largest = max(len(each.value) for each in records)
    if largest > MAX_RECORD_OCTETS:
        raise ValueError(f"each value must be at most {MAX_RECORD_OCTETS} bytes on Cloudflare, got {largest}")
    total = sum(min(len(each.value), len(each.fields.get("content", ""))) for each in records)
    if total > MAX_RECORD_SET_CHARS:
        raise ValueError(f"must have at most {MAX_RECORD_SET_CHARS} characters in all on Cloudflare, got {total}")


def member_to_value(member: Member) -> bytes | None:
    """Encode an ownership member as in `CloudflareRecord.values`, or return None if it is invalid."""
    try:
        record_type = RecordType(member.type)
        return _comparison_key(record_type, record_type.model.from_text(member.text))
    except ValueError:
        return None


def value_to_member(type_name: str, value: bytes) -> Member | None:
    """Return the canonical member for one of `CloudflareRecord.values`, or None if there is none."""
    try:
        model = RecordType(type_name).model
        text = value.decode() if type_name == RecordType.TXT else model.to_text(model.from_rdata(value))
        return Member.from_text(type_name, text).identity
    except ValueError:
        return None


def _comparison_key(record_type: RecordType, value: Any) -> bytes:
    if record_type not in CORE_TYPES:
        return canonical_rdata(record_type.code, value)
    return str.encode(value) if record_type is RecordType.TXT else record_type.model.to_rdata(value)


def _parse_rdata(record_type: str, raw: Mapping[str, Any]) -> tuple[bytes, ...]:
    codec = CODECS.get(record_type)
    try:
        return codec.parse(raw) if codec else ()
    except ValueError, KeyError, TypeError:
        return ()


def _format_content(content: str) -> RecordFields:
    return {"content": content}


def _format_mx(mx: MXRecord) -> RecordFields:
    return {"content": mx.exchange, "priority": mx.preference}


def _parse_target(raw: Mapping[str, Any]) -> tuple[bytes, ...]:
    return (to_wire(parse_name(str(raw["content"]))),)


def _parse_txt(raw: Mapping[str, Any]) -> tuple[bytes, ...]:
    return tuple(map(join_strings, parse_txt_candidates(raw["content"]))) if isinstance(raw["content"], str) else ()


def _read_field(raw: Mapping[str, Any], name: str, outside_data: str) -> Any:
    """Read a field from `data`, or else from the record. Cloudflare has announced that `priority` will move to `data`."""
    data = raw.get("data")
    value = data.get(name) if isinstance(data, Mapping) else None
    return raw[outside_data] if value is None else value


def _parse_mx(raw: Mapping[str, Any]) -> tuple[bytes, ...]:
    priority, target = _read_field(raw, "priority", "priority"), _read_field(raw, "target", "content")
    return (encode_mx(int(priority), parse_name(str(target))),)


def _parse_caa(raw: Mapping[str, Any]) -> tuple[bytes, ...]:
    data = raw.get("data")
    if isinstance(data, Mapping) and {"flags", "tag", "value"} <= data.keys():
        return (encode_caa(int(data["flags"]), str(data["tag"]).lower(), str(data["value"])),)
    match = _CAA.match(str(raw.get("content") or ""))
    return (encode_caa(int(match[1]), match[2].lower(), match[3]),) if match else ()


def _fields_codec(record_type: str, layout: str, fields: str, outside_data: str = "") -> CloudflareCodec:
    """Build a codec that maps the presentation format to the named `fields`. See `split_fields` for `layout`.

    The fields belong to the record's `data` object, except for the one that `outside_data` names.
    """
    model, names = RecordType(record_type).model, fields.split()

    def format_record(rdata: bytes) -> RecordFields:
        data = dict(zip(names, split_fields(layout, model.to_text(rdata)), strict=True))
        record: RecordFields = {outside_data: data.pop(outside_data)} if outside_data else {}
        return record | {"data": data} if data else record

    def parse(raw: Mapping[str, Any]) -> tuple[bytes, ...]:
        values = [
            _read_field(raw, name, name) if name == outside_data else dict(raw["data"]).get(name) for name in names
        ]
        values = [parse_name(str(each)) if kind == "n" else each for kind, each in zip(layout, values, strict=True)]
        return (canonical_rdata(model.code, model.from_text(join_fields(layout, values))),)

    return CloudflareCodec(format_record, parse)


def _format_cert(rdata: bytes) -> RecordFields:
    # The presentation format has mnemonics where the API takes numbers.
    numbers = {"type": int.from_bytes(rdata[:2]), "key_tag": int.from_bytes(rdata[2:4]), "algorithm": rdata[4]}
    return {"data": {**numbers, "certificate": base64.b64encode(rdata[5:]).decode()}}


def _format_loc(rdata: bytes) -> RecordFields:
    loc = load_rdata(RecordType("LOC").code, rdata)
    values = []
    for (degrees, minutes, seconds, milliseconds, sign), directions in ((loc.latitude, "NS"), (loc.longitude, "EW")):
        values += [degrees, minutes, (seconds * 1000 + milliseconds) / 1000, directions[sign < 0]]
    values += [cm / 100 for cm in (loc.altitude, loc.size, loc.horizontal_precision, loc.vertical_precision)]
    return {"data": dict(zip(_LOC_FIELDS.split(), values, strict=True))}


_LOC_FIELDS: Final = (
    "lat_degrees lat_minutes lat_seconds lat_direction long_degrees long_minutes long_seconds long_direction "
    "altitude size precision_horz precision_vert"
)
CODECS: Final[Mapping[str, CloudflareCodec]] = {
    RecordType.A: CloudflareCodec(_format_content, lambda raw: (IPv4Address(raw["content"]).packed,)),
    RecordType.AAAA: CloudflareCodec(_format_content, lambda raw: (IPv6Address(raw["content"]).packed,)),
    RecordType.TXT: CloudflareCodec(lambda text: {"content": quote_txt(text)}, _parse_txt),
    RecordType.CNAME: CloudflareCodec(_format_content, _parse_target),
    RecordType.MX: CloudflareCodec(_format_mx, _parse_mx),
    RecordType.CAA: CloudflareCodec(lambda caa: {"data": caa.dump()}, _parse_caa),
    RecordType.NS: CloudflareCodec(_format_content, _parse_target),
    "SRV": _fields_codec("SRV", "iiin", "priority weight port target"),
    "PTR": _fields_codec("PTR", "n", "content", outside_data="content"),
    "HTTPS": _fields_codec("HTTPS", "inr", "priority target value"),
    "SVCB": _fields_codec("SVCB", "inr", "priority target value"),
    "DS": _fields_codec("DS", "iiir", "key_tag algorithm digest_type digest"),
    "TLSA": _fields_codec("TLSA", "iiir", "usage selector matching_type certificate"),
    "SSHFP": _fields_codec("SSHFP", "iir", "algorithm type fingerprint"),
    "NAPTR": _fields_codec("NAPTR", "iiqqqn", "order preference flags service regex replacement"),
    "CERT": CloudflareCodec(_format_cert, _fields_codec("CERT", "iiir", "type key_tag algorithm certificate").parse),
    "DNSKEY": _fields_codec("DNSKEY", "iiir", "flags protocol algorithm public_key"),
    "LOC": CloudflareCodec(_format_loc, _fields_codec("LOC", "iirriirrrrrr", _LOC_FIELDS).parse),
    "OPENPGPKEY": _fields_codec("OPENPGPKEY", "r", "content", outside_data="content"),
    "SMIMEA": _fields_codec("SMIMEA", "iiir", "usage selector matching_type certificate"),
    "URI": _fields_codec("URI", "iiq", "priority weight target", outside_data="priority"),
}
"""The keys are the types that the provider advertises."""

FULL_ZONE_TYPE: Final = "full"
MAX_BATCH_FREE: Final = 200
MAX_BATCH_PAID: Final = 3500
"""Maximum changes per batch on the free and paid plans."""
_PAID_PLANS: Final = frozenset({"pro", "business", "enterprise"})


@dataclass(frozen=True, slots=True)
class CloudflareZone:
    id: str
    name: str
    status: str
    type: str
    account_id: str
    account_name: str
    name_servers: tuple[str, ...]
    batch_limit: int
    created: datetime | None


@dataclass(frozen=True, slots=True)
class CloudflareAccount:
    """An account. `type` is None if the account is known only from its zones."""

    id: str
    name: str
    type: str | None = None


@dataclass(frozen=True, slots=True)
class TokenInfo:
    """The result of verifying an API token."""

    id: str
    status: str
    expires: datetime | None
    not_before: datetime | None


def parse_zone(raw: object) -> CloudflareZone:
    if not isinstance(raw, Mapping) or not is_valid_id(raw.get("id")):
        raise InvalidResponseError("Cloudflare API returned a zone with a malformed ID")
    name, account, plan = raw.get("name"), raw.get("account"), raw.get("plan")
    if not isinstance(name, str) or not isinstance(account, Mapping) or not isinstance(account.get("id"), str):
        raise InvalidResponseError("Cloudflare API returned a zone without a name or account")
    legacy = plan.get("legacy_id") if isinstance(plan, Mapping) else None
    return CloudflareZone(
        id=str(raw["id"]),
        name=parse_name(name),
        status=str(raw.get("status") or ""),
        type=str(raw.get("type") or ""),
        account_id=str(account["id"]),
        account_name=str(account.get("name") or ""),
        name_servers=tuple(sorted({each.lower().rstrip(".") for each in as_strings(raw.get("name_servers"))})),
        batch_limit=MAX_BATCH_PAID if legacy in _PAID_PLANS else MAX_BATCH_FREE,
        created=parse_time(raw.get("created_on")),
    )


def parse_account(raw: object) -> CloudflareAccount:
    if not isinstance(raw, Mapping) or not is_valid_id(raw.get("id")):
        raise InvalidResponseError("Cloudflare API returned an account with a malformed ID")
    return CloudflareAccount(str(raw["id"]), str(raw.get("name") or ""), str(raw.get("type") or ""))


def parse_token(raw: Mapping[str, Any]) -> TokenInfo:
    status = raw.get("status")
    if not is_valid_id(raw.get("id")) or not isinstance(status, str):
        raise InvalidResponseError("Cloudflare API returned a token without a valid ID or status")
    return TokenInfo(str(raw["id"]), status, parse_time(raw.get("expires_on")), parse_time(raw.get("not_before")))


@dataclass(frozen=True, slots=True)
class ApiChange:
    """An atomic set of record changes. Cloudflare applies deletes, then patches, then posts."""

    deletes: tuple[str, ...] = ()
    patches: tuple[tuple[str, RecordFields], ...] = ()
    posts: tuple[RecordFields, ...] = ()

    @property
    def size(self) -> int:
        return len(self.deletes) + len(self.patches) + len(self.posts)


def merge_changes(changes: Iterable[ApiChange]) -> ApiChange:
    parts: Sequence[ApiChange] = tuple(changes)
    return ApiChange(
        deletes=tuple(each for part in parts for each in part.deletes),
        patches=tuple(each for part in parts for each in part.patches),
        posts=tuple(each for part in parts for each in part.posts),
    )
