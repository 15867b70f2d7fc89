from typing import Any

import pytest
from aiohttp import web

from lib.kube.client import Client
from lib.kube.discovery import Discovery
from lib.kube.errors import ResourceNotServed
from lib.kube.objects import ResourceRef
from tests.lib.kube.fake_api import FakeApi, Request


def entry(name: str, kind: str, **more: Any) -> dict[str, Any]:
    return {"name": name, "kind": kind, "namespaced": True, "verbs": ["get", "list"], **more}


@pytest.fixture
def served(api: FakeApi) -> dict[str, Any]:
    """The discovery documents of the server, by path; a test may change them."""
    documents: dict[str, Any] = {
        "/apis": {
            "groups": [
                {"name": "x.io", "preferredVersion": {"groupVersion": "x.io/v1"}},
                {"name": "apps", "preferredVersion": {"groupVersion": "apps/v1"}},
            ]
        },
        "/api/v1": {"resources": [entry("configmaps", "ConfigMap", singularName="configmap", shortNames=["cm"])]},
        "/apis/apps/v1": {"resources": [entry("deployments", "Deployment"), entry("deployments/scale", "Scale")]},
        "/apis/x.io/v1": {"resources": [entry("things", "Thing", namespaced=False)]},
    }

    def answer(request: Request) -> web.Response:
        found = documents.get(request.path)
        return web.json_response(found) if found else web.Response(status=404, text="404 page not found\n")

    api.intercept(answer)
    return documents


async def test_resolve_kind_returns_the_resource(served: dict[str, Any], client: Client) -> None:
    discovery = Discovery(client)
    thing = await discovery.resolve_kind("x.io/v1", "Thing")
    assert thing == ResourceRef("x.io", "v1", "things", "Thing", namespaced=False)
    assert await discovery.resolve_kind("v1", "ConfigMap") == ResourceRef("", "v1", "configmaps", "ConfigMap")


async def test_cache_is_refreshed_only_on_a_miss(api: FakeApi, served: dict[str, Any], client: Client) -> None:
    discovery = Discovery(client)
    with pytest.raises(ResourceNotServed, match=r"kind 'Other' in 'x\.io/v1'"):
        await discovery.resolve_kind("x.io/v1", "Other")
    served["/apis/x.io/v1"]["resources"].append(entry("others", "Other"))
    assert (await discovery.resolve_kind("x.io/v1", "Other")).plural == "others"
    request_count = len(api.requests)
    await discovery.resolve_kind("x.io/v1", "Other")
    assert len(api.requests) == request_count


async def test_unknown_group_raises_resource_not_served(served: dict[str, Any], client: Client) -> None:
    with pytest.raises(ResourceNotServed, match=r"kind 'Thing' in 'y\.io/v1'"):
        await Discovery(client).resolve_kind("y.io/v1", "Thing")


async def test_unserved_version_error_lists_available_versions(served: dict[str, Any], client: Client) -> None:
    served["/apis/x.io"] = {"versions": [{"groupVersion": f"x.io/{version}"} for version in ("v2", "v1", "v0")]}
    served["/apis/x.io/v2"] = {"resources": [entry("others", "Other")]}
    with pytest.raises(ResourceNotServed) as rejected:
        await Discovery(client).resolve_kind("x.io/v3", "Thing")
    assert rejected.value.message == "the server does not serve kind 'Thing' in 'x.io/v3'; available in 'x.io/v1'"


async def test_preferred_resources_list_core_first_without_subresources(served: dict[str, Any], client: Client) -> None:
    del served["/apis/x.io/v1"]  # Simulate a group that is removed during discovery.
    served["/api"] = {"kind": "APIVersions", "versions": ["v1"]}
    found = await Discovery(client).list_preferred_resources()
    assert [resource.ref.plural for resource in found] == ["configmaps", "deployments"]
    assert (found[0].singular, found[0].short_names) == ("configmap", ("cm",))
    assert found[0].verbs == {"get", "list"}
    assert found[1].label == "deployment.apps"
