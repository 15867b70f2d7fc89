"""Tests for throttled requests, and their effect on fencing and leader election."""

import asyncio
from contextlib import aclosing

import pytest
from aiohttp import web

from lib.base import system
from lib.kube.client import MAX_WRITES_PER_NAMESPACE, Client
from lib.kube.errors import TooManyRequests, Unavailable
from lib.kube.fencing import set_leader_check
from lib.kube.leader_election import LeaderElector
from tests.lib.kube.fake_api import FakeApi, error_response
from tests.lib.kube.things import THINGS, thing


def come_back(wait_s: int = 9, code: int = 429) -> web.Response:
    return error_response(code, "", headers={"Retry-After": str(wait_s)})


async def test_write_and_watch_wait_for_retry_after(api: FakeApi, client: Client) -> None:
    version = (await client.list(THINGS)).resource_version
    started_at = system.monotonic()
    api.fail_next(come_back)
    created = await client.create(THINGS, thing("a"))
    api.fail_next(come_back)
    async with aclosing(client.watch(THINGS, resource_version=version)) as events:
        assert (await anext(events)).object == created
    assert (len(api.requests), round(system.monotonic() - started_at)) == (5, 18)


@pytest.mark.parametrize(("wait_s", "requests"), [(1, 11), (30, 3), (61, 1)])
async def test_retries_are_limited(api: FakeApi, client: Client, wait_s: int, requests: int) -> None:
    api.intercept(lambda _: come_back(wait_s))
    with pytest.raises(TooManyRequests):
        await client.list(THINGS)
    assert len(api.requests) == requests


async def test_write_that_may_have_succeeded_is_not_repeated(api: FakeApi, client: Client) -> None:
    api.fail_next(lambda: come_back(code=503))
    with pytest.raises(Unavailable):
        await client.create(THINGS, thing("a"))


async def test_write_is_not_repeated_after_the_lease_expires(api: FakeApi, client: Client) -> None:
    expires_at = system.monotonic() + 5

    async def lead() -> None:
        set_leader_check(lambda: system.monotonic() < expires_at)
        await client.create(THINGS, thing("a"))

    api.fail_next(come_back)
    with pytest.raises(asyncio.CancelledError):
        await asyncio.create_task(lead())
    assert len(api.requests) == 1


async def test_leader_keeps_its_lease_while_it_and_its_namespace_are_throttled(api: FakeApi, client: Client) -> None:
    things = [thing(f"t{number}") for number in range(MAX_WRITES_PER_NAMESPACE)]
    terms = 0

    async def lead() -> None:
        nonlocal terms
        terms += 1
        assert terms == 1
        api.fail_next(lambda: come_back(30), when=lambda request: request.method == "PUT")
        for _ in things:
            api.fail_next(lambda: come_back(30), when=lambda request: request.method == "POST")
        await asyncio.gather(*(client.create(THINGS, each) for each in things))

    await LeaderElector(client, things[0]["metadata"]["namespace"], "lease", "me").run(lead)
