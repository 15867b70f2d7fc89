"""What the daily commands say when something is refused: one line for what, one indented line for each fault.

Owns words only.

The options by which a daily command finds its API, and what it says when the API cannot be used.

Owns exit codes: 0 all is well, 1 something is refused, absent or late, 2 wrong options.
"""

from __future__ import annotations

import asyncio
import os
import re
import ssl
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Final

import typer

from kube import config
from kube.client import Client
from kube.errors import (
    ConfigError,
    Conflict,
    KubeError,
    NotFound,
    ResourceNotServed,
    StatusCause,
    Unauthorized,
    Unavailable,
)

_TYPE_ERROR_PATTERN: Final = re.compile(r"^\s*\.(?P<field>\S+): (?P<message>.+)$", re.MULTILINE)
_STRICT_ERROR_PATTERN: Final = re.compile(r'(?P<message>unknown field|duplicate field) "(?P<field>[^"]+)"')
_MISSING_NAMESPACE_PATTERN: Final = re.compile(r'namespaces "(?P<name>[^"]+)" not found')
_FORCE_HINT: Final = (
    "other field managers own these fields: leave them out of the manifest, or take them over with --force"
)


class CommandError(Exception):
    """A command cannot go on; the message is a whole answer for the person who gave it."""


def format_api_error(error: KubeError) -> Iterator[str]:
    """Yield every fault that an answer of the API tells, `spec.ttl: found 0, …`, or its message when it tells none."""
    causes = parse_causes(error)
    if not causes:
        yield from error.message.splitlines()
    for cause in causes:
        yield f"{cause.field}: {cause.message}" if cause.field else cause.message
    if isinstance(error, NotFound) and (absent := _MISSING_NAMESPACE_PATTERN.fullmatch(error.message)):
        yield f"create it with `kubectl create namespace {absent['name']}`, or put a Namespace among the manifests"
    if isinstance(error, Conflict) and any(cause.reason == "FieldManagerConflict" for cause in causes):
        yield _FORCE_HINT


def parse_causes(error: KubeError) -> list[StatusCause]:
    """Return the faults by field: those of the answer's details, else those that its message lists.

    Fields that a schema does not have, or has with another type, are told in the message alone: by server-side apply and by
    strict decoding.
    """
    if error.causes:
        return [StatusCause(_field_path(each.field), each.reason, each.message) for each in error.causes]
    for pattern in (_TYPE_ERROR_PATTERN, _STRICT_ERROR_PATTERN):
        if found := list(pattern.finditer(error.message)):
            return [StatusCause(each["field"], "FieldValueInvalid", each["message"]) for each in found]
    return []


def _field_path(field: str) -> str:
    """The API writes `<nil>` where a remark is about no field."""
    return "" if field == "<nil>" else field.removeprefix(".")


KubeconfigOption = Annotated[
    Path | None,
    typer.Option(
        "--kubeconfig",
        metavar="FILE",
        help="Configuration of the API; by default KUBECONFIG, ./.dns-api/kubeconfig, the pod's own, ~/.kube/config.",
    ),
]
ContextOption = Annotated[
    str | None,
    typer.Option("--context", metavar="NAME", help="Context of the kubeconfig, by default the current one."),
]
NamespaceOption = Annotated[
    str | None,
    typer.Option("--namespace", "-n", metavar="NAME", help="Namespace, by default the context's, else `default`."),
]
AllNamespacesOption = Annotated[bool, typer.Option("--all-namespaces", "-A", help="Every namespace.")]
SelectorOption = Annotated[
    str | None, typer.Option("--selector", "-l", metavar="LABELS", help="Label selector, such as app=web,tier!=test.")
]

FIELD_MANAGER: Final = "dns-api"
UP_KUBECONFIG: Final = config.KubeconfigFiles((Path(".dns-api/kubeconfig"),), ".dns-api/kubeconfig of `dns-api up`")
_POD_NAMESPACE_FILE: Final = Path("/var/run/secrets/kubernetes.io/serviceaccount/namespace")


@dataclass(frozen=True, slots=True)
class Connection:
    """A client that is not open yet, the namespace of its context, and what messages call its API."""

    client: Client
    namespace: str
    server: str
    is_standalone: bool = False

    @property
    def hint(self) -> str:
        """What to do when nothing answers."""
        return "start it with `dns-api up`" if self.is_standalone else "see that it runs and that the address is right"


CommandAction = Callable[[Client], Awaitable[int]]


def connect(kubeconfig: Path | None, context: str | None) -> Connection:
    """Find the API; ends the command with a message when there is none."""
    try:
        files = config.find_files(kubeconfig, os.environ, UP_KUBECONFIG)
        client = config.connect(files, context, field_manager=FIELD_MANAGER, warn=_print_warning)
        if files is None:
            return Connection(client, _pod_namespace(), "of the cluster")
        resolved = config.read_context(files, context)
        return Connection(client, resolved.namespace, f"{resolved.server} ({files.origin})", files is UP_KUBECONFIG)
    except ConfigError as error:
        raise _fail(error.message) from error


def run_with_client(connection: Connection, action: CommandAction) -> None:
    """Do the work with an open client; ends the command with its exit code."""

    async def work_with_client() -> int:
        async with connection.client as client:
            return await action(client)

    try:
        code = asyncio.run(work_with_client())
    except (KubeError, CommandError) as error:
        raise _fail(_format_error(error, connection)) from error
    if code:
        raise typer.Exit(code)


def print_error(message: str) -> None:
    """Say what is wrong on standard error."""
    typer.echo(f"error: {message}", err=True)


def _pod_namespace() -> str:
    return _POD_NAMESPACE_FILE.read_text(encoding="utf-8").strip() if _POD_NAMESPACE_FILE.is_file() else "default"


def _format_error(error: KubeError | CommandError, connection: Connection) -> str:
    if isinstance(error, CommandError):
        return str(error)
    if isinstance(error, Unavailable) and not error.code:
        untrusted = isinstance(error.__cause__, ssl.CertificateError)
        hint = "its certificate is not by the authority that the kubeconfig names" if untrusted else connection.hint
        other = "or name another one with --kubeconfig or KUBECONFIG"
        return f"no answer from the API {connection.server}\n  {error.message}\n  {hint}, {other}"
    if isinstance(error, ResourceNotServed):
        hint = "wait until it says that it is up" if connection.is_standalone else "install dns-api there"
        other = "or name another API with --kubeconfig or KUBECONFIG"
        return f"the API {connection.server} does not serve what this takes: {error.message}\n  {hint}, {other}"
    if isinstance(error, Unauthorized):
        return f"the API {connection.server} does not take the credentials: {error.message}"
    return "\n  ".join(format_api_error(error))


def _fail(message: str) -> typer.Exit:
    print_error(message)
    return typer.Exit(1)


def _print_warning(header: str) -> None:
    """Show the text of a header such as `299 - "x.io/v1 Thing is deprecated"`."""
    typer.echo(f"warning: {header.partition(' - ')[2].strip(chr(34)) or header}", err=True)
