"""The lines below a list that explain its Broken, Hidden, Unhealthy and Degraded rows."""

from collections.abc import Iterable
from typing import Final

import typer

from dns_api.operations.diagnose.health import Health
from dns_api.operations.diagnose.hidden import HIDDEN
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.read.store import Record

MAX_EXPLAINED: Final = 5


def warn_about_controllers(health: Health) -> None:
    """Print why changes are not published: a restore has paused the controllers, or a provider is off."""
    if health.pause:
        typer.echo(f"warning: {health.pause}", err=True)
    for problem in health.disabled_providers.values():
        typer.echo(f"warning: {problem}", err=True)


def warn_about_faults(health: Health, records: Iterable[Record]) -> None:
    """Print which controllers do not run, and why the first few of `records` that do not work fail, with the fixes."""
    warn_about_controllers(health)
    faults = list(filter(None, map(health.fault_of, records)))
    for each in faults[:MAX_EXPLAINED]:
        subject = "" if each.cause == HIDDEN else f"{each.subject}: "
        typer.echo(escape_line(f"warning: {subject}{each.message}; {each.fix}"), err=True)
    if more := len(faults[MAX_EXPLAINED:]):
        typer.echo(f"warning: and {more:,} more; `dns-api record list -o yaml` explains each", err=True)
