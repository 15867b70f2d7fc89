"""Tests for record ownership tracking in Cloudflare zones."""

import asyncio
from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path

import pytest

from controllers.api.group import RECORD_SETS, ZONE_UNITS, ZONES
from controllers.providers.cloudflare.client import CloudflareClient
from controllers.providers.cloudflare.config import ApiEndpoint
from controllers.providers.cloudflare.ownership_backend import CloudflareBackend
from controllers.providers.shared.lifecycle.ownership.snapshot import REVISION_DELAY_S
from lib.base.ratelimit import RateLimiter
from lib.zonemodel.name import Fqdn
from ownership.backends.protocol import Backend
from ownership.entry import build_entry
from ownership.member import Member, MemberType
from ownership.naming import OwnerID, owner_state_name
from ownership.publish import Publisher
from ownership.view import read_ownership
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
from tests.dns_api.cli.command import Cli, documents, run_import
from tests.ownership.contract import BackendContract

pytestmark = pytest.mark.slow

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


async def backend_of(env: Harness) -> tuple[CloudflareBackend, CloudflareClient]:
    client = CloudflareClient(TOKEN, ApiEndpoint(env.cloudflare.url), RateLimiter(RATE_LIMIT))
    return CloudflareBackend(client, env.zone_id, Fqdn(DOMAIN)), client


async def owns_www(env: Harness) -> bool:
    backend, client = await backend_of(env)
    view = await read_ownership(backend, ME)
    await client.close()
    return (WWW, MemberType.A) in view.published


def user_records(env: Harness) -> list[tuple[str, str, str]]:
    return sorted(each for each in env.contents() if not each[0].startswith("_d"))


def addresses(env: Harness) -> set[str]:
    return {each["content"] for each in env.records() if each["type"] == "A"}


async def test_ownership_is_published_before_write_and_removed_after_delete(env: Harness) -> None:
    await env.ready_zone(parameters=PARAMETERS)
    await env.publish(a("www", "192.0.2.1", "192.0.2.2"))
    assert await owns_www(env)
    posted = [body["posts"][0]["name"] for call, body in env.cloudflare.bodies if "posts" in body]
    assert posted.index(owner_state_name(Fqdn(DOMAIN), ME)) < posted.index(WWW)
    await env.publish(a("www", "192.0.2.2"))
    writes = len(env.cloudflare.writes)
    await env.request_reconcile()
    assert len(env.cloudflare.writes) <= writes + 4, "only the old ownership entry may be removed"
    await env.request_reconcile()
    settled = len(env.cloudflare.writes)
    await env.request_reconcile()
    assert len(env.cloudflare.writes) == settled
    await env.delete_and_wait(RECORD_SETS, "www")
    assert addresses(env) == set()
    await asyncio.sleep(REVISION_DELAY_S + 5)
    assert not await owns_www(env)


async def test_owned_records_are_recovered_after_status_loss(env: Harness) -> None:
    await env.ready_zone(parameters=PARAMETERS)
    await env.publish(a("www", "192.0.2.1"))
    await env.wait_until_idle()
    await env.stop_manager()
    ids = env.record_ids("www")
    patch = [{"op": "replace", "path": "/status/recordSets", "value": []}]
    await env.client.patch_json(ZONE_UNITS, patch, namespace=TEAM, name=ZONE, subresource="status")
    await env.start_manager()
    await env.request_reconcile()
    await env.wait_until(lambda: env.is_programmed("www") and env.record_ids("www") == ids)


async def test_new_cluster_recovers_only_its_own_records(env: Harness, tmp_path: Path) -> None:
    own = (a("www", "192.0.2.1", "192.0.2.2"), txt("text", "one", "x" * 300), cname("alias", "web.example.net"))
    zone_id = await env.ready_zone(parameters=PARAMETERS)
    for each in own:
        await env.publish(each)
    for name in ("theirs", "unowned"):
        env.cloudflare.state.add_record(zone_id, type="A", name=f"{name}.{DOMAIN}", content="198.51.100.1", ttl=300)
    backend, client = await backend_of(env)
    await Publisher(backend, OTHER).add(
        [build_entry(OTHER, Fqdn(f"theirs.{DOMAIN}"), Member(MemberType.A, "198.51.100.1"))]
    )
    await client.close()
    await env.stop_manager()
    before = user_records(env)
    (tmp_path / "again").mkdir()
    async with Harness(tmp_path / "again") as restored:
        restored.cloudflare.state = env.cloudflare.state
        await restored.set_up(parameters=PARAMETERS, adoption={"zoneID": zone_id})
        for each in (*own, a("theirs", "198.51.100.2"), a("unowned", "198.51.100.1")):
            await restored.apply(each)
        for name in ("www", "text", "alias"):
            await restored.wait_until(lambda name=name: restored.is_programmed(name))  # type: ignore[misc]  # mypy cannot infer lambda defaults
        for name in ("theirs", "unowned"):
            await restored.wait_until(lambda name=name: restored.record_has_reason(name, "False", "ProviderConflict"))  # type: ignore[misc]
        conflict = restored.cached_condition(restored.record_set("theirs"), "Programmed")
        assert conflict is not None
        assert "belongs to 'elsewhere'" in conflict.message
        assert user_records(restored) == before
        for name in ("www", "text", "alias", "theirs", "unowned"):
            await restored.delete_and_wait(RECORD_SETS, name)
        left = {name for name, _, _ in restored.contents() if not name.startswith("_d")}
        assert left == {f"theirs.{DOMAIN}", f"unowned.{DOMAIN}"}


async def test_shared_ownership_blocks_replacement_and_zone_deletion(env: Harness) -> None:
    await env.ready_zone(parameters={**PARAMETERS, "zoneDeletionPolicy": "Delete"})
    await env.publish(a("www", "198.51.100.1"))
    backend, client = await backend_of(env)
    shared = build_entry(OTHER, WWW, Member(MemberType.A, "198.51.100.1"))
    await Publisher(backend, OTHER).add([shared])
    await env.apply(a("www", "192.0.2.1"))
    await env.wait_until(lambda: env.record_has_reason("www", "False", "ProviderConflict"))
    assert addresses(env) == {"198.51.100.1"}
    await Publisher(backend, OTHER).remove([shared])
    await env.request_reconcile()
    await env.wait_until(lambda: env.is_programmed("www"))
    other = build_entry(OTHER, Fqdn(f"theirs.{DOMAIN}"), Member(MemberType.A, "198.51.100.1"))
    await Publisher(backend, OTHER).add([other])
    await env.delete_and_wait(RECORD_SETS, "www")
    await env.delete(ZONES, ZONE)
    await env.wait_until(lambda: env.has_reason(env.zone, "Programmed", "False", "ProviderConflict"))
    assert env.zone_id
    await Publisher(backend, OTHER).remove([other])
    await client.close()
    await env.wait_for_deletion(ZONES, ZONE)


async def test_ownership_publication_recovers_from_api_faults(env: Harness) -> None:
    await env.ready_zone(parameters=PARAMETERS)
    for kind in (FaultKind.SERVER_ERROR, FaultKind.AFTER_HANG_UP, FaultKind.TOO_MANY, FaultKind.AFTER_SERVER_ERROR):
        env.cloudflare.fail(kind, lambda call: call.path.endswith("/batch"))
    await env.publish(a("www", "192.0.2.1"))
    assert addresses(env) == {"192.0.2.1"}
    assert await owns_www(env)


@pytest.mark.real_process
async def test_ownership_show_command_reads_cloudflare_zone(env: Harness) -> None:
    zone_id = await env.ready_zone(parameters=PARAMETERS)
    await env.publish(a("www", "192.0.2.1"))
    args = ("ownership", "show", "--cloudflare", zone_id, "--entries")
    cli = Cli({"CLOUDFLARE_API_TOKEN": TOKEN, "CLOUDFLARE_BASE_URL": env.cloudflare.url})
    output = await asyncio.to_thread(cli.ok, *args)
    assert output.splitlines()[-1].split() == [WWW, "A", "team", "192.0.2.1"]
    no_token = Cli({"CLOUDFLARE_API_TOKEN": ""})
    assert "CLOUDFLARE_API_TOKEN" in await asyncio.to_thread(partial(no_token.fails, *args, code=2))


@pytest.mark.real_process
@pytest.mark.parametrize("is_tracked", [False, True])
async def test_printed_import_adopts_the_records(
    env: Harness, monkeypatch: pytest.MonkeyPatch, is_tracked: bool
) -> None:
    zone_id = await env.ready_zone(parameters=PARAMETERS if is_tracked else {})
    records = [
        cname("@", "lb.example.net", name="apex", ttl=None, options={"ttl": "Auto", "proxied": True}),
        txt("t", "a", "b"),
    ]
    for each in records:
        await env.publish(each)
    monkeypatch.setenv("CLOUDFLARE_API_TOKEN", TOKEN)
    monkeypatch.setenv("CLOUDFLARE_BASE_URL", env.cloudflare.url)
    result = await asyncio.to_thread(run_import, "--cloudflare", zone_id, "--name", ZONE)
    imported_zone, *imported = (each["spec"] for each in documents(result))
    assert imported_zone["adoption"] == {"zoneID": zone_id}
    # Without an API server, the command cannot know whether the manifests are meant for the installation of that owner.
    assert ("warning: the dns-api or dnsweaver with the owner ID" in result.stderr) == is_tracked
    assert sorted(imported, key=lambda spec: spec["name"]) == [
        {**each["spec"], "adoption": {"recordIDs": sorted(env.record_ids(each["metadata"]["name"]))}}
        for each in records
    ]
