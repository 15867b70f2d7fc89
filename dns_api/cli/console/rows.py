"""The rows of the lists of records: what they show, and their order."""

import re
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any, Final

from controllers.api.action import read_stamp
from controllers.api.sync_state import read_mark
from dns_api.operations.change import diff
from dns_api.operations.change.aliases import with_other_half
from dns_api.operations.diagnose.health import Health
from dns_api.operations.input.values import ALIAS, format_as_typed, unescape_letters
from dns_api.operations.output.ordering import name_order, natural_order
from dns_api.operations.read.apex import ApexRecord
from dns_api.operations.read.search import Query
from dns_api.operations.read.store import ObjectStatus, Record
from dns_api.operations.read.switches import describe_denied_checks
from lib.zonemodel.records.txt import TEXT_TYPES

_WORD: Final = re.compile("[A-Z]+[a-z]*")
"""The table shows the status RecordSetConflict as three words."""


@dataclass(frozen=True, eq=False)
class Row:
    """A record set. `stored` has its RecordSets: none if the provider makes it, and two for most aliases."""

    record: Record | ApexRecord
    stored: Sequence[Record] = ()

    @cached_property
    def key(self) -> str:
        return str(self.stored[0].key) if self.stored else f"{self.record.name}/{self.record.type}"

    @cached_property
    def type(self) -> str:
        return ALIAS if self.stored and self.stored[0].alias else self.record.type

    @cached_property
    def values(self) -> list[str]:
        if self.type == ALIAS:
            return [self.stored[0].alias]
        lines = self.stored[0].answer_lines if self.stored else self.record.values
        return [format_as_typed(self.type, each) for each in lines]

    @cached_property
    def owner(self) -> str:
        """What manages the record. It is empty for a record that is edited by hand."""
        if isinstance(self.record, ApexRecord):
            return self.record.manager
        return self.record.owner.name if self.record.owner else ""

    @cached_property
    def directory(self) -> str:
        """The name of the directory in Git that has written the record. People can still edit such a record."""
        mark = read_mark(self.stored[0].manifest["metadata"].get("annotations") or {}) if self.stored else None
        return mark.directory.name if mark else ""

    @cached_property
    def is_editable(self) -> bool:
        if isinstance(self.record, ApexRecord):
            return False
        owner = self.record.owner
        return self.record.status is not ObjectStatus.DELETING and not (owner and owner.is_source)

    @cached_property
    def action(self) -> str:
        """The ID of the command or click that has last written the record."""
        stamp = read_stamp(self.stored[0].manifest["metadata"].get("annotations") or {}) if self.stored else None
        return stamp.action if stamp else ""

    @cached_property
    def needs_attention(self) -> bool:
        """Whether its conditions may report a problem. The faults in a Health come on top."""
        return any(
            each.status is not ObjectStatus.LIVE or describe_denied_checks(each.conditions) for each in self.stored
        )

    def least_healthy(self, health: Health) -> Record:
        return min(self.stored, key=lambda each: health.record_status(each) == ObjectStatus.LIVE)

    def status(self, health: Health) -> str:
        return health.record_status(self.least_healthy(health)) if self.stored else self.record.status

    def matches(self, query: Query, health: Health) -> bool:
        return query.matches(
            self.record,
            (self.type, self.owner or ("git" if self.directory else "manual"), *_WORD.findall(self.status(health))),
        )

    @cached_property
    def position(self) -> tuple[list[tuple[str, str]], str]:
        return name_order(self.record.fqdn), self.type


ORDERS: Final[dict[str, Callable[[Row, Health], Any]]] = {
    "name": lambda row, _: row.position,
    "type": lambda row, _: row.type,
    "value": lambda row, _: natural_order(" ".join(row.values)[:100].casefold()),
    "ttl": lambda row, _: row.record.ttl or 0,
    "proxy": lambda row, _: not any(each.is_proxied for each in row.stored),
    "owner": lambda row, _: (row.owner.casefold(), row.directory),
    "status": lambda row, health: (row.status(health) == ObjectStatus.LIVE, row.status(health)),
}


class RowCache:
    """Keeps the Row of each unchanged record, so that a large zone's rows need not compute their cells again."""

    def __init__(self) -> None:
        self._rows: dict[int, Row] = {}

    def build(self, records: Sequence[Record]) -> list[Row]:
        """Return the rows for a zone's records, which are in DNS order. Those that people edit come first."""
        known = self._rows
        self._rows = {id(each): known.get(id(each)) or Row(each, [each]) for each in records}
        rows = _join_aliases(list(self._rows.values()))
        return [each for each in rows if not each.owner] + [each for each in rows if each.owner]


def _join_aliases(rows: list[Row]) -> list[Row]:
    aliases: dict[str, list[Record]] = {}
    for row in (each for each in rows if each.type == ALIAS):
        aliases.setdefault(row.record.name, []).extend(row.stored)
    joined, seen = [], set[int]()
    for row in rows:
        if row.type != ALIAS:
            joined.append(row)
        elif id(row.record) not in seen:
            free = (each for each in aliases[row.record.name] if id(each) not in seen)
            halves = with_other_half(row.stored[0], free)
            seen.update(map(id, halves))
            joined.append(Row(halves[0], halves))
    return joined


def build_apex_rows(apex: Iterable[ApexRecord]) -> list[Row]:
    return sorted(map(Row, apex), key=lambda each: each.position)


def select_rows(rows: list[Row], query: Query, kind: str, health: Health) -> list[Row]:
    """Return the rows that match a search and, unless it is empty, a type. An alias also has the types of its halves."""
    if kind:
        rows = [row for row in rows if kind == row.type or any(kind == each.type for each in row.stored)]
    return [each for each in rows if each.matches(query, health)] if query else rows


def sort_rows(rows: list[Row], order: str, health: Health) -> list[Row]:
    """Sort by a key of ORDERS, or in reverse if it has the prefix `-`. Any other `order` keeps the default."""
    if (key := ORDERS.get(order.removeprefix("-"))) is None:
        return rows
    return sorted(rows, key=lambda each: key(each, health), reverse=order.startswith("-"))


def with_readable_text(row: diff.Row) -> diff.Row:
    """Return a row of a plan or of the history with letters instead of their escapes."""
    if row.type not in TEXT_TYPES:
        return row
    return replace(row, old=list(map(unescape_letters, row.old)), new=list(map(unescape_letters, row.new)))
