"""Tests for resolving resource type arguments."""

from collections.abc import AsyncIterator

import pytest
from aiohttp import web

from dns_api.cli.objects.arguments import ResourceArg, parse_resource_args
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.discovery import ResourceMapper
from lib.kube.client import Client
from lib.kube.discovery import ApiResource
from lib.kube.objects import ResourceRef
from lib.kube.transport import ClientConfig
from tests.lib.kube.fake_api import FakeApi, Request


def kind(group: str, plural: str, name: str, *short_names: str, categories: tuple[str, ...] = ()) -> ApiResource:
    ref = ResourceRef(group, "v1", plural, name)
    return ApiResource(ref, name.lower(), short_names, categories, frozenset({"get", "list"}))


ZONES = kind("dns.appthrust.io", "zones", "Zone", categories=("dns",))
RECORD_SETS = kind("dns.appthrust.io", "recordsets", "RecordSet", "rrset", categories=("dns",))
OTHER_ZONES = kind("a.example.com", "zones", "Zone", "z")
EVENTS = kind("", "events", "Event", "ev")
LATER_EVENTS = kind("events.k8s.io", "events", "Event", "ev")
KINDS = ResourceMapper([EVENTS, LATER_EVENTS, OTHER_ZONES, ZONES, RECORD_SETS])


@pytest.mark.parametrize(
    ("arg", "found"),
    [
        ("zones", [ZONES]),
        ("Zone", [ZONES]),
        ("zones.dns.appthrust.io", [ZONES]),
        ("zone.v1.dns.appthrust.io", [ZONES]),
        ("zones.a.example.com", [OTHER_ZONES]),
        ("z", [OTHER_ZONES]),
        ("events", [EVENTS]),
        ("events.v1", [EVENTS]),
        ("ev.events.k8s.io", [LATER_EVENTS]),
        ("RRSET", [RECORD_SETS]),
        ("dns", [ZONES, RECORD_SETS]),
    ],
)
def test_resolve_accepts_names_short_names_and_categories(arg: str, found: list[ApiResource]) -> None:
    assert KINDS.resolve(arg) == found


def test_resolve_rejects_unknown_types() -> None:
    for arg in ("", "zonez", ".", "zones.", "zones.v2.dns.appthrust.io"):
        with pytest.raises(CommandError, match="unknown resource type"):
            KINDS.resolve(arg)


@pytest.mark.parametrize(
    ("args", "expected"),
    [
        (["zones"], [ResourceArg(ZONES)]),
        (["zones,rrset"], [ResourceArg(ZONES), ResourceArg(RECORD_SETS)]),
        (["zones,zone,dns"], [ResourceArg(ZONES), ResourceArg(RECORD_SETS)]),
        (["zone", "a", "b", "a"], [ResourceArg(ZONES, "a"), ResourceArg(ZONES, "b")]),
        (["zone,rrset", "a"], [ResourceArg(ZONES, "a"), ResourceArg(RECORD_SETS, "a")]),
        (["rrset/b", "zone/a"], [ResourceArg(RECORD_SETS, "b"), ResourceArg(ZONES, "a")]),
    ],
)
def test_resource_args_are_parsed_and_deduplicated(args: list[str], expected: list[ResourceArg]) -> None:
    assert parse_resource_args(KINDS, args) == expected


@pytest.mark.parametrize("args", [[], ["zone/a", "b"], ["zone/"], ["/a"], ["zone/a/b"], ["zone", ""], [""]])
def test_malformed_resource_args_are_rejected(args: list[str]) -> None:
    with pytest.raises(CommandError):
        parse_resource_args(KINDS, args)


def test_for_kind_matches_group_and_kind() -> None:
    assert KINDS.for_kind("dns.appthrust.io/v1alpha9", "Zone") == ZONES
    assert KINDS.for_kind("v1", "Event") == EVENTS
    with pytest.raises(CommandError, match="does not serve kind 'Zone' in 'v1'"):
        KINDS.for_kind("v1", "Zone")


@pytest.fixture
async def legacy_api() -> AsyncIterator[FakeApi]:
    """A server without aggregated discovery."""
    documents: dict[str, object] = {
        "/api": {"kind": "APIVersions", "versions": ["v1"]},
        "/apis": {
            "kind": "APIGroupList",
            "groups": [{"name": "x.io", "preferredVersion": {"groupVersion": "x.io/v1"}}],
        },
        "/api/v1": {"resources": [{"name": "nodes", "kind": "Node", "namespaced": False, "verbs": ["list"]}]},
        "/apis/x.io/v1": {"resources": [{"name": "things", "kind": "Thing", "namespaced": True, "shortNames": ["th"]}]},
    }

    def answer(request: Request) -> web.Response:
        return web.json_response(documents[request.path])

    async with FakeApi() as server:
        server.intercept(answer)
        yield server


async def test_discovery_falls_back_to_per_group_requests(legacy_api: FakeApi) -> None:
    async with Client(ClientConfig(legacy_api.url)) as client:
        kinds = await ResourceMapper.discover(client)
    (things,) = kinds.resolve("th")
    assert (things.label, things.ref.namespaced) == ("thing.x.io", True)
    (nodes,) = kinds.resolve("node")
    assert nodes.ref == ResourceRef("", "v1", "nodes", "Node", namespaced=False)
    assert "APIGroupDiscoveryList" in legacy_api.requests[0].headers["Accept"]
