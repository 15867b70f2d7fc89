"""`dns-api zone evict`."""

from typing import Annotated

import typer

from controllers.api.zone import Eviction
from dns_api.cli.change import ask_always, run_change
from dns_api.cli.result import writes
from dns_api.cli.write_flags import WriteFlags
from dns_api.cli.zone.arguments import ZoneArgument
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.change.review import Plan
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import get_zone
from dns_api.operations.zones.eviction import (
    describe_eviction,
    evictions_of,
    parse_eviction,
    propose_eviction,
)


@writes
def evict_command(
    zone: ZoneArgument,
    tenant: Annotated[str, typer.Argument(metavar="TENANT", help="Namespace whose records are evicted.")],
    flags: WriteFlags,
    name: Annotated[str | None, typer.Option(help="Evict only this name. Default: all names.")] = None,
    record_type: Annotated[str | None, typer.Option("--type", help="Evict only this type. Default: all types.")] = None,
    lift: Annotated[bool, typer.Option("--lift", help="Remove an eviction, so that the records can return.")] = False,
) -> None:
    """Delete another namespace's records from your zone, and keep them out.

    This adds an entry to the Zone's spec.evictions. The namespace keeps its RecordSets, but they are rejected, even if
    it creates them again. The change guard does not apply.

    Exit codes: 0 success; 1 the eviction failed or was not confirmed; 2 usage error.
    """
    for option, text in (("--name", name), ("--type", record_type)):
        if text == "":  # An unset variable in a script must not evict everything.
            raise typer.BadParameter("is empty; leave it out to cover all", param_hint=option)

    async def propose(reader: Reader) -> Proposal:
        found = await get_zone(reader.client, zone, reader.namespace, destructive=True)
        flags.require_namespace(found.manifest, f"Zone {found.key}")
        entry = parse_eviction(found, tenant, name, record_type)
        if lift:
            _require_listed(found, entry)
        return await propose_eviction(reader.client, found, entry, lift=lift)

    run_change(flags, propose, ask=_ask_if_records_go)


def _ask_if_records_go(plan: Plan) -> str:
    return ask_always(plan) if plan.proposal.changes else ""


def _require_listed(zone: StoredZone, entry: Eviction) -> None:
    entries = evictions_of(zone)
    if entry not in entries:
        listed = "; ".join(map(describe_eviction, entries)) or "nothing"
        raise CommandError(f"Zone {zone.key} has no such eviction; repeat its --name and --type. It evicts {listed}")
