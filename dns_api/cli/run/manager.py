"""`dns-api manager`: run the controller manager."""

import asyncio
import contextlib
import signal
import socket
from contextlib import AbstractAsyncContextManager
from pathlib import Path
from typing import Annotated, Final

import typer

from controllers.apps.registry import AppsConfig
from controllers.audit.resolver import AuditConfig
from controllers.core.webhook.server import (
    DEFAULT_PORT,
    CertificateError,
    ListenError,
    ServingCertificate,
    WebhookConfig,
)
from controllers.manager import Manager, ManagerConfig
from controllers.providers.shared.health.monitor import HealthConfig
from controllers.runtime.metrics_server import MetricsListenError, MetricsServer
from dns_api.cli.flags import BooleanFlagCommand, as_usage_error, parse_listen_address
from dns_api.cli.run.logs import LogFormat, LogFormatOption, LogLevel, LogLevelOption, configure_logging
from dns_api.cli.run.manager_options import ProviderFactory, with_manager_options
from dns_api.cli.run.process import flatten_exceptions, share_one_heap, tune_gc
from lib.base.event_loop import run_event_loop
from lib.kube.client import Client
from lib.kube.config import connect
from lib.kube.errors import KubeError

CERTIFICATE_FILE: Final = "tls.crt"
KEY_FILE: Final = "tls.key"

Namespace = Annotated[
    str,
    typer.Option(envvar="POD_NAMESPACE", help="Namespace of the leader election Lease and the name server Service."),
]
Identity = Annotated[
    str | None, typer.Option(envvar="POD_NAME", help="Unique identity for leader election. Default: the host name.")
]
LeaseDuration = Annotated[
    int,
    typer.Option(
        envvar="LEASE_DURATION_SECONDS",
        min=15,
        help="Leader election Lease duration. The leader renews the Lease three times per duration.",
    ),
]
WebhookListen = Annotated[
    str | None,
    typer.Option(
        envvar="WEBHOOK_LISTEN",
        metavar="[HOST]:PORT",
        help=f"HTTPS address for webhooks, /healthz and /readyz. Requires --webhook-cert-dir. Default: :{DEFAULT_PORT}.",
    ),
]
WebhookCertDir = Annotated[
    Path | None,
    typer.Option(
        envvar="WEBHOOK_CERT_DIR",
        metavar="DIR",
        help=f"Directory containing {CERTIFICATE_FILE} and {KEY_FILE}, which are reloaded on change. Webhooks are disabled if unset.",
    ),
]
DrainDelay = Annotated[
    float,
    typer.Option(
        envvar="DRAIN_DELAY",
        min=0,
        help="Seconds to keep serving webhooks after SIGTERM while /readyz fails. A second signal ends the delay.",
    ),
]
MetricsListen = Annotated[
    str | None,
    typer.Option(
        envvar="METRICS_LISTEN",
        metavar="[HOST]:PORT",
        help="HTTP address for /metrics, /healthz and /readyz. Disabled if unset.",
    ),
]


def register(app: typer.Typer) -> None:
    app.command("manager", cls=BooleanFlagCommand)(with_manager_options(manager_command))


def manager_command(
    providers: ProviderFactory,
    apps: AppsConfig,
    health: HealthConfig,
    audit: AuditConfig,
    kubeconfig: Annotated[Path | None, typer.Option(help="Path to the kubeconfig file.")] = None,
    namespace: Namespace = "dns-api-system",
    identity: Identity = None,
    lease_duration_seconds: LeaseDuration = 15,
    webhook_listen: WebhookListen = None,
    webhook_cert_dir: WebhookCertDir = None,
    drain_delay: DrainDelay = 5.0,
    metrics_listen: MetricsListen = None,
    log_level: LogLevelOption = LogLevel.INFO,
    log_format: LogFormatOption = LogFormat.JSON,
) -> None:
    """Run the controller manager. The elected leader reconciles, and every replica serves webhooks."""
    configure_logging(log_format=log_format, level=log_level)
    config = ManagerConfig(
        identity=identity or socket.gethostname(),
        namespace=namespace,
        providers=providers(namespace),
        webhook=_build_webhook_config(webhook_listen, webhook_cert_dir, drain_delay),
        has_admission=webhook_cert_dir is not None,
        apps=apps,
        health=health,
        audit=audit,
        lease_duration_s=lease_duration_seconds,
        record_history=True,
    )
    metrics = None if metrics_listen is None else parse_listen_address(metrics_listen, "--metrics-listen")
    try:
        client = connect(kubeconfig, field_manager="dns-api")
        share_one_heap()
        tune_gc()
        run_event_loop(_run(client, config, metrics))
    except (KubeError, MetricsListenError, ExceptionGroup) as error:
        _exit_on_known_error(error)


def _build_webhook_config(listen: str | None, cert_dir: Path | None, drain_delay_s: float) -> WebhookConfig | None:
    if cert_dir is None:
        if listen is not None:
            message = f"webhooks require TLS; specify a directory containing {CERTIFICATE_FILE} and {KEY_FILE}"
            raise typer.BadParameter(message, param_hint="--webhook-cert-dir")
        return None
    host, port = parse_listen_address(listen or f":{DEFAULT_PORT}", "--webhook-listen")
    with as_usage_error("--webhook-cert-dir", CertificateError):
        certificate = ServingCertificate(cert_dir / CERTIFICATE_FILE, cert_dir / KEY_FILE)
    return WebhookConfig(certificate, host, port, drain_delay_s)


async def _run(client: Client, config: ManagerConfig, metrics: tuple[str | None, int] | None) -> None:
    manager = Manager(client, config)
    async with client, _metrics_server(metrics, manager):
        work = asyncio.create_task(manager.run())
        loop = asyncio.get_running_loop()
        for signum in (signal.SIGINT, signal.SIGTERM):
            loop.add_signal_handler(signum, work.cancel)
        with contextlib.suppress(asyncio.CancelledError):
            await work


def _metrics_server(listen: tuple[str | None, int] | None, manager: Manager) -> AbstractAsyncContextManager[object]:
    if listen is None:
        return contextlib.nullcontext()
    host, port = listen
    return MetricsServer(host, port, is_ready=manager.is_ready)


def _exit_on_known_error(error: KubeError | MetricsListenError | ExceptionGroup[Exception]) -> None:
    """Print expected errors and exit. Re-raise unexpected ones."""
    causes = list(flatten_exceptions(error))
    if not all(isinstance(cause, KubeError | ListenError | MetricsListenError) for cause in causes):
        raise error
    for cause in causes:
        typer.echo(f"error: {cause.message if isinstance(cause, KubeError) else cause}", err=True)
    raise typer.Exit(1) from error
