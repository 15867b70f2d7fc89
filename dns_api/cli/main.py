"""The `dns-api` entry point.

Each subcommand's module provides `register(app)` and is imported only when that subcommand runs. This keeps
startup fast and lets the name server run without the other commands' dependencies.
"""

import atexit
import errno
import gc
import importlib
import os
import signal
import sys
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from types import FrameType, ModuleType
from typing import Annotated, Any, Final, NoReturn, override

import typer

from dns_api.cli.flags import HELP_FLAGS, RootGroup, add_group, placeholder_command, with_option_groups
from dns_api.cli.run.help_sections import HelpAllOption, is_full_help
from dns_api.cli.run.process import GC_THRESHOLDS
from dns_api.cli.startup import QUICK_COMMANDS, prepare_quick_command
from lib.base.extras import exit_on_missing_extra
from lib.base.log_import import import_structlog

EVERYDAY_TASKS: Final = {
    "Get started": {
        "up": ("dns_api.cli.run.up", "Run the API server, manager and name server on this machine."),
        "console": ("dns_api.cli.console.command", "Serve the web console for any cluster."),
        "migrate": ("dns_api.cli.migrate.command", "Migrate records from another DNS controller."),
    },
    "Manage DNS": {
        "zone": ("dns_api.cli.zone.command", "Create, configure, import and export zones."),
        "record": ("dns_api.cli.record.command", "Add, set, delete and list records."),
        "dnssec": ("dns_api.cli.dnssec", "Sign zones and manage their keys."),
        "name-server": ("dns_api.cli.name_server_command", "Add, list and delete name servers."),
    },
    "Work with files and manifests": {
        "sync": ("dns_api.cli.sync", "Make the zones equal to a directory of zone files and manifests."),
        "plan": ("dns_api.cli.plan.command", "Preview the changes that manifests would make."),
        "apply": ("dns_api.cli.objects.apply", "Apply manifests."),
        "get": ("dns_api.cli.objects.get", "List objects."),
        "describe": ("dns_api.cli.objects.describe", "Show an object, its conditions and its events."),
        "wait": ("dns_api.cli.objects.wait", "Wait for a condition or for deletion."),
        "delete": ("dns_api.cli.objects.delete", "Delete objects."),
    },
    "Find problems": {
        "doctor": ("dns_api.cli.doctor.command", "Diagnose an installation and suggest fixes."),
        "trace": ("dns_api.cli.trace", "Find out whether a name works and, if not, why."),
        "verify": ("dns_api.cli.verify", "Compare live DNS answers with a Zone's RecordSets."),
    },
    "Give access": {
        "token": ("dns_api.cli.token_command", "Give people and scripts access to `dns-api up`."),
        "key": ("dns_api.cli.key", "Manage update keys (RFC 2136, dyndns2, PowerDNS API)."),
    },
}
"""The module and the summary of each command, under the headings of the help."""
RARE_TASKS: Final = {
    "Back up and repair": {
        "backup": ("dns_api.cli.backup", "Save all DNS objects and their ownership to a file."),
        "restore": ("dns_api.cli.restore", "Restore a backup."),
        "ownership": ("dns_api.cli.ownership.command", "Inspect and manage record ownership."),
        "withdrawal": ("dns_api.cli.withdrawal", "List or archive address withdrawals, or waive their verification."),
        "uninstall": ("dns_api.cli.uninstall", "Remove the finalizers that are left after `helm uninstall`."),
    },
    "Run one component": {
        "server": ("dns_api.cli.run.server", "Run the name server."),
        "manager": ("dns_api.cli.run.manager", "Run the controller manager."),
        "update-gateway": ("dns_api.cli.run.update_gateway", "Run the gateway for dynamic updates."),
    },
}
"""The commands that only --help-all lists."""
ALL_TASKS: Final = EVERYDAY_TASKS | RARE_TASKS
COMMANDS: Final = {name: command for commands in ALL_TASKS.values() for name, command in commands.items()}

EXIT_INTERRUPTED: Final = 128 + signal.SIGINT
COMMAND_EXTRAS: Final = {"manager": "standalone"}
"""Commands that use several extras, and the extra that installs all of them."""
_COMMANDS_WITH_LOGS: Final = frozenset({"manager", "server", "up", "update-gateway", "plan", "sync", "zone import"})
"""The services, and the commands that load structlog through admission."""


@contextmanager
def _distinct_from_changes(is_plan: bool) -> Iterator[None]:
    """Make a usage error of `dns-api plan` exit with 1. A job takes 2 for a valid plan with changes, and would pass."""
    try:
        yield
    except typer.TyperException as error:
        if is_plan:
            error.exit_code = 1
        raise


class _TaskGroup(RootGroup):
    """The top-level command, whose help lists the commands by task."""

    @override
    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        with _distinct_from_changes("plan" in args):
            return super().parse_args(ctx, args)

    @override
    def invoke(self, ctx: Any) -> Any:
        try:
            return super().invoke(ctx)
        except typer.TyperException:
            with _distinct_from_changes(ctx.invoked_subcommand == "plan"):
                raise

    @override
    def format_options(self, ctx: Any, formatter: Any) -> None:  # Typer's types are private.
        tasks = ALL_TASKS if is_full_help(ctx) else EVERYDAY_TASKS
        width = max(map(len, COMMANDS))
        for title, commands in tasks.items():
            with formatter.section(title):
                formatter.write_dl([(name.ljust(width), summary) for name, (_, summary) in commands.items()])
        if is_full_help(ctx):
            with formatter.section("Options"):
                formatter.write_dl([record for each in self.get_params(ctx) if (record := each.get_help_record(ctx))])
        else:
            formatter.write_paragraph()
            formatter.write_text("For backups, repairs, daemons and shell completion, see `dns-api --help-all`.")


def build_app(command_name: str | None, subcommand: str = "") -> typer.Typer:
    """Build the CLI, loading only `command_name`. The other commands are placeholders for the help output."""
    app = typer.Typer(
        name="dns-api",
        cls=_TaskGroup,
        no_args_is_help=True,
        add_completion=True,
        pretty_exceptions_enable=False,
        rich_markup_mode=None,  # Plain, unwrapped errors are easier to search for and to parse.
        context_settings={"help_option_names": ["--help", "-h"]},
    )
    app.callback()(_global_options)
    for name, (module, text) in COMMANDS.items():
        if name == command_name:
            _add_command(app, name, importlib.import_module(module), subcommand)
        else:
            app.command(name, help=text)(placeholder_command)
    return app


def _add_command(app: typer.Typer, name: str, module: ModuleType, subcommand: str) -> None:
    """Add a module's command. The command `update-gateway` is the function `update_gateway_command`.

    A module can instead list the functions of a group in `SUBCOMMANDS`, or add the command itself in `register`.
    """
    if name in ("record", "zone"):  # Their subcommands are loaded on demand too.
        module.register(app, subcommand)
    elif hasattr(module, "register"):
        module.register(app)
    elif hasattr(module, "SUBCOMMANDS"):
        _, summary = COMMANDS[name]
        add_group(app, typer.Typer(name=name, help=summary, no_args_is_help=True), *module.SUBCOMMANDS)
    else:
        function = getattr(module, f"{name.replace('-', '_')}_command")
        app.command(name)(with_option_groups(function))


def _print_version(requested: bool) -> None:
    if requested:
        from importlib.metadata import version  # Slow to import.

        typer.echo(f"dns-api {version('dns-api')}")
        raise typer.Exit


def _global_options(
    show_version: Annotated[
        bool, typer.Option("--version", is_eager=True, callback=_print_version, help="Show the version and exit.")
    ] = False,
    help_all: HelpAllOption = False,
) -> None:
    """Manage DNS with Kubernetes resources and serve it from an authoritative name server."""


def _exit_on_signal(signum: int, _: FrameType | None) -> NoReturn:
    raise SystemExit(128 + signum)


def _completion_args() -> list[str]:
    """Return the arguments being completed, or an empty list outside shell completion."""
    line = os.environ.get("COMP_WORDS") or os.environ.get("_TYPER_COMPLETE_ARGS") or ""
    return line.split()[1:] if "_DNS_API_COMPLETE" in os.environ else []


def _find_subcommand(args: list[str], command_name: str) -> str:
    """Return the argument after the command, or "" if an option comes first. A group without one shows its help."""
    return [*args, "--help"][1] if args[:1] == [command_name] else ""


def _start_early(args: list[str]) -> AbstractContextManager[object]:
    """Let `dns-api up` answer DNS queries before its command is imported."""
    if args[:1] != ["up"] or not {*HELP_FLAGS, "--check"}.isdisjoint(args):
        return nullcontext()
    from dns_api.standalone.up.dns import MAIN_MODULE
    from lib.base import system

    child = system.start_child(MAIN_MODULE)  # It imports its modules while this process does.
    atexit.register(child.end)
    from dns_api.cli.run.up_dns import start_early

    return start_early(args[1:], COMMANDS["up"][0], child)


def main(arguments: Sequence[str] | None = None) -> None:
    """Run the CLI. `arguments` defaults to `sys.argv[1:]`."""
    if os.getpid() == 1:  # PID 1 ignores signals that have no handler.
        signal.signal(signal.SIGTERM, _exit_on_signal)
    if arguments is None:  # Not embedded: avoid garbage collection passes during imports and at exit.
        gc.set_threshold(*GC_THRESHOLDS)
        atexit.register(gc.freeze)
    args = list(sys.argv[1:] if arguments is None else arguments)
    command_name = next((arg for arg in args or _completion_args() if not arg.startswith("-")), "")
    try:
        with exit_on_missing_extra(f"dns-api {command_name}", COMMAND_EXTRAS.get(command_name)):
            if arguments is None and command_name in QUICK_COMMANDS:
                prepare_quick_command(command_name)
            subcommand = _find_subcommand(args, command_name)
            if arguments is None and not _COMMANDS_WITH_LOGS.isdisjoint((command_name, f"{command_name} {subcommand}")):
                import_structlog()
            with _start_early(args) if arguments is None else nullcontext() as early:
                build_app(command_name, subcommand)(args, prog_name="dns-api", obj=early)
    except KeyboardInterrupt:  # The command has not installed its own signal handlers.
        raise SystemExit(EXIT_INTERRUPTED) from None
    except MemoryError:
        typer.echo(
            "error: the input needs more memory than this process may use; split it, or raise the limit", err=True
        )
        raise SystemExit(1) from None
    except OSError as error:
        if not error.filename and error.errno != errno.ENOSPC:
            raise
        where = f"{error.filename}: " if error.filename else ""
        typer.echo(f"error: {where}{error.strerror}", err=True)
        raise SystemExit(1) from error


if __name__ == "__main__":
    main()
