"""Validation that a zone must pass before it is served."""

from collections.abc import Callable, Iterator, Mapping
from typing import Final

from lib.zonemodel import nsec3, rdtype
from lib.zonemodel.name import WireName, is_within
from lib.zonemodel.presentation import format_name, format_type
from lib.zonemodel.rrset import MAX_ANSWER_OCTETS, ZoneData, answer_octets
from server.zone.index import RRsetsByType, ZoneChanges, ZoneIndex

type Rule = Callable[[ZoneIndex, WireName, RRsetsByType], str | None]

_ALLOWED_WITH_CNAME: Final = frozenset({rdtype.CNAME, rdtype.RRSIG, rdtype.NSEC})

_SINGLETON_TYPES: Final = (rdtype.SOA, rdtype.CNAME, rdtype.DNAME)


class InvalidZoneError(ValueError):
    """Zone content that cannot be served."""


def validate_zone(zone: ZoneData) -> ZoneIndex:
    """Validate a zone and return its index. Raises InvalidZoneError."""
    for rrset in zone.rrsets:
        if not is_within(rrset.owner, zone.origin):
            raise InvalidZoneError(f"{format_name(rrset.owner)} is outside the zone {format_name(zone.origin)}")
    index = ZoneIndex.from_zone(zone)
    if rdtype.SOA not in index.rrsets_at(index.origin):
        raise InvalidZoneError(
            f"the zone {format_name(index.origin)} has no SOA record at its apex (RFC 1035 section 5.2)"
        )
    _validate(index, index.sets)
    return index


def validate_changes(index: ZoneIndex, changes: ZoneChanges) -> None:
    """Validate the changed names of a previously valid zone. Raises InvalidZoneError."""
    if any(rrset.rdtype == rdtype.DNAME and index.child_count(rrset.owner) for rrset in changes.upserted):
        _validate(index, index.sets)  # A new DNAME can invalidate unchanged names below it.
    else:
        _validate(index, {owner: index.rrsets_at(owner) for owner in changes.owners})


def _validate(index: ZoneIndex, sets: Mapping[WireName, RRsetsByType]) -> None:
    if (error := next(_find_errors(index, sets), None)) is not None:
        raise InvalidZoneError(error)


def _find_errors(index: ZoneIndex, sets: Mapping[WireName, RRsetsByType]) -> Iterator[str]:
    for owner, rrsets in sets.items():
        for rule in _RULES:
            if error := rule(index, owner, rrsets):
                yield error


def _check_cname_exclusive(_index: ZoneIndex, owner: WireName, rrsets: RRsetsByType) -> str | None:
    if rdtype.CNAME not in rrsets:
        return None
    others = sorted(rrsets.keys() - _ALLOWED_WITH_CNAME - {rdtype.NSEC3})  # A name can equal the hash of another.
    if not others:
        return None
    return f"{format_name(owner)} cannot have both CNAME and {format_type(others[0])} records (RFC 2181 section 10.1)"


def _check_singleton_types(_index: ZoneIndex, owner: WireName, rrsets: RRsetsByType) -> str | None:
    for type_ in _SINGLETON_TYPES:
        if type_ in rrsets and len(rrsets[type_].rdatas) > 1:
            return f"{format_name(owner)} has {len(rrsets[type_].rdatas)} {format_type(type_)} records, but only one is allowed"
    return None


def _check_below_dname(index: ZoneIndex, owner: WireName, rrsets: RRsetsByType) -> str | None:
    if not rrsets.keys() - {rdtype.NSEC3, rdtype.RRSIG}:
        return None
    for ancestor in index.ancestors(owner):
        if index.has(ancestor, rdtype.DNAME):
            return f"{format_name(owner)} is not allowed below the DNAME record of {format_name(ancestor)} (RFC 6672 section 2.4)"
    return None


def _check_record_size(_index: ZoneIndex, owner: WireName, rrsets: RRsetsByType) -> str | None:
    """Reject a record that no message can hold. An oversized RRset is valid, because a transfer can split it."""
    for type_, rrset in rrsets.items():
        octets = answer_octets([max(rrset.rdatas, key=len, default=b"")])
        if octets > MAX_ANSWER_OCTETS:
            return f"{format_name(owner)} {format_type(type_)} needs {octets} octets in a message; the maximum is {MAX_ANSWER_OCTETS}"
    return None


def _check_nsec3_cost(index: ZoneIndex, owner: WireName, rrsets: RRsetsByType) -> str | None:
    for parameters in rrsets[rdtype.NSEC3PARAM].rdatas if owner == index.origin and rdtype.NSEC3PARAM in rrsets else ():
        if excess := nsec3.find_excess(parameters):
            return f"{format_name(owner)} has {excess}"
    return None


_RULES: Final[tuple[Rule, ...]] = (
    _check_cname_exclusive,
    _check_singleton_types,
    _check_below_dname,
    _check_record_size,
    _check_nsec3_cost,
)
