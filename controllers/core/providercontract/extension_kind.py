"""Registration of provider-specific kinds, such as identities."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from controllers.api.crd import KindDefinition
from lib.base.field import FieldError

type ObjectValidator = Callable[[Mapping[str, Any], Mapping[str, Any] | None], Sequence[FieldError]]
"""A function that returns all errors in an object, given the new manifest and the old one (None on create)."""


@dataclass(frozen=True, slots=True)
class ExtensionKind:
    """A provider-specific kind. Its optional validators run when the spec or the status changes.

    A kind with `publishes_zone` is generated from the Zone of the same name and has no `validate_spec`. Its
    `spec.domainName` must be the domain of that accepted Zone.
    """

    kind: KindDefinition
    validate_spec: ObjectValidator | None = None
    validate_status: ObjectValidator | None = None
    publishes_zone: bool = False
