"""Where a name leads, according to the records of known zones. Names are absolute, without a trailing dot."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Final

from lib.zonemodel.name import MAX_NAME_OCTETS, ancestors, is_at_or_below
from lib.zonemodel.occlusion import BARRIER_TYPES, Occlusion

MAX_REDIRECTIONS: Final = 32
"""More than resolvers follow. The end of a longer chain is unknown."""
ADDRESS_TYPES: Final = ("A", "AAAA")

type Node = Mapping[str, Sequence[str]]
"""The values at one name by type.

A CNAME or DNAME without exactly one value has an unknown target. An A or AAAA has a value only if it is an alias.
"""


class Outcome(Enum):
    EXISTS = auto()
    MISSING = auto()
    LOOP = auto()
    UNKNOWN = auto()


@dataclass(frozen=True, slots=True)
class ChainEnd:
    """The last name of a chain, and its records.

    Attributes:
        starts_with_cname: Whether the first name is a CNAME.
        referrer: The owner of the CNAME record that points to the last name, if one does.
    """

    outcome: Outcome
    name: str
    node: Node = field(default_factory=dict)
    starts_with_cname: bool = False
    referrer: str = ""


class ZoneContent:
    """An index of one zone. The root's domain is the empty string. No operation depends on the size of the zone.

    Attributes:
        is_complete: Whether the zone has no other records.
        vacated: The names that have no other records even if the zone is incomplete.
    """

    def __init__(self, domain: str, *, is_complete: bool = True) -> None:
        self.domain, self.is_complete = domain, is_complete
        self.vacated: frozenset[str] = frozenset()
        # A name has a type twice while one record set replaces another.
        self._records: dict[str, tuple[tuple[str, Sequence[str]], ...]] = {}
        self._records_below: dict[str, int] = {}
        self.occlusion = Occlusion(domain)

    def add(self, name: str, record_type: str, values: Sequence[str] = ()) -> str | None:
        """Add a record set. Returns the topmost name whose descendants may now resolve differently, if any."""
        subtree = self._affected_subtree(name, record_type)
        self._records[name] = (*self._records.get(name, ()), (record_type, values))
        self.occlusion.add(name, record_type, values)
        for above in self._names_above(name):
            self._records_below[above] = self._records_below.get(above, 0) + 1
        return subtree

    def remove(self, name: str, record_type: str, values: Sequence[str] = ()) -> str | None:
        """Undo one call of `add`, and return the same kind of result."""
        remaining = list(self._records.pop(name))
        remaining.remove((record_type, values))
        self.occlusion.remove(name, record_type, values)
        if remaining:
            self._records[name] = tuple(remaining)
        for above in self._names_above(name):
            self._records_below[above] -= 1
            if not self._records_below[above]:
                del self._records_below[above]
        return self._affected_subtree(name, record_type)

    def _affected_subtree(self, name: str, record_type: str) -> str | None:
        """Return the subtree that a record set affects, while it is absent. A new name hides wildcards (RFC 4592)."""
        top = name if record_type in BARRIER_TYPES else None
        for each in (name, *self._names_above(name)):
            if self._exists(each):
                break
            top = each
        return top

    def _exists(self, name: str) -> bool:
        return name in self._records or name in self._records_below

    def knows(self, name: str) -> bool:
        """Return whether all records at a name are known."""
        return self.is_complete or name in self.vacated

    def at(self, name: str) -> Node:
        """Return the records that have exactly this name."""
        return dict(self._records.get(name, ()))

    def leads_to_address(self, name: str) -> bool:
        """Return whether exactly this name has an address or a CNAME."""
        return name in self._records and not self.at(name).keys().isdisjoint(("CNAME", *ADDRESS_TYPES))

    def match(self, name: str) -> Node | None:
        """Return the records of the name or of its wildcard (RFC 4592), or None if it does not exist."""
        wildcard = self.wildcard_for(name)
        if wildcard is None:
            return self.at(name)
        if not self.knows(name):  # A record that is not known may hide the wildcard.
            return None
        return self.at(wildcard) if self._exists(wildcard) else None

    def wildcard_for(self, name: str) -> str | None:
        """Return the only wildcard that could answer for a name, or None if the name exists."""
        if self._exists(name):
            return None
        encloser = next(filter(self._exists, self._names_above(name)), self.domain)
        return f"*.{encloser}" if encloser else "*"

    def find_barrier(self, name: str) -> str | None:
        """Return the topmost zone cut at or above a name, or DNAME above it."""
        barrier = self.occlusion.find_barrier(name)
        return barrier.name if barrier is not None else None

    def is_cut(self, name: str) -> bool:
        return name != self.domain and "NS" in self.at(name)

    def is_delegated(self, name: str) -> bool:
        barrier = self.find_barrier(name)
        return barrier is not None and self.is_cut(barrier)

    def _names_above(self, name: str) -> list[str]:
        return [each for each in ancestors(name) if len(each) >= len(self.domain)]

    def enclosing(self, name: str) -> ZoneContent | None:
        """Return this zone if the name is in its domain. This is the `ZoneFinder` for a zone on its own."""
        return self if not self.domain or is_at_or_below(name, self.domain) else None


type ZoneFinder = Callable[[str], ZoneContent | None]
"""A function that returns the zone that answers for a name, if it is known."""


def follow(name: str, find_zone: ZoneFinder, *, through_aliases: bool = False) -> ChainEnd:
    """Follow CNAME and DNAME records as a resolver does (RFC 1034 section 4.3.2, RFC 6672).

    `through_aliases` also follows aliases, to the name that has the addresses.
    """
    seen: set[str] = set()
    starts_with_cname, referrer = False, ""
    while len(seen) < MAX_REDIRECTIONS:
        seen.add(name)
        step = _look_up(name, find_zone(name), through_aliases=through_aliases)
        if isinstance(step, ChainEnd):
            return ChainEnd(step.outcome, name, step.node, starts_with_cname, referrer)
        if len(seen) == 1:
            starts_with_cname = bool(step.cname_owner)
        if len(step.targets) != 1:
            break
        name, referrer = step.targets[0], step.cname_owner
        # DNAMEs that lead to each other can lengthen a name in every round. Servers then answer YXDOMAIN.
        if name in seen or (step.is_dname and len(name) > MAX_NAME_OCTETS):
            return ChainEnd(Outcome.LOOP, name, {}, starts_with_cname, referrer)
    return ChainEnd(Outcome.UNKNOWN, name, {}, starts_with_cname, referrer)


@dataclass(frozen=True, slots=True)
class _Redirection:
    targets: Sequence[str]
    cname_owner: str = ""
    is_dname: bool = False


def _look_up(name: str, zone: ZoneContent | None, *, through_aliases: bool) -> ChainEnd | _Redirection:
    """Take one step: a zone cut wins over a DNAME, and both over the name's own records."""
    if zone is None:
        return ChainEnd(Outcome.UNKNOWN, name)
    if (barrier := zone.find_barrier(name)) is not None:
        if zone.is_cut(barrier):
            return ChainEnd(Outcome.UNKNOWN, name)
        return _Redirection([name.removesuffix(barrier) + each for each in zone.at(barrier)["DNAME"]], is_dname=True)
    if (node := zone.match(name)) is None:
        return ChainEnd(Outcome.MISSING if zone.knows(name) else Outcome.UNKNOWN, name)
    if "CNAME" in node:
        return _Redirection(node["CNAME"], cname_owner=zone.wildcard_for(name) or name)
    if through_aliases and (targets := _alias_targets(node)):
        return _Redirection(targets)
    return ChainEnd(Outcome.EXISTS if zone.knows(name) else Outcome.UNKNOWN, name, node)


def _alias_targets(node: Node) -> list[str]:
    """Return the names that all of a node's addresses come from, or nothing if it has some of its own."""
    families = [node[each] for each in ADDRESS_TYPES if each in node]
    return sorted({target for each in families for target in each}) if all(families) else []
