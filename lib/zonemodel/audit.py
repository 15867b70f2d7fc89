"""The check for a record set that is valid but does not work.

Admission and the audit of all zones call `check_record`. They differ only in the `Scope`, which says
what they know about other names. What cannot be known is never reported.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from itertools import islice
from typing import Final

from lib.base.spelling import find_similar_name
from lib.zonemodel import policies
from lib.zonemodel.chain import ADDRESS_TYPES, ChainEnd, Outcome, ZoneContent, follow
from lib.zonemodel.clipboard import find_stray_character
from lib.zonemodel.name import is_at_or_below
from lib.zonemodel.policies import MAX_POLICY_CHARS, MAX_SPF_LOOKUPS, SPF_POLICY, SpfPolicy, parse_spf, quote
from lib.zonemodel.records.model import name_text
from lib.zonemodel.records.rdata import format_rdata
from lib.zonemodel.records.txt import join_strings

MAX_CHECKED_VALUES: Final = 64
MAX_PROBLEMS_PER_RECORD: Final = 5
HOST_TYPES: Final = ("MX", "SRV", "NS")
CHECKED_TYPES: Final = frozenset({"CNAME", "DNAME", "PTR", "TXT", "CAA", "DS", *HOST_TYPES})
"""The types whose values the check reads."""
UNKNOWN_VALUE: Final = ""
"""Stands for a new value that only the record's owner knows."""
FROM_CLIPBOARD: Final = "probably from the clipboard"

_TARGET_OFFSETS: Final = {"CNAME": 0, "DNAME": 0, "PTR": 0, "NS": 0, "MX": 2, "SRV": 6}
_ZONE_FILE_SYNTAX: Final = re.compile(r'^\(.*\)$|^\(?\s*"|"\s+"|\\;|(?:^|\s)IN\s+TXT\s|^TXT\s', re.DOTALL)
_SPF_TERM: Final = re.compile(r" ?[-~?+]?(?:(?:include|ip4|ip6|exists|a|mx):|redirect=|(?:all|a|mx)(?: |$))")
_IPV4_ADDRESS: Final = re.compile(r"[0-9]{1,3}(\.[0-9]{1,3}){3}")
_VALIDATION_LABEL: Final = re.compile(r"(?:^|\.)_(?:acme-challenge(?:_[a-z0-9]+)?|dnsauth|[0-9a-f]{32})\.")
_MAX_ADVISED_CHARS: Final = 200
_ONE_RECORD: Final = "give the whole text as one value; long values are split automatically"


class Cause(StrEnum):
    TARGET_MISSING = "TargetMissing"
    TARGET_IS_CNAME = "TargetIsCNAME"
    LOOP = "Loop"
    LAME_DELEGATION = "LameDelegation"
    DS_MISMATCH = "DSMismatch"
    INVALID_SPF = "InvalidSPF"
    INVALID_DMARC = "InvalidDMARC"
    INVALID_DKIM = "InvalidDKIM"
    INVALID_CAA = "InvalidCAA"
    LIKELY_TYPO = "LikelyTypo"
    """A guess, which is shown only to someone who is writing the record."""


@dataclass(frozen=True, slots=True)
class CheckedRecord:
    """A record set with an absolute name.

    Attributes:
        values: The results of `format_value`.
        alias: The name whose addresses the record set answers with, instead of values.
    """

    name: str
    type: str
    values: tuple[str, ...] = ()
    alias: str = ""

    @property
    def targets(self) -> list[str]:
        """The names that the record set points to."""
        if self.alias:
            return [self.alias]
        return [target_of(each) for each in self.values] if self.type in _TARGET_OFFSETS else []

    @property
    def entry(self) -> tuple[str, str, tuple[str, ...]]:
        """The arguments for `ZoneContent.add`. A CNAME that the provider flattens is an alias."""
        if self.alias and self.type in ("CNAME", *ADDRESS_TYPES):
            return self.name, "A" if self.type == "CNAME" else self.type, (self.alias,)
        return self.name, self.type, self.values


@dataclass(frozen=True, slots=True)
class DeadEnd:
    """The place where a chain fails, which is where to repair it.

    Attributes:
        name: The name that lacks records, or at which a loop closes.
        referrer: The owner of the CNAME that points there. Empty if there is none but the checked record.
        domain: The zone that would have the missing records, if it is known.
        similar: An existing name of which `name` is probably a misspelling.
    """

    name: str
    referrer: str = ""
    domain: str = ""
    similar: str = ""


@dataclass(frozen=True, slots=True)
class Problem:
    """What is wrong with a record set. Replacing the values in `remove` with those in `add` ends it.

    If there is a `dead_end`, removing the values is only the last resort.
    """

    cause: Cause
    message: str
    fix: str
    remove: tuple[str, ...] = ()
    add: tuple[str, ...] = ()
    dead_end: DeadEnd | None = None

    def is_same_as(self, other: Problem) -> bool:
        """Return whether two checks of a record set have found the same fault. One may know more about where it is."""
        return (self.cause, self.remove, self.add) == (other.cause, other.remove, other.add)

    @property
    def advice(self) -> str:
        """The fix with the corrected value, for a message that has no command."""
        value = self.add[0] if len(self.add) == 1 else UNKNOWN_VALUE
        is_quotable = len(value) <= _MAX_ADVISED_CHARS and value.isascii() and value.isprintable() and "`" not in value
        return f"{self.fix}: {value!r}" if value != UNKNOWN_VALUE and is_quotable else self.fix


@dataclass(frozen=True, slots=True)
class ChildZone:
    """What is known about a delegated zone.

    Attributes:
        title: How a message names it.
        name_servers: Empty if they are unknown.
        key_tags: The tags of its DNSSEC keys, or None if they are unknown.
        ds: DS records that are known to be right, the preferred one first.
    """

    title: str
    name_servers: tuple[str, ...] = ()
    key_tags: frozenset[str] | None = None
    ds: tuple[str, ...] = ()


class Scope:
    """What the check of one record set knows. This class knows only the record's own zone.

    Attributes:
        names_other_records: Whether a message may name what other record sets point to.
    """

    names_other_records = True

    def __init__(self, zone: ZoneContent) -> None:
        self.zone = zone

    def find_zone(self, name: str) -> ZoneContent | None:
        return self.zone.enclosing(name)

    def ask_resolver(self, name: str, record_type: str) -> ChainEnd | None:
        """Return what a resolver says about a name whose records are not known, or None."""
        return None

    def find_child(self, name: str, servers: Collection[str], *, with_keys: bool) -> ChildZone | None:
        """Return the zone that a delegation to `servers` is meant for, or None if it is unknown."""
        return None

    def lacks_zone(self, name: str, servers: Collection[str]) -> bool:
        """Return whether `servers` are known to have no zone with this domain."""
        return False


def format_value(record_type: str, code: int, rdata: bytes) -> str:
    """Format a record of one of the CHECKED_TYPES. Names have no trailing dot, and texts have no quotes."""
    if record_type in _TARGET_OFFSETS:
        offset = _TARGET_OFFSETS[record_type]
        numbers = (str(int.from_bytes(rdata[at : at + 2], "big")) for at in range(0, offset, 2))
        return " ".join((*numbers, name_text(rdata[offset:])))
    if record_type == "TXT":
        return join_strings(rdata).decode("latin-1")
    if record_type == "CAA":
        end = 2 + rdata[1]
        return f"{rdata[0]} {rdata[2:end].decode('latin-1').lower()} {rdata[end:].decode('latin-1')}"
    return format_rdata(code, rdata)


def target_of(value: str) -> str:
    return value.rpartition(" ")[2]


def check_record(record: CheckedRecord, scope: Scope, ignored: Collection[str] = ()) -> list[Problem]:
    """Return a record set's problems, except for the `ignored` causes. The cost does not depend on the size of a zone."""
    checked = (
        replace(record, values=record.values[:MAX_CHECKED_VALUES]) if record.values[MAX_CHECKED_VALUES:] else record
    )
    found = (each for each in _find_problems(checked, scope) if each.cause not in ignored)
    problems = list(dict.fromkeys(islice(found, MAX_PROBLEMS_PER_RECORD)))
    return [] if problems and _is_hidden(record, scope) else problems


def _is_hidden(record: CheckedRecord, scope: Scope) -> bool:
    """Return whether a delegation or DNAME keeps the record from being answered."""
    scope.find_zone(record.name)  # A scope that tracks dependencies must learn of this one.
    return scope.zone.occlusion.find_hiding(record.name, record.type) is not None


def _find_problems(record: CheckedRecord, scope: Scope) -> Iterator[Problem]:
    if record.alias:
        yield from _check_target(record, record.alias, scope)
    elif record.type in ("CNAME", *HOST_TYPES):
        for value in record.values:
            if target_of(value) != ".":  # Null MX (RFC 7505), or a service that is not available (RFC 2782).
                yield from _check_target(record, value, scope)
    elif record.type == "TXT":
        texts = [each for each in record.values if len(each) <= MAX_POLICY_CHARS]
        yield from _check_copied_text(texts)
        yield from _check_spf(texts, scope)
        yield from _check_dmarc(record.name, texts)
        yield from _check_dkim(record.name, texts)
    elif record.type == "CAA":
        yield from _check_caa(record.values)
    if record.type in ("NS", "DS") and record.name != scope.zone.domain:
        yield from _check_delegation(record, scope)
    for message, fix in _guess_typos(record, scope.zone.domain):
        yield Problem(Cause.LIKELY_TYPO, message, fix)


def _resolve(name: str, types: Sequence[str], scope: Scope) -> tuple[ChainEnd, bool]:
    """Follow a name in search of one of `types`. Also returns whether the result comes from the resolver."""
    end = follow(name, scope.find_zone, through_aliases=types == ADDRESS_TYPES)
    if end.outcome is not Outcome.UNKNOWN or any(each in end.node for each in types):
        return end, False
    for record_type in types:
        answer = scope.ask_resolver(end.name, record_type)
        if answer is None:
            return end, False
        if answer.node or answer.outcome is Outcome.MISSING:
            break
    assert answer is not None, "there is at least one type"
    starts_with_cname = end.starts_with_cname or (end.name == name and answer.starts_with_cname)
    return replace(answer, starts_with_cname=starts_with_cname, referrer=end.referrer), True


def _check_target(record: CheckedRecord, value: str, scope: Scope) -> Iterator[Problem]:
    target = target_of(value)
    if _IPV4_ADDRESS.fullmatch(target):  # No top-level domain is a number, so this needs no lookup.
        fix = "create an A record for it and use that name"
        yield Problem(
            Cause.TARGET_MISSING, f"the target {target} is an address, not a name", fix, (value,), (UNKNOWN_VALUE,)
        )
        return
    needs_address = record.type in HOST_TYPES or (bool(record.alias) and record.entry[1] in ADDRESS_TYPES)
    end, is_outside = _resolve(target, ADDRESS_TYPES, scope) if needs_address else _resolve_any(target, scope)
    if end.outcome is Outcome.LOOP:
        yield _describe_loop(record, value, end, scope)
    elif defect := _find_defect(end, needs_address=needs_address, is_outside=is_outside):
        if not _may_dangle(record, is_outside=is_outside):
            yield _describe_missing_target(record, value, end, defect, scope, is_outside=is_outside)
    elif end.starts_with_cname and record.type in HOST_TYPES:
        yield _describe_cname_target(value, end, is_named=scope.names_other_records)


def _find_defect(end: ChainEnd, *, needs_address: bool, is_outside: bool) -> str:
    """Say what the last name of a chain lacks. Returns an empty string if that is nothing, or unknown."""
    if end.outcome is Outcome.MISSING:
        return "does not exist"
    if end.outcome is not Outcome.EXISTS:
        return ""
    if needs_address and end.node.keys().isdisjoint(ADDRESS_TYPES):
        return "has no address"
    # The resolver was asked for one type only, so the name may have others.
    return "" if end.node or is_outside else "has no records"


def _describe_loop(record: CheckedRecord, value: str, end: ChainEnd, scope: Scope) -> Problem:
    target = target_of(value)
    message = f"the target {target} {'points to itself' if target == record.name else 'leads into a loop'}"
    dead_end = DeadEnd(end.name, end.referrer) if scope.names_other_records else None
    return Problem(Cause.LOOP, message, "point it elsewhere", (value,), (UNKNOWN_VALUE,), dead_end)


def _resolve_any(name: str, scope: Scope) -> tuple[ChainEnd, bool]:
    end = follow(name, scope.find_zone)
    if end.outcome is Outcome.UNKNOWN and not end.node and (answer := scope.ask_resolver(end.name, "A")):
        return replace(answer, referrer=end.referrer), True
    return end, False


def is_validation_name(name: str) -> bool:
    """Return whether certificate authorities read a name. Its CNAME's target exists only during a validation, if ever."""
    return _VALIDATION_LABEL.search(name) is not None


def _may_dangle(record: CheckedRecord, *, is_outside: bool) -> bool:
    """Return whether a record is one of the CNAMEs that are created before their targets on purpose."""
    is_classless = record.name.endswith((".in-addr.arpa", ".ip6.arpa"))  # RFC 2317 has one for each unused address.
    is_spare_key = is_outside and "._domainkey." in record.name  # Mail services publish it at the next rotation.
    return record.type == "CNAME" and (is_validation_name(record.name) or is_classless or is_spare_key)


def _describe_missing_target(
    record: CheckedRecord, value: str, end: ChainEnd, defect: str, scope: Scope, *, is_outside: bool
) -> Problem:
    target = target_of(value)
    if is_outside:
        defect += ", according to the resolver"
    if end.name != target and not scope.names_other_records:
        message = f"the target {target} leads to a name, which {defect}"
        fix = f"ask the owner of {target} to repair it, or point the record elsewhere"
        return Problem(Cause.TARGET_MISSING, message, fix, (value,), (UNKNOWN_VALUE,))
    subject = target if end.name == target else f"{target} leads to {end.name}, which"
    dead_end = _examine_dead_end(record, end, scope)
    fix = "correct or remove it" if is_outside else f"create records for {end.name}, or remove the reference"
    if dead_end.similar:
        fix = f"you may mean {dead_end.similar}; otherwise {fix}"
    return Problem(Cause.TARGET_MISSING, f"the target {subject} {defect}", fix, (value,), dead_end=dead_end)


def _examine_dead_end(record: CheckedRecord, end: ChainEnd, scope: Scope) -> DeadEnd:
    zone = scope.find_zone(end.name)
    if zone is None or zone.is_delegated(end.name):
        return DeadEnd(end.name, end.referrer)
    dead_end = DeadEnd(end.name, end.referrer, zone.domain)
    may_be_typo = end.outcome is Outcome.MISSING and end.name not in zone.vacated
    if not may_be_typo or not scope.names_other_records:
        return dead_end
    similar = find_similar_name(end.name, zone.domain, zone.leads_to_address)
    if similar is None or similar in (record.name, end.referrer):  # Pointing there would make a loop.
        return dead_end
    scope.find_zone(similar)  # The advice must end when that name goes.
    return replace(dead_end, similar=similar)


def _describe_cname_target(value: str, end: ChainEnd, *, is_named: bool) -> Problem:
    target = target_of(value)
    canonical = value.removesuffix(target) + end.name if is_named and end.name != target else UNKNOWN_VALUE
    message = f"the target {target} is a CNAME, which RFC 2181 section 10.3 forbids"
    return Problem(Cause.TARGET_IS_CNAME, message, "use the name that has the addresses", (value,), (canonical,))


def _check_delegation(record: CheckedRecord, scope: Scope) -> Iterator[Problem]:
    scope.find_zone(record.name)  # The result depends on the other records and the zones at this name.
    servers = scope.zone.at(record.name).get("NS", ())[:MAX_CHECKED_VALUES]
    if not servers or not record.values:
        return
    child = scope.find_child(record.name, servers, with_keys=record.type == "DS")
    is_misdirected = child is not None and bool(child.name_servers) and set(child.name_servers).isdisjoint(servers)
    if record.type == "DS":
        if child is not None and not is_misdirected:
            yield from _check_ds(record.values, child)
    elif child is not None and is_misdirected:
        message = f"none of these servers is a name server of {child.title}"
        yield Problem(Cause.LAME_DELEGATION, message, "use its name servers", record.values, child.name_servers)
    elif scope.lacks_zone(record.name, servers):
        message = f"these servers have no zone {record.name}"
        fix = "create the zone, dismiss this if they load it from a file, or remove the delegation"
        yield Problem(Cause.LAME_DELEGATION, message, fix, record.values)
    elif child is None:
        yield from _check_glue(record, scope.zone)


def _check_glue(record: CheckedRecord, zone: ZoneContent) -> Iterator[Problem]:
    """Report the servers inside the delegated zone that have no address in the parent (RFC 9471 section 3)."""
    for server in record.values:  # `_check_target` has noted the dependency on each.
        needs_glue = is_at_or_below(server, record.name) and zone.knows(server)
        if needs_glue and (zone.match(server) or {}).keys().isdisjoint(ADDRESS_TYPES):
            fix = f"add A or AAAA records for {server} to this zone, or remove the reference"
            yield Problem(
                Cause.LAME_DELEGATION,
                f"the name server {server} is missing glue",
                fix,
                (server,),
                dead_end=DeadEnd(server, domain=zone.domain),
            )


def _check_ds(values: tuple[str, ...], child: ChildZone) -> Iterator[Problem]:
    # One matching record is enough. The others can belong to a rollover or to another view.
    if child.key_tags is None or any(_may_match_key(each, child) for each in values):
        return
    if child.key_tags:
        message = f"no DS record matches a key of {child.title}, so validating resolvers reject it"
    else:
        message = f"{child.title} is not signed, so validating resolvers reject it"
    fix = "use the DS record of its current key" if child.ds else "remove the DS records"
    yield Problem(Cause.DS_MISMATCH, message, fix, values, child.ds[:1])


def _may_match_key(ds: str, child: ChildZone) -> bool:
    fields = ds.lower().split()
    same_key = [each.lower().split() for each in child.ds if each.split()[0] == fields[0]]
    if not same_key:
        return fields[0] in (child.key_tags or ())
    comparable = [each for each in same_key if each[2] == fields[2]]
    return not comparable or any("".join(each[1:]) == "".join(fields[1:]) for each in comparable)


def _check_copied_text(texts: Sequence[str]) -> Iterator[Problem]:
    for text in texts:
        if found := find_stray_character(text.encode("latin-1")):
            message = f"a TXT value has {found[0]}, {FROM_CLIPBOARD}, and is published literally"
            corrected = found[1].encode().decode("latin-1")
            yield Problem(Cause.LIKELY_TYPO, message, "write it without such characters", (text,), (corrected,))


def _check_spf(texts: Sequence[str], scope: Scope) -> Iterator[Problem]:
    found = tuple(filter(SPF_POLICY.match, texts))
    if len(found) > 1:
        message = "the name has several SPF policies, so SPF checks fail (RFC 7208 section 4.5)"
        yield Problem(Cause.INVALID_SPF, message, "merge them into one value", found, (policies.merge_spf(found),))
    for text in () if found else filter(policies.SPF_LOOKALIKE.match, texts):
        message = "receivers ignore the SPF policy, because it does not start with v=spf1 and a space"
        yield Problem(Cause.INVALID_SPF, message, "correct the policy", (text,), (policies.correct_spf(text),))
    if len(found) != 1:
        return
    policy = parse_spf(found[0])
    if policy.error:
        yield Problem(Cause.INVALID_SPF, policy.error, "correct the policy", found, (policies.correct_spf(found[0]),))
        return
    lookups = policy.lookups
    for reference in policy.references:
        if lookups > MAX_SPF_LOOKUPS:
            break
        used, defect = _follow_spf(reference, MAX_SPF_LOOKUPS - lookups, scope)
        lookups += used
        if defect:
            shortened = policies.without_spf_reference(found[0], reference)
            yield Problem(Cause.INVALID_SPF, defect, "repair that policy, or stop referring to it", found, (shortened,))
    if lookups > MAX_SPF_LOOKUPS:
        message = f"the SPF policy needs more than {MAX_SPF_LOOKUPS} DNS lookups (RFC 7208 section 4.6.4)"
        fix = "remove unused include, a and mx terms, or replace them with ip4 and ip6"
        yield Problem(Cause.INVALID_SPF, message, fix, found, (UNKNOWN_VALUE,))


def _follow_spf(reference: str, allowed_lookups: int, scope: Scope) -> tuple[int, str]:
    """Return the lookups that an included policy needs, and what is wrong with it, if anything.

    Every reference counts as a lookup, so this reads at most ten policies, even if they form a loop.
    """
    lookups, pending = 0, [reference]
    while pending and lookups <= allowed_lookups:
        name = pending.pop()
        policy = _read_spf(name, scope)
        if policy.error:
            subject = f"the SPF policy refers to {quote(reference)}"
            if name != reference:
                subject += f", and through it to {quote(name) if scope.names_other_records else 'a name'}"
            return lookups, f"{subject}, which {policy.error}"
        lookups += policy.lookups
        pending += policy.references
    return lookups, ""


def _read_spf(name: str, scope: Scope) -> SpfPolicy:
    """Return the policy at a name. It is empty if it is unknown. Its error does not quote the other record."""
    end, _ = _resolve(name, ("TXT",), scope)
    texts = end.node.get("TXT", ())
    found = list(filter(SPF_POLICY.match, texts[:MAX_CHECKED_VALUES]))
    if len(found) > 1:
        return SpfPolicy("has several SPF policies")
    if not found:
        is_unknown = end.outcome is Outcome.UNKNOWN or len(texts) > MAX_CHECKED_VALUES
        return SpfPolicy("" if is_unknown else "has no SPF policy")
    policy = parse_spf(found[0]) if len(found[0]) <= MAX_POLICY_CHARS else SpfPolicy()
    return SpfPolicy("has an invalid SPF policy") if policy.error else policy


def _check_dmarc(name: str, texts: Sequence[str]) -> Iterator[Problem]:
    if not name.startswith("_dmarc.") or not texts:
        return
    # Receivers discard other texts, which a wildcard or a domain verification can put here.
    found = tuple([each for each in texts if "dmarc1" in each.lower()] or texts)
    if len(found) > 1:
        message = f"DMARC needs exactly one record at a name, but this has {len(found)}"
        yield Problem(Cause.INVALID_DMARC, message, _ONE_RECORD, found, (UNKNOWN_VALUE,))
        return
    for error in policies.dmarc_errors(found[0]):
        corrected = (policies.correct_dmarc(found[0]),)
        yield Problem(Cause.INVALID_DMARC, f"the DMARC policy is invalid: {error}", "correct it", found, corrected)


def _check_dkim(name: str, texts: Sequence[str]) -> Iterator[Problem]:
    if "._domainkey." not in name or name.startswith("_"):  # Names such as _adsp hold no key.
        return
    if len(texts) > 1:  # RFC 6376 section 3.6.2.2
        message = f"DKIM needs exactly one record at a name, but this has {len(texts)}"
        yield Problem(Cause.INVALID_DKIM, message, _ONE_RECORD, tuple(texts), (UNKNOWN_VALUE,))
        return
    for error in policies.dkim_errors(texts[0]) if texts else ():
        fix = "copy it again from the mail service"
        yield Problem(Cause.INVALID_DKIM, f"the DKIM record is invalid: {error}", fix, (texts[0],), (UNKNOWN_VALUE,))


def _check_caa(values: Iterable[str]) -> Iterator[Problem]:
    for value in values:
        for error in policies.caa_errors(value) if len(value) <= MAX_POLICY_CHARS else ():
            yield Problem(Cause.INVALID_CAA, error, "correct the record", (value,), (policies.correct_caa(value),))


def _guess_typos(record: CheckedRecord, domain: str) -> Iterator[tuple[str, str]]:
    """Yield a message and a fix for each sign that the author meant something else."""
    if _repeats_domain(record.name, domain):
        doubled = f"{domain}.{domain}"
        meant = record.name.removesuffix(doubled).removesuffix(".") or "@"
        yield f"the name is relative to the zone, so the full name is {record.name}", f'did you mean "{meant}"?'
    targets = record.targets
    if record.type == "CNAME" and targets and "." not in targets[0]:
        fix = f'did you mean "{targets[0]}.{domain}"?' if domain else "give the full name"
        yield f'the target is a full name, so "{targets[0]}" is a top-level domain', fix
    if repeated := next((each for each in targets if _repeats_domain(each, domain)), None):
        meant = repeated.removesuffix(f".{domain}")
        yield f"the target {repeated} repeats the domain, as if a trailing dot was missing", f'did you mean "{meant}"?'
    if record.type == "TXT":
        yield from _guess_pasting_mistakes(record)


def _repeats_domain(name: str, domain: str) -> bool:
    """Return whether a name ends with the domain twice. `domain` is empty while the record's Zone does not exist."""
    return bool(domain) and is_at_or_below(name, f"{domain}.{domain}")


def _guess_pasting_mistakes(record: CheckedRecord) -> Iterator[tuple[str, str]]:
    """Recognize a text that was copied from a zone file, with its quotes or as separate strings."""
    if any(_ZONE_FILE_SYNTAX.search(each[:MAX_POLICY_CHARS]) for each in record.values):
        message = "a TXT value contains zone file syntax, which is published literally"
        yield message, "give only the text between the quotes"
    if sum(1 for each in record.values if SPF_POLICY.match(each)) == 1 and any(map(_SPF_TERM.match, record.values)):
        yield "the SPF policy is split into separate records, and receivers read only one", _ONE_RECORD
