"""An API server and a manager with a choice of providers, in the event loop of a test.

    async with Installation(tmp_path, enable_route53(config)) as installation:
        await installation.apply(*manifests)
        await installation.wait_until_programmed(ZONES, "zone")

The harness of a controller package is a subclass that adds its fake backend and its own objects.
"""

import asyncio
from collections.abc import Callable, Coroutine
from contextlib import AsyncExitStack, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, Self

from controllers.api.group import (
    HOSTED_ZONES,
    NAMESPACES,
    PROVIDERS,
    RECORD_SETS,
    SECRETS,
    ZONE_CLASSES,
    ZONE_UNITS,
    ZONES,
)
from controllers.api.record_withdrawal import RECORD_WITHDRAWALS
from controllers.core.webhook.handler import Handler
from controllers.manager import Manager, ManagerConfig
from controllers.providers.cloudflare.identity.resource import CLOUDFLARE_IDENTITIES
from controllers.providers.registration import EnabledProvider
from controllers.providers.rfc2136.identity.resource import RFC2136_IDENTITIES
from controllers.providers.route53.identity.resource import ROUTE53_IDENTITIES
from controllers.runtime.recorder import EVENTS
from dns_api.standalone.up.config import SYSTEM_NAMESPACE
from dns_api.standalone.up.install import install
from lib.kube.client import Client
from lib.kube.errors import NotFound
from lib.kube.informer import Informer
from lib.kube.objects import ResourceRef
from tests.cluster.api import admin_access, installed_api, manager_access_for
from tests.dns_api.standalone.preinstalled import Installer, preinstalled_api
from tests.support.events import is_shown_for_name
from tests.support.objects import Fields, Object, manifest, new_namespace
from tools.polling import TIMEOUT_S, wait_until

_CORE_REFS = (PROVIDERS, ZONE_CLASSES, ZONES, RECORD_SETS, RECORD_WITHDRAWALS, ZONE_UNITS)
_PROVIDER_REFS = (HOSTED_ZONES, CLOUDFLARE_IDENTITIES, RFC2136_IDENTITIES, ROUTE53_IDENTITIES)
REFS = {each.kind: each for each in (NAMESPACES, SECRETS, *_CORE_REFS, *_PROVIDER_REFS)}
MANAGER = "manager"


def current_condition(obj: Object, kind: str) -> Object | None:
    """Return the condition if it is for the object's current generation."""
    condition = _find_condition(obj, kind)
    return condition if condition.get("observedGeneration") == obj["metadata"]["generation"] else None


def _find_condition(obj: Object, kind: str) -> Object:
    conditions = obj.get("status", {}).get("conditions", ())
    return next((each for each in conditions if each["type"] == kind), {})


class ApiHarness:
    """An API server without controllers, a client with full access, and background tasks. An async context manager.

    Waits raise AssertionError on timeout.
    """

    default_namespace = "default"
    supports_real_api = False
    """Whether `make test-kube` replaces the embedded API server with kube-apiserver."""

    def __init__(self, folder: Path, installer: Installer = install) -> None:
        self.folder = folder
        self._installer = installer
        self._stack = AsyncExitStack()
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self._watched: list[Informer[Any]] = []
        self._changed = asyncio.Event()

    async def __aenter__(self) -> Self:
        try:
            await self.start()
        except BaseException:
            await self.close()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def start(self) -> None:
        run_api = installed_api if self.supports_real_api else preinstalled_api
        self.api = await self._stack.enter_async_context(run_api(self.folder / "api", self._installer))
        self.client = await self._stack.enter_async_context(Client(admin_access(self.api), field_manager="test"))
        if self.default_namespace != "default":
            await self.create_namespace(self.default_namespace)

    async def close(self) -> None:
        for name in self._tasks:
            self._stack.push_async_callback(self.stop, name)
        await self._stack.aclose()

    def run_task(self, name: str, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Run `work` until `stop(name)` or the end of the test."""
        assert name not in self._tasks, f"{name} is already running"
        self._tasks[name] = asyncio.create_task(work)
        return self._tasks[name]

    async def stop(self, name: str) -> None:
        """Cancel a task, interrupting any work in progress. If it has crashed, raise its exception."""
        task = self._tasks.pop(name)
        task.cancel()
        await asyncio.wait([task])
        if not task.cancelled():
            task.result()

    # Objects

    async def create_namespace(self, name: str, **labels: str) -> None:
        await self.client.create(NAMESPACES, new_namespace(name, labels=labels))

    async def create(self, ref: ResourceRef, name: str, spec: Fields, namespace: str = "", **metadata: Any) -> None:
        namespace = namespace or self.default_namespace
        await self.client.create(ref, manifest(ref, name, spec, namespace=namespace, **metadata))

    async def add(self, *manifests: Object) -> None:
        """Create objects that must not exist yet."""
        for each in manifests:
            await self.client.create(REFS[each["kind"]], self._with_namespace(each))

    async def apply(self, *manifests: Object) -> None:
        for each in manifests:
            await self.client.apply(REFS[each["kind"]], self._with_namespace(each), manager="test", force=True)

    def _with_namespace(self, obj: Object) -> Object:
        return {**obj, "metadata": {"namespace": self.default_namespace, **obj["metadata"]}}

    async def get(self, ref: ResourceRef, name: str, namespace: str = "") -> Object:
        return await self.client.get(ref, name=name, namespace=namespace or self.default_namespace)

    async def find(self, ref: ResourceRef, name: str) -> Object | None:
        with suppress(NotFound):
            return await self.get(ref, name)
        return None

    async def is_gone(self, ref: ResourceRef, name: str) -> bool:
        return await self.find(ref, name) is None

    async def patch(self, ref: ResourceRef, name: str, patch: Fields) -> None:
        await self.client.patch_merge(ref, patch, name=name, namespace=self.default_namespace)

    async def annotate(self, ref: ResourceRef, name: str, annotations: Fields) -> None:
        await self.patch(ref, name, {"metadata": {"annotations": annotations}})

    async def delete(self, ref: ResourceRef, name: str) -> None:
        await self.client.delete(ref, name=name, namespace=self.default_namespace)

    async def condition(self, ref: ResourceRef, name: str, kind: str = "Programmed") -> Object:
        """Return a condition of any generation, or an empty dict."""
        return _find_condition(await self.get(ref, name), kind)

    async def events(self, name: str | None = None) -> list[Object]:
        """Return the Events that `describe` shows for the objects with this name, or all Events."""
        listing = await self.client.list(EVENTS, namespace=self.default_namespace)
        return [each for each in listing.items if name is None or is_shown_for_name(each, name)]

    async def event_reasons(self, name: str) -> set[str]:
        return {each["reason"] for each in await self.events(name)}

    # Waiting for the API server

    async def wait_for_condition(self, ref: ResourceRef, name: str, kind: str, status: str, reason: str) -> Object:
        """Wait for a condition at the object's current generation, and return it."""
        obj: Object = {}

        async def matches() -> bool:
            nonlocal obj
            obj = await self.find(ref, name) or {}
            condition = current_condition(obj, kind) if obj else None
            return condition is not None and (condition["status"], condition["reason"]) == (status, reason)

        try:
            await wait_until(matches, f"{kind}={status}/{reason} on {ref.kind} {name}")
        except AssertionError as error:
            error.add_note(f"Last status: {obj.get('status')}")
            raise
        return _find_condition(obj, kind)

    async def wait_until_programmed(self, ref: ResourceRef, name: str) -> Object:
        return await self.wait_for_condition(ref, name, "Programmed", "True", "Programmed")

    async def wait_for_deletion(self, ref: ResourceRef, name: str) -> None:
        await wait_until(lambda: self.is_gone(ref, name), f"the deletion of {ref.kind} {name}")

    async def wait_for_event(self, name: str, reason: str) -> Object:
        async def matching() -> list[Object]:
            return [each for each in await self.events(name) if each["reason"] == reason]

        await wait_until(matching, f"a {reason} Event for {name}")
        return (await matching())[0]

    # Waiting for informers

    def watch(self, *informers: Informer[Any]) -> None:
        """Let `wait_until` and `wait_for_change` follow these informers."""
        self._watched = list(informers)
        for informer in informers:
            informer.subscribe(lambda _: self._changed.set())

    async def wait_until(self, condition: Callable[[], bool], wait_s: float = TIMEOUT_S) -> None:
        """Wait for a predicate, checking it after each informer event."""
        try:
            async with asyncio.timeout(wait_s):
                while not condition():
                    self._changed.clear()
                    await self._changed.wait()
        except TimeoutError:
            cached = [each for informer in self._watched for each in informer.items()]
            statuses = "\n".join(f"{key}: {getattr(obj, 'status', None)}" for key, obj in cached)
            raise AssertionError(f"timed out after {wait_s:g} s with these statuses:\n{statuses}") from None

    async def wait_for_change(self, wait_s: float) -> bool:
        """Return whether an informer event arrives in this time."""
        self._changed.clear()
        with suppress(TimeoutError):
            async with asyncio.timeout(wait_s):
                await self._changed.wait()
                return True
        return False


class Installation(ApiHarness):
    """An API server and one manager. `settings` are further fields of ManagerConfig.

    A change to `manager_config` applies when the manager next starts. Admission uses the manager that started last,
    even while it is stopped, so that a test can change objects during an outage.
    """

    def __init__(
        self, folder: Path, *providers: EnabledProvider, installer: Installer = install, **settings: Any
    ) -> None:
        super().__init__(folder, installer)
        self.manager_config = ManagerConfig(MANAGER, SYSTEM_NAMESPACE, providers, **settings)
        self._handlers: dict[str, Handler] = {}

    async def start(self) -> None:
        await super().start()
        self._manager_client = await self._stack.enter_async_context(await self.new_manager_client())
        await self.prepare()
        await self.start_manager()

    async def new_manager_client(self) -> Client:
        return Client(manager_access_for(self.api), field_manager="dns-api")

    async def prepare(self) -> None:
        """Start what the manager needs, such as a fake backend. The API server is already running."""

    def configure(self, **settings: Any) -> None:
        """Replace fields of `manager_config`."""
        self.manager_config = replace(self.manager_config, **settings)

    @property
    def has_manager(self) -> bool:
        return MANAGER in self._tasks

    async def start_manager(self) -> None:
        """Unless one is running, start a manager with no in-memory state, and wait for its caches to sync."""
        if self.has_manager:
            return
        manager = Manager(self._manager_client, self.manager_config)
        for hook in manager.admission.hooks():
            if hook.path not in self._handlers:
                ref, admit = hook.resource, partial(self._admit, hook.path)
                self.api.register_admission(
                    ref.group, ref.version, ref.plural, hook.subresource, hook.operations, admit, name="test"
                )
            self._handlers[hook.path] = hook.handler
        self.run_task(MANAGER, manager.run())
        await manager.synced.wait()

    async def _admit(self, path: str, review: Fields) -> Object:
        return await self._handlers[path](review)

    async def stop_manager(self) -> None:
        if self.has_manager:
            await self.stop(MANAGER)

    async def restart_manager(self) -> None:
        await self.stop_manager()
        await self.start_manager()
