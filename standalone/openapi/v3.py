"""Published component schemas: their names, the kind and list a resource contributes, and the shared meta types.

Owns the step from a resource's own schema to the schema that clients read. Never mentions paths or operations.

The operations of a resource: which paths exist, what may be sent, and which query parameters each verb takes.

Owns the `paths` part of the documents. Clients read three things here: the kind that an operation is about, and
whether PATCH lists `fieldValidation` and `dryRun`.

OpenAPI version 3: the index of `/openapi/v3` and one document per group version.

Owns the documents' frame and their hashes. A hash follows the resources alone, so an index costs no document.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import orjson

from standalone.discovery import version_info
from standalone.openapi.builtin import META_DOCUMENT, get_builtin_schema, load_document
from standalone.resource import Resource

META_PREFIX = "io.k8s.apimachinery.pkg.apis.meta.v1."
_INT_OR_STRING = "io.k8s.apimachinery.pkg.util.intstr.IntOrString"

_API_VERSION = {
    "type": "string",
    "description": "The versioned schema that this object follows, as GROUP/VERSION; plain VERSION in the core group.",
}
_KIND = {"type": "string", "description": "The type of this object, in CamelCase. It cannot be changed."}
_ANY_CONTENT: Mapping[str, Any] = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}


def schema_ref(name: str) -> dict[str, str]:
    """A `$ref` to a component by its full name."""
    return {"$ref": f"#/components/schemas/{name}"}


def component_name(resource: Resource, kind: str) -> str:
    """The name of a kind's component, e.g. `com.example.stable.v1.CronTab`; unique over all groups and versions."""
    group = resource.group
    if resource.custom:
        prefix = ".".join(reversed(group.split(".")))
    elif not group:
        prefix = "io.k8s.api.core"
    else:
        prefix = f"io.k8s.api.{group.split('.')[0]}"
    return f"{prefix}.{resource.version}.{kind}"


def build_components(resource: Resource) -> dict[str, dict[str, Any]]:
    """The components of one resource: its kind, and its list kind when it can be listed."""
    name = component_name(resource, resource.kind)
    components = {name: _build_kind_schema(resource)}
    if "list" in resource.verbs:
        components[component_name(resource, resource.list_kind)] = _build_list_schema(resource, name)
    return components


def meta_components() -> Mapping[str, Mapping[str, Any]]:
    """The types of meta.k8s.io/v1 that every document refers to, by full component name."""
    return load_document(META_DOCUMENT)


def get_root_schema(resource: Resource) -> Mapping[str, Any]:
    """The resource's own root schema; ours for a built-in kind that carries none, and any content when nobody knows."""
    if resource.schema is not None:
        return resource.schema
    described = None if resource.custom else get_builtin_schema(resource.group, resource.version, resource.kind)
    return _ANY_CONTENT if described is None else described


def _with_int_or_string(schema: Mapping[str, Any]) -> Mapping[str, Any]:
    """Built-in kinds refer to the shared type, by which clients print its name; custom kinds keep the extension."""
    if schema.get("x-kubernetes-int-or-string"):
        return {"description": schema.get("description", ""), "allOf": [schema_ref(_INT_OR_STRING)]}
    result = dict(schema)
    if "properties" in schema:
        result["properties"] = {name: _with_int_or_string(item) for name, item in schema["properties"].items()}
    if isinstance(schema.get("items"), Mapping):
        result["items"] = _with_int_or_string(schema["items"])
    return result


def _build_kind_schema(resource: Resource) -> dict[str, Any]:
    schema = get_root_schema(resource) if resource.custom else _with_int_or_string(get_root_schema(resource))
    own = schema.get("properties", {})
    metadata = _build_metadata_schema(
        own.get("metadata", {}).get("description", "Standard object metadata."), "ObjectMeta"
    )
    properties = {"apiVersion": _API_VERSION, "kind": _KIND, "metadata": metadata}
    properties |= {name: value for name, value in own.items() if name not in properties}
    return {**schema, "properties": properties, "x-kubernetes-group-version-kind": [_gvk(resource, resource.kind)]}


def _build_list_schema(resource: Resource, item: str) -> dict[str, Any]:
    items = {"type": "array", "description": f"The {resource.plural} of this page.", "items": schema_ref(item)}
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
    """A described reference: `$ref` may have no siblings in OpenAPI 3.0, so it stands inside `allOf`."""
    return {"description": description, "allOf": [schema_ref(META_PREFIX + meta_type)]}


def _gvk(resource: Resource, kind: str) -> dict[str, str]:
    return {"group": resource.group, "kind": kind, "version": resource.version}


_OBJECT_TYPES: tuple[str, ...] = ("application/json", "application/yaml")
_PROTOBUF = "application/vnd.kubernetes.protobuf"
_PATCH_TYPES: tuple[str, ...] = (
    "application/apply-patch+yaml",
    "application/json-patch+json",
    "application/merge-patch+json",
)
_STRATEGIC = "application/strategic-merge-patch+json"


@dataclass(frozen=True, slots=True)
class Parameter:
    """One query parameter: its schema type and what it does."""

    name: str
    type: str
    description: str

    def to_openapi(self) -> dict[str, Any]:
        schema = {"type": self.type, "uniqueItems": True}
        return {"name": self.name, "in": "query", "description": self.description, "schema": schema}


@dataclass(frozen=True, slots=True)
class Action:
    """An HTTP method on a path: the resource verb that allows it and the action name clients know."""

    method: str
    verb: str
    name: str
    parameters: tuple[Parameter, ...]


_DRY_RUN = Parameter("dryRun", "string", "All: do everything except keeping the result.")
_MANAGER = Parameter("fieldManager", "string", "The name under which the changed fields are owned.")
_VALIDATION = Parameter(
    "fieldValidation", "string", "Ignore, Warn or Strict: what happens to unknown and duplicate fields."
)
_FORCE = Parameter("force", "boolean", "Take over fields that other managers own; for apply patches only.")
_VERSION = Parameter("resourceVersion", "string", "The state of the data that the answer may or must be of.")
_LIST_PARAMETERS = (
    Parameter("labelSelector", "string", "Keep only the objects whose labels match."),
    Parameter("fieldSelector", "string", "Keep only the objects whose fields match."),
    _VERSION,
    Parameter("resourceVersionMatch", "string", "Exact or NotOlderThan: how resourceVersion is meant."),
    Parameter("limit", "integer", "The largest number of objects in one answer."),
    Parameter("continue", "string", "The token of the answer before, for the next page."),
    Parameter("timeoutSeconds", "integer", "End the call after this many seconds."),
)
_WATCH_PARAMETERS = (
    Parameter("watch", "boolean", "Stream the changes instead of answering with a list."),
    Parameter("allowWatchBookmarks", "boolean", "Let the server send BOOKMARK events."),
    Parameter("sendInitialEvents", "boolean", "Begin the stream with the present objects and a bookmark."),
)
_DELETE_PARAMETERS = (
    Parameter("gracePeriodSeconds", "integer", "Seconds until the object is gone; zero means at once."),
    Parameter("propagationPolicy", "string", "Orphan, Background or Foreground: what happens to dependents."),
    Parameter("orphanDependents", "boolean", "Older form of propagationPolicy."),
)

_LIST = Action("get", "list", "list", (*_LIST_PARAMETERS, *_WATCH_PARAMETERS))
_COLLECTION_ACTIONS = (
    _LIST,
    Action("post", "create", "post", (_DRY_RUN, _MANAGER, _VALIDATION)),
    Action("delete", "deletecollection", "deletecollection", (_DRY_RUN, *_LIST_PARAMETERS, *_DELETE_PARAMETERS)),
)
_UPDATE_ACTIONS = (
    Action("put", "update", "put", (_DRY_RUN, _MANAGER, _VALIDATION)),
    Action("patch", "patch", "patch", (_DRY_RUN, _MANAGER, _VALIDATION, _FORCE)),
)
_OBJECT_ACTIONS = (
    Action("get", "get", "get", (_VERSION,)),
    *_UPDATE_ACTIONS,
    Action("delete", "delete", "delete", (_DRY_RUN, *_DELETE_PARAMETERS)),
)
_STATUS_ACTIONS = (Action("get", "get", "get", (_VERSION,)), *_UPDATE_ACTIONS)


def build_paths(resource: Resource) -> dict[str, dict[str, Any]]:
    """The path items of one resource, keyed by path template."""
    items = {path: _build_path_item(resource, path, actions) for path, actions in _iter_path_templates(resource)}
    return {path: item for path, item in items.items() if item is not None}


def _iter_path_templates(resource: Resource) -> Iterator[tuple[str, tuple[Action, ...]]]:
    root = f"/apis/{resource.api_version}" if resource.group else f"/api/{resource.version}"
    scope = f"{root}/namespaces/{{namespace}}" if resource.namespaced else root
    if resource.namespaced:
        yield f"{root}/{resource.plural}", (_LIST,)
    yield f"{scope}/{resource.plural}", _COLLECTION_ACTIONS
    yield f"{scope}/{resource.plural}/{{name}}", _OBJECT_ACTIONS
    if resource.has_status:
        yield f"{scope}/{resource.plural}/{{name}}/status", _STATUS_ACTIONS


def _build_path_item(resource: Resource, path: str, actions: tuple[Action, ...]) -> dict[str, Any] | None:
    served = {
        action.method: _build_operation(resource, path, action) for action in actions if action.verb in resource.verbs
    }
    if not served:
        return None
    return {
        **served,
        "parameters": [_build_path_parameter(name) for name in ("name", "namespace") if f"{{{name}}}" in path],
    }


def _build_operation(resource: Resource, path: str, action: Action) -> dict[str, Any]:
    kind = schema_ref(component_name(resource, resource.kind))
    response_schema = schema_ref(component_name(resource, resource.list_kind)) if action is _LIST else kind
    if action.name.startswith("delete"):
        response_schema = schema_ref(f"{META_PREFIX}Status")
    operation: dict[str, Any] = {
        "tags": [_camel_case_group_version(resource)],
        "description": f"{action.verb} {resource.kind}",
        "operationId": _operation_id(resource, path, action),
        "parameters": [parameter.to_openapi() for parameter in action.parameters],
        "responses": {
            "201" if action.method == "post" else "200": {
                "description": "OK",
                "content": {"application/json": {"schema": response_schema}},
            },
            "401": {"description": "Unauthorized"},
        },
        "x-kubernetes-action": action.name,
        "x-kubernetes-group-version-kind": {
            "group": resource.group,
            "kind": resource.kind,
            "version": resource.version,
        },
    }
    if (body := _build_request_body(resource, action, kind)) is not None:
        operation["requestBody"] = body
    return operation


def _build_request_body(resource: Resource, action: Action, kind: dict[str, str]) -> dict[str, Any] | None:
    if action.method == "get":
        return None
    if action.method == "patch":
        types = _PATCH_TYPES if resource.custom else (*_PATCH_TYPES, _STRATEGIC)
        return {"required": True, "content": _build_content(types, schema_ref(f"{META_PREFIX}Patch"))}
    types = _OBJECT_TYPES if resource.custom else (*_OBJECT_TYPES, _PROTOBUF)
    if action.method == "delete":
        return {"content": _build_content(types, schema_ref(f"{META_PREFIX}DeleteOptions"))}
    return {"required": True, "content": _build_content(types, kind)}


def _build_content(types: tuple[str, ...], schema: dict[str, str]) -> dict[str, Any]:
    return {media_type: {"schema": schema} for media_type in types}


def _build_path_parameter(name: str) -> dict[str, Any]:
    description = "The name of the object." if name == "name" else "The namespace of the object."
    return {
        "name": name,
        "in": "path",
        "required": True,
        "description": description,
        "schema": {"type": "string", "uniqueItems": True},
    }


def _operation_id(resource: Resource, path: str, action: Action) -> str:
    """Unique in a document: the action, the group version, the scope and the kind, e.g. `listCoreV1NamespacedSecret`."""
    verb = {"get": "read", "post": "create", "put": "replace", "deletecollection": "delete"}
    head = verb.get(action.name, action.name)
    scope = "Collection" if action.name == "deletecollection" else ""
    scope += "Namespaced" if "{namespace}" in path else ""
    tail = "Status" if path.endswith("/status") else "ForAllNamespaces" if resource.namespaced and not scope else ""
    camel = _camel_case_group_version(resource)
    return f"{head}{camel[0].upper()}{camel[1:]}{scope}{resource.kind}{tail}"


def _camel_case_group_version(resource: Resource) -> str:
    group = resource.group.split(".")[0] if resource.group and not resource.custom else resource.group or "core"
    first, *rest = [part for part in group.replace("-", ".").split(".") if part]
    version = f"{resource.version[0].upper()}{resource.version[1:]}"
    return first + "".join(part.capitalize() for part in rest) + version


_FORMAT_VERSION = "1"
"""Part of every hash: clients cache documents by hash for good, so it changes when the builders change."""


def v3_index(resources: Sequence[Resource]) -> dict[str, Any]:
    """The index of `GET /openapi/v3`: where each group version's document is, with a hash that allows caching."""
    paths = {}
    for group_version in sorted({resource.api_version for resource in resources}):
        path = _group_version_path(group_version)
        url = f"/openapi/v3/{path}?hash={v3_hash(group_version, resources)}"
        paths[path] = {"serverRelativeURL": url}
    return {"paths": paths}


def v3_hash(group_version: str, resources: Sequence[Resource]) -> str:
    """The hash of a group version's document: equal hashes mean equal documents."""
    identity = [
        [item.kind, item.list_kind, item.plural, item.namespaced, item.has_status, item.verbs, get_root_schema(item)]
        for item in _select_resources(group_version, resources)
    ]
    digest = hashlib.sha512(_FORMAT_VERSION.encode())
    digest.update(orjson.dumps(identity, option=orjson.OPT_SORT_KEYS | orjson.OPT_NON_STR_KEYS))
    return digest.hexdigest().upper()


def v3_document(group_version: str, resources: Sequence[Resource]) -> dict[str, Any] | None:
    """The document of `GET /openapi/v3/apis/GROUP/VERSION` (or `/api/v1`), or None when nothing has that version."""
    members = _select_resources(group_version, resources)
    if not members:
        return None
    paths: dict[str, Any] = {}
    schemas: dict[str, Any] = dict(meta_components())
    for resource in members:
        paths.update(build_paths(resource))
        schemas.update(build_components(resource))
    return {
        "openapi": "3.0.0",
        "info": build_info(),
        "paths": dict(sorted(paths.items())),
        "components": {"schemas": dict(sorted(schemas.items()))},
    }


def build_info() -> dict[str, str]:
    """The `info` object of both versions' documents."""
    return {"title": "Kubernetes", "version": version_info()["gitVersion"]}


def _select_resources(group_version: str, resources: Sequence[Resource]) -> list[Resource]:
    return sorted((item for item in resources if item.api_version == group_version), key=lambda item: item.plural)


def _group_version_path(group_version: str) -> str:
    return f"apis/{group_version}" if "/" in group_version else f"api/{group_version}"
