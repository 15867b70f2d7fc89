"""Connection flags and API error reporting for the client commands."""

import os
import ssl
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Annotated, Final

import aiohttp
import typer

from dns_api.operations.change.action import current_action
from dns_api.operations.change.result import EXIT_ERROR, Result, Status, interrupted
from dns_api.operations.output.errors import CommandError, format_api_error
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.output.notices import Notice, listen
from dns_api.operations.read.warning_headers import receive_warning
from dns_api.standalone.up.instances import select_files
from lib.base import system
from lib.base.paths import is_file
from lib.kube import config
from lib.kube.client import Client
from lib.kube.errors import ConfigError, KubeError, ResourceNotServed, Unauthorized, Unavailable
from lib.kube.journal import keep_journal

KubeconfigOption = Annotated[
    Path | None,
    typer.Option(
        "--kubeconfig",
        metavar="FILE",
        help="Path to the kubeconfig file. Default: $KUBECONFIG, in-cluster config, ~/.kube/config, then a local `dns-api up`.",
    ),
]
ContextOption = Annotated[
    str | None,
    typer.Option(
        "--context",
        metavar="NAME",
        help="Kubeconfig context, or dns-api-up for a local `dns-api up`. Default: the current context.",
    ),
]
NamespaceOption = Annotated[
    str | None,
    typer.Option(
        "--namespace", "-n", metavar="NAME", help="Namespace to use. Default: the context's namespace, or `default`."
    ),
]
SystemNamespaceOption = Annotated[
    str, typer.Option(envvar="POD_NAMESPACE", metavar="NAME", help="Namespace where dns-api is installed.")
]
AllNamespacesOption = Annotated[bool, typer.Option("--all-namespaces", "-A", help="Include all namespaces.")]
SelectorOption = Annotated[
    str | None, typer.Option("--selector", "-l", metavar="LABELS", help="Label selector, such as app=web,tier!=test.")
]
FIELD_MANAGER: Final = "dns-api"
_POD_NAMESPACE_FILE: Final = Path("/var/run/secrets/kubernetes.io/serviceaccount/namespace")


@dataclass(frozen=True, slots=True)
class Connection:
    """An unopened client, its default namespace, and a description of the server for error messages."""

    client: Client
    namespace: str
    server: str
    is_standalone: bool = False

    @property
    def hint(self) -> str:
        """The suggested fix for an unreachable API server."""
        return (
            "start it with `dns-api up`"
            if self.is_standalone
            else "check that it is running and that the address is correct"
        )


type CommandAction = Callable[[Client], Awaitable[int | None]]


def connect(kubeconfig: Path | None, context: str | None, *, is_local: bool = False) -> Connection:
    """Load the client configuration, or print an error and exit. With `is_local`, proxy variables are ignored."""
    try:
        return load_connection(kubeconfig, context, is_local=is_local)
    except ConfigError as error:
        raise fail(error.message, Status.FAILED) from error


def load_connection(kubeconfig: Path | None, context: str | None, *, is_local: bool = False) -> Connection:
    """Like `connect`, but raise ConfigError."""
    files = select_files(kubeconfig, context, lambda text: typer.echo(f"warning: {text}", err=True))
    context = None if files and files.discovered else context
    environ = {} if is_local else dict(os.environ)
    client = config.connect(files, context, environ=environ, field_manager=FIELD_MANAGER, warn=receive_warning)
    client.message = current_action().message
    if files is None:
        return Connection(client, _pod_namespace(), "(in-cluster)")
    resolved = config.read_context(files, context)
    return Connection(client, resolved.namespace, f"{resolved.server} ({files.origin})", files.discovered)


@dataclass(frozen=True, slots=True)
class ConnectionFlags:
    """The option group of commands that work in one namespace."""

    namespace: NamespaceOption = None
    kubeconfig: KubeconfigOption = None
    context: ContextOption = None

    def connect(self, *, all_namespaces: bool = False) -> Connection:
        """Return a connection with the selected namespace, which is empty for all namespaces."""
        connection = connect(self.kubeconfig, self.context)
        return replace(connection, namespace="" if all_namespaces else self.namespace or connection.namespace)

    def run(self, action: Callable[[Client, str], Awaitable[int | None]], *, all_namespaces: bool = False) -> None:
        """Connect, and run an action that takes the open client and the selected namespace. See `run_with_client`."""
        connection = self.connect(all_namespaces=all_namespaces)
        run_with_client(connection, lambda client: action(client, connection.namespace))

    def write(self, action: Callable[[Client, str], Awaitable[Result]], *, all_namespaces: bool = False) -> Result:
        """Like `run`, for an action that writes. See `run_for_result`."""
        connection = self.connect(all_namespaces=all_namespaces)
        return run_for_result(connection, lambda client: action(client, connection.namespace))


def run_with_client(connection: Connection, action: CommandAction) -> None:
    """Run an action with an open client and exit with the code that it returns, if any."""

    async def work_with_client() -> int | None:
        with listen(print_notice):
            async with connection.client as client:
                return await action(client)

    try:
        code = system.run(work_with_client())
    except (KubeError, CommandError) as error:
        raise fail(_format_error(error, connection), Status.after(error)) from error
    if code:
        raise typer.Exit(code)


def run_for_result(connection: Connection, action: Callable[[Client], Awaitable[Result]]) -> Result:
    """Like `run_with_client`, for an action that writes. An error of the API server in its result gets its wording.

    If the action raises an error, the command's failure says what was saved until then.
    """
    results: list[Result] = []

    async def run(client: Client) -> None:
        with keep_journal() as journal:
            try:
                results.append(await action(client))
            except (KubeError, CommandError) as error:
                results.append(interrupted(error, journal))
                raise

    try:
        run_with_client(connection, run)
    except CommandFailure as failure:
        if results and results[0].is_changed:
            failure.result = explain_error(results[0], connection)
            typer.echo(escape_line(failure.result.message), err=True)
        raise
    return explain_error(results[0], connection)


def explain_error(result: Result, connection: Connection) -> Result:
    if not isinstance(result.error, KubeError):
        return result
    return replace(result, error=CommandError(_format_error(result.error, connection)))


def print_notice(notice: Notice) -> None:
    typer.echo(f"warning: {notice.text}" if notice.is_warning else notice.text, err=True)


def print_error(message: str) -> None:
    typer.echo(f"error: {message}", err=True)


def _pod_namespace() -> str:
    return _POD_NAMESPACE_FILE.read_text(encoding="utf-8").strip() if is_file(_POD_NAMESPACE_FILE) else "default"


def _format_error(error: KubeError | CommandError, connection: Connection) -> str:
    if isinstance(error, CommandError):
        return str(error)
    if isinstance(error, Unavailable) and not error.code:
        hint = _suggest_connection_fix(error.__cause__) or connection.hint
        other = "or select another server with --kubeconfig or KUBECONFIG"
        return f"cannot connect to the API server {connection.server}\n  {error.message}\n  {hint}, {other}"
    if isinstance(error, ResourceNotServed):
        hint = "wait for `dns-api up` to start" if connection.is_standalone else "install dns-api in that cluster"
        other = "or select another server with --kubeconfig or KUBECONFIG"
        return (
            f"the API server {connection.server} does not serve a required resource: {error.message}\n  {hint}, {other}"
        )
    if isinstance(error, Unauthorized):
        return f"the API server {connection.server} rejected the credentials: {error.message}"
    return "\n  ".join(format_api_error(error))


def _suggest_connection_fix(cause: BaseException | None) -> str | None:
    if isinstance(cause, ssl.CertificateError):
        return "its certificate could not be verified; check the CA, hostname and expiry"
    if isinstance(cause, aiohttp.ClientProxyConnectionError | aiohttp.ClientHttpProxyError):
        return "check the kubeconfig's proxy-url and the variables HTTPS_PROXY and NO_PROXY"
    return None


class CommandFailure(typer.Exit):
    """The end of a command after it has printed an error. With -o, a command that writes also prints it as a result."""

    def __init__(self, message: str, status: Status = Status.REJECTED) -> None:
        super().__init__(EXIT_ERROR)
        self.result = Result(status, error=CommandError(message))


def fail(message: str, status: Status = Status.REJECTED) -> CommandFailure:
    """Print an error, and return the exception that exits with code 1."""
    print_error(message)
    return CommandFailure(message, status)


@contextmanager
def exit_on_error(*expected: type[Exception], outages: tuple[type[Exception], ...] = ()) -> Iterator[None]:
    """Exit after an `expected` error. The `outages` among them mean that a server could not be used."""
    try:
        yield
    except expected as error:
        raise fail(str(error), Status.FAILED if isinstance(error, outages) else Status.REJECTED) from error
