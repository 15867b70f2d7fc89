"""Requests and cleanup events in less common states, without a listener or running controllers."""

import asyncio
from contextlib import aclosing
from dataclasses import replace
from typing import Any
from unittest.mock import AsyncMock, Mock

import orjson
import pytest
from aiohttp import HttpVersion, HttpVersion10, HttpVersion11
from multidict import MultiDict

from dns_api.standalone.apiserver import conversion, handlers, patch, selector, watch, write
from dns_api.standalone.apiserver.admission import Operation, _build_request
from dns_api.standalone.apiserver.cleanup.crd import CrdFinalizer
from dns_api.standalone.apiserver.cleanup.garbage_collector import GarbageCollector
from dns_api.standalone.apiserver.cleanup.namespace import NamespaceController
from dns_api.standalone.apiserver.context import ApiContext
from dns_api.standalone.apiserver.delete import DeleteOptions, delete
from dns_api.standalone.apiserver.encoding import JSON, ResponseFormat, encode_object
from dns_api.standalone.apiserver.kinds.resources import (
    CUSTOM_RESOURCE_DEFINITION,
    NAMESPACE,
    coerce_value,
    list_served_resources,
)
from dns_api.standalone.apiserver.kinds.strategy import DEFAULT_STRATEGY
from dns_api.standalone.apiserver.metadata.object_meta import check_identity
from dns_api.standalone.apiserver.read import list_page
from dns_api.standalone.apiserver.request import ADMIN, ApiRequest, ListOptions, RequestTarget, WriteOptions
from dns_api.standalone.apiserver.response import Response
from dns_api.standalone.apiserver.router import Router, _send_continue, parse_path
from dns_api.standalone.resource import PatchType
from dns_api.standalone.schema.errors import FieldError
from dns_api.standalone.schema.structural import StructuralSchema, parse_node
from dns_api.standalone.status import ApiError
from dns_api.standalone.store.record import Key, Record, encode_at
from lib.kube.client import PropagationPolicy
from lib.kube.names import validate_qualified_name
from tests.dns_api.standalone.apiserver.objects import (
    VERSION,
    Json,
    api,
    collect,
    crd,
    create,
    edit,
    errors_of,
    read,
    reference,
    service,
    target_of,
    with_metadata,
)
from tests.dns_api.standalone.widget import config_map, config_maps
from tests.spy import spy

__all__ = ["api"]

PATH = config_maps("default")
TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io"
STATUS = {"type": "object", "properties": {"phase": {"type": "string"}}}


def request(method: str, path: str, body: bytes = b"", media_type: str = JSON, **query: str) -> ApiRequest:
    return ApiRequest(method, path, MultiDict(query), body, media_type, JSON, "tester")


async def send(api: ApiContext, sent: ApiRequest) -> Response:
    response = await Router(api, lambda _: None, {}).call(sent)
    assert isinstance(response, Response)
    return response


async def stored_record(api: ApiContext, obj: Json) -> Record:
    record = api.store.get(target_of(api, await create(api, obj), obj["metadata"]["name"]).key)
    assert record is not None
    return record


def widget(**fields: Any) -> Json:
    return {"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "a"}, **fields}


def widget_crd(status: Json, *, has_subresource: bool) -> Json:
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"status": status}}}
    return crd(versions=[VERSION | {"schema": schema, "subresources": {"status": {}} if has_subresource else {}}])


# Validation


async def test_invalid_keys_columns_and_metadata_are_named(api: ApiContext) -> None:
    controllers = [{"apiVersion": "v1", "kind": "Secret", "name": uid, "uid": uid, "controller": True} for uid in "ab"]
    columns = VERSION | {"additionalPrinterColumns": [{"type": "string", "jsonPath": ".a"}]}
    cases = [
        (config_map("a") | {"data": {"a b": ""}}, "data[a b]: Invalid value"),
        (with_metadata(annotations={"a": "x" * 2**18}), "metadata.annotations: Too long"),
        (with_metadata(ownerReferences=controllers), "Only one reference can have Controller"),
        (with_metadata(annotations={"a": True}), "cannot unmarshal bool"),
        (crd(versions=[columns]), "[0].name: Required"),
    ]
    for obj, expected in cases:
        assert expected in await errors_of(api, obj)
    assert validate_qualified_name("/a") == ["prefix part must be non-empty"]


async def test_kind_must_be_that_of_the_url(api: ApiContext) -> None:
    await create(api, crd())
    for obj, code in ((config_map("a"), 400), (widget(), 422)):
        with pytest.raises(ApiError) as caught:
            check_identity(target_of(api, obj), obj | {"kind": "Other"})
        assert caught.value.code == code


async def test_built_in_object_may_omit_its_kind_and_version(api: ApiContext) -> None:
    obj: Json = {"metadata": {"name": "a"}}
    check_identity(target_of(api, config_map("a")), obj)
    assert (obj["apiVersion"], obj["kind"]) == ("v1", "ConfigMap")


def test_built_in_values_are_decoded_by_their_type() -> None:
    maps = {kind: {"type": "object", "additionalProperties": {"type": kind}} for kind in ("string", "integer")}
    node = parse_node({"type": "object", "properties": maps | {"data": {"additionalProperties": {"format": "byte"}}}})
    errors: list[FieldError] = []
    decoded = coerce_value(node, {"string": {"a": None}, "integer": {"a": None}, "data": {"a": "!"}}, "", errors)
    assert (decoded["string"], decoded["integer"]) == ({"a": ""}, {"a": None})
    assert [each.field for each in errors] == ["data.a"]


async def test_changed_crd_spec_is_validated_again(api: ApiContext) -> None:
    with pytest.raises(ApiError, match=r"spec\.versions"):
        await edit(api, await create(api, crd()), {"spec": {"versions": [VERSION | {"name": "A_b"}, VERSION]}})


def test_path_with_an_empty_segment_names_no_resource() -> None:
    assert parse_path("/api/v1/namespaces//configmaps") is None


# Writes


@pytest.mark.parametrize(
    ("default", "has_subresource", "expected"),
    [(None, True, None), ({"phase": "New"}, True, {"phase": "New"}), ({"phase": "New"}, False, {"phase": "Mine"})],
)
async def test_client_sets_the_first_status_only_without_the_subresource(
    api: ApiContext, default: Json | None, has_subresource: bool, expected: Json | None
) -> None:
    await create(api, widget_crd(STATUS | {"default": default} if default else STATUS, has_subresource=has_subresource))
    assert (await create(api, widget(status={"phase": "Mine"}))).get("status") == expected


@pytest.mark.parametrize(("has_subresource", "generation"), [(True, 1), (False, 2)])
async def test_status_is_a_new_generation_only_without_the_subresource(
    api: ApiContext, has_subresource: bool, generation: int
) -> None:
    await create(api, widget_crd(STATUS, has_subresource=has_subresource))
    target = replace(
        target_of(api, await create(api, widget(metadata={"name": "a", "labels": {"a": "b"}})), "a"),
        subresource="status" * has_subresource,
    )
    await patch.patch(api, target, PatchType.MERGE, {"status": {"phase": "A"}}, WriteOptions("other"), ADMIN)
    stored = read(api, widget()) or {}
    assert (stored["status"], stored["metadata"]["generation"]) == ({"phase": "A"}, generation)
    assert {each["manager"] for each in stored["metadata"]["managedFields"]} == {"tester", "other"}


async def test_applied_fields_have_no_second_manager(api: ApiContext) -> None:
    target = target_of(api, config_map("a"), "a")
    for value in "12":
        result = await patch.patch(api, target, PatchType.APPLY, config_map("a", key=value), WriteOptions("me"), ADMIN)
        assert [each["operation"] for each in result.obj["metadata"]["managedFields"]] == ["Apply"]


async def test_concurrent_applies_of_a_new_object_all_succeed(api: ApiContext) -> None:
    target = target_of(api, config_map("a"), "a")
    results = await asyncio.gather(
        *(
            patch.patch(api, target, PatchType.APPLY, config_map("a", key="1"), WriteOptions(each), ADMIN)
            for each in "ab"
        )
    )
    assert [each.code for each in results] == [201, 200]


async def test_denied_apply_is_not_repeated_after_a_race(api: ApiContext, monkeypatch: pytest.MonkeyPatch) -> None:
    async def deny(*_: object, **__: object) -> None:
        await write.create_object(api, target, config_map("a"), WriteOptions("other"), ADMIN)
        raise ApiError(403, "Forbidden", "denied")

    target = target_of(api, config_map("a"), "a")
    monkeypatch.setattr(patch, "create_object", deny)
    with pytest.raises(ApiError, match="denied"):
        await patch.patch(api, target, PatchType.APPLY, config_map("a"), WriteOptions("me"), ADMIN)


def test_unknown_patch_type_is_unsupported() -> None:
    with pytest.raises(ApiError) as caught:
        patch.parse_patch_type(NAMESPACE, "text/plain")
    assert caught.value.code == 415


@pytest.mark.parametrize(
    ("media_type", "query", "scans"),
    [(JSON, {"fieldValidation": "Warn"}, 1), (JSON, {}, 0), ("application/yaml", {"fieldValidation": "Warn"}, 0)],
)
async def test_duplicate_keys_are_sought_only_in_json_and_on_request(
    api: ApiContext, media_type: str, query: dict[str, str], scans: int
) -> None:
    with spy(handlers, "find_duplicate_fields") as scan:
        response = await send(api, request("POST", PATH, orjson.dumps(config_map("a")), media_type, **query))
    assert (response.code, scan.call_count) == (201, scans)


async def test_result_of_a_deletion_is_a_status_even_for_a_table_client(api: ApiContext) -> None:
    await create(api, config_map("a"))
    response = await send(api, replace(request("DELETE", f"{PATH}/a"), accept=TABLE))
    assert orjson.loads(response.body)["kind"] == "Status"


async def test_namespace_terminates_without_empty_finalizers_unless_it_is_protected(api: ApiContext) -> None:
    target = target_of(
        api, await create(api, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a"}}), "a"
    )
    assert "finalizers" not in (await delete(api, target, DeleteOptions(), ADMIN)).obj["metadata"]
    with pytest.raises(ApiError) as caught:
        await delete(api, replace(target, name="default"), DeleteOptions(), ADMIN)
    assert caught.value.code == 403


def test_admission_request_locates_the_object() -> None:
    target, options = RequestTarget(NAMESPACE, "team", "a", "status"), WriteOptions("me", precondition_uid="uid")
    built = _build_request(Operation.DELETE, target, None, None, options, ADMIN)
    assert (built["namespace"], built["subResource"]) == ("team", "status")
    assert built["options"]["preconditions"] == {"uid": "uid"}


async def test_custom_resource_never_gets_the_rules_of_a_built_in_kind(api: ApiContext) -> None:
    assert api.get_strategy(replace(CUSTOM_RESOURCE_DEFINITION, custom=True)) is DEFAULT_STRATEGY


async def test_crd_is_validated_apart_from_other_writes(api: ApiContext) -> None:
    with spy(api.slow_executor, "run_in_thread") as run:
        await api.run_validation(RequestTarget(CUSTOM_RESOURCE_DEFINITION, "", "a"), 1, int)
    run.assert_called_once()


@pytest.mark.parametrize(
    ("expect", "version", "is_sent"),
    [("100-Continue", HttpVersion11, True), ("", HttpVersion11, False), ("100-continue", HttpVersion10, False)],
)
async def test_interim_response_is_sent_only_if_expected(expect: str, version: HttpVersion, is_sent: bool) -> None:
    received = Mock(headers={"Expect": expect}, version=version, writer=AsyncMock())
    await _send_continue(received)
    assert received.writer.write.called == is_sent


# Reads


async def test_only_readiness_fails_on_a_full_disk(api: ApiContext, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(api.store, "find_write_problem", AsyncMock(return_value="the disk is full"))
    assert [(await send(api, request("GET", each))).code for each in ("/readyz", "/version")] == [503, 200]


async def test_negated_selectors_select_the_other_objects(api: ApiContext) -> None:
    await create(api, with_metadata(labels={"a": ""}))
    target = target_of(api, await create(api, config_map("b")))
    with spy(selector, "decode_record") as decode:
        for options in (ListOptions(label_selector="!a"), ListOptions(field_selector="metadata.name!=a")):
            assert [each.key.name for each in (await list_page(api, target, options)).records] == ["b"]
    decode.assert_not_called()


async def test_next_page_of_an_unchanged_store_needs_no_history(api: ApiContext) -> None:
    for name in "ab":
        target = target_of(api, await create(api, config_map(name)))
    first = await list_page(api, target, ListOptions(limit=1))
    with spy(api.store, "records_at") as rebuild:
        second = await list_page(api, target, ListOptions(limit=1, continue_token=first.continue_token or ""))
    assert ([each.key.name for each in (*first.records, *second.records)], rebuild.call_count) == (["a", "b"], 0)


@pytest.mark.parametrize("limit", ["MAX_BATCH_ITEMS", "MAX_BATCH_BYTES"])
async def test_long_or_large_list_is_streamed(api: ApiContext, monkeypatch: pytest.MonkeyPatch, limit: str) -> None:
    await create(api, config_map("a"))
    monkeypatch.setattr(handlers, limit, 0)
    assert not isinstance(await Router(api, lambda _: None, {}).call(request("GET", PATH)), Response)


async def test_stored_object_is_sent_without_conversion(api: ApiContext) -> None:
    record, resource = await stored_record(api, config_map("a")), target_of(api, config_map("a")).resource
    assert encode_object(resource, record, ResponseFormat(), at_version=record.version) is record.body
    with spy(conversion, "convert_version") as convert:
        assert conversion.decode_record(resource, record) == record.object()
    convert.assert_not_called()


async def test_initial_events_replace_the_backlog_and_need_a_known_version(api: ApiContext) -> None:
    options = ListOptions(version=api.store.version, version_match="NotOlderThan", send_initial_events=True)
    options = replace(options, allow_bookmarks=True, timeout_s=1e-9)
    target = target_of(api, await create(api, config_map("a")))
    async with aclosing(watch.start(api, target, options, ResponseFormat()).chunks()) as chunks:
        assert b"".join([each async for each in chunks]).count(b'"ADDED"') == 1
    with pytest.raises(ApiError, match=r"(?i)too large"):
        watch.start(api, target, replace(options, version=api.store.version + 1), ResponseFormat())


# The registry


async def test_registry_changes_only_with_what_is_served(api: ApiContext) -> None:
    record = await stored_record(api, crd())
    generation = api.registry.generation
    await edit(api, crd(), {"metadata": {"labels": {"a": "b"}}})
    assert api.registry.generation == generation
    async with api.store.locked(record.key):
        await api.store.remove(record.key, record.object())
    assert api.registry.lookup_kind("example.com/v1", "Widget") is None


async def test_only_schemas_of_crds_are_checked_and_each_once(api: ApiContext) -> None:
    await create(api, crd())
    with spy(StructuralSchema, "parse") as parse:
        assert await errors_of(api, service(clusterIP="None")) == ""
        resource = target_of(api, widget()).resource
        assert api.registry.schema(resource) is api.registry.schema(resource)
    parse.assert_called_once()


async def test_ordinary_write_does_not_scan_watches_or_count_objects(api: ApiContext) -> None:
    router = Router(api, lambda _: None, {})
    router._handlers._watches[Mock()] = None
    api.store.add_listener(CrdFinalizer(api).on_event)
    target = target_of(api, await create(api, config_map("a")), "a")
    with spy(api.registry, "lookup") as lookup, spy(api.store, "size") as size:
        await delete(api, target, DeleteOptions(), ADMIN)
    assert (lookup.call_count, size.call_count) == (0, 0)


async def test_crd_is_served_as_last_written_and_only_while_established(api: ApiContext) -> None:
    stored = await edit(
        api, await create(api, crd()), {"spec": {"versions": [VERSION, VERSION | {"name": "v2", "storage": False}]}}
    )
    assert api.registry.lookup_kind("example.com/v2", "Widget")
    assert list(list_served_resources(stored | {"status": stored["status"] | {"conditions": []}})) == []


# Cleanup


async def test_collector_wakes_up_when_ownership_changes_or_a_deletion_starts(api: ApiContext) -> None:
    owner = await create(api, config_map("owner"))
    for name in "ab":
        await create(api, config_map(name, metadata={"ownerReferences": [reference(owner)]}))
    collector: Any = GarbageCollector(api)
    collector._queue = Mock()
    api.store.add_listener(collector.on_event)

    def enqueued() -> list[str]:
        names = [each.args[0].name for each in collector._queue.add.call_args_list]
        collector._queue.reset_mock()
        return names

    await edit(api, config_map("a"), {"data": {"a": "b"}})
    assert enqueued() == []
    await edit(api, config_map("a"), {"metadata": {"ownerReferences": None}})
    assert enqueued() == ["owner"]
    await delete(api, target_of(api, owner, "b"), DeleteOptions(), ADMIN)
    assert enqueued() == ["owner"]
    await delete(api, target_of(api, owner, "owner"), DeleteOptions(PropagationPolicy.ORPHAN), ADMIN)
    assert enqueued() == ["owner"]
    assert await collect(api, owner) is None


async def test_terminating_object_of_an_unserved_kind_is_no_namespace_error(api: ApiContext) -> None:
    record = encode_at(Key("example.com", "widgets", "default", "a"), 1, widget())
    assert await NamespaceController(api)._delete(record) == "widgets.example.com is not served"
    assert await NamespaceController(api)._delete(replace(record, terminating=True)) is None
