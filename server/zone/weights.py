"""The weighted RRsets of a zone, and the choice of one variant per answer.

They are kept beside the zone's index, whose own RRset has all values and is what transfers and ANY queries see.
"""

from bisect import bisect_right
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import accumulate
from typing import Final

from lib.base import system
from lib.zonemodel.name import WireName
from lib.zonemodel.rrset import RRsetVariant


@dataclass(frozen=True, slots=True)
class WeightedSet:
    """The variants of an RRset. `ends` has the sum of the weights up to and including each."""

    variants: tuple[RRsetVariant, ...]
    ends: tuple[int, ...]

    @classmethod
    def build(cls, variants: Sequence[RRsetVariant]) -> WeightedSet:
        return cls(tuple(variants), tuple(accumulate(each.weight for each in variants)))

    def draw(self) -> RRsetVariant:
        """Return a random variant. It does not depend on the message ID, which some clients never vary."""
        return self.variants[bisect_right(self.ends, system.random() * self.ends[-1])]


type Weights = Mapping[tuple[WireName, int], WeightedSet]
"""The weighted RRsets of a zone, by owner and type."""

NO_WEIGHTS: Final[Weights] = {}
