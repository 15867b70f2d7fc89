"""What `dns-api sync` stores: the SyncState kind, and the annotation on the RecordSets that it writes.

A sync must tell an edit of a file from an edit of the live record, so it needs the digest that each record set had in
the directory at the last run. The RecordSet carries that digest in its annotation, which is written together with the
values. A deleted RecordSet has no annotation left, so the SyncState has the digest too. No controller reads either.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Annotated, Final, override

from pydantic import Field

from controllers.api.group import GROUP, VERSION
from controllers.api.meta import FullRef
from lib.base.model import Model
from lib.kube.objects import ObjectKey, ResourceRef

SYNC_STATES: Final = ResourceRef(GROUP, VERSION, "syncstates", "SyncState")
SYNC_ANNOTATION: Final = f"{GROUP}/sync"
SYNC_NAME: Final = "[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?"
MAX_DIGESTS_CHARS: Final = 1_000_000
_MARK: Final = re.compile(r"([-a-z0-9]{1,63})/([-a-z0-9]{1,63}) ([0-9a-f]{8}) ([0-9a-f]{12}) ([0-9a-f]{8})")


class SyncStateSpec(Model):
    """What one directory has declared for the records of one namespace in one zone or, without a zone, in other manifests."""

    name: Annotated[str, Field(pattern=f"^{SYNC_NAME}$", description="The `--name` of the directory.")]
    id: Annotated[
        str,
        Field(
            pattern="^[0-9a-f]{8}$",
            description="Random ID that the annotations of the RecordSets repeat. Without this object, they mean nothing.",
        ),
    ]
    zone_ref: Annotated[FullRef | None, Field(description="The Zone that has the records.")] = None
    record_namespace: Annotated[str | None, Field(description="Namespace of the RecordSets.")] = None
    digests: Annotated[
        str,
        Field(
            max_length=MAX_DIGESTS_CHARS,
            description="One line for each record set or object, which ends with the digest of its last synced content.",
        ),
    ] = ""


@dataclass(frozen=True, slots=True)
class SyncMark:
    """The value of SYNC_ANNOTATION.

    Attributes:
        directory: The namespace and the name of the sync.
        state_id: The ID of its SyncState.
        declared: The digest of what the directory has declared.
        written: The digest of the TTL, the values and the options that the sync has left in the RecordSet.
    """

    directory: ObjectKey
    state_id: str
    declared: str
    written: str

    @override
    def __str__(self) -> str:
        return f"{self.directory} {self.state_id} {self.declared} {self.written}"


def read_mark(annotations: Mapping[str, str]) -> SyncMark | None:
    match = _MARK.fullmatch(annotations.get(SYNC_ANNOTATION, ""))
    return SyncMark(ObjectKey(match[1], match[2]), match[3], match[4], match[5]) if match else None
