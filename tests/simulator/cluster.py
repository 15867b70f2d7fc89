"""An installation like that of the Helm chart, as simulated processes.

It has an API server, managers, update gateways, two public name servers and an internal one. The `kubelet`
process restarts those that end, and lists the ready name servers in EndpointSlices.
"""

import asyncio
import atexit
import shutil
import ssl
import tempfile
from collections.abc import Callable, Collection, Coroutine, Iterator, Mapping, Sequence
from contextlib import AsyncExitStack, ExitStack, contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import cache, lru_cache, partial
from pathlib import Path
from typing import Any, Final, cast
from unittest.mock import patch

import dns.flags
import dns.message
import dns.name

from controllers.api.group import CRDS, DNSSEC_NAMESPACE, ENDPOINT_SLICES
from controllers.api.pause import LEASE_NAME
from controllers.apps.registry import AppsConfig
from controllers.apps.source.dns_endpoint import DNS_ENDPOINTS
from controllers.apps.source.gateway_plan import GATEWAYS, LISTENER_SETS, ROUTE_SOURCES
from controllers.apps.source.istio import ISTIO_GATEWAYS, VIRTUAL_SERVICES
from controllers.apps.source.traefik import INGRESS_ROUTES
from controllers.apps.update.dyndns_server import DyndnsConfig
from controllers.manager import UPDATE_LEASE_NAME, Manager, ManagerConfig
from controllers.providers.hosted.config import HostedConfig
from controllers.providers.hosted.registration import enable_hosted
from controllers.providers.registration import EnabledProvider
from controllers.providers.shared.health.monitor import HealthConfig
from controllers.providers.shared.health.networks import AllowedNetworks
from controllers.registry import REGISTRATIONS
from dns_api.cli.run import update_gateway
from dns_api.standalone.apiserver.server import ApiServer
from dns_api.standalone.store.record import Event, Key
from dns_api.standalone.store.store import Store
from dns_api.standalone.up.config import SYSTEM_NAMESPACE
from dns_api.standalone.up.controllers import WEBHOOK_NAME, serve_conversions
from dns_api.standalone.up.install import install
from dns_api.standalone.up.kubeconfig import write_kubeconfig
from lib.kube.client import Client
from lib.kube.errors import KubeError, NotFound
from lib.kube.leader_election import LEASES
from lib.kube.objects import ResourceRef
from lib.kube.transport import config_with_token
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP
from server.answer.gateway_client import exchange
from server.app import NameServer
from server.config import Address, ServerConfig
from server.protocol.wire import Transport
from server.registration import build_endpoint_slice
from tests.conformance.drivers import SharedZoneDriver
from tests.dns_api.cli.command import Cli, Result, load_command
from tests.effort import effort
from tests.simulator.backends import BACKENDS, ExternalBackend
from tests.simulator.primary import FakePrimary
from tests.simulator.world import LOOPBACK, Process, World, simulate

type Object = dict[str, Any]

API, GATEWAY, SECOND_GATEWAY = "api", "gateway", "gateway-2"
MANAGERS: Final = ("manager-0", "manager-1")
INTERNAL_GROUP: Final = "internal"
NAME_SERVERS: Final = {"ns-0": DEFAULT_SERVER_GROUP, "ns-1": DEFAULT_SERVER_GROUP, "ns-internal": INTERNAL_GROUP}
"""The server group of each name server."""
_COMPONENTS: Final = (API, GATEWAY, *MANAGERS, *NAME_SERVERS, SECOND_GATEWAY)
ADDRESSES: Final = {name: f"10.0.0.{number}" for number, name in enumerate(_COMPONENTS, 1)}
GATEWAY_SERVICE: Final = "10.0.2.1"
"""It leads to any gateway, even a dead one, as a Service does until Kubernetes has noticed the loss of a node."""
API_PORT, DNS_PORT, GATEWAY_PORT, DYNDNS_PORT, PRIMARY_PORT = 6443, 53, 5354, 8443, 5300
CHECKED_IPV6_NETWORK: Final = "2001:db8:c::/48"
CHECKED_NETWORK: Final = "198.51.100.0/24"
"""The addresses that health checks may connect to."""
WEBHOOK_TIMEOUT_S: Final = 10.0
RESTART_PERIOD_S: Final = 1.0
READINESS_PERIOD_S: Final = 0.5
STABLE_READINESS_S: Final = 60.0
SMALL_SIZES: Final = {
    "controllers.core.state.parts.MAX_PART_ITEMS": 4,
    "lib.zonemodel.snapshot.MAX_INLINE_BYTES": 256,
    "lib.zonemodel.snapshot.PAGE_TARGET_BYTES": 512,
}
"""With these limits, a zone of a few records has several parts and pages."""


@dataclass(frozen=True, slots=True)
class Features:
    """What a cluster runs in addition to the hosted provider. A test starts faster with only what it needs.

    `providers` are keys of BACKENDS, and `sources` are names of endpoint sources. Without `conversion_apis`, the managers
    convert endpoints in their own process. Without `admission`, the API server calls no webhook.

    A test that kills or pauses the leader needs `second_manager`. Otherwise, the same manager restarts and nobody takes
    over. An endurance run always has both managers.
    """

    providers: Collection[str] = ()
    sources: frozenset[str] = frozenset({"service"})
    second_manager: bool = False
    gateway: bool = False
    second_gateway: bool = False
    conversion_apis: bool = True
    admission: bool = True
    record_set_namespace: str | None = None

    @property
    def managers(self) -> Sequence[str]:
        return MANAGERS[: 2 if self.second_manager else effort(1, full=2)]

    @property
    def gateways(self) -> list[str]:
        return [GATEWAY] * self.gateway + [SECOND_GATEWAY] * self.second_gateway


class _Api(ApiServer):
    @property
    def store(self) -> Store:
        assert self._store is not None
        return self._store

    def ref_of(self, api_version: str, kind: str) -> ResourceRef:
        resource = self._registry and self._registry.lookup_kind(api_version, kind)
        assert resource, f"{kind} is not served"
        return ResourceRef(resource.group, resource.version, resource.plural, kind, namespaced=resource.namespaced)


@dataclass
class _NoCertificate:
    context: ssl.SSLContext = field(default_factory=lambda: ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER))

    async def watch(self) -> None:
        await asyncio.Future()

    def fingerprint(self) -> bytes:
        return bytes(32)


class Cluster:
    """A running installation; see `run_cluster`. Its methods act as an administrator, and raise KubeError.

    Attributes:
        processes: The latest process of each component.
        listeners: Called for each write to the API, as soon as it is durable.
        zone_listeners: Called with a name server and a domain whenever that server starts to answer differently for it.
        primary: A name server of someone else, for secondary zones and as the parent of signed ones.
        ready_since: The name servers that their Service lists, and since when.
    """

    def __init__(self, world: World, folder: Path, features: Features) -> None:
        self.world = world
        self.folder = folder
        self.features = features
        self.processes: dict[str, Process] = {}
        self.listeners: list[Callable[[Event], None]] = []
        self.zone_listeners: list[Callable[[str, str], None]] = []
        self.backends: dict[str, SharedZoneDriver] = {}
        self.primary = FakePrimary(PRIMARY_PORT)
        self.ready_since: dict[str, float] = {}
        self.user = Process(world, "user", "10.0.1.1")
        paths = {"KUBECONFIG": str(folder / "kubeconfig"), "HOME": str(folder), "XDG_STATE_HOME": str(folder)}
        self.cli = Cli({**paths, "NO_PROXY": ADDRESSES[API]})  # A developer's proxy cannot reach the simulator.
        self._managers: dict[str, Manager] = {}
        self._servers: dict[str, NameServer] = {}
        self._providers: list[EnabledProvider] = []
        self._api: _Api | None = None
        self._has_webhooks = True

    # The API

    def apply(self, *manifests: Object, subresource: str | None = None) -> None:
        for each in manifests:
            self.user.run(
                self.client.apply(self.ref_of(each), each, manager="test", force=True, subresource=subresource)
            )

    def patch(self, manifest: Object, changes: Object) -> None:
        self.user.run(self.client.patch_merge(self.ref_of(manifest), changes, **_key_of(manifest)))

    def delete(self, *manifests: Object) -> None:
        for each in manifests:
            with suppress(NotFound):
                self.user.run(self.client.delete(self.ref_of(each), **_key_of(each)))

    def ref_of(self, manifest: Object) -> ResourceRef:
        assert self._api is not None
        return self._api.ref_of(manifest["apiVersion"], manifest["kind"])

    def run_patiently(self, *arguments: str, stdin: str | None = None) -> Result:
        """Run a command. If a provider is slow, raise its default timeout, which one change can use up."""
        if self.world.propagation_s and "--timeout" not in arguments and _has_timeout(arguments):
            arguments = (*arguments, "--timeout", "15m")
        return self.cli.run(*arguments, stdin=stdin)

    # Observation, which works during any fault and does not let time pass

    def get(self, manifest: Object) -> Object | None:
        return self.find(self.ref_of(manifest), **_key_of(manifest))

    def find(self, ref: ResourceRef, *, name: str, namespace: str = "") -> Object | None:
        record = self._store.get(Key(ref.group, ref.plural, namespace, name))
        return None if record is None else record.object()

    def list(self, ref: ResourceRef) -> list[Object]:
        return [each.object() for each in self._store.records(ref.group, ref.plural)]

    @property
    def leader(self) -> str:
        """The holder of the managers' Lease, or an empty string."""
        lease = self.find(LEASES, namespace=SYSTEM_NAMESPACE, name=LEASE_NAME) or {}
        return str(lease.get("spec", {}).get("holderIdentity", ""))

    @property
    def leading_gateway(self) -> str:
        """The holder of the gateways' Lease, or an empty string."""
        lease = self.find(LEASES, namespace=SYSTEM_NAMESPACE, name=UPDATE_LEASE_NAME) or {}
        return str(lease.get("spec", {}).get("holderIdentity", "")).partition("@")[0]

    def ready_servers(self, group: str) -> Iterator[str]:
        """Yield the name servers that clients of a group reach."""
        return (name for name in NAME_SERVERS if NAME_SERVERS[name] == group and self._is_serving(name))

    def stable_servers(self, group: str) -> Sequence[str]:
        """Return the ready name servers that a controller must wait for. It may not yet know of one that has just come back."""
        latest = max(self._started_at, self.world.now - STABLE_READINESS_S)
        return [each for each in self.ready_servers(group) if self.ready_since[each] <= latest]

    def served_zones(self, server: str) -> Mapping[Any, Any]:
        """Return the zones that a name server has loaded, by their apex in wire format."""
        return self._servers[server].catalog.zones

    def query(self, server: str, name: str, rdtype: str, *, recursion: bool = False) -> dns.message.Message:
        """Ask a name server's responder directly, with the DO bit. Equal replies share one object, so do not change it."""
        query = _query_wire(name, rdtype, recursion)
        reply = self._servers[server].listeners.matcher.answer(query, LOOPBACK, Transport.TCP)
        assert isinstance(reply, bytes), reply
        return _parse_reply(reply)

    def _is_serving(self, name: str) -> bool:
        return name in self.ready_since and self._is_ready(name)

    def _is_ready(self, name: str) -> bool:
        return not self.processes[name].is_dead and name in self._servers and self._servers[name].is_ready

    # Start-up

    def start(self) -> None:
        world = self.world
        shutil.copytree(_installed_data(), self.folder / API)
        self._token = (self.folder / API / "token").read_text().strip()
        self.client = self.user.run(self._connect("test").__aenter__())
        self._start_backends()
        self._start(API)
        world.run_until(lambda: self._api is not None)
        assert self._api is not None
        write_kubeconfig(self.folder / "kubeconfig", self._api.url, ca_pem=self._api.security.ca_pem, token=self._token)
        world.network.services[GATEWAY_SERVICE] = [ADDRESSES[name] for name in self.features.gateways]
        for name in (*self.features.managers, *NAME_SERVERS, *self.features.gateways):
            self._start(name)
        world.spawn("kubelet", self._run_kubelet())
        self.wait_until_healthy()
        self._started_at = world.now

    def wait_until_healthy(self) -> None:
        def is_healthy() -> bool:
            is_running = not any(each.has_ended or each.is_paused for each in self.processes.values())
            return is_running and self.leader in MANAGERS and all(map(self._is_serving, NAME_SERVERS))

        self.world.poll_until(is_healthy, "all components to run")

    def _start_backends(self) -> None:
        process, self.cleanup = Process(self.world, "backends"), AsyncExitStack()
        self._backend_process = process
        process.run(self.cleanup.enter_async_context(self.primary.serving()))
        enabled = {"hosted": enable_hosted(HostedConfig(SYSTEM_NAMESPACE, dnssec_namespace=DNSSEC_NAMESPACE))}
        for name in self.features.providers:
            backend = self.backends[name] = BACKENDS[name](cast(asyncio.Runner, self.user), self.client)
            provider = process.run(backend.start(self.cleanup))
            assert provider is not None, "the provider must run in the manager"
            enabled[name] = provider
            if isinstance(backend, ExternalBackend):
                self.listeners.append(backend.on_api_write)
        for each in REGISTRATIONS:
            if each.name in enabled:
                served = replace(enabled[each.name], endpoint=each.endpoint)
                local = replace(enabled[each.name], local_endpoint=each.endpoint)
                self._providers.append(served if self.features.conversion_apis else local)

    def remove_managers(self) -> None:
        """Remove the managers and their webhooks, as `helm uninstall` does."""
        self._has_webhooks = False
        for name in self.features.managers:
            self.processes.pop(name).kill()

    def restore_managers(self) -> None:
        for name in self.features.managers:
            self._start(name)
        self.world.poll_until(lambda: any(each.is_ready() for each in self._managers.values()), "a ready manager")
        self._has_webhooks = True

    def copy_state(self, name: str) -> Path:
        """Return a copy of the API server's data, like a snapshot of etcd."""
        return shutil.copytree(self.folder / API, self.folder / name)

    def replace_state(self, copy: Path | None = None) -> None:
        """Restart all components with an earlier copy of the API server's data, or with that of a new cluster."""
        for process in self.processes.values():
            process.kill()
        shutil.rmtree(self.folder / API)
        shutil.copytree(copy or _installed_data(), self.folder / API)
        self._api = None
        self.ready_since.clear()
        self.world.run_until(lambda: self._api is not None)
        self.wait_until_healthy()

    def stop(self) -> None:
        for process in list(self.world.processes):
            if process not in (self._backend_process, self.user, self.world.tester):
                process.kill()
        self.user.run(self.client.__aexit__(None, None, None))
        self._backend_process.run(self.cleanup.aclose())

    def _start(self, name: str) -> None:
        main: Coroutine[Any, Any, None]
        if name == API:
            main = self._run_api()
        elif name in self.features.gateways:
            main = self._run_gateway(name)
        elif name in MANAGERS:
            main = self._run_manager(name)
        else:
            main = self._run_name_server(name)
        self._managers.pop(name, None)
        self._servers.pop(name, None)
        self.processes[name] = self.world.spawn(name, main, address=ADDRESSES[name], disk=self.folder / name)

    def _connect(self, field_manager: str) -> Client:
        return Client(
            config_with_token(f"http://{ADDRESSES[API]}:{API_PORT}", self._token), field_manager=field_manager
        )

    # The processes

    async def _run_api(self) -> None:
        api = _Api(self.folder / API, ADDRESSES[API], API_PORT)
        # This manager never runs. It only says which webhooks and conversions the real ones have.
        unused = Manager(self.client, self._manager_config(API))
        for hook in unused.admission.hooks():
            ref, admit = hook.resource, partial(self._admit, hook.path)
            api.register_admission(
                ref.group, ref.version, ref.plural, hook.subresource, hook.operations, admit, name=WEBHOOK_NAME
            )
        async with api:
            serve_conversions(api, unused.conversion_apis)
            api.store.add_listener(self._on_write)
            self._api, self._store = api, api.store
            await asyncio.Future()

    def _on_write(self, event: Event) -> None:
        for listener in list(self.listeners):
            listener(event)

    async def _admit(self, path: str, review: Object) -> Object:
        """Send a review to a ready manager. As in the chart, a write fails if none answers."""
        if not self._has_webhooks or not self.features.admission:
            return {"response": {"uid": review["request"]["uid"], "allowed": True}}
        ready = [name for name, manager in self._managers.items() if manager.is_ready() and self._is_responsive(name)]
        if ready:
            name = self.world.scheduler.choice(ready)
            (hook,) = (each for each in self._managers[name].admission.hooks() if each.path == path)
            call: asyncio.Task[Object] = self.processes[name].start_task(hook.handler(review))  # type: ignore[arg-type]
            answered = asyncio.Event()
            call.add_done_callback(lambda _: answered.set())
            with suppress(TimeoutError):
                async with asyncio.timeout(WEBHOOK_TIMEOUT_S):
                    await answered.wait()
            if call.done() and not call.cancelled() and not self.processes[name].is_dead:
                return dict(call.result())
        status = {"code": 500, "reason": "InternalError", "message": "failed calling webhook: no manager answered"}
        return {"response": {"uid": review["request"]["uid"], "allowed": False, "status": status}}

    def _is_responsive(self, name: str) -> bool:
        process = self.processes[name]
        return not process.is_paused and not process.is_dead and not process.has_ended

    def _manager_config(self, name: str) -> ManagerConfig:
        apps = AppsConfig(sources=self.features.sources, record_set_namespace=self.features.record_set_namespace)
        health = HealthConfig(AllowedNetworks.parse([CHECKED_NETWORK, CHECKED_IPV6_NETWORK]))
        return ManagerConfig(
            name,
            SYSTEM_NAMESPACE,
            tuple(self._providers),
            apps=apps,
            record_history=True,
            health=health,
            has_admission=self.features.admission,
        )

    async def _run_manager(self, name: str) -> None:
        async with self._connect("dns-api") as client:
            manager = self._managers[name] = Manager(client, self._manager_config(name))
            await manager.run()

    async def _run_gateway(self, name: str) -> None:
        client, address = self._connect(UPDATE_LEASE_NAME), Address(ADDRESSES[name], GATEWAY_PORT)
        dyndns = DyndnsConfig(address.host, DYNDNS_PORT, _NoCertificate())
        await update_gateway._run(client, SYSTEM_NAMESPACE, name, address, address, None, dyndns)

    async def _run_name_server(self, name: str) -> None:
        group, gateway = NAME_SERVERS[name], Address(GATEWAY_SERVICE, GATEWAY_PORT)
        async with self._connect(name) as client:
            config = ServerConfig(
                (Address(ADDRESSES[name], DNS_PORT),),
                name=name,
                client=client,
                group=group,
                peers=tuple(Address(ADDRESSES[each], DNS_PORT) for each in NAME_SERVERS if NAME_SERVERS[each] == group),
                cache_dir=self.folder / name,
                update_gateway=partial(exchange, gateway, group=group) if self.features.gateway else None,
            )
            server = self._servers[name] = NameServer(config)
            server.catalog.change_handlers.append(partial(self._on_zone_change, name))
            await server.start()
            try:
                await server.failed
            finally:
                await server.stop()

    def _on_zone_change(self, server: str, apex: bytes, *_versions: object) -> None:
        domain = dns.name.from_wire(apex, 0)[0].to_text(omit_final_dot=True)
        for listener in self.zone_listeners:
            listener(server, domain)

    async def _run_kubelet(self) -> None:
        async with self._connect("kubelet") as client, asyncio.TaskGroup() as tasks:
            tasks.create_task(self._publish_endpoints(client))
            while True:
                await asyncio.sleep(RESTART_PERIOD_S)
                for name, process in list(self.processes.items()):
                    if process.has_ended:
                        self._report_crash(process)
                        self._start(name)

    def _report_crash(self, process: Process) -> None:
        main = process.main
        assert main is not None
        error = None if main.cancelled() else main.exception()
        if error is not None:
            self.world.record(process, "error", "process crashed", {"exception": repr(error)})

    async def _publish_endpoints(self, client: Client) -> None:
        while True:
            for name, group in NAME_SERVERS.items():
                is_ready = self._is_ready(name)
                if is_ready == (name in self.ready_since):
                    continue
                manifest = build_endpoint_slice(name, name, ADDRESSES[name], DNS_PORT, group)
                manifest["endpoints"][0]["conditions"]["ready"] = is_ready
                with suppress(KubeError):
                    await client.apply(ENDPOINT_SLICES, manifest, force=True)
                    self.ready_since.pop(name, None)
                    if is_ready:
                        self.ready_since[name] = self.world.now
            await asyncio.sleep(READINESS_PERIOD_S)


@cache
def _query_wire(name: str, rdtype: str, recursion: bool) -> bytes:
    return dns.message.make_query(name, rdtype, flags=dns.flags.RD * recursion, want_dnssec=True, id=0).to_wire()


@lru_cache(maxsize=4096)
def _parse_reply(wire: bytes) -> dns.message.Message:
    return dns.message.from_wire(wire)


def _has_timeout(arguments: Sequence[str]) -> bool:
    command = load_command(arguments[0])
    for word in arguments:
        command = getattr(command, "commands", {}).get(word, command)
    return any("--timeout" in each.opts for each in command.params)


def _key_of(manifest: Object) -> Object:
    metadata = manifest["metadata"]
    return {"namespace": metadata.get("namespace", ""), "name": metadata["name"]}


@contextmanager
def run_cluster(features: Features, seed: int = 0) -> Iterator[Cluster]:
    """Run a cluster in a new world."""
    _installed_data()
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="cluster-")))
        for name, value in SMALL_SIZES.items():
            stack.enter_context(patch(name, value))
        stack.enter_context(patch("server.peers.QUERIES_PER_ADDRESS", 1))  # No Service picks a server here.
        # Kubernetes has no batches, so a fault can strike between any two writes.
        stack.enter_context(patch.object(Client, "accepts_batches", False))
        cluster = Cluster(stack.enter_context(simulate(seed)), folder, features)
        stack.callback(cluster.stop)
        cluster.start()
        yield cluster


@cache
def _installed_data() -> Path:
    """Return an API server's data directory with all CRDs and built-in objects. It is the same in every run."""
    folder = Path(tempfile.mkdtemp(prefix="dns-api-installed-"))
    atexit.register(shutil.rmtree, folder, ignore_errors=True)

    async def write() -> None:
        async with ApiServer(folder / API, ADDRESSES[API]) as api, Client(api.in_process()) as client:
            for ref in (
                GATEWAYS,
                LISTENER_SETS,
                *ROUTE_SOURCES,
                DNS_ENDPOINTS,
                *INGRESS_ROUTES,
                ISTIO_GATEWAYS,
                VIRTUAL_SERVICES,
            ):
                await client.create(CRDS, _schemaless_crd(ref))
            await install(client)

    with simulate() as world:
        world.run(write())
    return folder / API


def _schemaless_crd(ref: ResourceRef) -> Object:
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    version = {"name": ref.version, "served": True, "storage": True, "schema": schema, "subresources": {"status": {}}}
    names = {"plural": ref.plural, "singular": ref.kind.lower(), "kind": ref.kind}
    return {
        "apiVersion": CRDS.api_version,
        "kind": CRDS.kind,
        "metadata": {"name": f"{ref.plural}.{ref.group}", "annotations": {"api-approved.kubernetes.io": "unapproved"}},
        "spec": {"group": ref.group, "scope": "Namespaced", "names": names, "versions": [version]},
    }
