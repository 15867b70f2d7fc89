"""Help output with the options in titled sections."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from typer.core import TyperCommand


def sectioned_command(titles: tuple[str, ...], section_of: Callable[[str], str]) -> type[TyperCommand]:
    """Return a command class that lists each option under `section_of(parameter name)`, in the order of `titles`."""

    class SectionedCommand(TyperCommand):
        def format_options(self, ctx: Any, formatter: Any) -> None:  # Typer's types are private.
            sections: dict[str, list[tuple[str, str]]] = {title: [] for title in titles}
            for parameter in self.get_params(ctx):
                if record := parameter.get_help_record(ctx):
                    sections[section_of(str(parameter.name))].append(record)
            for title, records in sections.items():
                if records:
                    with formatter.section(title):
                        formatter.write_dl(records)

    return SectionedCommand
