"""Read only the objects that are needed to predict a change, instead of the whole cluster.

Suppose that a user changes `www A` in example.com. The prediction needs that Zone, and the Zones at, above and below
its domain. If a reverse Zone generates PTR records for the addresses, it also needs those PTR records, and the Zones
with other names for the same addresses.
"""

import json
from collections.abc import Awaitable, Callable, Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import Final, override

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import NAMESPACES, PROVIDERS, RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from controllers.api.record_withdrawal import RECORD_WITHDRAWAL_WAIVERS, RECORD_WITHDRAWALS
from dns_api.operations.change.records import Change
from dns_api.operations.change.surroundings import read_surroundings
from dns_api.operations.diagnose.references import Neighborhood
from dns_api.operations.read.manifests import domain_of, in_list_order, zone_ref_key
from dns_api.operations.read.moves import classes_in_use
from dns_api.operations.read.objects import StoredZone, parse_object
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import (
    EVERYTHING,
    Selection,
    in_zones,
    mentioning,
    named,
    of_types,
    units_of,
    with_addresses,
    with_automatic_pointers,
    with_records_at,
)
from dns_api.operations.read.store import ObjectStatus, StoredRecordSet, summarize_status
from lib.base.field import Field
from lib.kube.errors import Forbidden, ResourceNotServed
from lib.kube.objects import Manifest, ObjectKey, ResourceRef
from lib.zonemodel.name import with_ancestors
from lib.zonemodel.reverse import reverse_owner

type Address = IPv4Address | IPv6Address
type Listed = dict[ResourceRef, list[Manifest]]
_CUT_TYPES: Final = ("NS", "DNAME")


async def read_edit_scope(reader: Reader, changes: Sequence[Change]) -> Listed:
    """Like `read_scope`, but with only the changed names of the zone if nothing else can matter."""
    around = await read_surroundings(reader, changes)
    is_by_owner = around is not None and all(each.record.key.namespace == around.zone.namespace for each in changes)
    if around is not None and is_by_owner and (zone := await _read_lone_zone(reader, around.zone)):
        excerpt = _Excerpt(zone, around.record_sets, await _read_items(reader, zone, around.names))
        listed = await _list_scope(Neighborhood(reader), set(), (), [excerpt])
        # A change guard compares the change with the size of the zone.
        has_guard = any("changeGuard" in each["spec"] for each in listed[ZONE_CLASSES])
        if excerpt.units and not has_guard and not any(each["spec"].get("withdrawals") for each in excerpt.units):
            return listed
    return await read_scope(reader, [record.manifest for each in changes for record in (each.old, each.new) if record])


async def read_visible_scope(reader: Reader, changes: Sequence[Change]) -> Listed:
    """Like `read_scope`, but without the objects that the user may not list."""
    return await read_scope(_VisibleReader(reader), [each.record.manifest for each in changes])


async def _read_lone_zone(reader: Reader, key: ObjectKey) -> StoredZone | None:
    """Return a Zone, unless it has moved, or a parent, child, view or reverse Zone can exchange records with it."""
    namesakes = _parse_zones(await reader.list_objects(ZONES, where=named([key.name])))
    zone = next((each for each in namesakes if each.key == key), None)
    if zone is None or zone.spec.moves or await _list_reverse_zones(reader, [key.namespace]):
        return None
    related = [*await reader.list_zones_above([zone.domain]), *await reader.list_zones_below([zone.domain])]
    return zone if all(each.key == key for each in related) else None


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
    excerpts = await _add_reverse_zones(near, homes, partial(_find_addresses, near, homes, changed))
    return await _list_scope(near, homes, stored, excerpts)


@dataclass(frozen=True, slots=True)
class ZoneScope:
    """The objects that are related to a change of some Zones or ZoneClasses.

    Attributes:
        written: The Zones and ZoneClasses as they will be stored.
        endpoints: The EndpointRecordSets that may have hostnames in the changed Zones.
        is_partial: Whether objects can be missing, because the user may not list them.
    """

    objects: Listed
    written: Sequence[Manifest]
    endpoints: Sequence[Manifest]
    is_partial: bool

    @property
    def written_zones(self) -> list[StoredZone]:
        return _parse_zones(each for each in self.written if each["kind"] == ZONES.kind)

    @property
    def can_affect_sources(self) -> bool:
        """Whether a source has a hostname in the Zones. With a Zone's default targets, any source can get one."""
        defaults = (each.spec.sources.defaults for each in self.written_zones if each.spec.sources is not None)
        return bool(self.endpoints) or any(each is not None and each.targets for each in defaults)

    @property
    def has_consequences(self) -> bool:
        """Whether anything can happen that the proposal does not show. That is not so for a lone, healthy zone."""
        zones = [*_parse_zones(self.objects[ZONES]), *self.written_zones]
        has_relatives = len({each.key for each in zones}) > 1
        has_waiting_records = any(summarize_status(each) != ObjectStatus.LIVE for each in self.objects[RECORD_SETS])
        return has_relatives or has_waiting_records or any(each.spec.moves for each in zones) or self.can_affect_sources


async def read_zone_scope(
    reader: Reader, zones: Sequence[StoredZone], written: Sequence[Manifest], record_sets: Sequence[Manifest] = ()
) -> ZoneScope:
    """List what is needed to predict a change to `zones`, as far as the user may. Raises KubeError.

    `written` has the new versions of the Zones and ZoneClasses, and `record_sets` the RecordSets that change with them.
    """
    visible = _VisibleReader(reader)
    near, homes, domains = Neighborhood(visible), {each.key for each in zones}, {each.domain for each in zones}
    await near.add_domains(with_ancestors(domains))
    await near.add_children(domains)
    endpoints: list[Manifest] = []
    with suppress(ResourceNotServed):
        endpoints = await visible.list_objects(ENDPOINT_RECORD_SETS, where=mentioning(domains))
    # Kubernetes ignores the search.
    endpoints = [each for each in endpoints if _mentions(each, domains)]
    new_zones = [each for each in written if each["kind"] == ZONES.kind]
    class_names = set(_class_names(new_zones))

    async def find_addresses() -> list[str]:
        """Any address in the related Zones can come or go, because views copy and child zones hide records."""
        stored = await visible.list_objects(
            ZONE_CLASSES, where=named({*class_names, *_class_names(near.zones.values())})
        )
        found = [text for each in (*near.record_sets.values(), *record_sets) for text in _addresses_in(each)]
        found += (text for each in _name_servers([*stored, *written]) for text in _texts(each.child("addresses")))
        targets = (target for each in endpoints for target in Field("", each).at("spec.targets").items())
        return found + [each.child("value").text or "" for each in targets]

    if any(each["spec"].get("reverse") is not None for each in new_zones):
        await near.add_everything()  # Every forward zone is related to a reverse Zone.
    excerpts = await _add_reverse_zones(near, homes, find_addresses)
    objects = await _list_scope(near, homes, (), excerpts, class_names)
    return ZoneScope(objects, written, endpoints, visible.is_partial)


def _mentions(endpoint: Manifest, domains: Collection[str]) -> bool:
    text = json.dumps(endpoint).lower()
    return any(each in text for each in domains)


class _VisibleReader(Reader):
    """A reader that lists only the user's own namespaces, or nothing, where `reader` is denied a complete list."""

    def __init__(self, reader: Reader) -> None:
        super().__init__(reader.client, reader.namespace)
        self._reader = reader
        self.is_partial = False

    @override
    async def list_objects(
        self, ref: ResourceRef, namespace: str = "", where: Selection = EVERYTHING
    ) -> list[Manifest]:
        with suppress(Forbidden):
            return await self._reader.list_objects(ref, namespace, where)
        # The other kinds, such as withdrawals, give no zone further records.
        self.is_partial |= ref in (ZONES, ZONE_CLASSES, RECORD_SETS, ZONE_UNITS, ENDPOINT_RECORD_SETS)
        with suppress(Forbidden):
            if not ref.namespaced:
                return (await self.client.list(ref, allow_filtered=True)).items
            if not namespace:
                return await self._reader.list_visible(ref, where=where)
        return []


async def _list_scope(
    near: Neighborhood,
    homes: set[ObjectKey],
    stored: Sequence[Manifest],
    excerpts: Sequence[_Excerpt],
    class_names: Iterable[str] = (),
) -> Listed:
    """Return the Zones and RecordSets that have been found, with the other objects that their composition reads."""
    reader = near.reader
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
        ZONE_CLASSES: await reader.list_objects(ZONE_CLASSES, where=named({*class_names, *_class_names(zones)})),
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
    """The RecordSets and ZoneUnit items of a Zone at only some names.

    For example, a reverse Zone can have a PTR record for every address in all forward zones, so reading all of it would be slow.
    """

    zone: StoredZone
    record_sets: Sequence[Manifest]
    units: Sequence[Manifest]


async def _add_reverse_zones(
    near: Neighborhood, homes: set[ObjectKey], find_addresses: Callable[[], Awaitable[list[str]]]
) -> list[_Excerpt]:
    """Load what is needed to predict the automatic PTR records for the addresses that a change affects.

    Add to `near` the forward Zones that have names for these addresses, and return the matching excerpts of the reverse
    Zones. If excerpts are not enough, for example because a reverse Zone itself is edited, add all Zones to `near`.
    `homes` are the changed Zones. `find_addresses` is called only if there is a reverse Zone.
    """
    reader = near.reader
    followers = await _list_reverse_zones(reader, {each.namespace for each in homes})
    if not followers:
        return []
    addresses = set(_parse_addresses(await find_addresses()))
    addresses = {each for each in addresses if any(reverse_owner(each, zone.domain) for zone in followers)}
    covering = [zone for zone in followers if any(reverse_owner(each, zone.domain) for each in addresses)]
    if any(each.key in homes for each in followers):
        await near.add_everything()
        return []
    return await _add_pointers(near, covering, addresses) if covering else []


async def _add_pointers(near: Neighborhood, covering: Sequence[StoredZone], addresses: set[Address]) -> list[_Excerpt]:
    reader = near.reader
    excerpts = [await _read_excerpt(reader, zone, addresses) for zone in covering]
    sources = filter(None, (StoredRecordSet(pointer).source_zone for each in excerpts for pointer in each.record_sets))
    await near.add_zones(sources)
    await near.add_zones_of(await _list_users(reader, addresses))
    await near.add_domains(with_ancestors(await _list_name_servers_at(reader, addresses)))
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


async def _list_name_servers_at(reader: Reader, addresses: set[Address]) -> list[str]:
    """Return the names of the name servers to which a ZoneClass gives one of the addresses.

    A Zone that contains such a name can publish the address without a RecordSet, so a search of RecordSets would miss
    that Zone.
    """
    servers = _name_servers(await reader.list_objects(ZONE_CLASSES, where=with_addresses(addresses)))
    matching = (each for each in servers if not addresses.isdisjoint(_parse_addresses(_texts(each.child("addresses")))))
    return [name for each in matching if (name := each.child("name").text)]


async def _read_excerpt(reader: Reader, zone: StoredZone, addresses: Iterable[Address]) -> _Excerpt:
    names = {name for each in addresses if (name := reverse_owner(each, zone.domain))}
    listed = await reader.list_objects(RECORD_SETS, where=with_records_at(names, among=in_zones([zone.key])))
    record_sets = [each for each in listed if zone_ref_key(each) == zone.key and each["spec"].get("name") in names]
    return _Excerpt(zone, record_sets, await _read_items(reader, zone, names))


async def _read_items(reader: Reader, zone: StoredZone, names: Collection[str]) -> list[Manifest]:
    """Return part 0 of a zone's ZoneUnits as the only part, with the items and results of `names` and of the zone cuts."""
    with_names_or_cuts = with_records_at(names, or_types=_CUT_TYPES, among=units_of([zone.key]))
    parts = await reader.list_objects(ZONE_UNITS, zone.key.namespace, with_names_or_cuts)
    items = [item for part in parts for item in part["spec"].get("recordSets", ())]
    items = [each for each in items if each["name"] in names or each["type"] in _CUT_TYPES]
    owners = {(each["recordSetNamespace"], each["recordSetName"]) for each in items}
    results = [result for part in parts for result in part.get("status", {}).get("recordSets", ())]
    results = [each for each in results if (each["recordSetNamespace"], each["recordSetName"]) in owners]
    spec, status = {"parts": [], "recordSets": items}, {"recordSets": results}
    main = await reader.list_objects(ZONE_UNITS, zone.key.namespace, named([zone.place_key.name]))
    return [each | {"spec": each["spec"] | spec, "status": each.get("status", {}) | status} for each in main]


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
