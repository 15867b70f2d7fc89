"""What a sync says about one zone, beside the changes: the edits that stay or go, and what is not served."""

from collections.abc import Iterator, Mapping
from typing import Final

from dns_api.operations.change.records import is_served
from dns_api.operations.history.authors import Edit, Subject
from dns_api.operations.imports.exporter import ZoneExportError, format_lines
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.store import Record, blocks_record_changes, guard_message
from dns_api.operations.sync.directory import ZoneFile
from dns_api.operations.sync.edits import Decision, Outcome, is_edited
from dns_api.operations.sync.state import FIELD_MANAGER
from dns_api.operations.sync.zone import ZonePlan
from lib.base.text import format_list

MAX_LISTED: Final = 20
_PLAIN_TYPES: Final = ("A", "AAAA", "CNAME", "NS", "PTR")


def has_edits(plan: ZonePlan) -> bool:
    edited = plan.decisions.having(Outcome.KEEPS_EDIT, Outcome.REPLACES_EDIT, Outcome.NEEDS_CONSENT)
    return bool(edited) or any(map(is_edited, plan.decisions.removed))


def _credit(edits: Mapping[Subject, Edit], plan: ZonePlan, record: Record) -> str:
    edit = edits.get((plan.declaration.namespace, record.name, record.type))
    return f" {edit}" if edit and edit.client != FIELD_MANAGER else ""


def _fate(decision: Decision) -> str:
    if decision.live is None:
        return "replaced" if decision.rivals else "deleted"
    if decision.live.disabled != decision.wanted.record.disabled:
        return "disabled" if decision.live.disabled else "enabled"
    return "changed"


def _quote_lines(plan: ZonePlan, records: list[Record]) -> str:
    lines = []
    for record in records:
        try:
            lines += format_lines(record, plan.declaration.zone.manifest)
        except ZoneExportError:
            lines += record.format_lines()
    return " and ".join(f"`{' '.join(each.split(chr(9)))}`" for each in lines)


def _quote_octodns(record: Record) -> str:
    """Return the entry of an octoDNS file or, for a type with several fields, a description of it."""
    if record.type not in _PLAIN_TYPES or not record.values:
        return f"the octoDNS form of `{'` and `'.join(record.format_lines())}`"
    values = f"value: {record.values[0]}" if len(record.values) == 1 else f"values: [{', '.join(record.values)}]"
    return f"`{{type: {record.type}, ttl: {record.ttl}, {values}}}`"


def _advise_commit(plan: ZonePlan, decision: Decision) -> str:
    """Return the commit that makes the directory agree with an edit."""
    record, present = decision.wanted.record, [decision.live] if decision.live else list(decision.rivals)
    place = plan.declaration.find_place(record.name, record.type)
    is_file = isinstance(place, ZoneFile)
    lines = (
        place.locate_all(record.name, record.type)
        if isinstance(place, ZoneFile)
        else plan.declaration.locate(record.name, record.type)
    )
    if not present:
        return f"remove {lines}"
    is_octodns = isinstance(place, ZoneFile) and place.is_yaml
    if not is_file or decision.wanted.lacks_weights_of(decision.live) or (is_octodns and present[0].disabled):
        key = present[0].key
        return f"replace {lines} with a manifest that has the spec of `dns-api get recordset {key.name} -n {key.namespace} -o yaml`"
    if is_octodns:
        return f"replace the {record.type} entry at {lines} with {' and '.join(map(_quote_octodns, present))}"
    return f"replace {lines} with {_quote_lines(plan, present)}"


def list_kept_edits(plan: ZonePlan, edits: Mapping[Subject, Edit]) -> Iterator[CommandError]:
    for decision in plan.decisions.having(Outcome.KEEPS_EDIT):
        record = decision.wanted.record
        problem = f"{record} was {_fate(decision)}{_credit(edits, plan, record)}, and stays so"
        yield CommandError(problem, f"{_advise_commit(plan, decision)}, or use --overwrite to restore it")


def list_notes(plan: ZonePlan, edits: Mapping[Subject, Edit]) -> Iterator[str]:
    """Yield the lines of the plan that say whose records it replaces."""
    for decision in plan.decisions.having(Outcome.REPLACES_EDIT):
        record = decision.wanted.record
        yield f"Replaces an edit: {record} was {_fate(decision)}{_credit(edits, plan, record)}"
    for record in filter(is_edited, plan.decisions.removed):
        yield f"Replaces an edit: {record} was changed{_credit(edits, plan, record)}"
    for decision in plan.decisions.having(Outcome.NEEDS_CONSENT):
        for record in [decision.live] if decision.live else decision.rivals:
            yield f"Takes over: {record} was written{_credit(edits, plan, record) or ' by hand'}, and differs from Git"


def describe_others(plan: ZonePlan) -> Iterator[str]:
    if others := plan.decisions.others:
        yield f"Not in Git, and left alone: {format_list(others, MAX_LISTED)}"


def list_warnings(plan: ZonePlan) -> list[str]:
    """Return the importer's warnings, except those about single records, which the review repeats for the changed ones."""
    result = plan.imported.result
    about_records = set(map(str, result.record_warnings))
    return [each for each in result.warnings if each not in about_records]


def list_unserved(plan: ZonePlan) -> Iterator[tuple[Record, CommandError]]:
    """Yield each RecordSet that is as the directory says, but is not served."""
    for record in plan.records.unchanged:
        if not (state := is_served(record.manifest)).reached:
            yield record, CommandError(f"{record} is saved, but not served: {state.message}")


def find_block(plan: ZonePlan) -> CommandError | None:
    """A held deletion has no RecordSet left, so only the Zone shows that an earlier sync has not taken effect."""
    zone = plan.declaration.zone
    if zone.is_readable and blocks_record_changes(zone.manifest):
        return CommandError(f"{zone.domain}: {guard_message(zone.manifest)}")
    return None
