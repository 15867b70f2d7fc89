"""`dns-api console`: serve the web console with the user's kubeconfig."""

from __future__ import annotations

import asyncio
import secrets
import socket
import sys
from typing import Annotated, Final

import orjson
import typer

from cli.api.connection import ContextOption, KubeconfigOption, connect, run_with_client
from cli.console import changes, pages
from cli.console.cluster import Cluster
from cli.console.server import LIMITS, Console, View
from cli.run.logs import LogFormat, LogLevel, configure_logging
from cli.verify import SystemNamespaceOption
from kube.client import Client
from kube.http_server import HttpListener
from standalone.up.web_console import DEFAULT_PORT, Sample, bind, login_url

_ZONE: Final = "/zones/{namespace:[a-z0-9-]+}/{zone:[a-z0-9][a-z0-9.-]*}"
VIEWS: Final[dict[str, View]] = {
    "/": pages.zones,
    "/doctor": pages.doctor,
    "/trace": pages.trace,
    "/traffic": pages.traffic,
    "/zones/new": changes.create_zone,
    _ZONE: pages.records,
    f"{_ZONE}/approve": changes.approve,
    f"{_ZONE}/evictions": changes.evictions,
    f"{_ZONE}/export": pages.export,
    f"{_ZONE}/history": pages.history,
    f"{_ZONE}/import": changes.import_records,
    f"{_ZONE}/record": changes.edit_record,
    f"{_ZONE}/rollback": changes.rollback,
    f"{_ZONE}/withdrawals": changes.withdrawals,
}


def register(app: typer.Typer) -> None:
    app.command("console")(console_command)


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
    system_namespace: SystemNamespaceOption = "dns-api-system",
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    socket_fd: Annotated[int | None, typer.Option(hidden=True, help="Socket inherited from `dns-api up`.")] = None,
) -> None:
    """Serve the web console on loopback and print its sign-in URL.

    The console acts with the credentials of your kubeconfig, so your RBAC permissions apply.
    """
    configure_logging(log_format=LogFormat.TEXT, level=LogLevel.WARNING)
    connection = connect(kubeconfig, context)

    async def serve(client: Client) -> int:
        parent = asyncio.StreamReader()
        if socket_fd is None:
            bound, token = bind("127.0.0.1", port), secrets.token_urlsafe(24)
            typer.echo(f"API      {connection.server}\nconsole  {login_url(bound, token)}\nStop with Ctrl-C.")
        else:
            await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(parent), sys.stdin)
            bound, token = socket.socket(fileno=socket_fd), (await parent.readline()).decode().strip()
            if not token:
                return 1
        cluster = Cluster(connection, namespace, system_namespace)
        listener = HttpListener(Console(cluster, token, VIEWS).app, LIMITS)
        await listener.listen_on(bound)
        try:
            if socket_fd is None:
                await cluster.traffic.scrape(client, system_namespace, metrics_url or ())
            async for line in parent:
                cluster.traffic.samples.append(Sample(*orjson.loads(line)))
        finally:
            await listener.stop()
            await cluster.close()
        return 0

    run_with_client(connection, serve)
