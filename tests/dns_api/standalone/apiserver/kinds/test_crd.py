"""Tests for CRD validation, serving and deletion."""

import copy
import secrets
from collections.abc import AsyncIterator
from typing import Any

import pytest

from dns_api.standalone.apiserver.server import ApiServer
from tests.dns_api.standalone.rest_client import Response, RestClient
from tests.dns_api.standalone.widget import CRDS, Widgets


@pytest.fixture
async def unserved(rest: RestClient, namespace: str) -> AsyncIterator[Widgets]:
    """Provide a kind whose CRD has not been created yet."""
    kind = Widgets(group=f"g{secrets.token_hex(4)}.example.com", namespace=namespace)
    yield kind
    await rest.delete(kind.crd_path)


def established(reply: Response) -> bool:
    conditions = reply.body.get("status", {}).get("conditions") or ()
    return any(each["type"] == "Established" and each["status"] == "True" for each in conditions)


async def test_crd_becomes_established(rest: RestClient, unserved: Widgets) -> None:
    assert (await rest.get(unserved.path)).code == 404
    (await rest.post(CRDS, unserved.crd)).ok()
    body = await rest.wait_until(unserved.crd_path, established)
    conditions = {each["type"]: each for each in body["status"]["conditions"]}
    assert (conditions["NamesAccepted"]["status"], conditions["NamesAccepted"]["reason"]) == ("True", "NoConflicts")
    assert conditions["Established"]["reason"] == "InitialNamesAccepted"
    names = {
        "plural": "widgets",
        "singular": "widget",
        "kind": "Widget",
        "listKind": "WidgetList",
        "shortNames": ["wd"],
    }
    assert body["status"]["acceptedNames"] == names
    assert body["status"]["storedVersions"] == ["v1"]
    assert body["spec"]["names"] == names
    assert body["spec"]["conversion"] == {"strategy": "None"}


async def test_custom_resource_appears_in_discovery(rest: RestClient, widgets: Widgets) -> None:
    (resource, status) = (await rest.get(f"/apis/{widgets.api_version}")).ok()["resources"]
    assert (resource["name"], resource["kind"], resource["shortNames"]) == ("widgets", "Widget", ["wd"])
    assert status["name"] == "widgets/status"


async def test_deleting_crd_deletes_its_objects(rest: RestClient, widgets: Widgets) -> None:
    (await rest.post(widgets.path, widgets.make("one"))).ok()
    (await rest.delete(widgets.crd_path)).ok()
    await rest.wait_deleted(widgets.crd_path)
    await rest.wait_deleted(widgets.path)
    (await rest.post(CRDS, widgets.crd)).ok()
    body = await rest.wait_until(widgets.path, lambda reply: reply.code == 200)
    assert body["items"] == []


async def test_crd_deletion_waits_for_object_finalizers(rest: RestClient, widgets: Widgets) -> None:
    (await rest.post(widgets.path, widgets.make("held", metadata={"finalizers": ["example.com/hold"]}))).ok()
    (await rest.delete(widgets.crd_path)).ok()
    await rest.wait_until(widgets.object_path("held"), lambda reply: "deletionTimestamp" in reply.body["metadata"])
    definition = (await rest.get(widgets.crd_path)).ok()
    conditions = {each["type"]: each["status"] for each in definition["status"]["conditions"]}
    assert conditions["Terminating"] == "True"
    message = (await rest.post(widgets.path, widgets.make("late"))).assert_error(403, "Forbidden")
    assert "create not allowed while custom resource definition is terminating" in message
    (await rest.patch(widgets.object_path("held"), {"metadata": {"finalizers": None}})).ok()
    await rest.wait_deleted(widgets.crd_path)


async def test_updated_crd_schema_is_enforced(rest: RestClient, widgets: Widgets) -> None:
    (await rest.post(widgets.path, widgets.make("one"))).ok()
    path = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/size/minimum"
    operations = [{"op": "replace", "path": path, "value": 10}]
    (await rest.patch(widgets.crd_path, operations, "application/json-patch+json")).ok()
    await rest.wait_until(widgets.path, lambda reply: reply.code == 200)

    async def is_rejected() -> bool:
        return (await rest.post(widgets.path, widgets.make("two"), dryRun="All")).code == 422

    for _ in range(500):
        if await is_rejected():
            break
    else:
        raise AssertionError("the new schema is not in effect")
    (await rest.patch(widgets.object_path("one"), {"metadata": {"labels": {"old": "valid"}}})).ok()
    assert (await rest.patch(widgets.object_path("one"), {"spec": {"size": 2}})).code == 422


async def test_in_flight_request_does_not_cache_stale_schema(
    rest: RestClient, server: ApiServer, widgets: Widgets
) -> None:
    registry = server._registry
    assert registry is not None
    earlier = registry.lookup(widgets.group, widgets.version, widgets.plural)
    assert earlier is not None
    path = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/size/minimum"
    operations = [{"op": "replace", "path": path, "value": 10}]
    (await rest.patch(widgets.crd_path, operations, "application/json-patch+json")).ok()
    assert registry.schema(earlier) is not None
    assert (await rest.post(widgets.path, widgets.make("two"), dryRun="All")).code == 422


async def test_crd_versions_share_objects(rest: RestClient, unserved: Widgets) -> None:
    definition = unserved.crd
    (first,) = definition["spec"]["versions"]
    definition["spec"]["versions"] = [first, copy.deepcopy(first) | {"name": "v2", "storage": False}]
    (await rest.post(CRDS, definition)).ok()
    newer = Widgets(unserved.group, unserved.namespace, version="v2")
    await rest.wait_until(newer.path, lambda reply: reply.code == 200)
    created = (await rest.post(unserved.path, unserved.make("one"))).ok()
    shown = (await rest.get(newer.object_path("one"))).ok()
    assert shown["apiVersion"] == newer.api_version
    assert shown["spec"] == created["spec"]
    assert shown["metadata"]["resourceVersion"] == created["metadata"]["resourceVersion"]
    assert (await rest.get(newer.path)).ok()["items"] == [shown]
    patched = (await rest.patch(newer.object_path("one"), {"spec": {"size": 7}})).ok()
    assert patched["apiVersion"] == newer.api_version
    assert (await rest.get(unserved.object_path("one"))).ok()["spec"]["size"] == 7


async def test_unserved_version_returns_404(rest: RestClient, unserved: Widgets) -> None:
    definition = unserved.crd
    (first,) = definition["spec"]["versions"]
    definition["spec"]["versions"] = [first, copy.deepcopy(first) | {"name": "v2", "storage": False, "served": False}]
    (await rest.post(CRDS, definition)).ok()
    await rest.wait_until(unserved.path, lambda reply: reply.code == 200)
    assert (await rest.get(Widgets(unserved.group, unserved.namespace, version="v2").path)).code == 404


async def test_cluster_scoped_resource_has_no_namespace(rest: RestClient, unserved: Widgets) -> None:
    definition = unserved.crd
    definition["spec"]["scope"] = "Cluster"
    (await rest.post(CRDS, definition)).ok()
    await rest.wait_until(unserved.all_namespaces_path, lambda reply: reply.code == 200)
    created = (await rest.post(unserved.all_namespaces_path, unserved.make("one"))).ok()
    assert "namespace" not in created["metadata"]
    assert (await rest.get(f"{unserved.all_namespaces_path}/one")).ok() == created
    assert (await rest.get(unserved.path)).code == 404


async def test_crd_is_not_established_when_names_conflict(rest: RestClient, widgets: Widgets) -> None:
    conflicting = Widgets(widgets.group, widgets.namespace, plural="gizmos")
    definition = conflicting.crd
    definition["spec"]["names"] = {"plural": "gizmos", "kind": "Widget"}
    (await rest.post(CRDS, definition)).ok()

    def has_conditions(reply: Response) -> bool:
        return bool(reply.body.get("status", {}).get("conditions"))

    body = await rest.wait_until(conflicting.crd_path, has_conditions)
    conditions = {each["type"]: each for each in body["status"]["conditions"]}
    assert (conditions["NamesAccepted"]["status"], conditions["NamesAccepted"]["reason"]) == (
        "False",
        "ListKindConflict",
    )
    assert not established(Response(200, body, {}))
    assert (await rest.get(conflicting.path)).code == 404
    (await rest.delete(conflicting.crd_path)).ok()


def _renamed(definition: dict[str, Any]) -> None:
    definition["metadata"]["name"] = "gadgets.example.com"


def _without_storage(definition: dict[str, Any]) -> None:
    definition["spec"]["versions"][0]["storage"] = False


def _without_schema(definition: dict[str, Any]) -> None:
    del definition["spec"]["versions"][0]["schema"]


def _unstructural(definition: dict[str, Any]) -> None:
    definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"] = {"properties": {"a": {}}}


def _invalid_scope(definition: dict[str, Any]) -> None:
    definition["spec"]["scope"] = "Universal"


def _without_kind(definition: dict[str, Any]) -> None:
    del definition["spec"]["names"]["kind"]


def _duplicate_version(definition: dict[str, Any]) -> None:
    (version,) = definition["spec"]["versions"]
    definition["spec"]["versions"] = [version, copy.deepcopy(version) | {"storage": False}]


@pytest.mark.parametrize(
    ("invalidate", "field", "text"),
    [
        (_renamed, "metadata.name", 'must be spec.names.plural+"."+spec.group'),
        (_without_storage, "spec.versions", "must have exactly one version marked as storage version"),
        (_without_schema, "spec.versions[0].schema.openAPIV3Schema", "Required value"),
        (_unstructural, "openAPIV3Schema.properties[spec]", "Required value"),
        (_invalid_scope, "spec.scope", "supported values"),
        (_without_kind, "spec.names.kind", "Required value"),
        (_duplicate_version, "spec.versions", ""),
    ],
)
async def test_invalid_crd_is_rejected(
    rest: RestClient, unserved: Widgets, invalidate: Any, field: str, text: str
) -> None:
    definition = unserved.crd
    invalidate(definition)
    message = (await rest.post(CRDS, definition)).assert_error(422, "Invalid")
    assert field in message
    assert text in message


@pytest.mark.parametrize(("field", "value"), [("scope", "Cluster"), ("group", "other.example.com")])
async def test_crd_scope_and_group_are_immutable(rest: RestClient, widgets: Widgets, field: str, value: str) -> None:
    message = (await rest.patch(widgets.crd_path, {"spec": {field: value}})).assert_error(422, "Invalid")
    assert f'spec.{field}: Invalid value: "{value}": field is immutable' in message


async def test_stored_version_cannot_be_removed_from_crd(rest: RestClient, widgets: Widgets) -> None:
    definition = (await rest.get(widgets.crd_path)).ok()
    definition["spec"]["versions"][0]["name"] = "v2"
    message = (await rest.put(widgets.crd_path, definition)).assert_error(422, "Invalid")
    assert 'status.storedVersions[0]: Invalid value: "v1"' in message


@pytest.mark.parametrize(
    ("where", "value", "field"),
    [
        (("names", "kind"), "bad kind", "spec.names.kind"),
        (("names", "listKind"), "bad kind", "spec.names.listKind"),
        (("names", "singular"), "A", "spec.names.singular"),
        (("names", "shortNames"), ["a", "A B"], "spec.names.shortNames[1]"),
        (("names", "categories"), ["All"], "spec.names.categories[0]"),
        (("conversion",), {"strategy": "Guess"}, "spec.conversion.strategy"),
        (("versions", 0, "deprecationWarning"), "old", "deprecationWarning"),
        (
            ("versions", 0, "additionalPrinterColumns"),
            [{"name": "A", "type": "nope", "jsonPath": ".a"}],
            "dditionalPrinterColumns[0].type",
        ),
        (
            ("versions", 0, "additionalPrinterColumns"),
            [{"name": "A", "type": "string", "jsonPath": "a"}],
            "dditionalPrinterColumns[0].",
        ),
    ],
)
async def test_crd_error_identifies_invalid_field(
    rest: RestClient, namespace: str, where: tuple[Any, ...], value: Any, field: str
) -> None:
    definition = Widgets("refused.example.com", namespace).crd
    part: Any = definition["spec"]
    for step in where[:-1]:
        part = part[step]
    part[where[-1]] = value
    reply = await rest.post(CRDS, definition, dryRun="All")
    reply.assert_error(422, "Invalid")
    assert any(field in cause["field"] for cause in reply.body["details"]["causes"]), reply.body["message"]


async def test_crd_version_can_be_removed_after_storage_migration(rest: RestClient, widgets: Widgets) -> None:
    definition = (await rest.get(widgets.crd_path)).ok()
    older, newer = definition["spec"]["versions"][0], copy.deepcopy(definition["spec"]["versions"][0])
    newer["name"], older["storage"] = "v2", False
    definition["spec"]["versions"] = [older, newer]
    definition = (await rest.put(widgets.crd_path, definition)).ok()
    assert definition["status"]["storedVersions"] == ["v1", "v2"]
    definition["spec"]["versions"] = [newer]
    response = await rest.put(widgets.crd_path, definition)
    assert "status.storedVersions[0]" in response.assert_error(422, "Invalid")
    await rest.patch(f"{widgets.crd_path}/status", {"status": {"storedVersions": ["v2"]}})
    definition = (await rest.get(widgets.crd_path)).ok()
    assert definition["status"]["storedVersions"] == ["v2"]
    definition["spec"]["versions"] = [newer]
    (await rest.put(widgets.crd_path, definition)).ok()


@pytest.mark.usefixtures("server")
async def test_unsupported_crd_features_are_rejected(rest: RestClient) -> None:
    crd = Widgets("new.example.com", "default").crd
    crd["spec"]["conversion"] = {"strategy": "Webhook"}
    crd["spec"]["versions"][0] |= {
        "subresources": {"scale": {"specReplicasPath": ".spec.size", "statusReplicasPath": ".status.seen"}},
        "additionalPrinterColumns": [{"name": "Size", "type": "integer", "jsonPath": "..size"}],
    }
    causes = (await rest.post(CRDS, crd)).body["details"]["causes"]
    assert {cause["field"].rpartition(".")[2] for cause in causes} == {"strategy", "scale", "jsonPath"}


async def test_crd_with_the_formats_and_field_names_of_istio_is_served(rest: RestClient, unserved: Widgets) -> None:
    properties = {
        "body": {"type": "string", "format": "byte"},
        "share": {"type": "number", "format": "double"},
        "jwksUri": {"type": "string"},
        "jwks_uri": {"type": "string"},
    }
    rules = [{"rule": "!has(self.jwksUri) || !has(self.jwks_uri)", "message": "set only one"}]
    definition = unserved.crd
    for version in definition["spec"]["versions"]:
        spec = {"type": "object", "properties": properties, "x-kubernetes-validations": rules}
        version["schema"] = {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}
    (await rest.post(CRDS, definition)).ok()
    await rest.wait_until(unserved.path, lambda reply: reply.code == 200)

    async def create(name: str, **spec: object) -> int:
        return (await rest.post(unserved.path, unserved.make(name) | {"spec": spec})).code

    assert await create("a", body="YQ==", share=0.5, jwks_uri="a") == 201
    assert await create("b", share=5) == 201
    assert await create("c", body="!") == 422
    assert await create("d", jwksUri="a", jwks_uri="a") == 422
