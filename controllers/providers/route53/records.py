"""The lifecycle's `Codec` for Route 53, where the unit of change and ownership is a whole record set."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.route53.codec import (
    MAX_BATCH,
    Alias,
    ApiChange,
    ChangeAction,
    RecordKey,
    RecordValues,
    Route53Record,
    build_alias_record,
    build_record,
    fingerprint,
    format_values,
    txt_strings,
    txt_values,
    value_to_member,
)
from controllers.providers.route53.contract import parse_alias_target
from controllers.providers.shared.api import AdoptionMatch, parse_adoption
from controllers.providers.shared.lifecycle.model import Adoption, BatchSize, Change, Item
from controllers.providers.shared.lifecycle.protocol import Codec
from ownership.member import Member, MemberType
from ownership.policy import Members
from zonemodel.name import Fqdn, OwnerName, owner_fqdn, validate_name_length
from zonemodel.records import RecordType, body_field, present_body_fields

HAS_ROUTING_POLICY: Final = (
    "The existing record sets with this name and type have a routing policy, which dns-api does not manage."
)


class Route53Records(Codec):
    """`Item.desired` is a Route53Record, and `Change.request` is a tuple of ApiChange."""

    def convert(self, source: UnitRecordSet, domain: Fqdn) -> Item:
        name = owner_fqdn(OwnerName(source.name), domain)
        try:
            record = _to_record(source, RecordKey(name, source.type.value), domain)
        except ValueError as error:
            return Item(source, name, None, error=str(error))
        match = parse_adoption(source.adoption)
        adoption = Adoption(may_update=match is AdoptionMatch.TARGETS) if match is not None else None
        return Item(source, name, record, adoption)

    def diff(self, item: Item, records: Sequence[Route53Record]) -> Change | None:
        create = ApiChange(ChangeAction.CREATE, item.desired)
        if not records:
            return Change(item, (create,), create.size, created=(fingerprint(item.desired),))
        (existing,) = records
        if _is_equal(item, existing):
            return None
        upsert = ApiChange(ChangeAction.UPSERT, item.desired)
        if upsert.size.fits(MAX_BATCH):
            return Change(item, (upsert,), upsert.size)
        # An UPSERT counts twice, so deleting and creating can fit if the old record set is smaller.
        delete = ApiChange(ChangeAction.DELETE, existing)
        return Change(item, (delete, create), delete.size + create.size)

    def delete(self, item: Item, records: Sequence[Route53Record]) -> Change:
        # A DELETE must match the existing record set exactly, even if it has drifted.
        deletes = tuple(ApiChange(ChangeAction.DELETE, record) for record in records)
        size = sum((each.size for each in deletes), BatchSize())
        return Change(item, deletes, size, deleted_ids=tuple(record.id for record in records))

    def fingerprints(self, record: Route53Record) -> Sequence[str]:
        return (fingerprint(record),)

    def cname_target(self, record: Route53Record) -> str | None:
        if record.type != RecordType.CNAME or not isinstance(record.content, RecordValues):
            return None
        return next((value for value in record.content.values if isinstance(value, str)), None)

    def txt_values(self, record: Route53Record) -> Iterable[bytes]:
        return [octets for octets, _ in txt_values(record)]

    def members(self, record: Route53Record, candidates: Iterable[Member]) -> Members:
        match record.content:
            case Alias(dns_name):
                return {Member(MemberType.CNAME, dns_name).identity}
            case RecordValues(_, values):
                return {value_to_member(record.type, value) for value in values}
        return {None}

    def desired_members(self, item: Item) -> Iterable[Member]:
        return [member for member in self.members(item.desired, ()) if member is not None]

    def unmanageable(self, record: Route53Record) -> str | None:
        return HAS_ROUTING_POLICY if record.routing_id is not None else None

    def keeps_targets(self, item: Item, records: Sequence[Route53Record]) -> bool:
        match item.desired.content, records[0].content:
            case Alias(new), Alias(old):
                return new.removeprefix("dualstack.") == old.removeprefix("dualstack.")
            case RecordValues(values=new_values), RecordValues(values=old_values):
                return old_values <= new_values
        return False


def _is_equal(item: Item, existing: Route53Record) -> bool:
    if existing != item.desired:
        return False
    # Only `spec.rdata` says where TXT strings are split.
    if item.source.rdata and existing.type == RecordType.TXT:
        return txt_strings(existing) == txt_strings(item.desired)
    return True


def _to_record(source: UnitRecordSet, key: RecordKey, domain: Fqdn) -> Route53Record:
    """Build the record set, or raise ValueError with the path of an invalid field."""
    if name_error := validate_name_length(OwnerName(source.name), domain):
        raise ValueError(f"name: {name_error}")
    if source.type is RecordType.NS and (source.name == "@" or source.name.startswith("*")):
        raise ValueError(f'name: must name a child zone for type NS, got "{source.name}"')
    target = parse_alias_target(source.options)
    if target is None:
        return _to_value_record(source, key)
    if source.type not in {RecordType.A, RecordType.AAAA}:
        raise ValueError(f"options.alias: requires type A or AAAA, got {source.type}")
    for name in (*present_body_fields(source), *(("ttl",) if source.ttl is not None else ())):
        raise ValueError(f"{name}: must not be set with options.alias")
    try:
        return build_alias_record(
            key, target.dns_name, target.hosted_zone_id, evaluate_target_health=target.evaluate_target_health
        )
    except ValueError as error:
        raise ValueError(f"options.alias.dnsName: {error}") from error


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
        raise ValueError(
            f"{body}: must fit the Route 53 limit of 1,000 values and 32,000 characters, "
            f"got {size.records} values and {size.characters} characters"
        )
    return record
