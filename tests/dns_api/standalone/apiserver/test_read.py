"""Tests for the get and list verbs."""

from typing import Any

import pytest

from tests.dns_api.standalone.rest_client import RestClient
from tests.dns_api.standalone.widget import NAMESPACES, Widgets, config_map, config_maps

TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io"
METADATA = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"


@pytest.fixture
async def five_widgets(rest: RestClient, widgets: Widgets) -> list[dict[str, Any]]:
    """Create widgets a to e, with the label `even=true` on b and d."""
    return [
        (
            await rest.post(
                widgets.path, widgets.make(name, size=size, metadata={"labels": {"even": str(size % 2 == 0).lower()}})
            )
        ).ok()
        for size, name in enumerate("abcde", start=1)
    ]


def names(body: dict[str, Any]) -> list[str]:
    return [item["metadata"]["name"] for item in body["items"]]


async def test_get_returns_404_for_missing_object(rest: RestClient, widgets: Widgets) -> None:
    reply = await rest.get(widgets.object_path("none"))
    assert reply.assert_error(404, "NotFound") == f'widgets.{widgets.group} "none" not found'
    assert reply.body["details"] == {"name": "none", "group": widgets.group, "kind": "widgets"}


async def test_list_returns_sorted_items_and_list_metadata(
    rest: RestClient, widgets: Widgets, five_widgets: list[dict[str, Any]]
) -> None:
    body = (await rest.get(widgets.path)).ok()
    assert (body["kind"], body["apiVersion"]) == ("WidgetList", widgets.api_version)
    assert body["items"] == five_widgets
    assert int(body["metadata"]["resourceVersion"]) >= int(five_widgets[-1]["metadata"]["resourceVersion"])


async def test_empty_list_has_resource_version(rest: RestClient, widgets: Widgets) -> None:
    body = (await rest.get(widgets.path)).ok()
    assert body["items"] == []
    assert int(body["metadata"]["resourceVersion"]) > 0


async def test_list_across_all_namespaces(
    rest: RestClient, widgets: Widgets, five_widgets: list[dict[str, Any]]
) -> None:
    assert names((await rest.get(widgets.all_namespaces_path)).ok()) == ["a", "b", "c", "d", "e"]


async def test_list_is_empty_for_missing_namespace(rest: RestClient) -> None:
    assert (await rest.get(config_maps("nowhere"))).ok()["items"] == []


@pytest.mark.parametrize(
    ("selector", "expected"),
    [
        ("even=true", "bd"),
        ("even==true", "bd"),
        ("even!=true", "ace"),
        ("even in (true, false)", "abcde"),
        ("even notin (true)", "ace"),
        ("even", "abcde"),
        ("!even", ""),
        ("odd!=x", "abcde"),
        ("even=true,even!=true", ""),
    ],
)
async def test_list_filters_by_label_selector(
    rest: RestClient, widgets: Widgets, five_widgets: list[dict[str, Any]], selector: str, expected: str
) -> None:
    assert names((await rest.get(widgets.path, labelSelector=selector)).ok()) == list(expected)


@pytest.mark.parametrize("selector", ["a=b=c", "in (x)", "a in x", "-x=1", "a=b c"])
async def test_invalid_label_selector_is_rejected(rest: RestClient, widgets: Widgets, selector: str) -> None:
    (await rest.get(widgets.path, labelSelector=selector)).assert_error(400, "BadRequest")


async def test_field_selectors_on_name_and_namespace(
    rest: RestClient, widgets: Widgets, five_widgets: list[dict[str, Any]]
) -> None:
    assert names((await rest.get(widgets.path, fieldSelector="metadata.name=c")).ok()) == ["c"]
    assert names((await rest.get(widgets.path, fieldSelector="metadata.name!=c")).ok()) == ["a", "b", "d", "e"]
    by_namespace = f"metadata.namespace={widgets.namespace},metadata.name=a"
    assert names((await rest.get(widgets.all_namespaces_path, fieldSelector=by_namespace)).ok()) == ["a"]
    assert names((await rest.get(widgets.path, fieldSelector="metadata.name=zz")).ok()) == []


async def test_unsupported_field_selector_is_rejected(rest: RestClient, widgets: Widgets) -> None:
    message = (await rest.get(widgets.path, fieldSelector="spec.size=1")).assert_error(400, "BadRequest")
    assert "field label not supported: spec.size" in message


async def test_secrets_are_selected_by_type(rest: RestClient, namespace: str) -> None:
    path = f"{NAMESPACES}/{namespace}/secrets"
    for name, secret_type in (("a", "example.com/x"), ("b", "Opaque")):
        manifest = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "type": secret_type}
        (await rest.post(path, manifest)).ok()
    assert names((await rest.get(path, fieldSelector="type=example.com/x")).ok()) == ["a"]


async def test_list_paginates_with_continue_token(
    rest: RestClient, widgets: Widgets, five_widgets: list[dict[str, Any]]
) -> None:
    first = (await rest.get(widgets.path, limit="2")).ok()
    assert names(first) == ["a", "b"]
    assert first["metadata"]["remainingItemCount"] == 3
    second = (await rest.get(widgets.path, limit="2", **{"continue": first["metadata"]["continue"]})).ok()
    assert names(second) == ["c", "d"]
    last = (await rest.get(widgets.path, limit="2", **{"continue": second["metadata"]["continue"]})).ok()
    assert names(last) == ["e"]
    assert not last["metadata"].get("continue")
    assert last["metadata"]["resourceVersion"] == first["metadata"]["resourceVersion"]


async def test_pagination_uses_consistent_snapshot(
    rest: RestClient, widgets: Widgets, five_widgets: list[dict[str, Any]]
) -> None:
    first = (await rest.get(widgets.path, limit="2")).ok()
    (await rest.delete(widgets.object_path("d"))).ok()
    (await rest.patch(widgets.object_path("e"), {"spec": {"size": 50}})).ok()
    (await rest.post(widgets.path, widgets.make("cc"))).ok()
    rest_of_it = (await rest.get(widgets.path, **{"continue": first["metadata"]["continue"]})).ok()
    assert rest_of_it["items"] == five_widgets[2:]


async def test_invalid_continue_token_is_rejected(rest: RestClient, widgets: Widgets) -> None:
    (await rest.get(widgets.path, limit="2", **{"continue": "nonsense"})).assert_error(400, "BadRequest")


async def test_list_honors_resource_version_match(
    rest: RestClient, widgets: Widgets, five_widgets: list[dict[str, Any]]
) -> None:
    then = (await rest.get(widgets.path)).ok()["metadata"]["resourceVersion"]
    (await rest.delete(widgets.object_path("a"))).ok()
    exact = (await rest.get(widgets.path, resourceVersion=then, resourceVersionMatch="Exact", limit="500")).ok()
    assert exact["items"] == five_widgets
    newer = (await rest.get(widgets.path, resourceVersion=then, resourceVersionMatch="NotOlderThan")).ok()
    assert names(newer) == ["b", "c", "d", "e"]
    assert names((await rest.get(widgets.path, resourceVersion="0")).ok()) == ["b", "c", "d", "e"]


@pytest.mark.parametrize(
    "query",
    [
        {"resourceVersionMatch": "Exact"},
        {"resourceVersionMatch": "Exact", "resourceVersion": "0"},
        {"resourceVersionMatch": "Sometimes", "resourceVersion": "1"},
    ],
)
async def test_invalid_resource_version_match_is_rejected(
    rest: RestClient, widgets: Widgets, query: dict[str, str]
) -> None:
    (await rest.get(widgets.path, **query)).assert_error(422, "Invalid")


async def test_list_returns_table_when_requested(
    rest: RestClient, widgets: Widgets, five_widgets: list[dict[str, Any]]
) -> None:
    body = (await rest.get(widgets.path, accept=TABLE)).ok()
    assert (body["kind"], body["apiVersion"]) == ("Table", "meta.k8s.io/v1")
    assert [column["name"] for column in body["columnDefinitions"]] == ["Name", "Age"]
    assert [row["cells"][0] for row in body["rows"]] == list("abcde")
    assert body["rows"][0]["object"]["kind"] == "PartialObjectMetadata"
    whole = (await rest.get(widgets.path, accept=TABLE, includeObject="Object")).ok()
    assert whole["rows"][0]["object"] == five_widgets[0]
    none = (await rest.get(widgets.path, accept=TABLE, includeObject="None")).ok()
    assert none["rows"][0].get("object") is None


async def test_get_returns_table_when_requested(
    rest: RestClient, widgets: Widgets, five_widgets: list[dict[str, Any]]
) -> None:
    body = (await rest.get(widgets.object_path("b"), accept=TABLE)).ok()
    assert [row["cells"][0] for row in body["rows"]] == ["b"]


async def test_unsupported_accept_header_returns_406(rest: RestClient, widgets: Widgets) -> None:
    assert (await rest.get(widgets.path, accept="text/html")).code == 406


async def test_first_supported_media_type_is_used(
    rest: RestClient, widgets: Widgets, five_widgets: list[dict[str, Any]]
) -> None:
    accept = f"application/vnd.example, {TABLE}, application/json"
    assert (await rest.get(widgets.path, accept=accept)).ok()["kind"] == "Table"
    assert (await rest.get(widgets.path, accept="*/*")).ok()["kind"] == "WidgetList"


@pytest.mark.parametrize(
    "path",
    ["/apis/nowhere.example.com/v1/things", "/api/v1/namespaces/default/nothings", "/api/v2/namespaces", "/nothing"],
)
async def test_unknown_path_returns_404(rest: RestClient, path: str) -> None:
    assert (await rest.get(path)).code == 404


async def test_path_with_wrong_scope_returns_404(rest: RestClient, namespace: str) -> None:
    assert (await rest.get("/api/v1/configmaps/one")).code in (404, 405)
    definitions = f"/apis/apiextensions.k8s.io/v1/namespaces/{namespace}/customresourcedefinitions"
    assert (await rest.get(definitions)).code == 404


async def test_unknown_subresource_returns_404(rest: RestClient, widgets: Widgets, five_widgets: list[Any]) -> None:
    assert (await rest.get(widgets.object_path("a", "scale"))).code == 404
    assert (await rest.get(f"{config_maps(widgets.namespace)}/one/status")).code == 404


async def test_unsupported_method_is_rejected(rest: RestClient, widgets: Widgets) -> None:
    assert (await rest.put(widgets.path, {})).code in (400, 405)
    everywhere = "/api/v1/configmaps"
    assert (await rest.post(everywhere, config_map("one"))).code == 405
    assert (await rest.delete(everywhere)).code == 405


async def test_health_and_version_endpoints_respond(rest: RestClient) -> None:
    for path in ("/healthz", "/livez", "/readyz"):
        assert (await rest.get(path, accept="*/*")).body == "ok"
    assert (await rest.get("/version")).ok()["major"] == "1"


async def test_list_with_limit_and_resource_version_defaults_to_exact_match(rest: RestClient, namespace: str) -> None:
    path = config_maps(namespace)
    created = [(await rest.post(path, config_map(name, v="old"))).ok() for name in ("a", "b")]
    (await rest.patch(f"{path}/a", {"data": {"v": "new"}})).ok()
    version = created[-1]["metadata"]["resourceVersion"]
    page = (await rest.get(path, limit="1", resourceVersion=version)).ok()
    assert [item["data"]["v"] for item in page["items"]] == ["old"]


async def test_list_rejects_send_initial_events(rest: RestClient, namespace: str) -> None:
    reply = await rest.get(config_maps(namespace), sendInitialEvents="true")
    assert "sendInitialEvents is forbidden for list" in reply.assert_error(422, "Invalid")


@pytest.mark.usefixtures("server")
async def test_unsupported_reads_are_rejected(rest: RestClient) -> None:
    path = config_maps("default")
    for accept in (METADATA, "application/yaml"):
        (await rest.get(path, accept=accept)).assert_error(406, "NotAcceptable")
    (await rest.get("/openapi/v2")).assert_error(406, "NotAcceptable")
    (await rest.get(path, labelSelector="a>1")).assert_error(400, "BadRequest")
