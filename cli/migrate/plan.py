"""Parsing of the external-dns TXT registry and generation of adoption manifests.

A registry entry is a TXT value `heritage=external-dns,external-dns/owner=…,external-dns/resource=…`. Its name
includes the record type (`a-www` for the A records of `www`); the legacy format uses the record's own name.
Encrypted entries are not recognized.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from cli.zone.builder import ImportTarget, Manifest, build_record_set
from controllers.api.endpoint import ADOPTION_ANNOTATION
from controllers.api.group import API_VERSION
from controllers.registry import REGISTRATIONS
from zonemodel.field import Field
from zonemodel.name import Fqdn, OwnerName, relative_to
from zonemodel.records import TYPES_BY_CODE, RecordType, decode_body, validate_body, validate_owner_field
from zonemodel.records.model import NotTextError, ToggleState, name_text
from zonemodel.rrset import RRset, ZoneData

HERITAGE: Final = "heritage=external-dns"
TYPE_TEMPLATE: Final = "%{record_type}"
REGISTRY_TYPES: Final = (RecordType.AAAA, RecordType.A, RecordType.CNAME, RecordType.NS, RecordType.MX)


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


_PROVIDERS: Final = {provider.binding.provider_name: provider for provider in REGISTRATIONS}
ADDRESS_TYPES: Final = (RecordType.A, RecordType.AAAA)
SOURCE_PREFIXES: Final = ("service/", "httproute/")


@dataclass(frozen=True, slots=True)
class MigrationOptions:
    """Migration settings.

    `owner_id` selects one external-dns instance. `leave_to_sources` skips records created for a Service or
    HTTPRoute. `zone_adoption` is the provider's ID for the existing zone.
    """

    target: ImportTarget
    affix: Affix = field(default_factory=Affix)
    owner_id: str | None = None
    leave_to_sources: bool = False
    zone_adoption: str | None = None


@dataclass(frozen=True, slots=True)
class MigrationPlan:
    """The generated manifests, with a warning for each skipped record set."""

    domain: Fqdn
    manifests: tuple[Manifest, ...]
    warnings: tuple[str, ...]
    owned: int
    untouched: int


def plan_migration(zone: ZoneData, options: MigrationOptions) -> MigrationPlan:
    """Build adoption manifests for the record sets that external-dns manages."""
    domain = Fqdn(name_text(zone.origin))
    rrsets = {
        (name_text(each.owner), TYPES_BY_CODE[each.rdtype]): each
        for each in zone.rrsets
        if each.rdtype in TYPES_BY_CODE
    }
    entries = [
        each for each in parse_entries(_txt_values(rrsets), options.affix) if options.owner_id in (None, each.owner)
    ]
    warnings: list[str] = []
    manifests: list[Manifest] = [_zone_manifest(domain, options)]
    owned = dict(_find_owned(entries, rrsets, warnings))
    for (name, record_type), entry in sorted(owned.items()):
        if options.leave_to_sources and entry.resource.startswith(SOURCE_PREFIXES):
            warnings.append(f"{name} {record_type}: skipped; published from {entry.resource}")
            continue
        manifest = _build_record_set(domain, name, record_type, rrsets[name, record_type], entry, options)
        if isinstance(manifest, str):
            warnings.append(f"{name} {record_type}: {manifest}")
        else:
            manifests.append(manifest)
    registry = {(each.txt_name, RecordType.TXT) for each in entries}
    untouched = len(set(rrsets) - set(owned) - registry)
    return MigrationPlan(domain, tuple(manifests), tuple(warnings), len(owned), untouched)


def _txt_values(rrsets: Mapping[tuple[str, RecordType], RRset]) -> Iterator[tuple[str, str]]:
    for (name, record_type), each in rrsets.items():
        if record_type is not RecordType.TXT:
            continue
        for rdata in each.rdatas:
            try:
                yield name, record_type.model.from_rdata(rdata)
            except NotTextError:
                continue  # Binary data cannot be a registry entry.


def _find_owned(
    entries: Sequence[RegistryEntry], rrsets: Mapping[tuple[str, RecordType], RRset], warnings: list[str]
) -> Iterator[tuple[tuple[str, RecordType], RegistryEntry]]:
    """Match entries to record sets. A Route 53 alias is registered as a CNAME but resolves to addresses."""
    for entry in entries:
        kinds = (entry.type,) if entry.type is not None else (*ADDRESS_TYPES, RecordType.CNAME)
        found = [kind for kind in kinds if (entry.name, kind) in rrsets]
        at_txt_name = [kind for kind in (*ADDRESS_TYPES, RecordType.CNAME) if (entry.txt_name, kind) in rrsets]
        if not found and at_txt_name:  # A legacy entry whose name happens to start with a type prefix.
            yield from (((entry.txt_name, kind), entry) for kind in at_txt_name)
            continue
        if not found and entry.type is RecordType.CNAME and any((entry.name, kind) in rrsets for kind in ADDRESS_TYPES):
            warnings.append(
                f"{entry.name} CNAME: this is an alias record, and its target cannot be read from DNS; "
                f"publish it from {entry.resource or 'its source object'} instead"
            )
        elif not found:
            warnings.append(
                f"{entry.name} {entry.type or 'records'}: the registry entry at {entry.txt_name} has no matching record set"
            )
        yield from (((entry.name, kind), entry) for kind in found)


def _build_record_set(
    domain: Fqdn, name: str, record_type: RecordType, rrset: RRset, entry: RegistryEntry, options: MigrationOptions
) -> Manifest | str:
    """Return the RecordSet manifest, or the reason for skipping the record set."""
    owner = relative_to(Fqdn(name), domain)
    if owner is None:
        return "the name is outside the zone"
    if rrset.ttl_s == 0:
        return "TTL must be between 1 and 2147483647 seconds, got 0"
    try:
        fields = decode_body(record_type, rrset.rdatas)
    except NotTextError as error:
        return str(error)
    if problem := _validate_record_set(owner, record_type, fields):
        return problem
    manifest = build_record_set(owner, record_type, {"ttl": rrset.ttl_s, record_type.field: fields}, options.target)
    provider = _PROVIDERS.get(options.target.provider.name)
    if provider and provider.record_adoption:
        manifest["spec"]["adoption"] = dict(provider.record_adoption)
    manifest["metadata"]["annotations"] = {"dns.appthrust.io/description": _description(entry)}
    return manifest


def _description(entry: RegistryEntry) -> str:
    source = f" for {entry.resource}" if entry.resource else ""
    return f"previously managed by external-dns, owner {entry.owner or 'unknown'}{source}"


def _validate_record_set(owner: OwnerName, record_type: RecordType, fields: Mapping[str, Any]) -> str | None:
    spec = Field("spec", {"type": record_type.value, "name": owner, record_type.field: fields})
    validators: tuple[Callable[[], Any], ...] = (
        lambda: validate_owner_field(spec.child("name")),
        lambda: validate_body(spec, lambda validation: ToggleState.ON),
    )
    return next((str(problem) for validator in validators for problem in validator()), None)


def _zone_manifest(domain: Fqdn, options: MigrationOptions) -> Manifest:
    target = options.target
    spec: dict[str, Any] = {
        "domainName": domain,
        "zoneClassRef": target.zone_class.dump(),
        "provider": target.provider.dump(),
    }
    provider = _PROVIDERS.get(target.provider.name)
    if provider and provider.zone_adoption_key and options.zone_adoption is not None:
        spec["adoption"] = {provider.zone_adoption_key: options.zone_adoption}
    metadata: dict[str, Any] = {"name": target.zone_name}
    if target.namespace is not None:
        metadata["namespace"] = target.namespace
    if provider and provider.record_adoption:
        metadata["annotations"] = {ADOPTION_ANNOTATION: "enabled"}
    return {"apiVersion": API_VERSION, "kind": "Zone", "metadata": metadata, "spec": spec}
