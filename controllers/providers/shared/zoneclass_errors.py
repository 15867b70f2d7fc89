"""Conditions that reject a ZoneClass.

The CLI also parses ZoneClass parameters, so this module must not import the code that runs controllers.
"""

from collections.abc import Callable, Iterable, Iterator

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.api.zone_class import ZoneClass
from controllers.core.providercontract.field import format_errors
from lib.base.field import FieldError, FieldErrorType, describe_value


def forbid_identity_ref(zone_class: ZoneClass) -> ConditionResult | None:
    """Return a condition that rejects a ZoneClass with `spec.identityRef`, for providers that have no identities."""
    if zone_class.spec.identity_ref is None:
        return None
    return condition_false(
        Reason.INVALID_IDENTITY_REF,
        f'spec.identityRef: must not be set for this provider, got "{zone_class.spec.identity_ref.name}".',
    )


def invalid_parameters(errors: Iterable[FieldError]) -> ConditionResult:
    return condition_false(Reason.INVALID_PARAMETERS, format_errors(errors))


def validate_entries(
    path: str, texts: tuple[str, ...], allowed: str, parse: Callable[[str], object], noun: str = "entry"
) -> Iterator[FieldError]:
    """Yield errors for duplicates and for entries on which `parse` raises ValueError."""
    first: dict[object, int] = {}
    for index, text in enumerate(texts):
        try:
            parsed = parse(text)
        except ValueError:
            yield FieldError(f"{path}[{index}]", describe_value(text), allowed)
            continue
        if parsed in first:
            expected = f"a unique {noun}; it is the same as {path}[{first[parsed]}]"
            yield FieldError(f"{path}[{index}]", describe_value(text), expected, FieldErrorType.DUPLICATE)
        first.setdefault(parsed, index)
