"""The annotation by which the history knows that several writes are one action, such as one command or click.

A client sets it on each RecordSet, Zone and ZoneClass that it writes. The annotation stays when someone else edits the
object later, so its value names the write that it is about. For example, `dns-api-record/3f9c01d2a47b/4 OPS-12` says that
generation 4 belongs to the action 3f9c01d2a47b of `dns-api record`, whose author gave the message "OPS-12".
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final, override

from controllers.api.group import DESCRIPTION, DISMISS_ANNOTATION, FALLBACK_ANNOTATION, GROUP
from controllers.api.reverse import PTR_ANNOTATION

ACTION_ANNOTATION: Final = f"{GROUP}/action"
NOTE_ANNOTATIONS: Final = (DESCRIPTION, PTR_ANNOTATION, FALLBACK_ANNOTATION, DISMISS_ANNOTATION)
"""The annotations of a RecordSet that people edit, and that the history therefore keeps."""
DELETION: Final = "deletion"
NOTES: Final = "notes"
RESTORE_CLIENT: Final = "dns-api-restore"
MAX_MESSAGE_CHARS: Final = 200
ACTION_ID: Final = re.compile("[0-9a-f]{12}")
_VALUE: Final = re.compile(
    rf"([\w.-]{{0,63}})/({ACTION_ID.pattern})/([0-9]{{1,18}}|{DELETION}|{NOTES})(?: (.{{1,{MAX_MESSAGE_CHARS}}}))?",
    re.ASCII,
)


@dataclass(frozen=True, slots=True)
class Stamp:
    """The annotation's value. `write` is a generation, DELETION, or NOTES for a write that leaves the spec alone."""

    client: str
    action: str
    write: str
    message: str | None = None

    @override
    def __str__(self) -> str:
        return f"{self.client}/{self.action}/{self.write}" + (f" {self.message}" if self.message else "")


def read_stamp(annotations: Mapping[str, str]) -> Stamp | None:
    match = _VALUE.fullmatch(annotations.get(ACTION_ANNOTATION, ""))
    return Stamp(*match.groups()) if match else None


def notes_in(annotations: Mapping[str, str]) -> dict[str, str]:
    return {name: annotations[name] for name in NOTE_ANNOTATIONS if annotations.get(name)}
