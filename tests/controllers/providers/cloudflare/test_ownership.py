"""Tests for record ownership tracking in Cloudflare zones."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path

import pytest

from controllers.api.group import RECORD_SETS, ZONE_UNITS, ZONES
from controllers.providers.cloudflare.client import CloudflareClient
from controllers.providers.cloudflare.config import ApiEndpoint
from controllers.providers.cloudflare.ownership_backend import CloudflareBackend
from kube.ratelimit import RateLimiter
from ownership.backends.protocol import Backend
from ownership.entry import build_entry
from ownership.member import Member, MemberType
from ownership.naming import OwnerID, owner_state_name
from ownership.publish import Publisher
from ownership.view import OwnerKind, read_ownership
from tests.cli.command import Cli
from tests.controllers.providers.cloudflare.fake.errors import FaultKind
from tests.controllers.providers.cloudflare.fake.server import FakeCloudflare
from tests.controllers.providers.cloudflare.harness import (
    DOMAIN,
    RATE_LIMIT,
    TEAM,
    TOKEN,
    ZONE,
    Harness,
    a,
    cname,
    txt,
)
from tests.ownership.contract import BackendContract
from zonemodel.name import Fqdn

PARAMETERS = {"ownership": {"mode": "Snapshot", "ownerID": "team"}}
ME, OTHER = OwnerID("team"), OwnerID("elsewhere")
WWW = Fqdn(f"www.{DOMAIN}")


class TestBackend(BackendContract):
    """The ownership backend contract, run against Cloudflare."""

    @pytest.fixture
    async def backend(self) -> AsyncIterator[Backend]:
        async with FakeCloudflare() as fake:
            account = fake.state.add_account()
            fake.state.add_token(TOKEN, account)
            zone_id = fake.state.add_zone(account, DOMAIN)
            client = CloudflareClient(TOKEN, ApiEndpoint(fake.url), RateLimiter(RATE_LIMIT))
            yield CloudflareBackend(client, zone_id, Fqdn(DOMAIN))
            await client.close()


async def backend_of(world: Harness) -> tuple[CloudflareBackend, CloudflareClient]:
    client = CloudflareClient(TOKEN, ApiEndpoint(world.cloudflare.url), RateLimiter(RATE_LIMIT))
    return CloudflareBackend(client, world.zone_id, Fqdn(DOMAIN)), client


async def owner_kind_of(world: Harness, owner: OwnerID = ME) -> OwnerKind:
    backend, client = await backend_of(world)
    found = (await read_ownership(backend, owner)).lookup(WWW, MemberType.A)
    await client.close()
    return found.owner_kind


def addresses(world: Harness) -> set[str]:
    return {each["content"] for each in world.records() if each["type"] == "A"}


async def test_ownership_is_published_before_write_and_removed_after_delete(world: Harness) -> None:
    await world.ready_zone(parameters=PARAMETERS)
    await world.publish(a("www", "192.0.2.1", "192.0.2.2"))
    assert await owner_kind_of(world) is OwnerKind.SELF
    posted = [body["posts"][0]["name"] for call, body in world.cloudflare.bodies if "posts" in body]
    assert posted.index(owner_state_name(Fqdn(DOMAIN), ME)) < posted.index(WWW)
    await world.publish(a("www", "192.0.2.2"))
    writes = len(world.cloudflare.writes)
    await world.request_reconcile()
    assert len(world.cloudflare.writes) <= writes + 4, "only the old ownership entry may be removed"
    await world.request_reconcile()
    settled = len(world.cloudflare.writes)
    await world.request_reconcile()
    assert len(world.cloudflare.writes) == settled
    await world.delete_and_wait(RECORD_SETS, "www")
    assert addresses(world) == set()
    assert await owner_kind_of(world) is OwnerKind.UNOWNED


async def test_owned_records_are_recovered_after_status_loss(world: Harness) -> None:
    await world.ready_zone(parameters=PARAMETERS)
    await world.publish(a("www", "192.0.2.1"))
    await world.wait_until_idle()
    await world.stop_manager()
    ids = world.record_ids("www")
    patch = [{"op": "replace", "path": "/status/recordSets", "value": []}]
    await world.client.patch_json(ZONE_UNITS, patch, namespace=TEAM, name=ZONE, subresource="status")
    await world.start_manager()
    await world.request_reconcile()
    await world.wait_until(lambda: world.is_programmed("www") and world.record_ids("www") == ids)


async def test_new_cluster_recovers_only_its_own_records(world: Harness, tmp_path: Path) -> None:
    own = (a("www", "192.0.2.1", "192.0.2.2"), txt("text", "one", "x" * 300), cname("alias", "web.example.net"))
    zone_id = await world.ready_zone(parameters=PARAMETERS)
    for each in own:
        await world.publish(each)
    for name in ("theirs", "unowned"):
        world.cloudflare.state.add_record(zone_id, type="A", name=f"{name}.{DOMAIN}", content="198.51.100.1", ttl=300)
    backend, client = await backend_of(world)
    await Publisher(backend, OTHER).add(
        [build_entry(OTHER, Fqdn(f"theirs.{DOMAIN}"), Member(MemberType.A, "198.51.100.1"))]
    )
    await client.close()
    await world.stop_manager()
    before = world.contents()
    (tmp_path / "again").mkdir()
    async with Harness(tmp_path / "again") as restored:
        restored.cloudflare.state = world.cloudflare.state
        await restored.set_up(parameters=PARAMETERS, adoption={"zoneID": zone_id})
        for each in (*own, a("theirs", "198.51.100.1"), a("unowned", "198.51.100.1")):
            await restored.apply(each)
        for name in ("www", "text", "alias"):
            await restored.wait_until(lambda name=name: restored.is_programmed(name))  # type: ignore[misc]  # mypy cannot infer lambda defaults
        for name in ("theirs", "unowned"):
            await restored.wait_until(lambda name=name: restored.record_has_reason(name, "False", "ProviderConflict"))  # type: ignore[misc]
        conflict = restored.condition(restored.record_set("theirs"), "Programmed")
        assert conflict is not None
        assert "belongs to 'elsewhere'" in conflict.message
        assert restored.contents() == before
        for name in ("www", "text", "alias", "theirs", "unowned"):
            await restored.delete_and_wait(RECORD_SETS, name)
        left = {name for name, _, _ in restored.contents() if not name.startswith("_d")}
        assert left == {f"theirs.{DOMAIN}", f"unowned.{DOMAIN}"}


async def test_shared_ownership_blocks_replacement_and_zone_deletion(world: Harness) -> None:
    await world.ready_zone(parameters={**PARAMETERS, "zoneDeletionPolicy": "Delete"})
    await world.publish(a("www", "198.51.100.1"))
    backend, client = await backend_of(world)
    shared = build_entry(OTHER, WWW, Member(MemberType.A, "198.51.100.1"))
    await Publisher(backend, OTHER).add([shared])
    await world.apply(a("www", "192.0.2.1"))
    await world.wait_until(lambda: world.record_has_reason("www", "False", "ProviderConflict"))
    assert addresses(world) == {"198.51.100.1"}
    await Publisher(backend, OTHER).remove([shared])
    await world.request_reconcile()
    await world.wait_until(lambda: world.is_programmed("www"))
    other = build_entry(OTHER, Fqdn(f"theirs.{DOMAIN}"), Member(MemberType.A, "198.51.100.1"))
    await Publisher(backend, OTHER).add([other])
    await world.delete_and_wait(RECORD_SETS, "www")
    await world.delete(ZONES, ZONE)
    await world.wait_until(lambda: world.has_reason(world.zone, "Programmed", "False", "ProviderConflict"))
    assert world.zone_id
    await Publisher(backend, OTHER).remove([other])
    await client.close()
    await world.wait_for_deletion(ZONES, ZONE)


async def test_corrupt_ownership_manifest_blocks_only_deletions(world: Harness) -> None:
    zone_id = await world.ready_zone(parameters=PARAMETERS)
    await world.publish(a("www", "192.0.2.1"))
    name = owner_state_name(Fqdn(DOMAIN), OTHER)
    garbage = world.cloudflare.state.add_record(
        zone_id, type="TXT", name=name, content='"dnsweaver-state=v1:garbage"', ttl=300
    )
    await world.publish(a("more", "192.0.2.9"))
    await world.delete(RECORD_SETS, "www")
    await world.wait_until(lambda: world.record_has_reason("www", "False", "ProviderConflict"))
    assert "192.0.2.1" in addresses(world)
    del world.cloudflare.state.records[zone_id][garbage]
    await world.wait_for_deletion(RECORD_SETS, "www")
    assert addresses(world) == {"192.0.2.9"}


async def test_ownership_publication_recovers_from_api_faults(world: Harness) -> None:
    await world.ready_zone(parameters=PARAMETERS)
    for kind in (FaultKind.SERVER_ERROR, FaultKind.AFTER_HANG_UP, FaultKind.TOO_MANY, FaultKind.AFTER_SERVER_ERROR):
        world.cloudflare.fail(kind, lambda call: call.path.endswith("/batch"))
    await world.publish(a("www", "192.0.2.1"))
    assert addresses(world) == {"192.0.2.1"}
    assert await owner_kind_of(world) is OwnerKind.SELF


async def test_ownership_show_command_reads_cloudflare_zone(world: Harness) -> None:
    zone_id = await world.ready_zone(parameters=PARAMETERS)
    await world.publish(a("www", "192.0.2.1"))
    args = ("ownership", "show", "--cloudflare", zone_id, "--claims")
    cli = Cli({"CLOUDFLARE_API_TOKEN": TOKEN, "CLOUDFLARE_BASE_URL": world.cloudflare.url})
    output = await asyncio.to_thread(cli.ok, *args)
    assert output.splitlines()[-1].split() == [WWW, "A", "team", "192.0.2.1"]
    no_token = Cli({"CLOUDFLARE_API_TOKEN": ""})
    assert "CLOUDFLARE_API_TOKEN" in await asyncio.to_thread(partial(no_token.fails, *args, code=2))
