"""Resource descriptions for built-in kinds and CRDs, and type coercion for built-in objects."""

import base64
import binascii
from collections.abc import Iterable, Mapping
from typing import Any

from dns_api.standalone.openapi.builtin import get_builtin_schema
from dns_api.standalone.resource import ANY_CONTENT, STANDARD_VERBS, PrinterColumn, Resource
from dns_api.standalone.schema.errors import FieldError, type_invalid
from dns_api.standalone.schema.node import SchemaNode
from lib.kube.objects import has_condition

VIRTUAL_VERBS = ("create",)
_NAMESPACE_VERBS = tuple(verb for verb in STANDARD_VERBS if verb != "deletecollection")
_EVENT_FIELDS = ("reason", "type", "source", "reportingComponent")
_REFERENCE_FIELDS = ("kind", "namespace", "name", "uid", "apiVersion", "resourceVersion", "fieldPath")


def build_resource(api_version: str, kind: str, plural: str, *, namespaced: bool, **options: Any) -> Resource:
    """Describe a resource that has no CRD. `schema` defaults to the built-in one for the kind."""
    group, _, version = api_version.rpartition("/")
    return Resource(
        group=group,
        version=version,
        plural=plural,
        singular=kind.lower(),
        kind=kind,
        list_kind=f"{kind}List",
        namespaced=namespaced,
        schema=options.pop("schema", None) or get_builtin_schema(group, version, kind),
        **options,
    )


CUSTOM_RESOURCE_DEFINITION = build_resource(
    "apiextensions.k8s.io/v1",
    "CustomResourceDefinition",
    "customresourcedefinitions",
    namespaced=False,
    short_names=("crd", "crds"),
    categories=("api-extensions",),
    has_status=True,
    has_generation=True,
)
NAMESPACE = build_resource(
    "v1",
    "Namespace",
    "namespaces",
    namespaced=False,
    short_names=("ns",),
    has_status=True,
    verbs=_NAMESPACE_VERBS,
    selectable_fields=("status.phase",),
)
EVENT = build_resource(
    "v1",
    "Event",
    "events",
    namespaced=True,
    short_names=("ev",),
    selectable_fields=(*(f"involvedObject.{name}" for name in _REFERENCE_FIELDS), *_EVENT_FIELDS),
)

BUILTIN_RESOURCES: tuple[Resource, ...] = (
    NAMESPACE,
    EVENT,
    build_resource("v1", "ConfigMap", "configmaps", namespaced=True, short_names=("cm",)),
    build_resource("v1", "Secret", "secrets", namespaced=True, selectable_fields=("type",)),
    build_resource(
        "v1",
        "Service",
        "services",
        namespaced=True,
        short_names=("svc",),
        categories=("all",),
        has_status=True,
        selectable_fields=("spec.clusterIP", "spec.type"),
    ),
    build_resource("v1", "ServiceAccount", "serviceaccounts", namespaced=True, short_names=("sa",)),
    build_resource(
        "events.k8s.io/v1",
        "Event",
        "events",
        namespaced=True,
        short_names=("ev",),
        storage_group="",
        selectable_fields=(
            *(f"regarding.{name}" for name in _REFERENCE_FIELDS),
            "reason",
            "type",
            "reportingController",
        ),
    ),
    build_resource("coordination.k8s.io/v1", "Lease", "leases", namespaced=True),
    build_resource("discovery.k8s.io/v1", "EndpointSlice", "endpointslices", namespaced=True, has_generation=True),
    build_resource(
        "networking.k8s.io/v1",
        "Ingress",
        "ingresses",
        namespaced=True,
        short_names=("ing",),
        has_status=True,
        has_generation=True,
    ),
    CUSTOM_RESOURCE_DEFINITION,
    build_resource(
        "apiregistration.k8s.io/v1",
        "APIService",
        "apiservices",
        namespaced=False,
        categories=("api-extensions",),
        has_status=True,
    ),
    build_resource(
        "admissionregistration.k8s.io/v1",
        "ValidatingWebhookConfiguration",
        "validatingwebhookconfigurations",
        namespaced=False,
        categories=("api-extensions",),
        has_generation=True,
    ),
    build_resource(
        "authorization.k8s.io/v1",
        "SelfSubjectAccessReview",
        "selfsubjectaccessreviews",
        namespaced=False,
        verbs=VIRTUAL_VERBS,
    ),
    build_resource(
        "authorization.k8s.io/v1",
        "SelfSubjectRulesReview",
        "selfsubjectrulesreviews",
        namespaced=False,
        verbs=VIRTUAL_VERBS,
    ),
    build_resource(
        "authentication.k8s.io/v1", "SelfSubjectReview", "selfsubjectreviews", namespaced=False, verbs=VIRTUAL_VERBS
    ),
)


def coerce_value(node: SchemaNode, value: Any, field: str, errors: list[FieldError]) -> Any:
    """Coerce a built-in object's value as kube-apiserver's typed decoder does.

    Nulls in string maps become empty strings and line breaks are removed from base64 data. Invalid base64 is
    reported in `errors`.
    """
    if node.format == "byte" and isinstance(value, str):
        return _coerce_bytes(value, field, errors)
    if isinstance(value, dict):
        return {name: _coerce_property(node, name, member, field, errors) for name, member in value.items()}
    if isinstance(value, list) and node.items is not None:
        return [coerce_value(node.items, item, f"{field}[{index}]", errors) for index, item in enumerate(value)]
    return value


def _coerce_property(node: SchemaNode, name: str, member: Any, field: str, errors: list[FieldError]) -> Any:
    child = node.properties.get(name) or node.additional
    if child is None:
        return member
    if member is None:
        return "" if node.additional is child and child.types == ("string",) else None
    return coerce_value(child, member, f"{field}.{name}" if field else name, errors)


def _coerce_bytes(text: str, field: str, errors: list[FieldError]) -> str:
    packed = text.replace("\n", "").replace("\r", "")
    try:
        base64.b64decode(packed, validate=True)
    except binascii.Error, ValueError:
        errors.append(type_invalid(field, "<value omitted>", "illegal base64 data"))
    return packed


type Crd = Mapping[str, Any]

AGE_COLUMN = PrinterColumn("Age", "date", ".metadata.creationTimestamp")


def list_served_resources(crd: Crd) -> Iterable[Resource]:
    """Yield a Resource for each served version of an Established CRD."""
    if not has_condition(crd, "Established"):
        return
    for version in crd["spec"]["versions"]:
        if version["served"]:
            yield _build_custom_resource(crd, version)


def _build_custom_resource(crd: Crd, version: Mapping[str, Any]) -> Resource:
    spec = crd["spec"]
    names = crd["status"]["acceptedNames"]
    return Resource(
        group=spec["group"],
        version=version["name"],
        plural=names["plural"],
        singular=names.get("singular", names["kind"].lower()),
        kind=names["kind"],
        list_kind=names.get("listKind", f"{names['kind']}List"),
        namespaced=spec["scope"] == "Namespaced",
        short_names=tuple(names.get("shortNames", ())),
        categories=tuple(names.get("categories", ())),
        has_status="status" in version.get("subresources", {}),
        schema=version.get("schema", {}).get("openAPIV3Schema", ANY_CONTENT),
        printer_columns=_parse_printer_columns(version),
        custom=True,
        has_generation=True,
        selectable_fields=tuple(item["jsonPath"].lstrip(".") for item in version.get("selectableFields", ())),
    )


def _parse_printer_columns(version: Mapping[str, Any]) -> tuple[PrinterColumn, ...]:
    """Return the additionalPrinterColumns, defaulting to a single Age column."""
    columns = version.get("additionalPrinterColumns")
    if not columns:
        return (AGE_COLUMN,)
    return tuple(
        PrinterColumn(
            name=column["name"],
            type=column["type"],
            json_path=column["jsonPath"],
            format=column.get("format", ""),
            description=column.get("description", ""),
            priority=column.get("priority", 0),
        )
        for column in columns
    )
