"""Read only the objects that are needed to predict a change to some RecordSets, instead of the whole cluster.

Suppose that a user changes `www A` in example.com. The prediction needs that Zone, and the Zones at, above and below
its domain. If a reverse Zone generates PTR records for the addresses, it also needs those PTR records, and the Zones
with other names for the same addresses.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import Final

from controllers.api.group import NAMESPACES, PROVIDERS, RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from controllers.api.record_withdrawal import RECORD_WITHDRAWAL_WAIVERS, RECORD_WITHDRAWALS
from kube.objects import Manifest, ObjectKey, ResourceRef
from operations.diagnose.references import Neighborhood
from operations.read.manifests import domain_of, in_list_order, zone_ref_key
from operations.read.moves import classes_in_use
from operations.read.objects import StoredZone, parse_object
from operations.read.reader import Reader
from operations.read.selection import (
    in_zones,
    named,
    of_types,
    units_of,
    with_addresses,
    with_automatic_pointers,
    with_records_at,
)
from operations.read.store import ObjectStatus, StoredRecordSet, summarize_status
from zonemodel.field import Field
from zonemodel.name import with_ancestors
from zonemodel.reverse import reverse_owner

Address = IPv4Address | IPv6Address
Listed = dict[ResourceRef, list[Manifest]]
_CUT_TYPES: Final = ("NS", "DNAME")


async def read_scope(reader: Reader, changed: Sequence[Manifest], *, with_audit: bool = False) -> Listed:
    """List the objects needed to predict composition and derived records when the RecordSets `changed` are written.

    `changed` can also have RecordSets that are deleted. Each RecordSet must have a namespace, and `zoneRef`, `name` and
    `type` in its spec.

    The result also has Zones that the change does not touch, and objects related to those Zones can be missing. That
    does no harm, because a plan shows only what differs before and after the change.

    Raises KubeError, including Forbidden for a user who cannot list all namespaces.
    """
    near = Neighborhood(reader)
    homes = {ObjectKey(*zone_ref_key(each)) for each in changed}
    await near.add_zones(homes)
    domains = set(map(domain_of, near.zones.values()))
    await near.add_domains(with_ancestors(domains))
    await near.add_children(domains)
    stored = await _add_stored_versions(near, changed)
    if with_audit:
        await near.add_change(stored, changed)
    excerpts = await _add_reverse_zones(near, homes, changed)

    # RecordSets and ZoneUnits can refer to a Zone that does not exist, so list them even if the Zone was not found.
    waiting = await reader.list_objects(RECORD_SETS, where=in_zones(homes - near.zones.keys()))
    keys = {*near.zones, *homes}
    zones, record_sets = list(near.zones.values()), [*near.record_sets.values(), *stored, *waiting]
    units = await reader.list_objects(ZONE_UNITS, where=units_of(keys))
    units = [each for each in units if ObjectKey(**each["spec"]["zone"]["ref"]) in keys]
    for excerpt in (each for each in excerpts if each.zone.key not in keys):
        zones.append(excerpt.zone.manifest)
        record_sets += excerpt.record_sets
        units += excerpt.units
    listed = {
        NAMESPACES: await reader.list_objects(NAMESPACES),
        PROVIDERS: await reader.list_objects(PROVIDERS),
        ZONE_CLASSES: await reader.list_objects(ZONE_CLASSES, where=named(_class_names(zones))),
        ZONES: zones,
        RECORD_SETS: record_sets,
        RECORD_WITHDRAWALS: await reader.list_objects(RECORD_WITHDRAWALS, where=in_zones(keys)),
        RECORD_WITHDRAWAL_WAIVERS: await reader.list_objects(RECORD_WITHDRAWAL_WAIVERS),
        ZONE_UNITS: units,
    }
    return {ref: in_list_order(objects) for ref, objects in listed.items()}


async def _add_stored_versions(near: Neighborhood, changed: Sequence[Manifest]) -> list[Manifest]:
    """Return the stored versions of the `changed` RecordSets, and add their Zones to `near`.

    A manifest can reuse the name of a RecordSet in a different Zone by mistake, so the search is not limited to the
    Zones that are already loaded.
    """
    keys = set(map(ObjectKey.parse, changed))
    stored = [near.record_sets[key] for key in sorted(keys & near.record_sets.keys())]
    unknown = keys - near.record_sets.keys()
    for namespace in sorted({key.namespace for key in unknown}):
        names = named(key.name for key in unknown if key.namespace == namespace)
        stored += await near.reader.list_objects(RECORD_SETS, namespace, names)
    await near.add_zones_of(stored)
    return stored


def _parse_zones(manifests: Iterable[Manifest]) -> list[StoredZone]:
    parsed = (parse_object(StoredZone.parse, each) for each in manifests)
    return [each for each in parsed if isinstance(each, StoredZone)]


def _class_names(zones: Iterable[Manifest]) -> Iterator[str]:
    for zone in _parse_zones(zones):
        yield from (place.zone_class_ref.name for place in zone.spec.places)
        yield from (key.name for key in classes_in_use(zone))


@dataclass(frozen=True, slots=True)
class _Excerpt:
    """The RecordSets and ZoneUnit items of a reverse Zone at only some names.

    A reverse Zone can have a PTR record for every address in all forward zones, so reading all of it would be slow.
    """

    zone: StoredZone
    record_sets: Sequence[Manifest]
    units: Sequence[Manifest]


async def _add_reverse_zones(near: Neighborhood, homes: set[ObjectKey], changed: Sequence[Manifest]) -> list[_Excerpt]:
    """Load what is needed to predict the automatic PTR records for the addresses that `changed` affects.

    Add to `near` the forward Zones that have names for these addresses, and return the matching excerpts of the reverse
    Zones. If excerpts are not enough, for example because a reverse Zone itself is edited, add all Zones to `near`.
    `homes` are the Zones of the changed RecordSets.
    """
    reader = near.reader
    followers = await _list_reverse_zones(reader, {each.namespace for each in homes})
    if not followers:
        return []
    addresses = set(_parse_addresses(await _find_addresses(near, homes, changed)))
    addresses = {each for each in addresses if any(reverse_owner(each, zone.domain) for zone in followers)}
    covering = [zone for zone in followers if any(reverse_owner(each, zone.domain) for each in addresses)]
    is_edited = any(each.key in homes for each in followers)
    if is_edited or await _has_name_server_at(reader, addresses):
        await near.add_everything()
        return []
    return await _add_pointers(near, covering, addresses) if covering else []


async def _add_pointers(near: Neighborhood, covering: Sequence[StoredZone], addresses: set[Address]) -> list[_Excerpt]:
    reader = near.reader
    excerpts = [await _read_excerpt(reader, zone, addresses) for zone in covering]
    sources = filter(None, (StoredRecordSet(pointer).source_zone for each in excerpts for pointer in each.record_sets))
    await near.add_zones(sources)
    await near.add_zones_of(await _list_users(reader, addresses))
    if _depends_on_other_addresses(covering, near):
        await near.add_everything()
    return excerpts


async def _list_users(reader: Reader, addresses: set[Address]) -> list[Manifest]:
    """Return the A and AAAA RecordSets, in any zone, that contain one of the addresses."""
    types = {"A" if each.version == 4 else "AAAA" for each in addresses}
    listed = await reader.list_objects(RECORD_SETS, where=with_addresses(addresses, among=of_types(types)))
    return [each for each in listed if not addresses.isdisjoint(_parse_addresses(_addresses_in(each)))]


async def _list_reverse_zones(reader: Reader, namespaces: Collection[str]) -> list[StoredZone]:
    listed = await reader.list_objects(ZONES, where=with_automatic_pointers())
    zones = _parse_zones(each for each in listed if each["spec"].get("reverse") is not None)
    return [each for each in zones if each.meta.namespace in namespaces]


def _depends_on_other_addresses(reverse: Sequence[StoredZone], near: Neighborhood) -> bool:
    """Return whether predicting the PTR records for some addresses needs the PTR records of all other addresses too.

    That is so if a grant of a reverse Zone sets `maxRecordSets`, because the limit counts all PTR records of a tenant.
    It is also so after a zone move, when any existing PTR record can keep its forward zone selected for the reverse
    Zone.
    """
    has_limit = any(grant.max_record_sets is not None for each in reverse for grant in each.spec.allowed_record_sets)
    manifests = [*near.zones.values(), *(each.manifest for each in reverse)]
    return has_limit or any(each["spec"].get("moves") for each in manifests)


async def _find_addresses(near: Neighborhood, homes: set[ObjectKey], changed: Sequence[Manifest]) -> list[str]:
    """Return the IP addresses that the Zones `homes` may start or stop publishing when `changed` is written."""
    names = {each.name for each in near.read_entries(changed)}
    has_cut = any(each["spec"]["type"] in _CUT_TYPES for each in changed)
    found = [address for each in changed for address in _addresses_in(each)]
    for entry in near.read_entries(each for each in near.record_sets.values() if zone_ref_key(each) in homes):
        # The change can also affect the addresses of other RecordSets. For example, a deletion can end a conflict, so
        # that a rejected RecordSet is accepted.
        if has_cut or entry.name in names or summarize_status(entry.manifest) != ObjectStatus.LIVE:
            found += _addresses_in(entry.manifest)
    classes = named(_class_names(near.zones[key] for key in homes & near.zones.keys()))
    for server in _name_servers(await near.reader.list_objects(ZONE_CLASSES, where=classes)):
        if has_cut or server.child("name").text in names:
            found += _texts(server.child("addresses"))
    return found


async def _has_name_server_at(reader: Reader, addresses: set[Address]) -> bool:
    """Return whether a ZoneClass gives one of the addresses to a name server.

    Any Zone of that ZoneClass can then publish the address without a RecordSet, so a search of RecordSets would miss
    it.
    """
    if not addresses:
        return False
    servers = _name_servers(await reader.list_objects(ZONE_CLASSES, where=with_addresses(addresses)))
    return any(not addresses.isdisjoint(_parse_addresses(_texts(each.child("addresses")))) for each in servers)


async def _read_excerpt(reader: Reader, zone: StoredZone, addresses: Iterable[Address]) -> _Excerpt:
    names = {name for each in addresses if (name := reverse_owner(each, zone.domain))}
    listed = await reader.list_objects(RECORD_SETS, where=with_records_at(names, among=in_zones([zone.key])))
    record_sets = [each for each in listed if zone_ref_key(each) == zone.key and each["spec"].get("name") in names]

    with_names_or_cuts = with_records_at(names, or_types=_CUT_TYPES, among=units_of([zone.key]))
    parts = await reader.list_objects(ZONE_UNITS, zone.key.namespace, with_names_or_cuts)
    items = [item for part in parts for item in part["spec"].get("recordSets", ())]
    content = {
        "parts": [],
        "recordSets": [each for each in items if each["name"] in names or each["type"] in _CUT_TYPES],
    }
    main = await reader.list_objects(ZONE_UNITS, zone.key.namespace, named([zone.place_key.name]))
    return _Excerpt(zone, record_sets, [each | {"spec": each["spec"] | content} for each in main])


def _name_servers(classes: Iterable[Manifest]) -> list[Field]:
    return [server for each in classes for server in Field("", each).at("spec.parameters.nameServers").items()]


def _addresses_in(record_set: Manifest) -> list[str]:
    spec = Field("", record_set["spec"])
    return [*_texts(spec.at("a.addresses")), *_texts(spec.at("aaaa.addresses"))]


def _texts(values: Field) -> list[str]:
    return [each.text for each in values.items() if each.text]


def _parse_addresses(texts: Iterable[str]) -> Iterator[Address]:
    for text in texts:
        with suppress(ValueError):  # Skip malformed addresses. A Provider can turn off their validation.
            yield ip_address(text)
