"""The names and values of external-dns's TXT registry.

An entry is a TXT value `heritage=external-dns,external-dns/owner=…,external-dns/resource=…`. Its name includes the record
type (`a-www` for the A records of `www`); the legacy format uses the record's own name. Encrypted entries are not recognized.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from lib.zonemodel.records import RecordType

HERITAGE: Final = "heritage=external-dns"
TYPE_TEMPLATE: Final = "%{record_type}"
REGISTRY_TYPES: Final = tuple(
    map(RecordType, ("AAAA", "A", "CNAME", "NS", "MX", "PTR", "SRV", "NAPTR", "TXT", "DNAME", "TLSA"))
)
_WILDCARD_WORDS: Final = frozenset({"wildcard", "wild", "wc", "star", "asterisk", "any", "all"})
"""The usual values of `--txt-wildcard-replacement`. Any other label without a record is taken for a deleted record."""
_SAMPLE_SIZE: Final = 20
"""The number of entries from which `find_registered` infers an affix."""

_SetName = tuple[str, str]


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


def find_registered(
    entry_names: Collection[str], listed: Sequence[_SetName], aliases: Collection[_SetName]
) -> Iterator[_SetName]:
    """Yield the record sets that one owner's entries stand for, without knowing the settings of external-dns.

    Suppose that a zone has entries at `txt.a-www` and `txt.cname-shop`. The prefix `txt.` leads from both entries to
    existing records, so that prefix is taken to be the setting. Instances that share an owner ID can have different
    settings, so the search is repeated for the entries that are left.

    `listed` has the absolute name and the type of each record set in the zone, and `aliases` those that are aliases.
    """
    existing, alias_names = set(listed), set(aliases)

    def read(entry_name: str, affix: Affix) -> set[_SetName]:
        name, kind = parse_txt_name(entry_name, affix) or ("", None)
        # An entry without a type is from the time when only A and CNAME records had entries.
        own = {(name, each) for each in ([kind] if kind else ["A", "CNAME"])} & existing
        if kind in (RecordType.CNAME, None):  # These entries also stand for an alias.
            own |= {(name, "A"), (name, "AAAA")} & alias_names
        return own

    remaining = sorted(entry_names)
    while remaining:
        sample = remaining[:_SAMPLE_SIZE]
        guesses = {Affix(), *(affix for each in sample for affix in _guess_affixes(each, listed))}
        affix = max(sorted(guesses, key=_complexity), key=lambda each: sum(bool(read(name, each)) for name in sample))
        unexplained = []
        for entry_name in remaining:
            found = read(entry_name, affix)
            name, kind = parse_txt_name(entry_name, affix) or ("", None)
            label, _, parent = name.partition(".")
            if kind and not found and not _WILDCARD_WORDS.isdisjoint(re.split("[-_]", label)):
                found = existing & {(f"*.{parent}", kind)}
            yield from found
            if not found and not kind:
                unexplained.append(entry_name)
        remaining = unexplained if len(unexplained) < len(remaining) else remaining[_SAMPLE_SIZE:]


def _complexity(affix: Affix) -> tuple[int, int, str]:
    """Order the affixes that explain equally many entries: short ones first, and a prefix before a suffix."""
    return len((affix.prefix + affix.suffix).replace(TYPE_TEMPLATE, "")), len(affix.suffix), affix.prefix + affix.suffix


def _guess_affixes(entry_name: str, listed: Sequence[_SetName]) -> Iterator[Affix]:
    """Yield the settings under which external-dns would give this name to the entry of one of the record sets."""
    for name, kind in listed:
        label, _, parent = name.partition(".")
        if name == entry_name or not entry_name.endswith(f".{parent}"):
            continue
        prefix, found, suffix = entry_name.removesuffix(f".{parent}").rpartition(label)
        if not found:
            continue
        for word in (kind.lower(), "cname"):
            if prefix.endswith(f"{word}-"):
                yield Affix(prefix.removesuffix(f"{word}-"), suffix)
            templated = [re.sub(rf"(?<![a-z]){word}(?![a-z])", TYPE_TEMPLATE, each) for each in (prefix, suffix)]
            if templated != [prefix, suffix]:
                yield Affix(*templated)
        # Without a type or a separator before it, the label may be only a part of another label.
        if not prefix[-1:].isalnum():
            yield Affix(prefix, suffix)
