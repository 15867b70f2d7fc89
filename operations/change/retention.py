"""Warnings for deletions that leave something behind at the provider."""

from __future__ import annotations

from collections.abc import Sequence

from controllers.api.zone_class import ZoneClass
from kube.client import Client
from operations.change.records import ADDRESSES, Change
from operations.output.errors import CommandError
from operations.read.apex import is_hosted
from operations.read.connection import RFC2136
from operations.read.glue import read_zone_class
from operations.read.manifests import Manifest


async def require_removal(client: Client, zone: Manifest, changes: Sequence[Change]) -> None:
    """Raise CommandError if `changes` disable records that the provider would go on serving."""
    disabled = [Change(each.old, None) for each in changes if each.new and each.removes_records]
    if disabled and await find_retention_warnings(client, zone, disabled):
        raise CommandError(
            f"{disabled[0].record} cannot be disabled, because the zone's record deletion policy is Retain; "
            "change that with `dns-api zone set`"
        )


def retains_records(zone_class: ZoneClass | None) -> bool:
    """Return whether a class leaves the records of deleted RecordSets at the provider."""
    return zone_class is not None and (zone_class.spec.parameters or {}).get("recordDeletionPolicy") == "Retain"


async def find_retention_warnings(client: Client, zone: Manifest, changes: Sequence[Change]) -> list[str]:
    """Return a warning if `changes` delete RecordSets whose records stay published."""
    written = {each.record.name for each in changes if each.new}  # A replacement does remove the old records.
    if is_hosted(zone) or all(each.record.name in written for each in changes):
        return []
    if retains_records(await read_zone_class(client, zone)):
        return ["the provider keeps serving deleted records, because the zone's record deletion policy is Retain"]
    if zone["spec"]["provider"]["name"] != RFC2136.name:
        return []
    addresses = (each.record for each in changes if each.record.type in ADDRESSES and each.record.name not in written)
    servers = {each.fqdn for each in addresses}.intersection(zone.get("status", {}).get("nameServers", ()))
    return [f"{each} is a name server of the zone, so its last address stays on the server" for each in sorted(servers)]
