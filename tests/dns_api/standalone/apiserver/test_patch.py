"""HTTP tests for the patch verb."""

from typing import Any

import pytest

from tests.dns_api.standalone.rest_client import JSON_PATCH, MERGE_PATCH, STRATEGIC_PATCH, RestClient
from tests.dns_api.standalone.widget import NAMESPACES, Widgets, config_map, config_maps


@pytest.fixture
async def stored(rest: RestClient, widgets: Widgets) -> dict[str, Any]:
    manifest = widgets.make("one", tags=["a", "b"], metadata={"labels": {"k": "v"}})
    body: dict[str, Any] = (await rest.post(widgets.path, manifest)).ok()
    return body


async def test_merge_patch_sets_and_removes_fields(rest: RestClient, widgets: Widgets, stored: dict[str, Any]) -> None:
    patch = {"metadata": {"labels": {"k": None, "l": "w"}}, "spec": {"size": 2, "tags": ["c"]}}
    patched = (await rest.patch(widgets.object_path("one"), patch)).ok()
    assert patched["metadata"]["labels"] == {"l": "w"}
    assert patched["spec"] == {"size": 2, "color": "grey", "tags": ["c"]}
    assert patched["metadata"]["generation"] == 2


async def test_json_patch_applies_operations(rest: RestClient, widgets: Widgets, stored: dict[str, Any]) -> None:
    operations = [
        {"op": "test", "path": "/spec/size", "value": 1},
        {"op": "replace", "path": "/spec/size", "value": 8},
        {"op": "add", "path": "/spec/tags/-", "value": "c"},
        {"op": "remove", "path": "/metadata/labels/k"},
    ]
    patched = (await rest.patch(widgets.object_path("one"), operations, JSON_PATCH)).ok()
    assert patched["spec"] == {"size": 8, "color": "grey", "tags": ["a", "b", "c"]}
    assert "labels" not in patched["metadata"]


async def test_json_patch_is_not_applied_when_test_operation_fails(
    rest: RestClient, widgets: Widgets, stored: dict[str, Any]
) -> None:
    operations = [
        {"op": "replace", "path": "/spec/size", "value": 8},
        {"op": "test", "path": "/spec/color", "value": "red"},
    ]
    reply = await rest.patch(widgets.object_path("one"), operations, JSON_PATCH)
    reply.assert_error(422, "Invalid")
    assert (await rest.get(widgets.object_path("one"))).ok() == stored


async def test_json_patch_rejects_missing_path(rest: RestClient, widgets: Widgets, stored: dict[str, Any]) -> None:
    reply = await rest.patch(widgets.object_path("one"), [{"op": "remove", "path": "/spec/nothing"}], JSON_PATCH)
    reply.assert_error(422, "Invalid")


async def test_malformed_patch_is_rejected(rest: RestClient, widgets: Widgets, stored: dict[str, Any]) -> None:
    assert (await rest.patch(widgets.object_path("one"), b"{nope", JSON_PATCH)).code == 400
    assert (await rest.patch(widgets.object_path("one"), b"{nope", MERGE_PATCH)).code == 400


async def test_no_op_patch_keeps_resource_version(rest: RestClient, widgets: Widgets, stored: dict[str, Any]) -> None:
    assert (await rest.patch(widgets.object_path("one"), {"spec": {"size": 1}})).ok() == stored
    assert (await rest.patch(widgets.object_path("one"), {})).ok() == stored
    assert (await rest.patch(widgets.object_path("one"), [], JSON_PATCH)).ok() == stored


async def test_patch_enforces_resource_version_precondition(
    rest: RestClient, widgets: Widgets, stored: dict[str, Any]
) -> None:
    version = stored["metadata"]["resourceVersion"]
    (await rest.patch(widgets.object_path("one"), {"metadata": {"resourceVersion": version}, "spec": {"size": 2}})).ok()
    reply = await rest.patch(
        widgets.object_path("one"), {"metadata": {"resourceVersion": version}, "spec": {"size": 3}}
    )
    reply.assert_error(409, "Conflict")


async def test_patched_object_is_pruned_defaulted_and_validated(
    rest: RestClient, widgets: Widgets, stored: dict[str, Any]
) -> None:
    patched = (await rest.patch(widgets.object_path("one"), {"spec": {"color": None, "wight": 1}})).ok()
    assert patched["spec"] == {"size": 1, "color": "grey", "tags": ["a", "b"]}
    message = (await rest.patch(widgets.object_path("one"), {"spec": {"color": "pink"}})).assert_error(422, "Invalid")
    assert 'spec.color: Unsupported value: "pink": supported values: "grey", "red", "blue"' in message
    strict = await rest.patch(widgets.object_path("one"), {"spec": {"wight": 1}}, fieldValidation="Strict")
    assert strict.code == 422 or strict.code == 400
    assert 'unknown field "spec.wight"' in strict.body["message"]


async def test_status_patch_changes_only_status(rest: RestClient, widgets: Widgets, stored: dict[str, Any]) -> None:
    patch = {"spec": {"size": 5}, "status": {"seen": 3}, "metadata": {"labels": {"k": "changed"}}}
    patched = (await rest.patch(widgets.object_path("one", "status"), patch)).ok()
    assert (patched["spec"]["size"], patched["status"], patched["metadata"]["labels"]) == (1, {"seen": 3}, {"k": "v"})
    assert patched["metadata"]["generation"] == 1


async def test_patch_cannot_rename_object(rest: RestClient, widgets: Widgets, stored: dict[str, Any]) -> None:
    assert (await rest.patch(widgets.object_path("one"), {"metadata": {"name": "two"}})).code in (400, 422)
    assert (await rest.get(widgets.object_path("one"))).ok() == stored


async def test_patch_returns_404_for_missing_object(rest: RestClient, widgets: Widgets) -> None:
    (await rest.patch(widgets.object_path("none"), {"spec": {"size": 1}})).assert_error(404, "NotFound")


async def test_custom_resource_rejects_strategic_merge_patch(
    rest: RestClient, widgets: Widgets, stored: dict[str, Any]
) -> None:
    reply = await rest.patch(widgets.object_path("one"), {"spec": {"size": 2}}, STRATEGIC_PATCH)
    assert "application/json-patch+json" in reply.assert_error(415, "UnsupportedMediaType")


async def test_unknown_patch_type_is_rejected(rest: RestClient, widgets: Widgets, stored: dict[str, Any]) -> None:
    (await rest.patch(widgets.object_path("one"), {}, "application/json")).assert_error(415, "UnsupportedMediaType")


async def test_strategic_patch_merges_lists_by_key(rest: RestClient, namespace: str) -> None:
    path = f"{NAMESPACES}/{namespace}/services"
    ports = [{"name": "dns", "port": 53, "protocol": "UDP"}, {"name": "web", "port": 80}]
    manifest = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "one"}, "spec": {"ports": ports}}
    (await rest.post(path, manifest)).ok()
    patch = {"spec": {"ports": [{"port": 80, "name": "http"}, {"port": 53, "$patch": "delete"}]}}
    patched = (await rest.patch(f"{path}/one", patch, STRATEGIC_PATCH)).ok()
    assert [(port["name"], port["port"]) for port in patched["spec"]["ports"]] == [("http", 80)]


async def test_strategic_patch_merges_maps(rest: RestClient, namespace: str) -> None:
    path = config_maps(namespace)
    (await rest.post(path, config_map("one", a="1", b="2"))).ok()
    patched = (await rest.patch(f"{path}/one", {"data": {"a": None, "c": "3"}}, STRATEGIC_PATCH)).ok()
    assert patched["data"] == {"b": "2", "c": "3"}


async def test_dry_run_patch_does_not_persist(rest: RestClient, widgets: Widgets, stored: dict[str, Any]) -> None:
    shown = (await rest.patch(widgets.object_path("one"), {"spec": {"size": 6}}, dryRun="All")).ok()
    assert shown["spec"]["size"] == 6
    assert (await rest.get(widgets.object_path("one"))).ok() == stored


async def test_force_is_rejected_for_non_apply_patch(
    rest: RestClient, widgets: Widgets, stored: dict[str, Any]
) -> None:
    message = (await rest.patch(widgets.object_path("one"), {}, force="true")).assert_error(422, "Invalid")
    assert "force: Forbidden: may not be specified for non-apply patch" in message
