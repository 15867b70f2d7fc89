"""Who has last edited each record set of a zone, for a plan that keeps or takes back such edits."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Final, override

from dns_api.operations.change.records import Change
from dns_api.operations.history.reading import read_visible_history
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.objects import StoredZone
from lib.base.text import format_list
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound

_MAX_LISTED: Final = 10
type Subject = tuple[str, str, str]
"""The namespace, the relative name and the type of a record set."""


@dataclass(frozen=True, slots=True)
class Edit:
    """The latest change of a record set. `client` is the program, and `by` the person or else that program."""

    client: str
    by: str
    time: str
    message: str | None

    @override
    def __str__(self) -> str:
        return f"by {self.by} at {self.time[:16]}Z" + (f" ({self.message})" if self.message else "")


async def read_latest_edits(client: Client, zone: StoredZone) -> dict[Subject, Edit]:
    """Return as much as the user can read of the history. Raises KubeError."""
    edits: dict[Subject, Edit] = {}
    if not zone.meta.uid:
        return edits
    with suppress(Forbidden, NotFound, CommandError):
        for revision in (await read_visible_history(client, zone.key)).revisions:
            for change in (each for each in revision.changes if not each.incidental):
                edit = Edit(change.author, change.changed_by or "unknown", revision.time, revision.message)
                edits[change.namespace, change.name, change.type] = edit
    return edits


def describe_taken_back(edits: Mapping[Subject, Edit], changes: Sequence[Change], own_client: str) -> Iterator[str]:
    """Yield a note for each author whose edits `changes` take back. Earlier runs of `own_client` do not count."""
    by_author = defaultdict(list)
    for record in (each.record for each in changes):
        edit = edits.get((record.key.namespace, record.name, record.type))
        if edit and edit.client != own_client:
            by_author[edit.by].append(record)
    for author, records in by_author.items():
        yield f"Takes back: the edits of {author} to {format_list(records, _MAX_LISTED)}"
