"""Faults that generated runs find, and that are not fixed yet."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from tests.simulation.generated.checks import Finding


@dataclass(frozen=True, slots=True)
class KnownFault:
    name: str
    explains: Callable[[Finding], bool]


KNOWN_FAULTS: Final[tuple[KnownFault, ...]] = ()


def recognize(finding: Finding) -> KnownFault | None:
    return next((each for each in KNOWN_FAULTS if each.explains(finding)), None)
