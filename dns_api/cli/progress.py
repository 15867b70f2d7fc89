"""Progress of long commands, on standard error."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import timedelta
from typing import Final

import typer

from dns_api.cli.output import unescaped_stderr
from dns_api.operations.output.progress import ProgressCallback
from lib.base import system

_LINE_PERIOD_S: Final = 5.0
_MIN_LINE_TOTAL: Final = 10
"""A smaller step gets no lines. Its time goes to waiting, of which a count such as 1 of 1 says nothing."""


@contextmanager
def show_progress() -> Iterator[ProgressCallback]:
    """Show one bar for all steps on a terminal, and otherwise periodic lines."""
    if not sys.stderr.isatty():
        yield line_progress()
        return
    from rich.console import Console  # Rich is slow to import.
    from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeRemainingColumn

    columns = (TextColumn("{task.description}"), BarColumn(), MofNCompleteColumn(), TimeRemainingColumn())
    terminal = Console(file=unescaped_stderr())  # The bar moves the cursor, which sys.stderr would escape.
    with Progress(*columns, console=terminal, transient=True, redirect_stdout=False, redirect_stderr=False) as bar:
        task = bar.add_task("", total=None)

        def on_progress(description: str, done: int, total: int) -> None:
            if description != bar.tasks[0].description:
                bar.reset(task, description=description)  # This restarts the estimate of the remaining time.
            bar.update(task, completed=done, total=total)

        yield on_progress


def line_progress() -> ProgressCallback:
    """Return a callback that prints a line every few seconds, and so nothing for a quick command."""
    last_s = started_s = system.monotonic()
    step, done_at_start = "", 0

    def on_progress(description: str, done: int, total: int) -> None:
        nonlocal last_s, started_s, step, done_at_start
        now_s = system.monotonic()
        if description != step:  # Each step has its own speed.
            step, started_s, done_at_start = description, now_s, done
        if now_s - last_s < _LINE_PERIOD_S or total < _MIN_LINE_TOTAL:
            return
        last_s = now_s
        line = f"{description}: {done:,} of {total:,}"
        if done_at_start < done < total:
            remaining_s = (now_s - started_s) / (done - done_at_start) * (total - done)
            line += f", {timedelta(seconds=round(remaining_s))} remaining"
        typer.echo(line, err=True)

    return on_progress
