"""An OpenAPI 2.0 description of the zone requests, from which some clients build their methods at run time.

Those clients depend on the tag, and on the names of the operations and parameters that PowerDNS uses.
"""

from typing import Any, Final

_OBJECT: Final = {"type": "object"}
_SERVER_ID: Final = {"name": "server_id", "in": "path", "required": True, "type": "string"}
_ZONE_ID: Final = {**_SERVER_ID, "name": "zone_id"}


def _query(name: str, kind: str = "string") -> dict[str, Any]:
    return {"name": name, "in": "query", "type": kind}


def _operation(name: str, parameters: list[dict[str, Any]], result: dict[str, Any] | None) -> dict[str, Any]:
    responses: dict[str, Any] = {"default": {"description": "An error, in the field error.", "schema": _OBJECT}}
    if result is None:
        responses["204"] = {"description": "The change was applied."}
    else:
        responses["200"] = {"description": "The result.", "schema": result}
    return {"operationId": name, "tags": ["zones"], "parameters": [_SERVER_ID, *parameters], "responses": responses}


_FILTERS: Final = (_query("rrsets", "boolean"), _query("rrset_name"), _query("rrset_type"))
_CHANGES: Final = {"name": "zone_struct", "in": "body", "required": True, "schema": _OBJECT}
OPENAPI: Final[dict[str, Any]] = {
    "swagger": "2.0",
    "info": {"title": "The PowerDNS-compatible API of dns-api", "version": "1"},
    "basePath": "/api/v1",
    "consumes": ["application/json"],
    "produces": ["application/json"],
    "paths": {
        "/servers/{server_id}/zones": {
            "get": _operation("listZones", [_query("zone")], {"type": "array", "items": _OBJECT}),
        },
        "/servers/{server_id}/zones/{zone_id}": {
            "get": _operation("listZone", [_ZONE_ID, *_FILTERS], _OBJECT),
            "patch": _operation("patchZone", [_ZONE_ID, _CHANGES], None),
        },
    },
}
