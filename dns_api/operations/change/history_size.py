"""Find out whether an action is too large for the history, so that its plan can say that it cannot be undone."""

import gzip
from collections.abc import Sequence
from typing import Any, Final

import orjson

from controllers.api.action import notes_in
from dns_api.operations.change.records import Change
from dns_api.operations.read.store import Record

_SURELY_FITS_BYTES: Final = 256 * 1024
_USABLE: Final = 0.8
"""The part of the history that remains for one action, after its free space and the reserve for automated changes."""


def fits_in_history(changes: Sequence[Change]) -> bool:
    text = orjson.dumps([_approximate(each) for each in changes])
    if len(text) <= _SURELY_FITS_BYTES:
        return True
    from controllers.api import zone_history  # Slow to import, and few actions are this large.

    stored_bytes = len(gzip.compress(text, compresslevel=4)) * 4 / 3  # The log is in base64.
    return (
        len(changes) <= zone_history.MAX_PENDING_CHANGES
        and len(text) <= _USABLE * zone_history.MAX_LOG_BYTES
        and stored_bytes <= _USABLE * zone_history.MAX_STORED_BYTES
    )


def _approximate(change: Change) -> dict[str, Any]:
    """Return about what the history stores for a change."""
    record = change.record
    notes = notes_in(record.manifest["metadata"].get("annotations") or {})
    sides = {"old": _content(change.old), "new": _content(change.new)}
    return {"namespace": record.key.namespace, "recordSet": record.key.name, "notes": notes, **sides}


def _content(record: Record | None) -> dict[str, Any] | None:
    if record is None:
        return None
    return {name: value for name, value in record.manifest["spec"].items() if name not in ("zoneRef", "provider")}
