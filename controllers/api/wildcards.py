"""Which wildcard answers for a name, and which names a new record takes from it. Names are relative to one zone.

A wildcard does not match a name that exists, or any name below it, and a name exists even if it only has names below
it (RFC 4592 section 2.2). So beside `* A`, the record `_dmarc.shop TXT` leaves `shop` without an address.

The author of that record can be told. But nobody reads a warning about an *automatic* record, which is an ACME challenge
or the hostname of a source. So the empty names above such a record get *stand-ins*, which repeat the wildcard's records.
`controllers/apps/include/wildcard.py` plans them.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import TYPE_CHECKING, Final, NamedTuple

from controllers.api.traits import traits_of
from lib.base.text import format_list
from lib.zonemodel.hostname import is_challenge
from lib.zonemodel.name import APEX, Fqdn, ancestors, is_at_or_below, relative_to, with_ancestors
from lib.zonemodel.records import RecordType

if TYPE_CHECKING:
    from controllers.api.meta import ApiObject
    from controllers.api.record_set import RecordSet
    from controllers.api.zone import ZoneSpec, ZoneStatus

    AnyZone = ApiObject[ZoneSpec, ZoneStatus]

MAX_DEPTH: Final = 4
"""The number of labels below a wildcard's parent that get stand-ins. A tenant chooses how long its names are."""
CUT_TYPES: Final = frozenset({RecordType.NS, RecordType.DNAME})
ADDRESS_TYPES: Final = frozenset({RecordType.A, RecordType.AAAA, RecordType.CNAME})
_MAX_LISTED: Final = 20


def is_wildcard(name: str) -> bool:
    return name.partition(".")[0] == "*"


def wildcard_below(name: str) -> str:
    return "*" if name == APEX else f"*.{name}"


def hosts_above(name: str) -> list[str]:
    """Return the ancestors of a name, the nearest first, except underscored ones, which are no hosts (RFC 8552)."""
    return [each for each in ancestors(name) if not each.startswith("_")]


def is_within_reach(name: str, wildcard: str) -> bool:
    """Return whether a name is close enough below a wildcard to get stand-ins."""
    return name.removeprefix("*.").count(".") - wildcard.count(".") < MAX_DEPTH


class Cause(Enum):
    """The kind of an automatic record."""

    CHALLENGE = auto()
    SOURCE = auto()


class Clearance(NamedTuple):
    """The permission to add one RecordSet to the ZoneUnit, or to delete it there. See `controllers.derived.clearance`."""

    uid: str
    is_deletion: bool

    @classmethod
    def of(cls, record_set: RecordSet) -> Clearance:
        return cls(record_set.meta.uid, record_set.deleting)


class Entry(NamedTuple):
    """A record set that is not a stand-in. It has a `cause` if the empty names above it get stand-ins."""

    name: str
    type: RecordType
    cause: Cause | None = None


@dataclass(frozen=True, slots=True)
class WildcardRules:
    """How a zone's name servers treat wildcards, and which records therefore get stand-ins."""

    causes: Collection[Cause]
    ignores_empty_names: bool = False

    def classify(self, name: str, record_type: RecordType, *, is_for_source: bool) -> Entry:
        cause = Cause.SOURCE if is_for_source else None
        if record_type is RecordType.TXT and is_challenge(name):
            cause = Cause.CHALLENGE
        return Entry(name, record_type, cause if cause in self.causes else None)

    def index(self, entries: Iterable[Entry]) -> WildcardIndex:
        return WildcardIndex(entries, ignores_empty_names=self.ignores_empty_names)


def rules_of(zone: AnyZone) -> WildcardRules:
    """Return the rules for a zone. All its providers count, so that a move takes no stand-in away."""
    active = traits_of(zone.spec.provider.name)
    if active.is_written_by_hand:
        # Its operator would have to write the stand-ins, and the wildcard's answers would hide their deletion.
        return WildcardRules(())
    places = [traits_of(each.provider.name) for each in zone.spec.places]
    strict, servers = active.rfc4592_name_servers, zone.status.name_servers
    is_strict = strict is None or any(is_at_or_below(name, each) for name in servers for each in strict)
    causes = set()
    if is_strict or any(each.rfc4592_name_servers is None for each in places):
        causes.add(Cause.CHALLENGE)
    # At other providers, a name that seems empty can have records that dns-api does not know.
    if any(each.has_only_declared_records for each in places):
        causes.add(Cause.SOURCE)
    return WildcardRules(causes, ignores_empty_names=not is_strict)


def name_server_entries(zone: AnyZone) -> list[Entry]:
    """Return the addresses of a zone's own name servers, which need no RecordSet."""
    names = (relative_to(Fqdn(each), Fqdn(zone.spec.domain_name)) for each in zone.status.name_servers)
    return [Entry(each, RecordType.A) for each in names if each is not None]


class WildcardIndex:
    """A zone's record sets, as they answer once its automatic records have their stand-ins."""

    def __init__(self, entries: Iterable[Entry], *, ignores_empty_names: bool = False) -> None:
        self._types: dict[str, set[RecordType]] = defaultdict(set)
        ordinary = set()
        for entry in entries:
            self._types[entry.name].add(entry.type)
            if entry.cause is None:
                ordinary.add(entry.name)
        self._ending = set() if ignores_empty_names else with_ancestors(ordinary)
        """The names that end the reach of the wildcards above them even without records of their own."""
        self._repeating = set() if ignores_empty_names else with_ancestors(self._types.keys() - ordinary)

    def wildcard_for(self, name: str) -> str | None:
        """Return the wildcard whose records a name gets, or None if the name has its own records or no answer."""
        wildcard = "*" if "*" in self._types and name != APEX else None
        for each in reversed((name, *ancestors(name))):
            is_too_deep = wildcard is not None and each in self._repeating and not is_within_reach(each, wildcard)
            if each in self._types or each in self._ending or is_too_deep:
                wildcard = None
            if each != name and wildcard_below(each) in self._types:
                wildcard = wildcard_below(each)
        return wildcard

    def has_address(self, name: str) -> bool:
        """Return whether exactly this name has an address or a CNAME."""
        return not ADDRESS_TYPES.isdisjoint(self._types.get(name, ()))

    def is_cut_off(self, name: str) -> bool:
        """Return whether a name is at or below a delegation or a DNAME."""
        names = (each for each in (name, *ancestors(name)) if each != APEX)
        return any(not CUT_TYPES.isdisjoint(self._types.get(each, ())) for each in names)


def find_lost_names(before: WildcardIndex, after: WildcardIndex, written: Iterable[str]) -> dict[str, list[str]]:
    """Map each wildcard to the hosts at or above the `written` names that got its address, and now have none."""
    lost = defaultdict(list)
    for name in sorted(_hosts_at_or_above(written)):
        wildcard = before.wildcard_for(name)
        if wildcard is None or not before.has_address(wildcard) or not after.has_address(wildcard):
            continue
        if not after.has_address(name) and not after.is_cut_off(name) and after.wildcard_for(name) is None:
            lost[wildcard].append(name)
    return dict(lost)


def _hosts_at_or_above(names: Iterable[str]) -> Iterator[str]:
    for name in with_ancestors(names):
        if name != APEX and not name.startswith(("_", "*")) and "._" not in name:
            yield name


def describe_lost_names(wildcard: str, names: Sequence[str], domain: str) -> str:
    """Return the warning about one result of `find_lost_names`, for a command or an Event."""
    listed = format_list([f"{name}.{domain}" for name in names], _MAX_LISTED)
    return (
        f"{wildcard}.{domain} will no longer give an address to {listed}, because a wildcard does not answer for a "
        "name that has records at or below it; add an address for each name that is in use"
    )


def names_in_child(wildcard_type: RecordType) -> tuple[str, ...]:
    """Return the names at which a new child zone needs a record set of the wildcard that has answered for it so far."""
    return (APEX, "*") if wildcard_type in ADDRESS_TYPES else ("*",)


def keeps_answering(parent_type: RecordType, child_types: Collection[RecordType]) -> bool:
    """Return whether a name still answers the queries for `parent_type` once a child zone serves the name.

    `child_types` are the child's record types at that name. A CNAME in the child replaces any type, and any type
    replaces a CNAME of the parent. The record values are not compared.
    """
    if parent_type is RecordType.CNAME:
        return bool(child_types)
    return parent_type in child_types or RecordType.CNAME in child_types
