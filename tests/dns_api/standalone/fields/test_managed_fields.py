"""Tests for managedFields tracking on create and update."""

import copy
from typing import Any
from unittest.mock import patch

from hypothesis import given
from hypothesis import strategies as st

from dns_api.standalone.fields import managed_fields
from dns_api.standalone.fields.fieldset import contains, union
from dns_api.standalone.fields.managed_fields import MAX_UPDATE_MANAGERS
from dns_api.standalone.openapi.builtin import get_builtin_schema
from dns_api.standalone.schema.structural import StructuralSchema, parse_node
from lib.base.memo import Memo
from tests.dns_api.standalone.fields.builder import OBJECTS, apply, obj, owners, update, with_status


def test_create_owns_all_fields_including_containers() -> None:
    live = update(None, obj(zone="z", records=[{"name": "www", "type": "A"}], nested={}, labels={"a": "b"}))
    assert owners(live) == {
        ("alice", "Update"): {
            "f:spec": {
                ".": {},
                "f:zone": {},
                "f:records": {".": {}, 'k:{"name":"www","type":"A"}': {".": {}, "f:name": {}, "f:type": {}}},
                "f:nested": {},
                "f:labels": {".": {}, "f:a": {}},
            }
        }
    }


def test_system_metadata_is_never_owned() -> None:
    made = obj()
    made["metadata"] |= {"labels": {"a": "b"}, "resourceVersion": "5", "generation": 1, "finalizers": ["f"]}
    live = update(None, made)
    assert owners(live)[("alice", "Update")] == {
        "f:metadata": {"f:labels": {".": {}, "f:a": {}}, "f:finalizers": {".": {}, 'v:"f"': {}}},
        "f:spec": {},
    }


def test_update_takes_ownership_of_changed_field() -> None:
    live = update(None, obj(zone="z", ttl=1), now="2026-01-01T00:00:00Z")
    live = update(live, {**live, "spec": {"zone": "other", "ttl": 1}}, "bob", now="2026-01-02T00:00:00Z")
    assert owners(live) == {
        ("alice", "Update"): {"f:spec": {".": {}, "f:ttl": {}}},
        ("bob", "Update"): {"f:spec": {"f:zone": {}}},
    }
    assert [entry["time"] for entry in live["metadata"]["managedFields"]] == [
        "2026-01-01T00:00:00Z",
        "2026-01-02T00:00:00Z",
    ]


def test_members_of_a_map_that_became_atomic_are_forgotten() -> None:
    live = update(None, obj(selector={"a": "1"}))
    live["metadata"]["managedFields"][0]["fieldsV1"] = {"f:spec": {"f:selector": {".": {}, "f:a": {}}}}
    live = update(live, {**live, "spec": {"selector": {"b": "2"}}})
    assert owners(live) == {("alice", "Update"): {"f:spec": {"f:selector": {}}}}


def test_deleted_field_is_removed_from_all_managers() -> None:
    live = apply(apply(None, obj(zone="z", ttl=1)), obj(zone="z"), "bob")
    live = update(live, {**live, "spec": {"ttl": 1}}, "carol")
    assert owners(live) == {("alice", "Apply"): {"f:spec": {"f:ttl": {}}}}


def test_reordering_map_list_keeps_ownership() -> None:
    live = update(None, obj(records=[{"name": "a", "type": "A"}, {"name": "b", "type": "A"}]))
    moved = {**live, "spec": {"records": [{"name": "b", "type": "A"}, {"name": "a", "type": "A"}]}}
    assert update(live, moved, "bob")["metadata"] == live["metadata"]


def test_status_is_owned_only_through_status_subresource() -> None:
    live = update(None, with_status(obj(zone="z"), "a"))
    assert owners(live) == {("alice", "Update"): {"f:spec": {".": {}, "f:zone": {}}}}
    live = update(live, {**live, "status": {"phase": "b"}}, "controller", subresource="status")
    entry = live["metadata"]["managedFields"][-1]
    assert (entry["manager"], entry["subresource"], entry["fieldsV1"]) == (
        "controller",
        "status",
        {"f:status": {"f:phase": {}}},
    )


def test_status_is_owned_normally_without_status_subresource() -> None:
    live = update(None, with_status(obj(), "a"), has_status=False)
    assert owners(live)[("alice", "Update")]["f:status"] == {".": {}, "f:phase": {}}


def test_stored_managed_fields_are_kept_when_request_omits_or_corrupts_them() -> None:
    live = apply(None, obj(zone="z"))
    dropped = copy.deepcopy(live)
    del dropped["metadata"]["managedFields"]
    assert update(live, dropped, "bob")["metadata"] == live["metadata"]
    malformed = copy.deepcopy(live)
    malformed["metadata"]["managedFields"][0]["operation"] = "Spam"
    assert update(live, malformed, "bob")["metadata"] == live["metadata"]


def test_client_can_reset_managed_fields() -> None:
    live = apply(None, obj(zone="z"))
    cleared = copy.deepcopy(live)
    cleared["metadata"]["managedFields"] = [{}]
    assert "managedFields" not in update(live, cleared, "bob")["metadata"]
    cleared["metadata"]["managedFields"] = []
    assert update(live, cleared, "bob") == live, "an empty list must not reset managedFields"


def test_update_does_not_add_managed_fields_to_untracked_object() -> None:
    live = obj(zone="z")
    live["metadata"]["uid"] = "uid-1"
    live = update(live, {**live, "spec": {"zone": "other"}}, "bob")
    assert "managedFields" not in live["metadata"]


def test_oldest_update_managers_are_merged_above_limit() -> None:
    live = update(None, obj(labels={}))
    for number in range(MAX_UPDATE_MANAGERS + 3):
        labels = {**live["spec"]["labels"], f"l{number}": "x"}
        live = update(
            live, {**live, "spec": {"labels": labels}}, f"m{number}", now=f"2026-01-{number + 2:02d}T00:00:00Z"
        )
    entries = live["metadata"]["managedFields"]
    assert len(entries) == MAX_UPDATE_MANAGERS
    merged = next(entry for entry in entries if entry["manager"] == "ancient-changes")
    assert {"f:l0", "f:l1"} <= set(merged["fieldsV1"]["f:spec"]["f:labels"])


def core_schema(kind: str) -> StructuralSchema:
    return StructuralSchema(parse_node(get_builtin_schema("", "v1", kind)))


def test_service_ports_are_tracked_by_port_and_protocol() -> None:
    service = {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": "dns"},
        "spec": {
            "ports": [{"port": 53, "protocol": "UDP"}, {"port": 53}],
            "selector": {"app": "dns"},
            "externalIPs": ["::1"],
        },
    }
    live = update(None, service, schema=core_schema("Service"))
    assert owners(live)[("alice", "Update")]["f:spec"] == {
        ".": {},
        "f:ports": {
            ".": {},
            'k:{"port":53,"protocol":"UDP"}': {".": {}, "f:port": {}, "f:protocol": {}},
            'k:{"port":53,"protocol":"TCP"}': {".": {}, "f:port": {}},
        },
        "f:selector": {},
        "f:externalIPs": {},
    }


def test_config_map_data_is_owned_per_key() -> None:
    first = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"}, "data": {"a": "1"}}
    live = apply(None, first, schema=core_schema("ConfigMap"))
    live = apply(live, {**first, "data": {"b": "2"}}, "bob", schema=core_schema("ConfigMap"))
    assert live["data"] == {"a": "1", "b": "2"}
    assert owners(live)[("bob", "Apply")] == {"f:data": {"f:b": {}}}


@given(OBJECTS, OBJECTS)
def test_no_op_update_keeps_managed_fields(one: dict[str, Any], two: dict[str, Any]) -> None:
    live = update(update(None, one), two, "bob")
    assert update(live, live, "carol", now="2026-02-01T00:00:00Z") == live


@given(OBJECTS, OBJECTS)
def test_every_field_has_an_owner_after_update(one: dict[str, Any], two: dict[str, Any]) -> None:
    live = update(update(None, one), two, "bob")
    fresh = update(None, two)
    together: dict[str, Any] = {}
    for fields in owners(live).values():
        together = union(together, fields)
    assert contains(together, owners(fresh)[("alice", "Update")])
    assert contains(owners(fresh)[("alice", "Update")], together)


@given(OBJECTS, st.lists(st.tuples(OBJECTS, st.sampled_from(["alice", "bob"]), st.sampled_from(["", "status"]))))
def test_remembered_update_equals_a_computed_one(first: dict[str, Any], edits: list[tuple[Any, str, str]]) -> None:
    live = update(None, first)
    for new, manager, subresource in edits:
        with patch.object(managed_fields, "_TRACKED", Memo(max_bytes=0)):
            expected = update(live, new, manager, subresource=subresource)
        for _ in range(2):
            assert update(live, new, manager, subresource=subresource) == expected


def test_updates_that_differ_only_in_scalars_are_computed_once() -> None:
    def annotate(name: str, text: str) -> Any:
        live = update(None, obj(ttl=1))
        live["metadata"]["annotations"] = {"kept": text}
        new = obj(ttl=len(text) + 1)
        new["metadata"]["annotations"] = {"kept": text, name: text}
        return owners(update(live, new, "bob"))["bob", "Update"]

    with patch.object(managed_fields, "_TRACKED", memo := Memo[Any, bytes](max_bytes=1 << 20)):
        first, size_bytes = annotate("a", "x"), memo.size_bytes
        assert (annotate("a", "yy"), memo.size_bytes) == (first, size_bytes)
        assert size_bytes > 0
        assert annotate("b", "x")["f:metadata"] == {"f:annotations": {"f:b": {}}}
