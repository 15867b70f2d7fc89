"""What a `Result` says about writes of RecordSets."""

from collections import defaultdict
from collections.abc import Iterable, Sequence

from controllers.audit.records import parse_dismissed
from dns_api.operations.change.aliases import with_other_half
from dns_api.operations.change.record_edit import has_effect
from dns_api.operations.change.records import Change
from dns_api.operations.change.result import Deed, Verb
from dns_api.operations.input.values import ALIAS
from dns_api.operations.read.store import Record
from lib.base.text import pluralize
from lib.kube.objects import Manifest


def describe_changes(changes: Iterable[Change]) -> list[Deed]:
    """Return one deed for the saved record sets, one for the disabled ones and one for the deleted ones."""
    by_verb: dict[Verb, list[Record]] = defaultdict(list)
    for change in filter(has_effect, changes):
        by_verb[_verb_of(change)].append(change.record)
    return [
        Deed(verb, _name_records(records))
        for verb in (Verb.SAVE, Verb.DISABLE, Verb.DELETE)
        if (records := by_verb[verb])
    ]


def _name_records(records: Sequence[Record]) -> str:
    first, *others = records
    if not others:
        return str(first)
    is_one_alias = all(each.fqdn == first.fqdn for each in others) and len(with_other_half(first, others)) == len(
        records
    )
    return f"{first.fqdn} {ALIAS}" if is_one_alias else pluralize(len(records), "record set")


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
