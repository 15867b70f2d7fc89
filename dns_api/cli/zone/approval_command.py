"""`dns-api zone confirm`."""

from typing import Annotated

import typer

from dns_api.cli.change import run_change
from dns_api.cli.result import writes
from dns_api.cli.write_flags import WriteFlags
from dns_api.cli.zone.arguments import ZoneArgument
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import get_zone, list_records
from dns_api.operations.zones.approval import ConfirmRemoval, propose_approval
from dns_api.operations.zones.orphans import propose_orphan_removal


@writes
def confirm_command(
    name: ZoneArgument,
    remove_orphans: Annotated[
        bool,
        typer.Option("--remove-orphans", help="Instead, show the orphaned records and confirm their deletion."),
    ] = False,
    *,
    flags: WriteFlags,
) -> None:
    """Show a blocked change, or the names that an edit of the source settings has frozen, and confirm it.

    To discard the change instead, use `zone undo --blocked` or `zone undelete`, or correct spec.sources.
    """

    async def propose(reader: Reader) -> Proposal:
        zone = await get_zone(reader.client, name, reader.namespace)
        flags.require_namespace(zone.manifest, f"zone {zone.domain}")
        if remove_orphans:
            return propose_orphan_removal(zone)
        return await propose_approval(reader.client, zone, await list_records(reader.client, [zone], reader.namespace))

    def question(proposal: Proposal) -> str:
        deletes = remove_orphans or any(isinstance(each, ConfirmRemoval) for each in proposal.steps)
        return "Delete these records?" if deletes else "Confirm this change?"

    run_change(flags, propose, ask=lambda plan: question(plan.proposal))
