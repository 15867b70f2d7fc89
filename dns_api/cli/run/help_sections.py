"""Help output that is short by default, and has all options and subcommands on request."""

from collections.abc import Callable, Collection, Mapping
from typing import Annotated, Any, Final, override

import typer
from typer.core import TyperCommand, TyperGroup

_META_KEY: Final = "dns-api.help-all"


def format_full_help(context: Any) -> str:  # Typer's types are private.
    """Return the help of any command, with all of its options."""
    context.meta[_META_KEY] = True
    return str(context.command.get_help(context))


def is_full_help(context: Any) -> bool:
    return bool(context.meta.get(_META_KEY))


def _print_full_help(context: typer.Context, requested: bool) -> None:
    if requested:
        typer.echo(format_full_help(context))
        raise typer.Exit


HelpAllOption = Annotated[
    bool, typer.Option("--help-all", is_eager=True, callback=_print_full_help, help="Show the complete help and exit.")
]


def build_command_group(name: str, summary: str, *, rare: Collection[str], rare_topics: str) -> typer.Typer:
    """Build a group of subcommands, whose help lists those in `rare` only with --help-all.

    The short help ends with a sentence that names `rare_topics`. Shell completion still offers every subcommand.
    """

    class Group(TyperGroup):
        @override
        def format_commands(self, ctx: Any, formatter: Any) -> None:  # Typer's types are private.
            if is_full_help(ctx):
                super().format_commands(ctx, formatter)
                return
            rows = [(key, command.get_short_help_str()) for key, command in self.commands.items() if key not in rare]
            with formatter.section("Commands"):
                formatter.write_dl(rows)
            formatter.write_paragraph()
            formatter.write_text(f"See `dns-api {name} --help-all` for {rare_topics}.")

    return typer.Typer(name=name, help=summary, cls=Group, callback=_group_options, no_args_is_help=True)


def _group_options(help_all: HelpAllOption = False) -> None:
    """Declare the options of a group. Their own callbacks handle them."""


def format_sections(
    command: TyperCommand,
    context: Any,
    formatter: Any,
    *,
    summaries: Mapping[str, str],
    titles: tuple[str, ...],
    section_of: Callable[[str], str],
) -> None:
    """Write the options in `summaries` with that text or, for the full help, each under `section_of(its name)`."""
    records = {str(each.name): each.get_help_record(context) for each in command.get_params(context)}
    sections: dict[str, list[tuple[str, str]]] = {title: [] for title in titles}
    if is_full_help(context):
        for name, record in records.items():
            if record:
                sections[section_of(name)].append(record)
    else:
        sections[titles[0]] = [(record[0], text) for name, text in summaries.items() if (record := records[name])]
    for title, rows in sections.items():
        if rows:
            with formatter.section(title):
                formatter.write_dl(rows)
