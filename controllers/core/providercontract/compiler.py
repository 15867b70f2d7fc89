"""Compilation of the schemas, CEL rules and conversions of one Provider version.

The input is the raw manifest, so that all errors can be reported at once. Expressions can read only payloads that
have a schema. An expression that fails at run time rejects the object.
"""

import base64
import binascii
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from functools import cache
from typing import Any, Final

from controllers.api.condition import RECORD_SET_REASONS, ZONE_REASONS
from controllers.api.record_set import RecordSetSpec
from controllers.api.schema import structural_schema
from controllers.api.zone import ZoneSpec
from controllers.api.zone_class import ZoneClassSpec
from controllers.api.zone_unit import UnitRecordSet
from controllers.core.celruntime.cost import MAX_COST
from controllers.core.celruntime.expression import Bindings, CelFailure, Environment, Expression, ResultType
from controllers.core.celruntime.footprint import Footprint
from controllers.core.celruntime.shape import shape_from_schema
from controllers.core.providercontract.field import require_enum, require_object_name, require_valid, validate_integer
from controllers.core.providercontract.schema import CompiledSchema, validate_schema
from lib.base.field import (
    Field,
    FieldError,
    FieldErrorType,
    describe_value,
    require_list,
    require_object,
    require_string,
)
from lib.base.memo import ENTRY_BYTES, Memo
from lib.base.model import Model


@dataclass(frozen=True, slots=True)
class CompiledRule:
    """A CEL rule that must evaluate to true. `path` is its field path in the Provider."""

    expression: Expression
    message: str | None
    path: str


@dataclass(frozen=True, slots=True)
class CompiledToggle:
    """A CEL expression that disables the core validation `name` when it is true."""

    name: str
    expression: Expression
    path: str


@dataclass(frozen=True, slots=True)
class RuleEvaluation:
    """The rules that evaluated to false (`errors`) and those that could not be evaluated (`failures`)."""

    errors: tuple[FieldError, ...] = ()
    failures: tuple[FieldError, ...] = ()


@dataclass(frozen=True, slots=True)
class _Verdict:
    """The results of all rules and toggles for one input."""

    rules: RuleEvaluation
    toggles: tuple[tuple[str, bool | FieldError], ...]

    @property
    def size_bytes(self) -> int:
        failed_toggles = (each for _, each in self.toggles if isinstance(each, FieldError))
        errors = (*self.rules.errors, *self.rules.failures, *failed_toggles)
        return sum(ENTRY_BYTES + len(each.message) for each in errors) + _TOGGLE_BYTES * len(self.toggles)


_TOGGLE_BYTES: Final = 64
_VERDICTS: Final[Memo[tuple[object, bytes], _Verdict]] = Memo(max_bytes=256 * 1024)
"""By the identity of a RuleSet and its input. All Providers share it, so that their number does not raise the limit."""


@dataclass(frozen=True, slots=True)
class RuleSet:
    """The compiled rules and toggles for one kind. They are evaluated once for inputs that they cannot tell apart."""

    label: str
    environment: Environment
    rules: tuple[CompiledRule, ...] = ()
    toggles: tuple[CompiledToggle, ...] = ()
    _readers: tuple[Expression, ...] = field(init=False, compare=False)
    _footprint: Footprint = field(init=False, compare=False)
    _identity: object = field(init=False, compare=False, default_factory=object)

    def __post_init__(self) -> None:
        readers = (*(rule.expression for rule in self.rules), *(toggle.expression for toggle in self.toggles))
        object.__setattr__(self, "_readers", readers)
        object.__setattr__(self, "_footprint", Footprint.of(readers))

    def bind(self, variables: Mapping[str, object]) -> Bindings | FieldError:
        """Bind the CEL variables, or return an error if the object exceeds the input limits."""
        values = self.environment.bind(variables, self._readers)
        if isinstance(values, CelFailure):
            return FieldError(
                "spec", f"unsupported input: {values.reason}", f"an object within the CEL input limits of {self.label}"
            )
        return values

    def evaluate(self, values: Bindings) -> RuleEvaluation:
        return self._judge(values).rules

    def evaluate_toggles(self, values: Bindings) -> Sequence[tuple[str, bool | FieldError]]:
        """Return each toggle's name with whether it disables the validation, or with its evaluation error."""
        return self._judge(values).toggles

    def _judge(self, values: Bindings) -> _Verdict:
        visible = self._footprint.encode(values.variables)
        if known := _VERDICTS.get((self._identity, visible)):
            return known
        verdict = _Verdict(self._run_rules(values), tuple(self._run_toggles(values)))
        return _VERDICTS.put((self._identity, visible), verdict, len(visible) + verdict.size_bytes)

    def _run_rules(self, values: Bindings) -> RuleEvaluation:
        errors, failures = [], []
        for rule in self.rules:
            result = rule.expression.evaluate(values)
            if isinstance(result, CelFailure):
                failures.append(_evaluation_error(self.label, rule.path, rule.expression, result))
            elif result is not True:
                errors.append(_violation_error(self.label, rule))
        return RuleEvaluation(tuple(errors), tuple(failures))

    def _run_toggles(self, values: Bindings) -> Iterator[tuple[str, bool | FieldError]]:
        expressions = {toggle.expression.text: toggle.expression for toggle in self.toggles}  # Many share a condition.
        results = {text: expression.evaluate(values) for text, expression in expressions.items()}
        for toggle in self.toggles:
            result = results[toggle.expression.text]
            if isinstance(result, CelFailure):
                yield toggle.name, _evaluation_error(self.label, toggle.path, toggle.expression, result)
            else:
                yield toggle.name, result is True


@dataclass(frozen=True, slots=True)
class CelConversion:
    """A CEL expression that converts payloads to the storage version."""

    environment: Environment
    expression: Expression

    def convert(self, payloads: Mapping[str, Any]) -> dict[str, Any] | CelFailure:
        values = self.environment.bind({"self": payloads})
        if isinstance(values, CelFailure):
            return values
        result = self.expression.evaluate(values)
        if isinstance(result, CelFailure):
            return result
        return result if isinstance(result, dict) else CelFailure("the expression did not return an object")


def _violation_error(label: str, rule: CompiledRule) -> FieldError:
    """Describe a violated rule by its message. Like Kubernetes, show the CEL expression only if there is no message."""
    expected = f"values valid for {label}"
    if rule.message:
        return FieldError("spec", "values that violate a rule", f"{expected} ({rule.message})")
    return FieldError("spec", f"values that violate rule {describe_value(rule.expression.text)}", expected)


def _evaluation_error(label: str, path: str, expression: Expression, failure: CelFailure) -> FieldError:
    found = f"an evaluation error in {describe_value(expression.text)}: {failure.reason}"
    return FieldError("spec", found, f"valid input for {path} of {label}")


class ClaimKind(Enum):
    """A kind that a Provider version has rules for. The value is its field name in the version."""

    ZONE_CLASS = "zoneClass"
    ZONE = "zone"
    RECORD_SET = "recordSet"

    @property
    def payloads(self) -> tuple[str, ...]:
        """The kind's provider-specific spec fields. Each has a schema of the same name."""
        return _PAYLOADS[self]

    @property
    def kind(self) -> str:
        """The Kubernetes kind name."""
        return f"{self.value[0].upper()}{self.value[1:]}"

    @property
    def reasons(self) -> Mapping[Any, frozenset[Any]] | None:
        """The core condition reasons by (type, status), or None if Providers cannot add reasons for this kind."""
        return _REASONS.get(self)


STATUS_DATA: Final = "statusProviderData"
"""Name of the schema of `status.provider.data`."""

_PAYLOADS: Final = {
    ClaimKind.ZONE_CLASS: ("parameters",),
    ClaimKind.ZONE: ("adoption",),
    ClaimKind.RECORD_SET: ("options", "adoption"),
}
_SPECS: Final[Mapping[ClaimKind, type[Model]]] = {
    ClaimKind.ZONE_CLASS: ZoneClassSpec,
    ClaimKind.ZONE: ZoneSpec,
    ClaimKind.RECORD_SET: RecordSetSpec,
}
_REASONS: Final = {ClaimKind.ZONE: ZONE_REASONS, ClaimKind.RECORD_SET: RECORD_SET_REASONS}


@cache
def _spec_schema(target: ClaimKind) -> dict[str, Any]:
    """Return the schema of the kind's spec, including value constraints."""
    return structural_schema(_SPECS[target], strict=True)


@cache
def item_schema() -> Mapping[str, Any]:
    """Return the schema of a record set in a ZoneUnit."""
    return structural_schema(UnitRecordSet, strict=True)


type Schemas = Mapping[str, Mapping[str, Any]]
"""Payload schemas of one kind, by the name of the payload."""

_NAME_SCHEMA: Final = {"type": "string", "maxLength": 253}
_METADATA_SCHEMA: Final = {
    "type": "object",
    "properties": {
        "name": _NAME_SCHEMA,
        "namespace": _NAME_SCHEMA,
        "labels": {"type": "object", "additionalProperties": {"type": "string", "maxLength": 63}},
    },
}


def claim_environment(target: ClaimKind, schemas: Schemas) -> Environment:
    """Return the environment of rules and toggles: `self` is the claim, with metadata (name, namespace, labels) and spec."""
    spec = _with_payloads(_spec_schema(target), target.payloads, schemas)
    return Environment({"self": shape_from_schema(_object_schema({"metadata": _METADATA_SCHEMA, "spec": spec}))})


def pair_environment(schemas: Schemas) -> Environment:
    """Return the CEL environment for two ZoneUnit items with the same DNS name, `self` and `other`."""
    item = shape_from_schema(_with_payloads(item_schema(), ClaimKind.RECORD_SET.payloads, schemas))
    zone = shape_from_schema(
        _object_schema({"namespace": _NAME_SCHEMA, "name": _NAME_SCHEMA, "domainName": _NAME_SCHEMA})
    )
    provider = shape_from_schema(_object_schema({"name": _NAME_SCHEMA, "version": _NAME_SCHEMA}))
    return Environment(
        {"self": item, "other": item, "zone": zone, "provider": provider, "toVersion": shape_from_schema(_NAME_SCHEMA)}
    )


def conversion_environment(target: ClaimKind, schemas: Schemas) -> Environment:
    """Return the CEL environment for a conversion, in which `self` contains the payloads."""
    return Environment({"self": shape_from_schema(_with_payloads(_object_schema({}), target.payloads, schemas))})


def claim_variables(manifest: Mapping[str, Any]) -> dict[str, object]:
    """Return the variable values for `claim_environment`."""
    metadata = manifest.get("metadata")
    visible = (
        {name: metadata.get(name) for name in _METADATA_SCHEMA["properties"]} if isinstance(metadata, Mapping) else {}
    )
    return {"self": {"metadata": visible, "spec": manifest.get("spec")}}


def _with_payloads(schema: Mapping[str, Any], payloads: tuple[str, ...], schemas: Schemas) -> dict[str, Any]:
    properties = {name: value for name, value in schema["properties"].items() if name not in payloads}
    return {**schema, "properties": properties | {name: schemas[name] for name in payloads if name in schemas}}


def _object_schema(properties: Mapping[str, Any]) -> dict[str, Any]:
    return {"type": "object", "properties": dict(properties)}


MAX_TIMEOUT_S: Final = 30
EXPECTED_CA_BUNDLE: Final = "a base64-encoded PEM CA bundle"


def validate_conversion(to_storage: Field) -> Iterator[FieldError]:
    """Allow at most one of `cel` and `webhook`, and validate the webhook's settings."""
    cel, webhook = to_storage.child("cel"), to_storage.child("webhook")
    if cel.present and webhook.present:
        yield to_storage.error("an object with only one of cel and webhook", FieldErrorType.FORBIDDEN)
    if webhook.present:
        yield from _validate_webhook(webhook)


def _validate_webhook(webhook: Field) -> Iterator[FieldError]:
    service = webhook.at("clientConfig.service")
    errors = list(require_object(service, "a Service reference with namespace and name"))
    yield from errors
    if not errors:
        yield from require_object_name(service.child("namespace"))
        yield from require_object_name(service.child("name"))
        yield from _validate_path(service.child("path"))
        yield from validate_integer(service.child("port"), 1, 65535)
    yield from require_valid(webhook.at("clientConfig.caBundle"), EXPECTED_CA_BUNDLE, _is_ca_bundle)
    yield from validate_integer(webhook.child("timeoutSeconds"), 1, MAX_TIMEOUT_S)


def _validate_path(path: Field) -> Iterator[FieldError]:
    if path.present and not (path.text or "").startswith("/"):
        yield path.error("a URL path that begins with a slash")


def _is_ca_bundle(text: str) -> bool:
    try:
        decoded = base64.b64decode(text, validate=True)
    except binascii.Error, ValueError:
        return False
    return b"-----BEGIN CERTIFICATE-----" in decoded


MAX_EXPRESSIONS: Final = 64
"""Maximum number of expressions in one list."""
MAX_CLAIM_COST: Final = 2 * MAX_COST
"""Maximum combined cost of the expressions for one kind."""
MAX_VERSION_CHARS: Final = 16_384
"""Maximum combined length of a version's expressions, which bounds compile time."""
CLAIM_VALIDATIONS: Final = (
    "require-ttl",
    "require-a-addresses",
    "require-aaaa-addresses",
    "require-txt-values",
    "forbid-cname-apex",
    "forbid-txt-non-printable-ascii",
)
PAIR_VALIDATIONS: Final = ("forbid-cname-coexistence",)

_OPEN_SCHEMA: Final[Mapping[str, Any]] = {}


@dataclass(slots=True)
class CompiledVersion:
    """The parts of a version that compiled, and the errors of those that did not."""

    schemas: dict[tuple[ClaimKind, str], CompiledSchema] = field(default_factory=dict)
    rule_sets: dict[ClaimKind, RuleSet] = field(default_factory=dict)
    pair_rules: RuleSet | None = None
    conversions: dict[ClaimKind, CelConversion] = field(default_factory=dict)
    withdrawal_schema: CompiledSchema | None = None
    errors: list[FieldError] = field(default_factory=list)
    invalid_schemas: set[tuple[ClaimKind, str]] = field(default_factory=set)


def expression_chars(version: Field) -> int:
    """Return the combined length of a version's expressions. Oversized lists are skipped."""
    sources = [version.child(target.value).at("conversion.toStorage.cel") for target in ClaimKind]
    for contract in (*(version.child(target.value) for target in ClaimKind), version.child("zoneUnit")):
        for name, key in (("validationRules", "rule"), ("disableValidations", "when")):
            if contract.child(name).size <= MAX_EXPRESSIONS:
                sources += [item.child(key) for item in contract.child(name).items()]
    return sum(len(source.text or "") for source in sources)


def compile_version(version: Field, label: str) -> CompiledVersion:
    """Compile a version from its raw manifest. `label` identifies the version in messages."""
    compiled = CompiledVersion()
    if (chars := expression_chars(version)) > MAX_VERSION_CHARS:
        compiled.errors.append(expressions_too_long_error(version, chars, MAX_VERSION_CHARS))
        return compiled
    for target in ClaimKind:
        for name in (*target.payloads, STATUS_DATA):
            parent = version.child(target.value).at(f"schemas.{name}")
            if schema := _compile_schema(parent, compiled.errors):
                compiled.schemas[target, name] = schema
            elif parent.present:
                compiled.invalid_schemas.add((target, name))
    compiled.withdrawal_schema = _compile_schema(version.at(f"recordWithdrawal.schemas.{STATUS_DATA}"), compiled.errors)
    for target in ClaimKind:
        contract = version.child(target.value)
        if _has_expressions(contract):
            environment = claim_environment(target, _payload_schemas(target, compiled))
            compiled.rule_sets[target] = _compile_rule_set(
                contract, label, environment, CLAIM_VALIDATIONS, compiled.errors
            )
        if conversion := _compile_conversion(contract.child("conversion"), target, compiled):
            compiled.conversions[target] = conversion
    if _has_expressions(version.child("zoneUnit")):
        pairs = pair_environment(_payload_schemas(ClaimKind.RECORD_SET, compiled))
        compiled.pair_rules = _compile_rule_set(
            version.child("zoneUnit"), label, pairs, PAIR_VALIDATIONS, compiled.errors
        )
    return compiled


def expressions_too_long_error(field: Field, chars: int, max_chars: int) -> FieldError:
    return FieldError(
        field.path,
        f"{chars} characters",
        f"at most {max_chars} characters of CEL in total",
        FieldErrorType.TOO_LONG,
    )


def _has_expressions(contract: Field) -> bool:
    return any(contract.child(name).value not in (None, []) for name in ("validationRules", "disableValidations"))


def _compile_schema(parent: Field, errors: list[FieldError]) -> CompiledSchema | None:
    if not parent.present:
        return None
    schema = parent.child("openAPIV3Schema")
    field_errors = list(validate_schema(schema))
    errors.extend(field_errors)
    return CompiledSchema(schema.value) if not field_errors and isinstance(schema.value, Mapping) else None


def _payload_schemas(target: ClaimKind, compiled: CompiledVersion) -> dict[str, Mapping[str, Any]]:
    """Return a kind's payload schemas. An invalid schema is treated as untyped to avoid follow-on CEL errors."""
    unknown = {name: _OPEN_SCHEMA for name in target.payloads if (target, name) in compiled.invalid_schemas}
    return unknown | {
        name: compiled.schemas[target, name].schema for name in target.payloads if (target, name) in compiled.schemas
    }


def _compile_rule_set(
    contract: Field, label: str, environment: Environment, validations: Sequence[str], errors: list[FieldError]
) -> RuleSet:
    rules, toggles = contract.child("validationRules"), contract.child("disableValidations")
    compiled_rules = [
        _compile_rule(item, environment, errors) for item in _list_items(rules, "validation rules", errors)
    ]
    compiled_toggles = [
        _compile_toggle(item, environment, validations, errors)
        for item in _list_items(toggles, "objects with the fields 'name' and 'when'", errors)
    ]
    rule_set = RuleSet(label, environment, tuple(filter(None, compiled_rules)), tuple(filter(None, compiled_toggles)))
    steps = sum(rule.expression.steps for rule in rule_set.rules)
    steps += sum(toggle.expression.steps for toggle in rule_set.toggles)
    if steps > MAX_CLAIM_COST:
        allowed = f"a total CEL cost of at most {MAX_CLAIM_COST} steps (add maxLength or maxItems to the schemas)"
        errors.append(FieldError(contract.path, f"an estimated {steps} steps", allowed, FieldErrorType.TOO_MANY))
    return rule_set


def _list_items(field: Field, description: str, errors: list[FieldError]) -> Iterator[Field]:
    if not field.present or field.value == []:
        return iter(())
    field_errors = list(require_list(field, f"a list of {description}", MAX_EXPRESSIONS))
    errors.extend(field_errors)
    return iter(()) if field_errors else field.items()


def _compile_rule(item: Field, environment: Environment, errors: list[FieldError]) -> CompiledRule | None:
    expression = _compile_expression(item.child("rule"), environment, ResultType.BOOL, errors)
    return CompiledRule(expression, item.child("message").text, item.path) if expression else None


def _compile_toggle(
    item: Field, environment: Environment, validations: Sequence[str], errors: list[FieldError]
) -> CompiledToggle | None:
    name = item.child("name")
    field_errors = list(require_enum(name, validations))
    errors.extend(field_errors)
    expression = _compile_expression(item.child("when"), environment, ResultType.BOOL, errors)
    return CompiledToggle(name.text, expression, item.path) if expression and name.text and not field_errors else None


def _compile_expression(
    source: Field, environment: Environment, result_type: ResultType, errors: list[FieldError]
) -> Expression | None:
    required = (
        "a CEL expression of type bool" if result_type is ResultType.BOOL else "a CEL expression that returns an object"
    )
    field_errors = list(require_string(source, required))
    errors.extend(field_errors)
    if field_errors or source.text is None:
        return None
    compiled = environment.compile(source.text, result_type)
    if isinstance(compiled, CelFailure):
        errors.append(source.error(f"{required} ({compiled.reason})"))
        return None
    return compiled


def _compile_conversion(conversion: Field, target: ClaimKind, compiled: CompiledVersion) -> CelConversion | None:
    if not conversion.present:
        return None
    to_storage = conversion.child("toStorage")
    compiled.errors.extend(validate_conversion(to_storage))
    if not to_storage.child("cel").present:
        return None
    environment = conversion_environment(target, _payload_schemas(target, compiled))
    expression = _compile_expression(to_storage.child("cel"), environment, ResultType.OBJECT, compiled.errors)
    return CelConversion(environment, expression) if expression else None
