"""The lifecycle's `Codec` for Route 53, where the unit of change and ownership is a whole record set."""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from typing import Final, override

from controllers.api.routing import ROUTING, parse_routing
from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.route53.alias import AliasTargets
from controllers.providers.route53.codec import (
    MAX_BATCH,
    Alias,
    ApiChange,
    ChangeAction,
    RecordKey,
    RecordValues,
    Route53Record,
    build_record,
    fingerprint,
    format_values,
    parse_record,
    parse_value,
    raw_values,
    txt_strings,
    txt_values,
    value_to_member,
    with_ttl,
)
from controllers.providers.route53.contract import parse_alias_target
from controllers.providers.route53.record_group import (
    build_alias,
    build_group,
    desired_sets,
    find_group_conflict,
    find_required_ttl_s,
)
from controllers.providers.route53.routing import Route53Routing
from controllers.providers.shared.api import parse_adoption
from controllers.providers.shared.lifecycle.abilities import CodecAbilities, RoutingPeers
from controllers.providers.shared.lifecycle.model import Adoption, BatchSize, Change, Item, Listing
from controllers.providers.shared.lifecycle.protocol import Codec
from lib.zonemodel.name import Fqdn, OwnerName, owner_fqdn, validate_name_length
from lib.zonemodel.records import RecordType, body_field, present_body_fields
from ownership.member import Member, MemberType
from ownership.policy import Members

UNSUPPORTED_POLICY: Final = (
    "The existing record sets have a routing policy or traffic policy that dns-api does not manage."
)


class _Route53Peers(RoutingPeers):
    @override
    def desired_records(self, item: Item) -> Sequence[Route53Record]:
        return desired_sets(item)

    @override
    def set_identifier(self, record: Route53Record) -> str:
        return record.routing_id or ""

    @override
    def find_conflict(self, item: Item, peers: Sequence[Route53Record]) -> str | None:
        return find_group_conflict(desired_sets(item), peers)

    @override
    def with_shared_ttl(self, item: Item, peers: Sequence[Route53Record]) -> Item:
        desired = desired_sets(item)
        ttl_s = find_required_ttl_s(desired, peers)
        if ttl_s is None:
            return item
        adjusted = tuple(with_ttl(record, ttl_s) for record in desired)
        return replace(item, desired=adjusted, adjusted_ttl_s=ttl_s, is_ttl_shared=True)


def _resolve_targets(items: Sequence[Item], zone_id: str, listing: Listing) -> Sequence[Item]:
    targets = AliasTargets(items, zone_id, listing)
    return [targets.resolve(item) for item in items]


def _target_names(item: Item, zone_id: str) -> Collection[str]:
    names = set[str]()
    for record in desired_sets(item):
        if isinstance(record.answer, Alias) and record.answer.hosted_zone_id == zone_id:
            target = record.answer.dns_name
            names.add(target)
            names.add(f"*.{target.partition('.')[2]}")  # A wildcard may match the target.
    return names


def _unmanageable(record: Route53Record) -> str | None:
    return UNSUPPORTED_POLICY if record.routing_id is not None and record.policy is None else None


def _remove_values(item: Item, removals: Sequence[tuple[Route53Record, Collection[Member]]]) -> Change:
    # Unlike an UPSERT, a DELETE fails if another owner has changed the record set since the listing.
    request = []
    for record, removed in removals:
        members = {text: value_to_member(record.type, parse_value(record.type, text)) for text in raw_values(record)}
        values = [{"Value": text} for text, member in members.items() if member not in removed]
        remaining = parse_record({**record.raw, "ResourceRecords": values})
        request += [ApiChange(ChangeAction.DELETE, record), ApiChange(ChangeAction.CREATE, remaining)]
    return Change(item, tuple(request), sum((each.size for each in request), BatchSize()))


class Route53Records(Codec):
    """`Item.desired` is a Route53Record, or a tuple of them for a routing policy. `Change.request` has ApiChanges."""

    abilities = CodecAbilities(
        peers=_Route53Peers(),
        resolve_targets=_resolve_targets,
        target_names=_target_names,
        unmanageable=_unmanageable,
        remove_values=_remove_values,
    )

    @override
    def convert(self, source: UnitRecordSet, domain: Fqdn) -> Item:
        name = owner_fqdn(OwnerName(source.name), domain)
        try:
            record = _to_record(source, RecordKey(name, source.type.value), domain)
        except ValueError as error:
            return Item(source, name, None, error=str(error))
        match = parse_adoption(source.adoption)
        adoption = Adoption.from_match(match)
        return Item(source, name, record, adoption)

    @override
    def diff(self, item: Item, records: Sequence[Route53Record]) -> Change | None:
        desired = desired_sets(item)
        kept = _find_updatable(records, desired)
        deleted = [record for record in records if record.id not in kept]
        created = [each for each in desired if each.id not in kept]

        request = [ApiChange(ChangeAction.DELETE, record) for record in deleted]
        for each in desired:
            if each.id in kept and not _is_equal(item, each, kept[each.id]):
                request += _update(kept[each.id], each)
        request += [ApiChange(ChangeAction.CREATE, each) for each in created]
        if not request:
            return None
        size = sum((each.size for each in request), BatchSize())
        return Change(item, tuple(request), size, tuple(map(fingerprint, created)), tuple(each.id for each in deleted))

    @override
    def delete(self, item: Item, records: Sequence[Route53Record]) -> Change:
        # A DELETE must match the existing record set exactly, even if it has drifted.
        deletes = tuple(ApiChange(ChangeAction.DELETE, record) for record in records)
        size = sum((each.size for each in deletes), BatchSize())
        return Change(item, deletes, size, deleted_ids=tuple(record.id for record in records))

    @override
    def fingerprints(self, record: Route53Record) -> Sequence[str]:
        return (fingerprint(record),)

    @override
    def cname_target(self, record: Route53Record) -> str | None:
        if record.type != RecordType.CNAME or not isinstance(record.content, RecordValues):
            return None
        return next((value for value in record.content.values if isinstance(value, str)), None)

    @override
    def txt_values(self, record: Route53Record) -> Iterable[bytes]:
        return [octets for octets, _ in txt_values(record)]

    @override
    def members(self, record: Route53Record, candidates: Iterable[Member]) -> Members:
        match record.answer:
            case Alias(dns_name):
                return {Member(MemberType.CNAME, dns_name).identity}
            case RecordValues(_, values):
                return {value_to_member(record.type, value) for value in values}
        return {None}

    @override
    def keeps_targets(self, item: Item, records: Sequence[Route53Record]) -> bool:
        desired = {each.id: each for each in desired_sets(item)}
        return all(record.id in desired and _keeps_targets(desired[record.id], record) for record in records)


def _find_updatable(records: Sequence[Route53Record], desired: Sequence[Route53Record]) -> dict[str, Route53Record]:
    """Return the existing record sets that can become desired ones without being deleted first."""
    # An UPSERT can change the values, weight and health check of a record set, but not its kind of policy. Replacing
    # a member whose role or location changes also lets two members swap them.
    wanted = {_upsert_key(each) for each in desired}
    return {record.id: record for record in records if _upsert_key(record) in wanted}


def _upsert_key(record: Route53Record) -> object:
    policy = record.policy
    return record.id if policy is None else (record.id, policy.kind, policy.slot)


def _update(existing: Route53Record, desired: Route53Record) -> list[ApiChange]:
    upsert = ApiChange(ChangeAction.UPSERT, desired)
    if upsert.size.fits(MAX_BATCH):
        return [upsert]
    # An UPSERT counts twice, so deleting and creating can fit if the old record set is smaller.
    return [ApiChange(ChangeAction.DELETE, existing), ApiChange(ChangeAction.CREATE, desired)]


def _keeps_targets(desired: Route53Record, existing: Route53Record) -> bool:
    if desired.policy != existing.policy:  # Another weight or location would move traffic.
        return False
    match desired.answer, existing.answer:
        case Alias(new), Alias(old):
            return new.removeprefix("dualstack.") == old.removeprefix("dualstack.")
        case RecordValues(values=new_values), RecordValues(values=old_values):
            return old_values <= new_values
    return False


def _is_equal(item: Item, desired: Route53Record, existing: Route53Record) -> bool:
    if existing != desired:
        return False
    # Only `spec.rdata` says where TXT strings are split.
    if item.source.rdata and existing.type == RecordType.TXT:
        return txt_strings(existing) == txt_strings(desired)
    return True


def _to_record(source: UnitRecordSet, key: RecordKey, domain: Fqdn) -> Route53Record | tuple[Route53Record, ...]:
    """Build the record set or the members of its routing policy, or raise ValueError with the path of an invalid field."""
    if name_error := validate_name_length(OwnerName(source.name), domain):
        raise ValueError(f"name: {name_error}")
    if source.type is RecordType.NS and (source.name == "@" or source.name.startswith("*")):
        raise ValueError(f'name: must name a child zone for type NS, got "{source.name}"')
    target = parse_alias_target(source.options)
    routing = parse_routing(Route53Routing, (source.options or {}).get(ROUTING) or {})
    if routing.members:
        return build_group(source, key, routing, target)
    if target is None:
        return _to_value_record(source, key)
    if source.type not in {RecordType.A, RecordType.AAAA}:
        raise ValueError(f"options.alias: requires type A or AAAA, got {source.type}")
    for name in (*present_body_fields(source), *(("ttl",) if source.ttl is not None else ())):
        raise ValueError(f"{name}: must not be set with options.alias")
    return build_alias(key, target, "options")


def _to_value_record(source: UnitRecordSet, key: RecordKey) -> Route53Record:
    if source.ttl is None:
        raise ValueError("ttl: is required unless options.alias is set")
    body = body_field(source.type, source)
    try:
        values = format_values(source.type, source)
    except ValueError as error:
        text = str(error)
        raise ValueError(text if ":" in text and text.startswith(body) else f"{body}: {text}") from error
    record = build_record(key, source.ttl, values)
    size = ApiChange(ChangeAction.CREATE, record).size
    if not size.fits(MAX_BATCH):
        raise ValueError(f"{body}: must fit the Route 53 limit of 32,000 characters, got {size.characters}")
    return record
