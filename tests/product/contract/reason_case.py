"""Test cases for condition reasons."""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field, replace

from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONES
from tests.product.claim import ZONE, ZONE_CLASS, claim
from tests.product.harness import Harness

WWW = claim("www", "A", "192.0.2.1")
OBJECTS = {"ZoneClass": (ZONE_CLASSES, ZONE_CLASS), "Zone": (ZONES, ZONE), "RecordSet": (RECORD_SETS, WWW.name)}

type Combination = tuple[str, str, str, str]
"""Kind, condition type, status and reason."""
type Steps = Callable[[Harness], Awaitable[None]]


@dataclass(frozen=True, slots=True)
class ReasonCase:
    """Steps to run in a new namespace, and the conditions that they must produce."""

    steps: Steps
    expected: tuple[Combination, ...]
    names: Mapping[str, str] = field(default_factory=dict)
    """Overrides for the default object names, by kind."""
    namespace: str = ""
    """Namespace of the objects, if it differs from the test's namespace."""
    undo: Steps | None = None
    """Steps that restore shared state afterwards."""

    async def run(self, harness: Harness) -> None:
        """Run the steps and wait for the expected conditions."""
        target = replace(harness, namespace=self.namespace or harness.namespace)
        try:
            await self.steps(harness)
            for kind, condition, status, reason in self.expected:
                ref, usual = OBJECTS[kind]
                await target.until_condition(ref, self.names.get(kind, usual), condition, status, reason)
        finally:
            if self.undo is not None:
                await self.undo(harness)


def reason_case(
    steps: Steps, *expected: str, namespace: str = "", undo: Steps | None = None, **names: str
) -> ReasonCase:
    """Build a case from `Kind Type=Status Reason` strings. `names` overrides object names by kind."""
    return ReasonCase(steps, tuple(map(_parse, expected)), names, namespace, undo)


def _parse(text: str) -> Combination:
    kind, condition, reason = text.split()
    name, status = condition.split("=")
    return kind, name, status, reason
