"""OpenAPI v3: the `/openapi/v3` index and one document per group version."""

import hashlib
from collections.abc import Mapping, Sequence
from typing import Any

import orjson

from dns_api.standalone.discovery import version_info
from dns_api.standalone.openapi.builtin import META_DOCUMENT, META_PREFIX, load_document
from dns_api.standalone.resource import Resource

_INT_OR_STRING = "io.k8s.apimachinery.pkg.util.intstr.IntOrString"

_API_VERSION = {
    "type": "string",
    "description": "The API version of this object: GROUP/VERSION, or VERSION for the core group.",
}
_KIND = {"type": "string", "description": "The type of this object, in CamelCase. It cannot be changed."}


def schema_ref(name: str) -> dict[str, str]:
    return {"$ref": f"#/components/schemas/{name}"}


def component_name(resource: Resource, kind: str) -> str:
    """Return a kind's unique component name, such as `com.example.stable.v1.CronTab`."""
    group = resource.group
    if resource.custom:
        prefix = ".".join(reversed(group.split(".")))
    elif not group:
        prefix = "io.k8s.api.core"
    else:
        prefix = f"io.k8s.api.{group.split('.')[0]}"
    return f"{prefix}.{resource.version}.{kind}"


def build_components(resource: Resource) -> dict[str, dict[str, Any]]:
    """Build the schema components for a resource's kind and, if it supports list, its list kind."""
    name = component_name(resource, resource.kind)
    components = {name: _build_kind_schema(resource)}
    if "list" in resource.verbs:
        components[component_name(resource, resource.list_kind)] = _build_list_schema(resource, name)
    return components


def _with_int_or_string(schema: Mapping[str, Any]) -> Mapping[str, Any]:
    """Replace x-kubernetes-int-or-string with a reference to IntOrString, which `kubectl explain` displays."""
    if schema.get("x-kubernetes-int-or-string"):
        return {"description": schema.get("description", ""), "allOf": [schema_ref(_INT_OR_STRING)]}
    result = dict(schema)
    if "properties" in schema:
        result["properties"] = {name: _with_int_or_string(item) for name, item in schema["properties"].items()}
    if isinstance(schema.get("items"), Mapping):
        result["items"] = _with_int_or_string(schema["items"])
    return result


def _build_kind_schema(resource: Resource) -> dict[str, Any]:
    schema = resource.schema if resource.custom else _with_int_or_string(resource.schema)
    own = schema.get("properties", {})
    metadata = _build_metadata_schema(
        own.get("metadata", {}).get("description", "Standard object metadata."), "ObjectMeta"
    )
    properties = {"apiVersion": _API_VERSION, "kind": _KIND, "metadata": metadata}
    properties |= {name: value for name, value in own.items() if name not in properties}
    return {**schema, "properties": properties, "x-kubernetes-group-version-kind": [_gvk(resource, resource.kind)]}


def _build_list_schema(resource: Resource, item: str) -> dict[str, Any]:
    items = {"type": "array", "description": f"List of {resource.plural}.", "items": schema_ref(item)}
    properties = {
        "apiVersion": _API_VERSION,
        "items": items,
        "kind": _KIND,
        "metadata": _build_metadata_schema("Standard list metadata.", "ListMeta"),
    }
    return {
        "type": "object",
        "description": f"{resource.list_kind} is a list of {resource.kind}.",
        "required": ["items"],
        "properties": properties,
        "x-kubernetes-group-version-kind": [_gvk(resource, resource.list_kind)],
    }


def _build_metadata_schema(description: str, meta_type: str) -> dict[str, Any]:
    """Build a reference with a description. It needs `allOf` because OpenAPI 3.0 ignores siblings of `$ref`."""
    return {"description": description, "allOf": [schema_ref(META_PREFIX + meta_type)]}


def _gvk(resource: Resource, kind: str) -> dict[str, str]:
    return {"group": resource.group, "kind": kind, "version": resource.version}


def build_paths(resource: Resource) -> dict[str, dict[str, Any]]:
    """Describe the one operation that kubectl reads: PATCH, or POST for a create-only resource.

    kubectl uses it to find the resource's kind, its patch types, and whether the server validates fields.
    """
    path = f"/{_group_version_path(resource.api_version)}"
    path += f"/namespaces/{{namespace}}/{resource.plural}" if resource.namespaced else f"/{resource.plural}"
    parameters = ("dryRun", "fieldManager", "fieldValidation")
    operation = {
        "parameters": [{"name": name, "in": "query", "schema": {"type": "string"}} for name in parameters],
        "responses": {"default": {"description": "The object, or a Status on failure."}},
        "x-kubernetes-group-version-kind": _gvk(resource, resource.kind),
    }
    if "patch" not in resource.verbs:
        return {path: {"post": operation}}
    types = sorted(item.value for item in resource.patch_types)
    return {f"{path}/{{name}}": {"patch": {**operation, "requestBody": {"content": {name: {} for name in types}}}}}


_FORMAT_VERSION = "3"
"""Increment this when the generated output changes: clients cache documents by hash indefinitely."""


def v3_index(resources: Sequence[Resource]) -> dict[str, Any]:
    """Build the response to `GET /openapi/v3`, which lists a cacheable URL for each group version."""
    paths = {}
    for group_version in sorted({resource.api_version for resource in resources}):
        path = _group_version_path(group_version)
        url = f"/openapi/v3/{path}?hash={v3_hash(group_version, resources)}"
        paths[path] = {"serverRelativeURL": url}
    return {"paths": paths}


def v3_hash(group_version: str, resources: Sequence[Resource]) -> str:
    """Return a hash that changes whenever the group version's document changes."""
    identity = [
        [item.kind, item.list_kind, item.plural, item.namespaced, item.has_status, item.verbs, item.schema]
        for item in _select_resources(group_version, resources)
    ]
    digest = hashlib.sha512(_FORMAT_VERSION.encode())
    digest.update(orjson.dumps(identity, option=orjson.OPT_SORT_KEYS | orjson.OPT_NON_STR_KEYS))
    return digest.hexdigest().upper()


def v3_document(group_version: str, resources: Sequence[Resource]) -> dict[str, Any] | None:
    """Build the OpenAPI document for a group version, or return None if it is not served."""
    members = _select_resources(group_version, resources)
    return build_document(members) if members else None


def build_document(resources: Sequence[Resource]) -> dict[str, Any]:
    """Return an OpenAPI v3 document that describes `resources`."""
    paths: dict[str, Any] = {}
    schemas: dict[str, Any] = dict(load_document(META_DOCUMENT))
    for resource in resources:
        paths.update(build_paths(resource))
        schemas.update(build_components(resource))
    return {
        "openapi": "3.0.0",
        "info": {"title": "Kubernetes", "version": version_info()["gitVersion"]},
        "paths": dict(sorted(paths.items())),
        "components": {"schemas": dict(sorted(schemas.items()))},
    }


def _select_resources(group_version: str, resources: Sequence[Resource]) -> list[Resource]:
    return sorted((item for item in resources if item.api_version == group_version), key=lambda item: item.plural)


def _group_version_path(group_version: str) -> str:
    return f"apis/{group_version}" if "/" in group_version else f"api/{group_version}"
