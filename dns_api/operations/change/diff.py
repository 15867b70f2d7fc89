"""The differences that a plan shows, in a form that the CLI and the console can both lay out."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from controllers.api.condition import Reason
from controllers.api.group import DISMISS_ANNOTATION, FALLBACK_ANNOTATION
from controllers.api.reverse import PtrChoice
from controllers.api.routing import ROUTING
from dns_api.operations.change.records import Change
from dns_api.operations.input.routing import flatten_options
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.output.ordering import name_order
from dns_api.operations.read.store import Record
from lib.zonemodel.zonefile.codec import single_line


@dataclass(frozen=True, slots=True)
class Row:
    """The values of one record set or setting, before and after a change.

    Attributes:
        name: The fully qualified name of the record set, or the label of the setting.
        type: The record type, or an empty string for a setting.
        old: The values before the change. A record's value starts with the TTL, as in `300 192.0.2.1`.
        remarks: Descriptions of changes other than values, such as a new comment.
    """

    name: str
    type: str
    old: Sequence[str]
    new: Sequence[str]
    remarks: Sequence[str] = ()

    @property
    def is_changed(self) -> bool:
        return set(self.old) != set(self.new) or bool(self.remarks)

    def format_lines(self) -> list[str]:
        """Mark the removed values with -, the added ones with + and the remarks with ~."""
        old, new = set(self.old), set(self.new)
        subject = f"{self.name} {self.type}" if self.type else f"{self.name}:"
        lines = [f"- {self._format_value(each)}" for each in self.old if each not in new]
        lines += [f"+ {self._format_value(each)}" for each in self.new if each not in old]
        return lines + [f"~ {subject} {each}" for each in self.remarks]

    def _format_value(self, value: str) -> str:
        if not self.type:
            return f"{self.name}: {value}"
        ttl, _, data = value.partition(" ")
        return f"{self.name} {ttl} {self.type} {data}"


@dataclass(frozen=True, slots=True)
class Section:
    rows: Sequence[Row]
    heading: str = ""


def format_rows(rows: Iterable[Row]) -> list[str]:
    return [line for row in rows for line in row.format_lines()]


def compare_changes(changes: Iterable[Change]) -> list[Row]:
    """Return a row with the old and new values for each change, sorted by name. Changes without effect get no row."""
    rows = []
    for change in changes:
        has_remark = _edits_comment(change)
        old = _served_values(change.old, change.glue, omits_comment=has_remark)
        new = _served_values(change.new, change.glue, omits_comment=has_remark)
        rows.append(Row(change.record.fqdn, change.record.type, old, new, list(_remarks(change))))
    return _in_dns_order(rows)


def with_remarks(rows: Iterable[Row], changes: Iterable[Change]) -> list[Row]:
    """Add what each change edits besides its values, such as a comment, to the row of its record set."""
    merged = {(each.name, each.type): each for each in rows}
    for change in changes:
        key = (change.record.fqdn, change.record.type)
        row = merged.get(key, Row(*key, (), ()))
        merged[key] = replace(row, remarks=[*row.remarks, *_remarks(change)])
    return _in_dns_order(merged.values())


def compare_lines(before: Iterable[str], after: Iterable[str]) -> list[Row]:
    """Return a row for each record set that differs between two lists of lines in the form `NAME TTL TYPE DATA`.

    This is for records that have no RecordSet, such as the SOA record.
    """
    old, new = _group_lines(before), _group_lines(after)
    return _in_dns_order([Row(*key, old[key], new[key]) for key in old | new])


def _group_lines(lines: Iterable[str]) -> defaultdict[tuple[str, str], list[str]]:
    values = defaultdict(list)
    for line in lines:
        name, ttl, kind, data = line.split(" ", 3)
        values[name, kind].append(f"{ttl} {data}")
    return values


def _in_dns_order(rows: Iterable[Row]) -> list[Row]:
    """Drop the unchanged rows, and sort the rest by name. At one name, a deletion comes before its replacement."""
    changed = (row for row in rows if row.is_changed)
    return sorted(changed, key=lambda row: (name_order(row.name), bool(row.new)))


def _served_values(record: Record | None, glue: Record | None, *, omits_comment: bool) -> list[str]:
    values = format_values(record, omits_comment=omits_comment)
    if record is None or record.disabled:
        return values + format_values(glue)
    return values


def format_values(record: Record | None, *, omits_comment: bool = False) -> list[str]:
    """Return the TTL and value of each record, followed by its routing and any provider options.

    Set `omits_comment` if the caller shows the comment itself. The provider's copy, which may be cut, is then left out.
    """
    if record is None:
        return []
    options = {name: value for name, value in record.options.items() if name != ROUTING}
    shown_with_values = {"alias.dnsName", "proxied"}
    if record.has_automatic_ttl:
        shown_with_values.add("ttl")
    published_comment = str(options.get("comment", "")).removesuffix("…")
    if omits_comment and single_line(record.comment).startswith(single_line(published_comment)):
        shown_with_values.add("comment")
    others = [
        escape_line(f"option {path} {text}") for path, text in flatten_options(options) if path not in shown_with_values
    ]
    values = (*record.answer_lines, *record.routing_lines, *others)
    return [f"{record.ttl_text} {value}{record.marks}" for value in values]


def _edits_comment(change: Change) -> bool:
    return change.new is not None and change.new.comment != (change.old.comment if change.old else "")


def _remarks(change: Change) -> Iterator[str]:
    old, new = change.old, change.new
    if new is None:
        return
    if _edits_comment(change):
        yield f"; {new.comment}" if new.comment else "has no comment"
    if new.ptr_choice != (old.ptr_choice if old else PtrChoice.AUTO):
        yield f"automatic PTR: {new.ptr_choice}"
    if old is not None:
        yield from compare_marks(old.meta.annotations, new.meta.annotations)
        if new.adoption and not old.adoption and old.reason == Reason.PROVIDER_CONFLICT:
            yield "adopts the records at the provider"


def compare_marks(old: Mapping[str, str], new: Mapping[str, str]) -> Iterator[str]:
    """Yield a remark if the annotations of a RecordSet differ in the fallback mark, and one for dismissed findings."""
    if old.get(FALLBACK_ANNOTATION) != new.get(FALLBACK_ANNOTATION):
        yield "is a fallback" if new.get(FALLBACK_ANNOTATION) == "true" else "is no fallback"
    if old.get(DISMISS_ANNOTATION) != new.get(DISMISS_ANNOTATION):
        yield escape_line(f"dismissed findings: {new.get(DISMISS_ANNOTATION) or 'none'}")
