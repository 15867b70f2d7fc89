"""The arguments and prompts that the commands for zones share."""

from __future__ import annotations

from typing import Annotated, Final

import typer

ZONE_HELP: Final = "Domain, network or [NAMESPACE/]NAME of the Zone."
ZoneArgument = Annotated[str, typer.Argument(metavar="ZONE", help=ZONE_HELP)]
WholeClassOption = Annotated[
    bool, typer.Option("--whole-class", help="Also change the other Zones that use the same ZoneClass.")
]
YesOption = Annotated[bool, typer.Option("--yes", "-y", help="Apply the plan without asking.")]


def require_confirmation(question: str = "Apply this plan?", flag: str = "--yes") -> None:
    """Exit unless the user confirms. Call this outside the event loop, so that Ctrl-C interrupts it."""
    try:
        confirmed = typer.confirm(question, err=True)
    except typer.Abort:
        confirmed = False
    if not confirmed:
        typer.echo(f"Nothing was changed. Use {flag} to continue without a prompt.", err=True)
        raise typer.Exit(1)
