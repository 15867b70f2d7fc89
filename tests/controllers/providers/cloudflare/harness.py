"""Test harness that runs the manager and admission against the embedded API server and a fake Cloudflare."""

import base64
from pathlib import Path
from typing import Any

from controllers.api.condition import Condition, find_condition
from controllers.api.group import RECONCILE_REQUEST, RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from controllers.api.record_set import RecordSet, parse_record_set
from controllers.api.zone import Zone, parse_zone
from controllers.api.zone_class import ZoneClass, parse_zone_class
from controllers.api.zone_unit import ZoneUnit, parse_zone_unit
from controllers.providers.cloudflare.config import ApiEndpoint, CloudflareConfig, Intervals
from controllers.providers.cloudflare.identity.resource import CLOUDFLARE_IDENTITIES, CloudflareIdentity, parse_identity
from controllers.providers.cloudflare.registration import enable_cloudflare
from controllers.runtime.recorder import EVENTS
from lib.base.ratelimit import RateLimitPolicy
from lib.kube.informer import Informer
from lib.kube.objects import ObjectKey, ResourceRef
from tests.controllers.providers.cloudflare.fake.server import FakeCloudflare
from tests.support import objects
from tests.support.installation import Installation
from tests.support.objects import Object
from tools.polling import wait_until

TEAM = "team"
TOKEN = "v1.0-planted-token-that-must-never-be-shown-0123456789"
SECRET = "cloudflare-token"
IDENTITY, ZONE_CLASS, ZONE = "identity", "class", "zone"
DOMAIN = "example.com"
PROVIDER = {"name": "cloudflare.dns.appthrust.io", "version": "v1alpha1"}
CONTROLLER = "cloudflare.dns.appthrust.io/controller"
INTERVALS = Intervals(
    change_poll_s=0.02,
    resync_s=600.0,
    rejection_retry_s=0.3,
    outage_s=0.2,
    grace_s=0.4,
    retry_s=0.05,
    max_retry_s=0.2,
    secret_poll_s=0.1,
)
RATE_LIMIT = RateLimitPolicy(rate_per_s=10_000, burst=10_000, pause_s=0.05)


class Harness(Installation):
    """An installation with the Cloudflare provider. `account` is the ID of the test token's account."""

    default_namespace = TEAM

    def __init__(self, folder: Path, *, records_per_page: int = 500, intervals: Intervals = INTERVALS) -> None:
        super().__init__(folder)
        self.cloudflare = FakeCloudflare()
        self.intervals = intervals
        self._per_page = records_per_page

    async def prepare(self) -> None:
        await self._stack.enter_async_context(self.cloudflare)
        self.account = self.cloudflare.state.add_account()
        self.cloudflare.state.add_token(TOKEN, self.account)
        self.identities = Informer(self.client, CLOUDFLARE_IDENTITIES, parse_identity)
        self.classes = Informer(self.client, ZONE_CLASSES, parse_zone_class)
        self.zones = Informer(self.client, ZONES, parse_zone)
        self.record_sets = Informer(self.client, RECORD_SETS, parse_record_set)
        self.units = Informer(self.client, ZONE_UNITS, parse_zone_unit)
        informers: list[Informer[Any]] = [self.identities, self.classes, self.zones, self.record_sets, self.units]
        self.watch(*informers)
        for number, informer in enumerate(informers):
            self.run_task(f"informer-{number}", informer.run())
            await informer.synced.wait()

    async def start_manager(self) -> None:
        address = ApiEndpoint(self.cloudflare.url, self._per_page)
        config = CloudflareConfig(address=address, intervals=self.intervals, rate_limit=RATE_LIMIT)
        self.configure(providers=(enable_cloudflare(config),))
        await super().start_manager()

    async def set_up(
        self, *, parameters: Object | None = None, adoption: Object | None = None, domain: str = DOMAIN
    ) -> None:
        """Create the Secret, CloudflareIdentity, ZoneClass and Zone."""
        await self.apply(secret(), identity(), zone_class(parameters), zone(adoption, domain))

    async def ready_zone(self, **more: Any) -> str:
        """Set up a Zone, wait until it is Programmed and return its Cloudflare ID."""
        await self.set_up(**more)
        await self.wait_until(lambda: self.has_reason(self.zone, "Programmed", "True", "Programmed"))
        return self.zone_id

    async def publish(self, manifest: Object) -> None:
        """Apply a RecordSet and wait until it is Programmed."""
        metadata = (await self.client.apply(RECORD_SETS, manifest, manager="test", force=True))["metadata"]

        def is_done() -> bool:
            cached = self.record_set(metadata["name"])  # It can still be the previous generation.
            is_current = cached is not None and cached.meta.generation >= metadata["generation"]
            return is_current and self.is_programmed(metadata["name"])

        await self.wait_until(is_done)

    async def delete_and_wait(self, ref: ResourceRef, name: str) -> None:
        await self.delete(ref, name)
        await self.wait_for_deletion(ref, name)

    @property
    def zone_id(self) -> str:
        (found,) = [each["id"] for each in self.cloudflare.state.zones.values() if each["name"] == DOMAIN]
        return str(found)

    def records(self, zone_id: str | None = None) -> list[Object]:
        """Return the Cloudflare records in creation order."""
        return list(self.cloudflare.state.records[zone_id or self.zone_id].values())

    def contents(self) -> set[tuple[str, str, str]]:
        return {(each["name"], each["type"], each["content"]) for each in self.records()}

    @property
    def identity(self) -> CloudflareIdentity | None:
        return self.identities.get(ObjectKey(TEAM, IDENTITY))

    @property
    def zone_class(self) -> ZoneClass | None:
        return self.classes.get(ObjectKey(TEAM, ZONE_CLASS))

    @property
    def zone(self) -> Zone | None:
        return self.zones.get(ObjectKey(TEAM, ZONE))

    @property
    def unit(self) -> ZoneUnit | None:
        return self.units.get(ObjectKey(TEAM, ZONE))

    def record_set(self, name: str) -> RecordSet | None:
        return self.record_sets.get(ObjectKey(TEAM, name))

    def record_ids(self, name: str) -> list[str]:
        found = self.record_set(name)
        data = found.status.provider.data if found is not None and found.status.provider is not None else None
        return [each["id"] for each in (data or {}).get("records", ())]

    def cached_condition(self, found: Any, kind: str) -> Condition | None:
        """Return the condition if it is for the object's current generation."""
        each = find_condition(found.status.conditions, kind) if found is not None else None
        return each if each is not None and each.observed_generation == found.meta.generation else None

    def has_reason(self, found: Any, kind: str, status: str, reason: str) -> bool:
        each = self.cached_condition(found, kind)
        return each is not None and (each.status, each.reason) == (status, reason)

    def is_programmed(self, name: str) -> bool:
        return self.has_reason(self.record_set(name), "Programmed", "True", "Programmed")

    def record_has_reason(self, name: str, status: str, reason: str) -> bool:
        return self.has_reason(self.record_set(name), "Programmed", status, reason)

    @property
    def all_refs(self) -> tuple[ResourceRef, ...]:
        """All resources in which the provider's output can appear."""
        return CLOUDFLARE_IDENTITIES, ZONE_CLASSES, ZONES, RECORD_SETS, ZONE_UNITS, EVENTS

    async def request_reconcile(self) -> None:
        """Request a reconcile of the zone and wait for it to finish."""
        before = len(self.cloudflare.calls)
        await self.annotate(ZONES, ZONE, {RECONCILE_REQUEST: str(before)})
        await wait_until(lambda: len(self.cloudflare.calls) > before)
        await self.wait_until_idle()

    async def wait_until_idle(self, idle_s: float = 0.15) -> None:
        """Wait until there are no informer events or Cloudflare requests for `idle_s` seconds."""
        calls = -1
        while len(self.cloudflare.calls) != calls or await self.wait_for_change(idle_s):
            calls = len(self.cloudflare.calls)


def secret(token: str = TOKEN, name: str = SECRET) -> Object:
    data = {"token": base64.b64encode(token.encode()).decode()}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": TEAM, "name": name}, "data": data}


def identity(secret_name: str = SECRET, key: str = "token") -> Object:
    ref = {"name": secret_name, "key": key}
    return objects.manifest(CLOUDFLARE_IDENTITIES, IDENTITY, {"accessToken": {"secretRef": ref}}, namespace=TEAM)


def zone_class(parameters: Object | None = None, **more: Any) -> Object:
    spec = {"identityRef": {"name": IDENTITY}, "parameters": parameters or {}, **more}
    return objects.zone_class(ZONE_CLASS, provider=PROVIDER, spec=spec, namespace=TEAM)


def zone(adoption: Object | None = None, domain: str = DOMAIN, name: str = ZONE) -> Object:
    spec = {} if adoption is None else {"adoption": adoption}
    return objects.zone(domain, name, provider=PROVIDER, spec=spec, namespace=TEAM)


def record_set(kind: str, owner: str, body: Object, *, name: str = "", ttl: int | None = 300, **more: Any) -> Object:
    """Build a RecordSet manifest, named after `owner` by default."""
    name = name or owner.replace("@", "apex").replace("*", "any")
    return objects.typed_record_set(name, owner, kind, body, ttl=ttl, provider=PROVIDER, spec=more, namespace=TEAM)


def a(owner: str, *addresses: str, **more: Any) -> Object:
    return record_set("A", owner, {"addresses": list(addresses or ("192.0.2.1",))}, **more)


def txt(owner: str, *values: str, **more: Any) -> Object:
    return record_set("TXT", owner, {"values": list(values)}, **more)


def cname(owner: str, target: str, **more: Any) -> Object:
    return record_set("CNAME", owner, {"target": target}, **more)
