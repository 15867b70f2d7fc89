"""Construction of ZoneClass, Zone and RecordSet manifests with stable, unique names."""

import hashlib
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, cast

import dns.rdata
import dns.rdataclass
import dns.rdatatype
import dns.rdtypes.ANY.SOA

from controllers.api.group import API_VERSION, GROUP
from controllers.api.meta import NamespacedRef, ProviderRef
from controllers.core.providercontract.field import is_subdomain
from controllers.providers.hosted.config import CONTROLLER_NAME, PROVIDER_NAME
from controllers.providers.hosted.parameters import ZoneHeader, build_header, parse_parameters
from controllers.providers.shared.source_zone import SourceZone
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import Record
from lib.kube.objects import Manifest
from lib.zonemodel.name import APEX, MAX_LABEL_OCTETS, Fqdn, OwnerName, WireName
from lib.zonemodel.records import CORE_TYPES, RecordType
from lib.zonemodel.records.address import format_address
from lib.zonemodel.records.model import name_text
from lib.zonemodel.rrset import RRset, ZoneData

MAX_OBJECT_NAME: Final = 253
MAX_ZONE_NAME: Final = 180
"""The maximum length of a generated Zone name.

The names of RecordSets, ZoneUnit parts and pages contain the Zone's name, and must still fit into MAX_OBJECT_NAME.
"""

DEDICATED_ANNOTATION: Final = f"{GROUP}/created-for"
"""An annotation with the domain that an object, such as a ZoneClass, was generated for.

Such a ZoneClass has the settings of one zone, so commands do not choose it automatically for a different domain.
"""

_DIGEST_DIGITS: Final = 8
_ZONE_UNIT_PART_SUFFIX: Final = re.compile(r"\.part-[0-9]+\Z")
_APEX_LABEL: Final = "apex"
_WILDCARD_LABEL: Final = "wildcard"


def zone_object_name(domain: Fqdn) -> str:
    """Return the object name for a domain's Zone. That is the domain itself, if the domain is usable as a name.

    Otherwise the domain is sanitized and shortened, and a digest keeps the result unique.
    """
    if is_subdomain(domain) and len(domain) <= MAX_ZONE_NAME and not _ZONE_UNIT_PART_SUFFIX.search(domain):
        return domain
    return f"{_truncate(_sanitize(domain), MAX_ZONE_NAME - _DIGEST_DIGITS - 1)}-{_digest(domain)}"


def record_set_object_name(zone_name: str, owner: OwnerName, record_type: RecordType) -> str:
    """Return a RecordSet name such as `www-a.example.com` or `apex-mx.example.com`.

    A digest is added if the name would be ambiguous or too long, or if sanitizing the owner name lost
    information.
    """
    readable = _readable_name(owner)
    kind = record_type.field
    name = f"{readable}-{kind}.{zone_name}"
    if _is_reversible(owner, readable) and _is_unambiguous(name, record_type) and _fits(name):
        return name
    remaining = MAX_OBJECT_NAME - len(f"-{kind}-.{zone_name}") - _DIGEST_DIGITS
    return f"{_truncate(readable, remaining)}-{kind}-{_digest(zone_name, owner, kind)}.{zone_name}"


def _readable_name(owner: OwnerName) -> str:
    if owner == APEX:
        return _APEX_LABEL
    labels = owner.split(".")
    if labels[0] == "*":
        labels[0] = _WILDCARD_LABEL
    return _sanitize(".".join(labels))


def _sanitize(name: str) -> str:
    """Replace the characters that DNS names allow but object names do not."""
    return ".".join(re.sub(r"[_/*]|\\[0-9]{3}", "-", label).strip("-") or "x" for label in name.split("."))


def _is_reversible(owner: OwnerName, readable: str) -> bool:
    """Return whether the DNS name `owner` can be recovered from `readable`, its form in an object name.

    If not, two DNS names could get the same object name. For example, `_dmarc` and `dmarc` both become `dmarc`.
    """
    if owner == APEX:
        return True
    if owner.startswith("*"):
        return owner[1:] == readable.removeprefix(_WILDCARD_LABEL)
    return owner == readable and owner != _APEX_LABEL and owner.split(".")[0] != _WILDCARD_LABEL


def _is_unambiguous(name: str, record_type: RecordType) -> bool:
    # A repeated import must generate the same object names, even after dns-api has gained a record type. So the name
    # for one of the CORE_TYPES is compared only with the suffixes of that fixed set of types.
    kinds = CORE_TYPES if record_type in CORE_TYPES else (*RecordType, record_type)
    endings = tuple(f"-{kind.field}" for kind in kinds)
    return sum(label.endswith(endings) for label in name.split(".")) == 1


def _fits(name: str) -> bool:
    return len(name) <= MAX_OBJECT_NAME and all(len(label) <= MAX_LABEL_OCTETS for label in name.split("."))


def _truncate(text: str, limit: int) -> str:
    """Shorten a name to `limit` characters, and shorten its last label so that a type and a digest can be appended."""
    labels = text[:limit].rstrip(".").split(".")
    labels[-1] = labels[-1][: MAX_LABEL_OCTETS - _DIGEST_DIGITS - len("-cname-")]
    return ".".join(labels).rstrip(".-")


def _digest(*parts: str) -> str:
    return hashlib.sha256("\n".join(parts).encode()).hexdigest()[:_DIGEST_DIGITS]


_SOA: Final = 6


class ApexError(ValueError):
    """Invalid SOA or NS parameters."""


@dataclass(frozen=True, slots=True)
class Apex:
    """A zone's serial, and its SOA and apex NS records as hosted ZoneClass parameters."""

    serial: int | None
    parameters: Mapping[str, Any]

    def with_name_servers(self, entries: Sequence[Mapping[str, Any]]) -> Apex:
        """Replace the name servers, unless `entries` is empty. The first one becomes the primary in the SOA record."""
        if not entries:
            return self
        soa = {name: value for name, value in self.parameters.get("soa", {}).items() if name != "mname"}
        return Apex(self.serial, {**self.parameters, "nameServers": list(entries), "soa": soa})


def read_apex(zone: ZoneData) -> Apex:
    rrsets = {(rrset.owner, rrset.rdtype): rrset for rrset in zone.rrsets}
    servers = rrsets.get((zone.origin, RecordType.NS.code))
    name_servers = [_name_server_entry(wire, rrsets) for wire in sorted(servers.rdatas if servers else ())]
    soa = rrsets.get((zone.origin, _SOA))
    ns_ttl = {"nsTTL": servers.ttl_s} if servers and (soa is None or soa.ttl_s != servers.ttl_s) else {}
    if soa is None:
        return Apex(None, {"nameServers": name_servers, "soa": ns_ttl})
    values = cast(
        dns.rdtypes.ANY.SOA.SOA,
        dns.rdata.from_wire(dns.rdataclass.IN, dns.rdatatype.SOA, soa.rdatas[0], 0, len(soa.rdatas[0])),
    )
    soa_parameters = {
        "mname": name_text(values.mname.to_wire() or b""),
        "rname": name_text(values.rname.to_wire() or b""),
        "refresh": values.refresh,
        "retry": values.retry,
        "expire": values.expire,
        "ttl": soa.ttl_s,
        **ns_ttl,
        "minSerial": (values.serial + 1) % 2**32,
    }
    parameters = {"nameServers": name_servers, "soa": soa_parameters, "negativeTTL": values.minimum}
    return Apex(values.serial, parameters)


def _name_server_entry(wire: bytes, rrsets: Mapping[tuple[WireName, int], RRset]) -> dict[str, Any]:
    """Build a `nameServers` entry, including any in-zone addresses."""
    owner = WireName(wire.lower())
    packed = [each for rtype in (RecordType.A, RecordType.AAAA) for each in _rdatas(rrsets, owner, rtype)]
    addresses = {"addresses": [format_address(each) for each in packed]} if packed else {}
    return {"name": name_text(wire), **addresses}


def _rdatas(rrsets: Mapping[tuple[WireName, int], RRset], owner: WireName, rtype: RecordType) -> Sequence[bytes]:
    found = rrsets.get((owner, rtype.code))
    return () if found is None else found.rdatas


def head_from_parameters(parameters: Mapping[str, Any], domain: Fqdn) -> ZoneHeader:
    """Build a zone header from hosted ZoneClass parameters. Raises ApexError."""
    parsed = parse_parameters(parameters)
    if isinstance(parsed, tuple):
        raise ApexError("; ".join(str(each) for each in parsed))
    return build_header(parsed, domain)


def head_from_server_names(names: Sequence[str], domain: Fqdn) -> ZoneHeader:
    """Build a zone header with the given name servers and default SOA values. Raises ApexError."""
    return head_from_parameters({"nameServers": [{"name": name} for name in names]}, domain)


class ZoneImportError(ValueError):
    """A zone that cannot be represented as manifests."""


@dataclass(frozen=True, slots=True)
class ImportTarget:
    """The names and references to use in the manifests that an import generates.

    Attributes:
        namespace: The namespace of the manifests. With None, the manifests name no namespace.
        with_class: Whether to generate the ZoneClass too. Only the hosted provider supports that.
        name_servers: The name servers for the generated ZoneClass, instead of the name servers of the imported zone.
        adopted_id: The provider's ID of an existing zone to adopt.
        zone: The Zone that will receive the records, if it is known.
        records: The RecordSets that the Zone has.
        owner_id: The ID of this installation's ownership entries, if it is known.
        listing: The records that the Zone's provider has already, if they were read apart from the source.
    """

    zone_name: str
    namespace: str | None
    zone_class: NamespacedRef
    provider: ProviderRef
    with_class: bool = False
    name_servers: Sequence[Manifest] = ()
    adopted_id: str | None = None
    zone: StoredZone | None = None
    records: Sequence[Record] = ()
    owner_id: str | None = None
    listing: SourceZone | None = None


def build_zone_manifests(domain: Fqdn, apex: Apex, target: ImportTarget) -> Iterator[Manifest]:
    """Yield the ZoneClass, if requested, and the Zone. Raises ZoneImportError."""
    if target.with_class:
        yield _build_zone_class(domain, apex, target)
    spec = {
        "domainName": domain,
        "zoneClassRef": target.zone_class.dump(),
        "provider": target.provider.dump(),
    }
    yield {
        "apiVersion": API_VERSION,
        "kind": "Zone",
        "metadata": _metadata(target.zone_name, target.namespace),
        "spec": spec,
    }


def source_header(apex: Apex, domain: Fqdn) -> ZoneHeader:
    """Return the SOA and NS settings that a zone would get from a hosted ZoneClass with the parameters in `apex`.

    Raises ZoneImportError if the imported SOA and NS records do not make valid parameters.
    """
    try:
        return head_from_parameters(apex.parameters, domain)
    except ApexError as error:
        problem = f"cannot build a ZoneClass from the SOA and NS records of {domain}: {error}"
        raise ZoneImportError(f"{problem}; correct those records, or name an existing ZoneClass") from error


def _build_zone_class(domain: Fqdn, apex: Apex, target: ImportTarget) -> Manifest:
    if target.provider.name != PROVIDER_NAME:
        raise ZoneImportError(f"--with-zone-class requires the provider {PROVIDER_NAME}, got {target.provider.name}")
    source_header(apex, domain)
    spec = {
        "provider": target.provider.dump(),
        "controllerName": CONTROLLER_NAME,
        "parameters": apex.parameters,
        "deletionProtection": True,
    }
    metadata = _metadata(target.zone_class.name, target.zone_class.namespace or target.namespace)
    metadata["annotations"] = {DEDICATED_ANNOTATION: domain}
    return {"apiVersion": API_VERSION, "kind": "ZoneClass", "metadata": metadata, "spec": spec}


def build_record_set(
    owner: OwnerName,
    record_type: RecordType,
    fields: Mapping[str, Any],
    zone_name: str,
    namespace: str | None,
    provider: ProviderRef,
) -> Manifest:
    """Build a RecordSet with the spec `fields` that are not None."""
    spec = {
        "zoneRef": {"name": zone_name},
        "provider": provider.dump(),
        "type": record_type.value,
        "name": owner,
        **{key: value for key, value in fields.items() if value is not None},
    }
    name = record_set_object_name(zone_name, owner, record_type)
    return {"apiVersion": API_VERSION, "kind": "RecordSet", "metadata": _metadata(name, namespace), "spec": spec}


def _metadata(name: str, namespace: str | None) -> Manifest:
    return {"name": name} if namespace is None else {"name": name, "namespace": namespace}
