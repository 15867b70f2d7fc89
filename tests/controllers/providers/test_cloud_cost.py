"""The requests and virtual time that edits and drift checks take on both clouds, with the default settings."""

from __future__ import annotations

import asyncio
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, suppress
from itertools import cycle, product
from pathlib import Path
from random import Random
from types import ModuleType
from typing import Any

import pytest

from controllers.api.group import RECORD_SETS
from controllers.providers.cloudflare import config as cloudflare_config
from controllers.providers.cloudflare.client import CloudflareClient
from controllers.providers.cloudflare.config import DEFAULT_RATE_LIMIT, ApiEndpoint
from controllers.providers.route53.config import REQUESTS_PER_S, Route53Config
from controllers.providers.route53.ownership_backend import open_route53_backend
from kube import system
from kube.ratelimit import RateLimiter
from ownership.entry import build_entry
from ownership.naming import OwnerID
from ownership.publish import Publisher
from ownership.state import read_state
from tests.controllers.providers.cloudflare import harness as cloudflare
from tests.controllers.providers.cloudflare.fake.errors import FaultKind as CloudflareFault
from tests.controllers.providers.route53 import harness as route53
from tests.controllers.providers.route53.fake.errors import Fault, FaultKind
from tests.controllers.providers.route53.fake.server import FakeAws, serving
from tests.effort import effort
from tests.support.installation import current_condition

pytestmark = pytest.mark.slow

Object = dict[str, Any]
TRACKED = {"ownership": {"mode": "Snapshot", "ownerID": "prod"}}
PAGE_SIZE = 10
SETTLED_S = 20.0
EDIT_WAIT_S = 5.0
IDLE_SHARE = 0.25


class Cloud(ABC):
    """A manager and a fake service. Zone `z0` is z0.example, and so on."""

    limit_per_s: float
    builders: ModuleType
    env: route53.Harness | cloudflare.Harness

    @abstractmethod
    async def start(self, stack: AsyncExitStack, folder: Path, patch: pytest.MonkeyPatch) -> None: ...

    @abstractmethod
    def set_rate(self, requests_per_s: float | None) -> None:
        """Set the rate of the next manager. None is the default."""

    @abstractmethod
    async def create_class(self, parameters: Object) -> None: ...

    @abstractmethod
    def requests(self) -> int: ...

    @abstractmethod
    def addresses(self, zone: str, owner: str) -> list[str]: ...

    @abstractmethod
    def add_foreign(self, zone: str, owner: str) -> None: ...

    @abstractmethod
    def remove(self, zone: str, owner: str) -> None: ...

    async def create_zones(self, count: int, parameters: Object | None = None) -> None:
        """Create zones that have the record www."""
        await self.create_class(parameters or {})
        for number in range(count):
            await self.env.apply(self.builders.zone(name=f"z{number}", domain=f"z{number}.example"))
            await self.declare(f"z{number}", "www", "192.0.2.1")
        await self.settle()

    async def add_pages(self, zone: str, pages: int) -> None:
        for number in range(pages * PAGE_SIZE):
            self.add_foreign(zone, f"foreign-{number}")

    async def declare(self, zone: str, owner: str, address: str) -> None:
        await self.env.apply(self.builders.a(owner, address, name=f"{zone}-{owner}", zoneRef={"name": zone}))

    async def settle(self) -> None:
        """Wait until all RecordSets are Programmed and their last requests have been sent."""
        while True:
            await asyncio.sleep(SETTLED_S)
            listing = await self.env.client.list(RECORD_SETS, namespace=route53.TEAM)
            conditions = [current_condition(each, "Programmed") for each in listing.items]
            if all(each is not None and each["status"] == "True" for each in conditions):
                return

    async def restart(self) -> None:
        await self.env.stop_manager()
        await self.env.start_manager()

    async def time_edit(self, zone: str, address: str) -> float:
        """Return the seconds until the service has a new address for www."""
        await self.declare(zone, "www", address)
        return await time_until(lambda: self.addresses(zone, "www") == [address])

    async def count_edit(self, zone: str, owner: str, address: str | None) -> int:
        """Return the requests for setting an address, or for deleting the RecordSet."""
        before = self.requests()
        if address is None:
            await self.env.delete(RECORD_SETS, f"{zone}-{owner}")
        else:
            await self.declare(zone, owner, address)
        await self.settle()
        assert self.addresses(zone, owner) == ([address] if address else [])
        return self.requests() - before


class Route53(Cloud):
    limit_per_s = 5.0
    builders = route53

    async def start(self, stack: AsyncExitStack, folder: Path, patch: pytest.MonkeyPatch) -> None:
        for name in ("AWS_PROFILE", "AWS_SESSION_TOKEN"):
            patch.delenv(name, raising=False)
        for name, value in route53.runtime_credentials().items():
            patch.setenv(name, value)
        self.aws = stack.enter_context(serving(FakeAws()))
        self.aws.route53.page_limit = PAGE_SIZE
        self.aws.route53.polls_until_insync = 0
        self.env = route53.Harness(folder, self.aws)
        self.set_rate(None)
        await stack.enter_async_context(self.env)

    def set_rate(self, requests_per_s: float | None) -> None:
        assert isinstance(self.env, route53.Harness)
        self.env.config = Route53Config(requests_per_s=requests_per_s or REQUESTS_PER_S)

    async def create_class(self, parameters: Object) -> None:
        for each in (route53.identity(), route53.zone_class(**parameters)):
            await self.env.apply(each)

    def requests(self) -> int:
        return len(self.aws.calls)

    def addresses(self, zone: str, owner: str) -> list[str]:
        record_sets = [each.to_response() for each in self._zone(zone).sorted()]
        named = [each for each in record_sets if each["Name"] == f"{owner}.{zone}.example."]
        return [value["Value"] for each in named for value in each["ResourceRecords"]]

    def add_foreign(self, zone: str, owner: str) -> None:
        self._zone(zone).apply([("CREATE", route53.api_record_set(f"{owner}.{zone}.example", "A", "192.0.2.99"))])

    def remove(self, zone: str, owner: str) -> None:
        record_set = route53.api_record_set(f"{owner}.{zone}.example", "A", *self.addresses(zone, owner))
        self._zone(zone).apply([("DELETE", record_set)])

    def _zone(self, zone: str) -> Any:
        return next(each for each in self.aws.route53.zones.values() if each.name == f"{zone}.example.")


class Cloudflare(Cloud):
    limit_per_s = 4.0
    builders = cloudflare

    async def start(self, stack: AsyncExitStack, folder: Path, patch: pytest.MonkeyPatch) -> None:
        self._patch = patch
        self.set_rate(None)
        env = cloudflare.Harness(folder, records_per_page=PAGE_SIZE, intervals=cloudflare_config.Intervals())
        self.env = await stack.enter_async_context(env)
        self.api = env.cloudflare

    def set_rate(self, requests_per_s: float | None) -> None:
        policy = cloudflare_config.rate_limit(requests_per_s or cloudflare_config.REQUESTS_PER_S)
        self._patch.setattr(cloudflare, "RATE_LIMIT", policy)

    async def create_class(self, parameters: Object) -> None:
        for each in (cloudflare.secret(), cloudflare.identity(), cloudflare.zone_class(parameters)):
            await self.env.apply(each)

    def requests(self) -> int:
        return len(self.api.calls)

    def addresses(self, zone: str, owner: str) -> list[str]:
        return [each["content"] for each in self.records(zone, owner)]

    def records(self, zone: str, owner: str) -> list[Object]:
        records = self.api.state.records[self._zone_id(zone)].values()
        return [each for each in records if each["name"] == f"{owner}.{zone}.example"]

    def add_foreign(self, zone: str, owner: str) -> None:
        name = f"{owner}.{zone}.example"
        self.api.state.add_record(self._zone_id(zone), type="A", name=name, content="192.0.2.99", ttl=60)

    def remove(self, zone: str, owner: str) -> None:
        for each in self.records(zone, owner):
            del self.api.state.records[self._zone_id(zone)][each["id"]]

    def _zone_id(self, zone: str) -> str:
        return next(key for key, each in self.api.state.zones.items() if each["name"] == f"{zone}.example")


async def time_until(condition: Callable[[], bool], step_s: float = 0.1) -> float:
    started = system.monotonic()
    async with asyncio.timeout(7200):
        while not condition():  # noqa: ASYNC110 - polls the fake
            await asyncio.sleep(step_s)
    return system.monotonic() - started


@pytest.fixture(params=[Route53, Cloudflare])
async def cloud(
    request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> AsyncIterator[Cloud]:
    async with AsyncExitStack() as stack:
        started: Cloud = request.param()
        await started.start(stack, tmp_path, monkeypatch)
        yield started


def only(kind: type[Cloud]) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("cloud", [kind], indirect=True)


async def test_an_edit_takes_as_many_requests_in_twenty_pages_as_in_one(cloud: Cloud) -> None:
    await cloud.create_zones(2)
    await cloud.add_pages("z1", 19)

    for owner, address in (("www", "192.0.2.2"), ("new", "192.0.2.3"), ("new", None)):
        small = await cloud.count_edit("z0", owner, address)
        large = await cloud.count_edit("z1", owner, address)
        assert large == small <= 7


async def test_a_tracked_edit_takes_as_many_requests_in_twenty_pages_as_in_one(cloud: Cloud) -> None:
    await cloud.create_zones(2, TRACKED)
    await cloud.add_pages("z1", 19)

    for owner, address in (("www", "192.0.2.2"), ("new", "192.0.2.3"), ("new", None)):
        small = await cloud.count_edit("z0", owner, address)
        large = await cloud.count_edit("z1", owner, address)
        assert large == small <= 23


@only(Route53)
async def test_a_deletion_spares_the_share_of_an_owner_that_is_newer_than_the_last_listing(
    cloud: Route53, monkeypatch: pytest.MonkeyPatch
) -> None:
    await cloud.create_zones(1, TRACKED)
    for prefix, number in product(("0-", "_x", "app", "db-", "web"), range(PAGE_SIZE + 1)):
        cloud.add_foreign("z0", f"{prefix}{number}")
    other = OwnerID("elsewhere")
    monkeypatch.setenv("AWS_ENDPOINT_URL", cloud.aws.url)
    async with open_route53_backend(next(iter(cloud.aws.route53.zones))) as backend:
        (ours,) = (await read_state(backend)).claims
        await Publisher(backend, other).add([build_entry(other, ours.fqdn, ours.marker.member)])

        await cloud.env.delete(RECORD_SETS, "z0-www")
        await cloud.settle()

        assert [entry.owner for entry in (await read_state(backend)).claims] == [other]
    assert cloud.addresses("z0", "www") == ["192.0.2.1"]


@pytest.mark.timeout(3000)
async def test_drift_checks_of_many_zones_leave_room_for_edits_and_other_tools(cloud: Cloud) -> None:
    count = effort(60, full=1000)
    cloud.set_rate(1000.0)  # This only shortens the setup.
    await cloud.restart()
    await cloud.create_zones(count)
    cloud.set_rate(None)
    cloud.remove(f"z{count - 1}", "www")

    await cloud.restart()
    await asyncio.sleep(3)
    wait_s = await cloud.time_edit(f"z{count - 2}", "192.0.2.2")
    assert wait_s <= EDIT_WAIT_S

    # A round of checks takes three seconds per zone, and these periods cover one.
    period_s = 60
    shares = []
    for _ in range(count * 3 // period_s + 2):
        before = cloud.requests()
        await asyncio.sleep(period_s)
        shares.append((cloud.requests() - before) / period_s / cloud.limit_per_s)
    assert max(shares) <= IDLE_SHARE
    assert cloud.addresses(f"z{count - 1}", "www") == ["192.0.2.1"]


async def test_a_tracked_edit_goes_before_the_drift_checks_of_a_restart(cloud: Cloud) -> None:
    await cloud.create_zones(8, TRACKED)

    await cloud.restart()
    await asyncio.sleep(3)

    assert await cloud.time_edit("z7", "192.0.2.2") <= EDIT_WAIT_S


async def test_drift_checks_of_large_zones_keep_to_their_share(cloud: Cloud) -> None:
    await cloud.create_zones(12)
    for number in range(12):
        await cloud.add_pages(f"z{number}", 19)
    await cloud.restart()
    before = cloud.requests()

    await asyncio.sleep(3)
    assert await cloud.time_edit("z9", "192.0.2.2") <= EDIT_WAIT_S
    await asyncio.sleep(150)

    assert (cloud.requests() - before) / 150 / cloud.limit_per_s <= IDLE_SHARE


async def test_frequent_edits_do_not_postpone_the_drift_check(cloud: Cloud) -> None:
    await cloud.create_zones(1)
    cloud.remove("z0", "www")

    for number in range(12):
        await cloud.declare("z0", "busy", f"192.0.2.{number + 1}")
        await asyncio.sleep(60)

    assert cloud.addresses("z0", "www") == ["192.0.2.1"]


async def test_an_edit_sees_a_foreign_record_that_is_newer_than_the_last_listing(cloud: Cloud) -> None:
    await cloud.create_zones(1)
    cloud.add_foreign("z0", "taken")

    await cloud.declare("z0", "taken", "192.0.2.2")
    await asyncio.sleep(SETTLED_S)

    record_set = await cloud.env.client.get(RECORD_SETS, name="z0-taken", namespace=route53.TEAM)
    assert (current_condition(record_set, "Programmed") or {})["reason"] == "ProviderConflict"
    assert cloud.addresses("z0", "taken") == ["192.0.2.99"]


@only(Cloudflare)
async def test_an_edit_takes_back_a_record_that_was_renamed(cloud: Cloudflare) -> None:
    await cloud.create_zones(1)
    cloud.records("z0", "www")[0]["name"] = "renamed.z0.example"

    await cloud.count_edit("z0", "www", "192.0.2.2")

    assert cloud.addresses("z0", "renamed") == []


@only(Cloudflare)
async def test_requests_for_an_edit_with_ownership_tracking(cloud: Cloudflare) -> None:
    await cloud.create_zones(1, TRACKED)

    # One revision adds the new value before it is written, and another removes the old one afterwards. Each takes
    # two listings, a page and a manifest with their readbacks, one more listing, and one deletion. The other
    # requests are the change itself, and two reads each of the zone and the name.
    assert await cloud.count_edit("z0", "www", "192.0.2.2") == 2 * 8 + 5


@only(Cloudflare)
async def test_a_bulk_load_leaves_room_for_other_tools(cloud: Cloudflare) -> None:
    await cloud.create_zones(1)
    client = CloudflareClient(cloudflare.TOKEN, ApiEndpoint(cloud.api.url), RateLimiter(DEFAULT_RATE_LIMIT))
    before = cloud.requests()

    with suppress(TimeoutError):
        async with asyncio.timeout(299):
            while True:
                await client.list_accounts()
    await client.close()

    assert 700 < cloud.requests() - before <= 0.61 * 1200


@only(Cloudflare)
async def test_a_throttled_cloudflare_page_is_repeated(cloud: Cloudflare) -> None:
    await cloud.create_zones(1)
    await cloud.add_pages("z0", 19)
    cloud.remove("z0", "www")
    cloud.api.fail(CloudflareFault.TOO_MANY, lambda call: call.query.get("page") == "10", times=2, retry_after_s=1)
    cloud.api.calls.clear()

    await cloud.restart()
    await time_until(lambda: bool(cloud.addresses("z0", "www")))

    pages = [int(call.query["page"]) for call in cloud.api.calls if call.path.endswith("/dns_records")]
    assert pages == [*range(1, 11), 10, *range(10, 20)]


@only(Route53)
async def test_a_throttled_page_is_repeated(cloud: Route53, monkeypatch: pytest.MonkeyPatch) -> None:
    await cloud.create_zones(1)
    await cloud.add_pages("z0", 19)
    cloud.remove("z0", "www")
    listing = "ListResourceRecordSets"
    every_tenth = cycle([*[None] * 9, Fault(FaultKind.THROTTLING)])
    monkeypatch.setattr(cloud.aws.faults, "take", lambda operation: next(every_tenth) if operation == listing else None)
    before = cloud.aws.count(listing)

    await cloud.restart()

    assert await time_until(lambda: bool(cloud.addresses("z0", "www"))) < 60
    served = [each for each in cloud.aws.calls if each.operation == listing][before:]
    assert sum(not each.code for each in served) == 20


@only(Route53)
async def test_edits_take_seconds_while_a_tenth_of_all_requests_is_throttled(
    cloud: Route53, monkeypatch: pytest.MonkeyPatch
) -> None:
    await cloud.create_zones(1)
    await cloud.add_pages("z0", 19)
    random = Random(1)
    monkeypatch.setattr(
        cloud.aws.faults, "take", lambda _: Fault(FaultKind.THROTTLING) if random.random() < 0.1 else None
    )

    for number in range(9):
        wait_s = await cloud.time_edit("z0", f"192.0.2.{number + 2}")
        assert wait_s < 20
        await asyncio.sleep(120)
