"""Tests for garbage collection and propagation policies."""

from typing import Any

from tests.dns_api.standalone.rest_client import Response, RestClient
from tests.dns_api.standalone.widget import Widgets, config_map, config_maps


def owned_by(*owners: dict[str, Any], blocking: bool = False) -> dict[str, Any]:
    """Return metadata with ownerReferences to the given objects."""
    references = [
        {
            "apiVersion": owner["apiVersion"],
            "kind": owner["kind"],
            "name": owner["metadata"]["name"],
            "uid": owner["metadata"]["uid"],
            "blockOwnerDeletion": blocking,
        }
        for owner in owners
    ]
    return {"ownerReferences": references}


async def _owner(rest: RestClient, widgets: Widgets, name: str = "owner") -> dict[str, Any]:
    body: dict[str, Any] = (await rest.post(widgets.path, widgets.make(name))).ok()
    return body


async def test_deleting_owner_cascades_to_dependents(rest: RestClient, widgets: Widgets) -> None:
    owner = await _owner(rest, widgets)
    path = config_maps(widgets.namespace)
    dependent = (await rest.post(path, config_map("dependent", metadata=owned_by(owner)))).ok()
    (await rest.post(path, config_map("grandchild", metadata=owned_by(dependent)))).ok()
    (await rest.post(path, config_map("stranger"))).ok()
    (await rest.delete(widgets.object_path("owner"))).ok()
    await rest.wait_deleted(f"{path}/dependent")
    await rest.wait_deleted(f"{path}/grandchild")
    (await rest.get(f"{path}/stranger")).ok()


async def test_dependent_is_kept_while_any_owner_exists(rest: RestClient, widgets: Widgets) -> None:
    first, second = await _owner(rest, widgets, "first"), await _owner(rest, widgets, "second")
    path = config_maps(widgets.namespace)
    (await rest.post(path, config_map("dependent", metadata=owned_by(first, second)))).ok()
    (await rest.delete(widgets.object_path("first"))).ok()

    def released(reply: Any) -> bool:
        return [each["name"] for each in reply.body["metadata"]["ownerReferences"]] == ["second"]

    await rest.wait_until(f"{path}/dependent", released)
    (await rest.delete(widgets.object_path("second"))).ok()
    await rest.wait_deleted(f"{path}/dependent")


def _has_only_test_finalizer(reply: Response) -> bool:
    """Return whether the object is terminating and its foregroundDeletion finalizer has been removed."""
    metadata = reply.body["metadata"]
    return "deletionTimestamp" in metadata and metadata["finalizers"] == ["example.com/hold"]


async def test_foreground_deletion_waits_for_dependents(rest: RestClient, widgets: Widgets) -> None:
    owner = await _owner(rest, widgets)
    held = owned_by(owner, blocking=True) | {"finalizers": ["example.com/hold"]}
    (await rest.post(widgets.path, widgets.make("dependent", metadata=held))).ok()
    marked = (await rest.delete(widgets.object_path("owner"), propagationPolicy="Foreground")).ok()
    assert marked["metadata"]["finalizers"] == ["foregroundDeletion"]
    await rest.wait_until(widgets.object_path("dependent"), _has_only_test_finalizer)
    (await rest.get(widgets.object_path("owner"))).ok()
    (await rest.patch(widgets.object_path("dependent"), {"metadata": {"finalizers": []}})).ok()
    await rest.wait_deleted(widgets.object_path("dependent"))
    await rest.wait_deleted(widgets.object_path("owner"))


async def test_orphan_policy_keeps_dependents(rest: RestClient, widgets: Widgets) -> None:
    owner = await _owner(rest, widgets)
    path = config_maps(widgets.namespace)
    (await rest.post(path, config_map("dependent", metadata=owned_by(owner)))).ok()
    (await rest.delete(widgets.object_path("owner"), propagationPolicy="Orphan")).ok()
    await rest.wait_deleted(widgets.object_path("owner"))
    assert "ownerReferences" not in (await rest.get(f"{path}/dependent")).ok()["metadata"]


async def test_dependent_is_deleted_when_owner_uid_does_not_exist(rest: RestClient, widgets: Widgets) -> None:
    owner = await _owner(rest, widgets)
    owner["metadata"]["uid"] = "11111111-2222-3333-4444-555555555555"
    path = config_maps(widgets.namespace)
    (await rest.post(path, config_map("dependent", metadata=owned_by(owner)))).ok()
    await rest.wait_deleted(f"{path}/dependent")


async def test_dependent_is_kept_when_owner_kind_is_unknown(rest: RestClient, widgets: Widgets) -> None:
    ghost = {"apiVersion": "nowhere.example.com/v1", "kind": "Ghost", "metadata": {"name": "g", "uid": "1234"}}
    path = config_maps(widgets.namespace)
    (await rest.post(path, config_map("kept", metadata=owned_by(ghost)))).ok()
    owner = await _owner(rest, widgets)
    (await rest.post(path, config_map("dependent", metadata=owned_by(owner)))).ok()
    (await rest.delete(widgets.object_path("owner"))).ok()
    await rest.wait_deleted(f"{path}/dependent")
    (await rest.get(f"{path}/kept")).ok()
