"""How long a delegation keeps its Zone from being deleted. This module does no I/O.

Suppose that example.com delegates `shop` with a TTL of one hour. Resolvers can use that delegation for an hour after
the NS records are removed, so the zone shop.example.com must exist for that long.

The child Zone's finalizer and annotations store the state of the delegation, so the wait survives a crash:

    state      stored on the child Zone     meaning
    free       nothing                      No resolver has a delegation to the child.
    live       finalizer, TTL               A parent may publish NS records for the child.
    expiring   finalizer, TTL and expiry    The NS records are gone, but resolvers may have them cached.

The first row that matches decides the next state:

    current state    what the reconcile observes                             next state
    free             The child Zone is terminating.                          free
    any              A parent has the NS records, or will get them.          live, with the highest TTL so far
    free             Anything else.                                          free
    live             A parent has yet to publish its new NS records.         live
    live, expiring   The same servers will answer from another Zone.         free
    live             Anything else.                                          expiring, for one TTL
    expiring         The expiry has passed.                                  free
    expiring         Anything else.                                          expiring

In the example, the sixth row applies once the NS records for `shop` are gone, and sets the expiry one hour ahead.
"""

from dataclasses import dataclass
from datetime import datetime, timedelta

from controllers.api.delegation import DELEGATION_EXPIRES_ANNOTATION, DELEGATION_FINALIZER, read_delegation_ttl_s
from controllers.api.zone import MAX_DELEGATION_TTL_S, Zone
from lib.base.timestamp import parse_time


@dataclass(frozen=True, slots=True)
class Lifetime:
    """The TTL of a delegation that resolvers may have cached, as stored on the child Zone.

    `expires` is None while a parent may still publish the NS records. Afterwards, it is the time at which the last
    cached copy expires. A Zone that no resolver has a delegation to has no Lifetime.
    """

    ttl_s: int
    expires: datetime | None = None

    @classmethod
    def read(cls, zone: Zone) -> Lifetime | None:
        if DELEGATION_FINALIZER not in zone.meta.finalizers:
            return None
        expires = parse_time(zone.meta.annotations.get(DELEGATION_EXPIRES_ANNOTATION))
        return cls(read_delegation_ttl_s(zone.meta.annotations), expires)


@dataclass(frozen=True, slots=True)
class Evidence:
    """What one reconcile has observed about the delegation to a child Zone.

    Attributes:
        referral_ttl_s: The TTL of the delegation, or None if no parent has NS records for the child or will get them.
        is_terminating: Whether the child Zone is being deleted.
        is_parent_switching: Whether a parent has yet to publish the NS records that replace those for this child.
        is_replaced_in_place: Whether the child's name servers will answer for the domain from another Zone, so that a
            cached delegation keeps working.
    """

    referral_ttl_s: int | None = None
    is_terminating: bool = False
    is_parent_switching: bool = False
    is_replaced_in_place: bool = False


def next_lifetime(stored: Lifetime | None, evidence: Evidence, now: datetime) -> Lifetime | None:
    """Return the next state of a child Zone's delegation, or None if no resolver can have the delegation cached.

    Each branch is one row of the second table in the module docstring.
    """
    if stored is None and evidence.is_terminating:
        # Kubernetes forbids a new finalizer on a terminating Zone. No parent starts to delegate to such a Zone either.
        return None
    if evidence.referral_ttl_s is not None:
        highest_ttl_s = max(evidence.referral_ttl_s, stored.ttl_s if stored else 0)
        return Lifetime(min(highest_ttl_s, MAX_DELEGATION_TTL_S))
    if stored is None:
        return None
    if stored.expires is None and evidence.is_parent_switching:
        return stored
    if evidence.is_replaced_in_place:
        return None
    if stored.expires is None:
        # Add one second, because the annotation that stores the expiry drops the fraction of a second.
        return Lifetime(stored.ttl_s, now + timedelta(seconds=stored.ttl_s + 1))
    if now >= stored.expires:
        return None
    return stored
