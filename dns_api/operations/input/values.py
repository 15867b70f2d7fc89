"""Parsing of names, TTLs and record data as people type them."""

import re
from collections.abc import Sequence
from contextlib import suppress
from ipaddress import ip_address
from typing import Final, Literal

import dns.exception
import dns.name
import idna

from dns_api.operations.input.pasted import unwrap_value
from dns_api.operations.output.errors import CommandError
from lib.kube.objects import ObjectKey
from lib.zonemodel.classless import reverse_zones
from lib.zonemodel.name import APEX, label_octets, label_text, split_instance, validate_domain_name
from lib.zonemodel.records import MAX_TTL_S, RecordType
from lib.zonemodel.records.rdata import parse_rdata
from lib.zonemodel.records.txt import TEXT_TYPES, join_strings, parse_text
from lib.zonemodel.zonefile.duration import parse_duration

REVERSE_SUFFIXES: Final = (".in-addr.arpa", ".ip6.arpa")
ALIAS: Final = "ALIAS"
"""The pseudo-type for A and AAAA records that follow another name."""
DEFAULT: Final = "default"
"""The word that resets a setting."""
AUTO_TTL: Final = "auto"
type Ttl = int | Literal["auto"]
"""The TTL of a record in seconds, or AUTO_TTL to let the provider choose."""
_URL: Final = re.compile(
    r"(?P<scheme>[a-z][a-z0-9+.-]*+://(?:[^/@]*+@)?)?(?P<host>[^\s/:?#@]++)(?::\d++)?(?:[/?#]\S*)?", re.IGNORECASE
)
_ESCAPED_OCTETS: Final = re.compile(r"\\\\|(?:\\(?:12[89]|1[3-9]\d|2[0-4]\d|25[0-5]))+")
_TARGET: Final = "host.example.com"
EXAMPLES: Final = {
    "A": "192.0.2.5",
    "AAAA": "2001:db8::5",
    "CAA": "0 issue letsencrypt.org",
    "SRV": f"0 5 443 {_TARGET}",
    **dict.fromkeys(("CNAME", "DNAME", "NS", "PTR", ALIAS), _TARGET),
    **dict.fromkeys(("MX", "HTTPS", "SVCB"), f"10 {_TARGET}"),
}
"""Examples for error messages. They also give the position of the target name."""


class InputError(CommandError):
    """Invalid input. `field` is the form field that has it, such as zone, name, type, ttl or values."""

    def __init__(self, field: str, problem: str, fix: str = "", *, cli_fix: str = "") -> None:
        super().__init__(problem, fix, cli_fix=cli_fix)
        self.field = field


def parse_name(text: str) -> str:
    """Return a name in lowercase ASCII without a trailing dot. An IP address becomes its reverse name."""
    with suppress(ValueError):
        return ip_address(text.strip()).reverse_pointer
    try:
        if instance := _split_typed_instance(text.strip()):
            return f"{label_text(label_octets(instance[0]))}.{parse_name(instance[1])}"
        labels = idna.uts46_remap(text.strip(), std3_rules=False).removesuffix(".").split(".")
        return ".".join(each if each.isascii() else idna.alabel(each).decode() for each in labels)
    except ValueError as error:
        raise InputError("name", f"{text!r} is not a valid internationalized name: {error}") from error


def _split_typed_instance(text: str) -> tuple[str, str] | None:
    """Split a DNS-SD instance name, which is UTF-8 rather than an internationalized name (RFC 6763 section 4.1.3)."""
    instance = split_instance(text.replace("\\.", "\\046"))
    return instance if instance and re.match(r"_[^.]+\._(tcp|udp)(\.|$)", instance[1], re.IGNORECASE) else None


def host_of_url(text: str) -> str:
    """Return the host of a pasted URL such as https://example.com/shop. Any other text is returned as it is."""
    url = _URL.fullmatch(text.strip())
    if url is None or url["host"].lower().rstrip(".").endswith(REVERSE_SUFFIXES):
        return text
    # Without a scheme, a slash can also be that of a network or of NAMESPACE/NAME. Neither has a domain before it.
    return url["host"] if url["scheme"] or re.search(r"\.[^\W\d][\w-]*\.?$", url["host"]) else text


def domain_of_url(text: str) -> str:
    """Like `host_of_url`, but without a leading www, which is a name in the site's zone and not a zone of its own."""
    host = host_of_url(text)
    return text if host == text else re.sub(r"(?i)^www\.(?=[^.]+\.[^.])", "", host)


def parse_domain(text: str) -> str:
    """Return the domain of a zone. A network such as 192.0.2.0/24 becomes its reverse zone, and a URL its domain."""
    text = domain_of_url(text)
    zones = reverse_zones(text)
    if len(zones) > 1:
        raise InputError("zone", f"{text} has {len(zones)} reverse zones; choose one from {zones[0]} to {zones[-1]}")
    if zones:
        return zones[0]
    domain = parse_name(text)
    if domain.endswith(REVERSE_SUFFIXES) and "arpa" not in text.lower():
        raise InputError("zone", f"{text} is an address; give a domain, or a network such as 192.0.2.0/24")
    if error := validate_domain_name(domain):
        raise InputError("zone", f"the domain {text!r} {error}")
    return domain


def is_alias(kind: str) -> bool:
    return kind.strip().upper() in (ALIAS, "ANAME")


def alias_target(values: Sequence[str]) -> str:
    if len(values) != 1:
        raise InputError("values", f"an alias needs exactly one target, such as {_TARGET}")
    return values[0]


def parse_type(text: str) -> RecordType:
    if (kind := RecordType.parse(text.strip().upper())) is None:
        if text.strip().upper() == "SOA":
            raise InputError(
                "type",
                "the SOA record is a setting of the zone",
                "change it there",
                cli_fix="see `dns-api zone set --help`",
            )
        hint = "use a type such as A, AAAA, CNAME, MX or TXT"
        raise InputError("type", f"unsupported record type {text!r}; {hint}")
    return kind


def parse_ttl(text: str) -> int:
    with suppress(dns.exception.DNSException, ValueError):
        if 1 <= (ttl_s := parse_duration(text.strip())) <= MAX_TTL_S:
            return ttl_s
    raise InputError("ttl", f"the TTL must be 1 to {MAX_TTL_S} seconds, such as 300, 5m, 1h or 1d, got {text!r}")


def parse_record_ttl(text: str, default_s: int) -> Ttl:
    """Like `parse_ttl`, but also accept `auto`, and `default` for the zone's default TTL."""
    word = text.strip().lower()
    if word == DEFAULT:
        return default_s
    return AUTO_TTL if word == AUTO_TTL else parse_ttl(text)


def parse_value(kind: RecordType, text: str, domain: str) -> bytes:
    """Convert one record to wire format. TXT needs no quotes, and a target without any dot is relative to `domain`."""
    example = EXAMPLES.get(kind, "")
    try:
        text = unwrap_value(kind, text)
        if kind in TEXT_TYPES:
            return parse_text(text)
        if text.startswith("\\# "):
            return parse_rdata(kind.code, text)
        if kind == "PTR" and (instance := _split_typed_instance(text.strip())):
            return _parse_instance_pointer(*instance, domain)
        before, target, after = split_target(kind, text)
        fields = [*before, _absolute_target(target, domain), *after] if target else [text.strip()]
        return parse_rdata(kind.code, " ".join(fields), dns.name.root)
    except (ValueError, InputError) as error:
        hint = f"write it like {example!r}" if example else "write it as in a zone file"
        if kind in TEXT_TYPES:
            hint = 'write plain text, or strings in quotes such as "v=DKIM1; " "p=MIIB"'
        raise InputError("values", f"invalid {kind} value {text!r} ({str(error).rstrip('.')}); {hint}") from error


def split_target(kind: str, text: str) -> tuple[list[str], str, list[str]]:
    """Return the fields before the name that a value points to, that name, and the rest. Most types have no name."""
    example = EXAMPLES.get(kind, "")
    position = example.count(" ")
    fields = text.strip().split(maxsplit=position + 1)
    if not example.endswith(_TARGET) or len(fields) <= position:
        return [], "", []
    return fields[:position], fields[position], fields[position + 1 :]


def format_as_typed(kind: str, value: str) -> str:
    """Return a value in presentation format as a person would type it. `parse_value` gives the same record for both.

    Text loses its quotes, unless they are needed, for example to keep the place where a DKIM key is split.
    """
    if kind not in TEXT_TYPES:
        return value
    with suppress(ValueError):
        rdata = parse_text(value)
        text = join_strings(rdata).decode()
        if text and text == text.strip() and text.isprintable() and parse_text(unwrap_value(kind, text)) == rdata:
            return text
    return unescape_letters(value)


def unescape_letters(quoted: str) -> str:
    r"""Replace the escapes of printable UTF-8 in quoted text, such as `\195\188`, with the characters."""

    def decode(escapes: re.Match[str]) -> str:
        with suppress(ValueError):
            if (text := bytes(map(int, escapes[0].split("\\")[1:])).decode()).isprintable():
                return text
        return escapes[0]

    return _ESCAPED_OCTETS.sub(decode, quoted)


def _parse_instance_pointer(label: str, service: str, domain: str) -> bytes:
    """Keep the case of the instance, because clients display it. A service without a domain is in the zone."""
    service = parse_name(service)
    try:
        suffix = dns.name.from_text(f"{service}.{domain}" if service.count(".") == 1 else service)
        return dns.name.Name([label_octets(label), *suffix.labels]).to_wire() or b""
    except dns.exception.DNSException as error:
        raise ValueError(str(error)) from error


def _absolute_target(text: str, domain: str) -> str:
    name = parse_name(text)
    # The name of a classless reverse zone has a slash too, as in 5.0/26.2.0.192.in-addr.arpa (RFC 2317).
    if "://" in text or (re.search(r"^[\w.-]+(:\d+|\.[a-z]{2,}/)", name) and not name.endswith(REVERSE_SUFFIXES)):
        raise ValueError("the target must be a name and not a URL, so leave out the scheme, the port and the path")
    if name.endswith(REVERSE_SUFFIXES) and "arpa" not in text.lower():
        raise ValueError("the target must be a name, not an address")
    if "." in text or "." in name:
        return f"{name}."
    if domain.endswith(REVERSE_SUFFIXES):
        raise ValueError("the target must be a full name")
    return f"{domain}." if name == APEX else f"{name}.{domain}."


def parse_zone_key(text: str) -> ObjectKey | None:
    """Parse NAMESPACE/NAME. Returns None for other text, such as a domain."""
    scope, slash, name = text.partition("/")
    is_network = scope.isdigit() or name.isdigit()  # Networks and RFC 2317 names have a slash too.
    return ObjectKey(scope, name) if slash and not is_network and host_of_url(text) == text else None
