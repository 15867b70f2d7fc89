"""The names and values of external-dns's TXT registry.

An entry is a TXT value `heritage=external-dns,external-dns/owner=…,external-dns/resource=…`. Its name includes the record
type (`a-www` for the A records of `www`); the legacy format uses the record's own name. Encrypted entries are not recognized.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations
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
"""The number of entries from which `RegistrySearch` infers an affix."""
_MAX_SETTINGS: Final = 8
"""The number of affixes that are tried on each entry. An affix that has been dropped is inferred again if needed."""

type _SetName = tuple[str, str]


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


class RegistrySearch:
    """Finds the record sets that entries stand for, without knowing the settings of external-dns.

    Suppose that a zone has entries at `txt.a-www` and `txt.cname-shop`. The prefix `txt.` leads from both entries to
    existing records, so that prefix is taken to be the setting. The work for one entry does not depend on the zone's size.

    `listed` has the absolute name and the type of each record set in the zone, and `aliases` those that are aliases.
    """

    def __init__(self, listed: Iterable[_SetName], aliases: Iterable[_SetName]) -> None:
        self._existing, self._aliases = set(listed), set(aliases)
        self._types: dict[str, dict[str, list[str]]] = {}
        """The record types by parent name and first label."""
        for name, kind in self._existing:
            label, _, parent = name.partition(".")
            self._types.setdefault(parent, {}).setdefault(label, []).append(kind)

    def find(self, entry_names: Collection[str]) -> set[_SetName]:
        """Return the record sets of one owner's entries.

        Instances that share an owner ID can have different settings. The entries that the settings found so far do not
        explain are therefore collected, and each sample of them is searched for further settings.
        """
        found: set[_SetName] = set()
        settings: dict[Affix, None] = {}
        sample: list[str] = []
        for entry_name in sorted(entry_names):
            if not any(self._explain(entry_name, affix, found) for affix in settings):
                sample.append(entry_name)
            if len(sample) == _SAMPLE_SIZE:
                settings[self._explain_sample(sample, found)] = None
                settings, sample = dict.fromkeys(list(settings)[-_MAX_SETTINGS:]), []
        self._explain_sample(sample, found)
        return found

    def _explain_sample(self, sample: Collection[str], found: set[_SetName]) -> Affix:
        """Apply the affixes that explain the most entries first, and return the best one."""
        supporters: dict[Affix, set[str]] = {Affix(): set()}
        for entry_name in sample:
            for affix in {Affix(), *self._guess_affixes(entry_name)}:
                if self._read(*_parse_or_empty(entry_name, affix)):
                    supporters.setdefault(affix, set()).add(entry_name)
        candidates, remaining = sorted(supporters, key=_complexity), set(sample)

        def choose() -> Affix:
            return max(candidates, key=lambda each: len(supporters[each] & remaining))

        best = affix = choose()
        while explained := {each for each in remaining if self._explain(each, affix, found)}:
            remaining -= explained
            affix = choose()
        return best

    def _explain(self, entry_name: str, affix: Affix, found: set[_SetName]) -> bool:
        """Add an entry's record sets to `found`. Return whether the affix fits, even if the record has been deleted."""
        name, kind = _parse_or_empty(entry_name, affix)
        own = self._read(name, kind)
        label, _, parent = name.partition(".")
        if kind and not own and not _WILDCARD_WORDS.isdisjoint(re.split("[-_]", label)):
            own = self._existing & {(f"*.{parent}", kind)}
        found |= own
        return bool(own or kind)

    def _read(self, name: str, kind: RecordType | None) -> set[_SetName]:
        # An entry without a type is from the time when only A and CNAME records had entries.
        own = {(name, each) for each in ([kind] if kind else ["A", "CNAME"])} & self._existing
        if kind in (RecordType.CNAME, None):  # These entries also stand for an alias.
            own |= {(name, "A"), (name, "AAAA")} & self._aliases
        return own

    def _guess_affixes(self, entry_name: str) -> Iterator[Affix]:
        """Yield the settings under which external-dns would give this name to the entry of one of the record sets."""
        labels = entry_name.split(".")
        for count in range(1, len(labels)):
            head, types = ".".join(labels[:count]), self._types.get(".".join(labels[count:]), {})
            for label in _find_labels(labels[:count], types) - {head}:
                prefix, _, suffix = head.rpartition(label)
                yield from _list_affixes(prefix, suffix, types[label])


def _parse_or_empty(entry_name: str, affix: Affix) -> tuple[str, RecordType | None]:
    return parse_txt_name(entry_name, affix) or ("", None)


def _complexity(affix: Affix) -> tuple[int, int, str]:
    """Order the affixes that explain equally many entries: short ones first, and a prefix before a suffix."""
    return len((affix.prefix + affix.suffix).replace(TYPE_TEMPLATE, "")), len(affix.suffix), affix.prefix + affix.suffix


def _find_labels(texts: Sequence[str], labels: Collection[str]) -> set[str]:
    """Return the labels that are a part of one of the texts."""
    parts = (text[start:end] for text in texts for start, end in combinations(range(len(text) + 1), 2))
    return {part for part in parts if part in labels}


def _list_affixes(prefix: str, suffix: str, kinds: Iterable[str]) -> Iterator[Affix]:
    """Yield the settings that put `prefix` and `suffix` around the first label of a record of one of the types."""
    for word in {"cname", *(kind.lower() for kind in kinds)}:
        if prefix.endswith(f"{word}-"):
            yield Affix(prefix.removesuffix(f"{word}-"), suffix)
        if word in prefix or word in suffix:
            templated = [re.sub(rf"(?<![a-z]){word}(?![a-z])", TYPE_TEMPLATE, each) for each in (prefix, suffix)]
            if templated != [prefix, suffix]:
                yield Affix(*templated)
    # Without a type or a separator before it, the label may be only a part of another label.
    if not prefix[-1:].isalnum():
        yield Affix(prefix, suffix)
