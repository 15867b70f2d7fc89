"""The requests and virtual time that edits and drift checks take on both clouds, with the default settings."""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, suppress
from itertools import cycle, product
from pathlib import Path
from random import Random
from string import ascii_letters, ascii_lowercase
from types import ModuleType
from typing import Any

import pytest

from controllers.api.group import RECORD_SETS, ZONE_UNITS
from controllers.providers.cloudflare import config as cloudflare_config
from controllers.providers.cloudflare.client import CloudflareClient
from controllers.providers.cloudflare.codec import quote_txt
from controllers.providers.cloudflare.config import DEFAULT_RATE_LIMIT, ApiEndpoint
from controllers.providers.route53.client import RECORDS_PER_PAGE
from controllers.providers.route53.codec import quote_octets
from controllers.providers.route53.config import BURST_REQUESTS, REQUESTS_PER_S, Route53Config
from controllers.providers.route53.ownership_backend import open_route53_backend
from controllers.providers.shared.lifecycle.ownership.snapshot import REVISION_DELAY_S
from lib.base import system
from lib.base.ratelimit import RateLimiter
from lib.zonemodel.name import Fqdn
from ownership.entry import Entry, build_entry
from ownership.member import Member, MemberType
from ownership.naming import OwnerID
from ownership.publish import Publisher
from ownership.state import read_state
from tests.controllers.providers.cloudflare import harness as cloudflare
from tests.controllers.providers.cloudflare.fake.errors import FaultKind as CloudflareFault
from tests.controllers.providers.route53 import harness as route53
from tests.controllers.providers.route53.fake.errors import Fault, FaultKind
from tests.controllers.providers.route53.fake.server import FakeAws, serving
from tests.effort import effort
from tests.ownership.fake_zone import FakeBackend, run
from tests.support.installation import current_condition

pytestmark = pytest.mark.slow

type Object = dict[str, Any]
TRACKED = {"ownership": {"mode": "Snapshot", "ownerID": "prod"}}
PROXIED = {"ttl": "Auto", "proxied": True}
PAGE_SIZE = 10
SETTLED_S = 20.0
EDIT_WAIT_S = 5.0
IDLE_SHARE = 0.25


class Cloud(ABC):
    """A manager and a fake service. Zone `z0` is z0.example, and so on."""

    limit_per_s: float
    tracked_edit_requests: int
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

    @abstractmethod
    def set_quota(self, records: int) -> None: ...

    @abstractmethod
    def add_txt(self, zone: str, name: str, value: bytes) -> None: ...

    @abstractmethod
    def list_txt(self, zone: str) -> list[tuple[str, str]]:
        """Return the name and the quoted text of each TXT record."""

    def add_other_owner(self, zone: str) -> None:
        other, backend = OwnerID("staging"), FakeBackend(zone=Fqdn(f"{zone}.example"))
        self.add_foreign(zone, "staging")
        entry = build_entry(other, Fqdn(f"staging.{zone}.example"), Member(MemberType.A, "192.0.2.99"))
        run(Publisher(backend, other).add([entry]))
        for name, values in backend.content.texts.items():
            for value in values:
                self.add_txt(zone, name, value)

    def entries(self, zone: str) -> list[Entry]:
        backend = FakeBackend(zone=Fqdn(f"{zone}.example"))
        for name, text in self.list_txt(zone):
            backend.content.put(name, text.replace('" "', "").strip('"').encode())
        return run(read_state(backend)).exact_entries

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

    async def finish_drift_checks(self) -> None:
        """Check all zones for drift now, which leaves time to count two edits before the next checks.

        A drift check lists every page of a zone, and `count_edit` would count those requests too. Cloudflare zones
        are checked about every five minutes, and counting one edit takes almost a minute.
        """
        await self.restart()
        await asyncio.sleep(60)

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
        await asyncio.sleep(REVISION_DELAY_S)
        assert self.addresses(zone, owner) == ([address] if address else [])
        return self.requests() - before


class Route53(Cloud):
    limit_per_s = 5.0
    tracked_edit_requests = 18
    builders = route53

    async def start(self, stack: AsyncExitStack, folder: Path, patch: pytest.MonkeyPatch) -> None:
        for name in ("AWS_PROFILE", "AWS_SESSION_TOKEN"):
            patch.delenv(name, raising=False)
        for name, value in route53.runtime_credentials().items():
            patch.setenv(name, value)
        self.aws = stack.enter_context(serving(FakeAws()))
        self.aws.route53.page_limit = PAGE_SIZE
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

    def set_quota(self, records: int) -> None:
        self._zone("z0").quota = records

    def add_txt(self, zone: str, name: str, value: bytes) -> None:
        self._zone(zone).apply([("CREATE", route53.api_record_set(name, "TXT", quote_octets(value)))])

    def list_txt(self, zone: str) -> list[tuple[str, str]]:
        texts = [each for each in (each.to_response() for each in self._zone(zone).sorted()) if each["Type"] == "TXT"]
        return [(each["Name"].rstrip("."), value["Value"]) for each in texts for value in each["ResourceRecords"]]

    def _zone(self, zone: str) -> Any:
        return next(each for each in self.aws.route53.zones.values() if each.name == f"{zone}.example.")


class Cloudflare(Cloud):
    limit_per_s = 4.0
    tracked_edit_requests = 14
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

    def set_quota(self, records: int) -> None:
        self.api.state.quotas = dict.fromkeys(self.api.state.quotas, records)

    def add_txt(self, zone: str, name: str, value: bytes) -> None:
        self.api.state.add_record(self._zone_id(zone), type="TXT", name=name, content=quote_txt(value.decode()), ttl=60)

    def list_txt(self, zone: str) -> list[tuple[str, str]]:
        records = self.api.state.records[self._zone_id(zone)].values()
        return [(each["name"], each["content"]) for each in records if each["type"] == "TXT"]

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
        await cloud.finish_drift_checks()
        small = await cloud.count_edit("z0", owner, address)
        large = await cloud.count_edit("z1", owner, address)
        assert large == small <= 7


@pytest.mark.parametrize("other_owners", [0, 1])
async def test_a_tracked_edit_takes_as_many_requests_in_a_zone_in_use_as_in_an_empty_one(
    cloud: Cloud, other_owners: int
) -> None:
    await cloud.create_zones(2, TRACKED)
    random = Random(1)
    for _ in range(RECORDS_PER_PAGE):
        cloud.add_foreign("z1", "".join(random.choices(ascii_lowercase, k=6)))
    for zone in ("z0", "z1")[: 2 * other_owners]:
        cloud.add_other_owner(zone)

    for owner, address in (("www", "192.0.2.2"), ("new", "192.0.2.3")):
        await cloud.finish_drift_checks()
        small = await cloud.count_edit("z0", owner, address)
        large = await cloud.count_edit("z1", owner, address)
        assert small <= large <= cloud.tracked_edit_requests
        assert small == large or other_owners, "one page can replace the requests for other owners, but no others"

    before = cloud.requests()
    await cloud.time_edit("z1", "192.0.2.4")
    assert cloud.requests() - before <= 6


@only(Route53)
@pytest.mark.parametrize("other_owners", [0, 1])
async def test_tracking_adds_little_to_one_change_in_many_zones(cloud: Route53, other_owners: int) -> None:
    zones = [f"z{number}" for number in range(30)]

    async def time_change(address: str) -> float:
        await cloud.restart()
        await asyncio.sleep(300)
        for zone in zones:
            await cloud.declare(zone, "www", address)
        return await time_until(lambda: all(cloud.addresses(zone, "www") == [address] for zone in zones))

    await cloud.create_zones(len(zones))
    for zone in zones * other_owners:
        cloud.add_other_owner(zone)
    untracked_s = await time_change("192.0.2.2")
    await cloud.settle()
    await cloud.create_class(TRACKED)
    tracked_s = await time_change("192.0.2.3")
    # Each zone takes three requests instead of two. The confirmations of the first zones get in the way of the last.
    burst_s = (BURST_REQUESTS - 1) / REQUESTS_PER_S  # The burst saves both the same time.
    assert tracked_s + burst_s <= 1.5 * (untracked_s + burst_s) + 2 / REQUESTS_PER_S


async def test_zone_at_its_quota_still_takes_edits_and_deletions(cloud: Cloud) -> None:
    await cloud.create_zones(1, TRACKED)
    cloud.set_quota(20)
    names = [f"pr{number}" for number in range(25)]
    for name in names:
        await cloud.declare("z0", name, "192.0.2.9")
    await asyncio.sleep(120)
    created = [name for name in names if cloud.addresses("z0", name)]
    assert 15 <= len(created) < 20

    assert await cloud.time_edit("z0", "192.0.2.2") <= EDIT_WAIT_S
    await asyncio.sleep(60)
    assert {each.member.text for each in cloud.entries("z0") if each.fqdn == "www.z0.example"} == {"192.0.2.2"}
    for name in names:
        await cloud.env.delete(RECORD_SETS, f"z0-{name}")
    await asyncio.sleep(90)
    assert not any(cloud.addresses("z0", name) for name in names)
    assert len(cloud.entries("z0")) == 1


@only(Cloudflare)
@pytest.mark.parametrize("is_full", [False, True])
async def test_no_ownership_record_has_the_origin_of_a_proxied_record(cloud: Cloudflare, is_full: bool) -> None:
    await cloud.create_zones(1, TRACKED)
    if is_full:
        cloud.set_quota(3)

    await cloud.env.apply(
        cloudflare.a("www", "192.0.2.1", name="z0-www", zoneRef={"name": "z0"}, ttl=None, options=PROXIED)
    )
    await asyncio.sleep(60)

    assert cloud.records("z0", "www")[0]["proxied"]
    assert [each.member.text for each in cloud.entries("z0")] == ([] if is_full else ["(proxied)"])


@only(Cloudflare)
async def test_long_txt_value_does_not_stop_the_zone(cloud: Cloudflare) -> None:
    await cloud.create_zones(1, TRACKED)
    value = "".join(Random(1).choices(ascii_letters, k=1400))

    await cloud.env.apply(cloudflare.txt("key", value, zoneRef={"name": "z0"}))
    await cloud.count_edit("z0", "www", "192.0.2.2")
    await cloud.env.client.patch_json(
        ZONE_UNITS,
        [{"op": "remove", "path": "/status/recordSets"}],
        namespace=route53.TEAM,
        name="z0",
        subresource="status",
    )
    await cloud.restart()

    async with asyncio.timeout(120):
        await cloud.settle()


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
        (ours,) = (await read_state(backend)).exact_entries
        await Publisher(backend, other).add([build_entry(other, ours.fqdn, ours.marker.member)])

        await cloud.env.delete(RECORD_SETS, "z0-www")
        await cloud.settle()

        assert [entry.owner for entry in (await read_state(backend)).exact_entries] == [other]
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
async def test_throttled_requests_do_not_restart_a_sync(cloud: Route53, monkeypatch: pytest.MonkeyPatch) -> None:
    await cloud.create_zones(1, TRACKED)
    await cloud.count_edit("z0", "first", "192.0.2.2")
    unthrottled = await cloud.count_edit("z0", "second", "192.0.2.3")
    two_in_three = cycle([Fault(FaultKind.THROTTLING), Fault(FaultKind.THROTTLING), None])
    monkeypatch.setattr(cloud.aws.faults, "take", lambda _: next(two_in_three))

    async with asyncio.timeout(200):
        assert await cloud.count_edit("z0", "third", "192.0.2.4") == 3 * unthrottled


@only(Cloudflare)
async def test_throttled_cloudflare_requests_do_not_restart_a_sync(cloud: Cloudflare) -> None:
    await cloud.create_zones(1)
    unthrottled = await cloud.count_edit("z0", "first", "192.0.2.2")
    for is_throttled in (lambda call: call.writes, lambda call: call.path.endswith("/dns_records")):
        cloud.api.fail(CloudflareFault.TOO_MANY, is_throttled, times=2, retry_after_s=1)

    assert await cloud.count_edit("z0", "second", "192.0.2.3") == unthrottled + 4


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
