"""Helpers for routing policies, in which several record sets share a name and type but differ in set identifier.

Callers can use the helpers with any codec. If a codec lacks `RoutingPeers`, no record counts as part of a policy.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace

from controllers.providers.shared.lifecycle.model import Item, Listing, RemoteRecord
from controllers.providers.shared.lifecycle.protocol import Codec
from ownership.member import Member, members_of


def set_identifier_of(codec: Codec, record: RemoteRecord) -> str:
    """Return the set identifier of a member of a routing policy, or an empty string for any other record."""
    routing = codec.abilities.peers
    return routing.set_identifier(record) if routing is not None else ""


def split_by_set_identifier(codec: Codec, item: Item) -> Mapping[str, Item]:
    """Split a valid item into one item per record set of its routing policy, keyed by set identifier.

    An item without a routing policy has the single key "".
    """
    routing = codec.abilities.peers
    if routing is None:
        return {"": item}
    return {routing.set_identifier(each): replace(item, desired=each) for each in routing.desired_records(item)}


def is_routed(codec: Codec, item: Item) -> bool:
    """Return whether an item is valid and declares record sets with a set identifier, such as weighted record sets."""
    return item.desired is not None and any(split_by_set_identifier(codec, item))


def desired_members_of(codec: Codec, item: Item) -> Iterable[Member]:
    """Return the desired values of a valid item, as ownership entries list them. Raises FormatError."""
    routing = codec.abilities.peers
    if routing is None:
        return members_of(item.source.type, item.source)
    # Take the values from the codec's record sets. Fields such as `spec.a` do not show aliases, or which values belong
    # to which set identifier.
    members = {member for each in routing.desired_records(item) for member in codec.members(each, ())}
    return [member for member in members if member is not None]


def is_peer(codec: Codec, item: Item, record: RemoteRecord) -> bool:
    """Return whether a record with the item's name and type is a separate member of a routing policy.

    Suppose that the item asks for the weighted record set `blue`, and another cluster has written `green`. Then `green`
    is a peer. It is neither adopted nor a conflict by itself.
    """
    routing = codec.abilities.peers
    if routing is None or not routing.set_identifier(record) or codec.abilities.unmanageable(record):
        return False
    return all(each.id != record.id for each in routing.desired_records(item))


def find_peer_conflict(codec: Codec, item: Item, records: Sequence[RemoteRecord]) -> str | None:
    """Return why a valid item cannot be written beside the routing policy members in `records`, or None if it can.

    Only the members with other set identifiers than the item's are considered.
    """
    routing = codec.abilities.peers
    if routing is None:
        return None
    peers = [record for record in records if is_peer(codec, item, record)]
    return routing.find_conflict(item, peers) if peers else None


def share_ttl(codec: Codec, item: Item, listing: Listing, own_ids: Collection[str]) -> Item:
    """Return the item with the TTL of the other members of its routing policy, if the service requires one TTL for all.

    Suppose that two clusters write the weighted record sets `blue` and `green` with a TTL of 300, and the RecordSet of
    `blue` changes to 60. The service would reject that TTL, and with it every later change to the weight of `blue`. So
    `blue` keeps the TTL of 300.
    """
    routing = codec.abilities.peers
    if routing is None or item.error or item.deleting:
        return item
    # Ignore the members that this item wrote earlier under other set identifiers. The batch that sets the new TTL also
    # deletes them.
    peers = [record for record in listing.matching(item) if record.id not in own_ids and is_peer(codec, item, record)]
    return routing.with_shared_ttl(item, peers) if peers else item
