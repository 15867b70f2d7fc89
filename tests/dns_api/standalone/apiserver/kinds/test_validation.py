"""Field validation of the built-in kinds, without HTTP."""

from contextlib import aclosing
from dataclasses import replace
from unittest.mock import Mock

import pytest
from multidict import MultiDict

from dns_api.standalone.apiserver import watch
from dns_api.standalone.apiserver.context import ApiContext
from dns_api.standalone.apiserver.conversion import encode_record
from dns_api.standalone.apiserver.delete import DeleteOptions, delete
from dns_api.standalone.apiserver.read import list_page
from dns_api.standalone.apiserver.request import ADMIN, ApiRequest, ListOptions
from dns_api.standalone.apiserver.response import Response
from dns_api.standalone.apiserver.router import MAX_BODY_BYTES, Router
from dns_api.standalone.status import ApiError
from lib.kube.objects import has_condition
from tests.dns_api.standalone.apiserver.objects import (
    VERSION,
    api,
    crd,
    create,
    edit,
    errors_of,
    service,
    target_of,
    with_metadata,
)
from tests.dns_api.standalone.widget import Widgets, config_map

__all__ = ["api"]

EVENT_OWNER = {"apiVersion": "v1", "kind": "Event", "name": "a", "uid": "a"}


async def test_valid_objects_are_accepted(api: ApiContext) -> None:
    for obj in (
        service(type="ExternalName", externalName="example.com"),
        service(clusterIP="None"),
        crd(versions=[VERSION | {"deprecated": True, "deprecationWarning": "old"}]),
        with_metadata(ownerReferences=[EVENT_OWNER | {"apiVersion": "example.com/v1"}]),
    ):
        assert await errors_of(api, obj) == ""
    assert (await create(api, with_metadata(generateName="other-")))["metadata"]["name"] == "a"


async def test_each_mistake_has_its_own_error(api: ApiContext) -> None:
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "A.b"}}
    columns = VERSION | {"additionalPrinterColumns": [{"name": "a", "jsonPath": ".a"}]}
    cases = [
        (service(type="ExternalName"), "spec.externalName: Required", "spec.ports"),
        (service(ports=[{"port": 0}]), "between 1 and 65535", "protocol"),
        (service(ports=[{"port": 1, "protocol": "ICMP"}]), 'protocol: Unsupported value: "ICMP"', "65535"),
        (service(ports=[{"port": 1}], type="Other"), "spec.type: Unsupported value", "ports"),
        (config_map("a", big="x" * (2**20 + 1)), "may not be more than", "Required"),
        (crd(names={"plural": "widgets", "kind": "A_b"}), "may have mixed case", "Required"),
        (with_metadata(labels={"A_/b": ""}), "prefix part", "name part"),
        (with_metadata(labels={"a": 1}), "cannot unmarshal number", "Required"),
        (with_metadata(namespace="default") | {"data": {"a": 1}, "immutable": True}, "data.a", "Required"),
        (service(ports=[{"port": 1, "name": "a"}, {"port": 2, "name": "a"}]), "Duplicate value", "Required"),
        (crd(group=""), "spec.group: Required", "one dot"),
        (crd(group="example"), "at least one dot", "Required"),
        (crd(names={"plural": "widgets", "kind": ""}), "spec.names.kind: Required", "spec.names.kind: Invalid"),
        (crd() | {"metadata": {}}, "name or generateName is required", "must be spec.names.plural"),
        (crd(versions=[]), "spec.versions: Required", "Invalid"),
        (crd(versions=[columns]), "[0].type: Required", "must be one of"),
        (namespace, "lowercase RFC 1123 label", "must not contain dots"),
        (with_metadata(labels={"a/b/c": ""}), "optional DNS subdomain prefix", "prefix part"),
        (with_metadata(labels={"a/": ""}), "name part must be non-empty", "prefix part"),
        (with_metadata(finalizers=["orphan", "foregroundDeletion"]), "cannot be both set", "qualified"),
    ]
    for obj, expected, unexpected in cases:
        message = await errors_of(api, obj)
        assert (expected in message, unexpected in message) == (True, False), message


async def test_immutable_fields_stay(api: ApiContext) -> None:
    with pytest.raises(ApiError, match="immutable: Forbidden"):
        await edit(api, await create(api, config_map("a") | {"immutable": True}), {"immutable": False})
    with pytest.raises(ApiError, match=r"spec\.names\.kind.*immutable"):
        await edit(api, await create(api, crd()), {"spec": {"names": {"kind": "Gadget"}}})


async def test_crd_is_established_only_once_its_names_were_free(api: ApiContext) -> None:
    await create(api, crd())
    second = await create(api, crd("gadgets", names={"plural": "gadgets", "kind": "Gadget", "shortNames": ["wd"]}))
    assert not has_condition(await edit(api, second, {"metadata": {"labels": {"a": "b"}}}), "Established")
    assert has_condition(await edit(api, second, {"spec": {"names": {"shortNames": ["gd"]}}}), "Established")
    taken = await edit(api, second, {"spec": {"names": {"shortNames": ["wd"]}}})
    assert (has_condition(taken, "Established"), has_condition(taken, "NamesAccepted")) == (True, False)


async def test_server_sets_the_fields_that_clients_cannot(api: ApiContext) -> None:
    stored = await create(api, service(type="NodePort", ports=[{"port": 1}]) | {"status": {"conditions": []}})
    assert (stored["spec"]["externalTrafficPolicy"], stored["status"]) == ("Cluster", {"loadBalancer": {}})
    assert stored["metadata"]["managedFields"][0]["manager"] == "tester"
    stored = await create(api, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a"}})
    assert stored["metadata"]["labels"] == {"kubernetes.io/metadata.name": "a"}
    stored = await create(api, with_metadata(labels={"a": None}))
    assert ("data" in stored, stored["metadata"]["labels"]) == (False, {"a": ""})


async def test_generation_and_version_follow_real_changes(api: ApiContext) -> None:
    await create(api, Widgets("example.com", "default").crd)
    widget = await create(api, Widgets("example.com", "default").make("a"))
    assert (widget["metadata"]["generation"], widget["spec"]["color"]) == (1, "grey")
    assert await edit(api, widget, {"spec": {"size": 1}}) == widget
    assert (await edit(api, widget, {"spec": {"size": 2}}))["metadata"]["generation"] == 2
    with pytest.raises(ApiError, match="does not match the name on the URL"):
        await edit(api, widget, {"metadata": {"name": "b"}})


async def test_crd_with_a_conflict_serves_nothing(api: ApiContext) -> None:
    await create(api, crd())
    await create(api, crd("gadgets", names={"plural": "gadgets", "kind": "Gadget", "shortNames": ["wd"]}))
    assert api.registry.lookup_kind("example.com/v1", "Gadget") is None


async def test_watch_cannot_start_at_a_version_of_another_database(api: ApiContext) -> None:
    options = ListOptions(version=api.store.version + 1)
    with pytest.raises(ApiError) as caught:
        watch.start(api, target_of(api, config_map("a")), options, Mock())
    assert caught.value.code == 410


@pytest.mark.parametrize(("size", "code"), [(1, 405), (MAX_BODY_BYTES + 1, 413)])
async def test_requests_of_this_process_have_the_same_limits(api: ApiContext, size: int, code: int) -> None:
    request = ApiRequest("POST", "/version", MultiDict(), bytes(size), "application/json", "application/json", "test")
    response = await Router(api, lambda _: None, {}).call(request)
    assert isinstance(response, Response)
    assert response.code == code


async def test_continued_list_does_not_repeat_a_selected_name(api: ApiContext) -> None:
    for name in "ab":
        target = target_of(api, await create(api, config_map(name)))
    first = await list_page(api, target, ListOptions(limit=1))
    options = ListOptions(continue_token=first.continue_token or "")
    pages = [await list_page(api, target, replace(options, field_selector=f"metadata.name={each}")) for each in "ab"]
    assert [len(each.records) for each in pages] == [0, 1]
    assert encode_record(target.resource, first.records[0]) is first.records[0].body  # It is not encoded again.


async def test_schema_is_compiled_once_and_deletion_is_a_new_generation(api: ApiContext) -> None:
    target = target_of(api, config_map("a"))
    assert api.registry.schema(target.resource) is api.registry.schema(target.resource)
    target = target_of(api, await create(api, crd()), "widgets.example.com")
    assert (await delete(api, target, DeleteOptions(), ADMIN)).obj["metadata"]["generation"] == 2


async def test_idle_watch_sends_bookmarks(api: ApiContext, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(watch, "BOOKMARK_INTERVAL_S", 0)
    options = ListOptions(version=api.store.version, allow_bookmarks=True, timeout_s=5)
    stream = watch.start(api, target_of(api, config_map("a")), options, Mock(table=None))
    async with aclosing(stream.chunks()) as chunks:
        assert b"BOOKMARK" in await anext(chunks)
