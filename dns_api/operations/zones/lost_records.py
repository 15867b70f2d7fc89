"""The published records whose RecordSets no longer exist, as after someone has removed their finalizers."""

from collections.abc import Sequence

from dns_api.operations.change.diff import Row
from dns_api.operations.history.entries import format_content
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import Record, list_units
from lib.kube.client import Client
from lib.kube.errors import Forbidden
from lib.zonemodel.name import owner_fqdn


async def describe_lost_records(client: Client, zone: StoredZone, records: Sequence[Record]) -> list[Row] | None:
    """Return a row for each record set that a Zone's deletion removes in addition to `records`.

    Returns None if the user cannot read the ZoneUnits, which alone have such records.
    """
    try:
        units = await list_units(client, zone.key)
    except Forbidden:
        return None
    known = {each.key for each in records}
    return [
        Row(owner_fqdn(item["name"], zone.domain), item["type"], format_content(item["type"], item), [])
        for unit in units
        for item in unit["spec"].get("recordSets", ())
        if (item["recordSetNamespace"], item["recordSetName"]) not in known and not item.get("deletionRequested")
    ]
