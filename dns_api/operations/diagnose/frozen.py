"""The frozen records of other teams, for a user who can read a Zone but not those teams' RecordSets.

Suppose that the namespace `shop` loses its grant. The core controller reports that in the Accepted condition of the
RecordSet in `shop`. A token for the zone reads the record from the ZoneUnit instead, whose conditions come from the
provider and still say that all is well. There, only the field `allowed` shows that the record is frozen.
"""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Final

from controllers.api.condition import ConditionStatus, ConditionType, Reason
from controllers.api.grant_access import Tenant
from controllers.api.grant_advice import NAME_DENIED
from controllers.api.grants import covers
from controllers.api.group import ZONE_UNITS
from dns_api.operations.read.conditions import get_conditions
from dns_api.operations.read.objects import StoredZone, select_active_units
from dns_api.operations.read.reader import Reader, is_partial
from dns_api.operations.read.selection import units_of
from dns_api.operations.read.store import Record
from lib.kube.errors import Forbidden
from lib.kube.objects import ObjectKey

_REFUSED_DESPITE_GRANT: Final = "The zone no longer allows this record, so it is not updated."


async def mark_frozen(reader: Reader, zones: Sequence[StoredZone], records: list[Record]) -> list[Record]:
    """Return the records of `zones`, with the Accepted condition that each frozen one has in its own namespace.

    This sends no request if the user can read all RecordSets. Raises KubeError, but not Forbidden.
    """
    shared = {record.zone_key for record in records if is_partial(record.manifest)}
    frozen = await _find_frozen(reader, sorted(shared))
    if not frozen:
        return records
    by_key = {zone.key: zone for zone in zones}
    unreadable = [record for record in records if record.key in frozen and is_partial(record.manifest)]
    namespaces = sorted({record.key.namespace for record in unreadable})
    tenants = {name: await Tenant.read(reader.client, name) for name in namespaces}
    marked = {
        record.key: _with_refusal(record, by_key[record.zone_key], tenants[record.key.namespace])
        for record in unreadable
    }
    return [marked.get(record.key, record) for record in records]


async def _find_frozen(reader: Reader, zones: Sequence[ObjectKey]) -> set[ObjectKey]:
    """Return the RecordSets that a readable ZoneUnit of `zones` has, but no longer allows."""
    frozen = set()
    for namespace in sorted({key.namespace for key in zones}):
        with suppress(Forbidden):
            for unit in select_active_units(await reader.list_objects(ZONE_UNITS, namespace, units_of(zones))):
                for item in unit["spec"].get("recordSets", ()):
                    if item.get("allowed") is False:
                        frozen.add(ObjectKey(item["recordSetNamespace"], item["recordSetName"]))
    return frozen


def _with_refusal(record: Record, zone: StoredZone, tenant: Tenant) -> Record:
    # The ZoneUnit does not say why. If a grant covers the record, granting the name again would not help.
    grants = (grant for grant in zone.spec.allowed_record_sets if tenant.may_be_selected(grant.namespaces))
    has_grant = any(covers(granted, record.name, record.type) for grant in grants for granted in grant.granted)
    refusal = {
        "type": ConditionType.ACCEPTED.value,
        "status": ConditionStatus.FALSE.value,
        "reason": Reason.NOT_ALLOWED_BY_ZONE.value,
        "message": _REFUSED_DESPITE_GRANT if has_grant else NAME_DENIED,
        "observedGeneration": record.manifest["metadata"]["generation"],
    }
    others = [condition for condition in get_conditions(record.manifest) if condition["type"] != ConditionType.ACCEPTED]
    status = record.manifest["status"] | {"conditions": [refusal, *others]}
    return replace(record, manifest={**record.manifest, "status": status})
