"""Conversion of zone data to manifests. Records are validated with the admission rules, and every skip is reported."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final

import dns.name
import dns.rdatatype
import yaml

from cli.zone.builder import (
    Apex,
    ImportTarget,
    Manifest,
    ZoneImportError,
    build_record_set,
    build_zone_manifests,
    read_apex,
)
from cli.zone.sources import Alias, SkippedRecordSet, SkipReason, SourceZone, cloudflare_fields
from controllers.api.meta import NamespacedRef, ProviderRef
from controllers.api.provider import parse_provider
from controllers.api.zone import parse_zone
from controllers.api.zone_unit import UnitRecordSet
from controllers.core.declaration.owner import PairRules, validate_cname_exclusivity
from controllers.core.providercontract.contract import Contract, ContractCache
from controllers.core.webhook.claims import validate_record_set
from controllers.providers.cloudflare.codec import AUTO_TTL
from controllers.providers.cloudflare.contract import MAX_TTL_S, MIN_TTL_S
from controllers.providers.cloudflare.registration import CLOUDFLARE
from controllers.providers.external.registration import EXTERNAL
from controllers.providers.registration import ProviderRegistration
from controllers.registry import REGISTRATIONS
from kube.text import pluralize
from ownership.naming import is_ownership_name
from zonemodel import rdtype
from zonemodel.field import FieldError
from zonemodel.name import APEX, Fqdn, OwnerName, WireName, validate_domain_name
from zonemodel.records import RecordType, decode_body, decode_rrset
from zonemodel.records.model import name_text
from zonemodel.rrset import RRset, ZoneData

_DNAME: Final = 39
_DS: Final = 43
_ADDRESS_TYPES: Final = frozenset({RecordType.A.code, RecordType.AAAA.code})
_PARENT_SIDE_TYPES: Final = frozenset({RecordType.NS.code, _DS})


class OcclusionIndex:
    """An index of the zone cuts and DNAMEs that occlude other records (RFC 1034 section 4.2.1, RFC 6672)."""

    def __init__(self, zone: ZoneData) -> None:
        delegations = [each for each in zone.rrsets if each.rdtype == RecordType.NS.code]
        self._apex = zone.origin
        self._cuts = {each.owner for each in delegations} - {zone.origin}
        self._dnames = {each.owner for each in zone.rrsets if each.rdtype == _DNAME}
        self._servers = {rdata.lower() for each in delegations for rdata in each.rdatas}

    def find_occlusion(self, rrset: RRset) -> str | None:
        """Describe what occludes an RRset, or return None if it is visible or is glue."""
        glue = rrset.rdtype in _ADDRESS_TYPES and rrset.owner in self._servers
        for ancestor in _ancestors(rrset.owner, self._apex):
            if ancestor in self._dnames:
                return f"below the DNAME of {name_text(ancestor)}"
            if ancestor in self._cuts and not glue:
                return f"below the delegation of {name_text(ancestor)}"
        if rrset.owner in self._cuts and rrset.rdtype not in _PARENT_SIDE_TYPES and not glue:
            return f"at the delegation of {name_text(rrset.owner)}"
        return None


def _ancestors(owner: WireName, apex: WireName) -> list[WireName]:
    """Return the names above `owner` up to the apex, the nearest first."""
    names = []
    name = owner
    while name != apex:
        name = WireName(name[1 + name[0] :])
        names.append(name)
    return names


@dataclass(frozen=True, slots=True)
class ChangedRecordSet:
    """A record set that was adjusted to fit the provider."""

    name: str
    type: str
    detail: str


@dataclass(frozen=True, slots=True)
class ZoneImport:
    """The result of an import. `over_limit` counts valid record sets that were omitted because of the limit."""

    domain: Fqdn
    zone_manifests: tuple[Manifest, ...]
    record_sets: tuple[Manifest, ...]
    apex: Apex
    skipped: tuple[SkippedRecordSet, ...]
    changed: tuple[ChangedRecordSet, ...]
    warnings: tuple[str, ...]
    over_limit: int

    @property
    def manifests(self) -> tuple[Manifest, ...]:
        """All manifests, in apply order."""
        return self.zone_manifests + self.record_sets

    @property
    def is_exact(self) -> bool:
        """Whether no record set was skipped or changed."""
        return not (self.skipped or self.changed)


def zone_domain(zone: SourceZone) -> Fqdn:
    """Return the zone's domain name. Raises ZoneImportError if it is not a valid `spec.domainName`."""
    domain = name_text(zone.origin)
    if problem := validate_domain_name(domain):
        raise ZoneImportError(f"cannot import zone {domain}: spec.domainName {problem}")
    return Fqdn(domain)


def import_zone(zone: ZoneData | SourceZone, target: ImportTarget, limit: int | None = None) -> ZoneImport:
    """Convert a zone to manifests, with at most `limit` RecordSets in file order.

    Raises ZoneImportError if the domain name is invalid or the requested ZoneClass cannot be built.
    """
    source = SourceZone.from_zone(zone) if isinstance(zone, ZoneData) else zone
    return _Importer(source, target).run(limit)


def _load_contract(provider: ProviderRegistration, ref: ProviderRef) -> Contract:
    contract = ContractCache().resolve(parse_provider(provider.provider_manifest()), ref)
    if not isinstance(contract, Contract):
        raise ZoneImportError(contract.message)
    return contract


class _Importer:
    def __init__(self, source: SourceZone, target: ImportTarget) -> None:
        self._source = source
        self._target = target
        self._domain = zone_domain(source)
        self._data = ZoneData(source.origin, tuple(source.rrsets))
        self._occlusions = OcclusionIndex(self._data)
        self._skipped = list(source.skipped)
        self._warnings = list(source.warnings)
        self._changed: list[ChangedRecordSet] = []
        provider = next((each for each in REGISTRATIONS if each.binding.provider_name == target.provider.name), None)
        if provider is None:
            self._warnings.append(f"{target.provider.name} is not built in, so its own rules are not checked")
        self._provider = provider or EXTERNAL
        self._contract = _load_contract(self._provider, target.provider if provider else EXTERNAL.binding.provider)
        self._same_provider = self._provider is source.provider

    def run(self, limit: int | None) -> ZoneImport:
        source, apex = self._source, read_apex(self._data)
        zone_manifests = tuple(build_zone_manifests(self._domain, apex, self._target))
        if self._same_provider and source.zone_id:
            zone_manifests[-1]["spec"]["adoption"] = {self._provider.zone_adoption_key: source.zone_id}
        if any(each.rdtype == rdtype.RRSIG for each in source.rrsets):
            self._warnings.append(
                "signatures are not imported; use `dns-api dnssec import`, or remove the parent's DS records before you switch"
            )
        converted = [*map(self._convert_rrset, source.rrsets), *map(self._convert_alias, source.aliases)]
        importable = self._drop_conflicts([each for each in converted if each], zone_manifests[-1])
        imported = importable[:limit]
        keys = {(each["spec"]["name"], each["spec"]["type"]) for each in imported}
        return ZoneImport(
            self._domain,
            zone_manifests,
            tuple(imported),
            apex,
            tuple(dict.fromkeys(self._skipped)),
            tuple(each for each in dict.fromkeys(self._changed) if (each.name, each.type) in keys),
            tuple(self._warnings),
            len(importable) - len(imported),
        )

    def _skip(self, owner: str, kind: str, reason: SkipReason, detail: str) -> None:
        self._skipped.append(SkippedRecordSet(owner, kind, reason, detail))

    def _convert_rrset(self, rrset: RRset) -> Manifest | None:
        owner, kind = self._source.relative(rrset.owner), RecordType.from_code(rrset.rdtype)
        if owner == APEX and rrset.rdtype in (rdtype.SOA, rdtype.NS):
            return None
        is_key = owner == APEX and rrset.rdtype in (rdtype.DNSKEY, rdtype.CDS, rdtype.CDNSKEY)
        if kind is None or (is_key and any(each.rdtype == rdtype.RRSIG for each in self._source.rrsets)):
            text = dns.rdatatype.to_text(dns.rdatatype.RdataType.make(rrset.rdtype))
            self._skip(owner, text, SkipReason.TYPE, "a RecordSet cannot declare obsolete or signer-generated records")
            return None
        try:
            body = decode_rrset(kind, rrset.rdatas)
        except ValueError as error:
            self._skip(owner, kind, SkipReason.VALUE, str(error))
            return None
        if kind is RecordType.TXT and "rdata" in body and not self._contract.version.record_set.supports_rdata(kind):
            with suppress(ValueError):  # Admission rejects the rdata and explains why.
                body = {"txt": decode_body(kind, rrset.rdatas)}
                detail = "strings will be split every 255 bytes; the concatenated value is unchanged"
                self._changed.append(ChangedRecordSet(owner, kind, detail))
        return self._admit(rrset, kind, body)

    def _convert_alias(self, alias: Alias) -> Manifest | None:
        rrset = RRset(alias.owner, alias.type.code, alias.ttl_s, ())
        if self._provider is not CLOUDFLARE:
            return self._admit(rrset, alias.type, {"options": {"alias": {"dnsName": f"{alias.target}."}}})
        if (owner := self._source.relative(alias.owner)) != APEX:
            self._changed.append(ChangedRecordSet(owner, "CNAME", "the alias becomes a CNAME"))
        return self._admit(rrset, RecordType.CNAME, {"cname": {"target": alias.target}})

    def _admit(self, rrset: RRset, kind: RecordType, body: Mapping[str, Any]) -> Manifest | None:
        owner = self._source.relative(rrset.owner)
        fields = {"ttl": rrset.ttl_s, **body, **self._provider_fields(rrset, owner, kind)}
        target = self._target
        manifest = build_record_set(owner, kind, fields, target.zone_name, target.namespace, target.provider)
        if occlusion := self._occlusions.find_occlusion(rrset):
            self._skip(owner, kind, SkipReason.OCCLUDED, occlusion)
        elif is_ownership_name(Fqdn(f"{owner}.{self._domain}"), self._domain):
            self._skip(owner, kind, SkipReason.UNMANAGED, "the name is reserved for ownership records")
        elif errors := validate_record_set(manifest, None, self._contract, self._domain):
            reason = SkipReason.ALIAS if "options" in body else _skip_reason(errors[0], owner, kind)
            self._skip(owner, kind, reason, str(errors[0]))
        else:
            return manifest
        return None

    def _provider_fields(self, rrset: RRset, owner: OwnerName, kind: RecordType) -> Mapping[str, Any]:
        known = self._source.provider_fields
        # Cloudflare represents an alias, which has no rdata, as a CNAME.
        fields = known.get((rrset.owner, kind)) or ({} if rrset.rdatas else known.get((rrset.owner, "CNAME"), {}))
        if fields and self._same_provider:
            return fields
        if fields.get("options", {}).get("proxied"):
            self._changed.append(ChangedRecordSet(owner, kind, "no longer proxied, so the origin becomes public"))
        if self._provider is not CLOUDFLARE:
            return {}
        if rrset.ttl_s == AUTO_TTL:
            return cloudflare_fields(auto_ttl=True)
        ttl_s = min(max(rrset.ttl_s, MIN_TTL_S), MAX_TTL_S)
        if ttl_s != rrset.ttl_s:
            self._changed.append(ChangedRecordSet(owner, kind, f"TTL {rrset.ttl_s} becomes {ttl_s}"))
        return {"ttl": ttl_s}

    def _drop_conflicts(self, manifests: Sequence[Manifest], zone: Manifest) -> list[Manifest]:
        """Apply the rules for record sets that share a name. Delegations win and CNAMEs lose."""
        metadata = {"namespace": "default", "uid": "", "resourceVersion": "", **zone["metadata"]}
        rules = PairRules.from_contract(self._contract, parse_zone({**zone, "metadata": metadata}))
        validate_pair = rules or validate_cname_exclusivity
        by_name: dict[str, list[Manifest]] = {}
        for manifest in sorted(manifests, key=lambda each: {"NS": -1, "CNAME": 1}.get(each["spec"]["type"], 0)):
            spec = manifest["spec"]
            others = by_name.setdefault(spec["name"], [])
            if manifest in others:  # A and AAAA aliases can become the same CNAME.
                continue
            for other in others:
                first, second = _unit_item(manifest), _unit_item(other)
                if error := "the type is repeated" if first.type is second.type else validate_pair(first, second):
                    self._skip(first.name, first.type, SkipReason.CONFLICT, f"conflicts with {second.type}: {error}")
                    break
            else:
                others.append(manifest)
        return [each for each in manifests if any(each is kept for kept in by_name[each["spec"]["name"]])]


def _unit_item(manifest: Manifest) -> UnitRecordSet:
    claim = {"recordSetNamespace": "default", "recordSetName": manifest["metadata"]["name"], "observedGeneration": 1}
    return UnitRecordSet.model_validate({**manifest["spec"], **claim})


def _skip_reason(field_error: FieldError, owner: OwnerName, record_type: RecordType) -> SkipReason:
    if field_error.field != "spec.name":
        return {"spec.type": SkipReason.TYPE, "spec.ttl": SkipReason.TTL}.get(field_error.field, SkipReason.VALUE)
    if record_type is RecordType.CNAME and owner == APEX:
        return SkipReason.APEX_CNAME
    if record_type is RecordType.NS and (owner == "*" or owner.startswith("*.")):
        return SkipReason.WILDCARD_DELEGATION
    return SkipReason.NAME


def format_problems(result: ZoneImport) -> Iterator[str]:
    """Yield one line per warning and per skipped or changed record set."""
    yield from (f"warning: {each}" for each in result.warnings)
    yield from (f"skipped: {each.name} {each.type}: {each.reason}; {each.detail}" for each in result.skipped)
    yield from (f"changed: {each.name} {each.type}: {each.detail}" for each in result.changed)


def format_summary(result: ZoneImport) -> Iterator[str]:
    yield f"{result.domain}: {pluralize(len(result.record_sets), 'record set')} imported"
    if result.skipped:
        yield f"skipped: {pluralize(len(result.skipped), 'record set')}"
        for reason, count in sorted(Counter(each.reason for each in result.skipped).items()):
            yield f"  {count:>7,}  {reason}"
    if result.changed:
        yield f"changed: {pluralize(len(result.changed), 'record set')}"
    if result.over_limit:
        yield f"omitted because of --limit: {pluralize(result.over_limit, 'record set')}"


def format_apex(result: ZoneImport, zone_class: NamespacedRef) -> Iterator[str]:
    """Format the SOA and apex NS records as ZoneClass parameters."""
    if not result.apex.parameters["nameServers"]:
        return
    serial = "" if result.apex.serial is None else f" (serial {result.apex.serial})"
    yield f"The SOA and NS records of {result.domain}{serial} are configured in ZoneClass {zone_class.name}."
    yield "Equivalent parameters for the hosted provider:"
    text = yaml.safe_dump({"parameters": dict(result.apex.parameters)}, sort_keys=False)
    yield from (f"  {line}" for line in text.splitlines())


def format_header_comment(result: ZoneImport, source: str, zone_class: NamespacedRef) -> str:
    lines = [
        f"Zone {result.domain}, imported from {source}.",
        "",
        *format_summary(result),
        "",
        *format_apex(result, zone_class),
    ]
    return "".join(f"# {line}".rstrip() + "\n" for line in lines)
