"""Turn the results of a RecordSet's health checks into the item to publish and the Healthy condition."""

from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

from controllers.api.condition import ConditionResult, ConditionStatus, Reason, condition_false, condition_unknown
from controllers.api.routing import MAX_ID_CHARS, MAX_WEIGHT, ROUTING, HealthState, Policy, ValueHealth
from controllers.api.switches import HEALTH_CHECK_LIMIT, HEALTH_CHECKS
from controllers.api.zone_unit import UnitRecordSet
from lib.base.text import format_list

LIMIT_REACHED: Final = "the namespace has reached its limit of"
MAX_VALUES_IN_MESSAGE: Final = 3
BACKUP_SUFFIX: Final = "-backup"
ALL_HEALTHY: Final = ConditionResult(ConditionStatus.TRUE, Reason.HEALTHY, "All values are healthy.")
AWAITING_RESULTS: Final = condition_unknown(Reason.HEALTH_CHECK_PENDING, "Waiting for the first results.")


def without_checks(source: UnitRecordSet) -> UnitRecordSet:
    """Return an item without `healthCheck` and `backup` in `options.routing`, so providers need not handle them."""
    options = dict(source.options or {})
    routing = options.pop(ROUTING, None)
    if not isinstance(routing, Mapping):
        return source
    if rest := {name: each for name, each in routing.items() if name not in ("healthCheck", "backup")}:
        options[ROUTING] = rest
    return source.model_copy(update={"options": options or None})


def apply_selection(source: UnitRecordSet, policy: Policy, selected: Sequence[str]) -> UnitRecordSet:
    """Return a copy of an item that has only the `selected` values, and no health check or backup.

    A provider can publish the copy like any other item, without knowing that a failover has happened.
    """
    options = dict(source.options or {})
    members = options.pop(ROUTING).get("weighted")
    if members:
        options[ROUTING] = {"weighted": _select_members(members, policy, selected)}
    values = list(selected)
    # The record's addresses must list the addresses of all remaining weighted members. That includes members with a
    # weight of 0, which stay although their addresses are not in `selected`.
    if members and source.cname is None:
        values = list(dict.fromkeys(value for member in options[ROUTING]["weighted"] for value in member["values"]))
    body = {source.type.field: source.type.model.build_body(values)}
    return source.model_copy(update={**body, "options": options or None})


def _select_members(
    members: Sequence[Mapping[str, Any]], policy: Policy, selected: Collection[str]
) -> list[dict[str, Any]]:
    if not set(selected) <= set(policy.primaries):
        # The backup is served, as a single member. It gets the total weight of this RecordSet's members, because on
        # Route 53 other writers may have members at the same name, whose share must not change.
        weight = min(sum(variant.weight for variant in policy.variants), MAX_WEIGHT)
        backup_id = policy.variants[0].id[: MAX_ID_CHARS - len(BACKUP_SUFFIX)] + BACKUP_SUFFIX
        return [{"id": backup_id, "weight": weight, "values": list(selected)}]
    left_out = set(policy.primaries).difference(selected)
    kept = []
    for member, variant in zip(members, policy.variants, strict=True):
        values = [value for value in variant.values if value not in left_out]
        if values:
            kept.append({name: field for name, field in member.items() if name != "value"} | {"values": values})
    return kept


def summarize_health(values: Sequence[ValueHealth], config_file: str | None) -> ConditionResult:
    """Return the Healthy condition of a RecordSet, given the health of each of its values.

    The worst state decides, and a problem with a served value takes precedence over a problem with a value that is not
    served. `config_file` is the settings file of `dns-api up` to name in advice, or None in a cluster.
    """
    by_state: dict[HealthState, list[ValueHealth]] = {state: [] for state in HealthState}
    for each in values:
        by_state[each.state].append(each)
    served_states = {each.state for each in values if each.served}
    problem = f"Unhealthy: {_describe(by_state[HealthState.UNHEALTHY])}."

    if HealthState.UNHEALTHY in served_states:
        return condition_false(Reason.ALL_UNHEALTHY, f"{problem} Nothing is healthy, so the answer stays as it was.")
    if HealthState.UNKNOWN in served_states:
        return _report_unknown(by_state[HealthState.UNKNOWN])
    if by_state[HealthState.UNHEALTHY]:
        if not served_states:
            return condition_false(Reason.FAILED_OVER, f"{problem} Only the other address family is served.")
        if any(each.served and each.backup for each in values):
            return condition_false(Reason.FAILED_OVER, f"{problem} The backup is served.")
        return condition_false(Reason.DEGRADED, f"{problem} The healthy primaries are served.")
    if by_state[HealthState.UNKNOWN]:
        return _report_unknown(by_state[HealthState.UNKNOWN])
    if by_state[HealthState.NOT_CHECKED]:
        return _report_not_checked(by_state[HealthState.NOT_CHECKED], config_file)
    if by_state[HealthState.PENDING]:
        return AWAITING_RESULTS
    return ALL_HEALTHY


def _report_unknown(values: Sequence[ValueHealth]) -> ConditionResult:
    advice = "These values neither enter nor leave the answer. Check the servers and the manager's network."
    return condition_unknown(Reason.HEALTH_UNKNOWN, f"Unknown: {_describe(values)}. {advice}")


def _report_not_checked(values: Sequence[ValueHealth], config_file: str | None) -> ConditionResult:
    is_over_limit = all((each.message or "").startswith(LIMIT_REACHED) for each in values)
    switch = HEALTH_CHECK_LIMIT if is_over_limit else HEALTH_CHECKS
    advice = f"These values count as healthy. To check them, {switch.advice(config_file)}."
    return condition_unknown(Reason.HEALTH_CHECK_DENIED, f"Not checked: {_describe(values)}. {advice}")


def _describe(values: Sequence[ValueHealth]) -> str:
    return format_list([f"{each.value} ({each.message})" for each in values], MAX_VALUES_IN_MESSAGE)
