"""A write in a batch ends as the same write does alone."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Sequence
from contextlib import AsyncExitStack
from typing import Any

import pytest

from controllers.api.group import CHANGED_BY_ANNOTATION, RECORD_SETS
from dns_api.standalone.apiserver.users import MAX_REQUESTS_PER_USER
from dns_api.standalone.store.database import Database
from lib.kube.batch import BATCH_PATH, MAX_BATCH_BYTES, MAX_BATCH_WRITES, BatchedWrite, batching
from lib.kube.client import Client
from lib.kube.errors import KubeError, TooManyRequests, Unavailable
from lib.kube.objects import ResourceRef
from lib.kube.retry import without_retries
from lib.kube.transport import REQUEST_COUNTS, config_with_token
from tests.dns_api.standalone.conftest import REAL_TOKEN, _insecure_ssl_context
from tests.dns_api.standalone.rest_client import RestClient
from tests.dns_api.standalone.roles import EDIT_ZONE, FOREIGN, OWN, SIBLING, Installation, build_object, path_of, up

__all__ = ["up"]

CONFIG_MAPS = ResourceRef("", "v1", "configmaps", "ConfigMap", True)


def config_map(name: str, namespace: str, **fields: Any) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": namespace}, **fields}


async def send_together(writes: Sequence[Awaitable[Any]]) -> list[Any]:
    with batching():
        return await asyncio.gather(*writes, return_exceptions=True)


def outcomes(results: Sequence[Any]) -> list[str]:
    return [type(each).__name__ if isinstance(each, BaseException) else "ok" for each in results]


@pytest.fixture
def warnings() -> list[str]:
    return []


@pytest.fixture
async def client(rest: RestClient, warnings: list[str]) -> AsyncIterator[Client]:
    tls = _insecure_ssl_context() if rest.url.startswith("https:") else None
    async with Client(config_with_token(rest.url, REAL_TOKEN, tls), warn=warnings.append) as opened:
        await opened.get_raw("/version")
        yield opened


async def test_each_write_has_its_own_outcome(
    client: Client, embedded: object, namespace: str, warnings: list[str]
) -> None:
    for name in ("taken", "stale", "edited", "deleted"):
        await client.create(CONFIG_MAPS, config_map(name, namespace))
    before = REQUEST_COUNTS.total()

    results = await send_together(
        [
            client.create(CONFIG_MAPS, config_map("new", namespace, data={"text": "two\nlines"})),
            client.create(CONFIG_MAPS, config_map("taken", namespace)),
            client.create(CONFIG_MAPS, config_map("Not_Valid", namespace)),
            client.create(CONFIG_MAPS, config_map("tried", namespace, unknown=1), dry_run=True),
            client.apply(CONFIG_MAPS, config_map("applied", namespace), manager="a manager"),
            client.patch_merge(CONFIG_MAPS, {"data": {"a": "b"}}, name="edited", namespace=namespace),
            client.delete(CONFIG_MAPS, name="stale", namespace=namespace, resource_version="1"),
            client.delete(CONFIG_MAPS, name="deleted", namespace=namespace),
            client.delete(CONFIG_MAPS, name="absent", namespace=namespace),
        ]
    )

    assert REQUEST_COUNTS.total() - before == (1 if embedded else len(results))
    assert outcomes(results) == ["ok", "AlreadyExists", "Invalid", "ok", "ok", "ok", "Conflict", "ok", "NotFound"]
    assert (results[0]["data"], results[5]["data"]) == ({"text": "two\nlines"}, {"a": "b"})
    assert [each.field for each in results[2].causes] == ["metadata.name"]
    assert warnings == ['299 - "unknown field \\"unknown\\""']
    stored = {each["metadata"]["name"] for each in (await client.list(CONFIG_MAPS, namespace=namespace)).items}
    assert stored - {"kube-root-ca.crt"} == {"new", "taken", "stale", "edited", "applied"}


@pytest.mark.usefixtures("server")
async def test_batch_is_one_transaction(client: Client, namespace: str, monkeypatch: pytest.MonkeyPatch) -> None:
    sizes, commit = list[int](), Database.commit
    monkeypatch.setattr(Database, "commit", lambda own, events: (sizes.append(len(events)), commit(own, events)))
    await send_together([client.create(CONFIG_MAPS, config_map(f"n{number}", namespace)) for number in range(30)])
    assert sizes == [30]


@pytest.mark.usefixtures("server")
@pytest.mark.parametrize(("count", "size", "requests"), [(MAX_BATCH_WRITES + 1, 1, 2), (20, 2 * MAX_BATCH_BYTES, 20)])
async def test_client_divides_what_exceeds_a_batch(
    client: Client, namespace: str, count: int, size: int, requests: int
) -> None:
    before = REQUEST_COUNTS.total()
    objects = [config_map(f"n{number}", namespace, data={"a": "x" * size}) for number in range(count)]
    results = await send_together([client.create(CONFIG_MAPS, each) for each in objects])
    assert [each["metadata"]["name"] for each in results] == [f"n{number}" for number in range(count)]
    assert REQUEST_COUNTS.total() - before == requests


@pytest.mark.usefixtures("server")
async def test_cancelled_write_is_not_sent(client: Client, namespace: str) -> None:
    with batching():
        tasks = [asyncio.create_task(client.create(CONFIG_MAPS, config_map(name, namespace))) for name in "ab"]
    await asyncio.sleep(0)
    tasks[0].cancel()
    await tasks[1]
    assert [each["metadata"]["name"] for each in (await client.list(CONFIG_MAPS, namespace=namespace)).items] == ["b"]


async def test_every_writer_learns_that_the_server_is_gone(server: Any, client: Client, namespace: str) -> None:
    await server.stop()
    results = await send_together([client.create(CONFIG_MAPS, config_map(name, namespace)) for name in "ab"])
    assert [type(each) for each in results] == [Unavailable] * 2


WRITE = BatchedWrite("POST", CONFIG_MAPS.path("default"), {}, "application/json", b'{"metadata":{"name":"a"}}')


@pytest.mark.usefixtures("server")
@pytest.mark.parametrize(
    "rest_of_batch",
    [
        b"text",
        b"text\n{}\n",
        b"[]\n",
        WRITE._replace(method="GET").encode(),
        WRITE._replace(query={"dryRun": 1}).encode(),
        WRITE.encode() * MAX_BATCH_WRITES,
    ],
    ids=range(6),
)
async def test_malformed_batch_writes_nothing(rest: RestClient, rest_of_batch: bytes) -> None:
    response = await rest.post(BATCH_PATH, WRITE.encode() + rest_of_batch)
    assert "the batch is malformed" in response.assert_error(400, "BadRequest")
    assert (await rest.get(CONFIG_MAPS.path("default", "a"))).code == 404


@pytest.mark.usefixtures("server")
@pytest.mark.parametrize(("method", "path"), [("POST", BATCH_PATH), ("DELETE", CONFIG_MAPS.path("default"))])
async def test_write_must_be_for_one_object(client: Client, method: str, path: str) -> None:
    with pytest.raises(KubeError, match="for a single object"):
        await client._send_in_batch(WRITE._replace(method=method, path=path))


async def sign_in(up: Installation, token: str) -> Client:
    client = await up.stack.enter_async_context(Client(config_with_token(up.api.url, token)))
    await client.get_raw("/version")
    assert client.accepts_batches
    return client


@pytest.mark.slow
async def test_role_applies_to_each_write(up: Installation) -> None:
    client = await sign_in(up, await up.issue(EDIT_ZONE, "alice"))
    patch = {"spec": {"ttl": 61}}
    results = await send_together(
        [
            *(client.patch_merge(RECORD_SETS, patch, **each._asdict()) for each in (OWN, SIBLING, FOREIGN)),
            client.create(RECORD_SETS, build_object(up.resource("recordsets"), FOREIGN, "new")),
            client.create(CONFIG_MAPS, config_map("new", OWN.namespace)),
        ]
    )
    assert outcomes(results) == ["ok", *["Forbidden"] * 4]
    assert results[0]["metadata"]["annotations"][CHANGED_BY_ANNOTATION] == "token:alice"


@pytest.mark.slow
async def test_each_write_counts_as_an_open_request(up: Installation) -> None:
    token = await up.issue(EDIT_ZONE)
    client, rest = await sign_in(up, token), await up.connect(("Authorization", f"Bearer {token}"))

    async def edit(count: int) -> list[str]:
        return outcomes(
            await send_together([client.patch_merge(RECORD_SETS, {}, **OWN._asdict()) for _ in range(count)])
        )

    async with AsyncExitStack() as watches:
        for _ in range(MAX_REQUESTS_PER_USER - 2):
            await watches.enter_async_context(rest.watch(path_of(up.resource("recordsets"), OWN)))
        with without_retries():
            assert await edit(3) == [TooManyRequests.__name__] * 3
            assert await edit(2) == ["ok"] * 2
