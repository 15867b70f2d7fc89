"""Tests for the delete and deletecollection verbs."""

from typing import Any

import pytest

from tests.dns_api.standalone.rest_client import RestClient
from tests.dns_api.standalone.widget import Widgets, config_map, config_maps

WITH_FINALIZER: dict[str, Any] = {"finalizers": ["example.com/hold"]}


async def test_delete_returns_success_status(rest: RestClient, widgets: Widgets) -> None:
    stored = (await rest.post(widgets.path, widgets.make("one"))).ok()
    body = (await rest.delete(widgets.object_path("one"))).ok()
    assert (body["kind"], body["status"]) == ("Status", "Success")
    uid = stored["metadata"]["uid"]
    assert body["details"] == {"name": "one", "group": widgets.group, "kind": "widgets", "uid": uid}
    (await rest.get(widgets.object_path("one"))).assert_error(404, "NotFound")
    (await rest.delete(widgets.object_path("one"))).assert_error(404, "NotFound")


async def test_finalizer_blocks_deletion(rest: RestClient, widgets: Widgets) -> None:
    (await rest.post(widgets.path, widgets.make("one", metadata=WITH_FINALIZER))).ok()
    marked = (await rest.delete(widgets.object_path("one"))).ok()
    assert marked["kind"] == "Widget"
    assert marked["metadata"]["deletionTimestamp"]
    assert marked["metadata"]["deletionGracePeriodSeconds"] == 0
    assert marked["metadata"]["generation"] == 2
    assert (await rest.get(widgets.object_path("one"))).ok() == marked
    assert (await rest.delete(widgets.object_path("one"))).ok() == marked
    again = await rest.post(widgets.path, widgets.make("one"))
    assert again.assert_error(409, "AlreadyExists").startswith("object is being deleted: ")


async def test_removing_last_finalizer_deletes_object(rest: RestClient, widgets: Widgets) -> None:
    two = {"finalizers": ["example.com/a", "example.com/b"]}
    (await rest.post(widgets.path, widgets.make("one", metadata=two))).ok()
    (await rest.delete(widgets.object_path("one"))).ok()
    (await rest.patch(widgets.object_path("one"), {"metadata": {"finalizers": ["example.com/b"]}})).ok()
    (await rest.get(widgets.object_path("one"))).ok()
    last = (await rest.patch(widgets.object_path("one"), {"metadata": {"finalizers": []}})).ok()
    assert last["metadata"]["name"] == "one"
    assert (await rest.get(widgets.object_path("one"))).code == 404


async def test_terminating_object_rejects_new_finalizers(rest: RestClient, widgets: Widgets) -> None:
    (await rest.post(widgets.path, widgets.make("one", metadata=WITH_FINALIZER))).ok()
    (await rest.delete(widgets.object_path("one"))).ok()
    patch = {"metadata": {"finalizers": ["example.com/hold", "example.com/more"]}}
    message = (await rest.patch(widgets.object_path("one"), patch)).assert_error(422, "Invalid")
    assert (
        "metadata.finalizers: Forbidden: no new finalizers can be added if the object is being deleted, "
        'found new finalizers []string{"example.com/more"}'
    ) in message


@pytest.mark.parametrize("zone", ["+00:00", ".000Z", ".000000+00:00"])
async def test_finalizer_removal_accepts_reformatted_timestamps(rest: RestClient, namespace: str, zone: str) -> None:
    path = config_maps(namespace)
    manifest = config_map("one")
    manifest["metadata"]["finalizers"] = ["example.com/hold"]
    (await rest.post(path, manifest)).ok()
    marked = (await rest.delete(f"{path}/one")).ok()
    metadata = marked["metadata"]
    for name in ("creationTimestamp", "deletionTimestamp"):
        metadata[name] = metadata[name].replace("Z", zone)
    del metadata["finalizers"]
    (await rest.put(f"{path}/one", marked)).ok()
    assert (await rest.get(f"{path}/one")).code == 404


async def test_terminating_object_can_be_updated(rest: RestClient, widgets: Widgets) -> None:
    (await rest.post(widgets.path, widgets.make("one", metadata=WITH_FINALIZER))).ok()
    marked = (await rest.delete(widgets.object_path("one"))).ok()
    patch = {"metadata": {"deletionTimestamp": None}, "spec": {"size": 4}, "status": {"seen": 1}}
    patched = (await rest.patch(widgets.object_path("one"), patch)).ok()
    assert patched["spec"]["size"] == 4
    assert patched["metadata"]["deletionTimestamp"] == marked["metadata"]["deletionTimestamp"]


async def test_recreated_object_gets_new_uid(rest: RestClient, widgets: Widgets) -> None:
    first = (await rest.post(widgets.path, widgets.make("one"))).ok()
    (await rest.delete(widgets.object_path("one"))).ok()
    second = (await rest.post(widgets.path, widgets.make("one"))).ok()
    assert second["metadata"]["uid"] != first["metadata"]["uid"]


@pytest.mark.parametrize("field", ["uid", "resourceVersion"])
async def test_delete_enforces_preconditions(rest: RestClient, widgets: Widgets, field: str) -> None:
    stored = (await rest.post(widgets.path, widgets.make("one"))).ok()
    wrong = {"kind": "DeleteOptions", "apiVersion": "v1", "preconditions": {field: "1"}}
    message = (await rest.delete(widgets.object_path("one"), wrong)).assert_error(409, "Conflict")
    assert f'Operation cannot be fulfilled on Widget.{widgets.group} "one": the ' in message
    assert "in the precondition (1) does not match" in message
    right = wrong | {"preconditions": {field: stored["metadata"][field]}}
    (await rest.delete(widgets.object_path("one"), right)).ok()


async def test_dry_run_delete_keeps_object(rest: RestClient, widgets: Widgets) -> None:
    (await rest.post(widgets.path, widgets.make("one"))).ok()
    (await rest.delete(widgets.object_path("one"), dryRun="All")).ok()
    options = {"kind": "DeleteOptions", "apiVersion": "v1", "dryRun": ["All"]}
    (await rest.delete(widgets.object_path("one"), options)).ok()
    (await rest.get(widgets.object_path("one"))).ok()


async def test_delete_rejects_unknown_propagation_policy(rest: RestClient, widgets: Widgets) -> None:
    (await rest.post(widgets.path, widgets.make("one"))).ok()
    (await rest.delete(widgets.object_path("one"), propagationPolicy="Sideways")).assert_error(422, "Invalid")


async def test_delete_collection_honors_label_selector(rest: RestClient, widgets: Widgets) -> None:
    for name, color in (("a", "red"), ("b", "blue"), ("c", "red")):
        (await rest.post(widgets.path, widgets.make(name, metadata={"labels": {"color": color}}))).ok()
    body = (await rest.delete(widgets.path, labelSelector="color=red")).ok()
    assert [item["metadata"]["name"] for item in body["items"]] == ["a", "c"]
    assert [item["metadata"]["name"] for item in (await rest.get(widgets.path)).ok()["items"]] == ["b"]


async def test_delete_collection_honors_finalizers(rest: RestClient, widgets: Widgets) -> None:
    (await rest.post(widgets.path, widgets.make("held", metadata=WITH_FINALIZER))).ok()
    (await rest.post(widgets.path, widgets.make("free"))).ok()
    (await rest.delete(widgets.path)).ok()
    (left,) = (await rest.get(widgets.path)).ok()["items"]
    assert left["metadata"]["name"] == "held"
    assert "deletionTimestamp" in left["metadata"]


@pytest.mark.parametrize(
    ("options", "code"),
    [
        ({"kind": "ConfigMap", "apiVersion": "v1"}, 400),
        ({"gracePeriodSeconds": "soon"}, 400),
        ({"preconditions": "none"}, 400),
        ({"dryRun": "All"}, 400),
        ({"dryRun": ["Some"]}, 422),
        ({"propagationPolicy": "Sideways"}, 422),
        ({"propagationPolicy": "Orphan", "orphanDependents": True}, 422),
    ],
)
async def test_delete_keeps_object_when_options_are_invalid(
    rest: RestClient, namespace: str, options: dict[str, Any], code: int
) -> None:
    """Malformed options may have been intended as a dry run."""
    path = config_maps(namespace)
    (await rest.post(path, config_map("one"))).ok()
    response = await rest.delete(f"{path}/one", options)
    if (code, response.code) == (400, 500) and int((await rest.get("/version")).ok()["minor"]) < 37:
        code = 500  # Older releases report undecodable options as an internal error.
    assert response.code == code, response.body
    assert (await rest.get(f"{path}/one")).code == 200
