"""The gate that protects existing records from new ones beside them, without I/O. `holders` has the table.

Suppose that `www` has a hand-made A record. An AAAA record beside it would take all IPv6 clients, and a weighted member
most of the traffic, without changing that record. A grant that lists the name allows only other types and further members.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import Final

from controllers.api.adoption import ADOPTION_REQUIREMENTS
from controllers.api.condition import Cause, Reason, condition_false
from controllers.api.derived import is_generated_delegation
from controllers.api.equal_requests import is_answered_by
from controllers.providers.shared.lifecycle.holders import Holders
from controllers.providers.shared.lifecycle.model import Item, Listing, RemoteRecord
from controllers.providers.shared.lifecycle.peers import is_routed, set_identifier_of
from controllers.providers.shared.lifecycle.plan import Plan, States, refuse_reserved
from controllers.providers.shared.lifecycle.registry import HOST_TYPES
from controllers.providers.shared.lifecycle.state import RecordSetState
from kube.objects import ObjectKey
from kube.text import format_list
from ownership.external_dns import HERITAGE
from zonemodel.hostname import hostnames_of
from zonemodel.name import APEX, Fqdn, OwnerName, ancestors, is_at_or_below, owner_fqdn
from zonemodel.records import RecordType, encode_bodies
from zonemodel.records.txt import join_strings

_TRAFFIC_TYPES: Final = frozenset({RecordType.A, RecordType.AAAA, RecordType.CNAME, RecordType.HTTPS, RecordType.SVCB})
"""The types that decide where a hostname's traffic goes. An alias is listed with the type that it answers with."""
_CUT_TYPES: Final = frozenset({RecordType.NS, RecordType.DNAME})
_MAX_LISTED: Final = 3
_FIX: Final = "Use another name, or ask the Zone's owner for a grant that lists this one."
_ADOPTION_FIX: Final = f"Use another name, or adopt them. {ADOPTION_REQUIREMENTS}"
AWAITS_DELETION: Final = condition_false(
    Reason.PROVIDER_CHANGE_DEFERRED,
    "Waiting until the deletion of another namespace's records has taken effect.",
    Cause.QUEUED,
)


def is_gated(item: Item, saved: RecordSetState, zone_namespace: str) -> bool:
    """Return whether an item is new, and has no right to be added beside someone else's records."""
    return _is_new(item, saved) and not item.source.may_adopt_in(zone_namespace)


def names_above(item: Item) -> list[Fqdn]:
    """Return the names between an item and the apex, at which a delegation would hide it."""
    depth = len(ancestors(item.source.name))
    return [Fqdn(each) for each in ancestors(item.name)[:depth]]


def hostnames_controlled(item: Item, domain: Fqdn) -> list[Fqdn]:
    """Return the other hostnames whose certificates or clients an item controls, as a challenge or a service binding."""
    hostnames = hostnames_of(item.source.name, item.source.type)
    return [owner_fqdn(OwnerName(each), domain) for each in hostnames if each != item.source.name]


def block_intruders(plans: Sequence[Plan], saved: States, holders: Holders) -> Iterator[Plan]:
    """Block the creations at hostnames that someone else holds.

    The listing must have their `names_above` and `hostnames_controlled`.
    """
    held_ids = {record.id for plan in plans for record in plan.held}
    # A name that is live stays live. Its tenant can change its type, whatever has been added beside it since.
    live = {
        (plan.item.source.tenant, plan.item.name)
        for plan in plans
        if plan.held and plan.item.source.type in _TRAFFIC_TYPES
    }
    leaving = {plan.item.name_and_type: plan.item.source for plan in plans if plan.held and plan.item.deleting}
    refused = {(plan.item.source.tenant, *plan.item.name_and_type) for plan in plans if plan.foreign and plan.blocked}

    def check(plan: Plan) -> Plan:
        item, tenant = plan.item, plan.item.source.tenant
        if plan.change is None or plan.held or not _is_new(item, saved[item.key]) or (tenant, item.name) in live:
            return plan
        old = leaving.get(item.name_and_type)
        if old is not None and old.allowed and is_answered_by(item.source, old):
            return plan  # An equal request was live too, and changes no answer.
        if reserved := holders.find_reserved(item):
            return plan.block(refuse_reserved(reserved))
        if is_gated(item, saved[item.key], holders.zone_namespace):
            hostnames = [name for name in hostnames_controlled(item, holders.domain) if (tenant, name) not in live]
            deciding, fix = _find_deciding(item, hostnames, holders.listing), _FIX
        else:
            deciding, fix = _find_competing(item, holders), _ADOPTION_FIX
        if item.adopts_in(holders.zone_namespace) or tenant == holders.zone_namespace:
            # Even so, the address types of one request are published together or not at all.
            deciding = [record for record in deciding if (tenant, record.name, record.type) in refused]
        for record in deciding:
            if record.id not in held_ids and not holders.may_stand_beside(item, record):
                message = f"Someone else has {record.type} records at {record.name}. {fix}"
                return plan.block(condition_false(Reason.PROVIDER_CONFLICT, message))
        return plan

    return map(check, plans)


def defer_next_holders(plans: Sequence[Plan], is_propagating: Callable[[ObjectKey], bool]) -> list[Plan]:
    """Keep a hostname from other tenants for as long as name servers may answer with its deleted records."""
    deleted = [plan for plan in plans if plan.is_deleted and plan.item.source.type in _TRAFFIC_TYPES]
    leaving = [plan for plan in deleted if is_propagating(plan.key)]
    names = {plan.item.name for plan in leaving}
    # A tenant whose records replaced the deleted ones has the hostname already.
    present = [plan for plan in plans if plan.item.name in names and plan.held]
    holders = {(plan.item.source.tenant, plan.item.name) for plan in (*leaving, *present)}

    def check(plan: Plan) -> Plan:
        is_newcomer = plan.item.name in names and (plan.item.source.tenant, plan.item.name) not in holders
        return plan.block(AWAITS_DELETION) if is_newcomer and plan.change is not None else plan

    return list(map(check, plans))


def block_registry_entry(plan: Plan) -> Plan:
    """Stop a RecordSet from forging an entry, which external-dns would believe after a rollback.

    So would a rebuilt cluster that does not track ownership, because it cannot tell that the import has been done.
    """
    source = plan.item.source
    if plan.change is None or plan.item.deleting or source.type is not RecordType.TXT:
        return plan
    if not any(HERITAGE.encode() in join_strings(rdata) for rdata in encode_bodies(source, source.type)):
        return plan
    message = f"TXT values with {HERITAGE} are reserved for the registry of external-dns. Remove that value."
    return plan.block(condition_false(Reason.PROVIDER_INVALID_REQUEST, message))


def is_new_cut(item: Item, saved: RecordSetState, listing: Listing) -> bool:
    """Return whether an item delegates names that the zone has answered so far."""
    return item.source.type is RecordType.NS and _is_new(item, saved) and not listing.matching(item)


def block_hiding_cuts(plans: Sequence[Plan], saved: States, listing: Listing) -> list[Plan]:
    """Block the delegations that would hide someone else's records. A new cut needs a complete listing.

    The core waits only for the names that have a RecordSet. The others would go offline, and any namespace could
    then have them in the child.
    """

    def check(plan: Plan) -> Plan:
        if plan.change is None or not is_new_cut(plan.item, saved[plan.key], listing):
            return plan
        held_ids = {record.id for each in plans for record in each.held}
        below = (each for each in listing.records if is_at_or_below(each.name, plan.item.name))
        hidden = {f"{each.name} {each.type}" for each in below if each.id not in held_ids and _is_lost(each, plan.item)}
        if not hidden:
            return plan
        message = (
            f"The delegation would hide unmanaged records: {format_list(sorted(hidden), _MAX_LISTED)}. "
            "Add those that you need to the child zone. "
            "Then import them into this zone, or delete them at its provider."
        )
        # ProviderConflict would mean that someone else delegates the name already.
        return plan.block(condition_false(Reason.PROVIDER_INVALID_REQUEST, message))

    return list(map(check, plans))


def _is_lost(record: RemoteRecord, cut: Item) -> bool:
    """Return whether a record at or below a delegation would be missed."""
    # The TXT registry of external-dns outlasts a migration, and must not stop every split.
    if record.type == RecordType.TXT:
        return False
    servers = cut.source.ns.name_servers if cut.source.ns is not None else ()
    is_glue = record.type in (RecordType.A, RecordType.AAAA) and record.name in servers
    # A generated delegation brings its own glue.
    return not is_glue or is_generated_delegation(cut.source.record_set_name, None)


def detach_refused(plans: Sequence[Plan], zone_namespace: str) -> list[Plan]:
    """Keep a request that cannot be published from delaying another tenant's deletion, unless a grant lists its name.

    The old records would otherwise wait for their replacement, and so stay for as long as a stranger likes.
    """
    leaving = {(plan.item.source.tenant, plan.item.name) for plan in plans if plan.item.deleting}
    # Nobody has asked to delete an orphan. It goes only together with its replacement.
    orphaned = {plan.item.name for plan in plans if plan.is_orphan}

    def check(plan: Plan) -> Plan:
        source, name = plan.item.source, plan.item.name
        may_delay = (source.tenant, name) in leaving or name in orphaned or source.may_adopt_in(zone_namespace)
        return plan if may_delay or not plan.is_refused else replace(plan, stands_alone=True)

    return list(map(check, plans))


def _is_new(item: Item, saved: RecordSetState) -> bool:
    return not item.deleting and not saved.may_own_records and not saved.has_lost_ids


def _find_competing(item: Item, holders: Holders) -> list[RemoteRecord]:
    """Return the addresses and CNAMEs beside an address or CNAME, except the members of a routing policy that it joins."""
    if item.source.type not in HOST_TYPES:
        return []
    records = [record for record in holders.listing.at_name(item.name) if record.type in HOST_TYPES]
    if records and is_routed(holders.codec, item):
        return [record for record in records if not set_identifier_of(holders.codec, record)]
    return records


def _find_deciding(item: Item, hostnames: Sequence[Fqdn], listing: Listing) -> list[RemoteRecord]:
    """Return the records that decide where the clients of an item's name, or of these other hostnames, go."""
    # The NS records at the apex are the zone's own.
    own_types = _TRAFFIC_TYPES if item.source.name == APEX else _TRAFFIC_TYPES | {RecordType.NS}
    at_name = [record for record in listing.at_name(item.name) if record.type in own_types]
    controlled = (record for name in hostnames for record in listing.at_name(name))
    above = (record for name in names_above(item) for record in listing.at_name(name))
    return [
        *at_name,
        *(record for record in controlled if record.type in _TRAFFIC_TYPES),
        *(record for record in above if record.type in _CUT_TYPES),
    ]
