"""The lifecycle's `Codec` for Cloudflare, where a RecordSet is several records that each have an ID."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final, override

from controllers.api.condition import Reason, condition_false
from controllers.api.proxy import PROXIABLE_TYPES
from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.cloudflare.codec import (
    AUTO_TTL,
    ApiChange,
    CloudflareRecord,
    DesiredRecord,
    RecordFields,
    check_size,
    format_records,
    member_to_value,
    normalize_tag,
    quote_strings,
    value_to_member,
)
from controllers.providers.cloudflare.contract import Options, parse_adopted_ids, validate_options
from controllers.providers.cloudflare.desired import DesiredRecords, fingerprint
from controllers.providers.cloudflare.found import keep_as_found
from controllers.providers.cloudflare.proxy import CloudflareProxy, cname_target
from controllers.providers.shared.api import parse_adoption, parse_payload
from controllers.providers.shared.lifecycle.abilities import CodecAbilities
from controllers.providers.shared.lifecycle.model import Adoption, BatchSize, Change, Item, Listing
from controllers.providers.shared.lifecycle.protocol import Codec
from lib.zonemodel.name import Fqdn, OwnerName, owner_fqdn, validate_name_length
from lib.zonemodel.records import RecordType, body_field
from ownership.member import Member
from ownership.policy import Members

_ADDRESS_TYPES: Final = frozenset({RecordType.A, RecordType.AAAA})
AWAITS_DELEGATION: Final = condition_false(
    Reason.PROVIDER_CHANGE_DEFERRED, "Waiting for NS records at this name, which Cloudflare requires for DS records."
)


def _resolve_targets(items: Sequence[Item], zone_id: str, listing: Listing) -> Sequence[Item]:
    items = [_inherit_notes(item, listing) for item in items]
    return [replace(item, obstacle=AWAITS_DELEGATION) if _lacks_delegation(item, listing) else item for item in items]


def _inherit_notes(item: Item, listing: Listing) -> Item:
    """Give a CNAME the comment and the tags of the addresses that it replaces, or the reverse, unless it has its own.

    An update keeps what someone has entered in the dashboard. A change of type creates new records, which would not.
    """
    desired: DesiredRecords | None = item.desired
    if desired is None or desired.type not in PROXIABLE_TYPES:
        return item
    for old in listing.at_name(item.name):
        assert isinstance(old, CloudflareRecord)
        if old.type in PROXIABLE_TYPES and _types_conflict(desired.type, RecordType(old.type)):
            if desired.comment is None and old.comment:
                desired = replace(desired, comment=old.comment)
            if desired.tags is None and old.tags:
                desired = replace(desired, tags=old.tags)
    return item if desired is item.desired else replace(item, desired=desired)


def _types_conflict(first: RecordType, second: RecordType) -> bool:
    types = {first, second}
    if RecordType.NS in types:
        return RecordType.DS not in types
    # Cloudflare flattens CNAMEs, so only addresses cannot share their name.
    return RecordType.CNAME in types and not types.isdisjoint(_ADDRESS_TYPES)


def _unmanageable(record: CloudflareRecord) -> str | None:
    if not record.is_read_only:
        return None
    return (
        f"The {record.type} record of {record.name} is read-only, because another Cloudflare product maintains it, "
        "such as Workers or Email Routing. Remove it in that product, or use another name."
    )


class CloudflareRecords(Codec):
    """`Item.desired` is a DesiredRecords, and `Change.request` is an ApiChange."""

    abilities = CodecAbilities(
        proxy=CloudflareProxy(),
        resolve_targets=_resolve_targets,
        keep_as_found=keep_as_found,
        types_conflict=_types_conflict,
        unmanageable=_unmanageable,
        is_proxied=lambda records: records.proxied,
        created_at=lambda record: record.created,
    )

    @override
    def convert(self, source: UnitRecordSet, domain: Fqdn) -> Item:
        name = owner_fqdn(OwnerName(source.name), domain)
        errors = []
        adoption = Adoption.from_match(parse_adoption(source.adoption))
        adopted_ids = parse_adopted_ids(source)
        if isinstance(adopted_ids, str):
            errors.append(adopted_ids)
        elif adopted_ids:
            adoption = Adoption(adopted_ids)
        if name_error := validate_name_length(OwnerName(source.name), domain):
            errors.append(f"name: {name_error}")
        options = parse_payload(Options, source.options, "options")
        errors += [options] if isinstance(options, str) else validate_options(source, options)
        try:
            records = format_records(source.type, source)
            check_size(records)
        except ValueError as error:
            errors.append(f"{body_field(source.type, source)}: {error}")
        if errors or isinstance(options, str):
            return Item(source, name, None, adoption, "; ".join(errors))
        desired = DesiredRecords(
            name=name,
            type=source.type,
            records=records,
            ttl_s=AUTO_TTL if source.ttl is None else source.ttl,
            proxied=options.proxied is True,
            comment=options.comment,
            tags=None if options.tags is None else tuple(sorted(map(normalize_tag, options.tags))),
        )
        return Item(source, name, desired, adoption)

    @override
    def diff(self, item: Item, records: Sequence[CloudflareRecord]) -> Change | None:
        """Patch records where possible, so that a CNAME keeps its ID. A record whose type has drifted is replaced."""
        desired: DesiredRecords = item.desired
        if desired.allows_mixed_settings and desired.is_served_by(records):
            return None
        spare = [record for record in records if record.type == desired.type]
        deletes = [record.id for record in records if record.type != desired.type]
        patches: dict[str, RecordFields] = {}
        missing = []
        for wanted in desired.records:
            match = _best_match(desired, wanted, spare)
            if match is None:
                missing.append(wanted)
                continue
            spare.remove(match)
            if not desired.matches_settings(match):
                patches[match.id] = desired.body(_with_strings_of(match, wanted))
        while spare and missing:
            patches[spare.pop(0).id] = desired.body(missing.pop(0))
        deletes += [record.id for record in spare]
        request = ApiChange(tuple(sorted(deletes)), tuple(sorted(patches.items())), tuple(map(desired.body, missing)))
        if request.size == 0:
            return None
        return Change(item, request, BatchSize(request.size), tuple(map(desired.fingerprint, missing)), request.deletes)

    @override
    def delete(self, item: Item, records: Sequence[CloudflareRecord]) -> Change:
        ids = tuple(sorted(record.id for record in records))
        return Change(item, ApiChange(deletes=ids), BatchSize(len(ids)), deleted_ids=ids)

    @override
    def fingerprints(self, record: CloudflareRecord) -> Sequence[str]:
        return [fingerprint(each, record.ttl_s, record.proxied, record.comment, record.tags) for each in record.values]

    @override
    def cname_target(self, record: CloudflareRecord) -> str | None:
        return cname_target(record)

    @override
    def txt_values(self, record: CloudflareRecord) -> Iterable[bytes]:
        return record.values[:1]

    @override
    def members(self, record: CloudflareRecord, candidates: Iterable[Member]) -> Members:
        """Match the record instead of converting it, because TXT content has several readings."""
        known = set(candidates)
        if not known and record.values:
            return {value_to_member(record.type, record.values[0])}
        by_value = {member_to_value(member): member for member in known if not member.substitute}
        for value in record.values:
            if value in by_value:
                return {by_value[value]}
            # A long value is known only by its digest.
            if len(by_value) < len(known) and (member := value_to_member(record.type, value)) in known:
                return {member}
        return {None}

    @override
    def keeps_targets(self, item: Item, records: Sequence[CloudflareRecord]) -> bool:
        desired: DesiredRecords = item.desired
        values = {each.value for each in desired.records}
        # Turning the proxy on or off moves traffic too, and can expose the origin's address.
        return all(each.proxied == desired.proxied and not values.isdisjoint(each.values) for each in records)


def _lacks_delegation(item: Item, listing: Listing) -> bool:
    if item.deleting or item.source.type is not RecordType.DS:
        return False
    return all(record.type != RecordType.NS for record in listing.at_name(item.name))


def _best_match(
    desired: DesiredRecords, wanted: DesiredRecord, records: Iterable[CloudflareRecord]
) -> CloudflareRecord | None:
    """Find a record with the wanted value, preferring one that needs no patch."""
    matches = [each for each in records if wanted.matches(each)]
    return min(
        matches,
        key=lambda each: (not desired.matches_settings(each), each.values.index(wanted.value), each.id),
        default=None,
    )


def _with_strings_of(record: CloudflareRecord, wanted: DesiredRecord) -> DesiredRecord:
    """Keep the strings of a TXT record that matches by its text, so that a change of its TTL does not join them."""
    if not record.txt_rdatas:
        return wanted
    return replace(wanted, fields={"content": quote_strings(record.txt_rdatas[record.values.index(wanted.value)])})
