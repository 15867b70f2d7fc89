"""The weighted RRsets of a zone, and the choice of one variant per answer.

They are kept beside the zone's index, whose own RRset has all values and is what transfers and ANY queries see.
"""

from __future__ import annotations

import random
from bisect import bisect_right
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import accumulate
from typing import Final

from zonemodel.name import WireName
from zonemodel.rrset import RRset, RRsetVariant


@dataclass(frozen=True, slots=True)
class WeightedSet:
    """The variants of an RRset. `ends` has the sum of the weights up to and including each."""

    variants: tuple[RRsetVariant, ...]
    ends: tuple[int, ...]

    @classmethod
    def build(cls, variants: Sequence[RRsetVariant]) -> WeightedSet:
        return cls(tuple(variants), tuple(accumulate(each.weight for each in variants)))

    def draw(self) -> int:
        """Return the index of a random variant. It does not depend on the message ID, which some clients never vary."""
        return bisect_right(self.ends, random.random() * self.ends[-1])


Weights = Mapping[tuple[WireName, int], WeightedSet]
"""The weighted RRsets of a zone, by owner and type."""

NO_WEIGHTS: Final[Weights] = {}


class Choices:
    """The variants chosen for one response. The first choices are `given`, and further ones are random.

    Attributes:
        made: Each weighted RRset that the lookup reached, with the index of its variant.
    """

    def __init__(self, weights: Weights, given: Sequence[int] = ()) -> None:
        self._weights = weights
        self._given = given
        self.made: list[tuple[WeightedSet, int]] = []

    def choose(self, rrset: RRset) -> RRsetVariant | None:
        """Return the variant to answer with, or None if the RRset has no weights."""
        weighted = self._weights.get((rrset.owner, rrset.rdtype))
        if weighted is None:
            return None
        step = len(self.made)
        index = self._given[step] if step < len(self._given) else weighted.draw()
        self.made.append((weighted, index))
        return weighted.variants[index]
