"""Field ownership of old objects with duplicate keys, changed types and damaged managedFields."""

import json
from typing import Any
from unittest.mock import MagicMock

import pytest

from dns_api.standalone.fields import fieldset
from dns_api.standalone.fields import merge as merging
from dns_api.standalone.fields.apply import LAST_APPLIED, ApplyConflictError, validate_types
from dns_api.standalone.fields.compare import NO_CHANGES, compare
from dns_api.standalone.fields.fieldset import collect_applied_fields, contains, difference, intersection, union
from dns_api.standalone.fields.managed_fields import (
    ManagedFieldsError,
    ManagerId,
    _parse_manager_id,
    cap_update_managers,
    get_reset_fields,
    release_fields,
    without_managed_fields,
)
from dns_api.standalone.fields.merge import merge, prune_unapplied, remove_fields, with_named_fields
from dns_api.standalone.fields.merge_schema import derive_merge_schema
from dns_api.standalone.status import ApiError
from tests.dns_api.standalone.fields.builder import SCHEMA, apply, obj, update, with_status
from tests.dns_api.standalone.schema.builder import schema
from tests.spy import spy

MERGE_SCHEMA = derive_merge_schema(SCHEMA)
ONE, TWO, THREE, FOUR = ({"name": "a", "ttl": ttl} for ttl in (1, 2, 3, 4))
KEY = 'k:{"name":"a","type":"A"}'
WHOLE: dict[str, Any] = {}
FIELDS: dict[str, Any] = {".": {}, "f:name": {}, "f:ttl": {}}


def at_item(fields: dict[str, Any] | None) -> dict[str, Any]:
    return {} if fields is None else {"f:spec": {"f:records": {KEY: fields}}}


@pytest.mark.parametrize(
    ("old", "new", "removed", "modified", "added"),
    [
        ([ONE, TWO], [THREE, FOUR], None, WHOLE, None),
        ([ONE, TWO], [THREE], WHOLE, None, FIELDS),
        ([THREE], [ONE, TWO], FIELDS, None, WHOLE),
    ],
)
def test_items_with_one_key_are_compared_as_one_value(
    old: list[Any], new: list[Any], removed: Any, modified: Any, added: Any
) -> None:
    changes = compare(MERGE_SCHEMA, obj(records=old), obj(records=new))
    assert (changes.removed, changes.modified, changes.added) == tuple(map(at_item, (removed, modified, added)))


def test_items_with_one_key_are_owned_and_replaced_together() -> None:
    assert collect_applied_fields(MERGE_SCHEMA, {"spec": {"records": [ONE, TWO]}}) == at_item(WHOLE)
    other = {"name": "b"}
    merged = merge(MERGE_SCHEMA, obj(records=[ONE, TWO]), obj(records=[{"name": "a"}, other]))
    assert merged["spec"]["records"] == [{"name": "a"}, other]


def test_list_that_becomes_a_scalar_is_modified() -> None:
    changes = compare(MERGE_SCHEMA, obj(tags=["a"]), obj(tags="a"))
    assert (changes.modified, changes.removed) == ({"f:spec": {"f:tags": {}}}, {"f:spec": {"f:tags": {'v:"a"': {}}}})


def test_equal_values_of_another_type_are_applied() -> None:
    assert merge(MERGE_SCHEMA, obj(free={"a": 0}), obj(free={"a": False}))["spec"]["free"]["a"] is False


def test_field_below_a_scalar_is_not_removed() -> None:
    fields: dict[str, Any] = {"f:spec": {"f:zone": {"f:old": {}}}}
    assert remove_fields(MERGE_SCHEMA, obj(zone="a"), fields) == obj(zone="a")


@pytest.mark.parametrize(
    ("fields", "error"),
    [({"apiVersion": ""}, "must not be empty"), ({"fieldsType": ""}, "missing"), ({"fieldsType": "V2"}, "invalid")],
)
def test_incomplete_entry_is_rejected(fields: dict[str, str], error: str) -> None:
    with pytest.raises(ManagedFieldsError, match=error):
        _parse_manager_id(0, {"operation": "Apply", "apiVersion": "v1", "fieldsType": "FieldsV1"} | fields)


def test_conflict_names_the_subresource() -> None:
    live = apply(None, obj(zone="a"))
    live = update(live, with_status(live, "Old"), "bob", subresource="status")
    with pytest.raises(ApplyConflictError, match='"bob" with subresource "status"'):
        apply(live, with_status(obj(), "New"), subresource="status")


def applied_by_kubectl(last: dict[str, Any]) -> dict[str, Any]:
    manifest = obj(zone="a")
    manifest["metadata"]["annotations"] = {LAST_APPLIED: json.dumps(last)}
    return update(None, manifest, "kubectl-client-side-apply")


def test_last_applied_configuration_of_another_version_resolves_no_conflict() -> None:
    with pytest.raises(ApplyConflictError):
        apply(applied_by_kubectl(obj(zone="a") | {"apiVersion": "example.org/v0"}), obj(zone="b"), "kubectl")


def test_last_applied_configuration_is_dropped_if_it_would_not_fit() -> None:
    result = apply(applied_by_kubectl(obj(zone="a")), obj(zone="b" * 2**18), "kubectl")
    assert LAST_APPLIED not in result["metadata"]["annotations"]


def test_scalar_that_becomes_a_list_adds_its_items() -> None:
    assert compare(MERGE_SCHEMA, obj(tags="a"), obj(tags=["a"])).added == {"f:spec": {"f:tags": {'v:"a"': {}}}}


def test_containment_distinguishes_a_member_from_its_children() -> None:
    children: dict[str, Any] = {"f:a": {"f:b": {}}}
    both: dict[str, Any] = {"f:a": {".": {}, "f:b": {}}}
    assert (contains(both, children), contains(children, both)) == (True, False)
    assert contains(both, {"f:a": dict(both["f:a"])})


def test_unchanged_values_are_shared_instead_of_copied() -> None:
    """Later steps skip a subtree by its identity, so a copy would make every write as expensive as a creation."""
    fields: dict[str, Any] = {"f:a": {"f:b": {}}}
    assert union(fields, {}) is union({}, fields) is difference(fields, {"f:a": {"f:c": {}}}) is fields
    assert union(fields, {"f:a": {"f:b": {}}})["f:a"] is fields["f:a"]
    live = obj(records=[ONE], values=[], nested={})
    assert merge(MERGE_SCHEMA, live, {"spec": {"records": [ONE], "values": []}}) is live
    assert remove_fields(MERGE_SCHEMA, live, {}) is live


def test_empty_containers_replace_each_other() -> None:
    merged = merge(MERGE_SCHEMA, obj(nested=None, tags=None), obj(nested={}, tags=[]))
    assert merged == obj(nested={}, tags=[])
    assert merge(MERGE_SCHEMA, obj(nested={}, tags=[]), obj(nested=None, tags=None)) == obj(nested=None, tags=None)


@pytest.mark.parametrize(
    ("live", "applied", "expected"), [("ab", "cb", "acb"), ("abxc", "bac", "bxac"), ("axb", "ca", "caxb")]
)
def test_items_of_other_managers_keep_their_place(live: str, applied: str, expected: str) -> None:
    assert merge(MERGE_SCHEMA, obj(tags=list(live)), obj(tags=list(applied)))["spec"]["tags"] == list(expected)


def test_keys_are_escaped_as_go_does() -> None:
    assert collect_applied_fields(MERGE_SCHEMA, {"spec": {"tags": ["<"]}}) == {
        "f:spec": {"f:tags": {r'v:"\u003c"': {}}}
    }


def test_status_is_reset_only_for_the_main_resource() -> None:
    assert [bool(get_reset_fields(each, has_status=True)) for each in ("", "finalize")] == [True, False]


def test_applied_values_are_checked_against_the_plain_types() -> None:
    checked = schema(name={"type": "string"}, time={"type": "string", "format": "date-time"})
    apply(None, obj(time=1), schema=checked)
    with pytest.raises(ApiError, match=r"\): \.spec\.name: expected string"):
        apply(None, obj(name=1), schema=checked)


def test_root_is_never_a_member() -> None:
    fields: dict[str, Any] = {".": {}, "f:a": {}}
    assert (difference(fields, {".": {}}), intersection(fields, {".": {}})) == (fields, {})
    assert contains({"f:a": {}}, fields)
    assert union(fields, fields) is fields


def test_steps_without_work_return_their_input() -> None:
    live, changes = obj(zone="a"), compare(MERGE_SCHEMA, obj(zone="a"), obj(zone="b"))
    managers: dict[Any, Any] = {}
    assert compare(MERGE_SCHEMA, live, obj(zone="a")) is NO_CHANGES
    assert changes.without({}) is changes
    assert without_managed_fields(live) is live
    assert cap_update_managers(managers) is managers


def test_empty_list_is_owned_only_if_it_is_atomic_or_a_map_entry() -> None:
    spec = MERGE_SCHEMA.fields["spec"]
    assert collect_applied_fields(spec, {"values": [], "tags": []}) == {"f:values": {}}
    assert collect_applied_fields(spec.fields["zone"], "a") == {}


@pytest.mark.parametrize(
    ("spec", "error"),
    [
        ({"zone": {}}, ".spec.zone: expected string"),
        ({"zone": []}, ".spec.zone: expected string"),
        ({"nested": 1}, ".spec.nested: expected map"),
        ({"tags": 1}, ".spec.tags: expected list"),
        ({"tags": [{}]}, "without keys has an element that's a map type"),
    ],
)
def test_applied_value_of_the_wrong_shape_is_described(spec: dict[str, Any], error: str) -> None:
    (message,) = validate_types(MERGE_SCHEMA, {"spec": spec})
    assert error in message


def test_only_strings_with_a_format_and_unions_accept_any_scalar() -> None:
    checked = schema(
        name={"type": "string"},
        time={"type": "string", "format": "date-time"},
        count={"type": "integer", "format": "int32"},
        port={"x-kubernetes-int-or-string": True},
        nested={"type": "object"},
    )
    fields = derive_merge_schema(checked).fields["spec"].fields
    assert [each.scalar for each in fields.values()] == ["string", "untyped", "numeric", "untyped", ""]


def test_containment_reaches_every_level() -> None:
    assert not contains({"f:a": {"f:b": {}}}, {"f:a": {"f:c": {}}})


def test_line_separator_in_a_key_is_escaped() -> None:
    tags = MERGE_SCHEMA.fields["spec"].fields["tags"]
    assert collect_applied_fields(tags, ["\u2028"]) == {r'v:"\u2028"': {}}


def test_empty_set_is_owned_as_an_entry_of_a_map() -> None:
    tags = {"type": "array", "items": {"type": "string"}, "x-kubernetes-list-type": "set"}
    spec = derive_merge_schema(schema(by_name={"type": "object", "additionalProperties": tags})).fields["spec"]
    assert collect_applied_fields(spec, {"by_name": {"a": []}}) == {"f:by_name": {"f:a": {}}}


def test_only_declared_parents_are_named_fields() -> None:
    fields: dict[str, Any] = {"f:free": {"f:a": {"f:b": {}}}, "f:zone": {}}
    named = with_named_fields(MERGE_SCHEMA.fields["spec"], fields)
    assert named == {"f:free": {".": {}, "f:a": {"f:b": {}}}, "f:zone": {}}


def test_maps_are_not_merged_where_the_schema_has_a_scalar() -> None:
    assert merge(MERGE_SCHEMA, obj(zone={"a": 1}), obj(zone={"b": 1})) == obj(zone={"b": 1})


def test_nested_values_of_another_type_are_applied() -> None:
    assert merge(MERGE_SCHEMA, obj(values=[0]), obj(values=[False]))["spec"]["values"][0] is False


@pytest.mark.parametrize(("live", "applied", "expected"), [("abxc", "acb", "axcb"), ("acxb", "anbc", "axnbc")])
def test_reordered_items_follow_the_applied_order(live: str, applied: str, expected: str) -> None:
    assert merge(MERGE_SCHEMA, obj(tags=list(live)), obj(tags=list(applied)))["spec"]["tags"] == list(expected)


def test_set_operations_visit_only_what_they_must() -> None:
    small: dict[str, Any] = {"f:a": {"f:b": {}}}
    large = MagicMock(wraps=small | {"f:c": {}})
    large.__len__.return_value = 2
    assert intersection(large, small) == small
    assert contains(large, large)
    large.items.assert_not_called()
    assert fieldset._children(small) is small


def test_manager_that_keeps_its_fields_costs_no_work() -> None:
    fields: dict[str, Any] = {"f:spec": {"f:zone": {}}}
    managers: dict[ManagerId, Any] = {ManagerId("alice", "Apply", "v1"): MagicMock(fields=fields)}
    assert release_fields(managers, NO_CHANGES, {}, None) == managers
    with spy(merging, "remove_fields") as remove:
        assert prune_unapplied(MERGE_SCHEMA, obj(zone="a"), fields, managers) == obj(zone="a")
    remove.assert_not_called()
