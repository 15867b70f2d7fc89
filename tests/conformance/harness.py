"""One manager with every provider and two tenants, shared by the conformance and isolation suites.

The API server, controllers and name server are real and share one event loop, which runs only during a call. The clouds are fakes.
"""

import asyncio
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AsyncExitStack, contextmanager, suppress
from itertools import count
from pathlib import Path
from typing import Any

import pytest
import uvloop

from controllers.api.group import RECONCILE_REQUEST
from controllers.runtime.controller import Controller
from lib.kube.errors import NotFound
from lib.kube.objects import ResourceRef
from tests.conformance.accounts import selected_account
from tests.conformance.drivers import (
    CloudflareDriver,
    Driver,
    ExternalDriver,
    HostedDriver,
    NameServerDriver,
    Route53Driver,
    SharedZoneDriver,
)
from tests.conformance.existing_zones import Rfc2136Driver, WebhookDriver
from tests.controllers.providers.cloudflare import harness as cloudflare_world
from tests.controllers.providers.route53 import harness as route53_world
from tests.product import claim
from tests.server import hosted_api
from tests.support import objects
from tests.support.installation import REFS, Installation, current_condition
from tests.support.objects import new_namespace
from tools.polling import wait_until

type Object = dict[str, Any]
type Records = set[tuple[str, str, str]]
"""Owner name, type and value."""

# The intruder sorts first, so it wins any tie that is broken by name.
PLATFORM, OWNER, INTRUDER = "platform", "owner", "intruder"
DRIVERS: tuple[type[Driver], ...] = (
    HostedDriver,
    Route53Driver,
    CloudflareDriver,
    ExternalDriver,
    Rfc2136Driver,
    WebhookDriver,
)
EXISTING_ZONES: tuple[str, ...] = ("rfc2136", "webhook")
"""The providers that neither create nor delete zones."""
CLOUDS = ("route53", "cloudflare")
PROVIDERS = ("hosted", *CLOUDS)
CLASSES = ("delete", "retain")
"""Each provider has two shared ZoneClasses, named after their deletion policy, with separate identities for one account."""
IMMINENT_S = 0.3
TIMEOUT_S = 60.0

ACCOUNT = selected_account()
if ACCOUNT is not None:
    DRIVERS, EXISTING_ZONES = (ACCOUNT,), (ACCOUNT.name,)
    TIMEOUT_S = 600.0  # One change can take a minute to reach all of Route 53's servers.


class _DriverInstallation(Installation):
    """An installation with the providers of all DRIVERS."""

    def __init__(self, folder: Path, runner: asyncio.Runner) -> None:
        super().__init__(folder, lease_duration_s=900.0)
        self._runner = runner

    async def prepare(self) -> None:
        self.drivers = {each.name: each(self._runner, self.client) for each in DRIVERS}
        providers = [await each.start(self._stack) for each in self.drivers.values()]
        self.configure(providers=tuple(filter(None, providers)))


class Harness:
    """Synchronous handle on the installation; see `start_harness`."""

    def __init__(self, runner: asyncio.Runner) -> None:
        self.record_history = False
        self._run = runner.run
        self._runner = runner
        self._controllers: list[Controller[Any]] = []
        self._numbers = count()

    def new_domain(self) -> str:
        """Return an unused domain whose parent is unused too."""
        return f"example.n{next(self._numbers)}.test"

    def apply(self, *manifests: Object) -> None:
        for each in manifests:
            self._run(self._client.apply(REFS[each["kind"]], each, manager="test", force=True))

    def delete(self, *manifests: Object) -> None:
        for each in manifests:
            with suppress(NotFound):
                self._run(self._client.delete(REFS[each["kind"]], **key_of(each)))

    def get(self, manifest: Object) -> Object | None:
        return self._run(self._get(manifest))

    def get_all(self, manifests: Sequence[Object]) -> list[Object | None]:
        """Return the result of `get` for each manifest, with one request per kind."""
        found = {
            (kind, *key_of(obj).values()): obj
            for kind in {each["kind"] for each in manifests}
            for obj in self.list_objects(REFS[kind])
        }
        return [found.get((each["kind"], *key_of(each).values())) for each in manifests]

    def list_objects(self, ref: ResourceRef) -> list[Object]:
        return list(self._run(self._client.list(ref)).items)

    def request_reconcile(self, manifest: Object) -> None:
        patch = {"metadata": {"annotations": {RECONCILE_REQUEST: str(next(self._numbers))}}}
        with suppress(NotFound):
            self._run(self._client.patch_merge(REFS["Zone"], patch, **key_of(manifest)))

    def poll(self, describe: Callable[[], object]) -> Iterator[None]:
        """Run the installation between iterations. On timeout, fail with the description."""
        deadline, delay_s = time.monotonic() + TIMEOUT_S, 0.01
        while time.monotonic() < deadline:
            yield
            self._run(asyncio.sleep(delay_s))
            delay_s = min(1.5 * delay_s, 0.2)
        pytest.fail(f"Timed out: {describe()}")

    def reason(self, manifest: Object, condition: str = "Programmed") -> str | None:
        return self._run(self._reason(manifest, condition))

    def wait(self, manifest: Object, reason: str = "Programmed", condition: str = "Programmed") -> None:
        async def predicate() -> bool:
            await self._wait_until_idle()
            return await self._reason(manifest, condition) == reason

        self._run(wait_until(predicate, f"{key_of(manifest)} has {condition} reason {reason}", TIMEOUT_S))

    def wait_until_deleted(self, manifest: Object) -> None:
        async def predicate() -> bool:
            await self._wait_until_idle()
            return await self._get(manifest) is None

        self._run(wait_until(predicate, f"{key_of(manifest)} is deleted", TIMEOUT_S))

    def publish(self, *manifests: Object) -> None:
        self.apply(*manifests)
        for each in manifests:
            self.wait(each)

    def wait_until_idle(self) -> None:
        """Run until no controller has current or imminent work."""
        self._run(self._wait_until_idle())

    def restart_manager(self) -> None:
        self._run(self._installation.stop_manager())
        self._run(self._start_manager())

    @contextmanager
    def manager_stopped(self) -> Iterator[None]:
        self._run(self._installation.stop_manager())
        try:
            yield
        finally:
            self._run(self._start_manager())

    def adoption_of(self, manifest: Object) -> Object | None:
        """Return the `spec.adoption` that refers to a programmed Zone or RecordSet."""
        data = (self.get(manifest) or {})["status"].get("provider", {}).get("data", {})
        match provider_of(manifest), manifest["kind"]:
            case "route53", "Zone":
                return {"hostedZoneId": data["hostedZoneID"]}
            case "route53", "RecordSet":
                return {"enabled": True}
            case "cloudflare", "Zone":
                return {"zoneID": data["zone"]["id"]}
            case "cloudflare", "RecordSet":
                return {"recordIDs": [each["id"] for each in data["records"]]}
        return None

    def resolve(self, provider: str, name: str) -> Records:
        """Return the records that decide a query for `name`, including referrals.

        A cloud answers from the closest enclosing zone, as name servers shared between zones do.
        """
        driver = self.drivers[provider]
        if isinstance(driver, NameServerDriver):
            replies = [driver.query(name, rdtype) for rdtype in ("A", "TXT")]
            return {
                (rrset.name.to_text(True), rrset.rdtype.name, "" if rrset.rdtype.name == "SOA" else str(rdata))
                for reply in replies
                for rrset in (*reply.answer, *reply.authority)
                for rdata in rrset
            }
        assert isinstance(driver, SharedZoneDriver)
        zones = [each for each in driver.zones() if is_within(name, each[0])]
        apex = max((each for each, _ in zones), key=len, default="")
        records = {
            (owner, rdtype, text)
            for each, content in zones
            if each == apex
            for owner, rdtype, _, text in content
            if rdtype != "SOA"
        }
        referral = {each for each in records if each[1] == "NS" and each[0] != apex and is_within(name, each[0])}
        encloser = name
        while encloser and not any(is_within(each[0], encloser) for each in records):
            encloser = encloser.partition(".")[2]
        source = name if encloser == name else f"*.{encloser}"
        return {(apex, "SOA", ""), *(referral or (each for each in records if each[0] == source))}

    async def _get(self, manifest: Object) -> Object | None:
        with suppress(NotFound):
            return await self._client.get(REFS[manifest["kind"]], **key_of(manifest))
        return None

    async def _reason(self, manifest: Object, condition: str) -> str | None:
        found = await self._get(manifest)
        return (current_condition(found, condition) or {}).get("reason") if found else None

    async def _wait_until_idle(self) -> None:
        # Several idle polls in a row let watch events that are still in a socket reach a queue.
        idle_polls = 0
        async with asyncio.timeout(60):
            while idle_polls < 6:
                await asyncio.sleep(0.002 if idle_polls else 0.01)
                idle_polls = idle_polls + 1 if all(map(_is_idle, self._controllers)) else 0

    async def _start(self, stack: AsyncExitStack, folder: Path) -> None:
        self._installation = await stack.enter_async_context(_DriverInstallation(folder, self._runner))
        self._client = self._installation.client
        self.drivers = self._installation.drivers
        await wait_until(lambda: self._controllers, "the manager leads")

    async def _start_manager(self) -> None:
        self._controllers.clear()
        self._installation.configure(record_history=self.record_history)
        await self._installation.start_manager()
        await wait_until(lambda: self._controllers, "the manager leads")


def _is_idle(controller: Controller[Any]) -> bool:
    """Return whether a controller has no work now or within IMMINENT_S."""
    polls_forever = controller.name in ("cloudflare-identity", "rfc2136-identity")
    soon = asyncio.get_running_loop().time() + IMMINENT_S
    has_imminent_work = any(due < soon for due in controller.queue._due.values())
    return controller.queue.idle and (polls_forever or not has_imminent_work)


@contextmanager
def start_harness(folder: Path) -> Iterator[Harness]:
    """Run the installation, with its namespaces and shared ZoneClasses."""
    with (
        pytest.MonkeyPatch.context() as patch,
        asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner,
    ):
        harness, stack = Harness(runner), AsyncExitStack()
        initialize = Controller.__init__

        def record_controller(controller: Controller[Any], *arguments: Any, **options: Any) -> None:
            initialize(controller, *arguments, **options)
            harness._controllers.append(controller)

        patch.setattr(Controller, "__init__", record_controller)
        try:
            runner.run(harness._start(stack, folder))
            harness.apply(*_platform(harness))
            harness.wait_until_idle()
            yield harness
        finally:
            runner.run(stack.aclose())


def _platform(harness: Harness) -> Iterator[Object]:
    for name in (PLATFORM, OWNER, INTRUDER):
        yield new_namespace(name, labels={"team": name})
    if ACCOUNT is None:
        yield from _fake_credentials()
    for driver in harness.drivers.values():
        yield from (_named(each, PLATFORM, driver.name) for each in driver.credentials())
    for name in CLASSES:
        yield from (zone_class(driver, name, name) for driver in harness.drivers.values())


def _fake_credentials() -> Iterator[Object]:
    yield _named(cloudflare_world.secret(), PLATFORM, cloudflare_world.SECRET)
    for name in CLASSES:
        yield _named(route53_world.identity(), PLATFORM, name)
        yield _named(cloudflare_world.identity(), PLATFORM, name)


def zone_class(driver: Driver, name: str, policy: str) -> Object:
    spec = {"allowedZones": {"namespaces": {"from": "All"}}, **driver.class_spec(policy)}
    provider = objects.provider_ref(driver.name)
    return objects.zone_class(f"{driver.name}-{name}", provider=provider, spec=spec, namespace=PLATFORM)


def zone(namespace: str, provider: str, domain: str, zone_class: str = "delete", **more: Any) -> Object:
    spec = {field: value for field, value in more.items() if value}
    spec.setdefault("zoneClassRef", {"namespace": PLATFORM, "name": f"{provider}-{zone_class}"})
    name = f"{provider}-{zone_class}.{domain}"
    return objects.zone(domain, name, provider=objects.provider_ref(provider), spec=spec, namespace=namespace)


def record_set(
    namespace: str, parent: Object, name: str, rdtype: str, value: str, adoption: Object | None = None
) -> Object:
    record, ref = claim.claim(name, rdtype, value), key_of(parent)
    manifest = record.manifest()
    manifest["spec"] |= {"zoneRef": ref, "provider": parent["spec"]["provider"]}
    if adoption:
        manifest["spec"]["adoption"] = adoption
    return _named(manifest, namespace, f"{record.name}.{ref['namespace']}.{ref['name']}")


def grant(pattern: str, *types: str) -> list[Object]:
    """Return the `allowedRecordSets` that grants names to the intruder."""
    records = [{"name": {"pattern": pattern}, "types": list(types)}]
    return [{"namespaces": {"selector": {"matchLabels": {"team": INTRUDER}}}, "records": records}]


def forged(kind: str, parent: Object, address: str) -> Object:
    """Return the HostedZone or ZoneUnit that the controllers would write if they accepted the Zone `parent`."""
    ref, spec, record = key_of(parent), parent["spec"], hosted_api.a("@", address)
    if kind == "HostedZone":
        return _named(hosted_api.manifest(ref["name"], record, domain=spec["domainName"]), **ref)
    item = {"recordSetNamespace": ref["namespace"], "recordSetName": "forged", "observedGeneration": 1, **record.dump()}
    fields = {field: spec[field] for field in ("domainName", "zoneClassRef", "adoption") if field in spec}
    fields["controllerName"] = f"{spec['provider']['name']}/controller"
    unit = {"provider": spec["provider"], "zone": {"ref": ref, "observedGeneration": 1, **fields}, "recordSets": [item]}
    return _named(objects.manifest(kind, "", unit), **ref)


def key_of(manifest: Object) -> Object:
    return {field: manifest["metadata"][field] for field in ("namespace", "name")}


def provider_of(manifest: Object) -> str:
    return str(manifest["spec"]["provider"]["name"].partition(".")[0])


def is_within(name: str, domain: str) -> bool:
    return f".{name}".endswith(f".{domain}")


def _named(manifest: Object, namespace: str, name: str) -> Object:
    return {**manifest, "metadata": {"namespace": namespace, "name": name}}
