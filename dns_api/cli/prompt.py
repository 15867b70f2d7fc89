"""Questions on the terminal."""

import typer

from dns_api.cli.connection import CommandFailure


def is_confirmed(question: str) -> bool:
    """Ask a question on the terminal. Ctrl-C and the end of the input mean no."""
    try:
        return typer.confirm(question, err=True)
    except typer.Abort:
        typer.echo(err=True)
        return False


def require_confirmation(question: str = "Apply this plan?", flag: str = "--yes") -> None:
    """Exit unless the user confirms. Call this outside the event loop, so that Ctrl-C interrupts it."""
    if not is_confirmed(question):
        message = f"Nothing was changed. Use {flag} to continue without a prompt."
        typer.echo(message, err=True)
        raise CommandFailure(message)
