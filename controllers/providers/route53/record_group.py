"""The record sets that a RecordSet with a routing policy stands for, and the rules for sharing their name with others.

A *group* is all record sets with one name and type. A RecordSet owns only the set identifiers of its own members.
"""

from collections.abc import Mapping, Sequence
from functools import cache
from typing import Any, Final

from controllers.api.routing import MAX_MEMBERS, body_values, check_members, member_values
from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.route53.codec import (
    CODECS,
    RecordKey,
    RecordValues,
    Route53Record,
    build_alias_record,
    build_record,
    check_value_count,
    parse_record,
)
from controllers.providers.route53.routing import (
    AliasTarget,
    FailoverMember,
    LatencyMember,
    MemberWithTtl,
    MultivalueMember,
    PolicyKind,
    Route53Routing,
    SetMember,
)
from controllers.providers.shared.lifecycle.model import Item
from lib.zonemodel.records import RecordType

HAS_ROUTING_POLICY: Final = (
    "The existing record sets with this name and type have a routing policy. Declare the same policy in "
    "spec.options.routing, or remove them."
)


def desired_sets(item: Item) -> tuple[Route53Record, ...]:
    """Return the record sets that an item stands for. An invalid item has none."""
    return (item.desired,) if isinstance(item.desired, Route53Record) else item.desired or ()


def build_group(
    source: UnitRecordSet, key: RecordKey, routing: Route53Routing, alias: AliasTarget | None
) -> tuple[Route53Record, ...]:
    """Return a record set for each member. `alias` is `options.alias`. Raises ValueError with a path relative to spec."""
    body = body_values(source.type, source)
    records, values_by_id = [], []
    for index, member in enumerate(routing.members):
        path = f"{routing.path}[{index}]"
        values = member_values(source.type, member, () if member.alias else body, path)
        target = member.alias or (None if values else alias)
        _check_member(source.type, member, values, target, path)
        plain = build_alias(key, target, path) if target else _build_values(source, key, member, values, path)
        records.append(parse_record({**plain.raw, **_routing_fields(member)}))
        values_by_id.append((member.id, values))
    check_members(source.type, body, values_by_id, routing.path)
    if slot := _repeated_slot(records):
        raise ValueError(f"{routing.path}: only one member can have {slot}")
    return tuple(records)


def _check_member(
    record_type: RecordType, member: SetMember, values: Sequence[str], alias: AliasTarget | None, path: str
) -> None:
    if bool(values) == (alias is not None):
        raise ValueError(f"{path}: must have either values or an alias")
    if alias is not None:
        _check_alias_member(record_type, member, path)
    elif isinstance(member, FailoverMember) and member.role == "Primary" and member.health_check_id is None:
        raise ValueError(f"{path}.healthCheckID: is required for a Primary that is not an alias")
    if isinstance(member, MultivalueMember) and (len(values) != 1 or record_type is RecordType.CNAME):
        raise ValueError(f"{path}: a multivalue member must have exactly one address")
    if isinstance(member, LatencyMember) and member.region not in _latency_regions():
        raise ValueError(f'{path}.region: "{member.region}" is not a Route 53 latency region that the AWS SDK knows')


def _check_alias_member(record_type: RecordType, member: SetMember, path: str) -> None:
    if record_type is RecordType.CNAME:
        raise ValueError(f"{path}.alias: requires type A or AAAA")
    if isinstance(member, MemberWithTtl) and member.ttl is not None:
        raise ValueError(f"{path}.ttl: must not be set with an alias, which uses its target's TTL")


@cache
def _latency_regions() -> frozenset[str]:
    from botocore.loaders import Loader  # the AWS SDK is an optional dependency

    model = Loader().load_service_model("route53", "service-2")
    return frozenset(model["shapes"]["ResourceRecordSetRegion"]["enum"])


def build_alias(key: RecordKey, alias: AliasTarget, path: str) -> Route53Record:
    """Build an alias record. Raises ValueError for an invalid target, with a field path that starts with `path`."""
    try:
        return build_alias_record(
            key, alias.dns_name, alias.hosted_zone_id, evaluate_target_health=alias.evaluate_target_health
        )
    except ValueError as error:
        raise ValueError(f"{path}.alias.dnsName: {error}") from error


def _build_values(
    source: UnitRecordSet, key: RecordKey, member: SetMember, values: Sequence[str], path: str
) -> Route53Record:
    ttl_s = (member.ttl if isinstance(member, MemberWithTtl) else None) or source.ttl
    if ttl_s is None:
        raise ValueError("ttl: is required unless every member is an alias")
    check_value_count(len(values), path)
    return build_record(key, ttl_s, [CODECS[source.type].format(0, value) for value in values])


def _routing_fields(member: SetMember) -> Mapping[str, Any]:
    check = {"HealthCheckId": member.health_check_id} if member.health_check_id is not None else {}
    return {"SetIdentifier": member.id, **member.policy_fields(), **check}


def _repeated_slot(records: Sequence[Route53Record]) -> str | None:
    slots = [record.policy.slot for record in records if record.policy is not None and record.policy.slot]
    return next((slot for slot in slots if slots.count(slot) > 1), None)


def find_group_conflict(desired: Sequence[Route53Record], others: Sequence[Route53Record]) -> str | None:
    """Return why Route 53 would not accept `desired` beside other writers' record sets, or None if it would."""
    if not desired:
        return None
    own = desired[0].policy
    if own is None:
        return HAS_ROUTING_POLICY
    if any(each.policy is None or each.policy.kind is not own.kind for each in others):
        return f"Other record sets with this name and type do not have a {own.kind} policy. Route 53 allows only one policy."
    if slot := _repeated_slot([*desired, *others]):
        return f"Another writer's record set with this name and type already has {slot}."
    if own.slot is not None:
        return None
    if len(desired) + len(others) > MAX_MEMBERS:
        return (
            f"Route 53 allows {MAX_MEMBERS} {own.kind} record sets per name and type, and {len(others)} others exist."
        )
    return None


def find_required_ttl_s(desired: Sequence[Route53Record], others: Sequence[Route53Record]) -> int | None:
    """Return the TTL that `desired` must have beside other writers' record sets, or None if it can keep its own.

    The weighted record sets of a group must have one TTL, and so must the multivalue ones. Aliases have no TTL.
    """
    own = desired[0].policy if desired else None
    if own is None or own.kind not in (PolicyKind.WEIGHTED, PolicyKind.MULTIVALUE):
        return None
    other_ttls_s = _ttls_s([each for each in others if each.policy is not None and each.policy.kind is own.kind])
    if not other_ttls_s or _ttls_s(desired) <= other_ttls_s:
        return None
    return min(other_ttls_s)


def _ttls_s(records: Sequence[Route53Record]) -> set[int]:
    return {each.answer.ttl_s for each in records if isinstance(each.answer, RecordValues)}
