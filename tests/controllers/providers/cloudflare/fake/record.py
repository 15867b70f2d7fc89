"""Record validation and formatting of the fake, following Cloudflare's API reference.

docs/development/cloud-fakes.md gives the source of each further rule.
"""

import re
from enum import Enum, auto
from ipaddress import AddressValueError, IPv4Address, IPv6Address, ip_address, ip_network
from typing import Any

from lib.base.timestamp import utc_now
from tests.controllers.providers.cloudflare.fake.errors import ADDRESS_OR_CNAME, CNAME, IDENTICAL, NS, ApiError

type Record = dict[str, Any]

# The read-only `content` of the types that are written through `data`.
CONTENT_FORMATS = {
    "SRV": "{weight:d} {port:d} {target}",
    "HTTPS": "{priority:d} {target} {value}",
    "SVCB": "{priority:d} {target} {value}",
    "DS": "{key_tag:d} {algorithm:d} {digest_type:d} {digest}",
    "TLSA": "{usage:d} {selector:d} {matching_type:d} {certificate}",
    "SMIMEA": "{usage:d} {selector:d} {matching_type:d} {certificate}",
    "SSHFP": "{algorithm:d} {type:d} {fingerprint}",
    "NAPTR": '{order:d} {preference:d} "{flags}" "{service}" "{regex}" {replacement}',
    "CERT": "{type:d} {key_tag:d} {algorithm:d} {certificate}",
    "DNSKEY": "{flags:d} {protocol:d} {algorithm:d} {public_key}",
    "URI": '{weight:d} "{target}"',
    "LOC": "{lat_degrees:d} {lat_minutes:d} {lat_seconds:.3f} {lat_direction} "
    "{long_degrees:d} {long_minutes:d} {long_seconds:.3f} {long_direction} "
    "{altitude:.2f} {size:.2f} {precision_horz:.2f} {precision_vert:.2f}",
}
TYPES = ("A", "AAAA", "CNAME", "MX", "NS", "TXT", "CAA", "PTR", "OPENPGPKEY", *CONTENT_FORMATS)
PROXIABLE = ("A", "AAAA", "CNAME")
MAX_COMMENT_CHARS = 100
MAX_TAGS = 20
MAX_RECORD_OCTETS = 4096
MAX_RECORD_SET_CHARS = 8192
UNPROXIABLE_NETWORKS = tuple(
    map(
        ip_network,
        (
            "10.0.0.0/8",
            "172.16.0.0/12",
            "192.168.0.0/16",
            "127.0.0.0/8",
            "169.254.0.0/16",
            "100.64.0.0/10",
            "1.1.1.1/32",
            "fc00::/7",
        ),
    )
)
CHARACTER_STRING_OCTETS = 255
WRITABLE = ("type", "name", "content", "ttl", "proxied", "comment", "tags", "priority", "data", "settings")
_QUOTED = re.compile(r'"((?:[^"\\]|\\.)*)"')


class TextForm(Enum):
    """The format of TXT content in responses. Strings that the sender has divided on purpose are always kept."""

    AS_SENT = auto()
    QUOTED = auto()  # one quoted string, however long
    SPLIT = auto()  # quoted strings of at most 255 octets
    BARE = auto()  # without quotes


def timestamp() -> str:
    return utc_now().strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def apply_patch(record: Record, body: Record) -> Record:
    """Return the record after a PATCH."""
    changed = {**record, **{key: body[key] for key in WRITABLE if key in body}}
    if "content" in body and "data" not in body:
        changed.pop("data", None)
    return changed


def validate_record(body: Record, zone_name: str, *, tags_allowed: int, min_ttl_s: int = 60) -> Record:
    """Return the normalized writable fields, or raise ApiError."""
    kind = body.get("type")
    if kind not in TYPES:
        raise ApiError(400, 9000, "DNS record type is invalid.")
    name = str(body.get("name", "")).lower().rstrip(".")
    if name == "@":
        name = zone_name
    if name != zone_name and not name.endswith(f".{zone_name}"):
        raise ApiError(400, 9000, "DNS name is invalid.")
    proxied = bool(body.get("proxied", False))
    if proxied and kind not in PROXIABLE:
        raise ApiError(400, 9004, "This record type cannot be proxied.")
    kept = {"type": kind, "name": name, "proxied": proxied}
    kept["ttl"] = 1 if proxied else _ttl(body.get("ttl", 1), min_ttl_s)
    kept["comment"] = _comment(body.get("comment"))
    kept["tags"] = _tags(body.get("tags") or [], tags_allowed)
    kept["settings"] = body.get("settings") or {}
    record = {**kept, **_content(str(kind), body)}
    _check_content(record)
    return {**record, "proxiable": _is_proxiable(record)}


def _is_proxiable(record: Record) -> bool:
    if record["type"] not in ("A", "AAAA"):
        return record["type"] in PROXIABLE
    return not any(ip_address(record["content"]) in each for each in UNPROXIABLE_NETWORKS)


def _check_content(record: Record) -> None:
    content = record["content"]
    if record["proxied"] and not _is_proxiable(record):
        raise ApiError(400, 9003, f"Target {content} is not allowed for a proxied record.")
    if record["type"] == "CNAME" and content == record["name"]:
        raise ApiError(400, 9039, "CNAME content cannot reference itself.")
    if record["type"] == "TXT" and len(txt_octets(content)) > MAX_RECORD_OCTETS:
        raise ApiError(400, 1004, f"The record exceeds {MAX_RECORD_OCTETS} bytes.")


def _ttl(ttl: Any, minimum_s: int) -> int:
    if ttl != 1 and not (isinstance(ttl, int) and minimum_s <= ttl <= 86400):
        raise ApiError(400, 9021, f"Invalid TTL. Must be between {minimum_s} and 86400 seconds, or 1 for Automatic.")
    return int(ttl)


def _comment(comment: Any) -> str | None:
    if comment is not None and len(comment) > MAX_COMMENT_CHARS:
        raise ApiError(400, 9313, f"DNS record comment exceeds {MAX_COMMENT_CHARS} characters.")
    return comment or None


def _tags(tags: list[str], allowed: int) -> list[str]:
    if len(tags) > allowed:
        raise ApiError(400, 9300, f"DNS record has {len(tags)} tags, exceeding the quota of {allowed}.")
    named = []
    for tag in tags:
        name, colon, value = tag.partition(":")
        if not re.fullmatch(r"[A-Za-z0-9_-]{1,32}", name) or name.lower().startswith("cf-") or "\n" in value:
            raise ApiError(400, 9301, f"DNS record tag {tag!r} is invalid.")
        named.append(f"{name.lower()}{colon}{value}")
    return sorted(named)


def _content(kind: str, body: Record) -> Record:
    data, content = body.get("data"), body.get("content")
    if kind in CONTENT_FORMATS:
        return _structured(kind, body)
    match kind:
        case "CAA":
            return _caa(data or {})
        case "MX":
            priority = body.get("priority")
            if not isinstance(priority, int) or not 0 <= priority <= 65535:
                raise ApiError(400, 9100, "priority is a required field for MX records.")
            return {"content": content if content == "." else _host(content, "MX"), "priority": priority}
        case "CNAME" | "NS" | "PTR":
            return {"content": _host(content, kind)}
        case "TXT" | "OPENPGPKEY":
            if not isinstance(content, str) or not content:
                raise ApiError(400, 9106, "content for TXT record must not be empty.")
            return {"content": content}
    return {"content": _address(kind, content)}


def _structured(kind: str, body: Record) -> Record:
    try:
        data = body["data"]
        content = CONTENT_FORMATS[kind].format_map(data | {"regex": _escape(data.get("regex", ""))})
        priority = {"priority": (data if kind == "SRV" else body)["priority"]} if kind in ("SRV", "URI") else {}
    except (KeyError, ValueError) as error:
        raise ApiError(400, 9101, f"Invalid data field for {kind} record: {error}.") from None
    return {"data": data, "content": content, **priority}


def _address(kind: str, content: Any) -> str:
    try:
        return str(IPv4Address(content) if kind == "A" else IPv6Address(content))
    except AddressValueError, TypeError:
        code, family = (9005, "IPv4") if kind == "A" else (9006, "IPv6")
        raise ApiError(400, code, f"Content for {kind} record must be a valid {family} address.") from None


def _host(content: Any, kind: str) -> str:
    if not isinstance(content, str) or not re.fullmatch(r"[A-Za-z0-9_./-]{1,254}", content) or content == ".":
        raise ApiError(400, 9007, f"Content for {kind} record is invalid.")
    return content.rstrip(".").lower()


def _caa(data: Record) -> Record:
    flags, tag, value = data.get("flags"), data.get("tag"), data.get("value")
    if not isinstance(flags, int) or not isinstance(tag, str) or not isinstance(value, str) or not value:
        raise ApiError(400, 9101, "flags, tag and value are required data fields for CAA records.")
    return {
        "data": {"flags": flags, "tag": tag, "value": value},
        "content": f'{flags} {tag} "{value}"',
    }


def check_conflict(record: Record, others: list[Record], zone_name: str) -> None:
    """Raise ApiError if the record conflicts with another in the zone."""
    kind = record["type"]
    neighbors = [other for other in others if other["name"] == record["name"]]
    if sum(len(each["content"]) for each in (record, *neighbors) if each["type"] == kind) > MAX_RECORD_SET_CHARS:
        raise ApiError(400, 1004, f"The records of this name and type exceed {MAX_RECORD_SET_CHARS} characters.")
    if kind == "DS" and all(other["type"] != "NS" for other in neighbors):
        raise ApiError(400, 1004, "A DS record requires NS records with the same name.")
    for other in neighbors:
        pair = {kind, other["type"]}
        if kind == "CNAME" and other["type"] in PROXIABLE:
            raise ADDRESS_OR_CNAME
        if other["type"] == "CNAME" and kind in PROXIABLE:
            raise CNAME
        if "NS" in pair and pair - {"NS", "DS"} and record["name"] != zone_name:
            raise NS
        if kind == other["type"] and _identity(record) == _identity(other):
            raise IDENTICAL


def _identity(record: Record) -> tuple[Any, ...]:
    if record["type"] == "TXT":
        return tuple(txt_strings(record["content"]))
    return record["content"], record.get("priority")


def txt_strings(content: str) -> list[bytes]:
    """Decode quoted or unquoted TXT content into the strings that are served. Only a long string is split."""
    quoted = _QUOTED.findall(content) if content.startswith('"') else []
    return [piece for each in list(map(_unescape, quoted)) or [content.encode()] for piece in _split(each)]


def _unescape(text: str) -> bytes:
    pieces = re.split(r"\\(\d{3}|.)", text)
    decoded = (
        bytes((int(piece),)) if number % 2 and len(piece) == 3 else piece.encode()
        for number, piece in enumerate(pieces)
    )
    return b"".join(decoded)


def _split(octets: bytes) -> list[bytes]:
    return [octets[at : at + CHARACTER_STRING_OCTETS] for at in range(0, len(octets) or 1, CHARACTER_STRING_OCTETS)]


def txt_octets(content: str) -> bytes:
    return b"".join(txt_strings(content))


def to_response(record: Record, form: TextForm) -> Record:
    if record["type"] != "TXT" or form is TextForm.AS_SENT:
        return dict(record)
    if txt_strings(record["content"]) != _split(txt_octets(record["content"])):
        return dict(record)
    try:
        decoded = txt_octets(record["content"]).decode()
    except UnicodeDecodeError:
        return dict(record)  # JSON can carry these octets only with their escapes.
    if form is TextForm.BARE:
        return {**record, "content": decoded}
    size = CHARACTER_STRING_OCTETS if form is TextForm.SPLIT else max(len(decoded), 1)
    pieces = [decoded[at : at + size] for at in range(0, len(decoded), size)]
    return {**record, "content": " ".join('"' + _escape(piece) + '"' for piece in pieces)}


def _escape(text: str) -> str:
    return text.replace("\\", "\\\\").replace('"', '\\"')
