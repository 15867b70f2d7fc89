"""Generate JSON Schemas for editors and offline validators.

They include the value constraints that the CRDs leave to admission, and the payloads of the built-in providers.
"""

import json
from collections.abc import Iterator
from typing import Any, Final

from controllers.api.crd import KINDS, KindDefinition
from controllers.api.group import HOSTED_ZONES, RECORD_SETS, ZONE_UNITS, ZONES
from controllers.api.schema import structural_schema
from controllers.apps.endpoint.resources import KINDS as ENDPOINT_KINDS
from controllers.registry import REGISTRATIONS
from lib.zonemodel.name import NAME_PATTERN, OWNER_PATTERN
from lib.zonemodel.records import MODELS

type Schema = dict[str, Any]

_NAME: Final = {"pattern": f"^{NAME_PATTERN}$", "maxLength": 253}
_CONSTRAINTS: Final[dict[str, dict[str, Schema]]] = {
    ZONES.kind: {"domainName": _NAME},
    RECORD_SETS.kind: {
        "name": {"pattern": f"^{OWNER_PATTERN}$"},
        "a.addresses": {"uniqueItems": True, "items": {"type": "string", "format": "ipv4"}},
        "aaaa.addresses": {"uniqueItems": True, "items": {"type": "string", "format": "ipv6"}},
        "cname.target": _NAME,
        "ns.nameServers": {"uniqueItems": True, "items": {"type": "string", **_NAME}},
    },
}
"""Admission rules that the models do not express, by kind and spec field."""


def schema_files() -> Iterator[tuple[str, str]]:
    """Yield the file name and content for each kind that users write."""
    extensions = (*ENDPOINT_KINDS, *(each for registration in REGISTRATIONS for each in registration.kinds))
    providers = [registration.provider_manifest() for registration in REGISTRATIONS]
    for kind in (*KINDS, *(each.kind for each in extensions)):
        if kind.ref not in (ZONE_UNITS, HOSTED_ZONES):
            text = json.dumps(_build_schema(kind, providers), indent=2)
            yield f"{kind.ref.kind.lower()}_{kind.ref.version}.json", f"{text}\n"


def _build_schema(kind: KindDefinition, providers: list[Schema]) -> Schema:
    spec = convert_schema(structural_schema(kind.spec, strict=True))
    for path, constraints in _CONSTRAINTS.get(kind.ref.kind, {}).items():
        node = spec
        for name in path.split("."):
            node = node["properties"][name]
        node.update(constraints)
    if kind.ref == RECORD_SETS:
        spec["dependencies"] = {name.lower(): {"properties": {"type": {"const": name}}} for name in MODELS}
    if rules := [rule for provider in providers for rule in _payload_rules(kind.ref.kind, spec, provider)]:
        spec["allOf"] = rules
    return {
        "$schema": "http://json-schema.org/draft-07/schema#",
        "description": kind.description,
        "type": "object",
        "required": ["apiVersion", "kind", "metadata", "spec"],
        "additionalProperties": False,
        "properties": {
            "apiVersion": {"const": kind.ref.api_version},
            "kind": {"const": kind.ref.kind},
            "metadata": {"type": "object"},
            "spec": spec,
            "status": {"type": "object"},
        },
    }


def _payload_rules(kind: str, spec: Schema, provider: Schema) -> Iterator[Schema]:
    """Yield the payload schemas of each Provider version, conditional on `spec.provider`."""
    for version in provider["spec"]["versions"]:
        schemas = version.get(kind[0].lower() + kind[1:], {}).get("schemas", {})
        payloads = {
            name: convert_schema(each["openAPIV3Schema"])
            for name, each in schemas.items()
            if name in spec["properties"]
        }
        if payloads:
            ref = {
                name: {"const": each["name"]} for name, each in (("name", provider["metadata"]), ("version", version))
            }
            condition = {"required": ["provider"], "properties": {"provider": {"properties": ref}}}
            yield {"if": condition, "then": {"properties": payloads}}


def convert_schema(node: Schema) -> Schema:
    """Convert a structural schema to JSON Schema, rejecting the fields that the API server would prune."""
    out = {key: value for key, value in node.items() if not key.startswith("x-kubernetes-")}
    if node.get("x-kubernetes-list-type") == "set":
        out["uniqueItems"] = True
    for key in ("items", "additionalProperties"):
        if isinstance(node.get(key), dict):
            out[key] = convert_schema(node[key])
    if "properties" in node:
        out["properties"] = {name: convert_schema(child) for name, child in node["properties"].items()}
        out["additionalProperties"] = node.get("x-kubernetes-preserve-unknown-fields", False)
    return out
