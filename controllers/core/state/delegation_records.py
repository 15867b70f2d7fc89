"""Build the NS, glue and DS RecordSets that a parent zone needs for a child Zone. This module does no I/O.

Suppose that shop.example.com is served by ns1.shop.example.com. The parent example.com needs `shop NS`. Because the
name server is inside the child, the parent also needs the server's addresses at `ns1.shop`, which are the glue.
"""

import hashlib
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from ipaddress import ip_address
from typing import Any, Final

import dns.exception

from controllers.api.delegation import read_glue
from controllers.api.derived import CHILD_DS, DELEGATION, DELEGATION_PREFIX
from controllers.api.group import ZONE_UNITS
from controllers.api.record_set import RecordSetSpec
from controllers.api.zone import DEFAULT_DELEGATION_TTL_S
from controllers.api.zone_tree import find_local_address
from controllers.api.zone_unit import items_of
from controllers.core.state.family import Child, Parent, current_data
from controllers.derived.records import DerivedRecord
from lib.kube.objects import ObjectKey
from lib.zonemodel import rdtype
from lib.zonemodel.hosted_zone import GROUP as HOSTED
from lib.zonemodel.name import Fqdn, owner_fqdn, relative_to
from lib.zonemodel.records import RecordType, decode_rrset
from lib.zonemodel.records.rdata import parse_rdata

MAX_DS_TTL_S: Final = 3600
_ADDRESS_TYPES: Final = {4: RecordType.A, 16: RecordType.AAAA}
"""The record type for an address of 4 or 16 octets."""

type Glue = dict[tuple[str, RecordType], set[bytes]]
"""Glue addresses in wire format. The key is the absolute name of a name server, and the type A or AAAA."""


class MissingGlueError(Exception):
    """A name server inside the child zone has no usable address, so the parent cannot get glue.

    The message has the fix.
    """


def derive(child: Child, parent: ObjectKey, spec: RecordSetSpec) -> DerivedRecord:
    """Describe the RecordSet that publishes `spec` in the Zone `parent`, on behalf of `child`.

    The RecordSet's name depends only on the parent and on the record's name and type. So if a new Zone replaces
    `child`, the existing RecordSet is updated and need not be deleted first.
    """
    unit, is_ds = child.units[0], spec.type is RecordType.DS
    digest = hashlib.sha256(f"{parent} {spec.name}".encode()).hexdigest()[:16]
    owner = {
        "apiVersion": ZONE_UNITS.api_version,
        "kind": ZONE_UNITS.kind,
        "name": unit.meta.name,
        "uid": unit.meta.uid,
        "controller": True,
    }
    name = f"{DELEGATION_PREFIX}{spec.type.lower()}-{digest}"
    return DerivedRecord(
        CHILD_DS if is_ds else DELEGATION, parent, name, spec, child.key.namespace, child.key.name, owner
    )


def delegation_ttl_s(child: Child) -> int:
    delegation = child.zone.spec.delegation
    return (delegation.ttl if delegation is not None else None) or DEFAULT_DELEGATION_TTL_S


def build_referral(child: Child, parent: Parent) -> list[RecordSetSpec]:
    """Return the specs of the NS and glue RecordSets that delegate from `parent` to `child`.

    Raises MissingGlueError.
    """
    ttl_s, origin = delegation_ttl_s(child), parent.unit.spec.zone.domain_name
    specs = [
        _build_spec(parent, parent.name, RecordType.NS, ttl_s, {"ns": {"nameServers": sorted(child.name_servers)}})
    ]
    is_new = parent.generated_ns is None and not child.servers.are_shared_with(parent.servers)
    is_public = parent.servers.is_public if is_new else parent.servers.is_certainly_public
    for (server, kind), addresses in sorted(_find_glue(child).items()):
        if is_public and (local := find_local_address(sorted(addresses))):
            if_on_lan = f" If Zone {parent.key} is on a private network, set its spec.reachableFrom to PrivateNetwork."
            raise MissingGlueError(
                f"Zone {parent.key} is public, so it does not get the address {local} of the name server {server}. "
                "Give that server an address that resolvers can reach, or turn delegation off."
                + (if_on_lan if parent.servers.is_inferred else "")
            )
        specs.append(_build_spec(parent, server.removesuffix(f".{origin}"), kind, ttl_s, decode_rrset(kind, addresses)))
    return specs


def build_ds(parent: Parent, records: Iterable[str], ns_ttl_s: int | None) -> RecordSetSpec | None:
    """Return the spec of the parent's DS RecordSet, or None if one of the DS `records` is malformed."""
    try:
        body = decode_rrset(RecordType.DS, [parse_rdata(rdtype.DS, each) for each in records])
    except ValueError, dns.exception.DNSException:
        return None
    return _build_spec(parent, parent.name, RecordType.DS, min(ns_ttl_s or MAX_DS_TTL_S, MAX_DS_TTL_S), body)


def _build_spec(parent: Parent, name: str, kind: RecordType, ttl_s: int, body: Mapping[str, Any]) -> RecordSetSpec:
    provider = (parent.zone or parent.unit).spec.provider
    fields = {"zoneRef": parent.key._asdict(), "provider": provider.dump(), "name": name, "type": kind, "ttl": ttl_s}
    return RecordSetSpec.model_validate({**fields, **body})


def _find_glue(child: Child) -> Glue:
    """Return the addresses of the child's name servers whose names are inside the child zone.

    Only these name servers need glue. Raises MissingGlueError if one of them has no known address.
    """
    domain = Fqdn(child.zone.spec.domain_name)
    names = {name for each in child.name_servers if (name := relative_to(Fqdn(each), domain)) is not None}
    if not names:
        return {}
    servers = {str(name): owner_fqdn(name, domain) for name in names}
    glue: Glue = {}
    for server, address in _provider_addresses(child):
        if server in servers.values():
            glue.setdefault((server, _ADDRESS_TYPES[len(address)]), set()).add(address)
    # If the child zone has an A or AAAA RecordSet for a name server, the child serves that RecordSet instead of the
    # addresses from the provider or ZoneClass. The glue must have the same addresses.
    for item in items_of(child.units):
        body = item.a or item.aaaa
        if item.name in servers and body is not None and not item.deletion_requested:
            glue[servers[item.name], item.type] = {ip_address(each).packed for each in body.addresses}
    if missing := set(servers.values()).difference(server for server, _ in glue):
        raise MissingGlueError(
            f"The name server {min(missing)} is inside the zone, but has no known address. "
            "Add its A or AAAA record to this zone, or import it."
        )
    return glue


def _provider_addresses(child: Child) -> Iterator[tuple[str, bytes]]:
    """Yield the name and the packed address of the child's name servers.

    For a hosted primary zone, the addresses come from the ZoneClass. For any other zone, the addresses come from the
    data that the provider has written to the ZoneUnit's status.
    """
    is_hosted_primary = child.units[0].spec.provider.name == HOSTED and child.zone.spec.secondary is None
    # The provider's data and the ZoneClass parameters are not validated here. If they are malformed, yield nothing.
    with suppress(ValueError, LookupError, TypeError, AttributeError):
        pairs = read_glue(current_data(child.units[0]))
        if is_hosted_primary and child.zone_class is not None:
            servers = (child.zone_class.spec.parameters or {})["nameServers"]
            pairs = [(each["name"], address) for each in servers for address in each.get("addresses", ())]
        yield from [(name, ip_address(address).packed) for name, address in pairs]
