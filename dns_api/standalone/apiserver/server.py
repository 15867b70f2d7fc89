"""Startup and shutdown of the embedded API server."""

import asyncio
import errno
import ssl
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Mapping
from functools import partial
from pathlib import Path
from types import TracebackType
from typing import Any, Self, override

from aiohttp import web

from dns_api.standalone.apiserver.admission import AdmissionChain, AdmissionHandler, AdmissionWebhook, parse_operations
from dns_api.standalone.apiserver.cleanup.crd import CrdFinalizer
from dns_api.standalone.apiserver.cleanup.event_ttl import EventTtlController
from dns_api.standalone.apiserver.cleanup.garbage_collector import GarbageCollector
from dns_api.standalone.apiserver.cleanup.namespace import NamespaceController
from dns_api.standalone.apiserver.context import ApiContext
from dns_api.standalone.apiserver.in_process import InProcessTransport
from dns_api.standalone.apiserver.kinds.resources import (
    CUSTOM_RESOURCE_DEFINITION,
    NAMESPACE,
    VIRTUAL_VERBS,
    build_resource,
)
from dns_api.standalone.apiserver.request import ADMIN, ApiRequest, RequestTarget, WriteOptions
from dns_api.standalone.apiserver.response import Response, Stream, build_error_response, to_http
from dns_api.standalone.apiserver.router import MAX_BODY_BYTES, MarkStale, Router
from dns_api.standalone.apiserver.security import SecurityConfig, load_security_config
from dns_api.standalone.apiserver.users import claimed_token_name
from dns_api.standalone.apiserver.virtual import REVIEWS, VirtualHandler, VirtualResource
from dns_api.standalone.apiserver.write import create_object
from dns_api.standalone.registry import Registry
from dns_api.standalone.status import ApiError, unavailable
from dns_api.standalone.store.history import DEFAULT_LIMITS, StoreLimits
from dns_api.standalone.store.store import Store
from lib.base.address import join_host_port
from lib.base.http_server import HttpLimits, HttpListener
from lib.kube.transport import TransportFactory

DEFAULT_NAMESPACES = ("default", "kube-system", "kube-public")


async def ensure_namespaces(api: ApiContext) -> None:
    """Create the standard namespaces that are missing."""
    for name in DEFAULT_NAMESPACES:
        target = RequestTarget(NAMESPACE, name=name)
        if api.store.get(target.key) is None:
            obj = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}
            await create_object(api, RequestTarget(NAMESPACE), obj, WriteOptions(manager="kube-apiserver"), ADMIN)


HTTP_LIMITS = HttpLimits(connections=1024, buffered_bytes=128 * 1024 * 1024, shutdown_s=2.0, lines=32_768)


class ListenError(OSError):
    """The server cannot bind to its address."""


type Handler = Callable[[web.BaseRequest], Awaitable[web.StreamResponse]]


class ApiListener(ABC):
    """The address and credentials of the API. Usable as an async context manager."""

    def __init__(self, data_dir: Path, host: str, port: int) -> None:
        self._data_dir = data_dir
        self._host = host
        self._port = port
        self._security: SecurityConfig | None = None
        self._listener: HttpListener | None = None

    @abstractmethod
    async def start(self) -> None:
        """Start listening. Raises DataDirError or ListenError."""

    async def stop(self) -> None:
        """Stop listening and drain in-flight requests."""
        if self._listener is not None:
            await self._listener.stop()
        self._listener = None

    @property
    def port(self) -> int:
        return self._port

    @property
    def url(self) -> str:
        """The URL for clients. A wildcard listen address is replaced with loopback."""
        host = {"0.0.0.0": "127.0.0.1", "::": "::1", "": "127.0.0.1"}.get(self._host, self._host)
        return f"https://{join_host_port(host, self._port)}"

    @property
    def security(self) -> SecurityConfig:
        """The token and certificates, available once the server has started."""
        if self._security is None:
            raise RuntimeError("the API server has not started")
        return self._security

    def _tls_context(self) -> ssl.SSLContext | None:
        return self.security.tls

    def _authenticate(self, request: web.BaseRequest) -> None:
        self.security.authenticate(request)

    async def _listen(self, handler: Handler) -> None:
        create_request = partial(web.BaseRequest, loop=asyncio.get_running_loop(), client_max_size=MAX_BODY_BYTES)
        self._listener = HttpListener(handler, HTTP_LIMITS, self._tls_context(), request_factory=create_request)
        try:
            await self._listener.listen(self._host, self._port)
        except OSError as error:
            problem = (
                "is in use by another program"
                if error.errno == errno.EADDRINUSE
                else f"cannot be used: {error.strerror}"
            )
            raise ListenError(f"address {join_host_port(self._host, self._port)} {problem}") from error
        self._port = self._listener.port

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self.stop()


class ApiServer(ApiListener):
    """A Kubernetes API server backed by a data directory."""

    def __init__(
        self, data_dir: Path, host: str = "127.0.0.1", port: int = 0, limits: StoreLimits = DEFAULT_LIMITS
    ) -> None:
        super().__init__(data_dir, host, port)
        self._limits = limits
        self._admission = AdmissionChain()
        self._virtual_resources = dict(REVIEWS)
        self._registry: Registry | None = None
        self._store: Store | None = None
        self._router: Router | None = None
        self._controller_tasks: list[asyncio.Task[None]] = []

    @override
    async def start(self) -> None:
        """Open the store and start listening. On failure, cleans up and raises DataDirError or ListenError."""
        store = self._store = await Store.open(self._data_dir, self._limits)
        try:
            definitions = [record.object() for record in store.records(*CUSTOM_RESOURCE_DEFINITION.storage_key)]
            self._registry = Registry(definitions)
            api = ApiContext(store, self._registry, self._admission)
            store.add_listener(api.registry.on_event)
            await ensure_namespaces(api)
            self._start_controllers(api)
            self._security = load_security_config(self._host, self._data_dir)
            self._router = Router(api, self._authenticate, self._virtual_resources)
            await self._listen(self._router.handle)
        except BaseException:
            await self.stop()
            raise

    @override
    async def stop(self) -> None:
        """Stop listening, close watches, drain in-flight requests and close the store."""
        if self._router is not None:
            self._router.close()
        await super().stop()
        for task in self._controller_tasks:
            task.cancel()
        await asyncio.gather(*self._controller_tasks, return_exceptions=True)
        self._controller_tasks.clear()
        if self._store is not None:
            await self._store.close()
        self._store = self._router = None

    def in_process(self) -> TransportFactory:
        """Return the configuration for a Client on the server's event loop, which bypasses HTTP."""
        return TransportFactory(partial(InProcessTransport, self._call, self.url))

    async def _call(self, request: ApiRequest) -> Response | Stream:
        if self._router is None:
            return build_error_response(unavailable("the API server has stopped"))
        return await self._router.call(request)

    @property
    def writes(self) -> Counter[tuple[str, str]]:
        """The number of committed writes since startup, by (group, plural)."""
        return Counter() if self._store is None else Counter(self._store.writes)

    async def find_write_problem(self) -> str | None:
        """Return why writes fail, or None if they work or the server is stopped."""
        return None if self._store is None else await self._store.find_write_problem()

    def admit_name_server(self, name: str, group: str) -> str:
        """Return a name server's token that is valid until this server stops. The server must be running."""
        if self._router is None:
            raise RuntimeError("the API server has not started")
        return self._router.name_servers.admit(name, group)

    def register_stale_marker(self, group: str, plural: str, mark: MarkStale) -> None:
        """Pass what HTTP clients read through `mark` while writes fail. In-process controllers get what is stored.

        The server must be running.
        """
        if self._router is None:
            raise RuntimeError("the API server has not started")
        self._router.stale_markers[group, plural] = mark

    def register_admission(
        self,
        group: str,
        version: str,
        plural: str,
        subresource: str | None,
        operation_names: Iterable[str],
        handler: AdmissionHandler,
        *,
        name: str,
    ) -> None:
        """Register a validating webhook that receives and returns an AdmissionReview.

        `operation_names` contains CREATE, UPDATE, DELETE or `*`. `name` appears in denial messages.
        """
        self._admission.register(
            group, version, plural, subresource, AdmissionWebhook(name, parse_operations(operation_names), handler)
        )

    def register_virtual_resource(
        self, group: str, version: str, plural: str, kind: str, schema: Mapping[str, Any], handler: VirtualHandler
    ) -> None:
        """Serve a cluster-scoped, create-only resource through `handler`, without storing its objects.

        `schema` is the resource's openAPIV3Schema. The server must be running.
        """
        if self._registry is None:
            raise RuntimeError("the API server has not started")
        resource = build_resource(
            f"{group}/{version}", kind, plural, namespaced=False, schema=schema, verbs=VIRTUAL_VERBS
        )
        self._registry.add(resource)
        validate = self._registry.schema(resource).validate
        self._virtual_resources[resource.api_version, kind] = VirtualResource(handler, validate)

    def _start_controllers(self, api: ApiContext) -> None:
        for controller in (GarbageCollector(api), NamespaceController(api), CrdFinalizer(api)):
            api.store.add_listener(controller.on_event)
            controller.start()
            self._controller_tasks.append(asyncio.create_task(controller.run()))
        self._controller_tasks.append(asyncio.create_task(EventTtlController(api).run()))


class UnavailableApi(ApiListener):
    """Answers every authenticated request with 503 and `message`, so that clients learn why there is no API."""

    def __init__(self, data_dir: Path, host: str, port: int, message: str) -> None:
        super().__init__(data_dir, host, port)
        self._message = message

    @override
    async def start(self) -> None:
        self._security = load_security_config(self._host, self._data_dir)
        await self._listen(self._refuse)

    async def _refuse(self, request: web.BaseRequest) -> web.StreamResponse:
        if claimed_token_name(request) is not None:  # It cannot be verified, and 401 would say that it was revoked.
            return to_http(build_error_response(unavailable("the server cannot read its data; tell its owner")))
        try:
            self._authenticate(request)
        except ApiError as error:
            return to_http(build_error_response(error))
        return to_http(build_error_response(unavailable(self._message)))
