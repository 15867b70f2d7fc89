"""Startup and shutdown of `dns-api up`.

The order is API server, CRDs, manager, name server, manifests. Shutdown runs in reverse.
After a clean shutdown, the name servers answer from their snapshots first, and connect to the API server in their turn.
"""

import asyncio
import signal
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import AsyncExitStack, ExitStack, asynccontextmanager
from functools import partial
from typing import Any, Final

from controllers.api.group import RECORD_SETS, ZONE_UNITS, ZONES
from controllers.apps.update.dyndns_server import DyndnsListenError
from dns_api.standalone.apiserver.server import ApiServer
from dns_api.standalone.store.errors import DatabaseDamagedError, DataDirUnusableError
from dns_api.standalone.up.config import Reload, ReloadError, UpConfig
from dns_api.standalone.up.controllers import (
    Controllers,
    explain_disabled_providers,
    publish_switches,
    run_in_background,
)
from dns_api.standalone.up.degraded import DegradedMode
from dns_api.standalone.up.example import Example
from dns_api.standalone.up.install import install, other_family_annotation, publish_server_endpoint, query_address
from dns_api.standalone.up.instances import register_instance
from dns_api.standalone.up.kubeconfig import write_kubeconfig
from dns_api.standalone.up.manifest_source import ManifestDocument, ManifestSource
from dns_api.standalone.up.name_servers import NameServers
from dns_api.standalone.up.prune import Pruner
from dns_api.standalone.up.server_groups import publish_group_endpoint, remove_other_group_endpoints
from dns_api.standalone.up.stale_health import mark_health_unknown
from dns_api.standalone.up.terminal import SampleQuery, Terminal, find_sample_query
from dns_api.standalone.up.web_console import ConsoleLauncher, bind
from lib.base.paths import exists
from lib.kube.client import Client
from lib.kube.errors import KubeError, NotFound
from lib.kube.objects import Manifest, ObjectKey, ResourceRef
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP
from server.config import Address
from server.registration import expire_registrations

READY_TIMEOUT_S: Final = 5.0
READY_POLL_INTERVAL_S: Final = 0.05


async def wait_until_programmed(client: Client, sample: SampleQuery) -> None:
    """Wait up to READY_TIMEOUT_S for the example RecordSet and its Zone to become Programmed."""
    try:
        async with asyncio.timeout(READY_TIMEOUT_S):
            for ref, key in ((RECORD_SETS, sample.record_set), (ZONES, sample.zone)):
                while not await _is_programmed(client, ref, key):  # noqa: ASYNC110 - polls the API
                    await asyncio.sleep(READY_POLL_INTERVAL_S)
    except TimeoutError:
        return


async def _is_programmed(client: Client, ref: ResourceRef, key: ObjectKey) -> bool:
    try:
        claim = await client.get(ref, name=key.name, namespace=key.namespace)
    except NotFound:
        return False
    conditions: list[Mapping[str, Any]] = claim.get("status", {}).get("conditions", [])
    return any(
        item["type"] == "Programmed"
        and item["status"] == "True"
        and item.get("observedGeneration") == claim["metadata"]["generation"]
        for item in conditions
    )


class _Signals:
    """What SIGINT, SIGTERM and SIGHUP have asked for. `received` is set by each of them."""

    def __init__(self, servers: NameServers) -> None:
        self.stop, self.received = servers.stop_requested, asyncio.Event()
        loop = asyncio.get_running_loop()
        for signum in (signal.SIGINT, signal.SIGTERM):
            loop.add_signal_handler(signum, self._receive, self.stop)
        loop.add_signal_handler(signal.SIGHUP, self._receive, servers.reload_requested)
        if servers.reload_requested.is_set():  # It arrived during the early start.
            self.received.set()

    def _receive(self, request: asyncio.Event) -> None:
        request.set()
        self.received.set()

    async def next_reload(self) -> bool:
        """Wait for a signal. Return True to reload, and False to stop."""
        if not self.stop.is_set():
            await self.received.wait()
        self.received.clear()
        return not self.stop.is_set()


async def up(config: UpConfig, servers: NameServers, terminal: Terminal, read_config: Callable[[], Reload]) -> None:
    """Run until SIGINT or SIGTERM. SIGHUP reloads the name server's files, and calls `read_config`.

    If the data directory is unusable but has snapshots, they are served until it is repaired. Otherwise, raises
    DataDirError or ListenError if a component cannot start. A newly created kubeconfig is then removed.
    """
    signals = _Signals(servers)
    stop = signals.stop
    degraded = DegradedMode(config, servers)
    try:
        await servers.start_early()
        while not stop.is_set():
            if error := await _run_normally(config, servers, terminal, signals, read_config):
                await _run_degraded(config, terminal, degraded, error, stop, servers)
    finally:
        await servers.stop()


async def _run_normally(
    config: UpConfig, servers: NameServers, terminal: Terminal, signals: _Signals, read_config: Callable[[], Reload]
) -> DataDirUnusableError | None:
    """Run until shutdown, or return the error if the data directory prevents the start."""
    problem = None
    try:
        async with (
            run_components(config, servers, terminal) as controllers,
            run_in_background(servers.reload_on_request()),
        ):
            while await signals.next_reload():
                await _reload(config, controllers, terminal, read_config)
            terminal.print_stopping()
    except* DataDirUnusableError as errors:
        problem = _first_error(errors)
    return problem


async def _reload(
    config: UpConfig, controllers: Controllers, terminal: Terminal, read_config: Callable[[], Reload]
) -> None:
    try:
        reload = read_config()
        if reload.reloadable:
            await controllers.reconfigure(config.with_reloadable(reload.config))
    except (ReloadError, DyndnsListenError, KubeError, OSError) as error:
        terminal.print_reload_failed(str(error))
        return
    reload.commit()
    terminal.print_reloaded(config.config_file, reload.reloadable, reload.need_restart)


def _first_error(errors: ExceptionGroup[DataDirUnusableError]) -> DataDirUnusableError:
    first = errors.exceptions[0]
    return _first_error(first) if isinstance(first, ExceptionGroup) else first


async def _run_degraded(
    config: UpConfig,
    terminal: Terminal,
    degraded: DegradedMode,
    error: DataDirUnusableError,
    stop: asyncio.Event,
    servers: NameServers,
) -> None:
    """Serve the snapshots until `stop`, or until the next attempt to start normally."""
    async with AsyncExitStack() as stack:
        await stack.enter_async_context(degraded.serve(error))
        stack.enter_context(register_instance(config.kubeconfig))
        await stack.enter_async_context(run_in_background(servers.reload_on_request()))
        web_console = await _start_web_console(stack, config, servers)
        addresses, zones = servers.default
        # Opening a database that is still being copied could damage it, and an older one replaces the served zones.
        # The operator therefore chooses that moment by restarting.
        retries = not isinstance(error, DatabaseDamagedError)
        terminal.print_degraded(str(error), web_console, addresses, zones, retries=retries)
        waits: list[asyncio.Task[object]] = [asyncio.create_task(stop.wait())]
        if retries:
            waits.append(asyncio.create_task(degraded.wait_until_retry()))
        try:
            await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in waits:
                task.cancel()


@asynccontextmanager
async def run_components(config: UpConfig, servers: NameServers, terminal: Terminal) -> AsyncIterator[Controllers]:
    """Start all components on entry and stop them on exit."""
    async with AsyncExitStack() as stack:
        terminal.print_starting(f"API server on {config.data_dir}")
        api = await stack.enter_async_context(ApiServer(config.data_dir, *config.api))
        for ref in (RECORD_SETS, ZONE_UNITS):
            api.register_stale_marker(ref.group, ref.plural, mark_health_unknown)
        had_kubeconfig = exists(config.kubeconfig)
        write_kubeconfig(config.kubeconfig, api.url, ca_pem=api.security.ca_pem, token=api.security.token)
        stack.enter_context(register_instance(config.kubeconfig))
        on_failure = stack.enter_context(ExitStack())
        if not had_kubeconfig:
            on_failure.callback(config.kubeconfig.unlink, missing_ok=True)
        client = await stack.enter_async_context(Client(api.in_process()))
        async with _blame_failing_writes(api):
            await install(client)
            await publish_switches(client, config)
        terminal.print_starting("manager")
        controllers = Controllers(client, api, servers, config)
        gateway = await controllers.start_manager(stack)
        terminal.print_starting("name server")
        stack.push_async_callback(servers.stop)
        await servers.connect(api, gateway)
        name_server = servers.default
        async with _blame_failing_writes(api):
            groups = await _publish_endpoints(client, servers)
        await stack.enter_async_context(run_in_background(expire_registrations(client)))
        await controllers.start_dyndns(stack)
        dyndns_url = controllers.dyndns_url
        pruner = Pruner(client, config.data_dir / "applied-objects", enabled=config.prune)
        source = ManifestSource(client, config.manifests, pruner, partial(_warn_of_edit, client, config, terminal))
        created: list[ManifestDocument] = []
        if config.example is not None:
            created, example_problems = await Example(client, config.example, config.data_dir, pruner).set_up()
            terminal.print_example_problems(example_problems)
        applied, problems = await source.apply_all()
        applied = created + applied
        sample = find_sample_query(applied)
        if sample is not None:
            await wait_until_programmed(client, sample)
        web_console = await _start_web_console(stack, config, servers)
        terminal.print_ready(
            api.url, web_console, name_server.addresses, config.kubeconfig, applied, problems, dyndns_url, groups
        )
        zones = (await client.list(ZONES)).items
        for problem in explain_disabled_providers(zones, config):
            terminal.print_warning(problem)
        terminal.print_examples(
            query_address(name_server.addresses[0], api.url), config.kubeconfig, sample, has_zones=bool(zones)
        )
        await stack.enter_async_context(
            run_in_background(source.watch(terminal.print_apply_result, terminal.print_pruning))
        )
        on_failure.pop_all()
        yield controllers


@asynccontextmanager
async def _blame_failing_writes(api: ApiServer) -> AsyncIterator[None]:
    """Convert an API error to DataDirUnusableError if the store cannot write."""
    try:
        yield
    except KubeError as error:
        if problem := await api.find_write_problem():
            raise DataDirUnusableError(problem) from error
        raise


async def _warn_of_edit(client: Client, config: UpConfig, terminal: Terminal, old: Manifest, new: Manifest) -> None:
    for warning in await config.check_zone_edit(client, old, new) if config.check_zone_edit else ():
        terminal.print_warning(warning)


async def _publish_endpoints(client: Client, servers: NameServers) -> dict[str, tuple[Address, ...]]:
    """Publish each name server as the endpoint of its group, and return the addresses of the additional groups."""
    address = query_address(servers.default.addresses[0], client.url)
    annotations = other_family_annotation(servers.default.addresses, client.url)
    await publish_server_endpoint(client, address.host, address.port, annotations)
    groups = [group for group in servers.settings.configs if group != DEFAULT_SERVER_GROUP]
    await remove_other_group_endpoints(client, groups)
    for group in groups:
        await publish_group_endpoint(client, servers.settings.configs[group], servers.running[group].addresses)
    return {group: servers.running[group].addresses for group in groups}


async def _start_web_console(stack: AsyncExitStack, config: UpConfig, servers: NameServers) -> str:
    """Return the sign-in URL, or why there is none."""
    if config.web_console is None:
        return "off"
    try:
        listener = stack.enter_context(bind(*config.web_console))
    except OSError as error:
        return f"off: {error.strerror}; check --console"
    launcher = ConsoleLauncher(listener, config, servers.count_traffic)
    await stack.enter_async_context(run_in_background(launcher.run()))
    return launcher.url
