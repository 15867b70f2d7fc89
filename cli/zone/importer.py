"""Conversion of zone data to manifests. Records are validated with the admission rules, and every skip is reported."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Any, Final

import dns.name
import dns.rdatatype
import yaml

from cli.zone.builder import (
    Apex,
    ImportedRecordSet,
    ImportTarget,
    Manifest,
    ZoneImportError,
    build_record_set,
    build_zone_manifests,
    read_apex,
)
from controllers.api.meta import NamespacedRef
from kube.text import pluralize
from zonemodel.field import Field, FieldError
from zonemodel.name import APEX, Fqdn, OwnerName, WireName, validate_domain_name
from zonemodel.records import TYPES_BY_CODE, RecordType, decode_body, validate_body, validate_owner_field
from zonemodel.records.model import NotTextError, ToggleState, name_text
from zonemodel.records.txt import encode_text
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


_SOA: Final = 6


class SkipReason(StrEnum):
    TYPE = "unsupported record type"
    OCCLUDED = "occluded by a delegation or DNAME"
    NAME = "unsupported owner name"
    WILDCARD_DELEGATION = "NS at a wildcard"
    APEX_CNAME = "CNAME at the apex"
    CNAME_COEXISTENCE = "CNAME and other data"
    TTL = "TTL of 0"
    TEXT = "TXT value is not 1 to 4000 bytes of printable ASCII"
    VALUE = "unsupported value"


@dataclass(frozen=True, slots=True)
class SkippedRecordSet:
    name: str
    type: str
    records: int
    reason: SkipReason
    detail: str


@dataclass(frozen=True, slots=True)
class ResplitTxt:
    """A TXT record set whose string boundaries change on import. The concatenated value is unchanged."""

    name: str


@dataclass(frozen=True, slots=True)
class ZoneImport:
    """The result of an import. `over_limit` counts valid record sets that were omitted because of the limit."""

    domain: Fqdn
    zone_manifests: tuple[Manifest, ...]
    record_sets: tuple[Manifest, ...]
    apex: Apex
    skipped: tuple[SkippedRecordSet, ...]
    resplit: tuple[ResplitTxt, ...]
    over_limit: int

    @property
    def manifests(self) -> tuple[Manifest, ...]:
        """All manifests, in apply order."""
        return self.zone_manifests + self.record_sets

    @property
    def is_exact(self) -> bool:
        """Whether no record set was skipped or changed."""
        return not (self.skipped or self.resplit)


def zone_domain(zone: ZoneData) -> Fqdn:
    """Return the zone's domain name. Raises ZoneImportError if it is not a valid `spec.domainName`."""
    domain = name_text(zone.origin)
    if problem := validate_domain_name(domain):
        raise ZoneImportError(f"cannot import zone {domain}: spec.domainName {problem}")
    return Fqdn(domain)


def import_zone(zone: ZoneData, target: ImportTarget, limit: int | None = None) -> ZoneImport:
    """Convert a zone to manifests, with at most `limit` RecordSets in file order.

    Raises ZoneImportError if the domain name is invalid or the requested ZoneClass cannot be built.
    """
    domain = zone_domain(zone)
    apex = read_apex(zone)
    converted = list(_convert_rrsets(zone))
    checked = list(_skip_conflicting_cnames([each for each in converted if isinstance(each, ImportedRecordSet)]))
    importable = [each for each in checked if isinstance(each, ImportedRecordSet)]
    imported = importable if limit is None else importable[:limit]
    return ZoneImport(
        domain,
        tuple(build_zone_manifests(domain, apex, target)),
        tuple(build_record_set(each, target) for each in imported),
        apex,
        tuple(each for each in (*converted, *checked) if isinstance(each, SkippedRecordSet)),
        tuple(ResplitTxt(each.owner) for each in imported if each.resplit),
        len(importable) - len(imported),
    )


def _convert_rrsets(zone: ZoneData) -> Iterator[ImportedRecordSet | SkippedRecordSet]:
    apex = dns.name.from_wire(zone.origin, 0)[0]
    occlusions = OcclusionIndex(zone)
    for rrset in zone.rrsets:
        if rrset.owner == zone.origin and rrset.rdtype in {_SOA, RecordType.NS.code}:
            continue
        yield _convert_rrset(rrset, _owner_text(rrset.owner, apex), occlusions)


def _convert_rrset(rrset: RRset, owner: OwnerName, occlusions: OcclusionIndex) -> ImportedRecordSet | SkippedRecordSet:
    kind = dns.rdatatype.to_text(dns.rdatatype.RdataType.make(rrset.rdtype))

    def skipped(reason: SkipReason, detail: str) -> SkippedRecordSet:
        return SkippedRecordSet(owner, kind, len(rrset.rdatas), reason, detail)

    record_type = TYPES_BY_CODE.get(rrset.rdtype)
    if record_type is None:
        return skipped(SkipReason.TYPE, f"must be one of {', '.join(TYPES_BY_CODE.values())}")
    if (occlusion := occlusions.find_occlusion(rrset)) is not None:
        return skipped(SkipReason.OCCLUDED, occlusion)
    if rrset.ttl_s == 0:
        return skipped(SkipReason.TTL, "must be between 1 and 2147483647 seconds")
    try:
        body = decode_body(record_type, rrset.rdatas)
    except NotTextError as error:
        return skipped(SkipReason.TEXT if record_type is RecordType.TXT else SkipReason.VALUE, str(error))
    field_error = next(_validate_record_set(owner, record_type, body), None)
    if field_error is not None:
        return skipped(_skip_reason(field_error, owner, record_type), str(field_error))
    resplit = record_type is RecordType.TXT and set(map(encode_text, body["values"])) != set(rrset.rdatas)
    return ImportedRecordSet(owner, record_type, rrset.ttl_s, body, len(rrset.rdatas), resplit)


def _validate_record_set(owner: OwnerName, record_type: RecordType, fields: Mapping[str, Any]) -> Iterator[FieldError]:
    """Apply the admission rules with every core validation enabled."""
    spec = Field("spec", {"type": record_type.value, "name": owner, record_type.field: fields})
    yield from validate_owner_field(spec.child("name"))
    yield from validate_body(spec, lambda validation: ToggleState.ON)


def _skip_reason(field_error: FieldError, owner: OwnerName, record_type: RecordType) -> SkipReason:
    if field_error.field != "spec.name":
        return SkipReason.TEXT if record_type is RecordType.TXT else SkipReason.VALUE
    if record_type is RecordType.CNAME and owner == APEX:
        return SkipReason.APEX_CNAME
    if record_type is RecordType.NS and (owner == "*" or owner.startswith("*.")):
        return SkipReason.WILDCARD_DELEGATION
    return SkipReason.NAME


def _skip_conflicting_cnames(importable: Sequence[ImportedRecordSet]) -> Iterator[ImportedRecordSet | SkippedRecordSet]:
    """Skip CNAMEs that share a name with other data (RFC 1034 section 3.6.2), and keep the other data."""
    others: dict[OwnerName, list[str]] = {}
    for each in importable:
        if each.type is not RecordType.CNAME:
            others.setdefault(each.owner, []).append(each.type)
    for each in importable:
        if each.type is RecordType.CNAME and (other_types := others.get(each.owner)):
            detail = f"conflicts with {', '.join(other_types)} at the same name"
            yield SkippedRecordSet(each.owner, each.type, each.record_count, SkipReason.CNAME_COEXISTENCE, detail)
        else:
            yield each


def _owner_text(owner: WireName, apex: dns.name.Name) -> OwnerName:
    return OwnerName(dns.name.from_wire(owner, 0)[0].relativize(apex).to_text())


def format_report(result: ZoneImport) -> Iterator[str]:
    """Yield one line per skipped or changed record set, followed by the summary."""
    for each in result.skipped:
        yield f"skipped: {each.name} {each.type} ({pluralize(each.records, 'record')}): {each.reason}; {each.detail}"
    for changed in result.resplit:
        yield f"changed: {changed.name} TXT: strings will be split every 255 bytes; the concatenated value is unchanged"
    yield from format_summary(result)


def format_summary(result: ZoneImport) -> Iterator[str]:
    yield f"{result.domain}: {pluralize(len(result.record_sets), 'record set')} imported"
    if result.skipped:
        yield f"skipped: {pluralize(len(result.skipped), 'record set')}"
        for reason, count in sorted(Counter(each.reason for each in result.skipped).items()):
            yield f"  {count:>7,}  {reason}"
    if result.resplit:
        yield f"changed: {pluralize(len(result.resplit), 'TXT record set')} with new string boundaries"
    if result.over_limit:
        yield f"omitted because of --limit: {pluralize(result.over_limit, 'record set')}"


def format_apex(result: ZoneImport, zone_class: NamespacedRef) -> Iterator[str]:
    """Format the SOA and apex NS records as ZoneClass parameters."""
    yield f"The SOA and NS records of {result.domain} (serial {result.apex.serial}) are configured in ZoneClass {zone_class.name}."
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
