"""Tests for Namespace validation and deletion."""

from typing import Any

import pytest

from dns_api.standalone.apiserver.context import WriteResult
from dns_api.standalone.apiserver.delete import delete
from dns_api.standalone.apiserver.server import ApiServer
from dns_api.standalone.store.errors import CommitError
from tests.dns_api.standalone.rest_client import RestClient
from tests.dns_api.standalone.widget import NAMESPACES, Widgets, config_map, config_maps


def _namespace(name: str) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}


async def test_new_namespace_is_active(rest: RestClient, namespace: str) -> None:
    body = (await rest.get(f"{NAMESPACES}/{namespace}")).ok()
    assert body["status"] == {"phase": "Active"}
    assert body["spec"] == {"finalizers": ["kubernetes"]}
    assert body["metadata"]["labels"] == {"kubernetes.io/metadata.name": namespace}


async def test_default_namespaces_exist(rest: RestClient) -> None:
    for name in ("default", "kube-system", "kube-public"):
        (await rest.get(f"{NAMESPACES}/{name}")).ok()


async def test_namespace_name_must_be_dns_label(rest: RestClient) -> None:
    message = (await rest.post(NAMESPACES, _namespace("a.b"))).assert_error(422, "Invalid")
    assert 'metadata.name: Invalid value: "a.b": must not contain dots' in message


async def test_create_fails_when_namespace_is_missing(rest: RestClient) -> None:
    reply = await rest.post(config_maps("nowhere"), config_map("one"))
    assert reply.assert_error(404, "NotFound") == 'namespaces "nowhere" not found'


async def test_empty_namespace_is_deleted(rest: RestClient, namespace: str) -> None:
    marked = (await rest.delete(f"{NAMESPACES}/{namespace}")).ok()
    assert marked["status"]["phase"] == "Terminating"
    await rest.wait_deleted(f"{NAMESPACES}/{namespace}")


async def test_deleting_namespace_deletes_its_objects(rest: RestClient, widgets: Widgets) -> None:
    (await rest.post(widgets.path, widgets.make("one"))).ok()
    (await rest.post(config_maps(widgets.namespace), config_map("two"))).ok()
    (await rest.delete(f"{NAMESPACES}/{widgets.namespace}")).ok()
    await rest.wait_deleted(f"{NAMESPACES}/{widgets.namespace}")
    assert (await rest.get(widgets.object_path("one"))).code == 404
    assert (await rest.get(f"{config_maps(widgets.namespace)}/two")).code == 404


async def test_terminating_namespace_reports_remaining_finalizers(rest: RestClient, widgets: Widgets) -> None:
    path = f"{NAMESPACES}/{widgets.namespace}"
    (await rest.post(widgets.path, widgets.make("held", metadata={"finalizers": ["example.com/hold"]}))).ok()
    (await rest.delete(path)).ok()

    def reports_finalizers(reply: Any) -> bool:
        return "NamespaceFinalizersRemaining" in {each["type"] for each in reply.body["status"].get("conditions", ())}

    body = await rest.wait_until(path, reports_finalizers)
    conditions = {each["type"]: each for each in body["status"]["conditions"]}
    remaining = conditions["NamespaceContentRemaining"]
    assert (remaining["status"], remaining["reason"]) == ("True", "SomeResourcesRemain")
    expected = f"Some resources are remaining: widgets.{widgets.group} has 1 resource instances"
    assert remaining["message"] == expected
    finalizers = conditions["NamespaceFinalizersRemaining"]
    assert finalizers["message"] == (
        "Some content in the namespace has finalizers remaining: example.com/hold in 1 resource instances"
    )
    assert conditions["NamespaceDeletionContentFailure"]["status"] == "False"
    assert "deletionTimestamp" in (await rest.get(widgets.object_path("held"))).ok()["metadata"]
    (await rest.patch(widgets.object_path("held"), {"metadata": {"finalizers": None}})).ok()
    await rest.wait_deleted(path)


async def test_terminating_namespace_rejects_creates(rest: RestClient, widgets: Widgets) -> None:
    (await rest.post(widgets.path, widgets.make("held", metadata={"finalizers": ["example.com/hold"]}))).ok()
    (await rest.delete(f"{NAMESPACES}/{widgets.namespace}")).ok()
    reply = await rest.post(widgets.path, widgets.make("late"))
    message = reply.assert_error(403, "Forbidden")
    assert message == (
        f'widgets.{widgets.group} "late" is forbidden: unable to create new content in namespace '
        f"{widgets.namespace} because it is being terminated"
    )
    cause = {
        "reason": "NamespaceTerminating",
        "message": f"namespace {widgets.namespace} is being terminated",
        "field": "metadata.namespace",
    }
    assert cause in reply.body["details"]["causes"]
    (await rest.patch(widgets.object_path("held"), {"metadata": {"finalizers": None}})).ok()
    await rest.wait_deleted(f"{NAMESPACES}/{widgets.namespace}")


async def test_metadata_finalizer_blocks_namespace_deletion(rest: RestClient, namespace: str) -> None:
    path = f"{NAMESPACES}/{namespace}"
    (await rest.patch(path, {"metadata": {"finalizers": ["example.com/hold"]}})).ok()
    (await rest.delete(path)).ok()
    await rest.wait_until(path, lambda reply: "finalizers" not in reply.body["spec"])
    (await rest.patch(path, {"metadata": {"finalizers": None}})).ok()
    await rest.wait_deleted(path)


async def test_namespace_patch_ignores_spec_finalizers_and_status(rest: RestClient, namespace: str) -> None:
    path = f"{NAMESPACES}/{namespace}"
    patched = (await rest.patch(path, {"spec": {"finalizers": []}, "status": {"phase": "Odd"}})).ok()
    assert (patched["spec"], patched["status"]) == ({"finalizers": ["kubernetes"]}, {"phase": "Active"})


async def test_finalize_subresource_updates_spec_finalizers(rest: RestClient, namespace: str) -> None:
    path = f"{NAMESPACES}/{namespace}"
    body = _namespace(namespace) | {"spec": {"finalizers": ["kubernetes", "example.com/mine"]}}
    held = (await rest.put(f"{path}/finalize", body)).ok()
    assert held["spec"] == {"finalizers": ["kubernetes", "example.com/mine"]}
    (await rest.delete(path)).ok()
    await rest.wait_until(path, lambda reply: reply.body["spec"] == {"finalizers": ["example.com/mine"]})
    (await rest.put(f"{path}/finalize", _namespace(namespace))).ok()
    await rest.wait_deleted(path)
    (await rest.patch(f"{NAMESPACES}/default/finalize", {})).assert_error(405, "MethodNotAllowed")


async def test_deleted_namespace_can_be_recreated(rest: RestClient, namespace: str) -> None:
    (await rest.delete(f"{NAMESPACES}/{namespace}")).ok()
    await rest.wait_deleted(f"{NAMESPACES}/{namespace}")
    (await rest.post(NAMESPACES, _namespace(namespace))).ok()


async def test_namespaces_do_not_support_delete_collection(rest: RestClient) -> None:
    (await rest.delete(NAMESPACES)).assert_error(405, "MethodNotAllowed")


@pytest.mark.parametrize("cleaner", ["namespace", "crd"])
async def test_cleanup_retries_after_commit_failure(
    rest: RestClient, server: ApiServer, widgets: Widgets, monkeypatch: pytest.MonkeyPatch, cleaner: str
) -> None:
    del server
    tries = 0

    async def flaky_delete(*arguments: Any) -> WriteResult:
        nonlocal tries
        tries += 1
        if tries < 3:
            raise CommitError("the disk is full")
        return await delete(*arguments)

    monkeypatch.setattr("dns_api.standalone.apiserver.cleanup.namespace.RETRY_DELAY_S", 0.01)
    monkeypatch.setattr("dns_api.standalone.apiserver.cleanup.workers.delete", flaky_delete)
    for name in ("one", "two"):
        (await rest.post(widgets.path, widgets.make(name))).ok()
    path = f"{NAMESPACES}/{widgets.namespace}" if cleaner == "namespace" else widgets.crd_path
    (await rest.delete(path)).ok()
    await rest.wait_deleted(path)
