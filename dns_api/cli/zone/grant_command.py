"""`dns-api zone grant`."""

from typing import Annotated, Final

import typer

from dns_api.cli.change import ask_always, run_change
from dns_api.cli.result import writes
from dns_api.cli.write_flags import ForceOption, WriteFlags
from dns_api.cli.zone.arguments import ZoneArgument
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import get_zone
from dns_api.operations.zones.grants import DEFAULT_TYPES, GrantRequest, propose_grant, propose_grant_removal

_ATTEMPTS: Final = 20
"""Of several commands that edit one Zone's grants at once, one succeeds in each round, and the others plan again."""


@writes
def grant_command(
    zone: ZoneArgument,
    tenant: Annotated[str, typer.Argument(metavar="NAMESPACE", help="Namespace that may publish the names.")],
    names: Annotated[
        list[str],
        typer.Argument(metavar="NAME", help="A name such as shop, '*.shop' for all names below it, or @ for the apex."),
    ],
    flags: WriteFlags,
    types: Annotated[
        list[str] | None,
        typer.Option(
            "--type",
            metavar="TYPE,...",
            help=f"Record type. Repeatable. Default: {', '.join(DEFAULT_TYPES)}; with --remove, all types.",
        ),
    ] = None,
    remove: Annotated[bool, typer.Option("--remove", help="Take the names away, which freezes their records.")] = False,
    force: ForceOption = False,
) -> None:
    """Let another namespace publish names in your zone, or take them away.

    Other grants stay as they are. '*.shop' covers every name below shop, at any depth, but not shop itself.
    `dns-api zone show` lists the grants.

    Example: `dns-api zone grant example.com shop shop '*.shop'`

    Exit codes: 0 success; 1 the change failed or was not confirmed; 2 usage error; 3 a name was removed, but another
    grant still covers it.
    """

    async def propose(reader: Reader) -> Proposal:
        found = await get_zone(reader.client, zone, reader.namespace, destructive=True)
        flags.require_namespace(found.manifest, f"Zone {found.key}")
        request = GrantRequest.parse(found, tenant, names, types or ())
        operation = propose_grant_removal if remove else propose_grant
        return await operation(reader.client, found, request, force=force or flags.prints_manifests_only)

    run_change(flags, propose, ask=ask_always if remove else None, attempts=_ATTEMPTS)
