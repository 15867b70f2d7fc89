"""Tests for the update verb."""

import asyncio
from typing import Any

import pytest

from tests.dns_api.standalone.rest_client import JSON_PATCH, RestClient
from tests.dns_api.standalone.widget import NAMESPACES, Widgets, config_map, config_maps


@pytest.fixture
async def stored(rest: RestClient, widgets: Widgets) -> dict[str, Any]:
    body: dict[str, Any] = (await rest.post(widgets.path, widgets.make("one"))).ok()
    return body


async def test_update_replaces_spec_and_increments_generation(
    rest: RestClient, widgets: Widgets, stored: dict[str, Any]
) -> None:
    changed = stored | {"spec": {"size": 5, "color": "red"}}
    updated = (await rest.put(widgets.object_path("one"), changed)).ok()
    assert updated["spec"] == {"size": 5, "color": "red"}
    assert updated["metadata"]["generation"] == 2
    assert int(updated["metadata"]["resourceVersion"]) > int(stored["metadata"]["resourceVersion"])
    assert updated["metadata"]["uid"] == stored["metadata"]["uid"]


async def test_no_op_update_keeps_resource_version(rest: RestClient, widgets: Widgets, stored: dict[str, Any]) -> None:
    assert (await rest.put(widgets.object_path("one"), stored)).ok() == stored


async def test_update_distinguishes_zero_from_false(rest: RestClient, namespace: str) -> None:
    """Python considers `0 == False`, so a naive comparison would skip validation."""
    path = config_maps(namespace)
    (await rest.post(path, config_map("one") | {"immutable": False})).ok()
    assert (await rest.patch(f"{path}/one", {"immutable": 0})).code in (400, 422)


async def test_update_conflicts_on_stale_resource_version(
    rest: RestClient, widgets: Widgets, stored: dict[str, Any]
) -> None:
    (await rest.put(widgets.object_path("one"), stored | {"spec": {"size": 2}})).ok()
    reply = await rest.put(widgets.object_path("one"), stored | {"spec": {"size": 3}})
    assert reply.assert_error(409, "Conflict") == (
        f'Operation cannot be fulfilled on widgets.{widgets.group} "one": the object has been modified; '
        "please apply your changes to the latest version and try again"
    )
    assert (await rest.get(widgets.object_path("one"))).ok()["spec"]["size"] == 2


async def test_only_one_concurrent_update_succeeds(rest: RestClient, widgets: Widgets, stored: dict[str, Any]) -> None:
    replies = await asyncio.gather(
        *(rest.put(widgets.object_path("one"), stored | {"spec": {"size": size}}) for size in range(2, 12))
    )
    assert sorted(reply.code for reply in replies) == [200] + [409] * 9


async def test_custom_resource_update_requires_resource_version(
    rest: RestClient, widgets: Widgets, stored: dict[str, Any]
) -> None:
    message = (await rest.put(widgets.object_path("one"), widgets.make("one", size=2))).assert_error(422, "Invalid")
    assert "metadata.resourceVersion: Invalid value: 0: must be specified for an update" in message


async def test_builtin_update_allows_missing_resource_version(rest: RestClient, namespace: str) -> None:
    path = config_maps(namespace)
    (await rest.post(path, config_map("one", a="1"))).ok()
    assert (await rest.put(f"{path}/one", config_map("one", b="2"))).ok()["data"] == {"b": "2"}


async def test_update_fails_for_missing_object(rest: RestClient, widgets: Widgets) -> None:
    reply = await rest.put(widgets.object_path("none"), widgets.make("none", metadata={"resourceVersion": "1"}))
    assert reply.code in (404, 409)


async def test_update_cannot_change_name_or_uid(rest: RestClient, widgets: Widgets, stored: dict[str, Any]) -> None:
    renamed = stored | {"metadata": stored["metadata"] | {"name": "two"}}
    message = (await rest.put(widgets.object_path("one"), renamed)).assert_error(400, "BadRequest")
    assert message == "the name of the object (two) does not match the name on the URL (one)"
    other_uid = stored | {"metadata": stored["metadata"] | {"uid": "11111111-2222-3333-4444-555555555555"}}
    message = (await rest.put(widgets.object_path("one"), other_uid)).assert_error(409, "Conflict")
    assert "Precondition failed: UID in precondition: 11111111-2222-3333-4444-555555555555" in message


async def test_update_preserves_server_managed_metadata(
    rest: RestClient, widgets: Widgets, stored: dict[str, Any]
) -> None:
    bare = widgets.make("one", size=3, metadata={"resourceVersion": stored["metadata"]["resourceVersion"]})
    metadata = (await rest.put(widgets.object_path("one"), bare)).ok()["metadata"]
    for name in ("uid", "creationTimestamp", "namespace"):
        assert metadata[name] == stored["metadata"][name]
    assert metadata["generation"] == 2


async def test_label_change_does_not_increment_generation(
    rest: RestClient, widgets: Widgets, stored: dict[str, Any]
) -> None:
    labelled = stored | {"metadata": stored["metadata"] | {"labels": {"a": "b"}}}
    metadata = (await rest.put(widgets.object_path("one"), labelled)).ok()["metadata"]
    assert metadata["labels"] == {"a": "b"}
    assert metadata["generation"] == 1


async def test_spec_and_status_are_updated_independently(
    rest: RestClient, widgets: Widgets, stored: dict[str, Any]
) -> None:
    both = stored | {"spec": {"size": 9}, "status": {"seen": 1}}
    after_main = (await rest.put(widgets.object_path("one"), both)).ok()
    assert (after_main["spec"]["size"], "status" in after_main) == (9, False)
    both = after_main | {"spec": {"size": 4}, "status": {"seen": 2}}
    both["metadata"] = after_main["metadata"] | {"labels": {"a": "b"}}
    after_status = (await rest.put(widgets.object_path("one", "status"), both)).ok()
    assert (after_status["spec"]["size"], after_status["status"]) == (9, {"seen": 2})
    assert after_status["metadata"]["generation"] == 2
    assert "labels" not in after_status["metadata"]


async def test_status_subresource_supports_get(rest: RestClient, widgets: Widgets, stored: dict[str, Any]) -> None:
    assert (await rest.get(widgets.object_path("one", "status"))).ok() == stored


async def test_update_validates_object(rest: RestClient, widgets: Widgets, stored: dict[str, Any]) -> None:
    message = (await rest.put(widgets.object_path("one"), stored | {"spec": {"size": 0}})).assert_error(422, "Invalid")
    assert "spec.size: Invalid value: 0: spec.size in body should be greater than or equal to 1" in message


async def test_transition_rules_see_the_old_object(rest: RestClient, widgets: Widgets) -> None:
    first = (await rest.post(widgets.path, widgets.make("ice", frozen="a"))).ok()
    changed = first | {"spec": first["spec"] | {"frozen": "b"}}
    message = (await rest.put(widgets.object_path("ice"), changed)).assert_error(422, "Invalid")
    # Kubernetes 1.34 reports the type instead of the value.
    assert 'spec.frozen: Invalid value: "b": frozen is immutable' in message.replace('"string"', '"b"')


async def test_dry_run_update_does_not_persist(rest: RestClient, widgets: Widgets, stored: dict[str, Any]) -> None:
    shown = (await rest.put(widgets.object_path("one"), stored | {"spec": {"size": 7}}, dryRun="All")).ok()
    assert (shown["spec"]["size"], shown["metadata"]["generation"]) == (7, 2)
    assert (await rest.get(widgets.object_path("one"))).ok() == stored


async def test_immutable_config_map_rejects_data_change(rest: RestClient, namespace: str) -> None:
    path = config_maps(namespace)
    (await rest.post(path, config_map("one", a="1") | {"immutable": True})).ok()
    message = (await rest.put(f"{path}/one", config_map("one", a="2") | {"immutable": True})).assert_error(
        422, "Invalid"
    )
    assert "data: Forbidden: field is immutable when `immutable` is set" in message


async def test_secret_string_data_is_merged_into_data(rest: RestClient, namespace: str) -> None:
    path = f"{NAMESPACES}/{namespace}/secrets"
    manifest = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "one"}, "stringData": {"a": "b"}}
    created = (await rest.post(path, manifest)).ok()
    assert (created["data"], created["type"], "stringData" in created) == ({"a": "Yg=="}, "Opaque", False)


async def test_secret_type_is_immutable(rest: RestClient, namespace: str) -> None:
    path = f"{NAMESPACES}/{namespace}/secrets"
    manifest = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "one"}, "type": "example.com/a"}
    created = (await rest.post(path, manifest)).ok()
    message = (await rest.put(f"{path}/one", created | {"type": "example.com/b"})).assert_error(422, "Invalid")
    assert 'type: Invalid value: "example.com/b": field is immutable' in message


async def test_status_subresource_rejects_delete(rest: RestClient, widgets: Widgets, stored: dict[str, Any]) -> None:
    (await rest.delete(widgets.object_path("one", "status"))).assert_error(405, "MethodNotAllowed")
    assert (await rest.get(widgets.object_path("one"))).ok() == stored


async def test_update_requires_name_in_body(rest: RestClient, widgets: Widgets, stored: dict[str, Any]) -> None:
    nameless = {"resourceVersion": stored["metadata"]["resourceVersion"]}
    message = (await rest.put(widgets.object_path("one"), stored | {"metadata": nameless})).assert_error(
        400, "BadRequest"
    )
    assert message == "the name of the object (one based on URL) was undeterminable: name must be provided"
    (await rest.patch(widgets.object_path("one"), {"metadata": None})).assert_error(400, "BadRequest")
    (await rest.patch(widgets.object_path("one"), [{"op": "remove", "path": "/metadata"}], JSON_PATCH)).assert_error(
        400, "BadRequest"
    )
    assert (await rest.get(widgets.object_path("one"))).ok() == stored


async def test_resource_version_zero_is_treated_as_unset(
    rest: RestClient, widgets: Widgets, stored: dict[str, Any]
) -> None:
    created = await rest.post(widgets.path, widgets.make("two", metadata={"resourceVersion": "0"}))
    assert created.code == 201
    zero = stored | {"metadata": stored["metadata"] | {"resourceVersion": "0"}}
    assert "must be specified for an update" in (await rest.put(widgets.object_path("one"), zero)).assert_error(
        422, "Invalid"
    )


async def test_update_cannot_set_deletion_timestamp(rest: RestClient, widgets: Widgets, stored: dict[str, Any]) -> None:
    marked = stored | {"metadata": stored["metadata"] | {"deletionTimestamp": "2020-01-01T00:00:00Z"}}
    message = (await rest.put(widgets.object_path("one"), marked)).assert_error(422, "Invalid")
    assert 'metadata.deletionTimestamp: Invalid value: "2020-01-01T00:00:00Z": field is immutable' in message
