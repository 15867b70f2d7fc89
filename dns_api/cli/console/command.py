"""`dns-api console`: serve the web console with the user's kubeconfig."""

import asyncio
import os
import socket
import ssl
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Annotated, Final

import orjson
import typer

from dns_api.cli.connection import (
    ContextOption,
    KubeconfigOption,
    SystemNamespaceOption,
    connect,
    fail,
    run_with_client,
)
from dns_api.cli.console import (
    approvals,
    changes,
    charts,
    diagnostics,
    dnssec,
    history,
    imports,
    keys,
    move,
    outcome,
    pages,
    progress,
    record_form,
    search,
    secondary,
    selection,
    settings,
    table,
    teams,
    tokens,
    trace,
    views,
)
from dns_api.cli.console.cluster import Cluster
from dns_api.cli.console.proxy import Proxy
from dns_api.cli.console.server import LIMITS, Console, View
from dns_api.cli.flags import as_usage_error
from dns_api.cli.run.logs import LogFormat, LogLevel, configure_logging
from dns_api.standalone.up.console_login import LOGIN_FILE, Login, LoginStore, read_login, write_login
from dns_api.standalone.up.console_proxy import read_proxy_secret
from dns_api.standalone.up.console_tls import ConsoleCertificate
from dns_api.standalone.up.instances import UP_CONTEXT, select_files
from dns_api.standalone.up.web_console import DEFAULT_PORT, Sample, bind, origin_of
from lib.base.http_server import HttpListener
from lib.kube.client import Client
from lib.kube.errors import ConfigError

_ZONE: Final = "/zones/{namespace:[a-z0-9-]+}/{zone:[a-z0-9][a-z0-9.-]*}"
VIEWS: Final[dict[str, View]] = {
    "/": pages.zones,
    "/doctor": diagnostics.diagnostics,
    "/history": history.all_actions,
    "/keys": keys.all_keys,
    "/outcome": outcome.outcome,
    "/progress": progress.progress,
    "/search": search.search,
    "/servers": secondary.name_servers,
    "/tokens": tokens.tokens,
    "/trace": trace.trace,
    "/traffic": charts.traffic,
    "/undo": history.undo_everywhere,
    "/zones/new": changes.create_zone,
    _ZONE: table.records,
    f"{_ZONE}/approve": approvals.approve,
    f"{_ZONE}/backup": settings.backup,
    f"{_ZONE}/convert": secondary.convert,
    f"{_ZONE}/delegation": settings.delegation,
    f"{_ZONE}/delete": settings.delete,
    f"{_ZONE}/dnssec": dnssec.dnssec,
    f"{_ZONE}/evictions": teams.evictions,
    f"{_ZONE}/export": pages.export,
    f"{_ZONE}/grants": teams.grants,
    f"{_ZONE}/history": history.history,
    f"{_ZONE}/import": imports.import_records,
    f"{_ZONE}/keys": keys.keys,
    f"{_ZONE}/move": move.move,
    f"{_ZONE}/orphans": approvals.remove_orphans,
    f"{_ZONE}/primaries": secondary.primaries,
    f"{_ZONE}/record": record_form.edit_record,
    f"{_ZONE}/release": settings.release,
    f"{_ZONE}/retransfer": secondary.retransfer,
    f"{_ZONE}/rollback": history.rollback,
    f"{_ZONE}/selection": selection.edit_selection,
    f"{_ZONE}/settings": settings.settings,
    f"{_ZONE}/sharing": settings.share,
    f"{_ZONE}/sources": views.sources,
    f"{_ZONE}/undelete": settings.undelete,
    f"{_ZONE}/undo": history.undo,
    f"{_ZONE}/withdrawals": teams.withdrawals,
}


def console_command(
    port: Annotated[
        int, typer.Option(min=0, max=65535, help="Port on 127.0.0.1. If it is taken, a free port is used.")
    ] = DEFAULT_PORT,
    namespace: Annotated[
        str | None,
        typer.Option(
            "--namespace", "-n", metavar="NAME", help="Namespace for new objects, and for limited RBAC access."
        ),
    ] = None,
    metrics_url: Annotated[
        list[str] | None,
        typer.Option(metavar="URL", help="Metrics of a name server. Repeatable. Default: the name server pods."),
    ] = None,
    url: Annotated[bool, typer.Option("--url", help="Only print the sign-in URL of the local `dns-api up`.")] = False,
    revoke: Annotated[
        bool, typer.Option("--revoke", help="Only replace that URL's token, which signs out every browser.")
    ] = False,
    proxy_secret: Annotated[
        Path | None,
        typer.Option(metavar="FILE", help="Listen on all addresses, for a single sign-on proxy with this password."),
    ] = None,
    proxy_group: Annotated[
        list[str] | None,
        typer.Option(metavar="GROUP=[NAMESPACE]", help="Group that has a role in the cluster. Repeatable."),
    ] = None,
    system_namespace: SystemNamespaceOption = "dns-api-system",
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    socket_fd: Annotated[int | None, typer.Option(hidden=True, help="Socket inherited from `dns-api up`.")] = None,
) -> None:
    """Serve the web console on loopback and print its sign-in URL.

    The console acts with the credentials of your kubeconfig, so your RBAC permissions apply.
    """
    if url or revoke:
        typer.echo(_saved_login(kubeconfig, context, revoke=revoke).url)
        return
    configure_logging(log_format=LogFormat.TEXT, level=LogLevel.WARNING)
    behind_proxy = _parse_proxy(proxy_secret, proxy_group or ())
    connection = connect(kubeconfig, context, is_local=socket_fd is not None)

    async def serve(client: Client) -> int:
        parent = asyncio.StreamReader()
        proxy, tls, bound = behind_proxy, None, None
        if proxy is not None:  # Its login is never shown. Without the proxy, people run the console themselves.
            logins = LoginStore(Login())
        elif socket_fd is None:
            bound = bind("127.0.0.1", port)
            logins = LoginStore(Login(origin_of(bound)))
            typer.echo(f"API      {connection.server}\nconsole  {logins.current().url}\nStop with Ctrl-C.")
        else:
            await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(parent), sys.stdin)
            if not (line := await parent.readline()):
                return 1
            bound = socket.socket(fileno=socket_fd)
            logins, tls, proxy = _read_handover(line)
        if proxy is not None:
            client.assert_can_impersonate()
        cluster = Cluster(connection, namespace, system_namespace)
        listener = HttpListener(Console(cluster, logins, VIEWS, proxy).app, LIMITS, tls)
        await (listener.listen(None, port) if bound is None else listener.listen_on(bound))
        if behind_proxy is not None:
            typer.echo(f"Waiting for the proxy on port {listener.port}.")
        try:
            if socket_fd is None and proxy is None:
                await cluster.traffic.scrape(client, system_namespace, metrics_url or ())
            async for line in parent:
                cluster.traffic.samples.append(Sample(*orjson.loads(line)))
        finally:
            await listener.stop()
            await cluster.close()
        return 0

    run_with_client(connection, serve)


def _parse_proxy(secret: Path | None, entries: Sequence[str]) -> Proxy | None:
    if secret is None:
        if entries:
            raise typer.BadParameter("requires --proxy-secret", param_hint="--proxy-group")
        return None
    groups: dict[str, list[str]] = {}
    for entry in entries:
        group, _, namespace = entry.rpartition("=")
        if not group:
            raise typer.BadParameter(f"must be GROUP=[NAMESPACE], got {entry!r}", param_hint="--proxy-group")
        groups.setdefault(group, []).extend([namespace] if namespace else [])
    with as_usage_error("--proxy-secret"):
        return Proxy(read_proxy_secret(secret), groups)


def _read_handover(line: bytes) -> tuple[LoginStore, ssl.SSLContext | None, Proxy | None]:
    """Parse the first line that `dns-api up` sends."""
    login, login_file, certificate, proxy_secret = orjson.loads(line)
    tls = ConsoleCertificate(*map(Path, certificate)).load_renewable() if certificate else None
    return (
        LoginStore(Login(**login), Path(login_file)),
        tls,
        Proxy(bytes.fromhex(proxy_secret)) if proxy_secret else None,
    )


def _saved_login(kubeconfig: Path | None, context: str | None, *, revoke: bool) -> Login:
    """Return the login of the `dns-api up` whose data directory has the kubeconfig, or print an error and exit."""
    try:
        use_local = not context and not os.environ.get("KUBECONFIG")
        files = select_files(kubeconfig, UP_CONTEXT if use_local else context, lambda _: None)
        path = files.paths[0].resolve().with_name(LOGIN_FILE) if files else None
        login = read_login(path) if path else None
        if path is None or login is None:
            raise ConfigError("no saved login found; set --kubeconfig to the one in the data directory of `dns-api up`")
        if revoke:
            login = Login(login.origin)
            write_login(path, login)
    except ConfigError as error:
        raise fail(error.message) from error
    return login
