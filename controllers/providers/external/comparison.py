"""Comparison of desired records with DNS answers, and zone file hints for fixing the differences."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from enum import IntEnum
from typing import Final

import dns.rdata
import dns.rdataclass
import dns.rdatatype

from controllers.api.condition import (
    MAX_MESSAGE_CHARS,
    ConditionResult,
    ConditionStatus,
    Reason,
    condition_false,
    condition_unknown,
)
from controllers.api.zone_unit import UnitRecordSet
from controllers.probe.answer import TOO_MANY, Answer, AnswerKind
from controllers.probe.round import ProbeRound
from lib.base.text import fit, format_list
from lib.zonemodel.name import Fqdn, OwnerName, owner_fqdn, validate_host_name
from lib.zonemodel.records import RecordType, encode_bodies

MAX_LINES: Final = 64
MAX_TOTAL_CHARS: Final = 16_384
DEFAULT_TTL_S: Final = 300


@dataclass(frozen=True, slots=True)
class DesiredRecordSet:
    """A record set as canonical `values` for comparison and as zone file `lines` for display."""

    owner: Fqdn
    type: RecordType
    values: frozenset[str]
    ttl_s: int | None
    lines: tuple[str, ...]
    exact_txt: bool = False
    """Whether TXT string boundaries matter, in which case `values` is in zone file syntax."""

    def comparable(self, answer: Answer) -> Answer:
        """Return the answer with its values in the same form as `values`."""
        return replace(answer, values=answer.txt_records) if self.exact_txt and answer.txt_records else answer


def build_desired(item: UnitRecordSet, domain: Fqdn, *, joins_txt_strings: bool = False) -> DesiredRecordSet:
    """Convert a ZoneUnit item. Raises ValueError if its records are missing or cannot be encoded.

    With `joins_txt_strings`, only the joined text of a TXT record is compared, even if the item has `rdata`.
    """
    owner = owner_fqdn(OwnerName(item.name), domain)
    rdtype = dns.rdatatype.RdataType(item.type.code)
    rdatas = [dns.rdata.from_wire(dns.rdataclass.IN, rdtype, wire, 0, len(wire)) for wire in encode_bodies(item)]
    lines = _zone_file_lines(item, owner, rdatas)
    if item.type is RecordType.TXT and item.rdata and not joins_txt_strings:
        values = frozenset(each.to_text() for each in rdatas)
        return DesiredRecordSet(owner, item.type, values, item.ttl, lines, exact_txt=True)
    return DesiredRecordSet(owner, item.type, frozenset(map(item.type.model.canonical_text, rdatas)), item.ttl, lines)


def _zone_file_lines(item: UnitRecordSet, owner: Fqdn, rdatas: Sequence[dns.rdata.Rdata]) -> tuple[str, ...]:
    ttl_s = item.ttl if item.ttl is not None else DEFAULT_TTL_S
    lines: list[str] = []
    size_chars = 0
    for rdata in rdatas:
        line = f"{owner}. {ttl_s} IN {item.type} {rdata.to_text()}"
        size_chars += len(line)
        if lines and (len(lines) >= MAX_LINES or size_chars > MAX_TOTAL_CHARS):
            lines.append(f"; and {len(rdatas) - len(lines)} more records of {item.type}")
            break
        lines.append(line)
    return tuple(lines)


MAX_SERVERS_IN_MESSAGE: Final = 3
MAX_VALUES_CHARS: Final = 240
MAX_NAME_SERVERS: Final = 64

type ServerAnswers = Sequence[tuple[str, Answer]]


class AnswerMatch(IntEnum):
    """The result of comparing one server's answer. The lowest value across servers determines the condition."""

    MISMATCH = 0
    NOT_FOUND = 1
    LAME = 2
    UNKNOWN = 3
    MATCH = 4


@dataclass(frozen=True, slots=True)
class RecordSetComparison:
    """A Programmed condition. `missing` means that the zone is known to need an edit."""

    programmed: ConditionResult
    missing: bool


def compare_records(desired: DesiredRecordSet, answers: ServerAnswers, *, require_all: bool) -> RecordSetComparison:
    """Compare answers with the desired records. Without `require_all`, one matching server is enough."""
    answers = [(name, desired.comparable(answer)) for name, answer in answers]
    comparisons = [(_classify_answer(desired, answer), name, answer) for name, answer in answers]
    matching = sum(match_kind is AnswerMatch.MATCH for match_kind, _, _ in comparisons)
    if comparisons and (matching == len(comparisons) or (matching and not require_all)):
        return RecordSetComparison(_programmed_condition(desired, comparisons, matching), missing=False)
    worst = min((match_kind for match_kind, _, _ in comparisons), default=AnswerMatch.UNKNOWN)
    affected = [(name, answer) for match_kind, name, answer in comparisons if match_kind is worst]
    condition = _mismatch_condition(worst, desired, affected, len(comparisons))
    return RecordSetComparison(condition, missing=worst in (AnswerMatch.MISMATCH, AnswerMatch.NOT_FOUND))


def check_removed(desired: DesiredRecordSet, answers: ServerAnswers) -> ConditionResult | None:
    """Return None if every server confirms that the records are gone, otherwise the blocking condition."""
    unanswered = [(name, answer) for name, answer in answers if not answer.outcome.is_answer]
    serving = [
        (name, answer)
        for name, answer in answers
        if (desired.comparable(answer).values if answer.outcome is AnswerKind.DATA else answer.glue) & desired.values
    ]
    if serving:
        text = f"{len(serving)} of {len(answers)} servers still serve the record set: {_format_names(serving)}. Remove it from the zone."
        return condition_false(Reason.PROVIDER_CHANGE_PENDING, text)
    if not answers or unanswered:
        text = (
            f"Cannot confirm the deletion: no answer from {_format_answers(unanswered)}."
            if unanswered
            else "No name servers were found for the zone."
        )
        return condition_unknown(Reason.PROVIDER_UNAVAILABLE, text)
    return None


def evaluate_zone_authority(probe_round: ProbeRound) -> ConditionResult:
    """Return the zone's Programmed condition, which requires every server to be authoritative."""
    condition = _authority_condition(probe_round)
    warnings = [*probe_round.errors]
    if omitted := probe_round.unqueried_servers():
        names = format_list(omitted, MAX_SERVERS_IN_MESSAGE)
        warnings.append(f"the apex NS set includes servers that are not queried: {names}")
    if warnings:
        condition = replace(condition, message=f"{condition.message} Warnings: {'; '.join(dict.fromkeys(warnings))}.")
    return _truncate_message(condition)


def _authority_condition(probe_round: ProbeRound) -> ConditionResult:
    """Evaluate the servers' answers to the SOA query at the apex."""
    answers = probe_round.apex(dns.rdatatype.SOA)
    if not answers:
        reason = Reason.EXTERNAL_RESOURCE_NOT_FOUND if probe_round.denied else Reason.PROVIDER_UNAVAILABLE
        return condition_false(reason, f"No name servers were found for {probe_round.zone}.")

    # One server that denies the zone is proof of a misconfiguration, whatever the others answer.
    lame = _with_outcome(answers, AnswerKind.LAME, AnswerKind.REFERRAL)
    without_soa = _with_outcome(answers, AnswerKind.NO_NAME, AnswerKind.NO_DATA)
    if lame or without_soa:
        text = f"Not authoritative for {probe_round.zone}: {_format_answers([*lame, *without_soa])}."
        return condition_false(Reason.PROVIDER_CONFLICT, text)

    unanswered = [(name, answer) for name, answer in answers if not answer.outcome.is_answer]
    if len(unanswered) == len(answers):
        return condition_false(Reason.PROVIDER_UNAVAILABLE, f"No name server answers: {_format_answers(unanswered)}.")
    if unanswered:
        return condition_unknown(Reason.PROVIDER_UNAVAILABLE, f"No answer from {_format_answers(unanswered)}.")

    # Serials differ during every zone transfer, so a difference is only mentioned.
    message = f"{len(answers)} of {len(answers)} servers are authoritative for the zone.{_serial_note(answers)}"
    return ConditionResult(ConditionStatus.TRUE, Reason.PROGRAMMED, message)


def _with_outcome(answers: ServerAnswers, *outcomes: AnswerKind) -> ServerAnswers:
    return [(name, answer) for name, answer in answers if answer.outcome in outcomes]


def _serial_note(soa_answers: ServerAnswers) -> str:
    """Return a sentence that lists each server's serial, or the empty string if they agree."""
    # An SOA record starts with MNAME, RNAME and SERIAL (RFC 1035 section 3.3.13).
    serials = [(name, soa.split()[2]) for name, answer in soa_answers for soa in answer.values]
    if len({serial for _, serial in serials}) <= 1:
        return ""
    listed = ", ".join(f"{name} {serial}" for name, serial in serials)
    return f" Serials differ: {listed}."


def apex_name_servers(probe_round: ProbeRound) -> tuple[str, ...]:
    """Return the valid names in the union of all servers' apex NS sets."""
    answers = probe_round.apex(dns.rdatatype.NS)
    names = {value for _, answer in answers if answer.outcome is AnswerKind.DATA for value in answer.values}
    return tuple(sorted(name for name in names if validate_host_name(name) is None)[:MAX_NAME_SERVERS])


def _classify_answer(desired: DesiredRecordSet, answer: Answer) -> AnswerMatch:
    match answer.outcome:
        case AnswerKind.DATA:
            return AnswerMatch.MATCH if answer.values == desired.values else AnswerMatch.MISMATCH
        case AnswerKind.REFERRAL if answer.glue and answer.glue == desired.values:
            return AnswerMatch.MATCH  # addresses below a delegation are served only as glue
        case AnswerKind.ALIAS | AnswerKind.REFERRAL:
            return AnswerMatch.MISMATCH
        case AnswerKind.NO_DATA | AnswerKind.NO_NAME:
            return AnswerMatch.NOT_FOUND
        case AnswerKind.LAME:
            return AnswerMatch.LAME
        case _:
            return AnswerMatch.UNKNOWN


def _programmed_condition(
    desired: DesiredRecordSet, comparisons: Iterable[tuple[AnswerMatch, str, Answer]], matching: int
) -> ConditionResult:
    found = list(comparisons)
    message = f"{matching} of {len(found)} servers answer with the records."
    matched = [(name, answer) for match_kind, name, answer in found if match_kind is AnswerMatch.MATCH]
    ttl_mismatches = [
        f"{name} {answer.ttl_s}"
        for name, answer in matched
        if answer.outcome is AnswerKind.DATA and desired.ttl_s is not None and answer.ttl_s != desired.ttl_s
    ]
    if ttl_mismatches:
        message += f" TTL: expected {desired.ttl_s}, got {format_list(ttl_mismatches, MAX_SERVERS_IN_MESSAGE)}."
    return _truncate_message(ConditionResult(ConditionStatus.TRUE, Reason.PROGRAMMED, message))


def _mismatch_condition(
    match_kind: AnswerMatch, desired: DesiredRecordSet, affected: ServerAnswers, queried: int
) -> ConditionResult:
    count = f"{len(affected)} of {queried} servers"
    match match_kind:
        case AnswerMatch.MISMATCH:
            answers_text = [f"{name} {format_answer(answer)}" for name, answer in affected]
            got = format_list(answers_text, MAX_SERVERS_IN_MESSAGE, "; ")
            message = f"Expected {format_values(desired.values)}; {count} differ: {got}."
            return condition_false(Reason.EXTERNAL_RESOURCE_MISMATCH, message)
        case AnswerMatch.NOT_FOUND:
            message = f"Expected {format_values(desired.values)}; not found on {count}: {_format_answers(affected)}."
            return condition_false(Reason.EXTERNAL_RESOURCE_NOT_FOUND, message)
        case AnswerMatch.LAME:
            return condition_false(
                Reason.PROVIDER_CONFLICT, f"{count} are not authoritative: {_format_answers(affected)}."
            )
        case _ if affected and all(answer == TOO_MANY for _, answer in affected):
            return condition_unknown(
                Reason.PROVIDER_UNAVAILABLE,
                f"The answers of {count} are too large to compare: {_format_answers(affected)}.",
            )
        case _ if len(affected) == queried:
            text = (
                f"No server answers: {_format_answers(affected)}."
                if queried
                else "No name servers were found for the zone."
            )
            return condition_false(Reason.PROVIDER_UNAVAILABLE, text)
        case _:
            return condition_unknown(
                Reason.PROVIDER_UNAVAILABLE, f"No answer from {count}: {_format_answers(affected)}."
            )


def format_answer(answer: Answer) -> str:
    """Summarize an answer for a condition message."""
    match answer.outcome:
        case AnswerKind.DATA:
            return format_values(answer.values)
        case AnswerKind.ALIAS:
            return f"CNAME {answer.chain[0]}"
        case AnswerKind.REFERRAL if answer.glue:
            return f"{format_values(answer.glue)} with the delegation of {answer.cut}"
        case AnswerKind.REFERRAL:
            return f"a delegation of {answer.cut} to {format_values(answer.values)}"
        case AnswerKind.LAME if answer.rcode == "NOERROR":
            return "not authoritative"
        case AnswerKind.NO_DATA:
            return "no data"
        case _:
            return answer.rcode


def format_values(values: Iterable[str]) -> str:
    return fit(", ".join(sorted(values)), MAX_VALUES_CHARS)


def _format_answers(answers: ServerAnswers) -> str:
    return format_list([f"{name} {format_answer(answer)}" for name, answer in answers], MAX_SERVERS_IN_MESSAGE)


def _format_names(answers: ServerAnswers) -> str:
    return format_list([name for name, _ in answers], MAX_SERVERS_IN_MESSAGE)


def _truncate_message(condition: ConditionResult) -> ConditionResult:
    return ConditionResult(condition.status, condition.reason, fit(condition.message, MAX_MESSAGE_CHARS))


REMOVE_PREFIX: Final = "; remove: "
MAX_LINE_CHARS: Final = 256
MAX_EXTRA_RECORDS: Final = 16


def lines_to_set(desired: DesiredRecordSet, answers: Iterable[Answer]) -> tuple[str, ...]:
    """Return the desired zone file lines, followed by comments listing the records to remove."""
    found = list(map(desired.comparable, answers))
    lines = [*desired.lines]
    aliases = {answer.chain[0] for answer in found if answer.outcome is AnswerKind.ALIAS}
    lines += (f"{REMOVE_PREFIX}{desired.owner}. CNAME {target}." for target in sorted(aliases))
    extra = sorted(_extra_records(desired, found))
    lines += (f"{REMOVE_PREFIX}{fit(each, MAX_LINE_CHARS)}" for each in extra[:MAX_EXTRA_RECORDS])
    if len(extra) > MAX_EXTRA_RECORDS:
        lines.append(
            f"{REMOVE_PREFIX}{len(extra) - MAX_EXTRA_RECORDS} more records of {desired.type} at {desired.owner}."
        )
    return tuple(lines[: 2 * MAX_LINES])


def lines_to_remove(desired: DesiredRecordSet) -> tuple[str, ...]:
    """Return zone file comments listing the records to remove."""
    return tuple(f"{REMOVE_PREFIX}{line}" for line in desired.lines)


def _extra_records(desired: DesiredRecordSet, answers: Sequence[Answer]) -> set[str]:
    served = {value for answer in answers if answer.outcome is AnswerKind.DATA for value in answer.values}
    return {
        f"{desired.owner}. {desired.type} {value if desired.exact_txt else desired.type.model.zone_file_text(value)}"
        for value in served - desired.values
    }
