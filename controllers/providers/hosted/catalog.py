"""Catalog zones (RFC 9432), from which secondary servers learn the zones of a server group."""

import hashlib
from collections.abc import Iterable
from dataclasses import replace
from functools import lru_cache
from typing import Any, Final

from controllers.api.zone import describe_read_only
from controllers.api.zone_unit import ZoneUnit
from controllers.providers.hosted.parameters import ZoneHeader, add_transfer_rules
from controllers.providers.hosted.zoneunit.generated import GeneratedZone, Generation
from controllers.providers.hosted.zoneunit.snapshot import SnapshotEntry
from controllers.providers.hosted.zoneunit.view import HostedObject, ManifestObject
from controllers.providers.shared.context import CATALOG_INDEX, CLASS_NAMESPACE_INDEX
from lib.kube.informer import Change, Informer
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import HostedRecordSet, NameServer, Transfer
from lib.zonemodel.name import to_wire

SCHEMA_VERSION: Final = "2"
_ID_DIGITS: Final = 32
_CACHED_MEMBERS: Final = 65536
"""Every status report of a name server causes a reconcile, which should not rebuild all entries."""


class Catalogs:
    """The catalog zones of all server groups, computed from the informer caches."""

    def __init__(self, units: Informer[ZoneUnit], hosted_zones: Informer[HostedObject]) -> None:
        self._units = units
        self._hosted_zones = hosted_zones

    def generate(self, main: ZoneUnit, header: ZoneHeader | None) -> Generation:
        """Return what a catalog Zone publishes. `header` is the one that its ZoneClass gives it."""
        zone = main.spec.zone
        item_message = f"Not published, because {describe_read_only(zone.domain_name, None, is_catalog=True)}."
        if header is None or zone.frozen:
            return Generation(None, item_message)
        # Only what can be transferred is listed, so that secondaries neither gain nor lose a zone before we do.
        published = (each for each in self._members(main) if self._manifest(each) is not None)
        return Generation(build_catalog(header, (each.spec.zone.domain_name for each in published)), item_message)

    def with_transfer_rules(self, main: ZoneUnit, header: ZoneHeader) -> ZoneHeader:
        """Return a zone's header with the published transfer rules of the catalogs that list it."""
        rules = [_transfer_of(self._manifest(each)) for each in self._listing(main)]
        return add_transfer_rules(header, [each for each in rules if each is not None])

    def for_hosted_zone(self, change: Change[HostedObject]) -> list[ObjectKey]:
        """Return the catalogs that gain or lose a member, or the members of a catalog whose transfer rules change."""
        unit = self._units.get(change.key)
        if unit is not None and unit.spec.zone.catalog and _transfer_of(change.old) != _transfer_of(change.new):
            return [each.key for each in self._members(unit)]
        return [each.key for each in self._listing(unit)] if _changes_existence(change) else []

    def for_zone_unit(self, change: Change[ZoneUnit]) -> list[ObjectKey]:
        """Return the same for a ZoneUnit, whose events can arrive before or after those of its HostedZone."""
        units = [each for each in (change.old, change.new) if each is not None]
        changes_scope = len({each.spec.zone.zone_class_ref.namespace for each in units}) > 1  # The zone has moved.
        if not changes_scope and not _changes_existence(change):
            return []
        affected = (self._members(unit) if unit.spec.zone.catalog else self._listing(unit) for unit in units)
        return [each.key for found in affected for each in found]

    def _listing(self, unit: ZoneUnit | None) -> list[ZoneUnit]:
        return [] if unit is None or unit.spec.zone.catalog else self._in_scope_of(unit, CATALOG_INDEX)

    def _members(self, catalog: ZoneUnit) -> list[ZoneUnit]:
        return [each for each in self._in_scope_of(catalog, CLASS_NAMESPACE_INDEX) if not each.spec.zone.catalog]

    def _in_scope_of(self, unit: ZoneUnit, index: str) -> list[ZoneUnit]:
        """The owner of a ZoneClass decides who may transfer its zones, so a catalog covers its namespace's classes."""
        found = self._units.by_index(index, unit.spec.zone.zone_class_ref.key.namespace)
        return [each for each in found if each.spec.zone.group == unit.spec.zone.group]

    def _manifest(self, unit: ZoneUnit) -> ManifestObject | None:
        found = self._hosted_zones.get(unit.key)
        return found if isinstance(found, ManifestObject) else None


def _transfer_of(found: HostedObject | None) -> Transfer | None:
    return found.spec.transfer if isinstance(found, ManifestObject) else None


def _changes_existence(change: Change[Any]) -> bool:
    return change.old is None or change.new is None


def build_catalog(header: ZoneHeader, members: Iterable[str]) -> GeneratedZone:
    """Return a catalog zone (RFC 9432 section 4). Its TTLs are 0, because resolvers do not use it."""
    entries = [_build_entry("version", "TXT", {"values": [SCHEMA_VERSION]}), *map(_build_member, members)]
    catalog_header = replace(header, name_servers=(NameServer(name="invalid"),))
    return GeneratedZone(catalog_header, {each.key: each for each in entries})


@lru_cache(_CACHED_MEMBERS)
def _build_member(domain: str) -> SnapshotEntry:
    return _build_entry(f"{member_id(domain)}.zones", "PTR", {"records": [{"target": domain}]})


def _build_entry(name: str, record_type: str, body: dict[str, Any]) -> SnapshotEntry:
    fields = {"name": name, "type": record_type, "ttl": 0, record_type.lower(): body}
    return SnapshotEntry.from_record(HostedRecordSet.model_validate(fields))


def member_id(domain: str) -> str:
    """Return a member's label. A new label makes secondaries discard the zone, so it depends only on the domain."""
    return hashlib.sha256(to_wire(domain)).hexdigest()[:_ID_DIGITS]
