"""Domain name conversion, validation and wildcard matching.

`OwnerName` is relative to a zone (`@`, `www`, `*.app`). `Fqdn` is absolute and lowercase with no trailing dot.
`WireName` is the uncompressed wire format (RFC 1035 section 3.1). Validators reject non-canonical names rather
than normalizing them.
"""

import re
import struct
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final, NewType

OwnerName = NewType("OwnerName", str)
Fqdn = NewType("Fqdn", str)
WireName = NewType("WireName", bytes)

APEX: Final = OwnerName("@")
MAX_LABEL_OCTETS: Final = 63
MAX_NAME_OCTETS: Final = 255

_LDH = re.compile(r"[a-z0-9](?:[a-z0-9-]*[a-z0-9])?\Z")
LABEL_PATTERN: Final = "([a-z0-9_]([a-z0-9_-]*[a-z0-9_])?|[0-9][0-9-]*/[0-9]+)"
"""A label of any owner, target or zone name. The second form is a classless reverse delegation (RFC 2317)."""
NAME_PATTERN: Final = f"{LABEL_PATTERN}([.]{LABEL_PATTERN})*"
INSTANCE_PATTERN: Final = r"([a-z0-9_/-]|\\[0-9]{3})([a-z0-9_*/-]|\\[0-9]{3})*"
"""The first label of a DNS-SD service instance name, which can contain any octets (RFC 6763 section 4.1.1).

It has one spelling, that of `label_text`, so that equal names are equal strings.
"""
OWNER_PATTERN: Final = f"([@*]|([*][.])?{NAME_PATTERN}|{INSTANCE_PATTERN}[.]{NAME_PATTERN})"
_INSTANCE = re.compile(INSTANCE_PATTERN)
_ESCAPE: Final = re.compile(rb"\\([0-9]{3}|.)", re.DOTALL)
_LABEL_ESCAPES: Final = {code: f"\\{code:03}" for code in range(256) if not re.fullmatch("[a-z0-9_*/-]", chr(code))}
_LABEL = re.compile(rf"{LABEL_PATTERN}\Z")
_LABEL_SYNTAX: Final = "lowercase letters, digits, hyphens and underscores, or the RFC 2317 form 0/25"


def owner_fqdn(owner: OwnerName, domain: Fqdn) -> Fqdn:
    """Return the absolute name of an owner inside the zone `domain`."""
    return domain if owner == APEX else Fqdn(f"{owner}.{domain}")


def relative_to(fqdn: Fqdn, domain: Fqdn) -> OwnerName | None:
    """Return `fqdn` relative to `domain`, or None if it is outside that domain."""
    if fqdn == domain:
        return APEX
    suffix = f".{domain}"
    return OwnerName(fqdn[: -len(suffix)]) if fqdn.endswith(suffix) else None


def ancestors(name: str) -> list[str]:
    """Return the names above an absolute or relative name, nearest first, without the root or apex."""
    found = []
    while name := name.partition(".")[2]:
        found.append(name)
    return found


def with_ancestors(names: Iterable[str]) -> set[str]:
    """Return the names and all their ancestors, which are the domains of the zones that can contain them."""
    return {each for name in names for each in (name, *ancestors(name))}


def is_at_or_below(name: str, origin: str) -> bool:
    """Return whether `name` is `origin` or lies below it."""
    return name == origin or name.endswith(f".{origin}")


def to_wire(fqdn: str) -> WireName:
    """Encode an ASCII name in wire format. The trailing dot is optional, and "." or "" is the root. Escapes are decoded.

    Raises ValueError for an empty label or an oversized label or name (RFC 1035 section 2.3.4).
    """
    if "\\" in fqdn:
        return _escaped_to_wire(fqdn)
    text = fqdn[:-1] if fqdn.endswith(".") else fqdn
    wire = bytearray()
    for label in text.split(".") if text else ():
        octets = label.encode("ascii")
        if not 1 <= len(octets) <= MAX_LABEL_OCTETS:
            raise ValueError(
                f"{fqdn!r} has a label of {len(octets)} octets; the length must be 1 to {MAX_LABEL_OCTETS}"
            )
        wire.append(len(octets))
        wire += octets
    wire.append(0)
    if len(wire) > MAX_NAME_OCTETS:
        raise ValueError(f"{fqdn!r} is {len(wire)} octets in wire format; the maximum is {MAX_NAME_OCTETS}")
    return WireName(bytes(wire))


def _escaped_to_wire(fqdn: str) -> WireName:
    """Encode a name with escapes (RFC 1035 section 5.1). A transferred zone can have any octet in a label."""
    # Escapes are rare, and every CLI command imports this module.
    import dns.exception
    import dns.name

    try:
        return WireName(dns.name.from_text(fqdn.encode("ascii")).to_wire() or b"")
    except (dns.exception.DNSException, struct.error) as error:
        raise ValueError(f"{fqdn!r} is not a valid name: {error}") from error


def label_text(octets: bytes) -> str:
    """Format a label in lowercase, with decimal escapes (RFC 1035 section 5.1) for all special characters."""
    return octets.lower().decode("latin-1").translate(_LABEL_ESCAPES)


def label_octets(text: str) -> bytes:
    """Encode a label in UTF-8 and decode its escapes. Raises ValueError if one exceeds 255."""
    return _ESCAPE.sub(lambda escape: bytes([int(escape[1])]) if len(escape[1]) > 1 else escape[1], text.encode())


def split_instance(name: str) -> tuple[str, str] | None:
    """Split a name that may be a DNS-SD instance into its first label and the service, such as `_ipp._tcp`."""
    label, _, service = name.partition(".")
    return (label, service) if service.startswith("_") and label != "*" else None


def wire_labels(wire: WireName) -> list[bytes]:
    """Split a wire-format name into labels, leftmost first, excluding the root."""
    labels = []
    position = 0
    while length := wire[position]:
        labels.append(wire[position + 1 : position + 1 + length])
        position += 1 + length
    return labels


def is_within(name: WireName, apex: WireName) -> bool:
    """Return whether `name` is `apex` or a subdomain of it, comparing whole labels."""
    if not name.endswith(apex):
        return False
    start, end = 0, len(name) - len(apex)
    while start < end:
        start += 1 + name[start]
    return start == end


def validate_host_name(text: str) -> str | None:
    """Return an error message if `text` is not a canonical host name (RFC 1123 section 2.1)."""
    return _validate_spelling(text) or _validate_labels(text, _LDH, "lowercase letters, digits and hyphens")


def validate_domain_name(text: str) -> str | None:
    """Return an error message if `text` is not a canonical zone or target name."""
    if "/" in text.rpartition(".")[2]:
        return "must not have a slash in its last label"
    return _validate_spelling(text) or _validate_labels(text, _LABEL, _LABEL_SYNTAX)


def validate_owner_name(text: str, domain: str | None = None) -> str | None:
    """Return an error message if `text` is not `@` or a relative name with an optional leading wildcard.

    A label before one that starts with an underscore can be a DNS-SD instance, such as `my\\032printer._ipp._tcp`.

    `domain` is the zone's name, which is removed from the suggested correction of an absolute name.
    """
    if text in {"@", "*"}:
        return None
    if (instance := split_instance(text)) and not _LABEL.match(instance[0].lower()):
        return _validate_instance(*instance) or validate_owner_name(instance[1], domain)
    return _validate_spelling(text, domain) or _validate_labels(text.removeprefix("*."), _LABEL, _LABEL_SYNTAX)


def validate_pointer_target(text: str) -> str | None:
    """Return an error message if `text` is neither a canonical domain name nor a DNS-SD instance name."""
    if (instance := split_instance(text)) and not _LABEL.match(instance[0].lower()):
        return _validate_instance(*instance) or validate_domain_name(instance[1])
    return validate_domain_name(text)


def validate_absolute_name(text: str) -> str | None:
    """Return an error message unless `text` is an owner name followed by a domain, without a trailing dot."""
    if text.startswith("*.") and len(text) + 2 > MAX_NAME_OCTETS:
        return f"is {len(text) + 2} octets in wire format; the maximum is {MAX_NAME_OCTETS}"
    return validate_domain_name(text[2:]) if text.startswith("*.") else validate_pointer_target(text)


def _validate_instance(label: str, service: str) -> str | None:
    # Limiting the text, not the octets, lets every other check of a name's length use len().
    if len(label) + len(service) + 3 > MAX_NAME_OCTETS:
        return f"must be at most {MAX_NAME_OCTETS - 2} characters, including escapes"
    try:
        octets = label_octets(label)
    except ValueError:
        return "has an invalid escape; use \\000 to \\255"
    if not 1 <= len(octets) <= MAX_LABEL_OCTETS:
        return f"has a label of {len(octets)} octets; the length must be 1 to {MAX_LABEL_OCTETS}"
    canonical = label_text(octets)
    if not _INSTANCE.fullmatch(canonical):
        return "must not start with an asterisk, unless that is the whole label"
    if canonical != label:
        return (
            f'must be lowercase, with decimal escapes for special characters (use "{canonical}.{_abbreviate(service)}")'
        )
    return None


def validate_name_length(owner: OwnerName, domain: Fqdn) -> str | None:
    """Return an error message if the absolute name exceeds 255 octets (RFC 1035 section 2.3.4)."""
    fqdn = owner_fqdn(owner, domain)
    octets = len(fqdn) + 2
    if octets > MAX_NAME_OCTETS:
        return f"the name {_abbreviate(fqdn)} is {octets} octets in wire format; the maximum is {MAX_NAME_OCTETS}"
    return None


def _validate_spelling(text: str, domain: str | None = None) -> str | None:
    if not text.isascii():
        return "must be ASCII; write an internationalised name in its xn-- form (RFC 5890)"
    corrected = text.lower().rstrip(".")
    if not corrected:
        return "must not be empty"
    if corrected == text:
        return None
    problem = "must be lowercase" if text != text.lower() else "must not end in a dot"
    if domain is not None:
        corrected = relative_to(Fqdn(corrected), Fqdn(domain)) or corrected
    return f'{problem} (use "{corrected}")' if len(text) < MAX_NAME_OCTETS and text.isprintable() else problem


def _validate_labels(text: str, pattern: re.Pattern[str], allowed: str) -> str | None:
    for label in text.split("."):
        if not label:
            return "must not contain an empty label"
        if len(label) > MAX_LABEL_OCTETS:
            return f"has a label of {len(label)} octets; the length must be 1 to {MAX_LABEL_OCTETS}"
        if not pattern.match(label):
            return f"has an invalid label {label!r}; labels must use {allowed}, and must not start or end with a hyphen"
    if len(text) + 2 > MAX_NAME_OCTETS:
        return f"is {len(text) + 2} octets in wire format; the maximum is {MAX_NAME_OCTETS}"
    return None


def _abbreviate(text: str) -> str:
    return text if len(text) <= 64 else f"{text[:61]}..."


@dataclass(frozen=True, slots=True)
class NameTree:
    """The relative names that exist in a zone, including empty non-terminals."""

    names: frozenset[str]

    @classmethod
    def from_owners(cls, owners: Iterable[str]) -> NameTree:
        """Build the tree from a zone's owner names."""
        return cls(frozenset(with_ancestors(owners)))

    def matching_owner(self, name: str) -> str | None:
        """Return `name` if it exists, otherwise the matching wildcard (RFC 4592) or None. Delegations are ignored."""
        if name in self.names or name == APEX:
            return name
        encloser = name
        while encloser not in self.names:
            if "." not in encloser:
                return "*" if "*" in self.names else None
            encloser = encloser.partition(".")[2]
        wildcard = f"*.{encloser}"
        return wildcard if wildcard in self.names else None
