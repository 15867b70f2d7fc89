"""`dns-api up`: run all components on this machine."""

import sys
from contextlib import suppress
from dataclasses import dataclass, fields, replace
from functools import partial
from pathlib import Path
from typing import Annotated, Any, Final, get_type_hints, override

import typer

from controllers.apps.registry import AppsConfig
from controllers.apps.update.dyndns_server import DyndnsListenError
from controllers.audit.resolver import AuditConfig
from controllers.providers.shared.health.monitor import HealthConfig
from controllers.registry import REGISTRATIONS
from dns_api.cli.flags import as_usage_error, parse_address, with_option_groups
from dns_api.cli.run.config_file import ConfigFileCommand, ConfigOption, config_file_of, settings_of
from dns_api.cli.run.dyndns_options import DyndnsOptions
from dns_api.cli.run.help_sections import HelpAllOption, format_sections
from dns_api.cli.run.manager_options import UP_DEFAULT_PROVIDERS, ProviderFactory, with_up_options
from dns_api.cli.run.process import flatten_exceptions, share_one_heap, tune_gc
from dns_api.cli.run.server import ServerOptions
from dns_api.cli.run.up_dns import DnsOptions, EarlyStart
from dns_api.standalone.apiserver.server import ListenError as ApiListenError
from dns_api.standalone.store.errors import DataDirError
from dns_api.standalone.up.config import SYSTEM_NAMESPACE, Reload, ReloadError, UpConfig
from dns_api.standalone.up.console_proxy import read_proxy_secret
from dns_api.standalone.up.console_tls import ConsoleCertificate
from dns_api.standalone.up.dns.channel import CallError
from dns_api.standalone.up.name_servers import NameServers
from dns_api.standalone.up.run import up
from dns_api.standalone.up.terminal import Terminal
from dns_api.standalone.up.web_console import DEFAULT_PORT
from lib.base import system
from lib.base.paths import exists, is_dir
from lib.kube.client import Client
from lib.kube.errors import KubeError
from lib.kube.objects import Manifest
from server.config import ServerConfig
from server.listening.sockets import ListenError as DnsListenError

EXPECTED_ERRORS = (CallError, DnsListenError, KubeError, DataDirError, ApiListenError, DyndnsListenError, TimeoutError)


_COMMON, _CONSOLE, _PROVIDERS, _SOURCES = "Common options", "Web console", "Providers", "Records from sources"
_DYNDNS: Final = "dyndns2 and the PowerDNS API"
_AUDIT: Final = "Audit"
_OTHER: Final = "Other options"
_PROVIDER_SUMMARIES: Final = {
    f"{each.name}_controller_enabled": f"Manage zones in {each.title}. Default: off."
    for each in REGISTRATIONS
    if each.name not in UP_DEFAULT_PROVIDERS
}
_SUMMARIES: Final = {
    "config": "Options file. Default: DIR/config.toml.",
    "check": "Check the options and exit.",
    "data_dir": "Where to keep data. Default: .dns-api.",
    "dns": "DNS address. Default: 127.0.0.1:1053.",
    "console": f"Web console. Default: 127.0.0.1:{DEFAULT_PORT}.",
    "api": "API address. Default: 127.0.0.1:6553.",
    **_PROVIDER_SUMMARIES,
    "server_group": "Serve another view on this address.",
    "health_check_networks": "Turn on health checks of this network.",
    "manifests": "Apply manifests, also when they change.",
    "help_all": "Show all options.",
}
"""The options in `--help`, which must fit on one screen."""
_COMMON_OPTIONS: Final = {*_SUMMARIES, "prune", "log_level", "help"} - {
    "console",
    "health_check_networks",
    *_PROVIDER_SUMMARIES,
}
_SERVER_SECTIONS: Final = {
    "transfers": "Zone transfers",
    "listeners": "Name server listeners",
    "zones": "Zone files",
    "answers": "Answers",
    "identity": "Answers",
    "limits": "Limits",
    "logging": "Logging",
}
"""The section for each group of ServerOptions."""


def _section_of(option: str) -> str:
    if option in _COMMON_OPTIONS:
        return _COMMON
    if option.startswith("console"):
        return _CONSOLE
    if option.startswith("dyndns"):
        return _DYNDNS
    if option.startswith("audit_"):
        return _AUDIT
    if option == "follow_cnames_in":
        return _SERVER_SECTIONS["answers"]
    if option == "log_format":
        return _SERVER_SECTIONS["logging"]
    if option.startswith(("health_check_", *(f"{each.name}_" for each in REGISTRATIONS))):
        return _PROVIDERS
    if option.startswith(("endpoint_", "ingress_", "ignore_ingress_", "istio_")) or option.endswith(
        ("_source_enabled", "_filter")
    ):
        return _SOURCES
    groups = get_type_hints(ServerOptions)
    for group, title in _SERVER_SECTIONS.items():
        if any(field.name == option for field in fields(groups[group])):
            return title
    return _OTHER


_TITLES: Final = (_COMMON, _CONSOLE, _PROVIDERS, _SOURCES, _DYNDNS, _AUDIT, *_SERVER_SECTIONS.values(), _OTHER)
_RELOADABLE_SECTIONS: Final = frozenset({_PROVIDERS, _SOURCES, _DYNDNS, _AUDIT})
"""The options that make up the fields in `UpConfig.with_reloadable`."""


@dataclass(frozen=True, slots=True)
class _Settings:
    """The checked options. Nothing is running yet."""

    config: UpConfig
    dns: DnsOptions
    servers: NameServers


class _UpCommand(ConfigFileCommand):
    """`up_command` only checks the options, so that a reload can call it again. This class runs the result."""

    @override
    def format_options(self, ctx: Any, formatter: Any) -> None:  # Typer's types are private.
        format_sections(self, ctx, formatter, summaries=_SUMMARIES, titles=_TITLES, section_of=_section_of)

    def read_settings(self, ctx: Any) -> _Settings:
        settings: _Settings = super().invoke(ctx)
        file = config_file_of(ctx)
        for key in file.overridden:
            typer.echo(f"warning: {file.path}: {key} is ignored, because a flag or variable sets it", err=True)
        return settings

    @override
    def invoke(self, ctx: Any) -> None:
        settings = self.read_settings(ctx)
        if ctx.params["check"]:
            _check_server_files(settings.servers.settings.default)
            typer.echo("The options are valid.")
        else:
            _run(settings, _Reloader(self, ctx), ctx.find_object(EarlyStart))


class _Reloader:
    """A reader of the configuration file that compares it with the settings in effect."""

    def __init__(self, command: _UpCommand, context: Any) -> None:
        self._command, self._parent = command, context.parent
        self._args = config_file_of(context).args
        self._in_effect: dict[str, object] = dict(context.params)

    def __call__(self) -> Reload:
        try:
            with self._command.make_context("up", list(self._args), self._parent) as context:
                config = self._command.read_settings(context).config
        except typer.BadParameter as error:
            raise ReloadError(error.format_message()) from error
        except typer.Exit as error:  # The reason has been printed.
            raise ReloadError("a provider cannot be enabled") from error
        names = {key: str(option.name) for key, option in settings_of(self._command).items()}
        changed = [key for key, name in names.items() if context.params[name] != self._in_effect[name]]
        reloadable = [key for key in changed if _section_of(names[key]) in _RELOADABLE_SECTIONS]
        values = {names[key]: context.params[names[key]] for key in reloadable}
        others = [key for key in changed if key not in reloadable]
        return Reload(config, reloadable, others, commit=partial(self._in_effect.update, values))


def register(app: typer.Typer) -> None:
    app.command("up", cls=_UpCommand)(with_option_groups(with_up_options(up_command)))


def up_command(
    context: typer.Context,
    providers: ProviderFactory,
    apps: AppsConfig,
    health: HealthConfig,
    audit: AuditConfig,
    dns_options: DnsOptions,
    dyndns_options: DyndnsOptions,
    manifests: Annotated[
        list[Path] | None,
        typer.Option(
            "--filename",
            "-f",
            metavar="FILE|DIR",
            help="Manifests to apply at startup and whenever they change, including subdirectories. Repeatable.",
        ),
    ] = None,
    prune: Annotated[
        bool, typer.Option("--prune", help="Delete objects whose manifests were removed from the -f paths.")
    ] = False,
    api: Annotated[
        str, typer.Option(help="API listen address. Always uses TLS and a token.", metavar="HOST:PORT")
    ] = "127.0.0.1:6553",
    console: Annotated[
        str,
        typer.Option(help="Web console address. If the port is taken, a free one is used.", metavar="HOST:PORT|off"),
    ] = f"127.0.0.1:{DEFAULT_PORT}",
    console_certificate: Annotated[
        Path | None,
        typer.Option(metavar="FILE", help="PEM certificate chain, which enables HTTPS. Reloaded on change."),
    ] = None,
    console_key: Annotated[
        Path | None, typer.Option(metavar="FILE", help="Unencrypted PEM private key of that certificate.")
    ] = None,
    console_proxy_secret: Annotated[
        Path | None, typer.Option(metavar="FILE", help="Password of a single sign-on proxy in front of the console.")
    ] = None,
    # Only `make run` passes this option.
    example: Annotated[Path | None, typer.Option(hidden=True, exists=True, file_okay=False)] = None,
    config: ConfigOption = None,
    check: Annotated[
        bool, typer.Option("--check", help="Check the options and the files that they name, and exit.")
    ] = False,
    help_all: HelpAllOption = False,
) -> _Settings:
    """Run the API server, manager and name server on this machine.

    Each option can also be set in the file, as in: dns = ["192.0.2.53:53"]. SIGHUP reloads it, and lists the changes
    that need a restart.
    """
    _check_paths(manifests or [], dns_options.data_dir, prune=prune)
    servers = dns_options.build_servers()
    config_file = config_file_of(context).path
    up_config = UpConfig(
        config_file=config_file,
        data_dir=dns_options.data_dir,
        manifests=tuple(manifests or ()),
        api=parse_address(api, "--api", listening=True),
        web_console=None if console == "off" else parse_address(console, "--console", listening=True),
        console_certificate=_check_certificate(console_certificate, console_key),
        console_proxy_secret=_read_proxy_secret(console_proxy_secret),
        dyndns=dyndns_options.build_config(allow_plain=True),
        example=example,
        prune=prune,
        providers=providers(SYSTEM_NAMESPACE),
        apps=apps,
        health=replace(health, config_file=str(config_file)),
        audit=audit,
        check_zone_edit=_check_zone_edit,
    )
    return _Settings(up_config, dns_options, servers)


async def _check_zone_edit(client: Client, old: Manifest, new: Manifest) -> list[str]:
    if old["spec"] == new["spec"]:
        return []
    from dns_api.operations.change.lost_grants import check_replaced_zone  # Slow to import.

    return await check_replaced_zone(client, old, new)


def _run(settings: _Settings, reloader: _Reloader, early: EarlyStart | None) -> None:
    config, dns_options = settings.config, settings.dns

    share_one_heap()
    terminal = Terminal(sys.stdout)
    try:
        if early is not None and early.take_over(dns_options):
            tune_gc()
            early.runner.run(up(config, early.servers, terminal, reloader))
        else:
            system.serve(
                partial(up, config, settings.servers, terminal, reloader),
                settings.servers.settings.prepare_process,
            )
    except (*EXPECTED_ERRORS, ExceptionGroup) as error:
        texts = [_format_error(each, config) for each in flatten_exceptions(error)]
        if not all(texts):
            raise
        for text in dict.fromkeys(texts):
            typer.echo(f"error: {text}", err=True)
        raise typer.Exit(1) from error


def _check_paths(manifests: list[Path], data_dir: Path, *, prune: bool) -> None:
    if prune and not manifests:
        raise typer.BadParameter("requires -f", param_hint="--prune")
    for path in manifests:
        if not exists(path):
            raise typer.BadParameter(f"{path}: no such file or directory", param_hint="-f")
    with suppress(OSError):  # Permission errors are reported when the directory is opened.
        if exists(data_dir) and not is_dir(data_dir):
            raise typer.BadParameter(f"{data_dir} is not a directory", param_hint="--data-dir")


def _check_server_files(config: ServerConfig) -> None:
    from server.process import STARTUP_ERRORS, check_files  # Otherwise, only the name server's process imports this.

    try:
        system.run(check_files(config))
    except STARTUP_ERRORS as error:
        hint = "; ~ is not expanded, so write the full path" if "~/" in str(error) else ""
        raise typer.BadParameter(f"{error}{hint}") from error


def _read_proxy_secret(path: Path | None) -> bytes:
    with as_usage_error("--console-proxy-secret"):
        return b"" if path is None else read_proxy_secret(path)


def _check_certificate(chain: Path | None, key: Path | None) -> ConsoleCertificate | None:
    if chain is None and key is None:
        return None
    if chain is None or key is None:
        raise typer.BadParameter("HTTPS requires both flags", param_hint="--console-certificate, --console-key")
    certificate = ConsoleCertificate(chain, key)
    try:
        certificate.load()
    except OSError as error:
        message = f"cannot use the certificate {chain} with the key {key}: {error.strerror}"
        raise typer.BadParameter(message, param_hint="--console-certificate") from error
    return certificate


def _format_error(error: Exception, config: UpConfig) -> str:
    """Format an expected error, or return an empty string for an unexpected one."""
    # Only `make run` passes an example. That command takes variables, so the name of a flag would not help its user.
    is_make_run = config.example is not None
    match error:
        case ApiListenError() if is_make_run:
            return f"{error}; choose another one, as in `make run API=127.0.0.1:7443`"
        case ApiListenError():
            return f"{error}; choose another one with --api"
        case DnsListenError() if is_make_run:
            return f"{error}; `make run DNS=127.0.0.1:7353` sets the DNS address, and {config.config_file} any other"
        case DnsListenError():
            return f"{error}; check --dns, --listen, --server-group, --tls-listen and --http"
        case KubeError():
            return f"cannot install the built-in resources: {error.message}"
        case TimeoutError():
            return "timed out waiting for the CRDs to be established; check the system load and try again"
        case _:
            return str(error) if isinstance(error, EXPECTED_ERRORS) else ""
