"""The parts of a Provider manifest that describe `options.routing`."""

from typing import Any, Final

from controllers.api.provider import PayloadSchema, RecordSetContract, ValidationRule
from controllers.api.routing import ROUTING, HealthData, Routing
from controllers.api.schema import structural_schema

_ROUTING: Final = "self.spec.options.routing"
NO_ROUTING: Final = f"!has(self.spec.options) || !has({_ROUTING})"
_NO_CHECK: Final = f"{NO_ROUTING} || !has({_ROUTING}.healthCheck)"
_CHECK: Final = f"{_ROUTING}.healthCheck"

_RULES: Final = (
    ValidationRule(
        rule=f"{NO_ROUTING} || self.spec.type in ['A', 'AAAA', 'CNAME']",
        message="spec.options.routing requires type A, AAAA or CNAME.",
    ),
    ValidationRule(
        rule=f"{NO_ROUTING} || !has({_ROUTING}.backup) || has({_CHECK})",
        message="spec.options.routing.backup requires healthCheck.",
    ),
    ValidationRule(
        rule=f"{_NO_CHECK} || has(self.spec.a) || has(self.spec.aaaa) || has(self.spec.cname)",
        message="spec.options.routing.healthCheck requires addresses or a CNAME target, not an alias.",
    ),
    ValidationRule(
        rule=f"{_NO_CHECK} || {_CHECK}.protocol != 'TCP'"
        f" || (has({_CHECK}.port) && !has({_CHECK}.path) && !has({_CHECK}.host))",
        message="spec.options.routing.healthCheck: TCP requires a port, and takes no path or host.",
    ),
    ValidationRule(
        rule=f"{_NO_CHECK} || {_CHECK}.protocol != 'TCP' || !has({_CHECK}.expectedStatuses)",
        message="spec.options.routing.healthCheck.expectedStatuses requires HTTP or HTTPS.",
    ),
)
"""The CEL rules with which admission rejects mistakes in `options.routing`.

`build_policy` finds the remaining mistakes later, and the RecordSet's Accepted condition reports them.
"""


def with_routing(contract: RecordSetContract, model: type[Routing] = Routing) -> RecordSetContract:
    """Add `options.routing`, its validation rules and the health status to a Provider's contract for RecordSets."""
    schemas = contract.schemas
    routing = {ROUTING: structural_schema(model, strict=True)}
    health = structural_schema(HealthData, strict=True)["properties"]
    extended = {
        "options": _with_properties(schemas.options, routing, "Options of the RecordSet."),
        "status_provider_data": _with_properties(
            schemas.status_provider_data, health, "Observed state of the records."
        ),
    }
    rules = (*contract.validation_rules, *_RULES)
    return contract.model_copy(update={"schemas": schemas.model_copy(update=extended), "validation_rules": rules})


def _with_properties(schema: PayloadSchema | None, properties: dict[str, Any], description: str) -> PayloadSchema:
    if schema is None or not schema.open_apiv3_schema.get("properties"):
        return PayloadSchema(open_apiv3_schema={"type": "object", "description": description, "properties": properties})
    merged = schema.open_apiv3_schema["properties"] | properties
    return PayloadSchema(open_apiv3_schema=schema.open_apiv3_schema | {"properties": merged})
