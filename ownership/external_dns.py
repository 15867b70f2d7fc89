"""The names and values of external-dns's TXT registry.

An entry is a TXT value `heritage=external-dns,external-dns/owner=…,external-dns/resource=…`. Its name includes the record
type (`a-www` for the A records of `www`); the legacy format uses the record's own name. Encrypted entries are not recognized.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from zonemodel.records import RecordType

HERITAGE: Final = "heritage=external-dns"
TYPE_TEMPLATE: Final = "%{record_type}"
REGISTRY_TYPES: Final = tuple(
    map(RecordType, ("AAAA", "A", "CNAME", "NS", "MX", "PTR", "SRV", "NAPTR", "TXT", "DNAME", "TLSA"))
)


@dataclass(frozen=True, slots=True)
class Affix:
    """The external-dns settings `--txt-prefix`, `--txt-suffix` and `--txt-wildcard-replacement`."""

    prefix: str = ""
    suffix: str = ""
    wildcard: str = ""


def parse_txt_value(text: str) -> Mapping[str, str] | None:
    """Parse the fields of a registry value, or return None for any other TXT value."""
    parts = text.strip().strip('"').split(",")
    if HERITAGE not in parts:
        return None
    pairs = (part.partition("=") for part in parts if part != HERITAGE)
    return {key.removeprefix("external-dns/"): value for key, _, value in pairs}


def format_txt_name(name: str, record_type: str | None, affix: Affix) -> str:
    """Return the name of the entry for a record, or that of its legacy entry if `record_type` is None."""
    first, dot, rest = name.partition(".")
    if first == "*" and affix.wildcard:
        first = affix.wildcard
    if record_type is not None and TYPE_TEMPLATE not in affix.prefix + affix.suffix:
        first = f"{record_type}-{first}"
    return f"{affix.prefix}{first}{affix.suffix}{dot}{rest}".replace(TYPE_TEMPLATE, record_type or "").lower()


def parse_txt_name(txt_name: str, affix: Affix) -> tuple[str, RecordType | None] | None:
    """Map a registry name to its record's name and type, or return None if the prefix or suffix does not match."""
    templated = TYPE_TEMPLATE in affix.prefix + affix.suffix
    for record_type in REGISTRY_TYPES if templated else ():
        found = _strip_affix(txt_name, affix, record_type.lower())
        if found is not None:
            return _restore_wildcard(found, affix), record_type
    found = _strip_affix(txt_name, affix, "")
    if found is None:
        return None
    first, dot, rest = found.partition(".")
    kind, dash, label = first.partition("-")
    for record_type in REGISTRY_TYPES:
        if dash and kind == record_type.lower() and label and not templated:
            return _restore_wildcard(f"{label}{dot}{rest}", affix), record_type
    return _restore_wildcard(found, affix), None


def _strip_affix(txt_name: str, affix: Affix, kind: str) -> str | None:
    prefix, suffix = (each.lower().replace(TYPE_TEMPLATE, kind) for each in (affix.prefix, affix.suffix))
    if not txt_name.startswith(prefix):
        return None
    name = txt_name.removeprefix(prefix)
    if not suffix:
        return name or None
    first, separator, rest = name.partition(f"{suffix}.")
    return f"{first}.{rest}" if separator and first and "." not in first else None


def _restore_wildcard(name: str, affix: Affix) -> str:
    first, dot, rest = name.partition(".")
    return f"*{dot}{rest}" if affix.wildcard and first == affix.wildcard.lower() else name
