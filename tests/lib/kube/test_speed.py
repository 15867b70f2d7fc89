"""Bounds on the work that the client and the informer do for each object."""

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

import orjson

from lib.kube.client import Client
from lib.kube.informer import Change, Informer
from lib.kube.objects import ObjectMeta, ResourceRef
from tests.cost import CallCounter
from tests.lib.kube.fake_api import FakeApi
from tests.lib.kube.virtual_loop import eventually

THINGS = ResourceRef("x.io", "v1", "things", "Thing")
COLLECTION = "/apis/x.io/v1/things"
COUNT = 1000


def thing(number: int) -> dict[str, Any]:
    """Return a 1 KB object that resembles a RecordSet with status and managed fields."""
    return {
        "apiVersion": "x.io/v1",
        "kind": "Thing",
        "metadata": {
            "namespace": f"team-{number % 5}",
            "name": f"thing-{number}",
            "generation": 1,
            "labels": {"app": "tested"},
            "finalizers": ["x.io/cleanup"],
            "managedFields": [{"manager": "kubectl", "fieldsV1": {f"f:field-{n}": {} for n in range(15)}}],
        },
        "spec": {"name": f"www-{number}", "type": "A", "ttl": 300, "a": {"addresses": ["192.0.2.1"]}},
        "status": {
            "conditions": [{"type": kind, "status": "True", "reason": kind} for kind in ("Accepted", "Programmed")]
        },
    }


def decode(obj: Mapping[str, Any]) -> tuple[ObjectMeta, str]:
    return ObjectMeta.parse(obj), obj["spec"]["name"]


async def test_listing_does_bounded_work_per_object(api: FakeApi, client: Client) -> None:
    for number in range(COUNT):
        api.put(COLLECTION, thing(number))
    with CallCounter() as counter:
        listing = await client.list(THINGS)
    assert len(listing.items) == COUNT
    assert counter.calls / COUNT < 10  # includes the fake server


async def test_the_informer_does_bounded_work_per_event(api: FakeApi, client: Client) -> None:
    informer = Informer(client, THINGS, decode)
    informer.add_index("namespace", lambda value: [value[0].namespace])
    delivered = 0
    all_delivered = asyncio.Event()

    def record(change: Change[tuple[ObjectMeta, str]]) -> None:
        nonlocal delivered
        delivered += 1
        if delivered == COUNT:
            all_delivered.set()

    informer.subscribe(record)
    task = asyncio.create_task(informer.run())
    await eventually(lambda: api.watch_count == 1)

    events = []
    for number in range(COUNT):
        obj = thing(number)
        obj["metadata"] |= {"uid": f"u{number}", "resourceVersion": str(1000 + number)}
        events.append(orjson.dumps({"type": "ADDED", "object": obj}) + b"\n")
    with CallCounter() as counter:
        api.send_raw(b"".join(events))
        await all_delivered.wait()
    assert counter.calls / COUNT < 200
    assert len(informer.by_index("namespace", "team-3")) == COUNT // 5

    task.cancel()
    with suppress(asyncio.CancelledError):
        await task
