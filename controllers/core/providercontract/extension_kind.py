"""Kinds that a provider brings along, such as its identity: their definition, and what admission says of them beyond their schema."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from controllers.api.crd import KindDefinition
from zonemodel.field import FieldError

ObjectValidator = Callable[[Mapping[str, Any], Mapping[str, Any] | None], Sequence[FieldError]]
"""Names every fault of an object, given as API JSON together with its former state (None when it is being created)."""


@dataclass(frozen=True, slots=True)
class ExtensionKind:
    """One kind. `judge_spec` is asked when spec is new or has changed, `judge_status` likewise; None asks nobody.

    A kind that `publishes_zone` is generated from the Zone of the same name and has no `judge_spec`. Its `spec.domainName` may be set
    only to the domain that this Zone holds.
    """

    kind: KindDefinition
    validate_spec: ObjectValidator | None = None
    validate_status: ObjectValidator | None = None
    publishes_zone: bool = False
