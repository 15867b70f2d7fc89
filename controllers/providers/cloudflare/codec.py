"""Domain names as Cloudflare's API writes them, and as we compare them.

The API keeps zones of internationalised names under their Unicode form (U-labels of RFC 5890) whichever form they were created with, and
takes either form for records. We compare A-labels, which are what a U-label encodes to by RFC 3492: nothing is mapped, since the API has
done that. Owns both directions.

TXT contents as Cloudflare's API writes them: quoted character strings, one or several, or the bare text.

Pure. Owns both directions. What was declared is compared by its octets, so quotes, escapes and the places where a text is split are
no difference (RFC 1035 section 5.1 for the quoted form).

DNS records as Cloudflare's API shows them, parsed into what can be compared.

Owns the parse of one record and of its identifier. A content that cannot be read is a value that equals nothing, never an error; an
identifier that is none makes the whole answer worthless, since nothing could be changed or deleted by it.

Zones, accounts and tokens as Cloudflare's API shows them.

Owns their parse. Raises BadAnswerError where an identifier is none or a field that is decided by is missing.

Changes of records as one request of Cloudflare's batch endpoint takes them.

A batch takes effect as a whole or not at all; its deletions come first, then what is patched, then what is new, whatever their order
here. Pure values.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from ipaddress import IPv4Address, IPv6Address
from typing import Any, Final

from controllers.providers.cloudflare.errors import InvalidResponseError
from ownership.member import Member
from zonemodel.name import to_wire
from zonemodel.records import RecordBodies, RecordType, record_values
from zonemodel.records.caa import encode_caa
from zonemodel.records.mx import MXRecord, encode_mx
from zonemodel.records.txt import split_strings

ACE_PREFIX: Final = "xn--"


def parse_name(text: str) -> str:
    """Return a name of the API: lowercase, of A-labels, without the last dot."""
    return ".".join(map(_to_a_label, text.lower().rstrip(".").split(".")))


def name_variants(name: str) -> tuple[str, ...]:
    """Return the forms that a name may be looked for by: as it is and, where it has another one, in Unicode."""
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
        text.encode()  # half of a surrogate pair can be written in Punycode and sent to nobody
    except UnicodeError:
        return label
    return text if parse_name(text) == label else label


_STRING: Final = re.compile(r'\s*"((?:[^"\\]|\\.)*)"', re.DOTALL)
_ESCAPE: Final = re.compile(r"\\(\d{3}|.)", re.DOTALL)


def quote_txt(text: str) -> str:
    """Return a declared text as content: quoted strings of at most 255 octets."""
    return " ".join(f'"{_escape(chunk)}"' for chunk in split_strings(text.encode()))


def parse_txt_candidates(content: str) -> tuple[bytes, ...]:
    """Return what a content may say, likeliest first: its quoted strings together, and the content as it stands."""
    bare = content.encode()
    quoted = _unquote(content)
    return (bare,) if quoted is None or quoted == bare else (quoted, bare)


def _unquote(content: str) -> bytes | None:
    """Return the octets of a sequence of quoted strings, None when the content is not wholly one."""
    output, position = bytearray(), 0
    end = len(content.rstrip())
    while position < end:
        match = _STRING.match(content, position)
        if match is None:
            return None
        output += _unescape(match.group(1))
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
    """Say whether a value is an identifier of Cloudflare's: 32 lowercase hexadecimal digits."""
    return isinstance(value, str) and _ID.match(value) is not None


@dataclass(frozen=True, slots=True)
class CloudflareRecord:
    """One record of a zone. `values` are the octets that it may stand for, likeliest first; none when they cannot be read.

    `name` is absolute and lowercase; `ttl_s` is 1 for the automatic one; `tags` are sorted.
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


def parse_record(raw: object) -> CloudflareRecord:
    """Parse one record. Raises BadAnswerError when it has no identifier, name or type."""
    if not isinstance(raw, Mapping) or not is_valid_id(raw.get("id")):
        raise InvalidResponseError("Cloudflare API gave a record with a malformed identifier")
    name, record_type = raw.get("name"), raw.get("type")
    if not isinstance(name, str) or not isinstance(record_type, str):
        raise InvalidResponseError("Cloudflare API gave a record without name or type")
    ttl = raw.get("ttl")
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
    )


def parse_records(raw: Iterable[object]) -> tuple[CloudflareRecord, ...]:
    """Parse records that have to be different ones. Raises BadAnswerError when two have one identifier."""
    records = tuple(parse_record(each) for each in raw)
    if len({each.id for each in records}) != len(records):
        raise InvalidResponseError("Cloudflare API gave two records with one identifier")
    return records


def parse_time(text: object) -> datetime | None:
    """Return a time of the API, None when it is none."""
    if not isinstance(text, str):
        return None
    try:
        timestamp = datetime.fromisoformat(text.replace("Z", "+00:00"))
    except ValueError:
        return None
    return timestamp if timestamp.tzinfo is not None else timestamp.replace(tzinfo=UTC)


def normalize_tag(tag: str) -> str:
    """Return a tag with its name in lowercase: names have no case, values do."""
    name, colon, value = tag.partition(":")
    return f"{name.lower()}{colon}{value}"


RecordFields = dict[str, Any]
"""Fields of a record as the API takes them."""


@dataclass(frozen=True, slots=True)
class CloudflareCodec:
    """Converts one record type to and from the API's fields. Both functions raise ValueError for invalid input.

    `format` receives one value of a body. `parse` returns the candidates for `CloudflareRecord.values`.
    """

    format: Callable[[Any], RecordFields]
    parse: Callable[[Mapping[str, Any]], tuple[bytes, ...]]


def format_records(record_type: RecordType, bodies: RecordBodies) -> dict[bytes, RecordFields]:
    """Return the API fields of each distinct record in a body, keyed as in `CloudflareRecord.values`.

    Raises:
        ValueError: The body is missing, or Cloudflare cannot store one of its records.
    """
    codec = CODECS.get(record_type)
    if codec is None:
        raise ValueError(f"the Cloudflare provider does not support {record_type} records")
    values = record_values(record_type, bodies)
    if not values:
        raise ValueError("is missing")
    return {_comparison_key(record_type, value): codec.format(value) for value in values}


def member_to_value(member: Member) -> bytes | None:
    """Encode an ownership member as in `CloudflareRecord.values`, or return None if it is invalid."""
    try:
        record_type = RecordType(member.type)
        return _comparison_key(record_type, record_type.model.from_text(member.text))
    except ValueError:
        return None


def _comparison_key(record_type: RecordType, value: Any) -> bytes:
    # Cloudflare may split TXT strings differently, so they are compared by content instead of by rdata.
    return str.encode(value) if record_type is RecordType.TXT else record_type.model.to_rdata(value)


def _parse_rdata(record_type: str, raw: Mapping[str, Any]) -> tuple[bytes, ...]:
    codec = CODECS.get(record_type)
    try:
        return codec.parse(raw) if codec else ()
    except (ValueError, KeyError, TypeError):
        return ()


def _format_content(content: str) -> RecordFields:
    return {"content": content}


def _format_mx(mx: MXRecord) -> RecordFields:
    if mx.exchange == ".":
        raise ValueError('exchange: found ".", allowed are names: Cloudflare has no null MX (RFC 7505)')
    return {"content": mx.exchange, "priority": mx.preference}


def _parse_target(raw: Mapping[str, Any]) -> tuple[bytes, ...]:
    return (to_wire(parse_name(str(raw["content"]))),)


def _parse_txt(raw: Mapping[str, Any]) -> tuple[bytes, ...]:
    return parse_txt_candidates(raw["content"]) if isinstance(raw["content"], str) else ()


def _parse_mx(raw: Mapping[str, Any]) -> tuple[bytes, ...]:
    return (encode_mx(int(raw["priority"]), parse_name(str(raw["content"]))),)


def _parse_caa(raw: Mapping[str, Any]) -> tuple[bytes, ...]:
    data = raw.get("data")
    if isinstance(data, Mapping) and {"flags", "tag", "value"} <= data.keys():
        return (encode_caa(int(data["flags"]), str(data["tag"]).lower(), str(data["value"])),)
    match = _CAA.match(str(raw.get("content") or ""))
    return (encode_caa(int(match[1]), match[2].lower(), match[3]),) if match else ()


CODECS: Final[Mapping[str, CloudflareCodec]] = {
    RecordType.A: CloudflareCodec(_format_content, lambda raw: (IPv4Address(raw["content"]).packed,)),
    RecordType.AAAA: CloudflareCodec(_format_content, lambda raw: (IPv6Address(raw["content"]).packed,)),
    RecordType.TXT: CloudflareCodec(lambda text: {"content": quote_txt(text)}, _parse_txt),
    RecordType.CNAME: CloudflareCodec(_format_content, _parse_target),
    RecordType.MX: CloudflareCodec(_format_mx, _parse_mx),
    RecordType.CAA: CloudflareCodec(lambda caa: {"data": caa.dump()}, _parse_caa),
    RecordType.NS: CloudflareCodec(_format_content, _parse_target),
}
"""The keys are the provider's `supportedTypes`."""

FULL_ZONE_TYPE: Final = "full"
MAX_BATCH_FREE: Final = 200
MAX_BATCH_PAID: Final = 3500
"""Changes that one batch may hold, on the free plan and on all others."""
_PAID_PLANS: Final = frozenset({"pro", "business", "enterprise"})


@dataclass(frozen=True, slots=True)
class CloudflareZone:
    """One zone."""

    id: str
    name: str
    status: str
    type: str
    account_id: str
    name_servers: tuple[str, ...]
    batch_limit: int
    created: datetime | None


@dataclass(frozen=True, slots=True)
class CloudflareAccount:
    """One account that a token sees."""

    id: str
    name: str
    type: str


@dataclass(frozen=True, slots=True)
class TokenInfo:
    """What the API says of the token that asks."""

    id: str
    status: str
    expires: datetime | None
    not_before: datetime | None


def parse_zone(raw: object) -> CloudflareZone:
    """Parse one zone. Raises BadAnswerError."""
    if not isinstance(raw, Mapping) or not is_valid_id(raw.get("id")):
        raise InvalidResponseError("Cloudflare API gave a zone with a malformed identifier")
    name, account, plan = raw.get("name"), raw.get("account"), raw.get("plan")
    if not isinstance(name, str) or not isinstance(account, Mapping) or not isinstance(account.get("id"), str):
        raise InvalidResponseError("Cloudflare API gave a zone without name or account")
    legacy = plan.get("legacy_id") if isinstance(plan, Mapping) else None
    return CloudflareZone(
        id=str(raw["id"]),
        name=parse_name(name),
        status=str(raw.get("status") or ""),
        type=str(raw.get("type") or ""),
        account_id=str(account["id"]),
        name_servers=tuple(sorted({each.lower().rstrip(".") for each in _parse_strings(raw.get("name_servers"))})),
        batch_limit=MAX_BATCH_PAID if legacy in _PAID_PLANS else MAX_BATCH_FREE,
        created=parse_time(raw.get("created_on")),
    )


def parse_account(raw: object) -> CloudflareAccount:
    """Parse one account. Raises BadAnswerError."""
    if not isinstance(raw, Mapping) or not is_valid_id(raw.get("id")):
        raise InvalidResponseError("Cloudflare API gave an account with a malformed identifier")
    return CloudflareAccount(str(raw["id"]), str(raw.get("name") or ""), str(raw.get("type") or ""))


def parse_token(raw: Mapping[str, Any]) -> TokenInfo:
    """Parse what is said of the token. Raises BadAnswerError."""
    status = raw.get("status")
    if not is_valid_id(raw.get("id")) or not isinstance(status, str):
        raise InvalidResponseError("Cloudflare API verified the token without naming it")
    return TokenInfo(str(raw["id"]), status, parse_time(raw.get("expires_on")), parse_time(raw.get("not_before")))


def _parse_strings(raw: object) -> list[str]:
    return [each for each in raw if isinstance(each, str)] if isinstance(raw, list) else []


@dataclass(frozen=True, slots=True)
class Change:
    """What is to be done to the records of one RecordSet, all of it or none."""

    deletes: tuple[str, ...] = ()
    patches: tuple[tuple[str, RecordFields], ...] = ()
    posts: tuple[RecordFields, ...] = ()

    def __bool__(self) -> bool:
        return bool(self.deletes or self.patches or self.posts)

    @property
    def size(self) -> int:
        """How many records it touches."""
        return len(self.deletes) + len(self.patches) + len(self.posts)

    @property
    def net_added(self) -> int:
        """How many more records there are after it."""
        return len(self.posts) - len(self.deletes)


def merge_changes(changes: Iterable[Change]) -> Change:
    """Return several changes as one."""
    parts: Sequence[Change] = tuple(changes)
    return Change(
        deletes=tuple(each for part in parts for each in part.deletes),
        patches=tuple(each for part in parts for each in part.patches),
        posts=tuple(each for part in parts for each in part.posts),
    )
