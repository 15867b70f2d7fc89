"""Convert a hostname's routing sets and health check into the `options.routing` of RecordSets.

A routing set is a group of targets with a set identifier and a policy, such as a weight. Suppose that two Services
request `www`: the set `blue` with weight 80, and the set `green` with weight 20. The provider's conversion is called
once for each set, as if the set were a plain endpoint, and returns an A record each time. This module joins the results
of each type, which here gives one A RecordSet with two weighted members.
"""

from collections.abc import Sequence
from typing import Any

from controllers.api.endpoint import (
    NO_OPTIONS,
    ConversionInput,
    EndpointConversion,
    EndpointOptions,
    EndpointRouting,
    Fragment,
    RoutingSet,
    TargetType,
    Unconvertible,
)
from controllers.api.routing import MAX_MEMBERS, ROUTING, dump_compact, parse_health_check
from lib.zonemodel.records import RecordType

type _Converted = tuple[RoutingSet, Fragment]


class _RoutingError(ValueError):
    pass


def convert_endpoint(conversion: EndpointConversion, request: ConversionInput) -> tuple[Fragment, ...] | Unconvertible:
    """Convert a hostname's targets into a provider's records, and add the routing policy and health check."""
    routing = (request.options or NO_OPTIONS).routing
    if routing is None:
        return conversion.convert(request)
    try:
        if conversion.routing_policies is None:
            raise _RoutingError("It supports neither health checks nor routing policies.")
        fragments = _convert_sets(conversion, request, routing.sets) if routing.sets else _convert(conversion, request)
        return _with_health_check(fragments, routing, request.hostname)
    except _RoutingError as error:
        return Unconvertible(
            "UnsupportedRouting", f"Provider {conversion.provider.name} cannot route the hostname. {error}"
        )


def _convert(conversion: EndpointConversion, request: ConversionInput) -> tuple[Fragment, ...]:
    fragments = conversion.convert(request)
    if isinstance(fragments, Unconvertible):
        raise _RoutingError(fragments.message)
    return fragments


def _convert_sets(
    conversion: EndpointConversion, request: ConversionInput, sets: Sequence[RoutingSet]
) -> tuple[Fragment, ...]:
    policy = _common_policy(sets)
    if policy not in (conversion.routing_policies or ()):
        raise _RoutingError(f"It has no {policy} routing.")
    if not conversion.has_native_routing and any(each.health_check_id for each in sets):
        raise _RoutingError("It has no Route 53 health checks.")

    by_type: dict[RecordType, list[_Converted]] = {}
    # `request.options` is merged from all sources of the hostname. If the sets have their own options, use only those,
    # so that one source's TTL or alias setting does not apply to the set of another source.
    uses_own_options = has_own_options(sets)
    for each in _merge_equal_sets(sets, request):
        options = _options_of(each) if uses_own_options else request.options
        for fragment in _convert(conversion, request.model_copy(update={"targets": each.targets, "options": options})):
            if fragment.options and not conversion.has_native_routing:
                raise _RoutingError("Its aliases cannot have weights.")
            by_type.setdefault(fragment.type, []).append((each, fragment))
    if RecordType.CNAME in by_type and len(by_type) > 1:
        raise _RoutingError("Some sets need a CNAME and others addresses, which cannot share a name.")
    return tuple(_join(policy, converted) for converted in by_type.values())


def has_own_options(sets: Sequence[RoutingSet]) -> bool:
    return any(_options_of(each) != NO_OPTIONS for each in sets)


def _options_of(each: RoutingSet) -> EndpointOptions:
    return EndpointOptions(
        ttl=each.ttl, alias=each.alias, alias_type=each.alias_type, evaluate_target_health=each.evaluate_target_health
    )


def _common_policy(sets: Sequence[RoutingSet]) -> str:
    if len(sets) > MAX_MEMBERS:
        raise _RoutingError(f"It has more than {MAX_MEMBERS} sets.")
    for each in sets:
        if each.id is None:
            raise _RoutingError("Only some of its sources have a set-identifier. Add one to the others.")
        if len(each.policies) != 1:
            raise _RoutingError(f"Set {each.id} must have exactly one routing policy, such as aws-weight.")
    policies = sorted({policy for each in sets for policy in each.policies})
    if len(policies) > 1:
        raise _RoutingError(f"Its sets must have the same routing policy, got {' and '.join(policies)}.")
    return policies[0]


def _merge_equal_sets(sets: Sequence[RoutingSet], request: ConversionInput) -> list[RoutingSet]:
    """Merge the routing sets that have the same identifier, and give each resulting set its list of targets.

    An address that is missing from `request.targets` was excluded by the Zone, and is dropped from the sets too. A set
    with no remaining target is left out.
    """
    merged: dict[str | None, RoutingSet] = {}
    for each in sets:
        targets = [
            target
            for target in each.targets or request.targets
            if target.type is TargetType.HOSTNAME or target in request.targets
        ]
        first = merged.setdefault(each.id, each.model_copy(update={"targets": ()}))
        if first.member_fields() != each.member_fields():
            raise _RoutingError(f"Several sources give set {each.id} different routing settings.")
        merged[each.id] = first.model_copy(update={"targets": tuple(dict.fromkeys((*(first.targets or ()), *targets)))})
    return [each for each in merged.values() if each.targets]


def _join(policy: str, converted: Sequence[_Converted]) -> Fragment:
    """Join the routing sets' converted records of one type into one RecordSet, with a member for each set."""
    kind, name = converted[0][1].type, converted[0][1].name
    ttl_s = min((fragment.ttl for _, fragment in converted if fragment.ttl is not None), default=None)
    members, all_values = [], []
    for routing_set, fragment in converted:
        member = routing_set.member_fields() | (fragment.options or {})
        if (body := getattr(fragment, kind.field)) is not None:
            member["values"] = list(kind.model.values(body))
            all_values += member["values"]
        # Only these three policies allow a TTL for each member. With any other policy, all members get the lowest TTL.
        if fragment.ttl not in (None, ttl_s) and policy in ("failover", "latency", "geolocation"):
            member["ttl"] = fragment.ttl
        members.append(member)
    bodies = {kind.field: kind.model.build_body(list(dict.fromkeys(all_values)))} if all_values else {}
    return Fragment(type=kind, name=name, ttl=ttl_s, options={ROUTING: {policy: members}}, **bodies)


def _with_health_check(fragments: Sequence[Fragment], routing: EndpointRouting, hostname: str) -> tuple[Fragment, ...]:
    if not routing.health_checks:
        if routing.backup:
            raise _RoutingError("A backup requires a health check.")
        return tuple(fragments)
    if len(routing.health_checks) > 1:
        raise _RoutingError("Its sources have different health checks. Give them the same one.")
    try:
        check = dump_compact(parse_health_check(routing.health_checks[0]))
    except ValueError as error:
        raise _RoutingError(f"The health check is invalid: {error}.") from error
    if check["protocol"] != "TCP" and not hostname.startswith("*"):
        # Send the hostname as the Host header, because a source's load balancer usually serves many virtual hosts.
        check.setdefault("host", hostname)

    backups: dict[RecordType, list[str]] = {}
    for target in routing.backup or ():
        family = RecordType.AAAA if ":" in target.value else RecordType.A
        backups.setdefault(RecordType.CNAME if target.type is TargetType.HOSTNAME else family, []).append(target.value)
    if unusable := sorted(backups.keys() - {each.type for each in fragments}):
        raise _RoutingError(
            f"The backup {backups[unusable[0]][0]} needs {unusable[0]} records, but the targets have none."
        )
    return tuple(_checked(each, check, backups.get(each.type)) for each in fragments)


def _checked(fragment: Fragment, check: dict[str, Any], backup: list[str] | None) -> Fragment:
    if getattr(fragment, fragment.type.field) is None:
        raise _RoutingError("The targets become an alias, which the manager cannot check.")
    options = fragment.options or {}
    routing = {**options.get(ROUTING, {}), "healthCheck": check, **({"backup": backup} if backup else {})}
    return fragment.model_copy(update={"options": options | {ROUTING: routing}})
