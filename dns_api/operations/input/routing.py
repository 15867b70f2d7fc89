"""Editing and display of a RecordSet's `options.routing`."""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from typing import Any, Final

from controllers.api.routing import (
    ROUTING,
    HealthCheck,
    HealthState,
    UnmatchedValueError,
    WeightedRouting,
    body_values,
    build_policy,
    canonical_value,
    dump_compact,
    format_health_check,
    parse_health_check,
    parse_routing,
    read_health,
)
from dns_api.operations.input.values import InputError
from dns_api.operations.output.escaping import escape_line
from lib.zonemodel.records import RecordBodies, RecordType

type Spec = Mapping[str, Any]
type Member = dict[str, Any]

OFF: Final = "off"
POLICIES: Final = ("weighted", "failover", "latency", "geolocation", "multivalue")
WEIGHT_SYNTAX: Final = "VALUE=WEIGHT, ID=WEIGHT or ID=VALUE[,VALUE]=WEIGHT"
_SUBJECTS: Final = {
    "": ("routing", "routing"),
    "backup": ("backup", "the backup"),
    "healthCheck": ("health_check", "the health check"),
    "weighted": ("weights", "the list of weights"),
    "weighted.weight": ("weights", "a weight"),
    "weighted.id": ("weights", "the name before a weight"),
    "weighted.value": ("weights", "a weighted value"),
    "weighted.values": ("weights", "the list of a weight's values"),
}
"""For each field of `options.routing`: the input field to show an error at, and the term to use in the message."""
_ROUTING_ERROR: Final = re.compile(r"(?:spec\.)?options\.routing\.?([\w.\[\]]*):? (.*)", re.DOTALL)
_NOTABLE_STATES: Final = {
    HealthState.UNHEALTHY: "unhealthy",
    HealthState.UNKNOWN: "of unknown health",
    HealthState.NOT_CHECKED: "not checked",
}


@dataclass(frozen=True, slots=True)
class RoutingEdit:
    """Changes to a RecordSet's routing, as people type them. None keeps a setting, and `off` removes it.

    Attributes:
        weights: Each adds or updates a member, in WEIGHT_SYNTAX.
        replacement: YAML that replaces all of `options.routing` before the other changes apply.
    """

    health_check: str | None = None
    backup: Sequence[str] | None = None
    weights: Sequence[str] | None = None
    replacement: str | None = None

    def __bool__(self) -> bool:
        return any(each is not None for each in (self.health_check, self.backup, self.weights, self.replacement))


NO_EDIT: Final = RoutingEdit()


def routing_of(spec: Spec) -> Mapping[str, Any]:
    routing = (spec.get("options") or {}).get(ROUTING)
    return routing if isinstance(routing, Mapping) else {}


def members_of(routing: Mapping[str, Any]) -> list[tuple[str, Member]]:
    """Return each member with the name of its policy."""
    return [(policy, member) for policy in POLICIES for member in routing.get(policy) or ()]


def listed_values(member: Member) -> list[str]:
    return list(member.get("values") or ([member["value"]] if "value" in member else ()))


def edit_routing(kind: RecordType, old: Spec | None, body: Spec, edit: RoutingEdit) -> dict[str, Any]:
    """Return `options.routing` for a record that gets the values in `body`. Raises InputError.

    Values that the record loses also leave their members.
    """
    routing = dict(routing_of(old or {}))
    if not routing and replace(edit, replacement=edit.replacement or None) == NO_EDIT:
        return {}
    try:
        bodies = RecordBodies.model_validate(body)
        values = body_values(kind, bodies)
        if edit.replacement is not None:
            routing = _parse_replacement(edit.replacement)
        elif old is not None:
            routing = _without_values(
                kind, routing, set(body_values(kind, RecordBodies.model_validate(old))) - set(values)
            )
        routing = {name: each for name, each in (routing | _edited_fields(kind, routing, edit)).items() if each}
        if "backup" in routing and "healthCheck" not in routing:
            raise InputError("backup", "a backup needs a health check", "add one, or remove the backup")
        if _is_portable(routing):  # The provider checks the rest.
            build_policy(kind, bodies, parse_routing(WeightedRouting, routing))
    except UnmatchedValueError as error:
        if error.value in values:
            raise InputError("weights", f"{error.value} has no weight", "give each value a weight") from error
        problem = f"{error.value} has a weight but is not one of the values"
        raise InputError("weights", problem, "remove its weight, or add the value") from error
    except ValueError as error:
        raise InputError(*explain_routing_error(str(error).partition("; ")[0]) or ("routing", str(error))) from error
    return routing


def explain_routing_error(message: str) -> tuple[str, str] | None:
    """Return the input field and the words for a message that starts with a path in `options.routing`, or else None."""
    found = _ROUTING_ERROR.fullmatch(message)
    if found is None:
        return None
    path, problem = found.groups()
    # The other policies are typed as YAML, so the user knows their paths.
    field, subject = _SUBJECTS.get(re.sub(r"\[\d+\]", "", path), ("routing", f"the routing policy's {path}"))
    is_predicate = problem.startswith(("must ", "is ", "has ", "can ", "requires "))
    return field, f"{subject} {problem}" if is_predicate else problem


def _parse_replacement(text: str) -> dict[str, Any]:
    from lib.base.untrusted.yaml import decode_yaml  # It is slow to import, and few commands need it.

    try:
        parsed = {} if text.strip() in ("", OFF) else decode_yaml(text.encode())
    except ValueError:
        parsed = None
    if not isinstance(parsed, dict) or not all(_is_member_list(parsed.get(policy, [])) for policy in POLICIES):
        raise ValueError("the routing policy must be a YAML mapping, such as {latency: [{id: eu, region: eu-west-1}]}")
    return parsed


def _is_member_list(value: object) -> bool:
    return isinstance(value, list) and all(isinstance(each, dict) and "id" in each for each in value)


def _is_portable(routing: Mapping[str, Any]) -> bool:
    """Return whether the routing has none of the policies and member fields that only Route 53 has."""
    portable = {"id", "weight", "value", "values"}
    return all(policy == "weighted" and member.keys() <= portable for policy, member in members_of(routing))


@contextmanager
def _blaming(field: str, prefix: str = "") -> Iterator[None]:
    """Turn a ValueError into an error about one input field, so that a form can show it there."""
    try:
        yield
    except ValueError as error:
        raise InputError(field, f"{prefix}{error}") from error


def _edited_fields(kind: RecordType, routing: Mapping[str, Any], edit: RoutingEdit) -> dict[str, Any]:
    fields: dict[str, Any] = {}
    if edit.health_check == OFF:
        fields |= {"healthCheck": None, "backup": None}
    elif edit.health_check is not None:
        with _blaming("health_check", "invalid health check: "):
            fields["healthCheck"] = dump_compact(parse_health_check(edit.health_check))
    if edit.backup is not None:
        with _blaming("backup"):
            fields["backup"] = [_parse_value(kind, each, "a backup") for each in edit.backup if each != OFF]
    if edit.weights is not None:
        members = [] if OFF in edit.weights else list(routing.get("weighted") or ())
        for text in edit.weights:
            with _blaming("weights"):
                members = members if text == OFF else _with_weight(kind, members, text)
        fields["weighted"] = members
    return fields


def _parse_value(kind: RecordType, text: str, subject: str) -> str:
    try:
        return canonical_value(kind, text.strip().lower().removesuffix("."), subject)
    except ValueError as error:
        raise ValueError(str(error).replace(": ", " ", 1)) from error


def _with_weight(kind: RecordType, members: Sequence[Member], text: str) -> list[Member]:
    """Apply ID=WEIGHT, VALUES=WEIGHT or ID=VALUES=WEIGHT, changing the member with that ID or those values, if any."""
    subject, _, weight = text.rpartition("=")
    if not subject or not weight.isdecimal():
        raise ValueError(f"a weight must be {WEIGHT_SYNTAX}, got {text!r}")
    name, has_values, listed = subject.rpartition("=")
    existing = next((each for each in members if each["id"] == (name or subject)), None)
    if existing is not None and not has_values:
        return _put_member(members, existing, existing | {"weight": int(weight)})
    values = [_parse_value(kind, each, "a weighted value") for each in listed.split(",")]
    if not has_values:
        existing = next((each for each in members if listed_values(each) == values), None)
    member = existing or {"id": name or ",".join(values)}
    return _put_member(members, existing, _with_values(member | {"weight": int(weight)}, values))


def _put_member(members: Sequence[Member], old: Member | None, new: Member) -> list[Member]:
    """Replace a member in its place, so that the diff stays small, or append a new one."""
    if old is None:
        return [*members, new]
    return [new if each is old else each for each in members]


def _with_values(member: Member, values: Sequence[str]) -> Member:
    rest = {name: each for name, each in member.items() if name not in ("value", "values")}
    return rest | ({"value": values[0]} if len(values) == 1 else {"values": list(values)})


def _without_values(kind: RecordType, routing: Mapping[str, Any], removed: set[str]) -> dict[str, Any]:
    kept = {name: each for name, each in routing.items() if name not in POLICIES}
    for policy, member in members_of(routing):
        before = listed_values(member)
        after = [each for each in before if canonical_value(kind, each, policy) not in removed]
        if after or not before:
            kept.setdefault(policy, []).append(member if after == before else _with_values(member, after))
    return kept


def format_routing(spec: Spec) -> Iterator[str]:
    """Yield one line for each member, the health check and each backup."""
    routing = routing_of(spec)
    for policy, member in members_of(routing):
        yield escape_line(_format_member(policy, member, routing[policy]))
    with suppress(KeyError, ValueError):
        yield f"health-check {format_health_check(HealthCheck.model_validate(routing['healthCheck']))}"
    for value in routing.get("backup") or ():
        yield escape_line(f"backup {value}")


def _format_member(policy: str, member: Member, members: Sequence[Member]) -> str:
    """Format a member like `blue: 192.0.2.1 (weight 80, 80%)` or `eu: 192.0.2.1 (latency, region eu-west-1)`."""
    answer = ",".join(listed_values(member)) or (member.get("alias") or {}).get("dnsName")
    subject = ": ".join(dict.fromkeys(filter(None, (str(member.get("id", "")), answer))))
    settings = {name: each for name, each in member.items() if name not in ("id", "value", "values", "alias")}
    details = [] if policy == "weighted" else [policy]
    details += (f"{name} {value}" for name, value in flatten_options(settings))
    # A single member shares its name with those of other writers, whose weights are unknown.
    if policy == "weighted" and len(members) > 1:
        with suppress(KeyError, TypeError):
            total = sum(each["weight"] for each in members)
            details.append(f"{member['weight'] / total if total else 1 / len(members):.0%}")
    return f"{subject} ({', '.join(details)})"


def flatten_options(options: Mapping[str, Any], prefix: str = "") -> Iterator[tuple[str, str]]:
    """Yield the path and text of each value in nested options, such as `alias.dnsName` and `example.com`."""
    for name, value in sorted(options.items()):
        if isinstance(value, Mapping) and value:
            yield from flatten_options(value, f"{prefix}{name}.")
        elif isinstance(value, list):
            yield prefix + name, ",".join(map(str, value))
        else:
            yield prefix + name, str(value).lower() if isinstance(value, bool) else str(value)


def weighted_values(spec: Spec) -> set[str]:
    """Return the values that a weighted member lists, without trailing dots."""
    members = routing_of(spec).get("weighted") or ()
    return {value.removesuffix(".") for member in members for value in listed_values(member)}


def format_health(manifest: Mapping[str, Any]) -> Iterator[str]:
    """Yield one line for each value that is unhealthy or cannot be checked."""
    for each in read_health(((manifest.get("status") or {}).get("provider") or {}).get("data")):
        if state := _NOTABLE_STATES.get(each.state):
            yield escape_line(f"{each.value} is {state} ({each.message}){'' if each.served else ' and not served'}")


def possible_answers(spec: Spec, status_data: Mapping[str, Any] | None) -> list[frozenset[str]]:
    """Return the sets of values with which a name server may answer now. The first is what a zone transfer has.

    Raises ValueError if the routing is invalid.
    """
    kind, routing = RecordType(spec["type"]), routing_of(spec)
    body = body_values(kind, RecordBodies.model_validate(spec))
    groups = _values_of_active_members(kind, routing, body)
    health = read_health(status_data) if "healthCheck" in routing else ()
    served = [each.value for each in health if each.served]
    if health and not served:
        return [frozenset()]  # Only the hostname's other address family is served.
    if not served:
        # Without health results, every value is served. Those of the body come first, because a CNAME has only one.
        values = {value for group in groups or [body] for value in group}
        served = sorted(values, key=lambda each: each not in body)
    transferred = served[:1] if kind is RecordType.CNAME else served
    answers = [frozenset(transferred), *(frozenset(group).intersection(served) for group in groups)]
    return [each for each in answers if each]


def _values_of_active_members(kind: RecordType, routing: Mapping[str, Any], body: Sequence[str]) -> list[Sequence[str]]:
    """Return the values of each member that gets traffic. A member that lists none answers with the body."""
    members = [member for _, member in members_of(routing)]
    # A weight of 0 drains a member, unless all have it.
    active = [each for each in members if each.get("weight") != 0] or members
    return [[canonical_value(kind, value, ROUTING) for value in listed_values(each)] or body for each in active]
