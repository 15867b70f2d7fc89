"""Tests that one hostile object neither breaks a list or watch nor makes it use much memory."""

from typing import Any

import orjson
import pytest
from aiohttp import web
from hypothesis import given

from lib.kube import client as client_module
from lib.kube.client import Client
from lib.kube.decoding import MAX_DEPTH, UnreadableObject, decode_document, is_readable, salvage
from lib.kube.errors import Unreadable
from lib.kube.objects import MAX_METADATA_ENTRIES, ObjectMeta
from lib.kube.transport import ClientConfig
from tests.lib.kube.fake_api import FakeApi
from tests.lib.kube.informers import key, run_informer, thing
from tests.lib.kube.strategies import JSON
from tests.lib.kube.things import COLLECTION, THINGS
from tests.lib.kube.virtual_loop import eventually


def nested(depth: int) -> bytes:
    return b'{"f:a":' * depth + b'"]}\\""' + b"}" * depth


POISONS = {
    "deeper than the encoder allows": nested(300),
    "deeper than the decoder allows": nested(1100),
    "as deep as kube-apiserver allows": b"[" * 9990 + b"]" * 9990,
    "invalid UTF-8": b'{"f:\xff":{}}',
    "lone surrogate": b'"\\ud800"',
}
poisons = pytest.mark.parametrize("poison", POISONS.values(), ids=POISONS)


def stored(name: str, *, managed_fields: bytes = b"{}", extra: bytes = b"null", version: int = 500) -> bytes:
    obj = thing(name, 7)
    obj["metadata"] |= {"uid": name, "resourceVersion": str(version), "managedFields": [{"fieldsV1": "FIELDS"}]}
    obj["spec"]["extra"] = "EXTRA"
    return orjson.dumps(obj).replace(b'"FIELDS"', managed_fields).replace(b'"EXTRA"', extra)


def serve_list(api: FakeApi, *items: bytes) -> None:
    body = b'{"metadata":{"resourceVersion":"500"},"items":[%s]}' % b",".join(items)
    api.intercept(lambda request: web.Response(body=body) if request.is_list else None)


@poisons
async def test_list_skips_and_names_only_the_unreadable_object(api: FakeApi, poison: bytes) -> None:
    serve_list(api, stored("before"), stored("bad", extra=poison), stored("fields", managed_fields=poison))
    warnings: list[str] = []
    async with Client(ClientConfig(api.url), warn=warnings.append) as client:
        listing = await client.list(THINGS)
    assert [each["metadata"]["name"] for each in listing.items] == ["before", "fields"]
    assert [each["metadata"]["name"] for each in listing.unreadable] == ["bad"]
    assert ["managedFields" in each["metadata"] for each in listing.items] == [True, False]
    assert "Thing ns/bad is skipped" in warnings[0]
    assert "managedFields of Thing ns/fields is ignored" in warnings[1]


@poisons
async def test_informer_syncs_and_knows_that_the_object_exists(api: FakeApi, client: Client, poison: bytes) -> None:
    serve_list(api, stored("bad", extra=poison), stored("good"))
    async with run_informer(client) as recorder:
        assert recorder.state == {"good": 7}
        assert list(recorder.informer.undecodable) == [key("bad")]


@poisons
async def test_watch_continues_past_an_unreadable_object(api: FakeApi, client: Client, poison: bytes) -> None:
    api.put(COLLECTION, thing("bad", 1))
    async with run_informer(client) as recorder:
        await eventually(lambda: api.watch_count == 1)
        recorder.drain()
        api.send_raw(b'{"type":"MODIFIED","object":%s}\n' % stored("bad", extra=poison, version=501))
        api.send_raw(b'{"type":"ADDED","object":%s}\n' % stored("good", version=502))
        await eventually(lambda: "good" in recorder.state)
        assert recorder.state == {"bad": 1, "good": 7}

        api.send_raw(b'{"type":"DELETED","object":%s}\n' % stored("bad", extra=poison, version=503))
        await eventually(lambda: recorder.state == {"good": 7})
        assert not recorder.informer.undecodable


async def test_unreadable_object_can_be_deleted_but_not_read(api: FakeApi, client: Client) -> None:
    api.intercept(lambda request: web.Response(body=stored("bad", extra=nested(1100))))
    with pytest.raises(Unreadable, match="Thing ns/bad"):
        await client.get(THINGS, namespace="ns", name="bad")
    await client.delete(THINGS, namespace="ns", name="bad")


async def test_table_keeps_the_row_of_an_unreadable_object(api: FakeApi, client: Client) -> None:
    body = b'{"kind":"Table","rows":[{"cells":["bad"],"object":%s}]}' % stored("bad", managed_fields=nested(1100))
    api.intercept(lambda request: web.Response(body=body))
    (row,) = (await client.get_table(THINGS))["rows"]
    assert (row["cells"], row["object"]["metadata"]["name"]) == (["bad"], "bad")


async def test_decoder_that_exhausts_the_stack_fails_alone(api: FakeApi, client: Client) -> None:
    def overflow(size: int) -> list[int]:
        return overflow(size) if size == 2 else [size]

    api.put(COLLECTION, thing("bad", 2))
    api.put(COLLECTION, thing("good", 1))
    async with run_informer(client, wait=False) as recorder:
        recorder.informer.add_index("recursive", overflow)
        await recorder.informer.synced.wait()
        assert (recorder.state, list(recorder.informer.undecodable)) == ({"good": 1}, [key("bad")])


def test_depth_limit_is_exact() -> None:
    assert is_readable(orjson.loads(nested(MAX_DEPTH)))
    assert not is_readable(orjson.loads(nested(MAX_DEPTH + 1)))


@given(JSON)
def test_neighbour_of_an_unreadable_object_is_decoded_exactly(value: object) -> None:
    neighbour, bad = decode_document(b"[%s,%s]" % (orjson.dumps(value), stored("bad", extra=nested(1100)))).value
    assert neighbour == value
    assert isinstance(salvage(bad), UnreadableObject)


@pytest.mark.parametrize("body", [b"", b"[" * 5000, b"]" * 5000, b'["' + b"x" * 5000, nested(1100) + b"}"])
def test_malformed_document_is_an_error(body: bytes) -> None:
    with pytest.raises(ValueError, match=r"unbalanced|Expecting"):
        decode_document(body)


async def test_pages_are_bounded_by_size(api: FakeApi, client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(client_module, "MAX_PAGE_BYTES", 8000)
    sizes = [10] * 20 + [3000] * 6 + [20_000] + [10] * 60
    for number, size in enumerate(sizes):
        api.put(COLLECTION, thing(f"t{number:03}", "x" * size))
    pages = [page.items async for page in client.list_pages(THINGS, limit=16)]
    assert [len(each["spec"]["size"]) for page in pages for each in page] == sizes
    assert all(len(page) == 1 or len(orjson.dumps(page)) <= 8000 for page in pages)
    assert api.requests[-1].query["limit"] == "16", "pages grow again after the large objects"


def parse_metadata(**metadata: Any) -> ObjectMeta:
    return ObjectMeta.parse({"metadata": {"name": "a", **metadata}, "spec": {"ttl": 60}})


def test_only_the_annotations_in_use_are_kept() -> None:
    used = ["dns.appthrust.io/a", "hosted.dns.appthrust.io/a", "external-dns.kubernetes.io/ttl"]
    used += ["external-dns.alpha.kubernetes.io/ttl", "kubernetes.io/ingress.class"]
    unused = ["xdns.appthrust.io/a", "kubectl.kubernetes.io/last-applied-configuration", *map(str, range(40_000))]
    annotations = dict.fromkeys([*used, *unused], "")
    assert list(parse_metadata(annotations=annotations).annotations) == used
    everything = ObjectMeta.parse({"metadata": {"name": "a", "annotations": annotations}}, all_annotations=True)
    assert everything.annotations == annotations


@pytest.mark.parametrize("field", ["labels", "annotations", "finalizers", "ownerReferences"])
def test_metadata_with_too_many_entries_is_rejected(field: str) -> None:
    def entries(count: int) -> object:
        names = [f"dns.appthrust.io/{number}" for number in range(count)]
        lists = {"finalizers": names, "ownerReferences": [{"uid": name} for name in names]}
        return lists.get(field, dict.fromkeys(names, ""))

    parse_metadata(**{field: entries(MAX_METADATA_ENTRIES)})
    with pytest.raises(ValueError, match=f"metadata.{field}: must have at most"):
        parse_metadata(**{field: entries(MAX_METADATA_ENTRIES + 1)})


def test_field_managers_are_bounded() -> None:
    owned: dict[str, Any] = {"f:spec": {"f:ttl": {}, "f:invented": {}}}
    entries = [{"manager": f"m{number:03}", "fieldsV1": owned} for number in range(100)]
    managers = parse_metadata(managedFields=entries).spec_managers
    assert (len(managers), managers[0]) == (16, ("m099", ("ttl",)))


@pytest.mark.parametrize(("owned", "expected"), [({}, ()), ({"f:addresses": {}}, ("a",))])
def test_manager_that_owns_no_value_in_an_object_does_not_own_the_field(
    owned: dict[str, Any], expected: tuple[str, ...]
) -> None:
    entry = {"manager": "m", "fieldsV1": {"f:spec": {"f:a": owned}}}
    obj = {"metadata": {"name": "n", "managedFields": [entry]}, "spec": {"a": {"addresses": ["192.0.2.1"]}}}
    assert ObjectMeta.parse(obj).spec_managers == (("m", expected),)
