import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable
from contextlib import aclosing

import aiohttp
import pytest
from aiohttp import web

from lib.kube.client import Client, PropagationPolicy, WatchEvent, WatchEventType
from lib.kube.errors import (
    AlreadyExists,
    ConfigError,
    Conflict,
    Gone,
    KubeError,
    NotFound,
    ServerTimeout,
    TooManyRequests,
    Unauthorized,
    Unavailable,
)
from lib.kube.fencing import set_leader_check
from lib.kube.http_transport import FencedRequest
from lib.kube.transport import ClientConfig, config_with_token
from tests.lib.kube.fake_api import FakeApi, Request, error_response
from tests.lib.kube.things import COLLECTION, THINGS, thing
from tests.lib.kube.virtual_loop import eventually


async def test_client_creates_reads_updates_and_deletes(api: FakeApi, client: Client) -> None:
    created = await client.create(THINGS, thing("a", size=1))
    assert await client.get(THINGS, namespace="ns", name="a") == created
    updated = await client.update(THINGS, created | {"spec": {"size": 2}})
    assert updated["spec"] == {"size": 2}
    patched = await client.patch_merge(THINGS, {"spec": {"colour": "red"}}, namespace="ns", name="a")
    assert patched["spec"] == {"size": 2, "colour": "red"}
    await client.delete(THINGS, namespace="ns", name="a")
    with pytest.raises(NotFound, match="a not found"):
        await client.get(THINGS, namespace="ns", name="a")


async def test_rejected_writes_raise_specific_errors(api: FakeApi, client: Client) -> None:
    created = await client.create(THINGS, thing("a"))
    with pytest.raises(AlreadyExists):
        await client.create(THINGS, thing("a"))
    await client.update(THINGS, created)
    with pytest.raises(Conflict):
        await client.update(THINGS, created)
    with pytest.raises(Conflict):
        await client.delete(THINGS, namespace="ns", name="a", uid="another")


async def test_writes_send_the_expected_path_query_and_content_type(api: FakeApi, client: Client) -> None:
    await client.create(THINGS, thing("a"), dry_run=True, field_validation="Strict")
    api.put(THINGS.path(), thing("a"))
    await client.update(THINGS, thing("a"), field_manager="other")
    await client.patch_merge(THINGS, {"spec": {}}, namespace="ns", name="a")
    api.intercept(lambda request: web.json_response({}) if request.method in ("PATCH", "DELETE", "POST") else None)
    await client.patch_json(
        THINGS, [{"op": "test", "path": "/spec", "value": {}}], namespace="ns", name="a", subresource="status"
    )
    await client.apply(THINGS, thing("a"), manager="composer", force=True)
    await client.apply(THINGS, thing("a"), subresource="status")
    await client.create(THINGS, thing("a"), subresource="eviction")
    await client.delete(
        THINGS,
        namespace="ns",
        name="a",
        uid="u",
        resource_version="7",
        propagation=PropagationPolicy.FOREGROUND,
        dry_run=True,
    )
    wire = [(r.method, r.path, dict(r.query), r.headers.get("Content-Type"), r.body) for r in api.requests]
    path = "/apis/x.io/v1/namespaces/ns/things"
    assert wire == [
        (
            "POST",
            path,
            {"fieldManager": "tester", "dryRun": "All", "fieldValidation": "Strict"},
            "application/json",
            thing("a"),
        ),
        ("PUT", f"{path}/a", {"fieldManager": "other"}, "application/json", thing("a")),
        ("PATCH", f"{path}/a", {"fieldManager": "tester"}, "application/merge-patch+json", {"spec": {}}),
        (
            "PATCH",
            f"{path}/a/status",
            {"fieldManager": "tester"},
            "application/json-patch+json",
            [{"op": "test", "path": "/spec", "value": {}}],
        ),
        (
            "PATCH",
            f"{path}/a",
            {"fieldManager": "composer", "force": "true"},
            "application/apply-patch+yaml",
            thing("a"),
        ),
        (
            "PATCH",
            f"{path}/a/status",
            {"fieldManager": "tester", "force": "false"},
            "application/apply-patch+yaml",
            thing("a"),
        ),
        ("POST", f"{path}/a/eviction", {"fieldManager": "tester"}, "application/json", thing("a")),
        (
            "DELETE",
            f"{path}/a",
            {},
            "application/json",
            {
                "kind": "DeleteOptions",
                "apiVersion": "v1",
                "preconditions": {"uid": "u", "resourceVersion": "7"},
                "propagationPolicy": "Foreground",
                "dryRun": ["All"],
            },
        ),
    ]


async def test_list_fetches_all_pages(api: FakeApi, client: Client) -> None:
    for number in range(7):
        api.put(COLLECTION, thing(f"t{number}"))
    listing = await client.list(THINGS, limit=3, label_selector="a=b", field_selector="metadata.name!=x")
    assert [item["metadata"]["name"] for item in listing.items] == [f"t{number}" for number in range(7)]
    assert listing.resource_version == api.all(COLLECTION)[-1]["metadata"]["resourceVersion"]
    assert [request.query.get("limit") for request in api.requests] == ["3"] * 3
    assert {request.query["labelSelector"] for request in api.requests} == {"a=b"}
    assert {request.query["fieldSelector"] for request in api.requests} == {"metadata.name!=x"}


async def test_list_filters_by_namespace(api: FakeApi, client: Client) -> None:
    api.put(COLLECTION, thing("a"))
    other = thing("b")
    other["metadata"]["namespace"] = "other"
    api.put(COLLECTION, other)
    assert len((await client.list(THINGS)).items) == 2
    assert [item["metadata"]["name"] for item in (await client.list(THINGS, namespace="other")).items] == ["b"]


async def test_expired_continue_token_raises_gone(api: FakeApi, client: Client) -> None:
    for number in range(3):
        api.put(COLLECTION, thing(f"t{number}"))
    pages = client.list_pages(THINGS, limit=2)
    async with aclosing(pages):
        await anext(pages)
        api.compact()
        with pytest.raises(Gone):
            await anext(pages)


async def test_errors_include_the_server_message_and_retry_after(api: FakeApi, client: Client) -> None:
    api.fail_next(lambda: error_response(429, "TooManyRequests", "slow down", headers={"Retry-After": "90"}))
    with pytest.raises(TooManyRequests, match="slow down") as caught:
        await client.list(THINGS)
    assert caught.value.retry_after_s == 90.0
    api.fail_next(lambda: error_response(504, "Timeout", "request did not complete"))
    with pytest.raises(ServerTimeout):
        await client.list(THINGS)


@pytest.mark.parametrize("text", ["<html>", "[]", "", "null"])
async def test_non_object_response_raises_unavailable(api: FakeApi, client: Client, text: str) -> None:
    api.fail_next(lambda: web.Response(text=text))
    with pytest.raises(Unavailable):
        await client.get(THINGS, namespace="ns", name="a")


async def test_redirects_are_not_followed(api: FakeApi, client: Client) -> None:
    api.fail_next(lambda: web.Response(status=302, headers={"Location": api.url}))
    with pytest.raises(KubeError):
        await client.list(THINGS)
    assert len(api.requests) == 1


async def test_connection_error_includes_the_url(api: FakeApi, client: Client) -> None:
    await api.stop()
    with pytest.raises(Unavailable, match=f"GET {api.url}/apis/x.io/v1/things: "):
        await client.list(THINGS)


async def test_request_times_out_when_the_server_hangs(api: FakeApi, client: Client) -> None:
    async with Client(ClientConfig(api.url), timeout_s=5) as short_timeout_client:
        api.intercept(lambda request: HangingResponse())
        before = asyncio.get_running_loop().time()
        with pytest.raises(Unavailable, match="timed out"):
            await short_timeout_client.list(THINGS)
        assert 4 < asyncio.get_running_loop().time() - before < 7


class HangingResponse(web.StreamResponse):
    async def prepare(self, request: web.BaseRequest) -> None:
        await asyncio.sleep(3600)


async def test_connections_are_reused(api: FakeApi, client: Client) -> None:
    peers = set()
    api.intercept(lambda request: peers.add(request.headers.get("Host")))
    for _ in range(5):
        await client.list(THINGS)
    assert api.connections == 1


async def test_many_requests_run_in_parallel(api: FakeApi, client: Client) -> None:
    api.put(COLLECTION, thing("a"))
    answers = await asyncio.gather(*(client.get(THINGS, namespace="ns", name="a") for _ in range(200)))
    assert len(answers) == 200
    assert 1 < api.connections <= 128


async def test_warning_header_does_not_fail_the_request(api: FakeApi, client: Client) -> None:
    api.fail_next(lambda: web.json_response(thing("a"), headers={"Warning": '299 - "x.io/v1 Thing is deprecated"'}))
    assert await client.get(THINGS, namespace="ns", name="a") == thing("a")


async def test_unopened_client_raises(api: FakeApi) -> None:
    with pytest.raises(RuntimeError, match="async with"):
        await Client(ClientConfig(api.url)).list(THINGS)


async def test_opening_a_client_twice_raises(client: Client) -> None:
    with pytest.raises(RuntimeError, match="already open"):
        await client.__aenter__()


# credentials


async def test_token_is_sent_with_every_request(api: FakeApi) -> None:
    async with Client(config_with_token(api.url + "/", "secret")) as client:
        await client.list(THINGS)
        await client.create(THINGS, thing("a"))
    assert [request.headers["Authorization"] for request in api.requests] == ["Bearer secret"] * 2
    assert api.requests[0].path == COLLECTION


class RotatingCredentials:
    """Credentials that the server rejects until they are renewed."""

    def __init__(self, api: FakeApi) -> None:
        self.renewals = 0
        api.intercept(self._check)

    def _check(self, request: Request) -> web.Response | None:
        good = self.renewals > 0 and request.headers.get("Authorization") == f"Bearer {self.renewals}"
        return None if good else error_response(401, "Unauthorized")

    async def authorization(self) -> str:
        return f"Bearer {self.renewals}"

    async def renew(self) -> bool:
        await asyncio.sleep(0.1)
        self.renewals += 1
        return True


async def test_concurrent_401s_share_one_credential_refresh(api: FakeApi) -> None:
    rotating = RotatingCredentials(api)
    config = ClientConfig(api.url, authorization=rotating.authorization, renew=rotating.renew)
    async with Client(config) as client:
        await asyncio.gather(*(client.list(THINGS) for _ in range(10)))
        assert rotating.renewals == 1


async def test_401_without_new_credentials_raises_unauthorized(api: FakeApi, client: Client) -> None:
    api.intercept(lambda request: error_response(401, "Unauthorized", "who are you"))
    with pytest.raises(Unauthorized, match="who are you"):
        await client.list(THINGS)
    assert len(api.requests) == 1


async def test_write_is_not_retried_after_leadership_is_lost(api: FakeApi) -> None:
    is_leader = True
    rotating = RotatingCredentials(api)

    async def renew() -> bool:
        nonlocal is_leader
        is_leader = False
        return await rotating.renew()

    async def lead() -> None:
        set_leader_check(lambda: is_leader)
        await client.create(THINGS, thing("a"))

    async with Client(ClientConfig(api.url, authorization=rotating.authorization, renew=renew)) as client:
        with pytest.raises(asyncio.CancelledError):
            await asyncio.create_task(lead())
    assert [each.method for each in api.requests] == ["POST"]


async def test_write_is_cancelled_when_leadership_is_lost_while_queued(api: FakeApi) -> None:
    is_leader = True

    async def watch() -> None:
        async for _ in client.watch(THINGS, resource_version="100", timeout_s=60, idle_timeout_s=20):
            pass

    async def lead(write: Awaitable[object]) -> None:
        set_leader_check(lambda: is_leader)
        await write

    async with Client(ClientConfig(api.url), connections=1) as client:
        busy = asyncio.create_task(watch())
        await eventually(lambda: api.watch_count == 1)
        waiting = [
            asyncio.create_task(lead(client.create(THINGS, thing("a")))),
            asyncio.create_task(lead(client.list(THINGS))),
        ]
        await asyncio.sleep(0)
        is_leader = False
        busy.cancel()
        written, read = await asyncio.gather(*waiting, return_exceptions=True)
        assert isinstance(written, asyncio.CancelledError)
        assert read is None
        await client.create(THINGS, thing("b"))  # The connection was not leaked.
    assert [each.method for each in api.requests if not each.is_watch] == ["GET", "POST"]


async def test_body_is_not_sent_when_leadership_is_lost_after_the_headers_were_prepared(api: FakeApi) -> None:
    async def lead() -> None:
        checks = iter([True])
        set_leader_check(lambda: next(checks, False))
        await session.post(api.url, json=thing("a"))

    async with aiohttp.ClientSession(request_class=FencedRequest) as session:
        with pytest.raises(aiohttp.ClientConnectionError):
            await asyncio.create_task(lead())
    assert not api.requests


async def test_credential_refresh_error_propagates(api: FakeApi) -> None:
    async def renew() -> bool:
        raise ConfigError("the credential plugin failed")

    api.intercept(lambda request: error_response(401, "Unauthorized"))
    async with Client(ClientConfig(api.url, renew=renew)) as client:
        for _ in range(2):
            with pytest.raises(ConfigError, match="plugin failed"):
                await client.list(THINGS)
    assert api.connections == 1


async def test_config_loader_runs_when_the_client_opens(api: FakeApi) -> None:
    async def source() -> ClientConfig:
        return ClientConfig(api.url)

    async with Client(source) as client:
        assert (await client.list(THINGS)).items == []


# watches


@pytest.fixture
async def events(api: FakeApi, client: Client) -> AsyncIterator[AsyncGenerator[WatchEvent]]:
    stream = client.watch(THINGS, resource_version="100", timeout_s=60, idle_timeout_s=20)
    async with aclosing(stream):
        yield stream


async def test_watch_yields_events_after_the_resource_version(api: FakeApi, events: AsyncGenerator[WatchEvent]) -> None:
    api.put(COLLECTION, thing("a", size=1))
    added = await anext(events)
    assert (added.type, added.object["spec"]) == (WatchEventType.ADDED, {"size": 1})
    api.put(COLLECTION, thing("a", size=2))
    assert (await anext(events)).type is WatchEventType.MODIFIED
    gone = api.remove(COLLECTION, "ns", "a")
    deleted = await anext(events)
    assert (deleted.type, deleted.resource_version) == (WatchEventType.DELETED, gone["metadata"]["resourceVersion"])
    api.bookmark()
    assert (await anext(events)).type is WatchEventType.BOOKMARK
    query = api.requests[-1].query
    assert query == {
        "watch": "true",
        "resourceVersion": "100",
        "timeoutSeconds": "60",
        "allowWatchBookmarks": "true",
    }


async def test_watch_ends_without_error_on_timeout(api: FakeApi, client: Client) -> None:
    async with aclosing(client.watch(THINGS, resource_version="100", timeout_s=60)) as stream:
        assert [event async for event in stream] == []


async def test_watch_raises_gone_for_410_response_and_error_event(
    api: FakeApi, client: Client, events: AsyncGenerator[WatchEvent]
) -> None:
    api.put(COLLECTION, thing("a"))
    await anext(events)
    api.expire_in_stream()
    with pytest.raises(Gone):
        await anext(events)
    api.compact()
    async with aclosing(client.watch(THINGS, resource_version="100")) as stream:
        with pytest.raises(Gone):
            await anext(stream)


async def test_watch_raises_unavailable_on_disconnect_and_idle_timeout(
    api: FakeApi, client: Client, events: AsyncGenerator[WatchEvent]
) -> None:
    api.put(COLLECTION, thing("a"))
    await anext(events)
    api.abort_watches()
    with pytest.raises(Unavailable):
        await anext(events)
    before = asyncio.get_running_loop().time()
    async with aclosing(client.watch(THINGS, resource_version="101", timeout_s=600, idle_timeout_s=20)) as stream:
        with pytest.raises(Unavailable, match="timed out"):
            await anext(stream)
    assert 19 < asyncio.get_running_loop().time() - before < 25


async def test_watch_handles_large_events(api: FakeApi, events: AsyncGenerator[WatchEvent]) -> None:
    api.put(COLLECTION, thing("a", text="x" * 3_000_000))
    assert len((await anext(events)).object["spec"]["text"]) == 3_000_000


async def test_closing_a_watch_closes_its_connection(api: FakeApi, client: Client) -> None:
    api.put(COLLECTION, thing("a"))
    async with aclosing(client.watch(THINGS, resource_version="100")) as stream:
        await anext(stream)
        assert api.watch_count == 1
    await eventually(lambda: api.watch_count == 0)


async def test_on_open_is_called_when_the_watch_is_accepted(api: FakeApi, client: Client) -> None:
    accepted = asyncio.Event()
    async with aclosing(client.watch(THINGS, resource_version="100", on_open=accepted.set)) as stream:
        waiting = asyncio.ensure_future(anext(stream))
        await accepted.wait()
        waiting.cancel()
        await asyncio.wait([waiting])
