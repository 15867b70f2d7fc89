"""The hooks a built-in kind may have on its way into the store.

Owns the hook signatures and the default of each, which is to do nothing.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from standalone.registry import Registry
from standalone.schema.errors import FieldError

JsonObject = dict[str, Any]


@dataclass(frozen=True, slots=True)
class WriteRequest:
    """A write as a kind's hooks see it: the object, the stored state on an update, the served resources, when and to what."""

    obj: JsonObject
    old: JsonObject | None
    registry: Registry
    now: str
    subresource: str = ""


def _default_prepare(request: WriteRequest) -> None:
    del request


def _default_validate(request: WriteRequest) -> list[FieldError]:
    del request
    return []


@dataclass(frozen=True, slots=True)
class Strategy:
    """What is special about one kind when it is created or updated."""

    prepare: Callable[[WriteRequest], None] = _default_prepare
    """Completes `writing.obj`; may replace its direct members, but changes nothing inside them."""
    validate: Callable[[WriteRequest], list[FieldError]] = _default_validate
    """Every fault of the completed object beside those its schema finds."""
    unconditional_update: bool = True
    """Whether a PUT may omit the resourceVersion."""
    protected_names: frozenset[str] = frozenset()
    """The names of objects that may not be deleted."""


DEFAULT_STRATEGY = Strategy()
CUSTOM_RESOURCE_STRATEGY = Strategy(unconditional_update=False)
