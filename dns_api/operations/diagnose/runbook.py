"""What the reasons in the status of an object mean, and what to do about each."""

from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any, Final

import yaml

from controllers.api.condition import Cause, ConditionType, Reason
from controllers.api.deletion_protection import blocks_record_sets
from controllers.api.grant_advice import format_grant_command
from dns_api.operations.read.conditions import find_unmentioned_block
from dns_api.operations.read.manifests import zone_ref_key
from dns_api.operations.read.objects import StoredZone, lacks_grant, parse_conditions
from dns_api.operations.read.published import secondary_status
from dns_api.operations.read.store import Record, blocks_record_changes, has_frozen_names, summarize_status
from lib.kube.objects import ObjectKey

_OWNERSHIP_ACTIONS: Final = {
    Cause.TRACKING_BLOCKED: (
        "Fix the problem with the zone's ownership records that the message or the Zone's status names."
    ),
    Cause.SHARED: "Make the same change in the other owner's cluster, or delete the records there.",
}
"""These causes have the same reasons as others, whose actions would not help."""


@cache
def read_runbook_file() -> dict[str, dict[str, str]]:
    """Return the entries by reason. Their `guide` is Markdown, and only for the documentation."""
    return dict(yaml.safe_load(Path(__file__).with_name("runbooks.yaml").read_text(encoding="utf-8")))


@cache
def load_runbook() -> dict[str, tuple[str, str]]:
    """Return the meaning and recommended action for each documented reason."""
    return {reason: (entry["meaning"], entry["action"]) for reason, entry in read_runbook_file().items()}


def find_action(obj: Mapping[str, Any], reason: str) -> str | None:
    """Return the recommended action for an object's condition with this reason, or None if that is not documented."""
    if reason == Reason.PROVIDER_CHANGE_PENDING and has_frozen_names(obj):
        confirm = f"dns-api zone confirm {ObjectKey.parse(obj)}"
        return f"If the records must stay, change spec.sources as described. To delete them, run `{confirm}`."
    if reason in (Reason.PROVIDER_UNAVAILABLE, Reason.PROVIDER_ACCESS_DENIED) and _has_failed_transfer(obj):
        change = f"dns-api zone set {ObjectKey.parse(obj)} --primary ADDRESS"
        return f"Check that the primary runs and allows the transfer, or change its address or key with `{change}`."
    if reason == Reason.NOT_ALLOWED_BY_ZONE and (advice := _advise_on_refusal(obj)):
        return advice
    cause = find_cause(obj, reason)
    if cause in _OWNERSHIP_ACTIONS:
        return _OWNERSHIP_ACTIONS[cause]
    entry = load_runbook().get(reason)
    return entry[1] if entry is not None else None


def _advise_on_refusal(obj: Mapping[str, Any]) -> str | None:
    """Return what ends a Zone's refusal of a RecordSet. The Zone's owner reads this too, and not only the tenant."""
    if "type" not in obj.get("spec", ()):
        return None
    if not lacks_grant(obj):
        return "The zone's owner can allow the record in the zone's grants and evictions. Otherwise, delete it."
    spec, namespace = obj["spec"], obj["metadata"]["namespace"]
    command = format_grant_command(ObjectKey(*zone_ref_key(obj)), namespace, spec["name"], [spec["type"]])
    return f"The zone's owner can grant the name to namespace {namespace} with {command}."


def _describe_missing_grant(obj: Mapping[str, Any]) -> str:
    spec, namespace = obj["spec"], obj["metadata"]["namespace"]
    problem = f"Namespace {namespace} has no grant for {spec['name']} {spec['type']}"
    if parse_conditions(obj).is_true(ConditionType.PROGRAMMED):
        return f"{problem}, so the record is frozen: it is still published, but no longer updated."
    return f"{problem}."


def _find_message(obj: Mapping[str, Any], reason: str) -> str:
    return next((each.message for each in parse_conditions(obj).items if each.reason == reason), "")


def _has_failed_transfer(obj: Mapping[str, Any]) -> bool:
    return "secondary" in obj.get("spec", ()) and bool(secondary_status(StoredZone.parse(obj)).get("error"))


def find_cause(obj: Mapping[str, Any], reason: str) -> Cause | None:
    """Return the cause in a RecordSet's status, if the Programmed condition that it explains has this reason."""
    programmed = parse_conditions(obj).find(ConditionType.PROGRAMMED)
    if programmed is None or programmed.reason != reason:
        return None
    return next((each for each in Cause if each == obj["status"].get("cause")), None)


def explain_reason(obj: Mapping[str, Any], reason: str) -> tuple[str, str]:
    """Return the message of an object's condition with this reason, and the fix, as sentences."""
    meaning, _ = load_runbook().get(reason, ("", ""))
    message = _find_message(obj, reason)
    if reason == Reason.NOT_ALLOWED_BY_ZONE and lacks_grant(obj) and "type" in obj.get("spec", ()):
        message = _describe_missing_grant(obj)
    return message or meaning, find_action(obj, reason) or "Run `dns-api doctor`."


def explain_status(obj: StoredZone | Record, zone: StoredZone) -> tuple[str, str]:
    """Return why a Zone or RecordSet is not live, and the fix, as clauses."""
    review = f"review it with `dns-api zone confirm {zone.key}`"
    has_failed = bool(find_unmentioned_block(obj.manifest))
    is_affected = (
        not isinstance(obj, Record) or obj.awaits_confirmation or not blocks_record_sets(zone.status.blocked_change)
    )
    if blocks_record_changes(zone.manifest) and is_affected and not has_failed:
        return "a change to the zone needs confirmation", review
    if has_frozen_names(obj.manifest) and not has_failed and (blocked := zone.status.blocked_change):
        fix = f"if the records must stay, change spec.sources as described; if you intend the deletion, {review}"
        return blocked.message.removesuffix("."), fix
    reason = summarize_status(obj.manifest)
    message, action = explain_reason(obj.manifest, reason)
    explanation = ": ".join(filter(None, (reason, message.removesuffix("."))))
    is_conflict = reason in (Reason.RECORD_SET_CONFLICT, Reason.PROVIDER_CONFLICT)  # The message says with what.
    has_own_action = find_cause(obj.manifest, reason) in _OWNERSHIP_ACTIONS
    if is_conflict and not has_own_action and isinstance(obj, Record) and obj.owner is None:
        command = f"dns-api delete recordset {obj.key.name} -n {obj.key.namespace}"
        return explanation, f"resolve that, or give up this RecordSet with `{command}`"
    return explanation, action[:1].lower() + action[1:].removesuffix(".")
