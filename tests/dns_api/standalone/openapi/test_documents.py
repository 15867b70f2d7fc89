"""Tests for OpenAPI v2 and v3 documents."""

import dataclasses
from collections.abc import Iterator
from typing import Any

import pytest

from dns_api.standalone.apiserver.kinds.resources import build_resource
from dns_api.standalone.openapi.builtin import get_builtin_schema
from dns_api.standalone.openapi.swagger import v2_protobuf
from dns_api.standalone.openapi.v3 import build_document, v3_document, v3_index
from dns_api.standalone.protobuf.wire import iter_fields
from dns_api.standalone.resource import Resource

CRON_SCHEMA = {
    "type": "object",
    "description": "A job on a schedule.",
    "required": ["spec"],
    "properties": {
        "apiVersion": {"type": "string"},
        "kind": {"type": "string"},
        "metadata": {"type": "object", "description": "Whose it is."},
        "spec": {
            "type": "object",
            "properties": {
                "schedule": {"type": "string", "default": "daily", "nullable": True},
                "port": {"x-kubernetes-int-or-string": True, "anyOf": [{"type": "integer"}, {"type": "string"}]},
                "rules": {"type": "array", "items": {"type": "object", "not": {"required": ["a"]}}},
            },
            "x-kubernetes-validations": [{"rule": "true"}],
        },
    },
}
CRON = Resource(
    "stable.example.com",
    "v1",
    "crontabs",
    "crontab",
    "CronTab",
    "CronTabList",
    True,
    has_status=True,
    custom=True,
    schema=CRON_SCHEMA,
)
BUILT_IN_KINDS = [
    ("", "ConfigMap"),
    ("", "Event"),
    ("", "Namespace"),
    ("", "Secret"),
    ("", "Service"),
    ("", "ServiceAccount"),
    ("admissionregistration.k8s.io", "ValidatingWebhookConfiguration"),
    ("apiextensions.k8s.io", "CustomResourceDefinition"),
    ("apiregistration.k8s.io", "APIService"),
    ("authentication.k8s.io", "SelfSubjectReview"),
    ("authorization.k8s.io", "SelfSubjectAccessReview"),
    ("authorization.k8s.io", "SelfSubjectRulesReview"),
    ("coordination.k8s.io", "Lease"),
    ("networking.k8s.io", "Ingress"),
    ("discovery.k8s.io", "EndpointSlice"),
    ("events.k8s.io", "Event"),
]


def builtin(group: str, kind: str) -> Resource:
    plural = f"{kind.lower()}s"
    return build_resource(f"{group}/v1", kind, plural, namespaced=kind != "Namespace")


EVERYTHING = [CRON, *(builtin(group, kind) for group, kind in BUILT_IN_KINDS)]


def document(group_version: str, resources: list[Resource] = EVERYTHING) -> dict[str, Any]:
    found = v3_document(group_version, resources)
    assert found is not None
    return found


def references(node: Any) -> Iterator[str]:
    if isinstance(node, dict):
        if isinstance(node.get("$ref"), str):
            yield node["$ref"]
        for value in node.values():
            yield from references(value)
    elif isinstance(node, list):
        for value in node:
            yield from references(value)


def kinds_of(components: dict[str, Any]) -> dict[str, str]:
    return {
        gvk["kind"]: name
        for name, each in components.items()
        for gvk in each.get("x-kubernetes-group-version-kind", ())
    }


def test_index_lists_each_group_version_once() -> None:
    paths = v3_index(EVERYTHING)["paths"]
    assert "api/v1" in paths
    assert "apis/stable.example.com/v1" in paths
    assert len(paths) == len({resource.api_version for resource in EVERYTHING})
    url = paths["api/v1"]["serverRelativeURL"]
    assert url.startswith("/openapi/v3/api/v1?hash=")


def test_hash_changes_only_when_document_changes() -> None:
    before = v3_index(EVERYTHING)["paths"]
    longer = {**CRON_SCHEMA, "description": "Changed."}
    changed = [dataclasses.replace(CRON, schema=longer), *EVERYTHING[1:]]
    after = v3_index(changed)["paths"]
    assert {path for path in before if before[path] != after[path]} == {"apis/stable.example.com/v1"}
    assert v3_index(list(reversed(EVERYTHING)))["paths"] == before


def test_unknown_group_version_has_no_document() -> None:
    assert v3_document("stable.example.com/v2", EVERYTHING) is None


@pytest.mark.parametrize("group_version", sorted({resource.api_version for resource in EVERYTHING}))
def test_all_schema_references_resolve(group_version: str) -> None:
    made = document(group_version)
    names = {f"#/components/schemas/{name}" for name in made["components"]["schemas"]}
    assert set(references(made)) <= names


def test_custom_resource_schema_includes_spec_and_object_meta() -> None:
    components = document("stable.example.com/v1")["components"]["schemas"]
    kind = components["com.example.stable.v1.CronTab"]
    assert kind["x-kubernetes-group-version-kind"] == [
        {"group": "stable.example.com", "kind": "CronTab", "version": "v1"}
    ]
    assert kind["required"] == ["spec"]
    assert kind["properties"]["spec"] == CRON_SCHEMA["properties"]["spec"]  # type: ignore[index]  # a plain dict
    assert kind["properties"]["metadata"]["description"] == "Whose it is."
    (metadata,) = kind["properties"]["metadata"]["allOf"]
    assert metadata["$ref"].endswith(".meta.v1.ObjectMeta")
    items = components["com.example.stable.v1.CronTabList"]["properties"]["items"]["items"]
    assert items == {"$ref": "#/components/schemas/com.example.stable.v1.CronTab"}


def test_patch_advertises_field_validation_and_dry_run() -> None:
    paths = document("stable.example.com/v1")["paths"]
    item = paths["/apis/stable.example.com/v1/namespaces/{namespace}/crontabs/{name}"]
    for operation in item.values():
        names = {parameter["name"] for parameter in operation["parameters"]}
        assert {"fieldValidation", "dryRun", "fieldManager"} <= names
        assert operation["x-kubernetes-group-version-kind"]["kind"] == "CronTab"
    assert "application/apply-patch+yaml" in item["patch"]["requestBody"]["content"]
    assert "application/strategic-merge-patch+json" not in item["patch"]["requestBody"]["content"]


def test_only_served_verbs_have_paths() -> None:
    review = dataclasses.replace(builtin("authorization.k8s.io", "SelfSubjectAccessReview"), verbs=("create",))
    made = document("authorization.k8s.io/v1", [dataclasses.replace(review, namespaced=False)])
    (path,) = made["paths"]
    assert path == "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
    assert set(made["paths"][path]) == {"post"}
    assert "SelfSubjectAccessReviewList" not in kinds_of(made["components"]["schemas"])


def test_cluster_scoped_kinds_have_no_namespace_in_their_path() -> None:
    paths = document("v1", [builtin("", "Namespace")])["paths"]
    assert sorted(paths) == ["/api/v1/namespaces/{name}"]


def test_service_ports_declare_patch_merge_key() -> None:
    service = get_builtin_schema("", "v1", "Service")
    assert service is not None
    ports = service["properties"]["spec"]["properties"]["ports"]
    assert (ports["x-kubernetes-patch-strategy"], ports["x-kubernetes-patch-merge-key"]) == ("merge", "port")


@pytest.mark.parametrize(("group", "kind"), BUILT_IN_KINDS)
def test_every_builtin_field_has_description(group: str, kind: str) -> None:
    schema = get_builtin_schema(group, "v1", kind)
    assert schema is not None
    assert list(undescribed(schema, kind)) == []


def undescribed(schema: Any, path: str) -> Iterator[str]:
    for name, field in schema.get("properties", {}).items():
        if name != "metadata" and "description" not in field:
            yield f"{path}.{name}"
        yield from undescribed(field, f"{path}.{name}")
    if isinstance(schema.get("items"), dict):
        yield from undescribed(schema["items"], f"{path}[]")


def test_kind_without_schema_preserves_unknown_fields() -> None:
    thing = Resource("unknown.example.com", "v1", "things", "thing", "Thing", "ThingList", True, custom=True)
    components = document("unknown.example.com/v1", [thing])["components"]["schemas"]
    assert components["com.example.unknown.v1.Thing"]["x-kubernetes-preserve-unknown-fields"] is True


def wire(body: int | bytes) -> dict[int, list[int | bytes]]:
    """Decode a protobuf message into lists of values by field number."""
    assert isinstance(body, bytes)
    found: dict[int, list[int | bytes]] = {}
    for number, value in iter_fields(body):
        found.setdefault(number, []).append(value)
    return found


def named(entries: list[int | bytes]) -> dict[str, int | bytes]:
    """Decode gnostic's repeated (name, value) pairs into a dict."""
    pairs = [wire(entry) for entry in entries]
    return {bytes(pair[1][0]).decode(): pair[2][0] for pair in pairs if isinstance(pair[1][0], bytes)}


def test_openapi_v2_matches_v3_definitions_and_paths() -> None:
    made = build_document(EVERYTHING)
    document = wire(v2_protobuf(EVERYTHING))
    assert document[1] == [b"2.0"]
    assert set(named(wire(document[8][0])[2])) == set(made["paths"])
    definitions = named(wire(document[9][0])[1])
    assert set(definitions) == set(made["components"]["schemas"])
    crontab = wire(definitions["com.example.stable.v1.CronTab"])
    assert crontab[4] == [b"A job on a schedule."]
    assert crontab[19] == [b"spec"]
    assert wire(crontab[22][0])[1] == [b"object"]
    properties = named(wire(crontab[25][0])[1])
    assert set(properties) == {"apiVersion", "kind", "metadata", "spec"}
    assert wire(properties["metadata"])[1] == [b"#/definitions/io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta"]
    kinds = wire(named(crontab[31])["x-kubernetes-group-version-kind"])
    assert kinds[2] == [b'[{"group":"stable.example.com","kind":"CronTab","version":"v1"}]']
