"""Comparing RecordSets with the answers of name servers. Nothing here does I/O."""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from controllers.api.condition import PROGRAMMED, ConditionResult
from controllers.api.observed import read_observed
from controllers.api.record_set import RecordSet
from controllers.core.state.parts import build_item
from controllers.probe.answer import Answer, AnswerKind, build_question
from controllers.probe.round import ProbeRound
from controllers.providers.external.comparison import (
    DesiredRecordSet,
    build_desired,
    compare_records,
    format_answer,
    format_values,
)
from dns_api.operations.diagnose.expectation import Match
from dns_api.operations.input.routing import possible_answers
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.output.table import TableWriter
from dns_api.operations.read.objects import StoredZone
from lib.base.text import fit, pluralize
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType

HEADER: Final = ("SERVER", "NAME", "TYPE", "RESULT", "EXPECTED", "ACTUAL")
RESULTS: Final = {
    "Programmed": "ok",
    "ExternalResourceMismatch": "differs",
    "ExternalResourceNotFound": "missing",
    "ProviderConflict": "lame",
    "ProviderUnavailable": "no answer",
}
MAX_CELL_CHARS: Final = 60
_QUOTED_OR_FINAL_DOT: Final = re.compile(r'("(?:[^"\\]|\\.)*"|\\.)|(?<=\S)\.(?!\S)')


@dataclass(frozen=True, slots=True)
class ComparisonRow:
    """One server's answer for one record set."""

    server: str
    desired: DesiredRecordSet
    condition: ConditionResult
    answer: Answer

    @property
    def matches(self) -> bool:
        return self.condition.accepted

    @property
    def result(self) -> str:
        return RESULTS.get(self.condition.reason, self.condition.reason.value)

    def cells(self) -> tuple[str, ...]:
        desired = self.desired
        observed = format_answer(self.answer)
        if self.answer.outcome is AnswerKind.DATA and desired.ttl_s not in (None, self.answer.ttl_s):
            observed += f" (TTL {self.answer.ttl_s})"
        return (
            self.server,
            desired.owner,
            desired.type.value,
            self.result,
            fit(format_values(desired.values), MAX_CELL_CHARS),
            fit(observed, MAX_CELL_CHARS),
        )

    def to_json(self) -> dict[str, Any]:
        desired, answer = self.desired, self.answer
        is_data = answer.outcome is AnswerKind.DATA
        return {
            "server": self.server,
            "name": desired.owner,
            "type": desired.type.value,
            "result": self.result,
            "want": {"values": sorted(desired.values), "ttl": desired.ttl_s},
            "got": {
                "values": sorted(answer.values if is_data else answer.glue),
                "ttl": answer.ttl_s if is_data else None,
            },
            "answer": format_answer(answer),
        }


@dataclass(frozen=True, slots=True)
class Comparison:
    """The results for all servers and record sets of a zone."""

    round: ProbeRound
    rows: Sequence[ComparisonRow]
    warnings: Sequence[str] = ()
    server_problems: Sequence[str] = ()
    silent_servers: frozenset[str] = frozenset()
    """The servers that have a line in `server_problems` instead of a row for each timeout."""
    is_sample: bool = False
    """Whether the servers were asked for only some of the zone's record sets."""

    @property
    def mismatches(self) -> list[ComparisonRow]:
        return [row for row in self.rows if not row.matches]

    @property
    def exit_code(self) -> int:
        """0 if every server has an address and the current zone, and every answer matches, otherwise 1."""
        has_addresses = all(server.addresses for server in self.round.servers)
        return int(bool(self.mismatches or self.server_problems) or not has_addresses)

    def format_lines(self, *, differences: bool) -> Iterator[str]:
        """Yield the table and a summary. With `differences`, include only the mismatches."""
        displayed = self.mismatches if differences else self.rows
        displayed = [row for row in displayed if row.answer.outcome.is_answer or row.server not in self.silent_servers]
        if displayed:
            yield from TableWriter().format_rows([HEADER, *(row.cells() for row in displayed)])
        bad = len(self.mismatches)
        count = f"{pluralize(len(self.rows), 'answer')} from {pluralize(len(self.round.servers), 'server')}"
        yield f"{count}: {len(self.rows) - bad:,} matched, {bad:,} failed"
        yield from map(escape_line, self.server_problems)

    def to_json(self, *, differences: bool) -> dict[str, Any]:
        servers = [
            {"name": server.name, "addresses": [str(address) for address in server.addresses]}
            for server in self.round.servers
        ]
        return {
            "zone": self.round.zone,
            "servers": servers,
            "answers": [row.to_json() for row in (self.mismatches if differences else self.rows)],
            "warnings": list(self.warnings),
            "serverProblems": list(self.server_problems),
            "summary": {
                "answers": len(self.rows),
                "asWanted": len(self.rows) - len(self.mismatches),
                "not": len(self.mismatches),
            },
        }


def compare(
    probe_round: ProbeRound, records: Iterable[tuple[RecordSet, DesiredRecordSet, Match]]
) -> Iterator[ComparisonRow]:
    """Yield a row for each record set and server."""
    for claim, declared, match in records:
        question = build_question(claim.spec.name, claim.spec.type.code, Fqdn(probe_round.zone), probe_round.label)
        for server, received in probe_round.answers_for(question):
            yield compare_answer(server, claim, declared, received, match)


def compare_answer(
    server: str, claim: RecordSet, declared: DesiredRecordSet, received: Answer, match: Match
) -> ComparisonRow:
    expected = _expect_routed(claim, declared, received)
    answer = expected.comparable(received)
    condition = compare_records(expected, [(server, answer)], require_all=True).programmed
    is_omitted = bool(declared.values) and not expected.values
    if is_omitted and answer.outcome is AnswerKind.NO_DATA:
        condition = PROGRAMMED
    if match is Match.SUPERSET and answer.outcome is AnswerKind.DATA and answer.values >= expected.values:
        condition = PROGRAMMED
    return ComparisonRow(
        server,
        replace(expected, values=strip_final_dots(expected.type, expected.values)),
        condition,
        replace(answer, values=strip_final_dots(expected.type, answer.values)),
    )


def _expect_routed(claim: RecordSet, declared: DesiredRecordSet, received: Answer) -> DesiredRecordSet:
    """Return what to expect of a RecordSet with routing: the received values if its health and members allow them."""
    if not (claim.spec.options or {}).get("routing"):
        return declared
    try:
        allowed = possible_answers(claim.spec.dump(), claim.status.provider.data if claim.status.provider else None)
    except ValueError:
        return declared
    if strip_final_dots(declared.type, received.values) in allowed:
        return replace(declared, values=received.values)
    return replace(declared, values=allowed[0])


def strip_final_dots(record_type: RecordType, values: frozenset[str]) -> frozenset[str]:
    """Write the names in record data without a trailing dot, as RecordSets do."""
    if record_type is RecordType.TXT:
        return values
    return frozenset(_QUOTED_OR_FINAL_DOT.sub(r"\1", value) for value in values)


def desired_record_set(claim: RecordSet, zone: StoredZone) -> DesiredRecordSet:
    try:
        item = build_item(claim)
        if claim.status.ttl is not None and claim.status.observed_generation == claim.meta.generation:
            item = item.model_copy(update={"ttl": claim.status.ttl})
        observed = read_observed(claim.status.provider.data if claim.status.provider else None)
        return build_desired(item, zone.domain, joins_txt_strings=bool(observed.split_differently))
    except ValueError as error:
        raise CommandError(f"RecordSet {claim.key}: {error}") from error
