"""Generate the `zones` part of the chart's values.schema.json. The other parts are written by hand.

No webhook runs on a first install, so Helm checks these values against the schemas of the objects that they become.
"""

from __future__ import annotations

import json
from typing import Any, Final

from controllers.core.webhook.claims import MAX_GRANTS
from controllers.registry import REGISTRATIONS
from tools.chart import CHART
from tools.json_schemas import Schema, convert_schema, schema_files

VALUES_SCHEMA: Final = CHART / "values.schema.json"
WRITABLE_PROVIDERS: Final = ("cloudflare", "hosted", "rfc2136", "route53", "webhook")


def render_values_schema() -> str:
    """Return values.schema.json with an up-to-date `zones` property."""
    schema = json.loads(VALUES_SCHEMA.read_text(encoding="utf-8"))
    schema["properties"]["zones"] = _without_descriptions(_zones_schema())
    return json.dumps(schema, indent=2) + "\n"


def _zones_schema() -> Schema:
    kinds = [json.loads(text)["properties"] for _, text in schema_files()]
    specs = {each["kind"]["const"]: each["spec"] for each in kinds}
    _constrain_identities(specs)
    zone = specs["Zone"]["properties"]
    grant = zone["allowedRecordSets"]["items"]["properties"]
    grant["records"]["items"]["properties"]["types"]["items"]["pattern"] = "^[A-Z][A-Z0-9-]*$"
    domain = _closed_object(
        name=zone["domainName"],
        zoneID={"type": "string"},
        adoptRecords={"type": "boolean"},
        allowedRecordSets={"allOf": [{"type": "array"}, {"$ref": "#/properties/zones/properties/allowedRecordSets"}]},
        sources=zone["sources"],
        moves=zone["moves"],
        annotations={"type": "object", "additionalProperties": {"type": "string"}},
    )
    zones = _closed_object(
        provider={"enum": ["", *WRITABLE_PROVIDERS]},
        # YAML reads an unquoted `off` as false.
        ownerID={"anyOf": [{"type": "string"}, {"const": False}]},
        identity={"type": "object"},
        parameters={"type": "object"},
        changeGuard=specs["ZoneClass"]["properties"]["changeGuard"] | {"type": ["object", "null"]},
        allowedRecordSets=zone["allowedRecordSets"] | {"type": ["array", "null"], "maxItems": MAX_GRANTS},
        domains={"type": "array", "items": domain | {"required": ["name"]}},
    )
    return zones | {"allOf": [_provider_rule(name, specs) for name in WRITABLE_PROVIDERS]}


def _constrain_identities(specs: dict[str, Schema]) -> None:
    """Add the admission rules that the identities' models do not express."""
    route53, cloudflare, rfc2136 = (specs[f"{each}Identity"] for each in ("Route53", "Cloudflare", "RFC2136"))
    route53["required"] = ["accountID"]  # The chart has defaults for the other fields.
    route53["properties"]["accountID"]["pattern"] = "^[0-9]{12}$"
    cloudflare["required"] = ["accessToken"]
    token = cloudflare["properties"]["accessToken"]
    token["required"] = ["secretRef"]
    token["properties"]["secretRef"]["required"] = ["name", "key"]
    rfc2136["required"] = ["server"]


def _provider_rule(name: str, specs: dict[str, Schema]) -> Schema:
    """Return the constraints that apply if this provider has domains. `specs` has the spec of each kind."""
    (registration,) = (each for each in REGISTRATIONS if each.name == name)
    (version,) = registration.provider_manifest()["spec"]["versions"]
    parameters = convert_schema(version["zoneClass"]["schemas"]["parameters"]["openAPIV3Schema"])
    values = {"parameters": parameters}
    if ownership := parameters["properties"].get("ownership"):
        # The template explains a missing owner ID.
        values["ownerID"] = {"if": {"type": "string", "minLength": 1}, "then": ownership["properties"]["ownerID"]}
    if "identity" in version:
        values["identity"] = specs[version["identity"]["resource"]["kind"]]
    adoption = version["zone"]["schemas"]["adoption"]["openAPIV3Schema"]
    for id_field in adoption.get("required", ()):
        values["domains"] = {"items": {"properties": {"zoneID": adoption["properties"][id_field]}}}
    selected = {"provider": {"const": name}, "domains": {"minItems": 1}}
    return {"if": {"required": list(selected), "properties": selected}, "then": {"properties": values}}


def _closed_object(**properties: Schema) -> Schema:
    return {"type": "object", "additionalProperties": False, "properties": properties}


def _without_descriptions(node: Any) -> Any:
    if isinstance(node, list):
        return [_without_descriptions(each) for each in node]
    if isinstance(node, dict):
        return {key: _without_descriptions(each) for key, each in node.items() if key != "description"}
    return node
