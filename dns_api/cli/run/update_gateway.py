"""`dns-api update-gateway`: accept dynamic updates in a cluster."""

import asyncio
import signal
import socket
from contextlib import AsyncExitStack, suppress
from ipaddress import ip_address
from pathlib import Path
from typing import Annotated

import typer

from controllers.apps.update.dyndns_server import DyndnsConfig, serve_dyndns
from controllers.apps.update.listener import listen as listen_on
from controllers.core.state.inputs import CoreInformers
from controllers.manager import UPDATE_LEASE_NAME, build_update_gateway
from controllers.runtime.metrics_server import MetricsListenError, MetricsServer
from dns_api.cli.flags import parse_listen_address
from dns_api.cli.run.dyndns_options import DyndnsOptions
from dns_api.cli.run.gateway_replica import GatewayReplica, holder_identity
from dns_api.cli.run.logs import LogFormat, LogFormatOption, LogLevel, LogLevelOption, configure_logging
from dns_api.cli.run.manager import Identity, MetricsListen
from dns_api.cli.run.process import tune_gc
from lib.base.event_loop import run_event_loop
from lib.kube.client import Client
from lib.kube.config import connect
from lib.kube.errors import KubeError
from lib.kube.leader_election import LeaderElector
from server.protocol.address import Address

type ListenAddress = tuple[str | None, int]


def update_gateway_command(
    dyndns_options: DyndnsOptions,
    listen: Annotated[str, typer.Option(metavar="[HOST]:PORT", help="UDP and TCP listen address.")] = "127.0.0.1:5354",
    kubeconfig: Annotated[Path | None, typer.Option(help="Path to the kubeconfig file.")] = None,
    namespace: Annotated[str, typer.Option(envvar="POD_NAMESPACE", help="Namespace of the Lease.")] = "dns-api-system",
    identity: Identity = None,
    advertise: Annotated[
        str | None,
        typer.Option(metavar="IP", help="Address at which other replicas reach this one while it is the leader."),
    ] = None,
    metrics_listen: MetricsListen = None,
    log_level: LogLevelOption = LogLevel.INFO,
    log_format: LogFormatOption = LogFormat.JSON,
) -> None:
    """Run the gateway for dynamic updates (RFC 2136). Replicas relay requests to the elected leader.

    `dns-api up` includes a gateway, so do not run another one against it.
    """
    configure_logging(log_format=log_format, level=log_level)
    address = parse_listen_address(listen, "--listen")
    metrics = None if metrics_listen is None else parse_listen_address(metrics_listen, "--metrics-listen")
    dyndns = dyndns_options.build_config()
    try:
        advertised = None if advertise is None else Address(str(ip_address(advertise)), address[1])
    except ValueError:
        raise typer.BadParameter(f"must be an IP address, got {advertise!r}", param_hint="--advertise") from None
    try:
        client = connect(kubeconfig, field_manager=UPDATE_LEASE_NAME)
        tune_gc()
        with suppress(asyncio.CancelledError):
            run_event_loop(
                _run(client, namespace, identity or socket.gethostname(), address, advertised, metrics, dyndns)
            )
    except (KubeError, MetricsListenError, OSError) as error:
        typer.echo(f"error: {error}", err=True)
        raise typer.Exit(1) from error


async def _run(
    client: Client,
    namespace: str,
    name: str,
    address: ListenAddress,
    advertised: Address | None,
    metrics: ListenAddress | None,
    dyndns: DyndnsConfig | None,
) -> None:
    core = CoreInformers.from_client(client)
    gateway = build_update_gateway(client, core, namespace)
    elector = LeaderElector(client, namespace, UPDATE_LEASE_NAME, holder_identity(name, advertised), renew_period_s=5)
    replica = GatewayReplica(gateway, elector, advertised, dyndns)
    task = asyncio.current_task()
    assert task is not None
    stopping = asyncio.Event()
    for signum in (signal.SIGINT, signal.SIGTERM):
        asyncio.get_running_loop().add_signal_handler(signum, stopping.set)

    async def lead() -> None:
        for informer in core:
            await informer.synced.wait()
        await elector.run(gateway.run)

    async with client, listen_on(replica, *address) as drain, AsyncExitStack() as stack:
        if metrics is not None:
            await stack.enter_async_context(MetricsServer(*metrics, is_ready=lambda: elector.is_in_contact))
        dyndns_stack = await stack.enter_async_context(AsyncExitStack())
        if dyndns is not None:
            await dyndns_stack.enter_async_context(serve_dyndns(replica, dyndns))
        async with asyncio.TaskGroup() as tasks:
            for informer in core:
                tasks.create_task(informer.run())
            tasks.create_task(lead())
            await stopping.wait()
            await asyncio.gather(drain(), dyndns_stack.aclose())
            await gateway.hand_over()
            task.cancel()
