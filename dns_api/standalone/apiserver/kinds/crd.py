"""Defaulting, validation and status for CustomResourceDefinitions.

Unlike in Kubernetes, NamesAccepted and Established are set synchronously and appear in the write response.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from dns_api.standalone.apiserver.kinds.resources import Crd
from dns_api.standalone.apiserver.kinds.strategy import Strategy, WriteRequest
from dns_api.standalone.printing.json_path import JsonPathError, compile_path
from dns_api.standalone.resource import JsonObject
from dns_api.standalone.schema.errors import (
    UNSUPPORTED,
    FieldError,
    SchemaError,
    duplicate,
    forbidden,
    invalid,
    not_supported,
    required,
)
from dns_api.standalone.schema.structural import StructuralSchema
from lib.kube.names import validate_dns1035_label
from lib.kube.objects import has_condition

SCOPES = ("Cluster", "Namespaced")
CONVERSION_STRATEGIES = ("None",)
COLUMN_TYPES = ("boolean", "date", "integer", "number", "string")
CRD_FINALIZER = "customresourcecleanup.apiextensions.k8s.io"


def _prepare(request: WriteRequest) -> None:
    obj = request.obj
    spec = obj.get("spec")
    names = spec.get("names") if isinstance(spec, dict) else None
    if not isinstance(spec, dict) or not isinstance(names, dict) or not isinstance(names.get("kind"), str):
        return  # Validation rejects this later.
    defaults = {"singular": names["kind"].lower(), "listKind": f"{names['kind']}List"}
    obj["spec"] = {"conversion": {"strategy": "None"}, **spec, "names": {**defaults, **names}}
    metadata = obj["metadata"]
    if request.old is None:
        finalizers = metadata.get("finalizers") or []
        obj["metadata"] = {
            **metadata,
            "finalizers": [*(item for item in finalizers if item != CRD_FINALIZER), CRD_FINALIZER],
        }
    obj["status"] = _build_status(request)


def _build_status(request: WriteRequest) -> JsonObject:
    """Compute acceptedNames, conditions and storedVersions."""
    spec = request.obj["spec"]
    old_status: Mapping[str, Any] = (request.old or {}).get("status", {})
    name_conflict = _find_name_conflict(request)
    names = spec["names"] if name_conflict is None else old_status.get("acceptedNames", {"plural": "", "kind": ""})
    # Clients remove an entry from storedVersions after migrating all objects.
    requested_status = request.obj.get("status") or old_status
    stored = list(requested_status.get("storedVersions", ()))
    storage = _storage_version(spec)
    if storage is not None and storage not in stored:
        stored.append(storage)
    if name_conflict is None:
        accepted = ("NamesAccepted", "True", "NoConflicts", "no conflicts found")
        established = ("Established", "True", "InitialNamesAccepted", "the initial names have been accepted")
    else:
        accepted = ("NamesAccepted", "False", name_conflict[0], name_conflict[1])
        established = ("Established", "False", "NotAccepted", "not all names are accepted")
        if request.old is not None and has_condition(request.old, "Established"):
            established = ("Established", "True", "InitialNamesAccepted", "the initial names have been accepted")
    previous = {item["type"]: item for item in old_status.get("conditions", ())}
    conditions = {
        item[0]: build_condition(previous.get(item[0]), *item, request.now) for item in (accepted, established)
    }
    return {
        "conditions": list((previous | conditions).values()),
        "acceptedNames": names,
        "storedVersions": stored,
    }


def build_condition(
    previous: Mapping[str, Any] | None, condition_type: str, status: str, reason: str, message: str, now: str
) -> JsonObject:
    transition_time = previous["lastTransitionTime"] if previous is not None and previous["status"] == status else now
    return {
        "type": condition_type,
        "status": status,
        "lastTransitionTime": transition_time,
        "reason": reason,
        "message": message,
    }


def _find_name_conflict(request: WriteRequest) -> tuple[str, str] | None:
    """Return the reason and message for the last name that conflicts with another CRD in the group."""
    names = request.obj["spec"]["names"]
    own_name = request.obj["metadata"].get("name")
    accepted = [
        other.get("status", {}).get("acceptedNames", {})
        for other in request.registry.list_crds(request.obj["spec"].get("group", ""))
        if other["metadata"]["name"] != own_name
    ]
    in_use = {item.get(field) for item in accepted for field in ("plural", "singular")}
    in_use.update(short for item in accepted for short in item.get("shortNames", ()))
    kinds = {item.get(field) for item in accepted for field in ("kind", "listKind")}
    requested_names = [
        ("PluralNameConflict", names.get("plural"), in_use),
        ("SingularNameConflict", names.get("singular"), in_use),
        *(("ShortNamesConflict", short, in_use) for short in names.get("shortNames") or ()),
        ("KindConflict", names["kind"], kinds),
        ("ListKindConflict", names["listKind"], kinds),
    ]
    conflicts = [(reason, f'"{name}" is already in use') for reason, name, others in requested_names if name in others]
    return conflicts[-1] if conflicts else None


def _storage_version(spec: Mapping[str, Any]) -> str | None:
    versions = spec.get("versions")
    found = (item.get("name") for item in versions if item.get("storage")) if isinstance(versions, list) else ()
    return next(iter(found), None)


def _validate(request: WriteRequest) -> list[FieldError]:
    spec = request.obj.get("spec")
    if not isinstance(spec, dict):
        return [required("spec")]
    return [
        *_validate_names(spec.get("names") or {}),
        *_validate_group_and_modes(spec),
        *_validate_object_name(request.obj, spec),
        *_validate_versions(spec),
        *_validate_update(request),
    ]


def _validate_names(names: Mapping[str, Any]) -> Iterator[FieldError]:
    for field in ("plural", "kind"):
        if not names.get(field):
            yield required(f"spec.names.{field}")
    for field in ("plural", "singular", "kind", "listKind"):
        if isinstance(names.get(field), str) and names[field]:
            yield from _validate_name(names[field], f"spec.names.{field}", mixed_case=field in ("kind", "listKind"))
    for field in ("shortNames", "categories"):
        for index, name in enumerate(names.get(field) or ()):
            yield from _validate_name(name, f"spec.names.{field}[{index}]", mixed_case=False)


def _validate_group_and_modes(spec: Mapping[str, Any]) -> Iterator[FieldError]:
    if not spec.get("group"):
        yield required("spec.group")
    elif "." not in spec["group"]:
        yield invalid("spec.group", spec["group"], "should be a domain with at least one dot")
    if spec.get("scope") not in SCOPES:
        yield not_supported("spec.scope", spec.get("scope", ""), SCOPES)
    strategy = (spec.get("conversion") or {}).get("strategy")
    if strategy not in CONVERSION_STRATEGIES:
        yield not_supported("spec.conversion.strategy", strategy, CONVERSION_STRATEGIES)


def _validate_object_name(obj: Crd, spec: Mapping[str, Any]) -> Iterator[FieldError]:
    names = spec.get("names") or {}
    name = obj["metadata"].get("name")
    if name and name != f"{names.get('plural')}.{spec.get('group')}":
        yield invalid("metadata.name", name, 'must be spec.names.plural+"."+spec.group')


def _validate_name(name: str, field: str, *, mixed_case: bool) -> Iterator[FieldError]:
    prefix = "may have mixed case, but should otherwise match: " if mixed_case else ""
    for message in validate_dns1035_label(name.lower() if mixed_case else name):
        yield invalid(field, name, f"{prefix}{message}")


def _validate_versions(spec: Mapping[str, Any]) -> Iterator[FieldError]:
    versions = spec.get("versions")
    if not isinstance(versions, list) or not versions:
        yield required("spec.versions", "must have exactly one version marked as storage version")
        return
    if sum(bool(item.get("storage")) for item in versions) != 1:
        yield invalid("spec.versions", versions, "must have exactly one version marked as storage version")
    seen: set[str] = set()
    for index, version in enumerate(versions):
        field = f"spec.versions[{index}]"
        name = version.get("name", "")
        yield from (invalid(f"{field}.name", name, item) for item in validate_dns1035_label(name))
        if name in seen:
            yield duplicate(f"{field}.name", name)
        seen.add(name)
        yield from _validate_schema(version, f"{field}.schema.openAPIV3Schema")
        yield from _validate_columns(version.get("additionalPrinterColumns") or (), f"{field}.additionalPrinterColumns")
        if "scale" in (version.get("subresources") or {}):
            yield forbidden(f"{field}.subresources.scale", f"{UNSUPPORTED}; remove it")
        if version.get("deprecationWarning") and not version.get("deprecated"):
            detail = "can only be set for deprecated versions"
            yield invalid(f"{field}.deprecationWarning", version["deprecationWarning"], detail)


def _validate_schema(version: Mapping[str, Any], field: str) -> Iterator[FieldError]:
    schema = (version.get("schema") or {}).get("openAPIV3Schema")
    if not isinstance(schema, dict):
        yield required(field)
        return
    try:
        StructuralSchema.parse(schema, field)
    except SchemaError as error:
        yield from error.errors


def _validate_columns(columns: Sequence[Mapping[str, Any]], field: str) -> Iterator[FieldError]:
    for index, column in enumerate(columns):
        for name in ("name", "type", "jsonPath"):
            if not column.get(name):
                yield required(f"{field}[{index}].{name}")
        kind, path = column.get("type"), column.get("jsonPath")
        if kind and kind not in COLUMN_TYPES:
            yield invalid(f"{field}[{index}].type", kind, f"must be one of {','.join(COLUMN_TYPES)}")
        try:
            if path:
                compile_path(path)
        except JsonPathError as error:
            yield invalid(f"{field}[{index}].jsonPath", path, str(error))


def _validate_update(request: WriteRequest) -> Iterator[FieldError]:
    """Reject changes to immutable fields and removal of versions listed in status.storedVersions."""
    old, spec = request.old, request.obj["spec"]
    if old is None:
        return
    for field in ("group", "scope"):
        if spec.get(field) != old["spec"].get(field):
            yield invalid(f"spec.{field}", spec.get(field), "field is immutable")
    names = spec.get("names") or {}
    for field in ("plural", "kind"):
        if names.get(field) != old["spec"]["names"].get(field):
            yield invalid(f"spec.names.{field}", names.get(field), "field is immutable")
    declared = {version.get("name") for version in spec.get("versions") or ()}
    for index, name in enumerate(old.get("status", {}).get("storedVersions", ())):
        if name not in declared:
            yield invalid(f"status.storedVersions[{index}]", name, "missing from spec.versions")


CRD_STRATEGY = Strategy(prepare=_prepare, validate=_validate)
