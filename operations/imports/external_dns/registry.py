"""The TXT registry of external-dns.

A registry entry is a TXT value `heritage=external-dns,external-dns/owner=…,external-dns/resource=…`. Its name
includes the record type (`a-www` for the A records of `www`); the legacy format uses the record's own name.
The entry of a routing policy's member has that member's set identifier. Encrypted entries are not recognized.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Final

from controllers.providers.shared.lifecycle.model import RemoteRecord
from controllers.providers.shared.lifecycle.protocol import Codec
from ownership.member import MemberType
from zonemodel.records import RecordType

HOST_TYPES: Final = frozenset({"A", "AAAA", "CNAME"})
HERITAGE: Final = "heritage=external-dns"
TYPE_TEMPLATE: Final = "%{record_type}"
REGISTRY_TYPES: Final = tuple(map(RecordType, ("AAAA", "A", "CNAME", "NS", "MX", "PTR", "SRV", "NAPTR", "TXT")))
_HOST_TYPE_TAG: Final = re.compile(r"(?:a|cname)-")


@dataclass(frozen=True, slots=True)
class Affix:
    """The external-dns settings `--txt-prefix`, `--txt-suffix` and `--txt-wildcard-replacement`."""

    prefix: str = ""
    suffix: str = ""
    wildcard: str = ""


class Registry:
    """The owners of records, by name, type and set identifier.

    `owner_id` is this cluster's. `adopted` has shell patterns for the names that the user declares to be ours if they
    have no entry. A name that another owner may have registered under its own prefix must be listed literally.
    """

    def __init__(
        self, codec: Codec, records: Iterable[RemoteRecord], affix: Affix, owner_id: str, adopted: Sequence[str] = ()
    ) -> None:
        self.codec = codec
        self._owner_id = owner_id
        self._adopted = adopted
        self._owners: dict[tuple[str, str | None, str], set[str]] = defaultdict(set)
        self._maybe_foreign: set[tuple[str, str]] = set()
        for record in records:
            for owner in self._listed_owners(record):
                # Another instance may use the default names. Ours never reads those, so they prove nothing for it.
                affixes = {affix} if owner == owner_id else {affix, Affix()}
                for name, kind in filter(None, (parse_txt_name(record.name, each) for each in affixes)):
                    self._owners[name, kind, codec.set_identifier(record)].add(owner)
                if owner != owner_id:
                    # Its prefix is unknown, so whatever follows a type can be the name of its record.
                    names = (record.name[tag.end() :] for tag in _HOST_TYPE_TAG.finditer(record.name))
                    self._maybe_foreign.update((name, codec.set_identifier(record)) for name in names)

    def is_entry(self, record: RemoteRecord) -> bool:
        return bool(self._listed_owners(record))

    def is_ours(self, record: RemoteRecord) -> bool:
        """Return whether this cluster alone owns a record."""
        if owners := self.owners(record):
            return owners == {self._owner_id}
        if record.type not in HOST_TYPES:
            return False
        if (record.name, self.codec.set_identifier(record)) in self._maybe_foreign:
            return record.name in self._adopted
        return any(fnmatchcase(record.name, each) for each in self._adopted)

    def owners(self, record: RemoteRecord) -> Set[str]:
        """Return the owner IDs in the entries for a record's type or, without any, in its legacy entry."""

        def registered(kind: str | None) -> Set[str]:
            return self._owners.get((record.name, kind, self.codec.set_identifier(record)), frozenset())

        owners = registered(record.type)
        if record.type not in HOST_TYPES:
            return owners
        if any(each and each.type is MemberType.CNAME for each in self.codec.members(record, ())):
            # An alias is registered as a CNAME or under its own type. If the two disagree, either can be a leftover.
            owners = owners | registered(RecordType.CNAME)
        elif record.type == RecordType.AAAA:
            return owners  # The legacy format is older than support for plain AAAA records.
        return owners or registered(None)

    def _listed_owners(self, record: RemoteRecord) -> list[str]:
        values = self.codec.txt_values(record) if record.type == RecordType.TXT else ()
        entries = (parse_txt_value(each.decode(errors="replace")) for each in values)
        return [each.get("owner", "") for each in entries if each is not None]


def parse_txt_value(text: str) -> Mapping[str, str] | None:
    """Parse the fields of a registry value, or return None for any other TXT value."""
    parts = text.strip().strip('"').split(",")
    if parts[0] != HERITAGE:
        return None
    pairs = (part.partition("=") for part in parts[1:])
    return {key.removeprefix("external-dns/"): value for key, _, value in pairs}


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
    prefix, suffix = (each.replace(TYPE_TEMPLATE, kind) for each in (affix.prefix, affix.suffix))
    if not txt_name.startswith(prefix):
        return None
    name = txt_name.removeprefix(prefix)
    if not suffix:
        return name or None
    first, separator, rest = name.partition(f"{suffix}.")
    return f"{first}.{rest}" if separator and first and "." not in first else None


def _restore_wildcard(name: str, affix: Affix) -> str:
    first, dot, rest = name.partition(".")
    return f"*{dot}{rest}" if affix.wildcard and first == affix.wildcard else name
