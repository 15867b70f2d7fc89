"""`dns-api zone`: the list of its subcommands, which are imported only when they run."""

import importlib
from typing import Final

import typer

from dns_api.cli.flags import HELP_FLAGS, placeholder_command, with_option_groups
from dns_api.cli.run.help_sections import build_command_group

SUBCOMMANDS: Final = {
    "create": ("lifecycle_command", "Create a zone and wait until it is served."),
    "list": ("list_command", "List zones with their provider and status."),
    "show": ("settings_command", "Show a zone's status and settings, and the records to enter at the registrar."),
    "set": ("settings_command", "Change the settings of one or more zones, after showing a plan."),
    "grant": ("grant_command", "Let another namespace publish names in your zone, or take them away."),
    "sources": ("views_command", "Show or change which Services, Ingresses and routes a zone publishes."),
    "include": (
        "views_command",
        "Publish the records of another zone too, unless this zone's own records override them.",
    ),
    "confirm": (
        "approval_command",
        "Show a blocked change, or the names that an edit of the source settings has frozen, and confirm it.",
    ),
    "convert": ("secondary_command", "Turn a secondary zone into a primary zone, without a gap."),
    "retransfer": (
        "secondary_command",
        "Transfer a secondary zone again, even if the primary's serial is the same or lower.",
    ),
    "move": ("move_command", "Move a zone to another provider, class or server group without an interruption."),
    "delete": ("lifecycle_command", "Delete a zone."),
    "undelete": (
        "lifecycle_command",
        "Cancel the deletion of a Zone that is still terminating, and bring back the records that were deleted with it.",
    ),
    "history": ("history_command", "Show the recent changes to records and settings, oldest first."),
    "undo": ("undo_command", "Take back one action and keep later edits, after showing a plan."),
    "rollback": ("undo_command", "Restore a zone's records to an earlier revision, after showing a plan."),
    "evict": ("eviction_command", "Delete another namespace's records from your zone, and keep them out."),
    "import": ("import_command", "Convert zones from files or a live server to Zone and RecordSet manifests."),
    "export": ("export_command", "Export a Zone and its RecordSets as a zone file (RFC 1035)."),
}
"""The module of each subcommand in this package, and the first sentence of its help.

The module defines the function NAME_command, and may replace its docstring with NAME_HELP.
"""
_RARE_SUBCOMMANDS: Final = ("sources", "include", "confirm", "convert", "retransfer", "move", "undelete", "evict")


def register(app: typer.Typer, subcommand: str = "") -> None:
    """Add the command group.

    If `subcommand` names one or asks for the help, no other module is imported. That of `import` loads every provider.
    """
    commands = build_command_group(
        "zone",
        "Create, configure, import, export and roll back zones.",
        rare=_RARE_SUBCOMMANDS,
        rare_topics="sources, views, moves, secondary zones and repairs",
    )
    needs_all = subcommand not in SUBCOMMANDS and subcommand not in HELP_FLAGS
    for name, (module_name, summary) in SUBCOMMANDS.items():
        if name == subcommand or needs_all:
            module = importlib.import_module(f"dns_api.cli.zone.{module_name}")
            text = getattr(module, f"{name.upper()}_HELP", None)
            commands.command(name, help=text)(with_option_groups(getattr(module, f"{name}_command")))
        else:
            commands.command(name, help=summary)(placeholder_command)
    app.add_typer(commands)
