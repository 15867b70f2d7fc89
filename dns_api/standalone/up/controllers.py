"""The parts of `dns-api up` that a reload can replace while the API server and the name servers keep running."""

import asyncio
from collections.abc import AsyncIterator, Coroutine, Iterable, Iterator, Mapping
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from typing import Any, Final

import orjson

from controllers.api.group import NAMESPACES, PROVIDERS
from controllers.api.switches import (
    AUDIT_LOOKUP_LIMIT,
    AUDIT_RESOLVER,
    DISABLED_ANNOTATION,
    DYNDNS,
    HEALTH_CHECKS,
    UP_SETTINGS_ANNOTATION,
    UPDATE_URL_ANNOTATION,
    provider_switch,
    source_switch,
)
from controllers.api.zone import parse_zone
from controllers.apps.endpoint.conversion_api import ConversionApi
from controllers.apps.registry import SOURCES, AppsConfig
from controllers.apps.source.node import NODE_SOURCE
from controllers.apps.update.dyndns_server import DyndnsListenError, serve_dyndns
from controllers.apps.update.gateway import UpdateGateway
from controllers.manager import Manager, ManagerConfig
from controllers.registry import REGISTRATIONS
from dns_api.standalone.apiserver.server import ApiServer
from dns_api.standalone.up.config import SERVER_NAME, SYSTEM_NAMESPACE, UpConfig
from dns_api.standalone.up.name_servers import NameServers
from lib.kube.client import Client

WEBHOOK_NAME: Final = "validate.dns.appthrust.io"
LEASE_DURATION_S: Final = 900.0
"""The Lease is long because there is only one candidate and each renewal writes to disk."""


class Controllers:
    """The manager, the update gateway and the dyndns2 listener. One task must make all calls."""

    def __init__(self, client: Client, api: ApiServer, servers: NameServers, config: UpConfig) -> None:
        self._client, self._api, self._servers, self._config = client, api, servers, config
        self._manager_stack, self._dyndns_stack = AsyncExitStack(), AsyncExitStack()
        self._gateway: UpdateGateway | None = None
        self._has_webhooks = False
        self.dyndns_url: str | None = None

    async def start_manager(self, stack: AsyncExitStack) -> UpdateGateway:
        """Start the manager and the gateway. `stack` stops them, or their replacements."""
        await stack.enter_async_context(self._manager_stack)
        return await self._start_manager()

    async def start_dyndns(self, stack: AsyncExitStack) -> None:
        """Raises DyndnsListenError."""
        await stack.enter_async_context(self._dyndns_stack)
        await self._start_dyndns()

    async def reconfigure(self, config: UpConfig) -> None:
        """Restart with other settings. Raises DyndnsListenError or KubeError, with the previous settings in effect."""
        previous = self._config
        await publish_switches(self._client, config)
        try:
            await self._restart(config)
        except DyndnsListenError:
            await self._restart(previous)
            await publish_switches(self._client, previous)
            raise

    async def _restart(self, config: UpConfig) -> None:
        # The old manager's admission webhooks stay registered until the new one replaces them, so no write is unchecked.
        self._servers.use_gateway(None)
        await self._dyndns_stack.aclose()
        await self._manager_stack.aclose()
        self._config = config
        self._servers.use_gateway(await self._start_manager())
        await self._start_dyndns()

    async def _start_manager(self) -> UpdateGateway:
        config, api = self._config, self._api
        # A fixed identity is safe because the data directory is locked. It lets the manager reacquire the Lease
        # immediately after a crash.
        manager_config = ManagerConfig(
            SERVER_NAME,
            SYSTEM_NAMESPACE,
            config.providers,
            apps=config.apps,
            health=config.health,
            audit=config.audit,
            lease_duration_s=LEASE_DURATION_S,
            record_history=True,
            api_records_users=True,
        )
        manager = Manager(self._client, manager_config)
        gateway = self._gateway = manager.attach_update_gateway()
        serve_conversions(api, manager.conversion_apis)
        await self._manager_stack.enter_async_context(run_in_background(manager.run()))
        if self._has_webhooks:  # Those of the old manager know more than an empty cache.
            await manager.synced.wait()
        self._register_webhooks(manager)
        await manager.synced.wait()
        await self._manager_stack.enter_async_context(run_in_background(gateway.run()))
        await gateway.ready.wait()
        return gateway

    def _register_webhooks(self, manager: Manager) -> None:
        for hook in manager.admission.hooks():
            ref = hook.resource
            self._api.register_admission(
                ref.group, ref.version, ref.plural, hook.subresource, hook.operations, hook.handler, name=WEBHOOK_NAME
            )
        self._has_webhooks = True

    async def _start_dyndns(self) -> None:
        assert self._gateway is not None, "the manager starts first"
        self.dyndns_url = None
        if self._config.dyndns:
            listener = serve_dyndns(self._gateway, self._config.dyndns)
            self.dyndns_url = await self._dyndns_stack.enter_async_context(listener)
        annotations = {UPDATE_URL_ANNOTATION: self.dyndns_url}
        await self._client.patch_merge(NAMESPACES, {"metadata": {"annotations": annotations}}, name=SYSTEM_NAMESPACE)


def _source_options(apps: AppsConfig) -> dict[str, str]:
    """Return the options with which `dns-api plan` predicts sources."""
    options = {
        "endpoint-recordset-namespace": apps.record_set_namespace,
        "istio-namespace": ",".join(sorted(apps.istio_namespaces)),
    }
    return {name: value for name, value in options.items() if value}


async def publish_switches(client: Client, config: UpConfig) -> None:
    """Record which features are off, so that commands and status messages can say how to turn them on."""
    file = str(config.config_file)
    available = (each for each in SOURCES if each is not NODE_SOURCE)  # The embedded API server has no Nodes.
    off = [source_switch(each.name) for each in available if each.name not in config.apps.sources]
    if config.health.allowed.is_empty:
        off.append(HEALTH_CHECKS)
    if config.dyndns is None:
        off.append(DYNDNS)
    values = _source_options(config.apps)
    if config.audit.resolver is None:
        off.append(AUDIT_RESOLVER)
    else:
        values |= {AUDIT_RESOLVER.key: str(config.audit.resolver), AUDIT_LOOKUP_LIMIT: str(config.audit.lookup_limit)}
    enabled = {each.name for each in config.providers}
    for registration in REGISTRATIONS:
        switch, advice = provider_switch(registration.name), None
        if registration.name not in enabled:
            off.append(switch)
            advice = switch.advice(file)
        patch = {"metadata": {"annotations": {DISABLED_ANNOTATION: advice}}}
        await client.patch_merge(PROVIDERS, patch, name=registration.binding.provider_name)
    settings = orjson.dumps({"configFile": file, "off": [each.key for each in off], "values": values}).decode()
    annotations = {UP_SETTINGS_ANNOTATION: settings}
    await client.patch_merge(NAMESPACES, {"metadata": {"annotations": annotations}}, name=SYSTEM_NAMESPACE)


def explain_disabled_providers(zones: Iterable[Mapping[str, Any]], config: UpConfig) -> Iterator[str]:
    """Say how to turn on each built-in provider that is off although one of the Zone manifests in `zones` uses it."""
    used = set()
    for zone in zones:
        with suppress(ValueError):  # A malformed Zone must not prevent the start.
            used.add(parse_zone(zone).spec.provider.name)
    enabled = {each.name for each in config.providers}
    for registration in REGISTRATIONS:
        if registration.binding.provider_name in used and registration.name not in enabled:
            switch = provider_switch(registration.name)
            yield f"{switch.title} is off, so its zones are not updated; {switch.advice(str(config.config_file))}"


def serve_conversions(api: ApiServer, conversions: Iterable[ConversionApi]) -> None:
    """Serve the conversion APIs in process. In a cluster, the manager serves them as aggregated APIs."""
    for item in conversions:
        ref = item.conversion.resource
        api.register_virtual_resource(ref.group, ref.version, ref.plural, ref.kind, item.schema(), item.handle)


@asynccontextmanager
async def run_in_background(work: Coroutine[Any, Any, None]) -> AsyncIterator[None]:
    """Run `work` until the context exits. If `work` fails, the enclosing task is cancelled."""
    async with asyncio.TaskGroup() as tasks:
        task = tasks.create_task(work)
        try:
            yield
        finally:
            task.cancel()
