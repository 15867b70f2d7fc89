"""The TXT registry of external-dns: which record sets of a zone it says are its own. Pure.

A registry entry is a TXT value `heritage=external-dns,external-dns/owner=…,external-dns/resource=…`. It stands beside the record set,
at the name with the record type before its first label (`a-www` for the A records of `www`), or, as older releases wrote it, at the
very name. A prefix or suffix may be set, in which `%{record_type}` stands for the type. Values that external-dns encrypted are no
entries to anybody else.

What a zone that external-dns keeps needs to be kept by dns-api: manifests with adoption, and what is left alone. Pure.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from cli.zone.builder import ImportedRecordSet, ImportTarget, Manifest, build_record_set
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
    """How the registry is set up: `--txt-prefix`, `--txt-suffix` and `--txt-wildcard-replacement` of external-dns."""

    prefix: str = ""
    suffix: str = ""
    wildcard: str = ""


@dataclass(frozen=True, slots=True)
class RegistryEntry:
    """One registry entry: the record set that it speaks of, whose it is, and the object that it was made for.

    `type` is None in entries of older releases, which speak of every record set at the name. `txt_name` is where it stands.
    """

    name: str
    type: RecordType | None
    owner: str
    resource: str
    txt_name: str


def parse_entries(texts: Iterable[tuple[str, str]], affix: Affix) -> Iterator[RegistryEntry]:
    """Yield the entries among TXT values, given as (absolute name, text)."""
    for name, text in texts:
        fields = parse_txt_value(text)
        found = parse_txt_name(name, affix) if fields is not None else None
        if fields is not None and found is not None:
            owner, resource = fields.get("owner", ""), fields.get("resource", "")
            yield RegistryEntry(found[0], found[1], owner, resource, name)


def parse_txt_value(text: str) -> Mapping[str, str] | None:
    """Return the fields of a TXT value, None when it is no registry entry."""
    parts = text.strip().strip('"').split(",")
    if parts[0] != HERITAGE:
        return None
    pairs = (part.partition("=") for part in parts[1:])
    return {key.removeprefix("external-dns/"): value for key, _, value in pairs}


def parse_txt_name(txt_name: str, affix: Affix) -> tuple[str, RecordType | None] | None:
    """Return the name and type that an entry at `txt_name` speaks of, None when the affix does not fit."""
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
    """Return the names at which entries for a name may stand, for whoever cannot list a zone."""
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
    """What the plan is to be like.

    `owner_id` restricts it to one external-dns. With `leave_to_sources` what a Service or HTTPRoute publishes by itself has no
    manifest. `zone_adoption` is the provider's own name of the existing zone, to stand in the Zone's adoption.
    """

    target: ImportTarget
    affix: Affix = field(default_factory=Affix)
    owner_id: str | None = None
    leave_to_sources: bool = False
    zone_adoption: str | None = None


@dataclass(frozen=True, slots=True)
class MigrationPlan:
    """The manifests, and a line for everything that is not in them."""

    domain: Fqdn
    manifests: tuple[Manifest, ...]
    warnings: tuple[str, ...]
    owned: int
    untouched: int


def plan_migration(zone: ZoneData, options: MigrationOptions) -> MigrationPlan:
    """Return what makes dns-api keep what external-dns keeps in a zone; everything else in it is counted as untouched."""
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
            warnings.append(f"{name} {record_type}: left to its source, {entry.resource}")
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
                continue  # octets that are no text are no entry either


def _find_owned(
    entries: Sequence[RegistryEntry], rrsets: Mapping[tuple[str, RecordType], RRset], warnings: list[str]
) -> Iterator[tuple[tuple[str, RecordType], RegistryEntry]]:
    """Yield the record sets that entries speak of; an alias of Route 53 has a CNAME's entry and answers with addresses."""
    for entry in entries:
        kinds = (entry.type,) if entry.type is not None else (*ADDRESS_TYPES, RecordType.CNAME)
        found = [kind for kind in kinds if (entry.name, kind) in rrsets]
        itself = [kind for kind in (*ADDRESS_TYPES, RecordType.CNAME) if (entry.txt_name, kind) in rrsets]
        if not found and itself:  # an entry of an older release, at a name that only looks as if it began with a type
            yield from (((entry.txt_name, kind), entry) for kind in itself)
            continue
        if not found and entry.type is RecordType.CNAME and any((entry.name, kind) in rrsets for kind in ADDRESS_TYPES):
            warnings.append(
                f"{entry.name} CNAME: the zone answers with addresses, so it is an alias, whose target DNS does not tell; "
                f"leave it to its source, {entry.resource or 'which the entry does not name'}"
            )
        elif not found:
            warnings.append(
                f"{entry.name} {entry.type or 'records'}: the entry at {entry.txt_name} has no record set beside it"
            )
        yield from (((entry.name, kind), entry) for kind in found)


def _build_record_set(
    domain: Fqdn, name: str, record_type: RecordType, rrset: RRset, entry: RegistryEntry, options: MigrationOptions
) -> Manifest | str:
    """Return the RecordSet, or why there is none."""
    owner = relative_to(Fqdn(name), domain)
    if owner is None:
        return "it lies outside the zone"
    if rrset.ttl_s == 0:
        return "it has a TTL of 0, allowed are 1 to 2147483647 seconds"
    try:
        fields = decode_body(record_type, rrset.rdatas)
    except NotTextError as error:
        return str(error)
    if problem := _validate_record_set(owner, record_type, fields):
        return problem
    record_set = ImportedRecordSet(owner, record_type, rrset.ttl_s, fields, len(rrset.rdatas), resplit=False)
    manifest = build_record_set(record_set, options.target)
    provider = _PROVIDERS.get(options.target.provider.name)
    if provider and provider.record_adoption:
        manifest["spec"]["adoption"] = dict(provider.record_adoption)
    manifest["metadata"]["annotations"] = {"dns.appthrust.io/description": _description(entry)}
    return manifest


def _description(entry: RegistryEntry) -> str:
    made_for = f" for {entry.resource}" if entry.resource else ""
    return f"kept before by external-dns, owner {entry.owner or 'unknown'}{made_for}"


def _validate_record_set(owner: OwnerName, record_type: RecordType, fields: Mapping[str, Any]) -> str | None:
    spec = Field("spec", {"type": record_type.value, "name": owner, record_type.field: fields})
    validators: tuple[Callable[[], Any], ...] = (
        lambda: validate_owner_field(spec.child("name"), record_type),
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
