"""What a `Result` says about writes of RecordSets."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable

from controllers.audit.records import parse_dismissed
from dns_api.operations.change.record_edit import has_effect
from dns_api.operations.change.records import Change
from dns_api.operations.change.result import Deed, Verb
from dns_api.operations.read.store import Record
from lib.base.text import pluralize
from lib.kube.objects import Manifest


def describe_changes(changes: Iterable[Change]) -> list[Deed]:
    """Return one deed for the saved record sets, one for the disabled ones and one for the deleted ones."""
    by_verb: dict[Verb, list[Record]] = defaultdict(list)
    for change in filter(has_effect, changes):
        by_verb[_verb_of(change)].append(change.record)
    return [
        Deed(verb, str(records[0]) if len(records) == 1 else pluralize(len(records), "record set"))
        for verb in (Verb.SAVE, Verb.DISABLE, Verb.DELETE)
        if (records := by_verb[verb])
    ]


def _verb_of(change: Change) -> Verb:
    if change.new is None:
        return Verb.DELETE
    return Verb.DISABLE if change.removes_records else Verb.SAVE


def describe_dismissal(subject: str, before: Manifest, after: Manifest) -> list[Deed]:
    """Return which findings of the audit a write of the RecordSet `subject` has dismissed and restored."""
    old, new = (parse_dismissed(each["metadata"].get("annotations") or {}) for each in (before, after))
    differences = {Verb.DISMISS: new - old, Verb.RESTORE: old - new}
    return [
        Deed(verb, f"the finding {cause} of {subject}")
        for verb, causes in differences.items()
        for cause in sorted(causes)
    ]
