"""The cleanup controllers check an object again before they delete anything."""

import asyncio
from copy import deepcopy
from dataclasses import replace
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest

from dns_api.standalone.apiserver.cleanup.crd import CrdFinalizer
from dns_api.standalone.apiserver.cleanup.event_ttl import EventTtlController
from dns_api.standalone.apiserver.cleanup.garbage_collector import GarbageCollector
from dns_api.standalone.apiserver.cleanup.namespace import NamespaceController
from dns_api.standalone.apiserver.cleanup.workers import delete_record, ignore_not_found_or_conflict
from dns_api.standalone.apiserver.context import ApiContext
from dns_api.standalone.apiserver.delete import DeleteOptions, delete
from dns_api.standalone.apiserver.request import ADMIN
from dns_api.standalone.status import ApiError
from lib.kube.client import PropagationPolicy
from tests.dns_api.standalone.apiserver.objects import (
    Json,
    api,
    collect,
    core_event,
    crd,
    create,
    edit,
    read,
    reference,
    target_of,
)
from tests.dns_api.standalone.widget import config_map

__all__ = ["api"]


async def test_content_of_a_recreated_namespace_or_crd_is_kept(api: ApiContext) -> None:
    await create(api, crd())
    widget = await create(api, {"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "a"}})
    await CrdFinalizer(api)._finalize("widgets.example.com")
    await NamespaceController(api)._finalize("default")
    assert read(api, widget) == widget


async def test_event_that_recurs_during_the_sweep_is_kept(api: ApiContext) -> None:
    event = await create(api, core_event("one", "default", "a"))
    key = target_of(api, event, "one").key
    async with api.store.locked(key):
        sweep = asyncio.create_task(EventTtlController(replace(api, now=lambda: "2999-01-01T00:00:00Z")).sweep())
        await api.store.put(key, event | {"count": 2})
    await sweep
    assert read(api, event)


async def test_cluster_object_with_a_namespaced_owner_is_never_collected(api: ApiContext) -> None:
    owner = reference(await create(api, config_map("owner")))
    metadata = {"name": "owned", "ownerReferences": [owner]}
    namespace = await create(api, {"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
    assert await collect(api, namespace) == namespace


@pytest.mark.parametrize(("blocks", "finalizers"), [(True, ["foregroundDeletion"]), (False, None)])
async def test_foreground_deletion_spreads_to_blocking_dependents(
    api: ApiContext, blocks: bool, finalizers: list[str] | None
) -> None:
    owner = await create(api, config_map("owner"))
    references = [reference(owner, blockOwnerDeletion=blocks)]
    dependent = await create(api, config_map("dependent", metadata={"ownerReferences": references}))
    assert await collect(api, dependent) == dependent
    await delete(api, target_of(api, owner, "owner"), DeleteOptions(PropagationPolicy.FOREGROUND), ADMIN)
    remaining = await collect(api, dependent)
    assert remaining is not None
    assert remaining["metadata"].get("finalizers") == finalizers


async def test_recreated_or_terminating_object_is_not_deleted_again(api: ApiContext) -> None:
    obj = await create(api, config_map("a"))
    target = target_of(api, obj, "a")
    first = api.store.get(target.key)
    await delete(api, target, DeleteOptions(), ADMIN)
    obj = await create(api, config_map("a"))
    assert first is not None
    await delete_record(api, first, None, ADMIN)
    assert read(api, obj) == obj

    await delete(api, target, DeleteOptions(PropagationPolicy.ORPHAN), ADMIN)
    terminating = api.store.get(target.key)
    assert terminating is not None
    await delete_record(api, terminating, PropagationPolicy.BACKGROUND, ADMIN)
    assert api.store.get(target.key) == terminating
    with pytest.raises(ApiError, match="no new finalizers"):
        await edit(api, obj, {"metadata": {"finalizers": ["example.com/late"]}})


async def test_denied_deletion_is_not_taken_for_a_finished_one() -> None:
    with pytest.raises(ApiError):
        await ignore_not_found_or_conflict(AsyncMock(side_effect=ApiError(403, "Forbidden", "denied"))())


@pytest.mark.parametrize("controller_class", [CrdFinalizer, NamespaceController])
async def test_controller_wakes_up_only_when_it_can_make_progress(api: ApiContext, controller_class: Any) -> None:
    controller = controller_class(api)
    controller._queue = queue = Mock()
    api.store.add_listener(controller.on_event)
    containers: list[Json] = [crd(), {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a"}}]
    container = containers[1] if controller_class is NamespaceController else containers[0]
    widget: Json = {"apiVersion": "example.com/v1", "kind": "Widget"}
    widgets = [widget | {"metadata": {"namespace": "a", "name": name}} for name in "123"]

    async def remove(obj: Json) -> int:
        await delete(api, target_of(api, obj, obj["metadata"]["name"]), DeleteOptions(), ADMIN)
        return int(queue.add.call_count)

    for _ in range(2):  # The second round checks that a finished deletion is forgotten.
        queue.reset_mock()
        for each in (*containers, *widgets):
            await create(api, deepcopy(each))
        assert (await remove(widgets[0]), queue.add_after.call_count) == (0, 0)
        assert await remove(container) == 1
        await edit(api, container, {"metadata": {"labels": {"a": "b"}}})
        await edit(api, widgets[1], {"metadata": {"labels": {"a": "b"}}})
        assert queue.add_after.call_count == 0
        assert [await remove(each) for each in widgets[1:]] == [1, 2]
        for each in containers:
            async with api.store.locked(target_of(api, each, each["metadata"]["name"]).key) as record:
                assert record is not None
                await api.store.remove(record.key, record.object())


async def test_interrupted_deletion_is_resumed_at_startup(api: ApiContext) -> None:
    target = target_of(api, await create(api, config_map("a")), "a")
    await delete(api, target, DeleteOptions(PropagationPolicy.ORPHAN), ADMIN)
    collector: Any = GarbageCollector(api)
    collector._queue = Mock()
    collector.start()
    collector._queue.add.assert_called_once_with(target.key)
