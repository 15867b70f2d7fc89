"""HTTP tests for server-side apply."""

import asyncio
from typing import Any

from tests.dns_api.standalone.rest_client import APPLY_PATCH, JSON_PATCH, RestClient
from tests.dns_api.standalone.widget import Widgets, config_map, config_maps


def managers(obj: dict[str, Any]) -> dict[tuple[str, str], dict[str, Any]]:
    """Return the owned fields by (manager, operation)."""
    return {(each["manager"], each["operation"]): each["fieldsV1"] for each in obj["metadata"]["managedFields"]}


async def test_apply_creates_missing_object(rest: RestClient, widgets: Widgets) -> None:
    reply = await rest.apply(widgets.object_path("one"), widgets.make("one", size=2), "me")
    assert reply.code == 201
    assert reply.body["spec"] == {"size": 2, "color": "grey"}
    assert managers(reply.body) == {("me", "Apply"): {"f:spec": {"f:size": {}}}}


async def test_apply_is_idempotent(rest: RestClient, widgets: Widgets) -> None:
    first = (await rest.apply(widgets.object_path("one"), widgets.make("one"), "me")).ok()
    again = await rest.apply(widgets.object_path("one"), widgets.make("one"), "me")
    assert (again.code, again.body) == (200, first)


async def test_apply_conflicts_with_field_owned_by_another_manager(rest: RestClient, widgets: Widgets) -> None:
    (await rest.apply(widgets.object_path("one"), widgets.make("one", size=2), "me")).ok()
    reply = await rest.apply(widgets.object_path("one"), widgets.make("one", size=3), "you")
    message = reply.assert_error(409, "Conflict")
    assert message == 'Apply failed with 1 conflict: conflict with "me": .spec.size'
    assert reply.body["details"]["causes"] == [
        {"reason": "FieldManagerConflict", "message": 'conflict with "me"', "field": ".spec.size"}
    ]


async def test_forced_apply_takes_field_ownership(rest: RestClient, widgets: Widgets) -> None:
    (await rest.apply(widgets.object_path("one"), widgets.make("one", size=2), "me")).ok()
    taken = (await rest.apply(widgets.object_path("one"), widgets.make("one", size=3), "you", force="true")).ok()
    assert taken["spec"]["size"] == 3
    assert managers(taken) == {("you", "Apply"): {"f:spec": {"f:size": {}}}}


async def test_apply_removes_omitted_fields(rest: RestClient, widgets: Widgets) -> None:
    (await rest.apply(widgets.object_path("one"), widgets.make("one", color="red", tags=["a", "b"]), "me")).ok()
    applied = (await rest.apply(widgets.object_path("one"), widgets.make("one", tags=["b"]), "me")).ok()
    assert applied["spec"] == {"size": 1, "color": "grey", "tags": ["b"]}


async def test_apply_merges_lists_by_key(rest: RestClient, widgets: Widgets) -> None:
    mine = widgets.make("one", parts=[{"name": "a", "weight": 1}])
    (await rest.apply(widgets.object_path("one"), mine, "me")).ok()
    yours = widgets.make("one", parts=[{"name": "b", "weight": 2}])
    merged = (await rest.apply(widgets.object_path("one"), yours, "you")).ok()
    assert merged["spec"]["parts"] == [{"name": "a", "weight": 1}, {"name": "b", "weight": 2}]
    del mine["spec"]["parts"]
    left = (await rest.apply(widgets.object_path("one"), mine, "me")).ok()
    assert left["spec"]["parts"] == [{"name": "b", "weight": 2}]


async def test_patch_takes_field_ownership(rest: RestClient, widgets: Widgets) -> None:
    (await rest.apply(widgets.object_path("one"), widgets.make("one", color="red"), "me")).ok()
    patched = (await rest.patch(widgets.object_path("one"), {"spec": {"color": "blue"}}, fieldManager="editor")).ok()
    assert managers(patched) == {
        ("me", "Apply"): {"f:spec": {"f:size": {}}},
        ("editor", "Update"): {"f:spec": {"f:color": {}}},
    }
    message = (await rest.apply(widgets.object_path("one"), widgets.make("one", color="red"), "me")).assert_error(
        409, "Conflict"
    )
    assert f'conflict with "editor" using {widgets.api_version}' in message


async def test_status_apply_records_subresource_in_managed_fields(rest: RestClient, widgets: Widgets) -> None:
    (await rest.apply(widgets.object_path("one"), widgets.make("one"), "me")).ok()
    status = {"apiVersion": widgets.api_version, "kind": "Widget", "metadata": {"name": "one"}, "status": {"seen": 4}}
    applied = (await rest.apply(widgets.object_path("one", "status"), status, "controller")).ok()
    assert (applied["status"], applied["spec"]["size"]) == ({"seen": 4}, 1)
    entry = next(each for each in applied["metadata"]["managedFields"] if each["manager"] == "controller")
    assert (entry["subresource"], entry["fieldsV1"]) == ("status", {"f:status": {"f:seen": {}}})


async def test_status_apply_does_not_create_object(rest: RestClient, widgets: Widgets) -> None:
    status = {"apiVersion": widgets.api_version, "kind": "Widget", "metadata": {"name": "one"}, "status": {"seen": 4}}
    (await rest.apply(widgets.object_path("one", "status"), status, "controller")).assert_error(404, "NotFound")


async def test_apply_requires_field_manager(rest: RestClient, widgets: Widgets) -> None:
    message = (await rest.patch(widgets.object_path("one"), widgets.make("one"), APPLY_PATCH)).assert_error(
        422, "Invalid"
    )
    assert "fieldManager: Required value: is required for apply patch" in message


async def test_apply_validates_object(rest: RestClient, widgets: Widgets) -> None:
    (await rest.apply(widgets.object_path("one"), widgets.make("one", size=0), "me")).assert_error(422, "Invalid")
    (await rest.apply(widgets.object_path("one"), widgets.make("one"), "me")).ok()
    (await rest.apply(widgets.object_path("one"), widgets.make("one", size=0), "me")).assert_error(422, "Invalid")


async def test_apply_rejects_undeclared_fields(rest: RestClient, widgets: Widgets) -> None:
    reply = await rest.apply(widgets.object_path("one"), widgets.make("one", wight=1), "me")
    assert reply.code == 500
    assert ".spec.wight: field not declared in schema" in reply.body["message"]


async def test_apply_rejects_managed_fields(rest: RestClient, widgets: Widgets) -> None:
    manifest = widgets.make("one", metadata={"managedFields": [{"manager": "x", "operation": "Apply"}]})
    message = (await rest.apply(widgets.object_path("one"), manifest, "me")).assert_error(400, "BadRequest")
    assert message == "metadata.managedFields must be nil"


async def test_apply_accepts_yaml(rest: RestClient, namespace: str) -> None:
    text = b"apiVersion: v1\nkind: ConfigMap\nmetadata: {name: one}\ndata:\n  a: b\n"
    applied = (await rest.apply(f"{config_maps(namespace)}/one", text, "me")).ok()
    assert applied["data"] == {"a": "b"}


async def test_dry_run_apply_reports_conflicts_without_persisting(rest: RestClient, widgets: Widgets) -> None:
    shown = await rest.apply(widgets.object_path("one"), widgets.make("one"), "me", dryRun="All")
    assert shown.code == 201
    assert (await rest.get(widgets.object_path("one"))).code == 404
    (await rest.apply(widgets.object_path("one"), widgets.make("one"), "me")).ok()
    (await rest.apply(widgets.object_path("one"), widgets.make("one", size=2), "you", dryRun="All")).assert_error(
        409, "Conflict"
    )


async def test_managed_fields_can_be_reset(rest: RestClient, widgets: Widgets) -> None:
    (await rest.apply(widgets.object_path("one"), widgets.make("one"), "me")).ok()
    reset = (await rest.patch(widgets.object_path("one"), {"metadata": {"managedFields": [{}]}})).ok()
    assert "managedFields" not in reset["metadata"]


async def test_apply_clears_status_when_last_manager_omits_it(rest: RestClient, widgets: Widgets) -> None:
    """An empty managedFields result must not be mistaken for "unchanged"."""
    (await rest.post(widgets.path, widgets.make("one"))).ok()
    status = widgets.make("one") | {"status": {"seen": 1, "note": "x"}}
    (await rest.apply(widgets.object_path("one", "status"), status, "me")).ok()
    (await rest.patch(widgets.object_path("one"), [{"op": "remove", "path": "/spec"}], JSON_PATCH)).ok()
    given_up = (await rest.apply(widgets.object_path("one", "status"), widgets.make("one"), "me")).ok()
    assert ("status" in given_up, "managedFields" in given_up["metadata"]) == (False, False)


async def test_apply_with_uid_does_not_create_object(rest: RestClient, namespace: str) -> None:
    path = f"{config_maps(namespace)}/one"
    reply = await rest.apply(path, config_map("one", metadata={"uid": "of-another"}), "me")
    assert "uid mismatch" in reply.assert_error(409, "Conflict")
    made = (await rest.apply(path, config_map("one"), "me")).ok()
    (await rest.apply(path, config_map("one", metadata={"uid": made["metadata"]["uid"]}), "me")).ok()


async def test_labels_are_owned_per_key(rest: RestClient, namespace: str) -> None:
    path = f"{config_maps(namespace)}/one"
    (await rest.apply(path, config_map("one", metadata={"labels": {"a": "1"}}, x="1"), "me")).ok()
    applied = (await rest.apply(path, config_map("one", metadata={"labels": {"b": "2"}}, y="2"), "you")).ok()
    assert applied["metadata"]["labels"] == {"a": "1", "b": "2"}


async def test_apply_requires_matching_kind_and_name(rest: RestClient, widgets: Widgets) -> None:
    (await rest.apply(widgets.object_path("one"), widgets.make("one"), "me")).ok()
    for kind in (None, "", "Gadget"):
        reply = await rest.apply(widgets.object_path("one"), widgets.make("one", size=7) | {"kind": kind}, "me")
        assert "invalid object type" in reply.assert_error(400, "BadRequest")
    nameless = {**widgets.make("new"), "metadata": {}}
    assert "name must be provided" in (await rest.apply(widgets.object_path("new"), nameless, "me")).assert_error(
        400, "BadRequest"
    )


async def test_apply_succeeds_during_concurrent_deletes(rest: RestClient, namespace: str) -> None:
    path = f"{config_maps(namespace)}/one"
    for number in range(60):
        body = config_map("one", n=str(number))
        replies = await asyncio.gather(
            rest.apply(path, body, "me"), rest.delete(path), rest.apply(path, body, "me"), rest.delete(path)
        )
        assert all(reply.code in (200, 201) for reply in replies[::2]), replies
