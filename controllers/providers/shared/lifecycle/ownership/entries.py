"""Compute the ownership entries that one name and type should have, from its plans and listed records. No I/O.

Entries list the values that a RecordSet declares, and never a value that someone else has added. Suppose that `shop`
declares `www A 192.0.2.1`, and someone adds 192.0.2.9 by hand. No entry is written for 192.0.2.9, so a rebuilt
cluster does not mistake that address for its own.
"""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress

from controllers.providers.shared.lifecycle.ownership.context import OwnershipContext, merge
from controllers.providers.shared.lifecycle.ownership.review import Review
from controllers.providers.shared.lifecycle.plan import Plan
from controllers.providers.shared.lifecycle.registry import Heir
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType
from ownership.entry import Entry
from ownership.errors import FormatError
from ownership.member import Member, proxied_member
from ownership.naming import tenant_tag
from ownership.policy import mark_retained, mark_withdrawn
from ownership.view import RecordKey


def compute_entries(review: Review, key: RecordKey, plans: Sequence[Plan]) -> frozenset[Entry]:
    """Return the ownership entries that one name and type should have, given its checked plans. Raises FormatError."""
    entries = _keep_unowned(review.ownership, key, plans)
    # Handle terminating items first. If the item that replaces one has the same value but another tenant, its entry
    # then overwrites the old tenant's entry.
    for plan in sorted(plans, key=lambda plan: not plan.item.deleting):
        if plan.item.deleting:
            entries |= _keep_held(review.ownership, plan)
            left = {*review.left.get(plan.key, ()), *_released_members(review.ownership, plan)}
            entries = {member: entry for member, entry in entries.items() if member not in left}
        else:
            entries |= _follow_item(review, plan)
    if any(plan.key in review.opposed for plan in plans):
        return frozenset(map(mark_withdrawn, entries.values()))
    return frozenset(entries.values())


def build_imported_entries(ownership: OwnershipContext, heirs: Mapping[str, Heir]) -> dict[RecordKey, frozenset[Entry]]:
    """Return the ownership entries for the imported records that certainly belong to this cluster.

    The entries are marked as retained until a RecordSet takes the records, so that the records are not offered for
    removal as orphans.
    """
    found: dict[RecordKey, frozenset[Entry]] = {}
    for record in ownership.listing.with_ids(heirs):
        heir, key = heirs[record.id], (Fqdn(record.name), RecordType(record.type))
        if not heir.is_proven:
            continue
        tag = tenant_tag(ownership.view.state.zone, heir.namespace) if heir.namespace else ""
        # Skip a record whose value cannot be stored in an entry. A RecordSet that later declares the value reports the
        # error.
        with suppress(FormatError):
            policy, members = ownership.policy(key), ownership.present_members(key, record)
            if not policy.owners_of(members):
                entries = policy.build_entries(members, tag).values()
                found[key] = found.get(key, frozenset()).union(map(mark_retained, entries))
    return found


def _keep_unowned(ownership: OwnershipContext, key: RecordKey, plans: Sequence[Plan]) -> dict[Member, Entry]:
    """Return this owner's existing entries for the listed records that belong to none of the plans.

    The entries are kept so that the tenant can still recover the records, and so that the records can be reported as
    orphans.
    """
    held_ids = {record.id for plan in plans for record in plan.held}
    unowned = [record for record in ownership.listing.with_key(key) if record.id not in held_ids]
    if not unowned:
        return {}
    policy, units = ownership.policy(key), ownership.units(key, unowned)
    for plan in plans:
        identified = ownership.unlisted_units(plan, unowned)
        units = {record_id: members for record_id, members in units.items() if record_id in identified}
    # If a record set also has values that this owner does not list, no RecordSet can recover it. Drop its entries if
    # another owner lists any of its values, because the entries would only block that owner's changes. Keep those for
    # the values that the other owner would never remove.
    own_ids = policy.find_own(units)
    whole = {each: members for each, members in units.items() if each in own_ids or not policy.owners_of(members)}
    kept = merge(whole) | policy.find_exclusive(units)
    return {entry.member: entry for entry in policy.own if entry.member in kept}


def _released_members(ownership: OwnershipContext, plan: Plan) -> Iterable[Member | None]:
    if not plan.item.is_released:
        return ()
    released = [record for record in plan.foreign if record.id in plan.state.ids]
    return merge(ownership.units(plan.item.name_and_type, released))


def _keep_held(ownership: OwnershipContext, plan: Plan) -> dict[Member, Entry]:
    key = plan.item.name_and_type
    existing = merge(ownership.units(key, plan.held))
    return {entry.member: entry for entry in ownership.memory.get_entries(key) if entry.member in existing}


def _follow_item(review: Review, plan: Plan) -> dict[Member, Entry]:
    ownership, item = review.ownership, plan.item
    policy = ownership.policy_of(item)
    if plan.blocked is not None and plan.change is None and not plan.held and not policy.own:
        # A blocked item without records or entries needs no entries yet. Return before computing its values, because
        # thousands of new items can be waiting for a batch.
        return {}
    desired = ownership.desired_members(item)
    tag = tenant_tag(ownership.view.state.zone, item.source.tenant)
    if plan.is_done:
        return policy.build_entries(desired, tag)

    held = plan.held
    entries = _keep_held(ownership, plan)
    has_lost_to_others = bool(plan.foreign) or len(held) < len(plan.owned)
    if not has_lost_to_others:
        # Keep the entries that were already written for the desired values, even if the change is blocked for now.
        # Otherwise, each retry would take two revisions of the snapshot: one to remove the entries, and one to add them
        # again.
        entries |= {entry.member: entry for entry in policy.own if entry.member in desired}
    if not has_lost_to_others and not held:
        # The listing shows no records for the item, but may have missed them. Keep the entries, so that the item can
        # still recover the records from a later listing.
        entries |= {entry.member: entry for entry in ownership.policy(item.name_and_type).own}
    existing = merge(ownership.units(item.name_and_type, held))
    # While the existing record is proxied, write no entry with a real address, even if the plan turns the proxy off.
    # The service may reject that change, and the entry would then reveal the origin in a public TXT record.
    is_hidden = proxied_member(item.source.type) in existing
    written = desired if plan.change is not None and not is_hidden else desired & existing
    entries |= policy.build_entries(written, tag)
    return entries
