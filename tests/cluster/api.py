"""The API server for controller tests: embedded by default, or real if DNS_API_KUBE_PROGRAMS is set.

A real server is started once per process and emptied between tests. It calls the test's webhooks and conversion
APIs over TLS.
"""

import asyncio
import atexit
import base64
import json
import secrets
import shutil
import ssl
import tempfile
import threading
import urllib.error
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager
from functools import lru_cache
from pathlib import Path
from typing import Any, Final, Self, cast

import yaml
from aiohttp import web

from controllers.api.group import ZONES
from dns_api.standalone.apiserver.server import ApiServer
from dns_api.standalone.up.install import install
from lib.base.tls import client_context
from lib.kube.client import Client
from lib.kube.objects import ResourceRef
from lib.kube.transport import ClientConfig, config_with_token
from tests.cluster.audit import new_log_path
from tests.cluster.installation import Installation, host_address
from tests.dns_api.standalone.preinstalled import Installer, preinstalled_api
from tools.certificates import CertificateAuthority, KeyPairFiles
from tools.chart import CHART
from tools.chart import NAMESPACE as SYSTEM
from tools.control_plane import ControlPlane, binary_dir
from tools.polling import poll_until

NAME: Final = "hooks-of-a-test"
SERVICE_PORT: Final = 443
WEBHOOKS: Final = f"/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/{NAME}"
API_SERVICES: Final = "/apis/apiregistration.k8s.io/v1/apiservices"
SERVICES: Final = "/api/v1/namespaces/default/services"
SLICES: Final = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"
CONFIG_MAPS: Final = "/api/v1/namespaces/default/configmaps"
RBAC_API: Final = "/apis/rbac.authorization.k8s.io/v1"
MARKER: Final = "/marker"
MANAGER: Final = "dns-api-manager"
SERVED: Final = "/registry/apiregistration.k8s.io/apiservices/"
KEPT: Final = ("/registry/apiextensions.k8s.io/", SERVED)

type Review = Mapping[str, Any]
type AdmissionHandler = Callable[[Review], Awaitable[Any]]
type CreateHandler = Callable[[Review], Mapping[str, Any]]


@asynccontextmanager
async def installed_api(data_dir: Path, how: Installer = install) -> AsyncIterator[ApiServer]:
    """Run an API server for one test, initialized by `how`."""
    if binary_dir() is None:
        async with preinstalled_api(data_dir, how) as embedded:
            yield embedded
        return
    async with RealApi() as api, Client(admin_access(api), field_manager="test") as client:
        await how(client)
        yield cast(ApiServer, api)  # RealApi implements the subset that controller tests use.


def admin_access(api: ApiServer | RealApi) -> ClientConfig:
    """Return a client configuration with full permissions."""
    return api.access if isinstance(api, RealApi) else ClientConfig(api.url)


def manager_access_for(api: ApiServer | RealApi) -> ClientConfig:
    """Return the manager's client configuration, which uses the chart's ServiceAccount on a real server."""
    return api.manager_access if isinstance(api, RealApi) else ClientConfig(api.url)


def allow_manager(api: ApiServer | RealApi, ref: ResourceRef, *verbs: str) -> None:
    """Grant the manager access to a test provider's resource. The embedded server has no RBAC."""
    if isinstance(api, RealApi):
        rule = {"apiGroups": [ref.group], "resources": [ref.plural, f"{ref.plural}/status"], "verbs": verbs}
        api.allow_manager(ref.plural, [rule])


def allow_sources(api: ApiServer | RealApi, sources: Iterable[str]) -> None:
    """Grant the manager what the chart grants when these optional sources are enabled."""
    if isinstance(api, RealApi):
        rules = yaml.safe_load((CHART / "files/rbac.yaml").read_text())["sources"]
        for source in sources:
            api.allow_manager(source, rules[source]["cluster"])


class RealApi:
    """A real API server, emptied on entering the context."""

    def __init__(self) -> None:
        self._plane = _plane()
        self._hooks = _hook_server()
        self._handlers: dict[str, AdmissionHandler] = {}
        self._rules: dict[str, dict[str, Any]] = {}
        self._conversions: dict[str, tuple[str, str, CreateHandler]] = {}
        self._state = ""

    async def __aenter__(self) -> Self:
        self._test_loop = asyncio.get_running_loop()
        await asyncio.to_thread(self._start)
        return self

    async def __aexit__(self, *_: object) -> None:
        await asyncio.to_thread(self._stop)

    @property
    def url(self) -> str:
        return self._plane.url

    @property
    def access(self) -> ClientConfig:
        return config_with_token(self.url, self._plane.token, self._context)

    @property
    def _context(self) -> ssl.SSLContext:
        return client_context(cadata=self._plane.ca_pem.decode())

    @property
    def manager_access(self) -> ClientConfig:
        return config_with_token(self.url, self._plane.account_token(SYSTEM, MANAGER), self._context)

    def allow_manager(self, purpose: str, rules: Sequence[Mapping[str, Any]]) -> None:
        name = f"{MANAGER}-{purpose}"
        subject = {"kind": "ServiceAccount", "namespace": SYSTEM, "name": MANAGER}
        role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": name}
        for kind, body in (
            ("ClusterRole", {"rules": rules}),
            ("ClusterRoleBinding", {"roleRef": role, "subjects": [subject]}),
        ):
            manifest = {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": kind, "metadata": {"name": name}, **body}
            self._plane.request("POST", f"{RBAC_API}/{kind.lower()}s", manifest)
        last = rules[-1]
        poll_until(
            lambda: _is_manager_allowed(self._plane, last["apiGroups"][0], last["resources"][0], last["verbs"][0]),
            "the ClusterRole to take effect",
        )

    def register_admission(
        self,
        group: str,
        version: str,
        plural: str,
        subresource: str | None,
        operations: Iterable[str],
        handler: AdmissionHandler,
        *,
        name: str,
    ) -> None:
        """Register a validating webhook, effective from the next event loop iteration."""
        resource = plural if subresource is None else f"{plural}/{subresource}"
        path = f"/validate/{len(self._handlers)}"
        self._handlers[path] = handler
        rule = {"apiGroups": [group], "apiVersions": [version], "operations": list(operations), "resources": [resource]}
        self._rules[f"{name}-{len(self._handlers)}.test.example.com"] = self._webhook(path, rule)
        self._state = secrets.token_hex(8)
        self._test_loop.call_soon(self._admit, self._state)

    def register_virtual_resource(
        self, group: str, version: str, plural: str, kind: str, schema: Mapping[str, Any], handler: CreateHandler
    ) -> None:
        """Register an aggregated API that passes create requests to `handler`."""
        self._conversions[f"/apis/{group}/{version}"] = (plural, kind, handler)
        spec = {
            "group": group,
            "version": version,
            "groupPriorityMinimum": 1000,
            "versionPriority": 15,
            "caBundle": self._hooks.bundle,
            "service": {"namespace": "default", "name": NAME, "port": SERVICE_PORT},
        }
        metadata = {"name": f"{version}.{group}"}
        body = {"apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService", "metadata": metadata, "spec": spec}
        self._plane.request("POST", API_SERVICES, body)
        poll_until(lambda: self._is_available(metadata["name"]), f"APIService {group} to become available")

    def _start(self) -> None:
        _delete_test_objects(self._plane)
        self._hooks.serve = self._serve
        self._publish_endpoint()

    def _stop(self) -> None:
        for path in self._conversions:
            group, version = path.removeprefix("/apis/").split("/")
            self._plane.remove(f"{SERVED}{version}.{group}")
        _delete_test_objects(self._plane)

    def _publish_endpoint(self) -> None:
        ports = [{"name": "https", "port": SERVICE_PORT, "protocol": "TCP"}]
        service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": NAME}, "spec": {"ports": ports}}
        self._plane.request("POST", SERVICES, service)
        slice_ = {
            "apiVersion": "discovery.k8s.io/v1",
            "kind": "EndpointSlice",
            "metadata": {"name": NAME, "labels": {"kubernetes.io/service-name": NAME}},
            "addressType": "IPv4",
            "endpoints": [{"addresses": [host_address()], "conditions": {"ready": True}}],
            "ports": [{"name": "https", "port": self._hooks.port, "protocol": "TCP"}],
        }
        self._plane.request("POST", SLICES, slice_)

    def _webhook(self, path: str, rule: Mapping[str, Any]) -> dict[str, Any]:
        return {
            "clientConfig": {
                "url": f"https://{host_address()}:{self._hooks.port}{path}",
                "caBundle": self._hooks.bundle,
            },
            "rules": [rule],
            "sideEffects": "None",
            "admissionReviewVersions": ["v1"],
            "timeoutSeconds": 20,
        }

    def _admit(self, state: str) -> None:
        """Write the webhook configuration and wait for it to take effect."""
        if state != self._state:
            return  # Superseded by a later registration.
        config_maps = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["configmaps"]}
        hooks = {**self._rules, "marker.test.example.com": self._webhook(f"{MARKER}/{state}", config_maps)}
        body = {
            "apiVersion": "admissionregistration.k8s.io/v1",
            "kind": "ValidatingWebhookConfiguration",
            "metadata": {"name": NAME},
            "webhooks": [{"name": name, **each} for name, each in hooks.items()],
        }
        try:
            metadata = self._plane.request("GET", WEBHOOKS)["metadata"]
            self._plane.request("PUT", WEBHOOKS, {**body, "metadata": metadata})
        except urllib.error.HTTPError as error:
            error.close()
            self._plane.request("POST", WEBHOOKS.rpartition("/")[0], body)
        poll_until(lambda: self._is_webhook_active(state), "the webhook configuration to take effect")

    def _is_webhook_active(self, state: str) -> bool:
        body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "marker"}}
        try:
            self._plane.request("POST", f"{CONFIG_MAPS}?dryRun=All", body)
        except urllib.error.HTTPError as error:
            with error:
                return state in json.load(error)["message"]
        return False

    def _is_available(self, name: str) -> bool:
        status = self._plane.request("GET", f"{API_SERVICES}/{name}").get("status", {})
        conditions = {each["type"]: each["status"] for each in status.get("conditions", ())}
        return conditions.get("Available") == "True"

    async def _serve(self, request: web.Request) -> web.Response:
        if request.path.startswith(MARKER):
            return web.json_response(_denied(await request.json(), request.path.rpartition("/")[2]))
        if request.path in self._handlers:
            pending = self._handlers[request.path](await request.json())
            future = asyncio.run_coroutine_threadsafe(_awaited(pending), self._test_loop)
            return web.json_response(await asyncio.wrap_future(future))
        base, _, plural = request.path.rpartition("/")
        if request.method == "POST" and base in self._conversions and self._conversions[base][0] == plural:
            return web.json_response(dict(self._conversions[base][2](await request.json())), status=201)
        if request.path in self._conversions:
            plural, kind, _ = self._conversions[request.path]
            resource = {"name": plural, "singularName": "", "namespaced": False, "kind": kind, "verbs": ["create"]}
            served = {
                "kind": "APIResourceList",
                "apiVersion": "v1",
                "groupVersion": request.path.removeprefix("/apis/"),
            }
            return web.json_response({**served, "resources": [resource]})
        return web.json_response({"kind": "Status", "status": "Failure", "code": 404}, status=404)


class _HookServer:
    """An HTTPS server thread, shared by all tests because the API server reuses its connections."""

    def __init__(self, folder: Path) -> None:
        authority, pair = CertificateAuthority(), KeyPairFiles(folder)
        authority.write(pair, 2, f"{NAME}.default.svc", host_address())
        self.bundle = base64.b64encode(authority.pem).decode()
        self.serve: Callable[[web.Request], Awaitable[web.Response]] | None = None
        self._tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        self._tls.load_cert_chain(pair.certificate, pair.key)
        loop = asyncio.new_event_loop()
        threading.Thread(target=loop.run_forever, name="hooks", daemon=True).start()
        self.port = asyncio.run_coroutine_threadsafe(self._listen(), loop).result(30)

    async def _listen(self) -> int:
        application = web.Application(client_max_size=16 * 2**20)
        application.router.add_route("*", "/{rest:.*}", self._answer)
        self._runner = web.AppRunner(application, access_log=None)
        await self._runner.setup()
        await web.TCPSite(self._runner, host_address(), 0, ssl_context=self._tls).start()
        return int(self._runner.addresses[0][1])

    async def _answer(self, request: web.Request) -> web.Response:
        assert self.serve is not None
        return await self.serve(request)


@lru_cache(maxsize=1)
def _hook_server() -> _HookServer:
    return _HookServer(Path(_enter_for_session()))


def _enter_for_session() -> str:
    folder = tempfile.mkdtemp(prefix="dns-api-tests-")
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    return folder


async def _awaited(pending: Awaitable[Any]) -> Any:
    return await pending


def _denied(review: Review, message: str) -> dict[str, Any]:
    response = {"uid": review["request"]["uid"], "allowed": False, "status": {"message": message}}
    return {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response}


@lru_cache(maxsize=1)
def _plane() -> ControlPlane:
    """Return the shared control plane, which stops when the process exits."""
    named = binary_dir()
    assert named is not None
    plane = ControlPlane(named, Path(_enter_for_session()), new_log_path())
    atexit.register(plane.stop)
    plane.start()
    Installation(plane).apply_rbac()
    poll_until(
        lambda: _is_manager_allowed(plane, ZONES.group, ZONES.plural, "list"), "the chart's roles to take effect"
    )
    _system_keys(plane)
    return plane


def _is_manager_allowed(plane: ControlPlane, group: str, resource: str, verb: str) -> bool:
    attributes = {"group": group, "resource": resource, "verb": verb}
    spec = {"user": f"system:serviceaccount:{SYSTEM}:{MANAGER}", "resourceAttributes": attributes}
    review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "spec": spec}
    answer = plane.request("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", review)
    return bool(answer["status"]["allowed"])


@lru_cache(maxsize=1)
def _system_keys(plane: ControlPlane) -> frozenset[str]:
    """Return the etcd keys that existed before the first test."""
    return frozenset(plane.stored_keys())


def _delete_test_objects(plane: ControlPlane) -> None:
    """Delete test objects from etcd, bypassing finalizers. Keep CRDs, which take seconds to establish."""
    kept = _system_keys(plane)
    for key in plane.stored_keys():
        if key not in kept and not key.startswith(KEPT):
            plane.remove(key)
