"""Which records a delegation or a DNAME hides (RFC 1034 section 4.2.1, RFC 6672). Names are absolute, without a final dot.

Suppose that example.com has `lab NS`. Queries for `www.lab` then get a referral, so a record `www.lab A` in example.com
is never served. DNS calls this occlusion. Only the records of a referral are not hidden: the NS and DS records at `lab`,
and the glue, which is the addresses of the name servers of a delegation. A delegation below `lab` is hidden itself, and
so is its glue.

The core controller, the providers, the audit, the commands and doctor all ask this module.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable
from typing import Final, NamedTuple

from lib.zonemodel.name import ancestors

BARRIER_TYPES: Final = ("NS", "DNAME")


class Barrier(NamedTuple):
    """A delegation or a DNAME."""

    name: str
    type: str


class Occlusion:
    """An index of one zone's barriers. The root's domain is the empty string. No operation depends on the zone's size."""

    def __init__(self, domain: str) -> None:
        self._domain = domain
        self._barriers: Counter[Barrier] = Counter()
        self._cuts_served_by: dict[str, Counter[str]] = defaultdict(Counter)

    def __bool__(self) -> bool:
        return bool(self._barriers)

    def add(self, name: str, record_type: str, values: Iterable[str] = ()) -> None:
        """Add a record set of any type. The `values` of a delegation are its name servers."""
        self._count(name, record_type, values, 1)

    def remove(self, name: str, record_type: str, values: Iterable[str] = ()) -> None:
        """Undo one call of `add`."""
        self._count(name, record_type, values, -1)

    def add_child(self, domain: str, name_servers: Iterable[str]) -> None:
        """Add a child zone on the same name servers, which answer from it even without a delegation. Call this last."""
        if Barrier(domain, "NS") not in self._barriers:
            self.add(domain, "NS", name_servers)

    def _count(self, name: str, record_type: str, values: Iterable[str], step: int) -> None:
        if record_type not in BARRIER_TYPES or (name, record_type) == (self._domain, "NS"):
            return
        _add_to(self._barriers, Barrier(name, record_type), step)
        for server in (each.lower().removesuffix(".") for each in values if record_type == "NS"):
            _add_to(self._cuts_served_by[server], name, step)
            if not self._cuts_served_by[server]:
                del self._cuts_served_by[server]

    def find_barrier(self, name: str) -> Barrier | None:
        """Return the topmost delegation at or above a name, or DNAME above it."""
        if not self._barriers:
            return None
        above = (Barrier(each, kind) for each in reversed(ancestors(name)) for kind in BARRIER_TYPES)
        return next((each for each in (*above, Barrier(name, "NS")) if each in self._barriers), None)

    def find_hiding(self, name: str, record_type: str) -> Barrier | None:
        """Return the barrier that hides a record set, or None if name servers answer with it."""
        barrier = self.find_barrier(name)
        if barrier is None or barrier.type == "DNAME":
            return barrier
        if record_type in ("NS", "DS") and barrier.name == name:
            return None
        return None if record_type in ("A", "AAAA") and self._is_glue(name) else barrier

    def is_shown_by_query(self, name: str, record_type: str) -> bool:
        """Return whether a query for a record set gets it. Glue comes only in the referrals of its own delegation."""
        barrier = self.find_barrier(name)
        if barrier is None or self.find_hiding(name, record_type) is not None:
            return barrier is None
        return record_type in ("NS", "DS") or barrier.name in self._cuts_served_by.get(name, ())

    def _is_glue(self, name: str) -> bool:
        return any(self.find_barrier(cut) == Barrier(cut, "NS") for cut in self._cuts_served_by.get(name, ()))


def _add_to[T](counts: Counter[T], key: T, step: int) -> None:
    counts[key] += step
    if not counts[key]:
        del counts[key]
