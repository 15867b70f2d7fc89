"""The address records of forward zones by reverse name. An update reads only the ZoneUnit parts that have changed."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from ipaddress import ip_address
from typing import Any, Final, NamedTuple, TypeVar

from controllers.api.routing import ROUTING
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit, ZoneUnitSpec
from controllers.generated.forward_zones import ForwardZone
from kube.objects import ObjectKey
from zonemodel.name import APEX, OwnerName, ancestors
from zonemodel.records import RecordType
from zonemodel.reverse import reverse_owner

_CUT_TYPES: Final = (RecordType.NS, RecordType.DNAME)

K = TypeVar("K")
V = TypeVar("V")


class AddressRecord(NamedTuple):
    """A name that has an address. `item` is None for a name server's address in the ZoneClass."""

    zone: ForwardZone
    name: OwnerName
    item: UnitRecordSet | None = None


class _Slot(NamedTuple):
    """The place of an item. One that is moving between parts has two."""

    unit: ObjectKey
    item: ObjectKey


class AddressIndex:
    """What the ZoneUnits of one reverse zone and of its forward `zones` publish.

    Attributes:
        changed: The reverse names whose PTR record may be out of date. The caller removes those that it has handled.
    """

    def __init__(self, key: ObjectKey, domain: str, zones: Iterable[ForwardZone]) -> None:
        self._key, self._domain = key, domain
        self._zones = {zone.key: zone for zone in zones}
        self._specs: dict[ObjectKey, ZoneUnitSpec] = {}
        self._records: dict[str, dict[_Slot, AddressRecord]] = {}
        self._nodes: dict[tuple[ObjectKey, str], dict[_Slot, UnitRecordSet]] = {}
        self._names_by_item: dict[ObjectKey, dict[_Slot, Collection[str]]] = {}
        self._servers: dict[str, list[tuple[AddressRecord, RecordType]]] = {}
        for zone in self._zones.values():
            for server in zone.servers:
                record_type = RecordType.AAAA if ":" in server.address else RecordType.A
                for name in self._reverse_names([server.address]):
                    self._servers.setdefault(name, []).append((AddressRecord(zone, server.name), record_type))
        self.changed: set[str] = set(self._servers)

    def update(self, units: Iterable[ZoneUnit]) -> None:
        """Follow the ZoneUnits, which must be all those of the reverse zone and of its forward zones."""
        current = {unit.key: unit.spec for unit in units}
        for key in sorted(self._specs.keys() | current.keys()):
            old, new = self._specs.get(key), current.get(key)
            if old is not new:
                self._update_part(key, old, new)
        self._specs = current

    def touch(self, record_set: ObjectKey) -> bool:
        """Mark the addresses of a forward RecordSet as changed, and return whether it has any in the reverse zone."""
        found = self._names_by_item.get(record_set, {})
        self.changed.update(*found.values())
        return bool(found)

    def records_at(self, name: str) -> Iterator[AddressRecord]:
        """Yield the served names that have the address of a reverse name."""
        records = list(self._records.get(name, {}).values())
        for server, record_type in self._servers.get(name, ()):
            is_replaced = any(item.type is record_type for item in self.items_at(server.zone.key, server.name))
            if not is_replaced:
                records.append(server)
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

    def _update_part(self, unit: ObjectKey, old: ZoneUnitSpec | None, new: ZoneUnitSpec | None) -> None:
        # The parser reuses unchanged items, so comparing their identities is enough.
        before, after = ({id(item): item for item in spec.record_sets} if spec else {} for spec in (old, new))
        if old is not None:
            for identity in before.keys() - after.keys():
                self._set_item(old.zone.ref.key, unit, before[identity], is_present=False)
        if new is not None:
            for identity in after.keys() - before.keys():
                self._set_item(new.zone.ref.key, unit, after[identity], is_present=True)

    def _set_item(self, zone_key: ObjectKey, unit: ObjectKey, item: UnitRecordSet, *, is_present: bool) -> None:
        is_cut = item.type in _CUT_TYPES
        if item.deletion_requested or (item.type is RecordType.NS and item.name == APEX):
            return
        slot, zone = _Slot(unit, item.key), self._zones.get(zone_key)
        is_at_server = zone is not None and any(server.name == item.name for server in zone.servers)
        if zone is None or is_cut or is_at_server:
            _store(self._nodes, (zone_key, item.name), slot, item if is_present else None)
        if is_cut:  # It can hide or reveal any name.
            self.changed.update(self._records)
        if is_cut or is_at_server:
            self.changed.update(self._servers)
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


def _store(index: dict[K, dict[_Slot, V]], key: K, slot: _Slot, value: V | None) -> None:
    """Set or remove an entry, without leaving an empty dictionary behind."""
    entries = index.setdefault(key, {})
    if value is None:
        entries.pop(slot, None)
    else:
        entries[slot] = value
    if not entries:
        del index[key]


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
