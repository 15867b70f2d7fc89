"""Text and JSON output for `dns-api plan`."""

import json
import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from controllers.api.condition import ConditionResult, ConditionStatus, Reason
from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.api.record_withdrawal import RECORD_WITHDRAWALS
from controllers.core.preview.zone_diff import (
    DryRunPlan,
    FieldChange,
    PlanAction,
    RecordSetDiff,
    ReleaseStatus,
    WithdrawalPlan,
    ZoneDiff,
)
from controllers.core.withdrawal.inventory import WithdrawalAcceptance
from dns_api.operations.change.concern import Concern, Severity
from dns_api.operations.change.predict.consequences import DerivedChange, format_changes
from dns_api.operations.plan.simulated_apply import AdmittedManifest, IgnoredManifest
from dns_api.operations.read.store import Record
from lib.base.text import format_list
from lib.kube.documents import DocumentError
from lib.kube.objects import ObjectKey

SYMBOLS: Final = {PlanAction.CREATE: "+", PlanAction.CHANGE: "~", PlanAction.DELETE: "-", PlanAction.NONE: "="}
REJECTED_SYMBOL: Final = "!"
MAX_LISTED_RECORD_SETS: Final = 5


def withdrawal_lines(plan: WithdrawalPlan) -> Iterator[str]:
    symbol = SYMBOLS[withdrawal_effect(plan)] if plan.acceptance.accepted else REJECTED_SYMBOL
    yield f"  {symbol} {plan.owner} withdrawn from {plan.address}, RecordWithdrawal {plan.key}"
    if plan.release_status is None:
        yield f"      rejected: {plan.acceptance.reason}: {plan.acceptance.message}"
    else:
        yield f"      {plan.release_status}: {_describe_release_status(plan)}"


def withdrawal_to_json(plan: WithdrawalPlan) -> dict[str, Any]:
    return {
        **key_to_json(plan.key),
        "recordName": plan.owner,
        "address": plan.address,
        "effect": withdrawal_effect(plan).value,
        "accepted": _condition_to_json(plan.acceptance),
        "releaseStatus": plan.release_status.value if plan.release_status is not None else None,
        "publishedBy": [key_to_json(each) for each in plan.published_by],
        "waiver": key_to_json(plan.waiver) if plan.waiver is not None else None,
    }


def withdrawal_effect(plan: WithdrawalPlan) -> PlanAction:
    """Return the action on the RecordWithdrawal object itself."""
    return PlanAction.CREATE if plan.created else PlanAction.CHANGE if plan.changed else PlanAction.NONE


def key_to_json(key: ObjectKey) -> dict[str, str]:
    return {"namespace": key.namespace, "name": key.name} if key.namespace else {"name": key.name}


def _describe_release_status(plan: WithdrawalPlan) -> str:
    published_by = f"published by RecordSet {format_list(plan.published_by, MAX_LISTED_RECORD_SETS)}"
    match plan.release_status:
        case ReleaseStatus.IN_USE:
            return published_by
        case ReleaseStatus.RELEASED:
            return f"by RecordWithdrawalWaiver {plan.waiver}" + (
                f", though {published_by}" if plan.published_by else ""
            )
        case ReleaseStatus.VERIFIED:
            return "the name servers no longer return the address"
        case _:
            return (
                "no RecordSet publishes the address; its absence must be confirmed twice on every server, one TTL apart"
            )


EXIT_UNCHANGED, EXIT_REJECTED, EXIT_CHANGED = 0, 1, 2
PENDING_SYMBOL: Final = "?"
MIN_GROUP_SIZE: Final = 4
"""Minimum number of record sets with the same condition that are collapsed into one line."""

_UNQUOTED: Final = re.compile(r"[!-~]+")


@dataclass(frozen=True, slots=True)
class Rejection:
    """A manifest that failed validation, and the Zone that it refers to, if known."""

    error: DocumentError
    zone: ObjectKey | None = None


@dataclass(frozen=True, slots=True)
class PlanReport:
    plan: DryRunPlan
    admitted: Sequence[AdmittedManifest]
    ignored: Sequence[IgnoredManifest]
    rejections: Sequence[Rejection]
    replaced_glue: Mapping[ObjectKey, Record] = field(default_factory=dict)
    """For each new RecordSet at a name server's name, the addresses from the ZoneClass that the RecordSet replaces."""
    derived: Sequence[DerivedChange] = ()
    """The changes to derived records that the manager will make as a result. The totals do not include them."""
    concerns: Sequence[Concern] = ()
    """The warnings and rejections from the checks, except rejections that `plan` already shows at a RecordSet."""
    unchecked: Mapping[str, ObjectKey] = field(default_factory=dict)
    """The manifests whose Zone or ZoneClass the user cannot read: the key of the Zone, by the manifest's location."""
    source_notes: Sequence[str] = ()
    """Notes on the hostnames of sources that would not be published, would be frozen, or cannot be predicted."""

    @property
    def counts(self) -> Counter[str]:
        """The number of objects for each outcome, such as create or rejected, for the plan's summary.

        A Zone counts only if the Zone object itself is affected, and not if only its RecordSets change.
        """
        found = Counter({"rejected": len(self.rejections) + len(self._check_rejections)})
        for zone in self.plan.zones:
            parts: list[ZoneDiff | RecordSetDiff] = [zone, *zone.record_sets]
            found.update(_state_of(each) or each.action.value for each in parts)
            found.update(
                "rejected" if not each.acceptance.accepted else withdrawal_effect(each).value
                for each in zone.withdrawals
            )
        found.pop(PlanAction.NONE.value, None)
        found.update(_effect(each).value for each in self._other_objects())
        found["unchanged"] = found.pop(PlanAction.NONE.value, 0) + sum(zone.unchanged for zone in self.plan.zones)
        return found

    @property
    def exit_code(self) -> int:
        counts = self.counts
        if counts["rejected"]:
            return EXIT_REJECTED
        changing = any(each.created or each.changes for each in self.admitted)
        return (
            EXIT_CHANGED
            if changing or any(counts[each] for each in PlanAction if each is not PlanAction.NONE)
            else EXIT_UNCHANGED
        )

    def format_lines(self) -> Iterator[str]:
        for other in self._other_objects():
            yield f"{SYMBOLS[_effect(other)]} {other.ref.kind} {other.key}"
            yield from _change_lines(other.changes, _effect(other), "    ")
        for zone in self.plan.zones:
            errors = [each.error for each in self.rejections if each.zone == zone.key]
            yield from _zone_lines(zone, errors, self.replaced_glue)
        known = {zone.key for zone in self.plan.zones}
        for rejection in self.rejections:
            if rejection.zone not in known:
                yield from _error_lines(rejection.error, "")
        yield from format_changes(self.derived)
        yield from (f"sources: {each}" for each in self.source_notes)
        for key in sorted(set(self.unchecked.values())):
            yield f"assumed: Zone {key} accepts the changes; you cannot read its grants or its ZoneClass"
        for each in self.plan.assumed:
            first = f" after conversion by {each.pending_conversion}" if each.pending_conversion else ""
            yield f"assumed: {ZONE_CLASSES.kind} {each.zone_class} is accepted by its controller{first}"
        for manifest in self.ignored:
            yield f"ignored: {manifest.document.location}, {manifest.document.kind}: this kind does not affect zones"
        yield from (f"warning: {each}" for each in self._warnings)
        yield from (f"rejected: {each}" for each in self._check_rejections)
        yield _format_summary(self.counts)

    def to_json(self) -> dict[str, Any]:
        zones = {zone.key: _zone_to_json(zone, self.replaced_glue) for zone in self.plan.zones}
        rejected: list[dict[str, Any]] = []
        for rejection in self.rejections:
            error = rejection.error
            entry = {"location": error.location, "object": error.display_name, "errors": list(error.messages)}
            owner = zones.get(rejection.zone) if rejection.zone is not None else None
            (owner["rejected"] if owner is not None else rejected).append(entry)
        rejected += ({"location": "", "object": "", "errors": [each]} for each in self._check_rejections)
        names = ("create", "change", "delete", "rejected", "pending", "unchanged")
        return {
            "objects": [_object_to_json(each) for each in self._other_objects()],
            "zones": list(zones.values()),
            **({"derived": [each.to_json() for each in self.derived]} if self.derived else {}),
            **({"warnings": self._warnings} if self._warnings else {}),
            **({"sources": list(self.source_notes)} if self.source_notes else {}),
            "rejected": rejected,
            "assumedAccepted": [key_to_json(each.zone_class) for each in self.plan.assumed],
            **({"uncheckedZones": sorted(set(map(str, self.unchecked.values())))} if self.unchecked else {}),
            "ignored": [each.document.location for each in self.ignored],
            "summary": {name: self.counts[name] for name in names},
        }

    @property
    def _warnings(self) -> list[str]:
        return [each.text for each in self.concerns if each.severity is not Severity.REJECTION]

    @property
    def _check_rejections(self) -> list[str]:
        return [each.text for each in self.concerns if each.severity is Severity.REJECTION]

    def _other_objects(self) -> list[AdmittedManifest]:
        """Return the valid manifests that the report does not list under a zone, such as ZoneClasses."""
        in_zones = (ZONES, RECORD_SETS, RECORD_WITHDRAWALS)
        return [each for each in self.admitted if each.ref not in in_zones or each.document.location in self.unchecked]


def _effect(admitted: AdmittedManifest) -> PlanAction:
    return PlanAction.CREATE if admitted.created else PlanAction.CHANGE if admitted.changes else PlanAction.NONE


def _state_of(plan: ZoneDiff | RecordSetDiff) -> str:
    if isinstance(plan, ZoneDiff) and plan.move_obstacles:
        return "rejected"
    return _acceptance_label(plan.result)


def _acceptance_label(result: ConditionResult | None) -> str:
    if result is None or result.accepted or result.reason is Reason.FALLBACK:
        return ""
    return "rejected" if result.status is ConditionStatus.FALSE else "pending"


def _zone_lines(zone: ZoneDiff, rejected: Sequence[DocumentError], glue: Mapping[ObjectKey, Record]) -> Iterator[str]:
    yield f"{_symbol(zone)} Zone {zone.key} ({zone.domain_name or 'not found'})"
    yield from _condition_lines(zone.result, "    ")
    yield from (f"    move refused: {each}" for each in zone.move_obstacles)
    if zone.guard_result is not None:
        yield f"    blocked: {zone.guard_result.message}"
    if zone.frozen is not None:
        yield f"    frozen: {zone.frozen.with_instructions()}"
    yield from _change_lines(zone.changes, zone.action, "    ")
    by_result: dict[ConditionResult, list[RecordSetDiff]] = defaultdict(list)
    for each in sorted(zone.record_sets, key=lambda each: (each.owner, each.type, each.key)):
        if each.action is PlanAction.NONE and each.result is not None:
            by_result[each.result].append(each)
        else:
            yield from _record_lines(each)
        if replaced := glue.get(each.key):
            yield from (f"      replaces {line} from ZoneClass {replaced.key}" for line in replaced.format_lines())
    for result, group in by_result.items():
        if len(group) < MIN_GROUP_SIZE:
            for each in group:
                yield from _record_lines(each)
        else:
            yield f"  {_symbol(group[0])} {len(group):,} record sets, {group[0].key} and others"
            yield from _condition_lines(result, "      ")
    for withdrawal in zone.withdrawals:
        yield from withdrawal_lines(withdrawal)
    for error in rejected:
        yield from _error_lines(error, "  ")
    if zone.unchanged:
        yield f"  {zone.unchanged:,} unchanged"


def _record_lines(record_set: RecordSetDiff) -> Iterator[str]:
    origin = f", from {record_set.origin}" if record_set.origin else ""
    yield f"  {_symbol(record_set)} {record_set.owner} {record_set.type}, RecordSet {record_set.key}{origin}"
    yield from _condition_lines(record_set.result, "      ")
    yield from _change_lines(record_set.changes, record_set.action, "      ")


def _symbol(plan: ZoneDiff | RecordSetDiff) -> str:
    state = _state_of(plan)
    return {"": SYMBOLS[plan.action], "rejected": REJECTED_SYMBOL, "pending": PENDING_SYMBOL}[state]


def _condition_lines(result: ConditionResult | None, indent: str) -> Iterator[str]:
    if result is not None and (state := _acceptance_label(result)):
        yield f"{indent}{state}: {result.reason}: {result.message}"


def _error_lines(error: DocumentError, indent: str) -> Iterator[str]:
    suffix = f", {error.display_name}" if error.display_name else ""
    yield f"{indent}{REJECTED_SYMBOL} {error.location}{suffix}"
    yield from (f"{indent}    rejected: {message}" for message in error.messages)


def _change_lines(changes: Sequence[FieldChange], effect: PlanAction, indent: str) -> Iterator[str]:
    """Yield one line per changed field, or nothing for a deletion."""
    if effect is PlanAction.DELETE:
        return
    for change in changes:
        if effect is PlanAction.CREATE:
            yield f"{indent}{change.field}: {_format_value(change.after)}"
        elif isinstance(change.before, list) and isinstance(change.after, list):
            yield f"{indent}{change.field}: {_format_list_change(change.before, change.after)}"
        else:
            yield f"{indent}{change.field}: {_format_value(change.before)} -> {_format_value(change.after)}"


def _format_list_change(before: list[Any], after: list[Any]) -> str:
    removed = [f"-{_format_value(each)}" for each in before if each not in after]
    added = [f"+{_format_value(each)}" for each in after if each not in before]
    return " ".join(removed + added) or f"reordered: {_format_value(after)}"


def _format_value(value: Any) -> str:
    """Format a value on one line, escaping control characters."""
    if value is None:
        return "<none>"
    if isinstance(value, str) and _UNQUOTED.fullmatch(value):
        return value
    if isinstance(value, list) and value:
        return ", ".join(_format_value(each) for each in value)
    return json.dumps(value)


def _format_summary(counts: Counter[str]) -> str:
    parts = [f"{counts[name]:,} to {name}" for name in ("create", "change", "delete")]
    parts += [f"{counts[name]:,} {name}" for name in ("rejected", "pending", "unchanged") if counts[name]]
    return "Plan: " + ", ".join(parts)


def _object_to_json(admitted: AdmittedManifest) -> dict[str, Any]:
    return {
        "kind": admitted.ref.kind,
        **key_to_json(admitted.key),
        "effect": _effect(admitted).value,
        "changes": _changes_to_json(admitted.changes),
    }


def _zone_to_json(zone: ZoneDiff, glue: Mapping[ObjectKey, Record]) -> dict[str, Any]:
    return {
        **key_to_json(zone.key),
        "domainName": zone.domain_name,
        "effect": zone.action.value,
        "accepted": _condition_to_json(zone.result),
        "blocked": _block_to_json(zone),
        **({"frozen": zone.frozen.dump()} if zone.frozen else {}),
        **({"moveRefused": list(zone.move_obstacles)} if zone.move_obstacles else {}),
        "changes": _changes_to_json(zone.changes),
        "recordSets": [_record_to_json(each, glue.get(each.key)) for each in zone.record_sets],
        "withdrawals": [withdrawal_to_json(each) for each in zone.withdrawals],
        "rejected": [],
        "unchanged": zone.unchanged,
    }


def _block_to_json(zone: ZoneDiff) -> dict[str, str | None] | None:
    return (
        {"message": zone.guard_result.message, "confirmation": zone.confirmation}
        if zone.guard_result is not None
        else None
    )


def _record_to_json(record_set: RecordSetDiff, replaced: Record | None) -> dict[str, Any]:
    return {
        **key_to_json(record_set.key),
        "type": record_set.type,
        "recordName": record_set.owner,
        "effect": record_set.action.value,
        "accepted": _condition_to_json(record_set.result),
        "changes": _changes_to_json(record_set.changes),
        "replaces": replaced.format_lines() if replaced else [],
        **({"origin": record_set.origin} if record_set.origin else {}),
    }


def _condition_to_json(result: ConditionResult | WithdrawalAcceptance | None) -> dict[str, str] | None:
    if result is None:
        return None
    return {"status": result.status.value, "reason": result.reason.value, "message": result.message}


def _changes_to_json(changes: Sequence[FieldChange]) -> list[dict[str, Any]]:
    return [{"field": change.field, "before": change.before, "after": change.after} for change in changes]
