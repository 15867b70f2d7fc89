"""`dns-api zone confirm`."""

from __future__ import annotations

from cli.connection import run_with_client
from cli.record.command import WriteFlags
from cli.zone.arguments import YesOption, ZoneArgument, require_confirmation
from kube.client import Client
from operations.change.records import format_diff
from operations.change.waiting import wait_error, with_progress
from operations.read.manifests import Manifest
from operations.read.store import get_zone, list_records
from operations.zones.approval import BlockedRecords, approve_change, guard_hash, read_blocked_change, wait_for_approval
from zonemodel.name import OwnerName, owner_fqdn


def confirm_command(name: ZoneArgument, yes: YesOption = False, *, flags: WriteFlags) -> None:
    """Show a change that the change guard or deletion protection blocks, and confirm it.

    To discard the change instead, use `zone rollback` or `zone undelete`.
    """
    connection = flags.connect()
    zone: Manifest = {}
    reviewed: list[BlockedRecords] = []

    async def review(client: Client) -> int:
        zone.update(await get_zone(client, name, connection.namespace))
        domain = zone["spec"]["domainName"]
        flags.require_namespace(zone, f"zone {domain}")
        if not guard_hash(zone):
            flags.report(f"no change to {domain} needs confirmation")
            return 0
        change = await read_blocked_change(client, zone, await list_records(client, [zone], connection.namespace))
        reviewed.append(change)
        for record in change.records:
            fqdn = owner_fqdn(OwnerName(record.name), domain)
            old, new = (
                [f"{fqdn} {line.replace(' ', f' {record.type} ', 1)}" for line in lines]
                for lines in (record.old, record.new)
            )
            flags.report("\n".join(format_diff(old, new)))
        flags.report("\n".join(change.notes))
        return 0

    async def approve(client: Client) -> int:
        await approve_change(client, zone)
        if flags.wait and (
            problems := await with_progress(wait_for_approval(client, zone, reviewed[0], flags.timeout_s))
        ):
            raise wait_error(problems)
        flags.report(f"confirmed the change to {zone['spec']['domainName']}")
        return 0

    run_with_client(connection, review)
    if flags.dry_run or not reviewed:
        return
    if not yes:
        require_confirmation("Confirm this change?")
    run_with_client(connection, approve)
