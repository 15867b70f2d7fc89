"""Test harness that runs the manager with the Route 53 provider against the embedded API server and a fake AWS."""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, TypeVar

from controllers.api.group import NAMESPACES, RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from controllers.core.webhook.handler import Handler
from controllers.manager import Manager, ManagerConfig
from controllers.providers.route53.config import Intervals, Route53Config
from controllers.providers.route53.identity.resource import ROUTE53_IDENTITIES
from controllers.providers.route53.registration import enable_route53
from controllers.runtime.recorder import EVENTS
from kube.client import Client
from kube.errors import NotFound
from kube.objects import ResourceRef
from kube.transport import ClientConfig
from standalone.apiserver.server import ApiServer
from tests.controllers.providers.route53.fake.server import FakeAws
from tests.controllers.providers.route53.fake.zone import HostedZone
from tests.standalone.preinstalled import preinstalled_api

SYSTEM = "dns-api-system"
TEAM = "team"
ACCOUNT = "111111111111"
OTHER_ACCOUNT = "222222222222"
KEY_ID, SECRET = "AKIAPLANTEDKEY000001", "planted/secret+access/key/of/the/test/00"
PROVIDER = {"name": "route53.dns.appthrust.io", "version": "v1alpha1"}
CONTROLLER = "route53.dns.appthrust.io/controller"
DOMAIN = "example.test"
INTERVALS = Intervals(
    resync_s=600.0,
    change_poll_s=0.05,
    rejection_retry_s=600.0,
    retry_s=0.02,
    max_retry_s=0.3,
    outage_s=0.2,
    credential_check_s=600.0,
)
TIMEOUT_S = 60.0

Object = dict[str, Any]
T = TypeVar("T")
REFS = {each.kind: each for each in (ZONE_CLASSES, ZONES, RECORD_SETS, ROUTE53_IDENTITIES, ZONE_UNITS)}


class Harness:
    """A test environment created by `run_harness`. Change `config` before starting the manager."""

    def __init__(self, api: ApiServer, client: Client, aws: FakeAws) -> None:
        self.aws = aws
        self.client = client
        self.api = api
        self.config = Route53Config(requests_per_s=2000.0, endpoint_url=aws.url, intervals=INTERVALS)
        self.manager: Manager | None = None
        self._task: asyncio.Task[None] | None = None
        self._handlers: dict[str, Handler] = {}

    async def start_manager(self) -> None:
        """Start a new manager with no in-memory state."""
        config = replace(self.config, endpoint_url=self.aws.url)
        manager = Manager(self.client, ManagerConfig("manager", SYSTEM, (enable_route53(config),)))
        if self.manager is None:
            for hook in manager.admission.hooks():
                ref, handler = hook.resource, partial(self._admit, hook.path)
                self.api.register_admission(
                    ref.group, ref.version, ref.plural, hook.subresource, hook.operations, handler, name="test"
                )
        self.manager = manager
        self._handlers = {hook.path: hook.handler for hook in manager.admission.hooks()}
        self._task = asyncio.create_task(manager.run())
        await manager.synced.wait()

    async def _admit(self, path: str, review: Mapping[str, Any]) -> Object:
        """Forward an admission review to the most recently started manager."""
        return await self._handlers[path](review)

    async def stop_manager(self) -> None:
        task, self._task = self._task, None
        if task is not None:
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)

    async def restart_manager(self) -> None:
        await self.stop_manager()
        await self.start_manager()

    @property
    def zones(self) -> list[HostedZone]:
        return list(self.aws.route53.zones.values())

    @property
    def zone(self) -> HostedZone:
        (zone,) = self.zones
        return zone

    def records(self, zone: HostedZone | None = None) -> dict[tuple[str, str], Object]:
        """Return the record sets other than the apex NS and SOA, by name and type."""
        found = (zone or self.zone).sorted()
        records = [
            each.to_response()
            for each in found
            if not (each.labels == (zone or self.zone).labels and each.type in {"NS", "SOA"})
        ]
        return {(each["Name"], each["Type"]): each for each in records}

    async def apply(self, *manifests: Object) -> None:
        for each in manifests:
            own = {**each, "metadata": {"namespace": TEAM, **each["metadata"]}}
            await self.client.apply(REFS[each["kind"]], own, manager="test", force=True)

    async def delete(self, ref: ResourceRef, name: str) -> None:
        await self.client.delete(ref, name=name, namespace=TEAM)

    async def get(self, ref: ResourceRef, name: str) -> Object:
        return await self.client.get(ref, name=name, namespace=TEAM)

    async def find(self, ref: ResourceRef, name: str) -> Object | None:
        with suppress(NotFound):
            return await self.get(ref, name)
        return None

    async def set_up(self, *records: Object, parameters: Object | None = None) -> None:
        """Create the identity, ZoneClass, Zone and RecordSets, and wait until they are Programmed."""
        await self.apply(identity(), zone_class(**(parameters or {})), zone(), *records)
        await self.wait_until_programmed(ZONES, "zone")
        for each in records:
            await self.wait_until_programmed(RECORD_SETS, each["metadata"]["name"])

    async def wait_until_programmed(self, ref: ResourceRef, name: str) -> Object:
        return await self.wait_for_condition(ref, name, "Programmed", "True", "Programmed")

    async def wait_for_condition(self, ref: ResourceRef, name: str, kind: str, status: str, reason: str) -> Object:
        """Wait for a condition at the object's current generation and return it."""
        seen: list[Any] = []

        async def predicate() -> Object | None:
            obj = await self.find(ref, name)
            seen[:] = [(obj or {}).get("status")]
            found = current_condition(obj, kind) if obj is not None else None
            return found if found is not None and (found["status"], found["reason"]) == (status, reason) else None

        return await self.wait_until(predicate, lambda: f"{ref.kind} {name} is not {kind}={status}/{reason}: {seen}")

    async def wait_for_deletion(self, ref: ResourceRef, name: str) -> None:
        async def predicate() -> bool | None:
            return True if await self.find(ref, name) is None else None

        await self.wait_until(predicate, lambda: f"{ref.kind} {name} still exists")

    async def wait_until(self, predicate: Callable[[], Awaitable[T | None]], describe_failure: Callable[[], str]) -> T:
        """Poll until the predicate returns a value other than None."""
        try:
            async with asyncio.timeout(TIMEOUT_S):
                while (found := await predicate()) is None:  # noqa: ASYNC110 - polls the API server
                    await asyncio.sleep(0.025)
                return found
        except TimeoutError:
            raise AssertionError(describe_failure()) from None

    async def wait_until_idle(self, rounds: int = 3) -> None:
        """Request `rounds` reconciles and wait for each to list the hosted zone."""
        for number in range(rounds):
            before = self.aws.count("ListResourceRecordSets")
            await self.request_reconcile(f"{number}-{before}")

            async def reconciled(before: int = before) -> bool | None:
                return True if self.aws.count("ListResourceRecordSets") > before else None

            await self.wait_until(reconciled, lambda: "the provider did not reconcile")

    async def request_reconcile(self, value: str) -> None:
        patch = {"metadata": {"annotations": {"dns.appthrust.io/reconcile-request": value}}}
        await self.client.patch_merge(ZONES, patch, name="zone", namespace=TEAM)

    async def events(self) -> list[Object]:
        return list((await self.client.list(EVENTS, namespace=TEAM)).items)

    async def wait_for_event(self, about: str, reason: str) -> Object:
        async def predicate() -> Object | None:
            found = await self.events()
            return next(
                (each for each in found if (each["involvedObject"]["name"], each["reason"]) == (about, reason)), None
            )

        return await self.wait_until(predicate, lambda: f"no {reason} Event for {about}")


@asynccontextmanager
async def run_harness(folder: Path, aws: FakeAws, *, start: bool = True) -> AsyncIterator[Harness]:
    aws.identities.add_user(KEY_ID, SECRET, ACCOUNT)
    async with (
        preinstalled_api(folder / "data") as api,
        Client(ClientConfig(api.url), field_manager="test") as client,
    ):
        await client.create(NAMESPACES, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": TEAM}})
        env = Harness(api, client, aws)
        if start:
            await env.start_manager()
        try:
            yield env
        finally:
            await env.stop_manager()


def runtime_credentials() -> dict[str, str]:
    """Return environment variables that give the SDK test credentials and hide the host's."""
    nowhere = os.devnull
    return {
        "AWS_ACCESS_KEY_ID": KEY_ID,
        "AWS_SECRET_ACCESS_KEY": SECRET,
        "AWS_CONFIG_FILE": nowhere,
        "AWS_SHARED_CREDENTIALS_FILE": nowhere,
        "AWS_EC2_METADATA_DISABLED": "true",
    }


def identity(name: str = "identity", **spec: Any) -> Object:
    body = {"accountID": ACCOUNT, "region": "eu-central-1", "credentials": {"runtime": {}}, **spec}
    return manifest("Route53Identity", name, body, "route53.dns.appthrust.io/v1alpha1")


def zone_class(name: str = "class", identity: str = "identity", **parameters: Any) -> Object:
    spec = {
        "provider": PROVIDER,
        "controllerName": CONTROLLER,
        "identityRef": {"name": identity},
        "parameters": parameters,
    }
    return manifest("ZoneClass", name, spec)


def zone(name: str = "zone", domain: str = DOMAIN, adopt: str | None = None, zone_class: str = "class") -> Object:
    spec: Object = {"domainName": domain, "zoneClassRef": {"name": zone_class}, "provider": PROVIDER}
    if adopt is not None:
        spec["adoption"] = {"hostedZoneId": adopt}
    return manifest("Zone", name, spec)


def record(name: str, owner: str, rdtype: str, body: Object | None = None, ttl: int | None = 60, **more: Any) -> Object:
    spec: Object = {"zoneRef": {"name": "zone"}, "provider": PROVIDER, "type": rdtype, "name": owner, **more}
    if ttl is not None:
        spec["ttl"] = ttl
    if body is not None:
        spec[rdtype.lower()] = body
    return manifest("RecordSet", name, spec)


def a(owner: str, *addresses: str, name: str | None = None, **more: Any) -> Object:
    return record(name or owner, owner, "A", {"addresses": list(addresses or ("192.0.2.1",))}, **more)


def txt(owner: str, *values: str, name: str | None = None, **more: Any) -> Object:
    return record(name or owner, owner, "TXT", {"values": list(values)}, **more)


def cname(owner: str, target: str, name: str | None = None, **more: Any) -> Object:
    return record(name or owner, owner, "CNAME", {"target": target}, **more)


def alias(
    owner: str, dns_name: str, zone_id: str = "Z14GRHDCWA56QT", *, rdtype: str = "A", name: str | None = None
) -> Object:
    target = {"dnsName": dns_name, "hostedZoneID": zone_id, "evaluateTargetHealth": True}
    return record(name or owner, owner, rdtype, None, None, options={"alias": target})


def manifest(kind: str, name: str, spec: Object, api_version: str = "dns.appthrust.io/v1alpha1") -> Object:
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, "spec": spec}


def current_condition(obj: Object, kind: str) -> Object | None:
    """Return the condition if it is for the object's current generation."""
    generation = obj["metadata"]["generation"]
    conditions: Iterable[Object] = obj.get("status", {}).get("conditions", ())
    return next(
        (each for each in conditions if each["type"] == kind and each["observedGeneration"] == generation), None
    )


def api_record_set(name: str, rdtype: str, *values: str, ttl: int = 60, **more: Any) -> Object:
    """Build a ResourceRecordSet for an out-of-band change."""
    return {
        "Name": name,
        "Type": rdtype,
        "TTL": str(ttl),
        "ResourceRecords": [{"Value": value} for value in values],
        **more,
    }
