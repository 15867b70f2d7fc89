"""Block new records that would take traffic from someone else's records without changing those records. No I/O.

Suppose that `www` has a hand-made A record, and namespace `blog` creates `www AAAA`. The A record would stay as it is,
but `blog` would receive all IPv6 clients. So the new RecordSet is blocked with ProviderConflict. In the same way, a new
member of a weighted routing policy could take most of the traffic.

A grant that lists `www` lets `blog` add types such as TXT, or further members of a routing policy. To add an address
beside the hand-made A record, `blog` also needs `spec.adoption`. `holders.py` decides which records are someone else's.
"""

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
from lib.base.text import format_list
from lib.kube.objects import ObjectKey
from lib.zonemodel.hostname import hostnames_of
from lib.zonemodel.name import APEX, Fqdn, OwnerName, ancestors, is_at_or_below, owner_fqdn
from lib.zonemodel.records import RecordType, encode_bodies
from lib.zonemodel.records.txt import join_strings
from ownership.external_dns import HERITAGE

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
AWAITS_REFERRAL: Final = replace(AWAITS_DELETION, message="Waiting until both NS records and glue can be published.")


def is_gated(item: Item, saved: RecordSetState, zone_namespace: str) -> bool:
    """Return whether an item gets the strict check against someone else's records at its hostname.

    That applies to an item that has never had records, unless its tenant is the Zone's namespace or has a grant that
    lists the name.
    """
    return _is_new(item, saved) and not item.source.may_adopt_in(zone_namespace)


def names_above(item: Item) -> list[Fqdn]:
    """Return the names between an item's name and the zone's apex. A delegation at any of them would hide the item."""
    depth = len(ancestors(item.source.name))
    return [Fqdn(each) for each in ancestors(item.name)[:depth]]


def hostnames_controlled(item: Item, domain: Fqdn) -> list[Fqdn]:
    """Return the hostnames, other than the item's own name, whose certificates or clients the item controls.

    For example, `_acme-challenge.www` lets its tenant get certificates for `www` and `*.www`, and an HTTPS record at
    `_8443._https.www` directs clients of `www`.
    """
    hostnames = hostnames_of(item.source.name, item.source.type)
    return [owner_fqdn(OwnerName(each), domain) for each in hostnames if each != item.source.name]


def block_intruders(plans: Sequence[Plan], saved: States, holders: Holders) -> Iterator[Plan]:
    """Block the creation of records at a hostname where someone else already has records.

    For example, a new `www AAAA` of namespace `blog` is blocked if `www` has a hand-made A record. For each item that
    `is_gated`, the listing must also cover the item's `names_above` and `hostnames_controlled`.
    """
    held_ids = {record.id for plan in plans for record in plan.held}
    # A tenant that already has records which direct a name's traffic is not checked at that name. So the tenant can
    # change `www A` to `www AAAA`, even if someone has added other records at `www` in the meantime.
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
            # The item takes over from a terminating RecordSet with equal records, so clients get the same answer.
            return plan
        if reserved := holders.find_reserved(item):
            return plan.block(refuse_reserved(reserved))
        if is_gated(item, saved[item.key], holders.zone_namespace):
            hostnames = [name for name in hostnames_controlled(item, holders.domain) if (tenant, name) not in live]
            deciding, fix = _find_deciding(item, hostnames, holders.listing), _FIX
        else:
            deciding, fix = _find_competing(item, holders), _ADOPTION_FIX
        if item.adopts_in(holders.zone_namespace) or tenant == holders.zone_namespace:
            # The Zone's namespace, and a tenant that adopts, may add records beside someone else's. But if the tenant's
            # own `www A` is blocked by existing records, block its `www AAAA` too, so that the hostname is not half
            # published.
            deciding = [record for record in deciding if (tenant, record.name, record.type) in refused]
        for record in deciding:
            if record.id not in held_ids and not holders.may_stand_beside(item, record):
                message = f"Someone else has {record.type} records at {record.name}. {fix}"
                return plan.block(condition_false(Reason.PROVIDER_CONFLICT, message))
        return plan

    return map(check, plans)


def defer_next_holders(plans: Sequence[Plan], is_propagating: Callable[[ObjectKey], bool]) -> list[Plan]:
    """Delay other tenants' changes at a hostname until the deletion of the previous tenant's records has propagated.

    Suppose that `shop` has deleted `www A`, and some name servers still answer with that record. If `blog` published
    `www AAAA` now, the hostname would lead to both tenants.
    """
    deleted = [plan for plan in plans if plan.is_deleted and plan.item.source.type in _TRAFFIC_TYPES]
    leaving = [plan for plan in deleted if is_propagating(plan.key)]
    names = {plan.item.name for plan in leaving}
    # Do not delay a tenant that already has records at the name, for example because its records replaced the deleted
    # ones.
    present = [plan for plan in plans if plan.item.name in names and plan.held]
    holders = {(plan.item.source.tenant, plan.item.name) for plan in (*leaving, *present)}

    def check(plan: Plan) -> Plan:
        is_newcomer = plan.item.name in names and (plan.item.source.tenant, plan.item.name) not in holders
        return plan.block(AWAITS_DELETION) if is_newcomer and plan.change is not None else plan

    return list(map(check, plans))


def block_registry_entry(plan: Plan) -> Plan:
    """Block a TXT RecordSet whose value imitates an entry of external-dns's ownership registry.

    A tenant could otherwise forge an entry that assigns someone else's record to the tenant. external-dns would believe
    the entry after a rollback. So would a rebuilt cluster without ownership tracking, because such a cluster imports
    the registry again.
    """
    source = plan.item.source
    if plan.change is None or plan.item.deleting or source.type is not RecordType.TXT:
        return plan
    if not any(HERITAGE.encode() in join_strings(rdata) for rdata in encode_bodies(source, source.type)):
        return plan
    message = f"TXT values with {HERITAGE} are reserved for the registry of external-dns. Remove that value."
    return plan.block(condition_false(Reason.PROVIDER_INVALID_REQUEST, message))


def is_new_cut(item: Item, saved: RecordSetState, listing: Listing) -> bool:
    """Return whether an item is a new NS RecordSet at a name that has no NS records yet, and so creates a zone cut."""
    return item.source.type is RecordType.NS and _is_new(item, saved) and not listing.matching(item)


def block_hiding_cuts(plans: Sequence[Plan], saved: States, listing: Listing) -> list[Plan]:
    """Block a new delegation if it would hide records that belong to no RecordSet.

    Suppose that `api.dev` has a hand-made A record, and someone delegates `dev`. The core controller protects only the
    names that have a RecordSet. So `api.dev` would stop resolving, and any namespace could then create that name in the
    child zone.

    If a plan creates a delegation, `listing` must have the whole zone.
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
        # Do not report ProviderConflict. On an NS RecordSet, that reason means that someone else already delegates the
        # name.
        return plan.block(condition_false(Reason.PROVIDER_INVALID_REQUEST, message))

    return list(map(check, plans))


def _is_lost(record: RemoteRecord, cut: Item) -> bool:
    """Return whether hiding this record, which is at or below the new delegation `cut`, is a reason to block `cut`."""
    # Ignore TXT records. The entries of external-dns's registry stay in the zone after a migration, and would otherwise
    # block every delegation above them.
    if record.type == RecordType.TXT:
        return False
    servers = cut.source.ns.name_servers if cut.source.ns is not None else ()
    is_glue = record.type in (RecordType.A, RecordType.AAAA) and record.name in servers
    # The address of one of the delegation's name servers is still served, as glue. But a delegation that dns-api
    # generates for a child Zone comes with its own glue, so there an existing address counts like any other record.
    return not is_glue or is_generated_delegation(cut.source.record_set_name, None)


def couple_glue(plans: list[Plan], items: Sequence[Item]) -> list[Plan]:
    """Send generated NS records and their glue in one request, and delay either if the other is blocked or missing.

    Glue alone would reveal a server's address without delegating anything. NS records alone would lead nowhere, and
    could replace a delegation that works. `items` are all items of the zone, including those that need no plan.
    """
    if not any(map(_writes_referral, plans)):
        return plans
    # An address that is published keeps working while its edit is blocked. Blocked NS records may name other servers.
    unusable = {plan.key for plan in plans if plan.blocked and (plan.item.source.ns or not plan.held)}
    usable = [item for item in items if not item.deleting and item.key not in unusable]
    with_address = {item.name for item in usable if item.source.a or item.source.aaaa}
    cut_of: dict[str, Fqdn] = {}
    for cut in usable:
        servers = cut.source.ns.name_servers if cut.source.ns else ()
        needing_glue = [each for each in servers if is_at_or_below(each, cut.name)]
        if servers and with_address.issuperset(needing_glue):
            cut_of |= dict.fromkeys([cut.name, *needing_glue], cut.name)

    def couple(plan: Plan) -> Plan:
        cut = cut_of.get(plan.item.name)
        return replace(plan, sent_with=cut) if cut else plan.block(AWAITS_REFERRAL)

    return [couple(plan) if _writes_referral(plan) else plan for plan in plans]


def _writes_referral(plan: Plan) -> bool:
    source = plan.item.source
    is_referral = source.type is not RecordType.DS and is_generated_delegation(source.record_set_name, None)
    return is_referral and plan.change is not None and not plan.item.deleting


def detach_rejected(plans: Sequence[Plan], zone_namespace: str) -> list[Plan]:
    """Keep a rejected RecordSet from delaying the deletion of another tenant's records at the same name.

    Suppose that `shop` deletes `www A`, and `blog` has a `www CNAME` that the service rejects as invalid. A deletion
    normally waits until its replacement can be sent, so `blog` could keep the record of `shop` published indefinitely.
    Setting `stands_alone` on the plan of `blog` lets the deletion proceed. The deletion still waits if `blog` is the
    Zone's namespace, or has a grant that lists `www`.
    """
    leaving = {(plan.item.source.tenant, plan.item.name) for plan in plans if plan.item.deleting}
    # An orphan is deleted here only to make way for a new RecordSet. If that RecordSet is rejected, the two plans must
    # stay coupled, so that the orphan stays too.
    orphaned = {plan.item.name for plan in plans if plan.is_orphan}

    def check(plan: Plan) -> Plan:
        source, name = plan.item.source, plan.item.name
        may_delay = (source.tenant, name) in leaving or name in orphaned or source.may_adopt_in(zone_namespace)
        return plan if may_delay or not plan.is_rejected else replace(plan, stands_alone=True)

    return list(map(check, plans))


def _is_new(item: Item, saved: RecordSetState) -> bool:
    return not item.deleting and not saved.may_own_records and not saved.has_lost_ids


def _find_competing(item: Item, holders: Holders) -> list[RemoteRecord]:
    """Return the existing A, AAAA and CNAME records at the name of an A, AAAA or CNAME item.

    If the item uses a routing policy, leave out the records that are members of a routing policy, because the item may
    join them.
    """
    if item.source.type not in HOST_TYPES:
        return []
    records = [record for record in holders.listing.at_name(item.name) if record.type in HOST_TYPES]
    if records and is_routed(holders.codec, item):
        return [record for record in records if not set_identifier_of(holders.codec, record)]
    return records


def _find_deciding(item: Item, hostnames: Sequence[Fqdn], listing: Listing) -> list[RemoteRecord]:
    """Return the existing records that decide where clients of the item's name, or of `hostnames`, are sent.

    These are the address, CNAME, HTTPS and SVCB records at those names, the NS records at the item's name, and the NS
    and DNAME records above the item's name.
    """
    # NS records at the item's name count because they delegate the name. At the apex, they only name the zone's own
    # servers.
    own_types = _TRAFFIC_TYPES if item.source.name == APEX else _TRAFFIC_TYPES | {RecordType.NS}
    at_name = [record for record in listing.at_name(item.name) if record.type in own_types]
    controlled = (record for name in hostnames for record in listing.at_name(name))
    above = (record for name in names_above(item) for record in listing.at_name(name))
    return [
        *at_name,
        *(record for record in controlled if record.type in _TRAFFIC_TYPES),
        *(record for record in above if record.type in _CUT_TYPES),
    ]
