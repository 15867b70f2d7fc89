"""The DNS options of `dns-api up`, and its early start.

The other options come from the controllers, which take as long to import as everything that a name server needs.
The launcher therefore parses the DNS options first, and imports the whole command while the name servers answer.
"""

import asyncio
import importlib
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partial
from ipaddress import ip_address
from pathlib import Path
from typing import Annotated

import typer
from typer.main import get_command

from dns_api.cli.flags import reject_repeated_options, with_option_groups
from dns_api.cli.run.config_file import DEFAULT_DATA_DIR, ConfigFileCommand, ConfigOption
from dns_api.cli.run.logs import LogFormat, LogFormatOption, LogLevel, LogLevelOption, prepare_service
from dns_api.cli.run.server import ServerOptions, parse_addresses, parse_server_group
from dns_api.standalone.up.config import SERVER_NAME
from dns_api.standalone.up.dns.groups import DnsSettings, build_configs
from dns_api.standalone.up.name_servers import NameServers
from lib.base.child import Child
from lib.base.event_loop import EventLoop
from server.config import Address


@dataclass(frozen=True, slots=True)
class DnsOptions:
    """The options of `dns-api up` that its name servers depend on."""

    server: ServerOptions
    data_dir: Annotated[Path, typer.Option(metavar="DIR", help="Directory for persistent state.")] = DEFAULT_DATA_DIR
    dns: Annotated[
        list[str] | None,
        typer.Option(
            help="DNS listen address, like --listen. Repeatable. Default: 127.0.0.1:1053.", metavar="[HOST]:PORT"
        ),
    ] = None
    server_group: Annotated[
        list[str] | None,
        typer.Option(
            help="Serve the zones of a server group on this address, apart from all others. Repeatable.",
            metavar="NAME=[HOST]:PORT",
        ),
    ] = None
    follow_cnames_in: Annotated[
        list[str] | None,
        typer.Option(help="Exempt this --server-group from --no-follow-cnames. Repeatable.", metavar="NAME"),
    ] = None
    log_level: LogLevelOption = LogLevel.WARNING
    log_format: LogFormatOption = LogFormat.TEXT

    def build_servers(self) -> NameServers:
        """Return the name servers, which are not running yet. Raises typer.BadParameter."""
        config = self.server.build_config(SERVER_NAME)
        if self.dns:
            others = config.listen if self.server.listeners.listen else ()
            config = replace(config, listen=parse_addresses(self.dns, "--dns") + others)
        groups = _parse_server_groups(self.server_group or [], config.listen)
        following = self.follow_cnames_in or []
        if unknown := [each for each in following if each not in groups]:
            message = f"the group {unknown[0]!r} is not served; add --server-group {unknown[0]}=HOST:PORT"
            raise typer.BadParameter(message, param_hint="--follow-cnames-in")
        prepare = partial(prepare_service, self.log_format, self.log_level)
        return NameServers(DnsSettings(self.data_dir, build_configs(config, groups, following), prepare))


@dataclass(frozen=True, slots=True)
class EarlyStart:
    """Name servers that were started before the whole command line was parsed, and their event loop."""

    options: DnsOptions
    servers: NameServers
    runner: asyncio.Runner

    def take_over(self, options: DnsOptions) -> bool:
        """Return whether the servers have these options, and stop them if not.

        The first parse can mistake the value of an option that it does not know, such as `-fnew.yaml`, for its own.
        """
        if options != self.options:
            self.runner.run(self.servers.stop())
        return options == self.options


@contextmanager
def start_early(args: list[str], command_module: str, child: Child) -> Iterator[EarlyStart | None]:
    """Answer from the snapshots while importing the command. `args` follow `up`. Yield None if they are invalid."""
    parsed = _parse_dns_options(args)
    if parsed is None:
        child.end()
        yield None
        return
    options, servers = parsed
    servers.adopt(child)

    async def answer_and_import() -> None:
        asyncio.get_running_loop().add_signal_handler(signal.SIGHUP, servers.reload_requested.set)
        await servers.start_early()
        await asyncio.to_thread(importlib.import_module, command_module)

    servers.settings.prepare_process()
    with asyncio.Runner(loop_factory=EventLoop) as runner:
        try:
            if servers.has_record():
                runner.run(answer_and_import())
            yield EarlyStart(options, servers, runner)
        finally:
            runner.run(servers.stop())


class _PartialCommand(ConfigFileCommand):
    has_all_options = False


def _parse_dns_options(args: list[str]) -> tuple[DnsOptions, NameServers] | None:
    """Return None for invalid options, which the whole command then reports."""
    found: list[DnsOptions] = []

    def collect(options: DnsOptions, config: ConfigOption = None) -> None:
        found.append(options)

    app = typer.Typer(add_completion=False)
    settings = {"ignore_unknown_options": True, "allow_extra_args": True}
    app.command(cls=_PartialCommand, context_settings=settings)(with_option_groups(collect))
    command = get_command(app)
    reject_repeated_options(command)
    try:
        with command.make_context("up", list(args)) as context:
            command.invoke(context)
        return found[0], found[0].build_servers()
    except typer.TyperException:
        return None


def _parse_server_groups(texts: list[str], default: tuple[Address, ...]) -> dict[str, tuple[Address, ...]]:
    """Return the listen addresses of each group. Raises typer.BadParameter."""
    groups: dict[str, tuple[Address, ...]] = {}
    for text in texts:
        name, equals, listen = text.partition("=")
        if not equals:
            raise typer.BadParameter(f"must be NAME=[HOST]:PORT, got {text!r}", param_hint="--server-group")
        addresses = parse_addresses([listen], "--server-group")
        # Sockets can share a port, and the kernel would then spread the queries over both groups.
        taken = {*default, *(address for each in groups.values() for address in each)}
        if any(_overlap(address, other) for address in addresses for other in taken):
            raise typer.BadParameter(
                f"{listen} overlaps another DNS address; each group needs its own", param_hint="--server-group"
            )
        groups[name] = (*groups.get(parse_server_group(name), ()), *addresses)
    return groups


def _overlap(one: Address, other: Address) -> bool:
    """Return whether two listen addresses can receive the same query. Port 0 picks a free port."""
    if not one.port or one.port != other.port:
        return False
    hosts = ip_address(one.host), ip_address(other.host)
    has_wildcard = any(each.is_unspecified for each in hosts)
    return hosts[0] == hosts[1] or (has_wildcard and hosts[0].version == hosts[1].version)
