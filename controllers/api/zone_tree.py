"""Decide how Zones relate: which servers serve a Zone, which Zones are its parents, and which may delegate to it.

A domain can have several Zones, one for each view, so each server group has its own tree of Zones. Suppose that there
are Zones for example.com and lab.example.com. The table shows how the clients of the parent reach the child:

    example.com is served by   lab.example.com is served by   result of `find_link`
    hosted, default group      hosted, default group          SAME_SERVERS
    hosted, group `lan`        hosted, group `lan`            SAME_SERVERS
    Route 53                   hosted, default group          DELEGABLE
    hosted, group `lan`        Route 53                       DELEGABLE
    Route 53                   hosted, group `lan`            NONE
    Route 53                   Route 53, private              NONE

In the fourth row, clients on the LAN can follow a delegation to public name servers. In the fifth row, a delegation
would publish the name servers of the LAN, and lead to servers that other clients cannot reach.

This module does no I/O. Callers look the Zones up themselves, because the core controller reads ZoneUnits, while a
command reads only the objects that its user may read.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass
from enum import Enum, auto
from typing import TYPE_CHECKING, TypeVar

from controllers.api.meta import FullRef
from controllers.api.server_group import PRIVATE_GROUP, group_of_class
from controllers.api.traits import traits_of
from controllers.api.zone import Zone
from kube.objects import ObjectKey
from zonemodel.hosted_zone import DEFAULT_SERVER_GROUP
from zonemodel.name import ancestors

if TYPE_CHECKING:
    from controllers.api.zone_class import ZoneClass
    from controllers.api.zone_unit import ZoneUnitSpec

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Servers:
    """Identifies the name servers of a zone.

    Two Zones with equal values are queried by the same clients, unless their server group is unknown.

    Attributes:
        group: The server group, or None if it is unknown, for example because the ZoneClass is missing.
        zone_class: The key of the ZoneClass, or None for a hosted zone, whose servers depend only on the group. At
            other providers, two ZoneClasses can lead to different servers, or to different views of one server.
    """

    provider: str
    group: str | None
    zone_class: ObjectKey | None

    @classmethod
    def build(cls, provider: str, group: str | None, zone_class: ObjectKey) -> Servers:
        return cls(provider, group, None if traits_of(provider).has_server_groups else zone_class)

    @classmethod
    def of_class(cls, zone_class: ZoneClass) -> Servers:
        return cls.build(zone_class.spec.provider.name, group_of_class(zone_class), zone_class.key)

    @classmethod
    def of_unit(cls, spec: ZoneUnitSpec) -> Servers:
        """Return the name servers that a ZoneUnit's spec records. This works even while the ZoneClass is missing."""
        group = None if spec.has_unknown_group else spec.zone.group
        return cls.build(spec.provider.name, group, spec.zone.zone_class_ref.key)

    @classmethod
    def of_zone(cls, zone: Zone, group: str | None) -> Servers:
        """Return the servers of a Zone. The caller reads `group` from the ZoneClass or from the Zone's status."""
        return cls.build(zone.spec.provider.name, group, zone.spec.zone_class_ref.resolve_key(zone.meta.namespace))

    @property
    def is_hosted(self) -> bool:
        return self.zone_class is None

    @property
    def is_private(self) -> bool:
        """Whether the zone is a private cloud zone. A VPC's resolver finds such a zone without any delegation."""
        return self.group == PRIVATE_GROUP

    @property
    def is_public(self) -> bool:
        """Whether the provider serves the zone to the whole Internet.

        A cloud zone whose group is unknown counts as public, which is the safe assumption. Who can query any other
        zone depends on its network, so the result is false there.
        """
        return traits_of(self.provider).is_public and not self.is_private

    def are_shared_with(self, other: Servers) -> bool:
        """Return whether both zones are known to be hosted zones in the same server group.

        Such servers answer a query from the most specific zone that they have, even without a delegation.
        """
        return self.is_hosted and self.group is not None and self == other

    def view(self, requested: str | None) -> str | None:
        """Return the server group whose parent Zones should delegate to this zone.

        That is `requested`, the Zone's `spec.delegation.serverGroup`, or else the zone's own group. A private cloud
        zone ignores `requested`.
        """
        return self.group if requested is None or self.is_private else requested


class Link(Enum):
    """How the clients of a parent zone get to a child zone."""

    SAME_SERVERS = auto()
    """The parent's name servers also have the child, and answer from the child without a delegation."""
    DELEGABLE = auto()
    """The parent answers for the child's names until the parent has NS records for the child."""
    NONE = auto()
    """The parent does not delegate: the child is in another view or may be, or the parent is a private cloud zone."""


def find_link(parent: Servers, child: Servers, child_view: str | None = None) -> Link:
    """Return how the clients of a parent zone reach a child zone.

    `child_view` is the child's `spec.delegation.serverGroup`.
    """
    if parent.are_shared_with(child):
        return Link.SAME_SERVERS
    return Link.DELEGABLE if can_delegate(parent, child, child_view) else Link.NONE


def can_delegate(parent: Servers, child: Servers, child_view: str | None = None) -> bool:
    """Return whether a parent zone may publish NS records for a child zone.

    A child in the default server group can be delegated from any group, and any other child only from its own group. If
    the child sets `spec.delegation.serverGroup`, that `child_view` counts as its group. A private cloud zone never
    delegates.
    """
    return not parent.is_private and is_visible(child.view(child_view), parent.group)


def is_visible(group: str | None, client_group: str | None) -> bool:
    """Return whether the clients of the server group `client_group` can reach the zones in the server group `group`.

    Clients reach the zones of their own group and of the default group. An unknown group counts as unreachable.
    """
    return group is not None and group in (client_group, DEFAULT_SERVER_GROUP)


def may_refer_to(
    parent_group: str | None, view: str | None, *, views: Collection[str | None], parent_groups: Collection[str | None]
) -> bool:
    """Return whether a parent Zone's NS records for a child domain can be meant for the child Zone in the group `view`.

    The NS records may be generated or written by hand. Suppose that lab.example.com has a public and an internal Zone.
    The NS records in the internal example.com then refer only to the internal child. If lab.example.com has only the
    public Zone, they refer to that one.

    Args:
        parent_group: The server group of the parent Zone.
        views: The server group of each Zone for the child's domain. For an automatic delegation, a Zone's
            `spec.delegation.serverGroup` counts as its group, here and in `view`.
        parent_groups: The server group of each of the child's parent Zones.
    """
    if parent_group == view:
        return True
    if parent_group in views:
        return False
    return view == DEFAULT_SERVER_GROUP or view not in parent_groups


def is_in_other_view(parent: Servers, child: Servers, child_view: str | None = None) -> bool:
    """Return whether the clients of a parent zone certainly cannot reach a child zone, because it is in another view.

    The result is false if either server group is unknown. It is also false for two private cloud zones, which may be
    attached to the same VPCs although neither delegates. `child_view` is the child's `spec.delegation.serverGroup`.
    """
    if parent.group is None or child.group is None or parent.group == child.group:
        return False
    return find_link(parent, child, child_view) is Link.NONE


def is_cut_off(parent: Servers, children: Iterable[tuple[Zone, Servers]]) -> bool:
    """Return whether the clients of a parent can reach none of the Zones of one child domain.

    If lab.example.com has only an internal Zone, the clients of the public example.com are cut off from that domain.
    A second, public Zone for lab.example.com connects them again. `children` pairs each Zone with its servers.
    """
    return all(is_in_other_view(parent, servers, view_of_delegation(zone)) for zone, servers in children)


def view_of_delegation(child: Zone) -> str | None:
    """Return a Zone's `spec.delegation.serverGroup`, if it is set. `find_link` takes this value as `child_view`."""
    return child.spec.delegation.server_group if child.spec.delegation is not None else None


def nearest_above(
    domain: str, zones_at: Callable[[str], Iterable[T]], group_of: Callable[[T], str | None]
) -> Iterator[T]:
    """Yield the parent Zones of a domain, nearest first.

    In each server group, the parents are the Zones of the closest enclosing domain. Private cloud zones are skipped. A
    Zone whose group is unknown does not hide a more distant Zone of a known group. `zones_at` returns the Zones of one
    domain, in any form that `group_of` accepts.
    """
    nearer_groups: set[str | None] = {PRIVATE_GROUP}
    for ancestor in ancestors(domain):
        found = [each for each in zones_at(ancestor) if group_of(each) not in nearer_groups]
        yield from found
        nearer_groups.update(map(group_of, found))


def select_delegating(
    parents: Collection[T], servers_of: Callable[[T], Servers], child: Servers, views: Collection[str | None]
) -> list[T]:
    """Return the `parents` that would get NS records for a child Zone if the child sets `spec.delegation`.

    `views` has the result of `Servers.view` for each Zone of the child's domain. If there are several Zones, a parent
    may have to refer to one of the other Zones instead. See `may_refer_to`.
    """
    groups = {servers_of(each).group for each in parents}
    in_view = (each for each in parents if can_delegate(servers_of(each), child))
    return [
        each for each in in_view if may_refer_to(servers_of(each).group, child.group, views=views, parent_groups=groups)
    ]


def select_on_path(
    parents: Collection[T], group_of: Callable[[T], str | None], group: str | None, views: Collection[str | None]
) -> list[T]:
    """Return the `parents` through which the clients of a child Zone's server group, `group`, resolve the child.

    If there is a parent in that group, the clients query that parent. Otherwise, the clients depend on the parents in
    other groups, where the delegation may be written by hand. `views` has the server group of each Zone for the child's
    domain. See `may_refer_to`.
    """
    if group is not None and (own := [each for each in parents if group_of(each) == group]):
        return own
    groups = set(map(group_of, parents))
    return [each for each in parents if may_refer_to(group_of(each), group, views=views, parent_groups=groups)]


def trusts(child_namespace: str, recorded_parents: Iterable[FullRef] | None, parent_namespace: str) -> bool:
    """Return whether the parent Zones in `parent_namespace` may affect a child Zone and the holders of its names.

    Suppose that `shop` runs shop.example.com, and `blog` later creates a Zone for example.com. The records of `blog`
    must have no effect on the child. So only two kinds of namespaces count: the child's own, and those of the Zones
    that enclosed the child when it was first accepted. `recorded_parents` lists those Zones, and comes from
    `spec.zone.parentRefs` in the child's ZoneUnit.
    """
    if parent_namespace == child_namespace:
        return True
    return any(ref.namespace == parent_namespace for ref in recorded_parents or ())
