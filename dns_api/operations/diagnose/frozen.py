"""Why the record of another team is frozen, for a user who can read a Zone but not that team's RecordSets.

Suppose that the namespace `shop` loses its grant. A token for the zone reads the record from the ZoneUnit, which says
only that the record is no longer allowed. The Zone's grants show whether granting the name again would help.
"""

from collections.abc import Sequence
from dataclasses import replace

from controllers.api.condition import ConditionType, Reason
from controllers.api.grant_access import Tenant
from controllers.api.grant_advice import NAME_DENIED
from controllers.api.grants import covers
from dns_api.operations.read.conditions import get_conditions
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader, is_partial
from dns_api.operations.read.store import Record


async def explain_frozen(reader: Reader, zones: Sequence[StoredZone], records: list[Record]) -> list[Record]:
    """Return the records of `zones`, with the message that each one without a grant has in its own namespace.

    This sends no request if the user can read all RecordSets. Raises KubeError, but not Forbidden.
    """
    frozen = [record for record in records if is_partial(record.manifest) and _is_refused(record)]
    if not frozen:
        return records
    by_key = {zone.key: zone for zone in zones}
    namespaces = sorted({record.key.namespace for record in frozen})
    tenants = {name: await Tenant.read(reader.client, name) for name in namespaces}
    denied = {
        record.key: _with_denial(record)
        for record in frozen
        if not _has_grant(record, by_key[record.zone_key], tenants[record.key.namespace])
    }
    return [denied.get(record.key, record) for record in records]


def _is_refused(record: Record) -> bool:
    return any(condition["reason"] == Reason.NOT_ALLOWED_BY_ZONE for condition in get_conditions(record.manifest))


def _has_grant(record: Record, zone: StoredZone, tenant: Tenant) -> bool:
    grants = (grant for grant in zone.spec.allowed_record_sets if tenant.may_be_selected(grant.namespaces))
    return any(covers(granted, record.name, record.type) for grant in grants for granted in grant.granted)


def _with_denial(record: Record) -> Record:
    conditions = [
        {**condition, "message": NAME_DENIED} if condition["type"] == ConditionType.ACCEPTED else condition
        for condition in get_conditions(record.manifest)
    ]
    return replace(
        record, manifest={**record.manifest, "status": record.manifest["status"] | {"conditions": conditions}}
    )
