"""What an import may delete: only the record sets that its source is known to lack, and not too many without consent."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from math import ceil
from typing import Final, override

from controllers.api.deletion_protection import is_mass_deletion
from controllers.providers.shared.source_zone import UNKNOWN_NAME, SkippedRecordSet, SkipReason
from dns_api.operations.imports.importer import ZoneImport
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.store import Record
from dns_api.operations.records.editor import ZoneEditor
from lib.base.text import pluralize
from lib.zonemodel.name import Fqdn, relative_to
from lib.zonemodel.records import RecordType

_INTERCHANGEABLE: Final = frozenset({RecordType.A, RecordType.AAAA, RecordType.CNAME})
_UNREAD: Final = (SkipReason.UNREADABLE, SkipReason.NAME)
"""The reasons for skipping a line that may have been meant for any record set."""


class PruningRefusedError(CommandError):
    """The source does not show which records the zone should lose. `result` has what was read."""

    def __init__(self, reason: str, result: ZoneImport) -> None:
        super().__init__(f"cannot prune {result.domain}, because {reason}", cli_fix="fix the source, or omit --prune")
        self.result = result


@dataclass(frozen=True, slots=True)
class PrunedShare:
    """How many record sets an import deletes, of the `total` that it could delete."""

    deleted: int = 0
    total: int = 0

    @override
    def __str__(self) -> str:
        return f"{self.deleted:,} of {pluralize(self.total, 'record set')} ({self.percent}%)"

    @property
    def percent(self) -> int:
        """The share, rounded up, so that it is the lowest limit that allows the deletions."""
        return ceil(100 * self.deleted / self.total) if self.deleted else 0

    def exceeds(self, max_percent: int | None) -> bool:
        """Compare with the user's limit. Without one, allow what deletion protection does, but never everything."""
        if max_percent is not None:
            return self.percent > max_percent
        return 0 < self.deleted == self.total or is_mass_deletion(self.deleted, self.total)


def find_pruning_obstacle(source: ZoneImport) -> str:
    """Return why a record set that the source lacks may still be wanted, or empty text if the source can be trusted."""
    if unread := next((each for each in source.skipped if each.reason in _UNREAD), None):
        return f"the source's record {unread.name} {unread.type} is unreadable"
    return source.gap


def list_prunable(editor: ZoneEditor) -> list[Record]:
    # A disabled record is not served, so the zone already agrees with a source that lacks it.
    return [each for each in editor.records if editor.is_own(each) and not each.disabled]


def find_extra(source: ZoneImport, editor: ZoneEditor) -> list[Record]:
    """Return the namespace's RecordSets that the source lacks. What it has but the import leaves out is still wanted."""
    wanted = {(each["spec"]["name"], each["spec"]["type"]) for each in source.record_sets}
    wanted |= source.signer_sets | source.meant_sets
    extra = [each for each in list_prunable(editor) if (each.name, each.type) not in wanted]
    left_out = [(each.name, each.type) for each in source.skipped]
    left_out += ((relative_to(Fqdn(name), source.domain) or name, kind) for name, kind in source.left_alone)
    return without_counterparts(extra, left_out)


def find_held_extra(source: ZoneImport, records: Iterable[Record], namespace: str) -> list[Record]:
    """Return the namespace's records that the source lacks, and that are still served because their deletion is held."""
    held = [each for each in records if each.is_held_deletion and each.key.namespace == namespace]
    wanted = {(each["spec"]["name"], each["spec"]["type"]) for each in source.record_sets} if held else set()
    return [each for each in held if (each.name, each.type) not in wanted]


def without_counterparts(records: Sequence[Record], left_out: Iterable[tuple[str, str]]) -> list[Record]:
    """Return the records that none of the names and types in `left_out` would have replaced.

    Suppose that a source changes `www` from A to CNAME, and the CNAME is skipped. Deleting the A record would take the
    name offline. An unknown type may be a misspelling of any type.
    """
    kinds: dict[str, list[RecordType | None]] = defaultdict(list)
    for name, kind in left_out:
        kinds[name].append(RecordType.parse(kind))

    def has_counterpart(record: Record) -> bool:
        return any(
            each in (None, record.type) or {each, record.type} <= _INTERCHANGEABLE for each in kinds[record.name]
        )

    return [each for each in records if not has_counterpart(each)]


def list_unplaced(source: ZoneImport) -> list[SkippedRecordSet]:
    """Return the unreadable lines whose name or type is unknown, so that each may be a value of another record set."""

    def is_unplaced(line: SkippedRecordSet) -> bool:
        has_zone_name = line.reason is not SkipReason.NAME and line.name != UNKNOWN_NAME and not line.name.endswith(".")
        return not has_zone_name or RecordType.parse(line.type) is None

    return [each for each in source.skipped if each.reason in _UNREAD and each.type != "SOA" and is_unplaced(each)]
