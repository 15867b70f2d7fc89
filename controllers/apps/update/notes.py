"""What a RecordSet remembers for clients of the PowerDNS API: comments, and the text in which records were sent.

The text of the comments is the RecordSet's description, which the CLI and the console show and edit. The rest is in an
annotation of its own. It applies only while it matches the records and the description, so other writers can ignore it.
"""

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from pydantic import TypeAdapter

from controllers.api.group import DESCRIPTION
from controllers.api.update_key import NOTES_ANNOTATION

NOTE_ANNOTATIONS: Final = (DESCRIPTION, NOTES_ANNOTATION)


class Comment(NamedTuple):
    """A comment on an RRset. Clients mark their own RRsets with `account`. `modified_at` is a Unix time, or 0."""

    content: str
    account: str = ""
    modified_at: int = 0


type Comments = tuple[Comment, ...]


class Notes(NamedTuple):
    """`texts` has the records that were not sent in their usual spelling, by the digest of their rdata."""

    texts: dict[str, str]
    comments: Comments


_NOTES: Final = TypeAdapter(Notes)
_NONE: Final = Notes({}, ())


def read_notes(annotations: Mapping[str, str]) -> Notes:
    """Return the notes of a RecordSet. Malformed ones count as absent."""
    try:
        notes = _NOTES.validate_json(annotations[NOTES_ANNOTATION])
    except KeyError, ValueError:
        notes = _NONE
    description = annotations.get(DESCRIPTION, "")
    # Anyone who can edit the RecordSet can write a time that no response could encode.
    if description == _describe(notes.comments) and all(0 <= each.modified_at < 2**63 for each in notes.comments):
        return notes
    return Notes(notes.texts, (Comment(description),) if description else ())


def write_notes(notes: Notes) -> dict[str, str]:
    """Return those of NOTE_ANNOTATIONS that are needed to store the notes."""
    description = _describe(notes.comments)
    annotations = {DESCRIPTION: description} if description else {}
    if read_notes(annotations) != notes:
        annotations[NOTES_ANNOTATION] = _NOTES.dump_json(notes).decode()
    return annotations


def _describe(comments: Sequence[Comment]) -> str:
    return "; ".join(each.content for each in comments)
