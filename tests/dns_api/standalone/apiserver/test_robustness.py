"""Fuzz tests that check that malformed requests do not cause internal errors or modify stored objects."""

import copy
from typing import Any

import orjson
import pytest
from aiohttp import ClientSession, ServerDisconnectedError
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from dns_api.standalone.apiserver.server import ApiServer
from tests.dns_api.standalone.apiserver.malformed import JUNK, PARAMETERS, iter_paths, with_value
from tests.dns_api.standalone.apiserver.objects import core_event, newer_event
from tests.dns_api.standalone.conftest import REAL_URL
from tests.dns_api.standalone.rest_client import (
    APPLY_PATCH,
    JSON_PATCH,
    MERGE_PATCH,
    STRATEGIC_PATCH,
    Response,
    RestClient,
)
from tests.dns_api.standalone.widget import CRDS, Widgets, config_map, config_maps
from tests.effort import effort

pytestmark = pytest.mark.slow

WIDGETS = Widgets("fuzz.example.com", "default")
SPEC = {"ports": [{"name": "dns", "port": 53, "protocol": "UDP"}], "selector": {"a": "b"}}
MANIFESTS: dict[str, dict[str, Any]] = {
    "/api/v1/namespaces": {"apiVersion": "v1", "kind": "Namespace"},
    "/api/v1/namespaces/default/configmaps": {"apiVersion": "v1", "kind": "ConfigMap", "data": {"a": "b"}},
    "/api/v1/namespaces/default/secrets": {
        "apiVersion": "v1",
        "kind": "Secret",
        "data": {"a": "Yg=="},
        "stringData": {"c": "d"},
        "type": "Opaque",
    },
    "/api/v1/namespaces/default/services": {"apiVersion": "v1", "kind": "Service", "spec": SPEC},
    "/api/v1/namespaces/default/events": core_event("x", "default", "a"),
    "/apis/events.k8s.io/v1/namespaces/default/events": newer_event("x", "default", "a"),
    "/apis/coordination.k8s.io/v1/namespaces/default/leases": {
        "apiVersion": "coordination.k8s.io/v1",
        "kind": "Lease",
        "spec": {"holderIdentity": "me", "leaseDurationSeconds": 5},
    },
    "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices": {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "addressType": "IPv4",
        "endpoints": [{"addresses": ["192.0.2.1"]}],
        "ports": [{"port": 53}],
    },
    "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews": {
        "apiVersion": "authorization.k8s.io/v1",
        "kind": "SelfSubjectAccessReview",
        "spec": {"resourceAttributes": {"verb": "get", "resource": "pods"}},
    },
    CRDS: WIDGETS.crd,
}
METADATA: dict[str, Any] = {
    "labels": {"a": "b"},
    "annotations": {"a": "b"},
    "finalizers": ["example.com/a"],
    "ownerReferences": [{"apiVersion": "v1", "kind": "ConfigMap", "name": "o", "uid": "1", "controller": True}],
}
ARGUMENTS = ("", "0", "1", "-1", "a", "a=b", "a in (b)", "=", ",", "(", "Exact", "NotOlderThan", "true", "é")
FUZZ = settings(
    max_examples=effort(10, full=40),
    deadline=None,
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow],
)


def full_manifest(path: str, name: str) -> dict[str, Any]:
    manifest = copy.deepcopy(MANIFESTS[path])
    manifest["metadata"] = {**copy.deepcopy(METADATA), "name": name} | (manifest.get("metadata") or {})
    return manifest


def is_handled(reply: Response) -> bool:
    """Return whether the response is a success or an expected error.

    kube-apiserver returns 500 for type mismatches in server-side apply and strategic merge patch.
    """
    known = ("failed to ", "list element", "merge key")
    return reply.code in (200, 201, 400, 404, 409, 422) or any(each in str(reply.body) for each in known)


def user_fields(obj: dict[str, Any]) -> dict[str, Any]:
    """Return the object without the fields that a real cluster's controllers may update."""
    labels = {key: obj["metadata"].get(key) for key in ("labels", "annotations", "generation", "deletionTimestamp")}
    return {**{key: value for key, value in obj.items() if key not in ("metadata", "status")}, "metadata": labels}


@pytest.mark.parametrize("path", MANIFESTS)
@FUZZ
@given(data=st.data())
async def test_fuzzed_builtin_manifest_causes_no_internal_error(
    rest: RestClient, path: str, data: st.DataObject
) -> None:
    manifest = full_manifest(path, "one")
    field_path = data.draw(st.sampled_from([*iter_paths(manifest)]))
    reply = await rest.post(path, with_value(manifest, field_path, data.draw(JUNK)), dryRun="All")
    assert is_handled(reply), reply


@pytest.mark.parametrize("path", [path for path in MANIFESTS if "reviews" not in path])
@FUZZ
@given(data=st.data())
async def test_fuzzed_builtin_patch_causes_no_internal_error(rest: RestClient, path: str, data: st.DataObject) -> None:
    manifest = full_manifest(path, "default" if path.endswith("/namespaces") else "one")
    manifest["metadata"].pop("ownerReferences", None)
    target = f"{path}/{manifest['metadata']['name']}"
    if (await rest.get(target)).code == 404:
        (await rest.post(path, manifest)).ok()
    stored = (await rest.get(target)).ok()
    content_type = data.draw(st.sampled_from([MERGE_PATCH, STRATEGIC_PATCH, APPLY_PATCH, JSON_PATCH]))
    field_path = data.draw(st.sampled_from([*iter_paths(manifest)]))
    junk = data.draw(JUNK)
    patch: Any = with_value(manifest, field_path, junk)
    if content_type == JSON_PATCH:
        pointer = "".join(f"/{str(key).replace('~', '~0').replace('/', '~1')}" for key in field_path)
        patch = [{"op": data.draw(st.sampled_from(["add", "replace", "test"])), "path": pointer, "value": junk}]
    force = {"fieldManager": "fuzz", "force": "true"} if content_type == APPLY_PATCH else {}
    try:
        reply = await rest.patch(target, patch, content_type, dryRun="All", **force)
        assert is_handled(reply), reply
    except ServerDisconnectedError:
        # kube-apiserver panics if a strategic merge key is a list or map.
        if not (REAL_URL and content_type == STRATEGIC_PATCH and isinstance(junk, list | dict)):
            raise
    assert user_fields((await rest.get(target)).ok()) == user_fields(stored)


@FUZZ
@given(data=st.data())
async def test_fuzzed_custom_resource_causes_no_internal_error(
    rest: RestClient, widgets: Widgets, data: st.DataObject
) -> None:
    manifest = widgets.make("one", color="red", tags=["a"], parts=[{"name": "a", "weight": 1}], frozen="x")
    manifest["metadata"] |= METADATA
    field_path = data.draw(st.sampled_from([*iter_paths(manifest)]))
    sent = with_value(manifest, field_path, data.draw(JUNK))
    for reply in (
        await rest.post(widgets.path, sent, dryRun="All"),
        await rest.post(widgets.path, sent, dryRun="All", fieldValidation="Strict"),
        await rest.apply(widgets.object_path("one"), sent, "me", dryRun="All"),
    ):
        assert is_handled(reply), reply


@FUZZ
@given(query=st.dictionaries(st.sampled_from(PARAMETERS), st.sampled_from(ARGUMENTS)))
async def test_fuzzed_query_causes_no_internal_error(rest: RestClient, query: dict[str, str]) -> None:
    if query.get("watch"):
        query["timeoutSeconds"] = "x"
    reply = await rest.get("/api/v1/namespaces/default/configmaps", **query)
    assert reply.code in (200, 400, 410, 422, 504), reply


@pytest.mark.parametrize(
    "path",
    [
        "//",
        "/api//v1",
        "/api/v1/namespaces//configmaps",
        "/apis/%2e%2e/v1/x",
        "/api/v1/namespaces/a%2Fb",
        "/api/v1/%ff",
    ],
)
async def test_malformed_path_causes_no_internal_error(rest: RestClient, path: str) -> None:
    assert (await rest.get(path)).code in (200, 404)


@pytest.mark.timeout(90)
async def test_deeply_nested_body_is_rejected(rest: RestClient, server: ApiServer, widgets: Widgets) -> None:
    del server  # Embedded server only: kube-apiserver allows deeper nesting.
    definition = (await rest.get(widgets.crd_path)).ok()
    schema = definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
    schema["properties"]["spec"]["properties"]["any"] = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    (await rest.put(widgets.crd_path, definition)).ok()
    head = orjson.dumps(widgets.make("one", any=0))
    for depth in (320, 400, 900):
        body = head.replace(b'"any":0', b'"any":' + b'{"a":' * depth + b"1" + b"}" * depth)
        for options in ({}, {"fieldValidation": "Strict", "dryRun": "All"}):
            reply = await rest.post(widgets.path, body, **options)
            assert "nested too deeply" in reply.assert_error(400, "BadRequest")
    shallow = head.replace(b'"any":0', b'"any":' + b'{"a":' * 200 + b"1" + b"}" * 200)
    (await rest.post(widgets.path, shallow)).ok()
    stored = (await rest.get(widgets.object_path("one"))).ok()
    (await rest.put(widgets.object_path("one"), stored)).ok()


@pytest.mark.timeout(90)
async def test_expect_100_continue_is_supported(rest: RestClient, server: ApiServer) -> None:
    body = orjson.dumps(config_map("one", text="x" * 100_000))
    async with ClientSession() as session:
        for code in (201, 409):
            path = f"{server.url}{config_maps('default')}"
            headers = {"Content-Type": "application/json"}
            async with session.post(path, data=body, headers=headers, expect100=True) as response:
                assert response.status == code
    (await rest.get(f"{config_maps('default')}/one")).ok()


async def test_internal_type_error_returns_500(
    rest: RestClient, server: ApiServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(*_: object) -> None:
        raise TypeError("found None")

    monkeypatch.setattr("dns_api.standalone.apiserver.write.prepare_create", fail)
    reply = await rest.post(config_maps("default"), config_map("one"))
    assert "TypeError: found None" in reply.assert_error(500, "InternalError")
    del server
