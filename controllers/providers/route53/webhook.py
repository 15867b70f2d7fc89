"""Route53Identity validation, shared by admission and the controller. Spec errors omit ARNs and IDs."""

import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final, override

from pydantic import ValidationError

from controllers.api.condition import MAX_MESSAGE_CHARS, ConditionStatus, is_health_condition
from controllers.core.providercontract.extension_kind import ExtensionKind
from controllers.core.providercontract.field import generation_of, validate_integer, validate_observed_generation
from controllers.providers.route53.identity.resource import (
    IDENTITY_KIND,
    IDENTITY_REASONS,
    IdentityReason,
    IdentitySpec,
    Role,
)
from lib.base.field import Field, FieldError, FieldErrorType, describe_value, validate_unique

ACCOUNT_ID: Final = re.compile(r"[0-9]{12}")
REGION: Final = re.compile(r"[a-z]{2,4}(?:-[a-z]+)+-[0-9]{1,2}")
ROLE_ARN: Final = re.compile(r"arn:aws[a-z-]*:iam::[0-9]{12}:role/[\x21-\x7e]{1,512}")
EXTERNAL_ID: Final = re.compile(r"[\w+=,.@:/-]{2,1224}", re.ASCII)
SESSION_NAME: Final = re.compile(r"[\w+=,.@-]{2,64}", re.ASCII)
MAX_ROLE_CHAIN: Final = 10

ACCOUNT_DESCRIPTION: Final = "an AWS account ID of 12 digits"


@dataclass(frozen=True, slots=True)
class IdentityFieldError:
    """A field validation error and its condition reason."""

    field: str
    found: str
    allowed: str
    reason: IdentityReason

    @override
    def __str__(self) -> str:
        return f"{self.field}: found {self.found}, expected {self.allowed}"


def validate_syntax(spec: IdentitySpec) -> Iterator[IdentityFieldError]:
    """Yield the errors that do not depend on the AWS SDK or the controller's configuration."""
    source, chain = IdentityReason.INVALID_CREDENTIAL_SOURCE, IdentityReason.INVALID_ASSUME_ROLE_CHAIN
    if not REGION.fullmatch(spec.region):
        allowed = "the name of an AWS region, such as eu-central-1"
        yield IdentityFieldError("spec.region", _format_value(spec.region), allowed, IdentityReason.INVALID_REGION)
    if not ACCOUNT_ID.fullmatch(spec.account_id):
        yield IdentityFieldError("spec.accountID", _format_length(spec.account_id), ACCOUNT_DESCRIPTION, source)
    if spec.credentials.runtime is None:
        yield IdentityFieldError("spec.credentials", "no supported source", "runtime: {}", source)
    if len(spec.assume_role_chain) > MAX_ROLE_CHAIN:
        found, allowed = f"{len(spec.assume_role_chain)} roles", f"at most {MAX_ROLE_CHAIN}"
        yield IdentityFieldError("spec.assumeRoleChain", found, allowed, chain)
    for index, role in enumerate(spec.assume_role_chain):
        yield from _validate_role(f"spec.assumeRoleChain[{index}]", role)


def validate_identity(
    spec: IdentitySpec, allowed_accounts: frozenset[str], is_region: Callable[[str], bool]
) -> Iterator[IdentityFieldError]:
    """Yield all errors that can be found without calling AWS. An empty `allowed_accounts` allows every account."""
    errors = list(validate_syntax(spec))
    yield from errors
    if not any(error.reason is IdentityReason.INVALID_REGION for error in errors) and not is_region(spec.region):
        allowed = "a region known to the AWS SDK"
        yield IdentityFieldError("spec.region", _format_value(spec.region), allowed, IdentityReason.INVALID_REGION)
    if allowed_accounts and ACCOUNT_ID.fullmatch(spec.account_id) and spec.account_id not in allowed_accounts:
        allowed = "an account listed in --route53-allowed-accounts"
        yield IdentityFieldError("spec.accountID", "another account", allowed, IdentityReason.DENIED_BY_POLICY)
    if allowed_accounts:
        for index, role in enumerate(spec.assume_role_chain):
            account = role.role_arn.split(":")[4:5]
            if account and ACCOUNT_ID.fullmatch(account[0]) and account[0] not in allowed_accounts:
                field = f"spec.assumeRoleChain[{index}].roleARN"
                allowed = "a role in an account listed in --route53-allowed-accounts"
                yield IdentityFieldError(field, "another account's role", allowed, IdentityReason.DENIED_BY_POLICY)


def format_identity_errors(errors: list[IdentityFieldError]) -> str:
    return "; ".join(map(str, errors))[:MAX_MESSAGE_CHARS]


def _validate_role(path: str, role: Role) -> Iterator[IdentityFieldError]:
    reason = IdentityReason.INVALID_ASSUME_ROLE_CHAIN
    if not ROLE_ARN.fullmatch(role.role_arn):
        allowed = "the ARN of an IAM role, arn:<partition>:iam::<account>:role/<name>"
        yield IdentityFieldError(f"{path}.roleARN", _format_length(role.role_arn), allowed, reason)
    if role.external_id is not None and not EXTERNAL_ID.fullmatch(role.external_id):
        allowed = "2 to 1224 letters, digits or any of _+=,.@:/-"
        yield IdentityFieldError(f"{path}.externalID", _format_length(role.external_id), allowed, reason)
    if role.session_name is not None and not SESSION_NAME.fullmatch(role.session_name):
        allowed = "2 to 64 letters, digits or any of _+=,.@-"
        yield IdentityFieldError(f"{path}.sessionName", _format_length(role.session_name), allowed, reason)


def _format_value(value: str) -> str:
    return f'"{value[:40]}"' if value else "nothing"


def _format_length(value: str) -> str:
    return f"a string of {len(value)} characters" if value else "nothing"


MAX_CHECK_MESSAGE_CHARS: Final = 2048
CREDENTIAL_SOURCES: Final = ("runtime",)


def validate_spec(new: Mapping[str, Any], old: Mapping[str, Any] | None) -> list[FieldError]:
    spec = Field("", new).child("spec")
    try:
        parsed = IdentitySpec.model_validate(spec.value or {})
    except ValidationError as error:
        return [_schema_error(".".join(map(str, each["loc"])), each["msg"]) for each in error.errors(include_url=False)]
    errors = [FieldError(each.field, each.found, each.allowed) for each in validate_syntax(parsed)]
    credentials = spec.child("credentials")
    unknown = [credentials.child(name) for name in credentials.names() if name not in CREDENTIAL_SOURCES]
    return errors + [each.error(f"only {', '.join(CREDENTIAL_SOURCES)}", FieldErrorType.FORBIDDEN) for each in unknown]


def validate_status(new: Mapping[str, Any], old: Mapping[str, Any] | None) -> list[FieldError]:
    status, generation = Field("", new).child("status"), generation_of(new)
    errors = list(validate_observed_generation(new))
    account = status.child("accountID")
    if account.present and not ACCOUNT_ID.fullmatch(account.text or ""):
        errors.append(account.error("an AWS account ID of 12 digits"))
    conditions = list(status.child("conditions").items())
    for condition in conditions:
        if not is_health_condition(condition.value):
            errors += _validate_condition(condition, generation)
    errors += validate_unique(conditions, lambda item: item.child("type").text, "condition type")
    return errors


IDENTITY: Final = ExtensionKind(IDENTITY_KIND, validate_spec, validate_status)


def _validate_condition(condition: Field, generation: int) -> Iterator[FieldError]:
    kind, status, reason = (condition.child(name) for name in ("type", "status", "reason"))
    kinds = dict.fromkeys(name for name, _ in IDENTITY_REASONS)
    if kind.text not in kinds:
        yield kind.error(f"one of {', '.join(kinds)}", FieldErrorType.NOT_SUPPORTED)
        return
    found = next((each for each in ConditionStatus if each.value == status.text), None)
    allowed = IDENTITY_REASONS.get((str(kind.text), found)) if found is not None else None
    if allowed is None:
        yield status.error("True or False", FieldErrorType.NOT_SUPPORTED)
    elif reason.text not in {each.value for each in allowed}:
        expected = f"one of {', '.join(sorted(allowed))} for {kind.text}={status.text}"
        yield reason.error(expected, FieldErrorType.NOT_SUPPORTED)
    yield from validate_integer(condition.child("observedGeneration"), 0, generation)
    message = condition.child("message")
    if message.text is not None and len(message.text) > MAX_CHECK_MESSAGE_CHARS:
        yield message.error(f"at most {MAX_CHECK_MESSAGE_CHARS} characters", FieldErrorType.TOO_LONG)


def _schema_error(field: str, message: str) -> FieldError:
    return FieldError(
        f"spec.{field}", describe_value(message), "the type defined in the CRD schema", FieldErrorType.TYPE_INVALID
    )
