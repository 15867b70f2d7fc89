"""The changes to record sets as a `Result` reports them."""

from dataclasses import dataclass
from typing import Final, override

from dns_api.operations.change.diff import compare_changes
from dns_api.operations.change.records import Change
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.record_row import build_record_row

PLANNED: Final = "Planned"
"""The status of a record set that only a dry run has."""


@dataclass(frozen=True, slots=True)
class RecordEdit:
    """A change to one record set.

    Attributes:
        status: What `dns-api record list` would show for the new record set.
        obstacle: Why DNS does not answer with the new values, as the end of a sentence that starts with "it is".
    """

    zone: StoredZone
    change: Change
    status: str
    obstacle: str = ""

    @override
    def __str__(self) -> str:
        return str(self.change.record)

    @property
    def is_disabled(self) -> bool:
        return self.change.new is not None and self.change.new.disabled

    @property
    def was_served(self) -> bool:
        return self.change.old is not None and not self.change.old.disabled

    def to_json(self) -> dict[str, object]:
        old, new = self.change.old, self.change.new
        return {
            "before": build_record_row(old, self.zone, old.status_text) if old else None,
            "after": build_record_row(new, self.zone, self.status) if new else None,
        }


def has_effect(change: Change) -> bool:
    """Return whether a change does more than to write the same records again, as a repeated command does."""
    old, new = change.old, change.new
    if old is None or new is None or old.key != new.key or old.adoption != new.adoption:
        return True
    return bool(compare_changes([change]))
