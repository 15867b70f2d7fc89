"""Parsing of the external-dns TXT registry and generation of adoption manifests.

A registry entry is a TXT value `heritage=external-dns,external-dns/owner=…,external-dns/resource=…`. Its name
includes the record type (`a-www` for the A records of `www`); the legacy format uses the record's own name.
Encrypted entries are not recognized.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import product
from typing import Final

from controllers.api.endpoint_group import ADOPTION_ANNOTATION
from controllers.api.group import DESCRIPTION
from controllers.api.pattern import MAX_PATTERN_CHARS
from controllers.core.webhook.claims import validate_grants
from controllers.providers.shared.source_zone import ADDRESS_TYPES, SourceZone
from operations.change.builder import ImportTarget, Manifest, ZoneImportError
from operations.imports.importer import ZoneImport, import_zone
from operations.imports.zone_access import REMOTE_FLAGS
from operations.read.providers import find_registration
from zonemodel.field import Field
from zonemodel.name import APEX, Fqdn, owner_fqdn
from zonemodel.records import TYPES_BY_CODE, RecordType
from zonemodel.records.model import NotTextError, name_text

HERITAGE: Final = "heritage=external-dns"
DEFAULT_OWNER_ID: Final = "default"
"""The default of external-dns's `--txt-owner-id`."""
TYPE_TEMPLATE: Final = "%{record_type}"
REGISTRY_TYPES: Final = tuple(map(RecordType, ("AAAA", "A", "CNAME", "NS", "MX", "PTR", "SRV", "NAPTR", "TXT")))


@dataclass(frozen=True, slots=True)
class Affix:
    """The external-dns settings `--txt-prefix`, `--txt-suffix` and `--txt-wildcard-replacement`."""

    prefix: str = ""
    suffix: str = ""
    wildcard: str = ""


@dataclass(frozen=True, slots=True)
class RegistryEntry:
    """A registry entry stored at `txt_name`. `type` is None for legacy entries, which apply to the whole name."""

    name: str
    type: RecordType | None
    owner: str
    resource: str
    txt_name: str


def parse_entries(texts: Iterable[tuple[str, str]], affix: Affix) -> Iterator[RegistryEntry]:
    """Yield the registry entries found in (absolute name, TXT value) pairs."""
    for name, text in texts:
        fields = parse_txt_value(text)
        found = parse_txt_name(name, affix) if fields is not None else None
        if fields is not None and found is not None:
            owner, resource = fields.get("owner", ""), fields.get("resource", "")
            yield RegistryEntry(found[0], found[1], owner, resource, name)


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


def txt_names(name: str, affix: Affix) -> list[str]:
    """Return every name at which a registry entry for `name` could be stored."""
    first, dot, rest = name.partition(".")
    label = affix.wildcard if affix.wildcard and first == "*" else first
    templated = TYPE_TEMPLATE in affix.prefix + affix.suffix
    found = [f"{affix.prefix}{label}{affix.suffix}{dot}{rest}".replace(TYPE_TEMPLATE, "")]
    for record_type in REGISTRY_TYPES:
        kind = record_type.lower()
        middle = label if templated else f"{kind}-{label}"
        found.append(f"{affix.prefix}{middle}{affix.suffix}".replace(TYPE_TEMPLATE, kind) + f"{dot}{rest}")
    return found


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


_HOST_TYPES: Final = (*ADDRESS_TYPES, RecordType.CNAME)
_ROUTE_KINDS: Final = ("httproute", "grpcroute", "tlsroute")
_SOURCE_KINDS: Final = ("service", "ingress", "crd", *_ROUTE_KINDS)

_Key = tuple[str, RecordType]


@dataclass(frozen=True, slots=True)
class MigrationOptions:
    """Migration settings.

    Attributes:
        owner_id: Selects one external-dns instance.
        leave_to_sources: Grant names to the namespaces of their sources instead of generating RecordSets.
        zone_adoption: The provider's ID for the existing zone.
        gateway_namespaces: Also receive the names of routes, because the registry does not name their Gateways.
        apex_namespace: Receives the apex, whose registry entry would by default be outside the zone.
    """

    target: ImportTarget
    affix: Affix = field(default_factory=Affix)
    owner_id: str | None = None
    leave_to_sources: bool = False
    zone_adoption: str | None = None
    gateway_namespaces: Collection[str] = ()
    apex_namespace: str | None = None


@dataclass(frozen=True, slots=True)
class MigrationPlan:
    """The generated manifests. `warnings` need the user's attention, and `notes` do not.

    `owner_id` is that of the external-dns instance, which already tells this cluster apart from others. If the
    plan covers several instances, it combines their IDs.
    """

    domain: Fqdn
    manifests: tuple[Manifest, ...]
    warnings: tuple[str, ...]
    notes: tuple[str, ...]
    owned: int
    untouched: int
    owner_id: str


def plan_migration(zone: SourceZone, options: MigrationOptions) -> MigrationPlan:
    """Build adoption manifests for the record sets that external-dns manages. Raises ZoneImportError."""
    domain = Fqdn(name_text(zone.origin))
    records = _ZoneRecords(zone)
    entries = [
        each for each in parse_entries(_txt_values(zone), options.affix) if options.owner_id in (None, each.owner)
    ]
    warnings: list[str] = []
    owned = dict(_find_owned(entries, records.keys, warnings))

    # Each record set of external-dns is left to its source, or copied to a RecordSet.
    left = {key: entry for key, entry in sorted(owned.items()) if _is_left_to_source(key, entry, options)}
    copied = {key: entry for key, entry in sorted(owned.items()) if key not in left}
    warnings += _drop_flattened_aliases(copied, records)
    result = import_zone(records.select(copied), options.target)
    warnings += _import_warnings(result)

    _add_adoption(result.manifests, options)
    _add_descriptions(result, owned)
    warnings += _add_grants(result.manifests[0], _build_grants(domain, left, options))

    notes = [f"{name} {kind}: skipped; published from {entry.resource}" for (name, kind), entry in left.items()]
    unowned = records.keys - owned.keys()
    if not options.apex_namespace and any((domain, kind) in unowned for kind in ADDRESS_TYPES):
        notes.append(f"{domain}: the apex has no registry entry; if a workload publishes it, pass --apex-namespace")
    untouched = unowned - {(each.txt_name, RecordType.TXT) for each in entries}
    owner_id = options.owner_id or "-".join(sorted({each.owner for each in entries})) or DEFAULT_OWNER_ID
    return MigrationPlan(
        domain, result.manifests, tuple(warnings), (*notes, *result.warnings), len(owned), len(untouched), owner_id
    )


class _ZoneRecords:
    """The record sets and aliases of a zone, by absolute name and type."""

    def __init__(self, zone: SourceZone) -> None:
        self._zone = zone
        self.rrsets = {
            (name_text(each.owner), TYPES_BY_CODE[each.rdtype]): each
            for each in zone.rrsets
            if each.rdtype in TYPES_BY_CODE
        }
        self.aliases = {(name_text(each.owner), each.type): each for each in zone.aliases}
        self.keys: set[_Key] = {*self.rrsets, *self.aliases}

    def select(self, keys: Collection[_Key]) -> SourceZone:
        rrsets = [self.rrsets[key] for key in keys if key in self.rrsets]
        aliases = [self.aliases[key] for key in keys if key in self.aliases]
        return replace(self._zone, rrsets=rrsets, aliases=aliases)


def _drop_flattened_aliases(copied: dict[_Key, RegistryEntry], records: _ZoneRecords) -> list[str]:
    """Remove the aliases that were read as addresses, because a copy would pin them. Returns a warning for each.

    external-dns registers an alias as a CNAME, and DNS answers contain only the addresses that it resolves to.
    """
    names = {
        name
        for (name, kind), entry in copied.items()
        if entry.type is RecordType.CNAME and kind in ADDRESS_TYPES and (name, kind) in records.rrsets
    }
    for key in product(names, ADDRESS_TYPES):
        copied.pop(key, None)
    problem = "this is an alias record, and its target cannot be read from DNS; use " + " or ".join(REMOTE_FLAGS)
    return [f"{name} CNAME: {problem}" for name in sorted(names)]


def _import_warnings(result: ZoneImport) -> Iterator[str]:
    # The source also lists unreadable records of types that external-dns never manages.
    yield from (f"{each.name} {each.type}: {each.detail}" for each in result.skipped if each.type in REGISTRY_TYPES)
    yield from (f"{each.name} {each.type}: {each.detail}" for each in result.changed)


def _add_descriptions(result: ZoneImport, owned: Mapping[_Key, RegistryEntry]) -> None:
    for manifest in result.record_sets:
        spec = manifest["spec"]
        entry = owned.get((owner_fqdn(spec["name"], result.domain), RecordType(spec["type"])))
        annotations = manifest["metadata"].setdefault("annotations", {})
        annotations[DESCRIPTION] = "; ".join(filter(None, (annotations.get(DESCRIPTION), _description(entry))))


def _add_grants(zone: Manifest, grants: list[Manifest]) -> list[str]:
    """Add grants to a Zone, and return a warning for each limit that they exceed."""
    if not grants:
        return []
    zone["spec"]["allowedRecordSets"] = grants
    errors = validate_grants(Field("spec.allowedRecordSets", grants))
    return [f"{error}; combine the grants before you apply the Zone" for error in errors]


def _txt_values(zone: SourceZone) -> Iterator[tuple[str, str]]:
    for each in zone.rrsets:
        for rdata in each.rdatas if each.rdtype == RecordType.TXT.code else ():
            with suppress(NotTextError):  # Binary data cannot be a registry entry.
                yield name_text(each.owner), RecordType.TXT.model.from_rdata(rdata)


def _find_owned(
    entries: Iterable[RegistryEntry], existing: Collection[_Key], warnings: list[str]
) -> Iterator[tuple[_Key, RegistryEntry]]:
    """Match entries to record sets. Typed entries come last, so that they override legacy ones."""
    for entry in sorted(entries, key=lambda each: each.type is not None):
        # An alias is registered as a CNAME.
        kinds = _HOST_TYPES if entry.type is None or entry.type is RecordType.CNAME else (entry.type,)
        found = [(entry.name, kind) for kind in kinds if (entry.name, kind) in existing]
        # The name of a legacy entry may happen to start with a type prefix.
        legacy = [(entry.txt_name, kind) for kind in _HOST_TYPES if (entry.txt_name, kind) in existing]
        if not found and not legacy:
            warnings.append(
                f"{entry.name} {entry.type or 'records'}: the registry entry at {entry.txt_name} has no matching record set"
            )
        yield from ((key, entry if found else replace(entry, type=None)) for key in found or legacy)


def _is_left_to_source(key: _Key, entry: RegistryEntry, options: MigrationOptions) -> bool:
    kind, *path = entry.resource.split("/")
    return (
        options.leave_to_sources
        and kind in _SOURCE_KINDS
        and len(path) == 2
        and (key[1] in _HOST_TYPES or kind == "crd")
    )


def _build_grants(domain: Fqdn, records: Mapping[_Key, RegistryEntry], options: MigrationOptions) -> list[Manifest]:
    """Grant each namespace exactly the names that it publishes. A host may change between addresses and a CNAME."""
    names: dict[str, dict[tuple[RecordType, ...], set[str]]] = defaultdict(lambda: defaultdict(set))
    if options.apex_namespace:
        names[options.apex_namespace][_HOST_TYPES].add(APEX)
    for (name, record_type), entry in records.items():
        kind, namespace, _ = entry.resource.split("/")
        types = _HOST_TYPES if record_type in _HOST_TYPES else (record_type,)
        for each in (namespace, *(options.gateway_namespaces if kind in _ROUTE_KINDS else ())):
            names[each][types].add(APEX if name == domain else name.removesuffix(f".{domain}"))
    return [
        {
            "namespaces": {"selector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}}},
            "records": [
                {"name": {"pattern": pattern}, "types": [each.value for each in types]}
                for types, owners in names[namespace].items()
                for pattern in _patterns(owners)
            ],
        }
        for namespace in sorted(names)
        if namespace != options.target.namespace
    ]


def _patterns(names: Iterable[str]) -> list[str]:
    patterns: list[str] = []
    for literal in (re.escape(name).replace(r"\-", "-") for name in sorted(names)):
        if patterns and len(patterns[-1]) + len(literal) < MAX_PATTERN_CHARS:
            patterns[-1] += f"|{literal}"
        else:
            patterns.append(literal)
    return patterns


def _description(entry: RegistryEntry | None) -> str:
    owner = f", owner {entry.owner}" if entry and entry.owner else ""
    source = f" for {entry.resource}" if entry and entry.resource else ""
    return f"previously managed by external-dns{owner}{source}"


def _add_adoption(manifests: Iterable[Manifest], options: MigrationOptions) -> None:
    zone, *record_sets = manifests
    provider = find_registration(options.target.provider.name)
    if provider and provider.finds_zones_by_domain and options.zone_adoption is not None:
        raise ZoneImportError(f"{options.target.provider.name} finds a zone by its domain; omit --adopt-zone")
    if provider and provider.zone_adoption_key and options.zone_adoption is not None:
        zone["spec"]["adoption"] = {provider.zone_adoption_key: options.zone_adoption}
    if provider and provider.record_adoption:
        zone["metadata"]["annotations"] = {ADOPTION_ANNOTATION: "enabled"}
        for each in record_sets:
            each["spec"]["adoption"] = dict(provider.record_adoption)
