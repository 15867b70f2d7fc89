"""Strategic merge patch of built-in kinds."""

import copy
from pathlib import Path
from typing import Any

import pytest

from dns_api.standalone.apiserver.kinds.resources import BUILTIN_RESOURCES
from dns_api.standalone.patch import strategic
from dns_api.standalone.patch.json_patch import json_patch
from dns_api.standalone.patch.strategic import merge_items, strategic_merge_patch
from dns_api.standalone.resource import Resource
from dns_api.standalone.status import ApiError
from tests.dns_api.standalone.vectors import load_vectors
from tests.spy import spy

BUILTIN = {resource.kind: resource for resource in BUILTIN_RESOURCES}
SERVICE = BUILTIN["Service"]
WEBHOOKS = BUILTIN["ValidatingWebhookConfiguration"]
ZONE = Resource("example.org", "v1", "zones", "zone", "Zone", "ZoneList", True, custom=True)


@pytest.mark.parametrize("case", load_vectors(Path(__file__).parent / "patch_vectors.jsonl"))
def test_patches_match_recorded_kubernetes_results(case: dict[str, Any]) -> None:
    document, patch = case["document"], case["patch"]
    before = copy.deepcopy((document, patch))

    def patched() -> Any:
        if case["format"] == "json":
            return json_patch(document, patch)
        return strategic_merge_patch(document, patch, SERVICE)

    if case.get("refused"):
        with pytest.raises(ApiError):
            patched()
    else:
        assert patched() == case["result"]
    assert (document, patch) == before


def test_list_items_are_merged_by_their_key() -> None:
    service = {"spec": {"ports": [{"port": 53, "protocol": "UDP"}, {"port": 853}], "externalIPs": ["192.0.2.1"]}}
    patch = {"spec": {"ports": [{"port": 53, "name": "dns"}, {"port": 80}], "externalIPs": ["192.0.2.2"]}}
    assert strategic_merge_patch(service, patch, SERVICE) == {
        "spec": {
            "ports": [{"port": 53, "protocol": "UDP", "name": "dns"}, {"port": 80}, {"port": 853}],
            "externalIPs": ["192.0.2.2"],
        }
    }


def test_strategic_patch_adds_and_removes_finalizers() -> None:
    obj = {"metadata": {"finalizers": ["a", "b"]}}
    assert strategic_merge_patch(obj, {"metadata": {"finalizers": ["c"]}}, SERVICE)["metadata"]["finalizers"] == [
        "c",
        "a",
        "b",
    ]
    patch = {"metadata": {"$deleteFromPrimitiveList/finalizers": ["a"]}}
    assert strategic_merge_patch(obj, patch, SERVICE) == {"metadata": {"finalizers": ["b"]}}


def test_strategic_patch_honors_replace_delete_and_retain_keys() -> None:
    service = {"spec": {"ports": [{"port": 53}, {"port": 80}], "selector": {"a": "b"}}, "status": {"x": 1}}
    deleted = strategic_merge_patch(service, {"spec": {"ports": [{"port": 53, "$patch": "delete"}]}}, SERVICE)
    assert deleted["spec"]["ports"] == [{"port": 80}]
    replaced = strategic_merge_patch(service, {"spec": {"ports": [{"port": 1}, {"$patch": "replace"}]}}, SERVICE)
    assert replaced["spec"]["ports"] == [{"port": 1}]
    whole = strategic_merge_patch(service, {"spec": {"$patch": "replace", "selector": {"c": "d"}}}, SERVICE)
    assert whole["spec"] == {"selector": {"c": "d"}}
    retained = strategic_merge_patch(service, {"spec": {"$retainKeys": ["selector"], "selector": {"c": "d"}}}, SERVICE)
    assert retained["spec"] == {"selector": {"a": "b", "c": "d"}}


def test_nested_lists_are_merged_by_key() -> None:
    live = {"webhooks": [{"name": "w", "matchConditions": [{"name": "m", "expression": "true"}]}]}
    patch = {"webhooks": [{"name": "w", "matchConditions": [{"name": "n", "expression": "false"}]}]}
    result = strategic_merge_patch(live, patch, WEBHOOKS)
    assert {each["name"] for each in result["webhooks"][0]["matchConditions"]} == {"m", "n"}


@pytest.mark.parametrize(
    ("patch", "resource", "status", "message_text"),
    [
        ({}, ZONE, 415, "application/merge-patch"),
        ([], SERVICE, 400, "must be an object"),
        ({"spec": {"ports": [{"name": "x"}]}}, SERVICE, 422, "does not contain declared merge key: port"),
        ({"spec": {"ports": ["x"]}}, SERVICE, 422, "list element types are not identical"),
        ({"spec": {"$patch": "spam"}}, SERVICE, 400, "unknown patch type: spam"),
        ({"spec": {"$retainKeys": ["a"], "b": 1}}, SERVICE, 400, "retainKeys"),
        ({"spec": {"$setElementOrder/ports": 5}}, SERVICE, 400, "setElementOrder"),
        ({"metadata": {"$deleteFromPrimitiveList/finalizers": 5}}, SERVICE, 400, "primitive list"),
    ],
)
def test_invalid_strategic_patch_reports_status_and_message(
    patch: Any, resource: Resource, status: int, message_text: str
) -> None:
    with pytest.raises(ApiError) as exc_info:
        strategic_merge_patch({"metadata": {}, "spec": {"ports": [{"port": 53}]}}, patch, resource)
    assert exc_info.value.code == status
    assert message_text in exc_info.value.message


def test_unknown_list_directive_is_rejected() -> None:
    with pytest.raises(ApiError, match="unknown patch type"):
        strategic_merge_patch({"spec": {"ports": [{"port": 53}]}}, {"spec": {"ports": [{"$patch": "sort"}]}}, SERVICE)


def test_ordered_list_without_a_merge_strategy_is_replaced() -> None:
    patch = {"spec": {"externalIPs": ["b"], "$setElementOrder/externalIPs": ["b"]}}
    assert strategic_merge_patch({"spec": {"externalIPs": ["a"]}}, patch, SERVICE) == {"spec": {"externalIPs": ["b"]}}


@pytest.mark.parametrize(("items", "error"), [([[]], "lists of lists"), ([{"a": 1}], "without merge key")])
def test_items_that_have_no_identity_cannot_be_merged(items: list[Any], error: str) -> None:
    with pytest.raises(ApiError, match=error):
        merge_items(items, items, {})


def test_new_member_is_added_unless_it_has_a_directive() -> None:
    patch = {"spec": {"selector": {"a": "b"}}, "status": {"$patch": "delete"}}
    assert strategic_merge_patch({}, patch, SERVICE) == {"spec": {"selector": {"a": "b"}}}


def test_ordered_list_is_merged_once() -> None:
    order = [{"port": 1}, {"port": 2}]
    patch = {"spec": {"$setElementOrder/ports": order, "ports": [{"port": 2, "name": "a"}, {"$patch": "replace"}]}}
    with spy(strategic, "_set_member") as set_member:
        strategic_merge_patch({"spec": {"ports": order}}, patch, SERVICE)
    assert [each.args[1] for each in set_member.call_args_list] == ["spec"]


def test_empty_patch_still_removes_duplicates() -> None:
    assert merge_items(["a", "a"], [], {}) == ["a"]
