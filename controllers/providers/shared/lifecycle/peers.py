"""Rules for the members of routing policies. They hold for any codec, whether or not it has `RoutingPeers`."""

from __future__ import annotations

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
    """Return a valid item as one item for each set identifier of its records."""
    routing = codec.abilities.peers
    if routing is None:
        return {"": item}
    return {routing.set_identifier(each): replace(item, desired=each) for each in routing.desired_records(item)}


def is_routed(codec: Codec, item: Item) -> bool:
    """Return whether an item asks for members of a routing policy."""
    return item.desired is not None and any(split_by_set_identifier(codec, item))


def desired_members_of(codec: Codec, item: Item) -> Iterable[Member]:
    """Return the ownership members of a valid item. Raises FormatError."""
    routing = codec.abilities.peers
    if routing is None:
        return members_of(item.source.type, item.source)
    # The RecordSet's body does not show aliases, or which values each record set gets.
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
    """Return why a valid item cannot be written beside the peers among `records`."""
    routing = codec.abilities.peers
    if routing is None:
        return None
    peers = [record for record in records if is_peer(codec, item, record)]
    return routing.find_conflict(item, peers) if peers else None


def share_ttl(codec: Codec, item: Item, listing: Listing, own_ids: Collection[str]) -> Item:
    """Return the item with the TTL of other writers' members, if the service allows no other TTL beside them.

    Suppose that `blue` and `green` have a TTL of 300, and the writer of `blue` asks for 60. The service would refuse
    that change, and with it every later change to the weight of `blue`.
    """
    routing = codec.abilities.peers
    if routing is None or item.error or item.deleting:
        return item
    # The item's own former members are deleted in the batch that sets the new TTL.
    peers = [record for record in listing.matching(item) if record.id not in own_ids and is_peer(codec, item, record)]
    return routing.with_shared_ttl(item, peers) if peers else item
