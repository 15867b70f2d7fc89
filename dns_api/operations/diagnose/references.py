"""The Zones and RecordSets that the audit of some records can read, found by following references in both directions.

This can find too much, because it compares only names, and ignores views and tenants.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from controllers.api.group import RECORD_SETS, ZONES
from controllers.audit.records import read_manifest
from dns_api.operations.read.manifests import domain_of, zone_ref_key
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import (
    EVERYTHING,
    MAX_REQUESTS,
    Selection,
    in_zones,
    mentioning,
    named,
    of_types,
    with_domain,
)
from dns_api.operations.read.store import StoredRecordSet
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.audit import CHECKED_TYPES
from lib.zonemodel.name import Fqdn, ancestors, owner_fqdn, with_ancestors
from lib.zonemodel.policies import MAX_POLICY_CHARS, SPF_POLICY, parse_spf

MAX_ROUNDS: Final = 8
"""Each link of a chain takes requests, and a tenant can make one of any length. After this many, everything is read."""
MAX_NAMES: Final = 10_000
"""The same limit for the names on the way, which DNAME records can multiply."""


class Entry(NamedTuple):
    """What can be read from a RecordSet without parsing it."""

    name: str
    zone: tuple[str, str]
    manifest: Manifest
    targets: Sequence[str]

    @property
    def type(self) -> str:
        return str(self.manifest["spec"]["type"])

    @property
    def slot(self) -> tuple[tuple[str, str], str, str]:
        return self.zone, self.name, self.type


def read_entries(manifests: Iterable[Manifest], domains: Mapping[tuple[str, str], Fqdn]) -> Iterator[Entry]:
    for manifest in manifests:
        try:
            zone = zone_ref_key(manifest)
            name = owner_fqdn(manifest["spec"]["name"], domains[zone])
            entry = Entry(name, zone, manifest, _read_targets(manifest, domains[zone]))
        except KeyError, ValueError:  # It is in no audited zone, or has bypassed admission.
            continue
        yield entry


def _read_targets(manifest: Manifest, domain: str) -> Sequence[str]:
    """Return the names that a RecordSet's check starts from. Only the most common forms are read without parsing."""
    spec = manifest["spec"]
    kind, texts = spec["type"], None
    if "options" not in spec:
        if kind not in CHECKED_TYPES or kind == "PTR":
            return ()
        with suppress(KeyError):
            if kind == "CNAME":
                return (spec["cname"]["target"].lower().removesuffix("."),)
            if kind == "TXT":
                texts = spec["txt"]["values"]
    if texts is None:
        record = read_manifest(manifest, domain)
        if kind != "TXT" or record.alias:
            return record.targets
        texts = record.values
    policies = (each for each in texts if SPF_POLICY.match(each) and len(each) <= MAX_POLICY_CHARS)
    return [name for each in policies for name in parse_spf(each).references]


class Neighborhood:
    """A growing set of Zones, each with all its RecordSets and with the other views of its domain.

    The methods raise KubeError, including Forbidden for a user who cannot list both kinds in all namespaces.
    """

    def __init__(self, reader: Reader) -> None:
        self.reader = reader
        self.zones: dict[ObjectKey, Manifest] = {}
        self.record_sets: dict[ObjectKey, Manifest] = {}
        self._domains: dict[tuple[str, str], Fqdn] = {}
        self._searched: set[str] = set()
        self._subtrees: set[str] = set()
        self._entries: dict[str, list[Entry]] = defaultdict(list)

    def read_entries(self, manifests: Iterable[Manifest]) -> list[Entry]:
        """Return the names and targets of RecordSets. Those of unknown Zones are left out."""
        return list(read_entries(manifests, self._domains))

    async def add_everything(self) -> None:
        await self._add(EVERYTHING)

    async def add_zones(self, keys: Iterable[tuple[str, str]]) -> None:
        missing = {ObjectKey(*each) for each in keys} - self.zones.keys()
        listed = await self.reader.list_objects(ZONES, where=named(each.name for each in missing))
        await self.add_domains(domain_of(each) for each in listed if ObjectKey.parse(each) in missing)

    async def assume_zones(self, domains: Mapping[ObjectKey, Fqdn]) -> None:
        """Add Zones that may not be stored yet, so that the references of their RecordSets can be followed."""
        await self.add_domains(domains.values())
        self._domains.update(domains.items())

    async def add_zones_of(self, record_sets: Iterable[Manifest]) -> None:
        # A RecordSet that has bypassed admission can lack the reference.
        await self.add_zones(zone_ref_key(each) for each in record_sets if "name" in each["spec"].get("zoneRef", ()))

    async def add_domains(self, domains: Iterable[str]) -> None:
        missing = set(domains) - self._searched
        await self._add(with_domain(missing))
        self._searched |= missing

    async def _add(self, where: Selection) -> None:
        listed = await self.reader.list_objects(ZONES, where=where)
        new = {key: each for each in listed if (key := ObjectKey.parse(each)) not in self.zones}
        candidates = await self.reader.list_objects(RECORD_SETS, where=in_zones(new))
        members = [each for each in candidates if zone_ref_key(each) in new]
        self.zones |= new
        self._domains.update((key, Fqdn(domain_of(each))) for key, each in new.items())
        self.record_sets |= {ObjectKey.parse(each): each for each in members}
        for entry in self.read_entries(members):
            self._entries[entry.name].append(entry)

    async def add_children(self, domains: Collection[str]) -> None:
        """Add all Zones below `domains`. Names there then need no request of their own."""
        await self.add_domains(each.domain for each in await self.reader.list_zones_below(domains))
        self._subtrees.update(domains)

    async def follow(self, names: Iterable[str]) -> None:
        """Add the Zones that can answer for `names`, and for the names that their records lead to."""
        pending, seen = set(names), set[str]()
        for _ in range(MAX_ROUNDS):
            seen |= pending
            await self._add_enclosing(with_ancestors(pending))
            pending = {target for name in pending for target in self._targets_of(name)} - seen
            if not pending:
                return
            if len(seen) + len(pending) > MAX_NAMES:
                break
        await self.add_everything()

    async def _add_enclosing(self, domains: set[str]) -> None:
        if len(self._select_unknown(domains)) > MAX_REQUESTS:
            await self.add_children(domains.intersection(self._domains.values()) - self._subtrees)
        await self.add_domains(self._select_unknown(domains))

    def _select_unknown(self, domains: set[str]) -> list[str]:
        return [each for each in domains - self._searched if self._subtrees.isdisjoint(ancestors(each))]

    def _targets_of(self, name: str) -> Iterator[str]:
        above = ancestors(name)
        for owner in (name, *(f"*.{each}" for each in above)):
            for entry in self._entries.get(owner, ()):
                yield from entry.targets
        for owner in above:
            for entry in self._entries.get(owner, ()):
                if entry.type == "DNAME":
                    yield from (name.removesuffix(owner) + each for each in entry.targets)

    async def add_change(
        self, old: Sequence[Manifest], new: Sequence[Manifest], zones: Collection[ObjectKey] = ()
    ) -> None:
        """Add what the audit needs if the RecordSets `new` take the place of `old`, and `zones` come, change or go."""
        await self.add_zones(zones)
        await self.add_zones_of([*old, *new])
        written = self.read_entries(new)
        removed = _select_removed(self.read_entries(old), written)
        domains: set[str] = {self._domains[key] for key in zones if key in self._domains}
        risky = [*removed, *self._select_risky(written)]
        if not risky and not domains:
            return
        referrers = await self._add_referrers(domains | {self._domains[each.zone] for each in risky})
        cuts = {each.name for each in risky if each.type in ("NS", "DNAME")}
        below_cuts = [name for name in self._entries if not cuts.isdisjoint(ancestors(name))] if cuts else []
        mentioned = [name for each in (*risky, *referrers) for name in (each.name, *each.targets)]
        await self.follow([*domains, *below_cuts, *mentioned])

    def _select_risky(self, written: Sequence[Entry]) -> list[Entry]:
        """Leave out the records that lead nowhere and take no answer away. A new name does that to a wildcard."""
        wildcards = (each for name, entries in self._entries.items() if name.startswith("*.") for each in entries)
        with_wildcard = {each.zone for each in wildcards}
        return [each for each in written if each.zone in with_wildcard or not _is_plain_data(each)]

    async def _add_referrers(self, domains: set[str]) -> list[Entry]:
        """Add and return the records that lead to a name at or below `domains`, directly or through others."""
        dnames = await self.reader.list_objects(RECORD_SETS, where=of_types(["DNAME"]))
        found, pending, seen = list[Entry](), domains, set[str]()
        for _ in range(MAX_ROUNDS):
            seen |= pending
            listed = await self.reader.list_objects(RECORD_SETS, where=mentioning(pending))
            direct = [each for each in listed if not pending.isdisjoint(with_ancestors(find_targets(each)))]
            above = with_ancestors(pending)
            direct += [each for each in dnames if not above.isdisjoint(find_targets(each))]
            await self.add_zones_of(direct)
            found += (entries := self.read_entries(direct))
            owners = {each.name.removeprefix("*.") for each in entries}
            pending = {each for each in owners if seen.isdisjoint(with_ancestors([each]))}
            if not pending:
                return found
        await self.add_everything()
        return []


def find_targets(manifest: Manifest) -> Sequence[str]:
    with suppress(KeyError, ValueError):  # It has bypassed admission.
        return _read_targets(manifest, "")
    return ()


def _select_removed(old: Sequence[Entry], written: Sequence[Entry]) -> list[Entry]:
    """Leave out plain data that only gets other values. Other records depend on nothing but its existence."""
    kept = {each.slot for each in written if not StoredRecordSet(each.manifest).is_unpublished}
    return [each for each in old if each.slot not in kept or not _is_plain_data(each)]


def is_plain_data(manifest: Manifest) -> bool:
    """Return whether a RecordSet leads to no other name, and other records can depend on nothing but its existence."""
    with suppress(KeyError, ValueError):  # It has bypassed admission.
        return _is_plain_data(
            Entry(manifest["spec"]["name"], zone_ref_key(manifest), manifest, _read_targets(manifest, ""))
        )
    return False


def _is_plain_data(entry: Entry) -> bool:
    if entry.targets or entry.type in ("CNAME", "DNAME", "NS", "DS"):
        return False
    texts = (entry.manifest["spec"].get("txt") or {}).get("values") or ()
    return not any(map(SPF_POLICY.match, texts))  # Other policies can include this one.
