"""The entries that a record set should have, given its plans and the listed records. This module does no I/O.

An entry never lists a value that someone else has put in our record, so that a rebuilt cluster recovers exactly.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress

from controllers.providers.shared.lifecycle.ownership.context import OwnershipContext, merge
from controllers.providers.shared.lifecycle.ownership.review import Review
from controllers.providers.shared.lifecycle.plan import Plan
from controllers.providers.shared.lifecycle.registry import Heir
from ownership.entry import Entry
from ownership.errors import FormatError
from ownership.member import Member, proxied_member
from ownership.naming import tenant_tag
from ownership.policy import mark_retained, mark_withdrawn
from ownership.view import RecordKey
from zonemodel.name import Fqdn
from zonemodel.records import RecordType


def compute_entries(review: Review, key: RecordKey, plans: Sequence[Plan]) -> frozenset[Entry]:
    """Return the entries for the final plans of one name and type. Raises FormatError."""
    entries = _keep_unowned(review.ownership, key, plans)
    # The successor goes last, because it may take over a value for another tenant.
    for plan in sorted(plans, key=lambda plan: not plan.item.deleting):
        if plan.item.deleting:
            entries |= _keep_held(review.ownership, plan)
            left = review.left.get(plan.key, ())
            entries = {member: entry for member, entry in entries.items() if member not in left}
        else:
            entries |= _follow_item(review, plan)
    if any(plan.key in review.opposed for plan in plans):
        return frozenset(map(mark_withdrawn, entries.values()))
    return frozenset(entries.values())


def build_imported_entries(ownership: OwnershipContext, heirs: Mapping[str, Heir]) -> dict[RecordKey, frozenset[Entry]]:
    """Return the entries of the imported records that are certainly ours. They are retained until an item has them."""
    found: dict[RecordKey, frozenset[Entry]] = {}
    for record in ownership.listing.with_ids(heirs):
        heir, key = heirs[record.id], (Fqdn(record.name), RecordType(record.type))
        if not heir.is_proven:
            continue
        tag = tenant_tag(ownership.view.state.zone, heir.namespace) if heir.namespace else ""
        with suppress(FormatError):  # A request for the record reports the error.
            policy, members = ownership.policy(key), ownership.present_members(key, record)
            if not policy.owners_of(members):
                entries = policy.build_entries(members, tag).values()
                found[key] = found.get(key, frozenset()).union(map(mark_retained, entries))
    return found


def _keep_unowned(ownership: OwnershipContext, key: RecordKey, plans: Sequence[Plan]) -> dict[Member, Entry]:
    """Return the entries of records that none of the plans has. They wait for their tenant, or become orphans."""
    held_ids = {record.id for plan in plans for record in plan.held}
    unowned = [record for record in ownership.listing.with_key(key) if record.id not in held_ids]
    if not unowned:
        return {}
    policy, units = ownership.policy(key), ownership.units(key, unowned)
    for plan in plans:
        identified = ownership.unlisted_units(plan, unowned)
        units = {record_id: members for record_id, members in units.items() if record_id in identified}
    # A record set that has other values too can never be recovered. Its entries must not hold up another owner.
    own_ids = policy.find_own(units)
    kept = merge({each: members for each, members in units.items() if each in own_ids or not policy.owners_of(members)})
    return {entry.member: entry for entry in policy.own if entry.member in kept}


def _keep_held(ownership: OwnershipContext, plan: Plan) -> dict[Member, Entry]:
    key = plan.item.name_and_type
    existing = merge(ownership.units(key, plan.held))
    return {entry.member: entry for entry in ownership.memory.get_entries(key) if entry.member in existing}


def _follow_item(review: Review, plan: Plan) -> dict[Member, Entry]:
    ownership, item = review.ownership, plan.item
    policy = ownership.policy_of(item)
    if plan.blocked is not None and plan.change is None and not plan.held and not policy.own:
        return {}  # Thousands of creations can wait for their batch, and their values do not matter yet.
    desired = ownership.desired_members(item)
    tag = tenant_tag(ownership.view.state.zone, item.source.tenant)
    if plan.is_done:
        return policy.build_entries(desired, tag)

    held = plan.held
    entries = _keep_held(ownership, plan)
    has_lost_to_others = bool(plan.foreign) or len(held) < len(plan.owned)
    if not has_lost_to_others:
        # A change that is held back keeps its entries, or each retry would cost two revisions.
        entries |= {entry.member: entry for entry in policy.own if entry.member in desired}
    if not has_lost_to_others and not held:
        # A listing can miss records. A later one must still be able to recover them.
        entries |= {entry.member: entry for entry in ownership.policy(item.name_and_type).own}
    existing = merge(ownership.units(item.name_and_type, held))
    # The service may refuse to turn the proxy off, and the origin must then stay hidden.
    is_hidden = proxied_member(item.source.type) in existing
    written = desired if plan.change is not None and not is_hidden else desired & existing
    entries |= policy.build_entries(written, tag)
    return entries
