"""Who holds each name and domain after a restore. Nothing here does I/O.

The ZoneUnits of a backup say which RecordSet had each name, and which of the provider's records were ours. A restore
writes them back while the controllers are paused. It thus needs no adoption, and the age of a RecordSet decides nothing.
"""

from collections.abc import Container, Iterator, Mapping, Sequence
from dataclasses import dataclass

from controllers.api.condition import ConditionType
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import RECORD_SETS, ZONE_UNITS, ZONES
from dns_api.operations.backup.archive import Backup, HeldDomain, Objects
from dns_api.operations.backup.items import (
    is_being_deleted,
    is_written_by_controller,
    items_of,
    owner_of,
    results_of,
    tenant_of,
    with_items,
    zone_of_unit,
)
from dns_api.operations.read.objects import parse_conditions
from dns_api.operations.read.store import StoredRecordSet
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.hostname import hostnames_of
from lib.zonemodel.name import APEX, is_at_or_below


def without_superseded_requests(backup: Objects, live: Objects) -> Objects:
    """Omit the items that never had records, if another tenant has published their name since. They ask again.

    Suppose that `shop` asked in vain for the hand-made `www`, which the Zone's owner adopted after the backup. The restored
    item of `shop` would take the place of the owner's item, and with it the records.
    """
    holders = {zone: _tenants_by_claim(items) for zone, items in _items_by_zone(live, established=True).items()}
    units = {}
    for key, unit in backup[ZONE_UNITS].items():
        established, taken = _established_keys(unit), holders.get(zone_of_unit(unit), {})
        kept = (each for each in items_of(unit) if owner_of(each) in established or not _is_anothers(each, taken))
        units[key] = with_items(unit, kept)
    return backup | {ZONE_UNITS: units}


def _established_keys(unit: Manifest) -> set[ObjectKey]:
    """Return the RecordSets for which the provider has published records. The others are refused or still waiting."""
    established = set()
    for key, result in results_of(unit).items():
        is_programmed = parse_conditions({"status": result}).is_true(ConditionType.PROGRAMMED)
        # With provider state, an item has records of its own even if its latest change has failed.
        if result.get("provider") or is_programmed:
            established.add(key)
    return established


def select_returning(
    backup: Objects, live: Objects, zone: ObjectKey, absent: Container[ObjectKey] = ()
) -> set[ObjectKey]:
    """Return the RecordSets whose saved items return when only one zone is restored.

    Hand-written RecordSets always return. The sources and the other zones are not restored, so a generated RecordSet
    returns only to keep a name for its tenant. Its controller then brings the records up to date.
    The item of an `absent` RecordSet is the only copy of its records, and returns as it was.
    """
    present = _PresentZone.read(live, zone, backup[ZONES][zone]["spec"]["domainName"])
    returning = set()
    for item in _items_by_zone(backup).get(zone, ()):
        key = owner_of(item)
        # The backup of a deleted zone lacks the RecordSets that the deleting user could not read.
        record_set = backup[RECORD_SETS].get(key) or live[RECORD_SETS].get(key)
        is_only_copy = record_set is None and key in absent and not is_being_deleted(item)
        if is_only_copy or _returns(item, record_set, present):
            returning.add(key)
    return returning


@dataclass(frozen=True, slots=True)
class _PresentZone:
    """What the live objects say about a zone. A name is a pair of a tenant and a relative name.

    Attributes:
        owners: The RecordSets that have an item, or None if the zone has no ZoneUnits.
        published: The names that have records.
        requested: The names that sources ask for.
        unit_uids: The UIDs of the ZoneUnits of all zones.
    """

    owners: set[ObjectKey] | None
    published: set[tuple[str, str]]
    requested: set[tuple[str, str]]
    unit_uids: set[str]

    @classmethod
    def read(cls, live: Objects, zone: ObjectKey, domain: str) -> _PresentZone:
        items = _items_by_zone(live).get(zone)
        established = _items_by_zone(live, established=True).get(zone, ())
        return cls(
            owners=None if items is None else set(map(owner_of, items)),
            published={(tenant_of(each), each["name"]) for each in established if not is_being_deleted(each)},
            requested=_requested_names(live, domain),
            unit_uids={each["metadata"]["uid"] for each in live[ZONE_UNITS].values()},
        )


def _returns(item: Manifest, record_set: Manifest | None, present: _PresentZone) -> bool:
    if record_set is not None and not is_written_by_controller(record_set):
        return True
    name = tenant_of(item), item["name"]
    if is_being_deleted(item) or name in present.published:
        return False
    if record_set is None or StoredRecordSet(record_set).derivation is None:
        return name in present.requested
    # While the zone exists, it has items for the derived records that are current.
    if present.owners is not None and owner_of(item) not in present.owners:
        return False
    # A delegation goes with the child's ZoneUnit.
    return all(each["uid"] in present.unit_uids for each in record_set["metadata"].get("ownerReferences", ()))


def _requested_names(live: Objects, domain: str) -> set[tuple[str, str]]:
    """Return the namespace and the relative name of each hostname in a domain that a source asks for."""
    requested = set()
    for key, endpoint in live[ENDPOINT_RECORD_SETS].items():
        for hostname in endpoint["spec"].get("hostnames", ()):
            if is_at_or_below(hostname, domain):
                requested.add((key.namespace, APEX if hostname == domain else hostname.removesuffix(f".{domain}")))
    return requested


def find_displaced(backup: Objects, live: Objects) -> set[ObjectKey]:
    """Return the RecordSets whose live records must go, because the backup gives their hostname to another tenant.

    For example, `shop` had the A records of `www`, and `blog` has since published AAAA records there.
    """
    displaced = set()
    live_items = _items_by_zone(live)
    for zone, saved_items in _items_by_zone(backup).items():
        owners = set(map(owner_of, saved_items))
        holders = _tenants_by_claim(saved_items)
        for item in live_items.get(zone, ()):
            may_join = tenant_of(item) == zone.namespace  # The Zone's namespace may join any hostname.
            if owner_of(item) not in owners and not may_join and _is_anothers(item, holders):
                displaced.add(owner_of(item))
    return displaced


def _claims_of(item: Manifest) -> tuple[str, ...]:
    """Return what only one tenant can hold: the name with its type, and any hostnames that the records control."""
    return f"{item['name']} {item['type']}", *hostnames_of(item["name"], item["type"])


def _tenants_by_claim(items: Sequence[Manifest]) -> dict[str, set[str]]:
    tenants: dict[str, set[str]] = {}
    for item in items:
        if is_being_deleted(item):
            continue
        for claim in _claims_of(item):
            tenants.setdefault(claim, set()).add(tenant_of(item))
    return tenants


def _is_anothers(item: Manifest, holders: Mapping[str, set[str]]) -> bool:
    held = (holders[claim] for claim in _claims_of(item) if claim in holders)
    return any(tenant_of(item) not in tenants for tenants in held)


def _items_by_zone(objects: Objects, *, established: bool = False) -> dict[ObjectKey, list[Manifest]]:
    """Return the items of each zone that has a ZoneUnit, or only the `established` ones."""
    by_zone: dict[ObjectKey, list[Manifest]] = {}
    for unit in objects[ZONE_UNITS].values():
        items = items_of(unit)
        if established:
            keys = _established_keys(unit)
            items = [each for each in items if owner_of(each) in keys]
        by_zone.setdefault(zone_of_unit(unit), []).extend(items)
    return by_zone


def find_domain_conflicts(restored: Objects, live: Objects, backup: Backup) -> Iterator[str]:
    """Report the Zones that acquired a domain while its holder was absent. A ZoneUnit bypasses the authority rule.

    `restored` is the part of the `backup` that is about to be written.
    """
    saved, current = _units_by_domain(restored), _units_by_domain(live)
    # A Zone that was denied at the time of the backup had no ZoneUnit, so it is not among these.
    coexisted = {*_units_by_domain(backup.objects), *backup.neighbors}
    missing = sorted(saved.keys() - current.keys())
    for newcomer in sorted(current.keys() - coexisted):
        for holder in missing:
            if _competes(current[newcomer], saved[holder]):
                yield (
                    f"Zone {newcomer.zone} holds {newcomer.domain}, which overlaps Zone {holder.zone} in the backup; "
                    f"delete Zone {newcomer.zone} first"
                )


def _units_by_domain(objects: Objects) -> dict[HeldDomain, Manifest]:
    """Return one ZoneUnit of each zone."""
    units = objects[ZONE_UNITS].values()
    return {HeldDomain(zone_of_unit(each), each["spec"]["zone"]["domainName"]): each for each in units}


def _competes(unit: Manifest, other: Manifest) -> bool:
    domain, other_domain = (each["spec"]["zone"]["domainName"] for each in (unit, other))
    if zone_of_unit(unit).namespace == zone_of_unit(other).namespace:
        return domain == other_domain and _servers_of(unit) == _servers_of(other)  # Otherwise they are two views.
    if _was_admitted_below(unit, other) or _was_admitted_below(other, unit):
        return False
    return is_at_or_below(domain, other_domain) or is_at_or_below(other_domain, domain)


def _servers_of(unit: Manifest) -> tuple[str, str | None]:
    return unit["spec"]["provider"]["name"], unit["spec"]["zone"].get("serverGroup")


def _was_admitted_below(child: Manifest, parent: Manifest) -> bool:
    """Return whether the authority rule has linked two zones. It keeps checking the consent of such a parent."""
    return parent["spec"]["zone"]["ref"] in child["spec"]["zone"].get("parentRefs", ())
