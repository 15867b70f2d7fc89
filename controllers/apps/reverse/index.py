"""The address records of forward zones by reverse name. An update reads only the ZoneUnit parts that have changed."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from ipaddress import ip_address
from typing import Any, Final, NamedTuple

from controllers.api.proxy import is_proxied, leaves_proxy_open
from controllers.api.routing import ROUTING
from controllers.api.traits import traits_of
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit, ZoneUnitSpec, items_of
from controllers.derived.forward_zones import ForwardZone, ServerAddress
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import APEX, OwnerName, ancestors
from lib.zonemodel.records import RecordType
from lib.zonemodel.reverse import reverse_owner

_CUT_TYPES: Final = (RecordType.NS, RecordType.DNAME)


class AddressRecord(NamedTuple):
    """A name that has an address. `item` is None for a name server's address in the ZoneClass."""

    zone: ForwardZone
    name: OwnerName
    item: UnitRecordSet | None = None


class _Slot(NamedTuple):
    """The place of an item. One that is moving between parts has two."""

    zone: ObjectKey
    unit: ObjectKey
    item: ObjectKey


class AddressIndex:
    """What the ZoneUnits of one reverse zone and of its forward zones publish.

    Attributes:
        changed: The reverse names whose PTR record may be out of date. The caller removes those that it has handled.
    """

    def __init__(self, key: ObjectKey, domain: str) -> None:
        self._key, self._domain = key, domain
        self._zones: dict[ObjectKey, ForwardZone] = {}
        self._specs: dict[ObjectKey, dict[ObjectKey, ZoneUnitSpec]] = {}
        self._records: dict[str, dict[_Slot, AddressRecord]] = {}
        self._nodes: dict[tuple[ObjectKey, str], dict[_Slot, UnitRecordSet]] = {}
        self._names_by_item: dict[ObjectKey, dict[_Slot, Collection[str]]] = {}
        self._servers: dict[str, dict[tuple[ObjectKey, ServerAddress], AddressRecord]] = {}
        self._hidden: dict[ObjectKey, set[ObjectKey]] = {}
        self.changed: set[str] = set()

    @property
    def forward_zones(self) -> Collection[ObjectKey]:
        return self._zones.keys()

    def update_reverse(self, units: Iterable[ZoneUnit]) -> None:
        """Follow the reverse zone, given all its ZoneUnits."""
        items = self._update_parts(self._key, units)
        if any(item.type in _CUT_TYPES for item in items):  # It can hide or reveal any name.
            self.changed.update(self._records, self._servers)

    def update_forward(self, zone: ForwardZone, units: Collection[ZoneUnit]) -> None:
        """Add or follow a forward zone, given all its ZoneUnits."""
        if self._zones.get(zone.key) != zone:
            self.remove_forward(zone.key)
            self._zones[zone.key] = zone
            self._set_servers(zone, is_present=True)
        items = self._update_parts(zone.key, units)
        hidden = {key for unit in units for key in find_hidden_items(unit)}
        for key in hidden ^ self._hidden.get(zone.key, set()):
            self.touch(key)
        self._hidden[zone.key] = hidden
        has_changed_cut = any(item.type in _CUT_TYPES for item in items)
        if has_changed_cut:
            for item in items_of(units):
                self.touch(item.key)
        if has_changed_cut or any(_is_at_server(zone, item) for item in items):
            self.changed |= self._reverse_names(server.address for server in zone.servers)

    def remove_forward(self, key: ObjectKey) -> None:
        """Forget a forward zone, if it is known."""
        if key in self._zones:
            self._update_parts(key, ())
            self._set_servers(self._zones.pop(key), is_present=False)
            del self._specs[key], self._hidden[key]

    def touch(self, record_set: ObjectKey) -> bool:
        """Mark the addresses of a forward RecordSet as changed, and return whether it has any in the reverse zone."""
        found = self._names_by_item.get(record_set, {})
        self.changed.update(*found.values())
        return bool(found)

    def records_at(self, name: str) -> Iterator[AddressRecord]:
        """Yield the served names that have the address of a reverse name."""
        slots = self._records.get(name, {}).items()
        records = [record for slot, record in slots if slot.item not in self._hidden[slot.zone]]
        for (zone, server), record in self._servers.get(name, {}).items():
            record_type = RecordType.AAAA if ":" in server.address else RecordType.A
            is_replaced = any(item.type is record_type for item in self.items_at(zone, server.name))
            if not is_replaced:
                records.append(record)
        return (each for each in records if not self.is_below_cut(each.zone.key, each.name))

    def items_at(self, zone: ObjectKey, name: str) -> Iterable[UnitRecordSet]:
        """Return the items at a name. Of a forward zone, only cuts and the items at name servers are known."""
        return self._nodes.get((zone, name), {}).values()

    def is_below_cut(self, zone: ObjectKey, name: str) -> bool:
        """Return whether a delegation or a DNAME takes a name out of its zone."""
        if name == APEX:
            return False
        if any(item.type is RecordType.NS for item in self.items_at(zone, name)):
            return True
        above = (item for each in (*ancestors(name), APEX) for item in self.items_at(zone, each))
        return any(item.type in _CUT_TYPES for item in above)

    def _set_servers(self, zone: ForwardZone, *, is_present: bool) -> None:
        for server in zone.servers:
            record = AddressRecord(zone, server.name) if is_present else None
            for name in self._reverse_names([server.address]):
                _store(self._servers, name, (zone.key, server), record)
                self.changed.add(name)

    def _update_parts(self, zone: ObjectKey, units: Iterable[ZoneUnit]) -> list[UnitRecordSet]:
        """Replace the parts of a zone, and return the items that came or went."""
        old, new = self._specs.get(zone, {}), {unit.key: unit.spec for unit in units}
        self._specs[zone] = new
        items = []
        for unit in old | new:
            if old.get(unit) is not new.get(unit):
                items += self._update_part(zone, unit, old.get(unit), new.get(unit))
        return items

    def _update_part(
        self, zone: ObjectKey, unit: ObjectKey, old: ZoneUnitSpec | None, new: ZoneUnitSpec | None
    ) -> list[UnitRecordSet]:
        # The parser reuses unchanged items, so comparing their identities is enough.
        before, after = ({id(item): item for item in spec.record_sets} if spec else {} for spec in (old, new))
        removed = [item for identity, item in before.items() if identity not in after]
        added = [item for identity, item in after.items() if identity not in before]
        for item in removed:
            self._set_item(zone, unit, item, is_present=False)
        for item in added:
            self._set_item(zone, unit, item, is_present=True)
        return removed + added

    def _set_item(self, zone_key: ObjectKey, unit: ObjectKey, item: UnitRecordSet, *, is_present: bool) -> None:
        if item.deletion_requested or (item.type is RecordType.NS and item.name == APEX):
            return
        slot, zone = _Slot(zone_key, unit, item.key), self._zones.get(zone_key)
        if zone is None or item.type in _CUT_TYPES or _is_at_server(zone, item):
            _store(self._nodes, (zone_key, item.name), slot, item if is_present else None)
        if zone is None:  # The item is in the reverse zone itself.
            self.changed.add(item.name)
        else:
            self._set_addresses(zone, slot, item, is_present=is_present)

    def _set_addresses(self, zone: ForwardZone, slot: _Slot, item: UnitRecordSet, *, is_present: bool) -> None:
        """Add or remove a forward item at the reverse names of its addresses."""
        names = self._reverse_names(_host_addresses(item))
        if not names:
            return
        record = AddressRecord(zone, OwnerName(item.name), item) if is_present else None
        for name in names:
            _store(self._records, name, slot, record)
        _store(self._names_by_item, item.key, slot, names if is_present else None)
        self.changed.update(names)

    def _reverse_names(self, addresses: Iterable[str]) -> set[str]:
        names: set[str] = set()
        for address in addresses:
            with suppress(ValueError):  # A Provider can turn off the validation of addresses.
                if name := reverse_owner(ip_address(address), self._domain):
                    names.add(name)
        return names


def _is_at_server(zone: ForwardZone, item: UnitRecordSet) -> bool:
    return any(server.name == item.name for server in zone.servers)


def _store[K, S, V](index: dict[K, dict[S, V]], key: K, slot: S, value: V | None) -> None:
    """Set or remove an entry, without leaving an empty dictionary behind."""
    entries = index.setdefault(key, {})
    if value is None:
        entries.pop(slot, None)
    else:
        entries[slot] = value
    if not entries:
        del index[key]


def find_hidden_items(unit: ZoneUnit) -> set[ObjectKey]:
    """Return the items that the provider has chosen to proxy, or may still choose to. A PTR would reveal their origin."""
    provider = unit.spec.provider.name
    if not traits_of(provider).has_proxy:
        return set()
    public = {
        each.key for each in unit.status.record_sets if each.has_records and not is_proxied(None, each.proxy_decision)
    }
    return {each.key for each in unit.spec.record_sets if leaves_proxy_open(provider, each.type, each.options)} - public


def _host_addresses(item: UnitRecordSet) -> Sequence[str]:
    """Return the addresses of which an item is the name. An alias has none, and `backup` is not among the values."""
    body, options = item.a or item.aaaa, item.options or {}
    # A proxy exists to hide its origin, and the name does not resolve to that address.
    if body is None or item.name.partition(".")[0] == "*" or options.get("proxied"):
        return ()
    routing = options.get(ROUTING)
    members = routing.get("failover") if isinstance(routing, Mapping) else None
    # With a Route 53 failover policy, the body also lists the addresses of the secondary.
    for member in members if isinstance(members, list) else ():
        if isinstance(member, Mapping) and member.get("role") == "Primary":
            return _member_addresses(member, body.addresses)
    return body.addresses


def _member_addresses(member: Mapping[str, Any], default: Sequence[str]) -> Sequence[str]:
    if member.get("alias"):
        return ()
    if member.get("value"):
        return [str(member["value"])]
    return [str(each) for each in member.get("values") or default]
