"""Per-kind hooks for create and update requests."""

from collections.abc import Callable
from dataclasses import dataclass

from dns_api.standalone.registry import Registry
from dns_api.standalone.resource import JsonObject
from dns_api.standalone.schema.errors import FieldError


@dataclass(frozen=True, slots=True)
class WriteRequest:
    """The input to a Strategy hook. `old` is None on create."""

    obj: JsonObject
    old: JsonObject | None
    registry: Registry
    now: str
    subresource: str = ""


@dataclass(frozen=True, slots=True)
class Strategy:
    """The kind-specific behaviour of writes."""

    prepare: Callable[[WriteRequest], None] = lambda _: None
    """Sets defaults on `request.obj`. It may replace top-level fields but must not mutate their values."""
    validate: Callable[[WriteRequest], list[FieldError]] = lambda _: []
    """Runs validation that the schema cannot express."""
    protected_names: frozenset[str] = frozenset()
    """The names of objects that may not be deleted."""


DEFAULT_STRATEGY = Strategy()
