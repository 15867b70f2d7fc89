"""The results of a function for a sequence of immutable objects, of which few are replaced from one call to the next.

A zone of 5,000 record sets has 200 parts, and an edit replaces one of them. Finding that part by comparing references,
without a loop in Python, keeps the cost of the edit close to that in a small zone.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from itertools import compress, count
from operator import is_not


@dataclass(frozen=True, slots=True)
class IdentityMap[T, R]:
    """One result for each of `values`. Keeping the values ensures that no other object can get their IDs."""

    values: tuple[T, ...] = ()
    results: tuple[R, ...] = ()

    def updated(self, values: Iterable[T], compute: Callable[[T], R]) -> IdentityMap[T, R]:
        """Return the map for `values`, which calls `compute` only for new objects. It is `self` if nothing has changed."""
        values = tuple(values)
        if len(values) != len(self.values):
            known = dict(zip(map(id, self.values), self.results, strict=True))
            return IdentityMap(
                values, tuple(known[id(each)] if id(each) in known else compute(each) for each in values)
            )
        replaced = list(compress(count(), map(is_not, self.values, values, strict=True)))
        if not replaced:
            return self
        known = {id(self.values[index]): self.results[index] for index in replaced}
        results = list(self.results)
        for index in replaced:
            value = values[index]
            results[index] = known[id(value)] if id(value) in known else compute(value)
        return IdentityMap(values, tuple(results))
