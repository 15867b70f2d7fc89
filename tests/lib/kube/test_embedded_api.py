"""Integration tests for the client library against the embedded API server."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import aclosing, asynccontextmanager, suppress
from pathlib import Path
from typing import Any

import pytest

from controllers.runtime.recorder import EVENTS, EventRecorder, EventType
from dns_api.standalone.apiserver.server import ApiServer
from lib.kube.client import Client, WatchEventType
from lib.kube.errors import (
    AlreadyExists,
    BadRequest,
    Conflict,
    Invalid,
    KubeError,
    NotFound,
    ResourceNotServed,
    TooLarge,
)
from lib.kube.informer import Informer
from lib.kube.leader_election import LEASES, LeaderElector
from lib.kube.objects import ObjectKey, ObjectMeta, ObjectReference, ResourceRef
from lib.kube.transport import ClientConfig
from tests.dns_api.standalone.insecure import InsecureApiServer

CONFIG_MAPS = ResourceRef("", "v1", "configmaps", "ConfigMap")
DEFINITIONS = ResourceRef(
    "apiextensions.k8s.io", "v1", "customresourcedefinitions", "CustomResourceDefinition", namespaced=False
)
THINGS = ResourceRef("x.io", "v1", "things", "Thing")
DEFINITION: dict[str, Any] = {
    "apiVersion": "apiextensions.k8s.io/v1",
    "kind": "CustomResourceDefinition",
    "metadata": {"name": "things.x.io"},
    "spec": {
        "group": "x.io",
        "scope": "Namespaced",
        "names": {"plural": "things", "singular": "thing", "kind": "Thing", "listKind": "ThingList"},
        "versions": [
            {
                "name": "v1",
                "served": True,
                "storage": True,
                "subresources": {"status": {}},
                "schema": {
                    "openAPIV3Schema": {
                        "type": "object",
                        "properties": {
                            "spec": {
                                "type": "object",
                                "properties": {
                                    "size": {"type": "integer", "minimum": 1},
                                    "colour": {"type": "string"},
                                },
                            },
                            "status": {"type": "object", "properties": {"seen": {"type": "integer"}}},
                        },
                    }
                },
            }
        ],
    },
}


@pytest.fixture
async def server(tmp_path: Path) -> AsyncIterator[ApiServer]:
    async with InsecureApiServer(tmp_path) as running:
        yield running


@pytest.fixture(params=["http", "in process"])
async def client(server: ApiServer, request: pytest.FixtureRequest) -> AsyncIterator[Client]:
    config = ClientConfig(server.url) if request.param == "http" else server.in_process()
    async with Client(config, field_manager="tester") as opened:
        yield opened


@pytest.fixture
async def things(client: Client) -> Client:
    """A client for a server with the Thing CRD installed."""
    await client.create(DEFINITIONS, DEFINITION)
    await until(lambda: client.list(THINGS))
    return client


async def until(attempt: Callable[[], Any]) -> Any:
    """Retry until the call neither raises KubeError nor returns False."""
    async with asyncio.timeout(30):
        while True:
            try:
                result = await attempt()
            except KubeError:
                result = False
            if result is not False:
                return result
            await asyncio.sleep(0.01)


def config(name: str, **data: str) -> dict[str, Any]:
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"namespace": "default", "name": name},
        "data": data,
    }


def thing(name: str, **spec: Any) -> dict[str, Any]:
    return {"apiVersion": "x.io/v1", "kind": "Thing", "metadata": {"namespace": "default", "name": name}, "spec": spec}


@asynccontextmanager
async def background(work: Any) -> AsyncIterator[asyncio.Task[None]]:
    task = asyncio.ensure_future(work)
    try:
        yield task
    finally:
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task


async def test_client_creates_updates_patches_and_deletes(client: Client) -> None:
    created = await client.create(CONFIG_MAPS, config("a", x="1"))
    with pytest.raises(AlreadyExists):
        await client.create(CONFIG_MAPS, config("a"))
    updated = await client.update(CONFIG_MAPS, created | {"data": {"x": "2"}})
    with pytest.raises(Conflict, match="has been modified"):
        await client.update(CONFIG_MAPS, created)
    assert (await client.get(CONFIG_MAPS, namespace="default", name="a")) == updated
    patched = await client.patch_merge(CONFIG_MAPS, {"data": {"y": "3"}}, namespace="default", name="a")
    assert patched["data"] == {"x": "2", "y": "3"}
    ops = [{"op": "test", "path": "/data/y", "value": "3"}, {"op": "remove", "path": "/data/y"}]
    patched = await client.patch_json(CONFIG_MAPS, ops, namespace="default", name="a")
    assert patched["data"] == {"x": "2"}
    with pytest.raises(Invalid):
        await client.patch_json(CONFIG_MAPS, ops[:1], namespace="default", name="a")
    with pytest.raises(Conflict):
        await client.delete(CONFIG_MAPS, namespace="default", name="a", uid="another")
    await client.delete(CONFIG_MAPS, namespace="default", name="a", uid=created["metadata"]["uid"])
    for verb in (client.get, client.delete):
        with pytest.raises(NotFound):
            await verb(CONFIG_MAPS, namespace="default", name="a")


async def test_dry_run_stores_nothing(client: Client) -> None:
    await client.create(CONFIG_MAPS, config("a"), dry_run=True)
    with pytest.raises(NotFound):
        await client.get(CONFIG_MAPS, namespace="default", name="a")


async def test_server_side_apply_merges_fields_and_detects_conflicts(things: Client) -> None:
    await things.apply(THINGS, thing("a", size=1), manager="one")
    merged = await things.apply(THINGS, thing("a", colour="red"), manager="two")
    assert merged["spec"] == {"size": 1, "colour": "red"}
    with pytest.raises(Conflict) as caught:
        await things.apply(THINGS, thing("a", size=2), manager="two")
    assert [cause.field for cause in caught.value.causes] == [".spec.size"]
    forced = await things.apply(THINGS, thing("a", size=2), manager="two", force=True)
    assert forced["spec"] == {"size": 2}
    seen = thing("a") | {"status": {"seen": 1}}
    del seen["spec"]
    with_status = await things.apply(THINGS, seen, manager="watcher", subresource="status")
    assert (with_status["spec"], with_status["status"]) == ({"size": 2}, {"seen": 1})


async def test_invalid_and_oversized_objects_are_rejected(things: Client) -> None:
    with pytest.raises(Invalid) as caught:
        await things.create(THINGS, thing("a", size=0))
    assert [cause.field for cause in caught.value.causes] == ["spec.size"]
    with pytest.raises(BadRequest, match="shape"):
        await things.create(THINGS, thing("a", shape="round"), field_validation="Strict")
    with pytest.raises(TooLarge):
        await things.create(THINGS, thing("big", colour="x" * 2_000_000))
    large = await things.create(THINGS, thing("large", colour="x" * 1_400_000))
    assert len(large["spec"]["colour"]) == 1_400_000


async def test_unserved_resource_is_distinct_from_not_found(client: Client) -> None:
    for attempt in (
        client.list(THINGS),
        client.get(THINGS, namespace="default", name="a"),
        client.delete(THINGS, namespace="default", name="a"),
        client.create(THINGS, thing("a")),
    ):
        with pytest.raises(ResourceNotServed):
            await attempt
    with pytest.raises(NotFound, match="nowhere"):
        await client.create(CONFIG_MAPS, config("a") | {"metadata": {"namespace": "nowhere", "name": "a"}})


async def test_list_fetches_all_pages(client: Client) -> None:
    for number in range(7):
        await client.create(CONFIG_MAPS, config(f"c{number}"))
    listing = await client.list(CONFIG_MAPS, namespace="default", limit=3)
    assert [ObjectKey.parse(item).name for item in listing.items] == [f"c{number}" for number in range(7)]


async def test_watch_yields_added_event(client: Client) -> None:
    version = (await client.list(CONFIG_MAPS)).resource_version
    async with aclosing(client.watch(CONFIG_MAPS, resource_version=version, timeout_s=5)) as events:
        created = await client.create(CONFIG_MAPS, config("a"))
        event = await anext(events)
        assert (event.type, event.object) == (WatchEventType.ADDED, created)


async def test_informer_survives_a_server_restart(tmp_path: Path) -> None:
    first = InsecureApiServer(tmp_path)
    await first.start()
    port = first.port
    async with Client(ClientConfig(first.url)) as client:
        informer = Informer(client, CONFIG_MAPS, ObjectMeta.parse, namespace="default")
        async with background(informer.run()):
            await client.create(CONFIG_MAPS, config("a"))
            await client.create(CONFIG_MAPS, config("b"))
            await until(lambda: evaluate(lambda: len(informer) == 2))
            await first.stop()
            async with InsecureApiServer(tmp_path, port=port):
                await until(lambda: client.create(CONFIG_MAPS, config("c")))
                await client.delete(CONFIG_MAPS, namespace="default", name="a")
                await until(lambda: evaluate(lambda: {key.name for key, _ in informer.items()} == {"b", "c"}))
                assert informer.contact_age_s() < 10


async def evaluate(condition: Callable[[], bool]) -> bool:
    return condition()


async def test_finalizer_blocks_deletion_until_removed(things: Client) -> None:
    obj = thing("a", size=1)
    obj["metadata"]["finalizers"] = ["x.io/blocked"]
    await things.create(THINGS, obj)
    deleting = await things.delete(THINGS, namespace="default", name="a")
    assert ObjectMeta.parse(deleting).deleting
    await things.patch_merge(THINGS, {"metadata": {"finalizers": None}}, namespace="default", name="a")
    with pytest.raises(NotFound):
        await things.get(THINGS, namespace="default", name="a")


async def test_lease_is_handed_over_when_the_leader_stops(client: Client) -> None:
    leaders: list[str] = []

    def contender(name: str) -> Any:
        async def body() -> None:
            leaders.append(name)
            await asyncio.Event().wait()

        elector = LeaderElector(
            client, "default", "manager", name, lease_duration_s=2.0, renew_deadline_s=1.0, retry_period_s=0.05
        )
        return elector.run(body)

    async with background(contender("a")):
        await until(lambda: evaluate(lambda: leaders == ["a"]))
        async with background(contender("b")) as b:
            await client.patch_merge(LEASES, {"metadata": {"labels": {"x": "y"}}}, namespace="default", name="manager")
            await until(lambda: evaluate(lambda: not b.done()))
        assert leaders == ["a"]
    async with background(contender("c")):
        await until(lambda: evaluate(lambda: leaders == ["a", "c"]))
        lease = await client.get(LEASES, namespace="default", name="manager")
        assert (lease["spec"]["holderIdentity"], lease["spec"]["leaseTransitions"]) == ("c", 1)


async def test_recorded_events_are_selectable_by_involved_object(client: Client) -> None:
    created = await client.create(CONFIG_MAPS, config("a"))
    regarding = ObjectReference.from_meta(CONFIG_MAPS, ObjectMeta.parse(created))
    recorder = EventRecorder(client, "composer")
    async with background(recorder.run()):
        for _ in range(2):
            recorder.event(regarding, EventType.NORMAL, "Programmed", "served")
            await until(lambda: evaluate(lambda: len(recorder._pending) == 0))

        async def counted() -> bool:
            found = await client.list(
                EVENTS, namespace="default", field_selector="involvedObject.name=a,involvedObject.kind=ConfigMap"
            )
            return [event["count"] for event in found.items] == [2]

        await until(counted)
