"""Paths, query parameters and media types, without a server."""

import socket
import threading
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import pytest
from multidict import MultiDict

from dns_api.standalone import discovery, status
from dns_api.standalone.apiserver import scheduling
from dns_api.standalone.apiserver.decoding import decode_json, decode_object
from dns_api.standalone.apiserver.delete import parse_delete_options
from dns_api.standalone.apiserver.kinds.crd import build_condition
from dns_api.standalone.apiserver.kinds.resources import EVENT, NAMESPACE
from dns_api.standalone.apiserver.request import OWNER, parse_list_options
from dns_api.standalone.apiserver.router import ResourcePath, _check_path, _negotiate_media_type, parse_path
from dns_api.standalone.apiserver.security import server_names
from dns_api.standalone.apiserver.selector import build_matcher, parse_field_selector
from dns_api.standalone.apiserver.server import ApiServer
from dns_api.standalone.apiserver.watch import _filter_event
from dns_api.standalone.openapi import swagger, v3
from dns_api.standalone.schema.errors import required
from dns_api.standalone.status import ApiError
from dns_api.standalone.store.record import EventType
from lib.base.untrusted import to_json_value
from lib.kube.objects import field_text

AGGREGATED = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"


@pytest.mark.parametrize(("value", "policy"), [("true", "Orphan"), ("false", "Background"), ("", None)])
def test_orphan_dependents_selects_a_policy(value: str, policy: str | None) -> None:
    assert parse_delete_options(None, MultiDict(orphanDependents=value)).propagation == policy


def test_limit_must_have_ascii_digits() -> None:
    with pytest.raises(ApiError, match="non-negative integer"):
        parse_list_options(MultiDict(limit="²"))


def test_only_namespaces_contain_resources() -> None:
    path = parse_path("/apis/x.io/v1/things/a/scale")
    assert path is not None
    assert (path.namespace, path.plural, path.subresource) == ("", "things", "scale")
    assert parse_path("/apis/x.io/v1/things/a/status/more") is None


@pytest.mark.parametrize(
    ("path", "accept", "is_aggregated"),
    [
        ("/apis", AGGREGATED, True),
        ("/version", AGGREGATED, False),
        ("/apis", AGGREGATED.replace("v2", "v2beta1"), False),
        ("/apis", "application/json;v=v2", False),
    ],
)
def test_aggregated_discovery_is_served_on_request(path: str, accept: str, is_aggregated: bool) -> None:
    assert (_negotiate_media_type(path, accept) == discovery.AGGREGATED_CONTENT_TYPE) == is_aggregated


def test_unserved_groups_have_no_discovery_document() -> None:
    assert [discovery.build_api_group([EVENT], each) for each in ("", "x.io")] == [None, None]
    assert discovery.build_resource_list([EVENT], "x.io/v1") is None


@pytest.mark.parametrize("resource", [None, EVENT])
def test_unknown_media_type_lists_the_supported_ones(resource: None) -> None:
    with pytest.raises(ApiError, match=r"application/vnd\.kubernetes\.protobuf") as caught:
        decode_object(b"{}", "text/plain", resource, OWNER)
    assert caught.value.code == 415


def test_only_exact_floats_become_integers() -> None:
    assert [type(to_json_value(each)) for each in (1.0, 1.5, 1e300)] == [int, float, float]
    assert type(decode_json(b"[1.0]", OWNER)[0]) is int


def test_boolean_fields_are_selected_by_their_json_text() -> None:
    assert [field_text({"a": each}, "a") for each in (True, False)] == ["true", "false"]


def test_transition_time_changes_with_the_status() -> None:
    previous = {"status": "True", "lastTransitionTime": "then"}
    conditions = [build_condition(previous, "Established", each, "", "", "now") for each in ("True", "False")]
    assert [each["lastTransitionTime"] for each in conditions] == ["then", "now"]


def test_url_of_an_ipv6_listener_has_brackets() -> None:
    assert ApiServer(Path(), "::", 1).url == "https://[::1]:1"


def test_namespaced_object_needs_its_namespace_in_the_path() -> None:
    with pytest.raises(ApiError):
        _check_path(ResourcePath("", "v1", "events", "", "a", ""), EVENT)


def test_selectors() -> None:
    assert not parse_field_selector("a!=b")[0].matches("b")
    record = Mock(labels={"a": ""}, key=Mock(namespace="ns"), body=b'{"metadata":{"namespace":"ns"}}')
    for labels, fields, expected in (("a", "metadata.namespace=ns", True), ("!a", "", False), ("b", "", False)):
        matches = build_matcher(EVENT, labels, fields)
        assert matches is not None
        assert matches(record) is expected


@pytest.mark.parametrize(("before", "after"), [(True, False), (False, True), (False, False)])
def test_deletion_is_sent_to_watches_that_selected_either_state(before: bool, after: bool) -> None:
    event = Mock(type=EventType.DELETED, previous=before, record=after)
    assert _filter_event(bool, event)[0] == (EventType.DELETED if before or after else None)


def test_batches_are_bounded_and_never_empty() -> None:
    large, count = scheduling.MAX_BATCH_BYTES + 1, scheduling.MAX_BATCH_ITEMS
    assert list(map(len, scheduling.split_batches([large, *[1] * (count + 1)], int))) == [1, count, 1]


@pytest.mark.real_process  # The simulator has no threads.
async def test_only_small_work_runs_on_the_event_loop() -> None:
    executor, sizes = scheduling.SerialExecutor(), (1, scheduling.MAX_INLINE_BYTES + 1)
    assert [await executor.run(each, threading.get_ident) == threading.get_ident() for each in sizes] == [True, False]


def test_public_listener_is_certified_for_the_hostname(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(socket, "getfqdn", lambda: "dns.example.com")
    monkeypatch.setattr(socket, "getaddrinfo", Mock(side_effect=OSError))
    assert ["dns.example.com" in server_names(each) for each in ("0.0.0.0", "127.0.0.1")] == [True, False]


def test_errors_name_the_group_and_list_several_causes() -> None:
    thing, missing = replace(EVENT, group="x.io"), required("a")
    error = status.invalid_object(thing, "one", [missing])
    assert error.message == 'Event.x.io "one" is invalid: a: Required value'
    assert (set(error.details or {}), thing.group_resource) == ({"name", "group", "kind", "causes"}, "events.x.io")
    assert status.kind_conflict(thing, "one", "").details == {"name": "one", "group": "x.io", "kind": "Event"}
    assert status.invalid_options("Options", missing).message.endswith("is invalid: a: Required value")


def test_discovery_lists_aliases_and_subresources() -> None:
    entry = discovery._build_aggregated_entry(replace(NAMESPACE, categories=("all",)))
    assert (entry["shortNames"], entry["categories"]) == (["ns"], ["all"])
    assert [each["subresource"] for each in entry["subresources"]] == ["finalize", "status"]
    assert "storageVersionHash" in discovery._build_legacy_entries(NAMESPACE)[0]


def test_openapi_expresses_unions_as_each_version_can() -> None:
    assert v3.component_name(EVENT, "Event") == "io.k8s.api.core.v1.Event"
    converted = v3._with_int_or_string({"properties": {"port": {"x-kubernetes-int-or-string": True}}})
    assert "allOf" in converted["properties"]["port"]
    assert b"int-or-string" in swagger._encode_schema({"format": "int-or-string"})
    assert b"string" not in swagger._encode_schema({"type": "string", "nullable": True})
    open_object = {"type": "object", "properties": {"known": {}}, "x-kubernetes-preserve-unknown-fields": True}
    assert b"known" not in swagger._encode_schema(open_object).replace(b"unknown", b"")
