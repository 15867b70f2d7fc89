"""Readers for zone files, octoDNS files and live cloud zones."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from enum import StrEnum
from pathlib import Path
from typing import Any, Final

import dns.exception
import dns.name
import yaml

from cli.zone.builder import ZoneImportError
from controllers.providers.cloudflare import codec as cloudflare
from controllers.providers.cloudflare.registration import CLOUDFLARE
from controllers.providers.registration import ProviderRegistration
from controllers.providers.route53 import codec as route53
from controllers.providers.route53.registration import ROUTE53
from zonemodel import rdtype
from zonemodel.name import OwnerName, WireName, is_within
from zonemodel.records import RecordType
from zonemodel.records.rdata import parse_rdata
from zonemodel.records.txt import split_strings
from zonemodel.rrset import RRset, ZoneData
from zonemodel.zonefile.codec import read_zone_file
from zonemodel.zonefile.reader import Location, UnparsedRecord, parse_origin

ADDRESS_TYPES: Final = (RecordType.A, RecordType.AAAA)
_ALIAS_TTL_S: Final = 60
_CLOUDFLARE_AUTO_TTL_S: Final = 300
_OCTODNS_TTL_S: Final = 3600


UNKNOWN_NAME: Final = "(no name)"
"""The name of a skipped record whose owner name is unreadable."""


class SkipReason(StrEnum):
    TYPE = "unsupported record type"
    UNREADABLE = "unreadable record"
    OCCLUDED = "occluded by a delegation or DNAME"
    NAME = "unsupported owner name"
    WILDCARD_DELEGATION = "NS at a wildcard"
    APEX_CNAME = "CNAME at the apex"
    CONFLICT = "conflict with other data"
    TTL = "unsupported TTL"
    VALUE = "unsupported value"
    ALIAS = "alias that the provider does not support"
    UNMANAGED = "managed by another writer"


@dataclass(frozen=True, slots=True)
class SkippedRecordSet:
    name: str
    type: str
    reason: SkipReason
    detail: str


@dataclass(frozen=True, slots=True)
class Alias:
    owner: WireName
    type: RecordType
    ttl_s: int
    target: str


@dataclass(slots=True)
class SourceZone:
    """The contents of a source, which may lack an SOA record.

    `zone_id` and the RecordSet fields in `provider_fields` apply only if the import targets `provider`.
    """

    origin: WireName
    rrsets: list[RRset] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    aliases: list[Alias] = field(default_factory=list)
    skipped: list[SkippedRecordSet] = field(default_factory=list)
    provider: ProviderRegistration | None = None
    zone_id: str | None = None
    provider_fields: dict[tuple[WireName, str], dict[str, Any]] = field(default_factory=dict)

    @classmethod
    def from_zone(cls, zone: ZoneData, unparsed: Iterable[UnparsedRecord] = ()) -> SourceZone:
        source = cls(zone.origin, list(zone.rrsets), list(zone.warnings))
        for record in unparsed:
            with source.skip_on_error(source.relative(record.owner) if record.owner else UNKNOWN_NAME, record.type):
                is_alias = record.type in ("ALIAS", "ANAME") and len(record.fields) == 1
                if not is_alias or not record.owner or not is_within(record.owner, source.origin):
                    raise record.error
                target = dns.name.from_text(record.fields[0], record.origin)
                source.add_alias(record.owner, record.ttl_s or _ALIAS_TTL_S, target)
        return source

    def relative(self, owner: WireName) -> OwnerName:
        return OwnerName(_name(owner).relativize(_name(self.origin)).to_text())

    def parse_owner(self, text: str) -> WireName:
        """Parse a relative or absolute name in the zone. Raises ValueError or DNSException."""
        owner = WireName(dns.name.from_text(text or "@", _name(self.origin)).to_digestable())
        if not is_within(owner, self.origin):
            raise ValueError("the name is outside the zone")
        return owner

    def add(self, owner: WireName, code: int, ttl_s: int, rdatas: Iterable[bytes]) -> None:
        unique = tuple(sorted(set(rdatas)))
        if not unique or (code == rdtype.CNAME and len(unique) > 1):
            raise ValueError(f"the record set cannot have {len(unique)} values")
        self.rrsets.append(RRset(owner, code, ttl_s, unique))

    def add_alias(
        self, owner: WireName, ttl_s: int, target: dns.name.Name, types: Iterable[RecordType] = ADDRESS_TYPES
    ) -> None:
        self.aliases += (Alias(owner, each, ttl_s, target.to_text(omit_final_dot=True).lower()) for each in types)

    @contextmanager
    def skip_on_error(self, name: str, kind: str) -> Iterator[None]:
        try:
            yield
        except (ValueError, TypeError, KeyError, dns.exception.DNSException) as error:
            detail = f"the field {error} is missing" if isinstance(error, KeyError) else str(error)
            self.skipped.append(SkippedRecordSet(name, kind, SkipReason.UNREADABLE, detail))


def _name(wire: bytes) -> dns.name.Name:
    return dns.name.from_wire(wire, 0)[0]


def _origin(domain: str) -> WireName:
    return WireName(parse_origin(domain, Location("origin", 1)).to_digestable())


def _txt_rdata(octets: bytes) -> bytes:
    return b"".join(bytes([len(each)]) + each for each in split_strings(octets))


def read_master_file(path: Path, origin: str | None) -> SourceZone:
    """Read a master file, including the nonstandard ALIAS and ANAME types. Raises ZoneFileError."""
    unparsed: list[UnparsedRecord] = []
    source = SourceZone.from_zone(read_zone_file(path, origin, unparsed), unparsed)
    if all(each.rdtype != rdtype.SOA for each in source.rrsets):
        source.warnings.append(f"{path}: the serial is unknown; if the zone has secondaries, set soa.minSerial")
    if path.is_file() and b"cf-proxied:true" in path.read_bytes():
        source.warnings.append(f"{path}: proxy settings in comments are not imported; use --cloudflare to keep them")
    return source


def from_route53(domain: str, zone_id: str, records: route53.ObservedRecords) -> SourceZone:
    source = SourceZone(_origin(domain), provider=ROUTE53, zone_id=zone_id)
    for key, (record, *_) in records.items():
        with source.skip_on_error(key.name, key.type):
            owner, content = source.parse_owner(_decimal_escapes(f"{key.name}.")), record.content
            fields = source.provider_fields[owner, key.type] = {"adoption": ROUTE53.record_adoption}
            if content is None:
                raise ValueError("routing policies and health checks are not supported")
            if isinstance(content, route53.Alias):
                if key.type not in ADDRESS_TYPES:
                    raise ValueError("only A and AAAA aliases are supported")
                alias = {
                    "dnsName": f"{content.dns_name}.",
                    "hostedZoneID": content.hosted_zone_id,
                    "evaluateTargetHealth": content.evaluate_target_health,
                }
                fields.update(ttl=None, options={"alias": alias})
                source.add_alias(owner, _ALIAS_TTL_S, dns.name.from_text(content.dns_name), [RecordType(key.type)])
            else:
                code = rdtype.SOA if key.type == "SOA" else RecordType(key.type).code
                texts = (_decimal_escapes(each["Value"]) for each in record.raw["ResourceRecords"])
                source.add(owner, code, content.ttl_s, (parse_rdata(code, text, dns.name.root) for text in texts))
    return source


def _decimal_escapes(text: str) -> str:
    """Convert Route 53's octal escapes to those of a master file."""
    return re.sub(r"\\(?:([0-7]{3})|.)", lambda match: f"\\{int(match[1], 8):03}" if match[1] else match[0], text)


def from_cloudflare(domain: str, zone_id: str, records: Iterable[cloudflare.CloudflareRecord]) -> SourceZone:
    source = SourceZone(_origin(domain), provider=CLOUDFLARE, zone_id=zone_id)
    groups: dict[tuple[str, str], list[cloudflare.CloudflareRecord]] = {}
    for record in records:
        groups.setdefault((record.name, record.type), []).append(record)
    for (name, kind), group in groups.items():
        with source.skip_on_error(name, kind):
            if not all(each.values for each in group):
                raise ValueError("the content cannot be parsed")
            if len({(each.ttl_s, each.proxied) for each in group}) > 1:
                raise ValueError("the records have different TTLs or proxy settings; make them equal")
            owner, first = source.parse_owner(f"{name}."), group[0]
            auto_ttl = first.ttl_s == cloudflare.AUTO_TTL
            ttl_s = _CLOUDFLARE_AUTO_TTL_S if auto_ttl else first.ttl_s
            source.provider_fields[owner, kind] = {
                **cloudflare_fields(auto_ttl=auto_ttl, proxied=first.proxied),
                "adoption": {"recordIDs": sorted(each.id for each in group)},
            }
            values = [each.values[0] for each in group]
            if kind == "CNAME" and owner == source.origin:
                source.add_alias(owner, ttl_s, _name(values[0]))
            else:
                source.add(owner, RecordType(kind).code, ttl_s, map(_txt_rdata, values) if kind == "TXT" else values)
    return source


def cloudflare_fields(*, auto_ttl: bool, proxied: bool = False) -> dict[str, Any]:
    """Return the RecordSet fields for Cloudflare's settings. None removes a field."""
    if proxied:
        return {"ttl": None, "options": {"ttl": "Auto", "proxied": True}}
    return {"ttl": None, "options": {"ttl": "Auto"}} if auto_ttl else {}


class _StringLoader(yaml.CSafeLoader):
    """A loader that keeps scalars as written, so that names such as `010` and `no` survive."""


_StringLoader.yaml_implicit_resolvers = {"<": yaml.CSafeLoader.yaml_implicit_resolvers["<"]}  # merge keys

_OCTODNS_FORMATS: Final = {
    "CAA": '{flags} {tag} "{value}"',
    "DS": "{key_tag} {algorithm} {digest_type} {digest}",
    "HTTPS": "{svcpriority} {targetname}",
    "LOC": "{lat_degrees} {lat_minutes} {lat_seconds} {lat_direction} {long_degrees} {long_minutes} {long_seconds} "
    "{long_direction} {altitude} {size} {precision_horz} {precision_vert}",
    "MX": "{preference} {exchange}",
    "NAPTR": '{order} {preference} "{flags}" "{service}" "{regexp}" {replacement}',
    "SRV": "{priority} {weight} {port} {target}",
    "SSHFP": "{algorithm} {fingerprint_type} {fingerprint}",
    "SVCB": "{svcpriority} {targetname}",
    "TLSA": "{certificate_usage} {selector} {matching_type} {certificate_association_data}",
    "URI": '{priority} {weight} "{target}"',
}


def read_octodns(path: Path, origin: str | None) -> SourceZone:
    """Read an octoDNS zone. The origin defaults to the file name without its suffix. Raises ZoneImportError."""
    try:
        document = yaml.load(path.read_bytes(), Loader=_StringLoader) or {}
    except (OSError, yaml.YAMLError) as error:
        raise ZoneImportError(f"cannot read {path}: {' '.join(str(error).split())}") from error
    if not isinstance(document, dict):
        raise ZoneImportError(f"{path}: an octoDNS zone must be a mapping from names to records")
    source = SourceZone(_origin(origin or path.stem), provider=CLOUDFLARE)
    for name, records in document.items():
        for each in records if isinstance(records, list) else [records]:
            record = each if isinstance(each, dict) else {}
            with source.skip_on_error(name or "@", str(record.get("type", "record"))):
                _add_octodns_record(source, source.parse_owner(name), record)
    return source


def _add_octodns_record(source: SourceZone, owner: WireName, record: Mapping[str, Any]) -> None:
    kind, ttl_s = record["type"], int(record.get("ttl", _OCTODNS_TTL_S))
    settings = dict(record.get("octodns", {}))
    if _is_true(settings.get("ignored")):
        source.skipped.append(SkippedRecordSet(source.relative(owner), kind, SkipReason.UNMANAGED, "octodns.ignored"))
        return
    if "dynamic" in record or "geo" in record:
        raise ValueError("dynamic and geo records are not supported")
    if unused := sorted(settings.keys() - {"cloudflare", "ignored", "lenient"}):
        source.warnings.append(f"{source.relative(owner)} {kind}: octodns settings not imported: {', '.join(unused)}")
    given = record["values"] if "values" in record else record["value"]
    values = given if isinstance(given, list) else [given]
    options = dict(settings.get("cloudflare", {}))
    source.provider_fields[owner, "CNAME" if kind == "ALIAS" else kind] = cloudflare_fields(
        auto_ttl=_is_true(options.get("auto-ttl")), proxied=_is_true(options.get("proxied"))
    )
    if kind == "ALIAS":
        (target,) = values
        source.add_alias(owner, ttl_s, dns.name.from_text(target))
    else:
        source.add(owner, RecordType(kind).code, ttl_s, (_octodns_rdata(RecordType(kind), each) for each in values))


def _is_true(value: object) -> bool:
    return str(value).lower() in ("true", "yes", "on")


def _octodns_rdata(kind: RecordType, value: object) -> bytes:
    if isinstance(value, dict) and kind in _OCTODNS_FORMATS:
        older_names = {"priority": "preference", "value": "exchange"} if kind is RecordType.MX else {}
        fields = {older_names.get(name, name): each for name, each in value.items()}
        text = _OCTODNS_FORMATS[kind].format_map({"flags": 0, **fields} if kind is RecordType.CAA else fields)
        for name, each in dict(value.get("svcparams", {})).items():
            joined = ",".join(each) if isinstance(each, list) else each
            text += f" {name}" if joined in ("", "null", "~") else f' {name}="{joined}"'
        return parse_rdata(kind.code, text, dns.name.root)
    if not isinstance(value, str):
        raise ValueError(f"invalid {kind} value {value!r:.60}")
    if kind.value in ("TXT", "SPF"):
        # octoDNS escapes semicolons, and joins a value that is written as quoted strings.
        text = value[1:-1] if value.startswith('"') and value.endswith('"') else value
        return _txt_rdata(text.replace('" "', "").replace("\\;", ";").encode())
    return parse_rdata(kind.code, value, dns.name.root)
