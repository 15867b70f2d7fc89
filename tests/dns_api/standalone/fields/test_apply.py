"""Unit tests for server-side apply."""

import copy
import json
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given

from dns_api.standalone.fields.apply import LAST_APPLIED, ApplyConflictError, server_side_apply
from dns_api.standalone.schema.structural import StructuralSchema, parse_node
from dns_api.standalone.status import ApiError
from tests.dns_api.standalone.fields.builder import (
    API_VERSION,
    OBJECTS,
    SCHEMA,
    apply,
    content,
    obj,
    owners,
    update,
    with_status,
)
from tests.dns_api.standalone.vectors import load_vectors


@pytest.mark.parametrize("case", load_vectors(Path(__file__).parent / "apply_vectors.jsonl"))
def test_apply_and_update_match_recorded_kubernetes_results(case: dict[str, Any]) -> None:
    schema = StructuralSchema(parse_node(case["schema"]))  # Merging ignores value validations, supported or not.
    live: dict[str, Any] | None = None
    for step in case["steps"]:
        expected = step["expected"]
        options: dict[str, Any] = {"subresource": step["subresource"], "schema": schema}
        if step["kind"] == "update":
            live = update(live, step["obj"], step["manager"], **options)
        elif "causes" in expected:
            with pytest.raises(ApplyConflictError) as exc_info:
                apply(live, step["obj"], step["manager"], force=step["force"], **options)
            assert sorted([each["field"], each["message"]] for each in exc_info.value.causes) == expected["causes"]
            continue
        else:
            live = apply(live, step["obj"], step["manager"], force=step["force"], **options)
        assert _without_times(live) == _without_times(expected["object"])


def _without_times(made: dict[str, Any]) -> dict[str, Any]:
    """Remove timestamps and sort managedFields, because the recorded vectors omit times."""
    kept = copy.deepcopy(made)
    kept["metadata"].pop("uid", None)
    for entry in kept["metadata"].get("managedFields", []):
        entry.pop("time", None)
    kept["metadata"].get("managedFields", []).sort(key=lambda entry: json.dumps(entry, sort_keys=True))
    return kept


def test_first_apply_owns_applied_fields() -> None:
    live = apply(None, obj(zone="z", records=[{"name": "www", "ttl": 5}], labels={"x": "y"}))
    assert owners(live) == {
        ("alice", "Apply"): {
            "f:spec": {
                "f:zone": {},
                "f:labels": {"f:x": {}},
                "f:records": {'k:{"name":"www","type":"A"}': {".": {}, "f:name": {}, "f:ttl": {}}},
            }
        }
    }
    (entry,) = live["metadata"]["managedFields"]
    assert {name: entry[name] for name in entry if name != "fieldsV1"} == {
        "manager": "alice",
        "operation": "Apply",
        "apiVersion": "example.org/v1",
        "time": "2026-01-01T00:00:00Z",
        "fieldsType": "FieldsV1",
    }


def test_apply_merges_fields_from_two_managers() -> None:
    live = apply(None, obj(zone="z", tags=["a"], records=[{"name": "www", "ttl": 5}]))
    live = apply(live, obj(ttl=7, tags=["b"], records=[{"name": "mail"}, {"name": "www", "values": ["x"]}]), "bob")
    assert live["spec"] == {
        "zone": "z",
        "ttl": 7,
        "tags": ["a", "b"],
        "records": [{"name": "mail"}, {"name": "www", "ttl": 5, "values": ["x"]}],
    }


def test_apply_conflict_reports_manager_and_field() -> None:
    live = apply(None, obj(zone="z", records=[{"name": "www", "ttl": 5}]))
    with pytest.raises(ApplyConflictError) as exc_info:
        apply(live, obj(zone="other", records=[{"name": "www", "ttl": 6}]), "bob")
    assert exc_info.value.code == 409
    assert exc_info.value.message == (
        'Apply failed with 2 conflicts: conflicts with "alice":\n- .spec.records[name="www",type="A"].ttl\n- .spec.zone'
    )
    assert exc_info.value.causes[1] == {
        "reason": "FieldManagerConflict",
        "message": 'conflict with "alice"',
        "field": ".spec.zone",
    }


def test_conflict_with_update_manager_includes_api_version() -> None:
    live = update(None, obj(zone="z"), "kubectl-edit")
    with pytest.raises(ApplyConflictError) as exc_info:
        apply(live, obj(zone="other"), "bob")
    assert exc_info.value.message == (
        'Apply failed with 1 conflict: conflict with "kubectl-edit" using example.org/v1: .spec.zone'
    )


def test_forced_apply_takes_field_ownership() -> None:
    live = apply(None, obj(zone="z", ttl=1))
    live = apply(live, obj(zone="other"), "bob", force=True)
    assert live["spec"] == {"zone": "other", "ttl": 1}
    assert owners(live) == {
        ("alice", "Apply"): {"f:spec": {"f:ttl": {}}},
        ("bob", "Apply"): {"f:spec": {"f:zone": {}}},
    }


def test_shared_field_remains_until_last_manager_omits_it() -> None:
    live = apply(None, obj(zone="z", ttl=1))
    live = apply(live, obj(zone="z"), "bob")
    live = apply(live, obj(ttl=1))
    assert live["spec"] == {"zone": "z", "ttl": 1}
    live = apply(live, obj(), "bob")
    assert live["spec"] == {"ttl": 1}


def test_apply_removes_omitted_fields_and_list_items() -> None:
    live = apply(
        None, obj(zone="z", labels={"a": "1", "b": "2"}, records=[{"name": "www"}, {"name": "mail"}], tags=["x", "y"])
    )
    live = apply(live, obj(zone="z", labels={"a": "1"}, records=[{"name": "mail"}], tags=["y"]))
    assert live["spec"] == {"zone": "z", "labels": {"a": "1"}, "records": [{"name": "mail"}], "tags": ["y"]}


def test_apply_keeps_fields_owned_by_update_managers() -> None:
    live = apply(None, obj(zone="z", labels={"a": "1"}))
    live = update(live, {**live, "spec": {**live["spec"], "labels": {"a": "1", "b": "2"}}}, "bob")
    live = apply(live, obj(zone="z"))
    assert live["spec"] == {"zone": "z", "labels": {"b": "2"}}


def test_apply_replaces_atomic_lists_and_maps() -> None:
    live = apply(None, obj(values=["a", "b"], selector={"a": "1", "b": "2"}))
    live = apply(live, obj(values=["c"], selector={"c": "3"}))
    assert live["spec"] == {"values": ["c"], "selector": {"c": "3"}}
    assert owners(live)[("alice", "Apply")] == {"f:spec": {"f:values": {}, "f:selector": {}}}


def test_schemaless_maps_are_owned_per_key() -> None:
    live = apply(None, obj(free={"a": {"b": 1}, "l": [1]}))
    live = apply(live, obj(free={"c": 2}), "bob")
    assert live["spec"]["free"] == {"a": {"b": 1}, "l": [1], "c": 2}
    live = apply(live, obj(free={"l": [1]}))
    assert live["spec"]["free"] == {"l": [1], "c": 2}


def test_status_is_owned_only_through_status_subresource() -> None:
    live = apply(None, with_status(obj(zone="z"), "Ready"))
    assert owners(live) == {("alice", "Apply"): {"f:spec": {"f:zone": {}}}}
    live = apply(live, with_status(obj(), "Ready"), "controller", subresource="status")
    entry = next(each for each in live["metadata"]["managedFields"] if each["manager"] == "controller")
    assert entry["subresource"] == "status"
    assert entry["fieldsV1"] == {"f:status": {"f:phase": {}}}


def test_first_apply_assigns_existing_fields_to_placeholder_manager() -> None:
    live = {**obj(zone="z", ttl=1)}
    live["metadata"]["uid"] = "uid-1"
    live = apply(live, obj(zone="z"))
    assert owners(live) == {
        ("alice", "Apply"): {"f:spec": {"f:zone": {}}},
        ("before-first-apply", "Update"): {"f:spec": {".": {}, "f:zone": {}, "f:ttl": {}}},
    }


def test_kubectl_migrates_from_client_side_apply_without_conflict() -> None:
    configuration = obj(zone="z", ttl=1)
    created = obj(zone="z", ttl=1)
    created["metadata"]["annotations"] = {LAST_APPLIED: json.dumps(configuration)}
    live = update(None, created, "kubectl-client-side-apply")
    changed = obj(zone="other", ttl=1)
    with pytest.raises(ApplyConflictError):
        apply(live, changed, "other-manager")
    live = apply(live, changed, "kubectl")
    assert live["spec"]["zone"] == "other"
    noted = json.loads(live["metadata"]["annotations"][LAST_APPLIED])
    assert (noted["spec"], "annotations" in noted["metadata"]) == ({"zone": "other", "ttl": 1}, False)


def test_kubectl_migration_conflicts_with_later_edits() -> None:
    created = obj(zone="z", ttl=1)
    created["metadata"]["annotations"] = {LAST_APPLIED: json.dumps(obj(zone="z", ttl=1))}
    live = update(None, created, "kubectl-client-side-apply")
    live = update(live, {**live, "spec": {"zone": "z", "ttl": 2}}, "kubectl-edit")
    with pytest.raises(ApplyConflictError) as exc_info:
        apply(live, obj(zone="other", ttl=3), "kubectl")
    assert [conflict.field for conflict in exc_info.value.conflicts] == [".spec.ttl"]


@pytest.mark.parametrize(
    ("applied", "status", "message_text"),
    [
        ({**obj(zone="z"), "apiVersion": "example.org/v2"}, 400, "Incorrect version specified in apply patch"),
        (obj(zoen="z"), 500, ".spec.zoen: field not declared in schema"),
        (obj(zone=5), 500, ".spec.zone: expected string, got numeric"),
        (obj(tags=["a", "a"]), 500, '.spec.tags: duplicate entries for key [="a"]'),
        (
            obj(records=[{"name": "a"}, {"name": "a", "type": "A"}]),
            500,
            'duplicate entries for key [name="a",type="A"]',
        ),
        (obj(records=[5]), 500, "element 0: associative list with keys may not have non-map elements"),
        (
            obj(zone=5, zoen=1),
            500,
            "errors:\n  .spec.zone: expected string, got numeric\n  .spec.zoen: field not declared",
        ),
    ],
)
def test_invalid_apply_patch_is_rejected(applied: dict[str, Any], status: int, message_text: str) -> None:
    with pytest.raises(ApiError) as exc_info:
        server_side_apply(
            None,
            applied,
            manager="alice",
            force=False,
            schema=SCHEMA,
            api_version=API_VERSION,
            kind="Thing",
            subresource="",
            now="2026-01-01T00:00:00Z",
        )
    assert exc_info.value.code == status
    assert message_text in exc_info.value.message


def test_apply_rejects_managed_fields() -> None:
    applied = obj(zone="z")
    applied["metadata"]["managedFields"] = []
    with pytest.raises(ApiError, match="managedFields must be nil"):
        apply(None, applied)


@given(OBJECTS)
def test_apply_is_idempotent(applied: dict[str, Any]) -> None:
    first = apply(None, applied, now="2026-01-01T00:00:00Z")
    assert apply(first, applied, now="2026-01-02T00:00:00Z") == first


@given(OBJECTS, OBJECTS)
def test_apply_is_idempotent_with_multiple_managers(one: dict[str, Any], two: dict[str, Any]) -> None:
    live = apply(None, one, "alice")
    live = apply(live, two, "bob", force=True)
    assert apply(live, two, "bob", now="2026-01-02T00:00:00Z") == live


@given(OBJECTS, OBJECTS)
def test_forced_apply_always_sets_applied_values(one: dict[str, Any], two: dict[str, Any]) -> None:
    live = apply(apply(None, one, "alice"), two, "bob", force=True)
    for name, value in two["spec"].items():
        if not isinstance(value, dict | list):
            assert live["spec"][name] == value
    if two["spec"].get("values") is not None:
        assert live["spec"]["values"] == two["spec"]["values"]


@given(OBJECTS, OBJECTS)
def test_apply_conflicts_exactly_when_another_manager_would_lose_fields(
    one: dict[str, Any], two: dict[str, Any]
) -> None:
    live = apply(None, one, "alice")
    forced = apply(live, two, "bob", force=True)
    try:
        assert apply(live, two, "bob") == forced
        conflicted = False
    except ApplyConflictError:
        conflicted = True
    lost = owners(live).get(("alice", "Apply")) != owners(forced).get(("alice", "Apply"))
    assert conflicted == lost


@given(OBJECTS, OBJECTS)
def test_empty_apply_removes_solely_owned_fields(one: dict[str, Any], two: dict[str, Any]) -> None:
    live = apply(apply(None, one, "alice"), two, "bob", force=True)
    alone = apply(live, obj(), "alice", force=True)
    assert owners(alone)[("alice", "Apply")] == {"f:spec": {}}
    expected = apply(None, two, "bob")
    assert _unordered(content(alone)) == _unordered(content(expected))


def _unordered(value: Any) -> Any:
    """Sort lists and drop empty containers, which pruning can leave as null."""
    if isinstance(value, dict):
        members = {name: _unordered(member) for name, member in value.items()}
        return {name: member for name, member in members.items() if member not in (None, {}, [])}
    if isinstance(value, list):
        return sorted((_unordered(item) for item in value), key=lambda item: json.dumps(item, sort_keys=True))
    return value
