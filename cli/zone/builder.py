"""Names for imported objects: readable, the same at each import, and never the same for two records.

Owns names only. A name that cannot be told from another one's by reading gets a digest of what it stands for.

Options that name objects of the API; what cannot be one is a typer.BadParameter that tells option, finding and what is allowed.

The apex of a zone, SOA and NS, in its two homes: records of a master file, parameters of a hosted ZoneClass.

Owns the way between them. Never says what a RecordSet holds.

The manifests that an import makes: ZoneClass, Zone and RecordSets, with the fields in the order in which people read them.

Owns shape and references. Never judges what they hold.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from ipaddress import ip_address
from typing import Any, Final, cast

import dns.rdata
import dns.rdataclass
import dns.rdatatype
import dns.rdtypes.ANY.SOA
import typer

from controllers.api.group import API_VERSION
from controllers.api.meta import NamespacedRef, ProviderRef
from controllers.core.providercontract.field import EXPECTED_OBJECT_NAME, is_subdomain
from controllers.providers.hosted.config import CONTROLLER_NAME, PROVIDER_NAME
from controllers.providers.hosted.parameters import ZoneHeader, build_header, parse_parameters
from zonemodel.name import APEX, MAX_LABEL_OCTETS, Fqdn, OwnerName, WireName
from zonemodel.records import RecordType
from zonemodel.records.model import name_text
from zonemodel.rrset import RRset, ZoneData

MAX_OBJECT_NAME: Final = 253
MAX_ZONE_NAME: Final = 180
"""Leaves room for the names that are made from a zone's: those of its records, its ledger's parts and its pages."""

_DIGEST_DIGITS: Final = 8
_ZONE_UNIT_PART_SUFFIX: Final = re.compile(r"\.part-[0-9]+\Z")
_APEX_LABEL: Final = "apex"
_WILDCARD_LABEL: Final = "wildcard"


def zone_object_name(domain: Fqdn) -> str:
    """Return the object name for a zone: its domain name, shortened with a digest where that is no name for a Zone."""
    if len(domain) <= MAX_ZONE_NAME and not _ZONE_UNIT_PART_SUFFIX.search(domain):
        return domain
    return f"{_truncate(domain, MAX_ZONE_NAME - _DIGEST_DIGITS - 1)}-{_digest(domain)}"


def record_set_object_name(zone_name: str, owner: OwnerName, record_type: RecordType) -> str:
    """Return the object name for a record set of the Zone object `zone_name`: `www-a.example.com`, `apex-mx.example.com`.

    The label that ends in the type divides owner and zone. A digest is added when another label ends alike, and when the
    owner had to be rewritten to be an object name.
    """
    readable = _readable_name(owner)
    kind = record_type.field
    name = f"{readable}-{kind}.{zone_name}"
    if _is_reversible(owner, readable) and _is_unambiguous(name) and _fits(name):
        return name
    remaining = MAX_OBJECT_NAME - len(f"-{kind}-.{zone_name}") - _DIGEST_DIGITS
    return f"{_truncate(readable, remaining)}-{kind}-{_digest(zone_name, owner, kind)}.{zone_name}"


def _readable_name(owner: OwnerName) -> str:
    if owner == APEX:
        return _APEX_LABEL
    labels = owner.split(".")
    if labels[0] == "*":
        labels[0] = _WILDCARD_LABEL
    return ".".join(label.removeprefix("_") for label in labels)


def _is_reversible(owner: OwnerName, readable: str) -> bool:
    """Say whether the owner can be told from the readable form, the words for the apex and for a wildcard included."""
    if owner == APEX:
        return True
    if owner.startswith("*"):
        return owner[1:] == readable.removeprefix(_WILDCARD_LABEL)
    return owner == readable and owner != _APEX_LABEL and owner.split(".")[0] != _WILDCARD_LABEL


def _is_unambiguous(name: str) -> bool:
    endings = tuple(f"-{record_type.field}" for record_type in RecordType)
    return sum(label.endswith(endings) for label in name.split(".")) == 1


def _fits(name: str) -> bool:
    return len(name) <= MAX_OBJECT_NAME and all(len(label) <= MAX_LABEL_OCTETS for label in name.split("."))


def _truncate(text: str, limit: int) -> str:
    """Return the beginning of a name whose last label stays short enough for what is added to it."""
    labels = text[:limit].rstrip(".").split(".")
    labels[-1] = labels[-1][: MAX_LABEL_OCTETS - _DIGEST_DIGITS - len("-cname-")]
    return ".".join(labels).rstrip(".-")


def _digest(*parts: str) -> str:
    return hashlib.sha256("\n".join(parts).encode()).hexdigest()[:_DIGEST_DIGITS]


def parse_object_name(text: str, option: str) -> str:
    """Return the value of `option` when it can be the name of an object."""
    if not is_subdomain(text):
        raise typer.BadParameter(f"found {text!r}, allowed is {EXPECTED_OBJECT_NAME}", param_hint=option)
    return text


def parse_provider_ref(text: str, example: str) -> ProviderRef:
    """Return the Provider and version that `--provider` names; `example` shows the form, NAME/VERSION."""
    name, _, version = text.partition("/")
    if not is_subdomain(name) or not is_subdomain(version):
        message = f"found {text!r}, allowed is the name of a Provider and a version, such as {example}"
        raise typer.BadParameter(message, param_hint="--provider")
    return ProviderRef(name=name, version=version)


_SOA: Final = 6


class ApexError(ValueError):
    """Values that make no SOA or NS set; the message says which."""


@dataclass(frozen=True, slots=True)
class Apex:
    """What a master file says at its apex that belongs to no RecordSet."""

    serial: int
    parameters: Mapping[str, Any]


def read_apex(zone: ZoneData) -> Apex:
    """Return the SOA and NS sets of a zone's apex as parameters of a hosted ZoneClass, the serial apart."""
    rrsets = {(rrset.owner, rrset.rdtype): rrset for rrset in zone.rrsets}
    soa = rrsets[zone.origin, _SOA]
    values = cast(
        dns.rdtypes.ANY.SOA.SOA,
        dns.rdata.from_wire(dns.rdataclass.IN, dns.rdatatype.SOA, soa.rdatas[0], 0, len(soa.rdatas[0])),
    )
    servers = rrsets.get((zone.origin, RecordType.NS.code))
    soa_parameters = {
        "mname": name_text(values.mname.to_wire() or b""),
        "rname": name_text(values.rname.to_wire() or b""),
        "refresh": values.refresh,
        "retry": values.retry,
        "expire": values.expire,
        "ttl": soa.ttl_s,
    }
    found = () if servers is None else sorted(servers.rdatas)
    parameters = {
        "nameServers": [_name_server_entry(wire, rrsets) for wire in found],
        "soa": soa_parameters,
        "negativeTTL": values.minimum,
    }
    return Apex(values.serial, parameters)


def _name_server_entry(wire: bytes, rrsets: Mapping[tuple[WireName, int], RRset]) -> dict[str, Any]:
    """Return a name server, with its addresses when the zone has them."""
    owner = WireName(wire.lower())
    packed = [each for rtype in (RecordType.A, RecordType.AAAA) for each in _rdatas(rrsets, owner, rtype)]
    addresses = {"addresses": [str(ip_address(each)) for each in packed]} if packed else {}
    return {"name": name_text(wire), **addresses}


def _rdatas(rrsets: Mapping[tuple[WireName, int], RRset], owner: WireName, rtype: RecordType) -> Sequence[bytes]:
    found = rrsets.get((owner, rtype.code))
    return () if found is None else found.rdatas


def head_from_parameters(parameters: Mapping[str, Any], domain: Fqdn) -> ZoneHeader:
    """Return what a hosted ZoneClass makes the head of a zone; raises ApexError with every fault of the parameters."""
    parsed = parse_parameters(parameters)
    if isinstance(parsed, tuple):
        raise ApexError("; ".join(str(each) for each in parsed))
    return build_header(parsed, domain)


def head_from_server_names(names: Sequence[str], domain: Fqdn) -> ZoneHeader:
    """Return the head that a class with these servers and nothing else would make; raises ApexError."""
    return head_from_parameters({"nameServers": [{"name": name} for name in names]}, domain)


Manifest = dict[str, Any]


class ZoneImportError(ValueError):
    """A zone that no Zone object can stand for; the message says why."""


@dataclass(frozen=True, slots=True)
class ImportTarget:
    """What the manifests are called and refer to.

    `zone_name` is the Zone's object name; an absent namespace is left to whoever applies. `with_class` asks for the ZoneClass
    too, which only the hosted provider's parameters can be made for.
    """

    zone_name: str
    namespace: str | None
    zone_class: NamespacedRef
    provider: ProviderRef
    with_class: bool = False


@dataclass(frozen=True, slots=True)
class ImportedRecordSet:
    """A record set of a file that has a body; `rejoined` as in `Body`."""

    owner: OwnerName
    type: RecordType
    ttl_s: int
    fields: Mapping[str, Any]
    record_count: int
    resplit: bool


def build_zone_manifests(domain: Fqdn, apex: Apex, target: ImportTarget) -> Iterator[Manifest]:
    """Yield the ZoneClass when it is asked for, and the Zone; raises ImportRefusedError when no such class can be made."""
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


def _build_zone_class(domain: Fqdn, apex: Apex, target: ImportTarget) -> Manifest:
    if target.provider.name != PROVIDER_NAME:
        raise ZoneImportError(
            f"a ZoneClass can be made for the provider {PROVIDER_NAME}, not for {target.provider.name}"
        )
    try:
        head_from_parameters(apex.parameters, domain)
    except ApexError as error:
        raise ZoneImportError(f"SOA and NS of {domain} make no ZoneClass: {error}") from error
    spec = {
        "provider": target.provider.dump(),
        "controllerName": CONTROLLER_NAME,
        "parameters": apex.parameters,
    }
    metadata = _metadata(target.zone_class.name, target.zone_class.namespace or target.namespace)
    return {"apiVersion": API_VERSION, "kind": "ZoneClass", "metadata": metadata, "spec": spec}


def build_record_set(record_set: ImportedRecordSet, target: ImportTarget) -> Manifest:
    """Return the RecordSet for what it is to hold."""
    spec = {
        "zoneRef": {"name": target.zone_name},
        "provider": target.provider.dump(),
        "type": record_set.type.value,
        "name": record_set.owner,
        "ttl": record_set.ttl_s,
        record_set.type.field: record_set.fields,
    }
    name = record_set_object_name(target.zone_name, record_set.owner, record_set.type)
    return {"apiVersion": API_VERSION, "kind": "RecordSet", "metadata": _metadata(name, target.namespace), "spec": spec}


def _metadata(name: str, namespace: str | None) -> Manifest:
    return {"name": name} if namespace is None else {"name": name, "namespace": namespace}
