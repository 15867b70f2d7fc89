"""What the reasons in the status of an object mean, and what to do about each."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any

import yaml

from controllers.api.condition import Reason
from operations.read.conditions import get_conditions
from operations.read.objects import StoredZone
from operations.read.store import Record, guard_message, short_name, summarize_status


@cache
def read_runbook_file() -> dict[str, dict[str, str]]:
    """Return the entries by reason. Their `guide` is Markdown, and only for the documentation."""
    return dict(yaml.safe_load(Path(__file__).with_name("runbooks.yaml").read_text(encoding="utf-8")))


@cache
def load_runbook() -> dict[str, tuple[str, str]]:
    """Return the meaning and recommended action for each documented reason."""
    return {reason: (entry["meaning"], entry["action"]) for reason, entry in read_runbook_file().items()}


def explain_reason(obj: Mapping[str, Any], reason: str) -> tuple[str, str]:
    """Return the message of an object's condition with this reason, and the fix, as sentences."""
    meaning, action = load_runbook().get(reason, ("", "Run `dns-api doctor`."))
    message = next((each.get("message") for each in get_conditions(obj) if each.get("reason") == reason), "")
    return message or meaning, action


def explain_status(obj: StoredZone | Record, zone: StoredZone) -> tuple[str, str]:
    """Return why a Zone or RecordSet is not live, and the fix, as clauses."""
    if guard_message(zone.manifest):
        return (
            "a change to the zone needs confirmation",
            f"review it with `dns-api zone confirm {short_name(zone.key)}`",
        )
    reason = summarize_status(obj.manifest)
    message, action = explain_reason(obj.manifest, reason)
    explanation = ": ".join(filter(None, (reason, message.removesuffix("."))))
    is_conflict = reason in (Reason.RECORD_SET_CONFLICT, Reason.PROVIDER_CONFLICT)  # The message says with what.
    if is_conflict and isinstance(obj, Record) and obj.owner is None:
        command = f"dns-api delete recordset {obj.key.name} -n {obj.key.namespace}"
        return explanation, f"resolve that, or give up this RecordSet with `{command}`"
    return explanation, action[:1].lower() + action[1:].removesuffix(".")
