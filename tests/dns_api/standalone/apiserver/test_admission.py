"""Tests for in-process admission webhooks."""

import asyncio
from typing import Any

import pytest

from dns_api.standalone.apiserver.server import ApiServer
from tests.dns_api.standalone.rest_client import JSON_PATCH, RestClient
from tests.dns_api.standalone.widget import NAMESPACES, Widgets

type Review = dict[str, Any]
NAME = "widgets.example.com"


class Recorder:
    """A webhook that records requests and returns a configurable response."""

    def __init__(self) -> None:
        self.requests: list[dict[str, Any]] = []
        self.response: dict[str, Any] = {"allowed": True}

    async def __call__(self, review: Review) -> Review:
        assert (review["kind"], review["apiVersion"]) == ("AdmissionReview", "admission.k8s.io/v1")
        self.requests.append(review["request"])
        return {**review, "response": {"uid": review["request"]["uid"], **self.response}}


@pytest.fixture
def recorder(server: ApiServer, widgets: Widgets) -> Recorder:
    """Register a Recorder for all writes to widgets and their status."""
    handler = Recorder()
    for subresource in (None, "status"):
        server.register_admission(widgets.group, "v1", "widgets", subresource, ["*"], handler, name=NAME)
    return handler


async def test_webhook_receives_defaulted_and_pruned_object(
    rest: RestClient, widgets: Widgets, recorder: Recorder
) -> None:
    (await rest.post(widgets.path, widgets.make("one", wight=1))).ok()
    (request,) = recorder.requests
    assert request["operation"] == "CREATE"
    assert request["object"]["spec"] == {"size": 1, "color": "grey"}
    assert request["object"]["metadata"]["uid"]
    assert request["oldObject"] is None
    assert (request["name"], request["namespace"], request["dryRun"]) == ("one", widgets.namespace, False)
    assert request["kind"] == {"group": widgets.group, "version": "v1", "kind": "Widget"}
    assert request["resource"] == {"group": widgets.group, "version": "v1", "resource": "widgets"}
    assert request["userInfo"]["username"] == "system:admin"
    assert request["options"]["kind"] == "CreateOptions"


async def test_webhook_receives_old_and_new_object_for_each_operation(
    rest: RestClient, widgets: Widgets, recorder: Recorder
) -> None:
    (await rest.post(widgets.path, widgets.make("one"))).ok()
    (await rest.patch(widgets.object_path("one"), {"spec": {"size": 2}})).ok()
    (
        await rest.patch(widgets.object_path("one"), [{"op": "replace", "path": "/spec/size", "value": 3}], JSON_PATCH)
    ).ok()
    (await rest.apply(widgets.object_path("one"), widgets.make("one", size=4), "me", force="true")).ok()
    (await rest.patch(widgets.object_path("one", "status"), {"status": {"seen": 1}})).ok()
    (await rest.delete(widgets.object_path("one"))).ok()
    seen = [
        (
            request["operation"],
            request.get("subResource", ""),
            (request["oldObject"] or {}).get("spec", {}).get("size"),
            (request["object"] or {}).get("spec", {}).get("size"),
        )
        for request in recorder.requests
    ]
    assert seen == [
        ("CREATE", "", None, 1),
        ("UPDATE", "", 1, 2),
        ("UPDATE", "", 2, 3),
        ("UPDATE", "", 3, 4),
        ("UPDATE", "status", 4, 4),
        ("DELETE", "", 4, None),
    ]
    assert recorder.requests[4]["object"]["status"] == {"seen": 1}


async def test_webhook_denial_status_is_returned_to_client(
    rest: RestClient, widgets: Widgets, recorder: Recorder
) -> None:
    causes = [{"reason": "FieldValueInvalid", "message": "too red", "field": "spec.color"}]
    status = {"code": 422, "reason": "Invalid", "message": "no red today", "details": {"causes": causes}}
    recorder.response = {"allowed": False, "status": status}
    reply = await rest.post(widgets.path, widgets.make("one", color="red"))
    message = reply.assert_error(422, "Invalid")
    assert message == f'admission webhook "{NAME}" denied the request: no red today'
    assert reply.body["details"]["causes"] == causes
    assert (await rest.get(widgets.object_path("one"))).code == 404


async def test_webhook_denial_without_status_uses_default_message(
    rest: RestClient, widgets: Widgets, recorder: Recorder
) -> None:
    recorder.response = {"allowed": False}
    reply = await rest.post(widgets.path, widgets.make("one"))
    assert reply.code == 400
    assert reply.body["message"] == f'admission webhook "{NAME}" denied the request without explanation'


@pytest.mark.parametrize("subresource", ["", "status"])
async def test_denied_update_leaves_object_unchanged(
    rest: RestClient, widgets: Widgets, recorder: Recorder, subresource: str
) -> None:
    stored = (await rest.post(widgets.path, widgets.make("one"))).ok()
    recorder.response = {"allowed": False, "status": {"code": 403, "reason": "Forbidden", "message": "no"}}
    patch = {"spec": {"size": 2}, "status": {"seen": 1}}
    (await rest.patch(widgets.object_path("one", subresource), patch)).assert_error(403, "Forbidden")
    assert (await rest.get(widgets.object_path("one"))).ok() == stored


async def test_denied_delete_leaves_object_unchanged(rest: RestClient, widgets: Widgets, recorder: Recorder) -> None:
    stored = (await rest.post(widgets.path, widgets.make("one"))).ok()
    recorder.response = {"allowed": False, "status": {"code": 403, "message": "no", "reason": "Forbidden"}}
    (await rest.delete(widgets.object_path("one"))).assert_error(403, "Forbidden")
    (await rest.delete(widgets.path)).assert_error(403, "Forbidden")
    assert (await rest.get(widgets.object_path("one"))).ok() == stored


async def test_schema_validation_runs_before_webhooks(rest: RestClient, widgets: Widgets, recorder: Recorder) -> None:
    (await rest.post(widgets.path, widgets.make("one", size=0))).assert_error(422, "Invalid")
    assert recorder.requests == []


async def test_webhook_is_called_for_dry_run(rest: RestClient, widgets: Widgets, recorder: Recorder) -> None:
    (await rest.post(widgets.path, widgets.make("one"), dryRun="All")).ok()
    assert [request["dryRun"] for request in recorder.requests] == [True]


async def test_webhook_warnings_are_returned_to_client(rest: RestClient, widgets: Widgets, recorder: Recorder) -> None:
    recorder.response = {"allowed": True, "warnings": ['say "no" to grey']}
    reply = await rest.post(widgets.path, widgets.make("one"))
    assert reply.warnings == ('299 - "say \\"no\\" to grey"',)


async def test_write_fails_when_webhook_raises(rest: RestClient, server: ApiServer, widgets: Widgets) -> None:
    async def broken(review: Review) -> Review:
        raise RuntimeError("out of order")

    server.register_admission(widgets.group, "v1", "widgets", None, ["CREATE"], broken, name=NAME)
    message = (await rest.post(widgets.path, widgets.make("one"))).assert_error(500, "InternalError")
    assert f'failed calling webhook "{NAME}": out of order' in message
    assert (await rest.get(widgets.object_path("one"))).code == 404


async def test_webhook_receives_only_registered_operations(
    rest: RestClient, server: ApiServer, widgets: Widgets
) -> None:
    handler = Recorder()
    server.register_admission(widgets.group, "v1", "widgets", None, ["DELETE"], handler, name=NAME)
    (await rest.post(widgets.path, widgets.make("one"))).ok()
    (await rest.delete(widgets.object_path("one"))).ok()
    assert [request["operation"] for request in handler.requests] == ["DELETE"]


async def test_create_fails_when_namespace_is_deleted_during_admission(
    rest: RestClient, server: ApiServer, widgets: Widgets
) -> None:
    reached, resume = asyncio.Event(), asyncio.Event()

    async def slow(review: Review) -> Review:
        reached.set()
        await resume.wait()
        return {"response": {"uid": review["request"]["uid"], "allowed": True}}

    server.register_admission(widgets.group, "v1", "widgets", None, ["CREATE"], slow, name=NAME)
    write = asyncio.create_task(rest.post(widgets.path, widgets.make("late")))
    await reached.wait()
    (await rest.delete(f"{NAMESPACES}/{widgets.namespace}")).ok()
    await rest.wait_deleted(f"{NAMESPACES}/{widgets.namespace}")
    resume.set()
    (await write).assert_error(404, "NotFound")
    assert (await rest.get(widgets.all_namespaces_path)).ok()["items"] == []


async def test_terminating_namespace_reports_denied_delete_in_conditions(
    rest: RestClient, widgets: Widgets, recorder: Recorder
) -> None:
    (await rest.post(widgets.path, widgets.make("one"))).ok()
    recorder.response = {"allowed": False, "status": {"code": 403, "message": "not yet", "reason": "Forbidden"}}
    path = f"{NAMESPACES}/{widgets.namespace}"
    (await rest.delete(path)).ok()
    body = await rest.wait_until(path, lambda reply: reply.body["status"].get("conditions"))
    (failure,) = (each for each in body["status"]["conditions"] if each["type"] == "NamespaceDeletionContentFailure")
    assert failure["status"] == "True"
    assert "not yet" in failure["message"]
    recorder.response = {"allowed": True}
    await rest.wait_deleted(path)


async def test_response_for_another_request_or_with_a_patch_admits_nothing(
    rest: RestClient, widgets: Widgets, recorder: Recorder
) -> None:
    for field in ("uid", "patch"):
        recorder.response = {"allowed": True, field: "other"}
        reply = await rest.post(widgets.path, widgets.make("one"))
        assert f"response.{field}" in reply.assert_error(500, "InternalError")
