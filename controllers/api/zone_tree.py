"""How Zones relate: who serves a Zone, which Zones enclose it, and what those may do for it. This module does no I/O.

Each server group has a tree of its own. Suppose that there are Zones for example.com and lab.example.com:

    example.com is served by   lab.example.com is served by   link
    hosted, default group      hosted, default group          SAME_SERVERS
    hosted, group `lan`        hosted, group `lan`            SAME_SERVERS
    Route 53                   hosted, default group          DELEGABLE
    hosted, group `lan`        Route 53                       DELEGABLE
    Route 53                   hosted, group `lan`            NONE
    Route 53                   Route 53, private              NONE

In the fourth row, clients on the LAN can follow a delegation to public name servers. In the fifth row, a delegation
would publish the name servers of the LAN, and lead to servers that other clients cannot reach.

Callers look the Zones up themselves, because the core reads ZoneUnits and a command reads what its user may read.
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
    """The name servers of a zone. Zones with equal values have the same clients, unless the group is unknown.

    Attributes:
        group: The server group, or None if it is unknown, for example because the ZoneClass is missing.
        zone_class: None for a hosted zone, whose servers depend only on the group. At another provider, two classes
            can lead to different servers, or to different views of one server.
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
        """Return the servers that a ZoneUnit records. They are known even while the ZoneClass is missing."""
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
        """Whether this is a private cloud zone. The resolver of a VPC picks the closest one without any delegation."""
        return self.group == PRIVATE_GROUP

    def are_shared_with(self, other: Servers) -> bool:
        """Return whether one name server certainly has both zones, and so answers from the closer one."""
        return self.is_hosted and self.group is not None and self == other

    def view(self, requested: str | None) -> str | None:
        """Return the group of the parents that should delegate. `requested` is `spec.delegation.serverGroup`."""
        return self.group if requested is None or self.is_private else requested


class Link(Enum):
    """How the clients of a parent zone get to a child zone."""

    SAME_SERVERS = auto()
    """The parent's name servers also have the child, and answer from the child without a delegation."""
    DELEGABLE = auto()
    """The parent answers for the child's names until the parent has NS records for the child."""
    NONE = auto()
    """The child is in another view, or may be, so the parent does not delegate to the child."""


def find_link(parent: Servers, child: Servers, child_view: str | None = None) -> Link:
    """Return how a parent leads to a child. `child_view` is the child's `spec.delegation.serverGroup`."""
    if parent.are_shared_with(child):
        return Link.SAME_SERVERS
    return Link.DELEGABLE if can_delegate(parent, child, child_view) else Link.NONE


def can_delegate(parent: Servers, child: Servers, child_view: str | None = None) -> bool:
    """Return whether a parent may publish the child's name servers. Those of an internal view stay in that view."""
    return not parent.is_private and is_visible(child.view(child_view), parent.group)


def is_visible(group: str | None, client_group: str | None) -> bool:
    """Return whether the clients of one group can reach the zones of `group`. All clients reach the default group."""
    return group is not None and group in (client_group, DEFAULT_SERVER_GROUP)


def may_refer_to(
    parent_group: str | None, view: str | None, *, views: Collection[str | None], parent_groups: Collection[str | None]
) -> bool:
    """Return whether a parent's NS records, generated or written by hand, can be meant for the child in `view`.

    If shop.example.com has a public and an internal Zone, the internal example.com refers only to the internal one.
    `views` has the view of each Zone for the child's domain, and `parent_groups` has the group of each parent.
    """
    if parent_group == view:
        return True
    if parent_group in views:
        return False
    return view == DEFAULT_SERVER_GROUP or view not in parent_groups


def is_in_other_view(parent: Servers, child: Servers, child_view: str | None = None) -> bool:
    """Return whether the clients of a parent certainly cannot get to a child. `child_view` is as for `find_link`.

    Two private cloud zones may be in the same VPCs, so they count as one view although neither delegates.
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
    """Return the `child_view` of a Zone for `find_link`."""
    return child.spec.delegation.server_group if child.spec.delegation is not None else None


def nearest_above(
    domain: str, zones_at: Callable[[str], Iterable[T]], group_of: Callable[[T], str | None]
) -> Iterator[T]:
    """Yield the nearest Zones above a domain in each server group, nearest first. Private cloud zones are no parents.

    `zones_at` returns the Zones of one domain, in any form that `group_of` accepts. A Zone whose group is unknown
    hides no Zone of a known group.
    """
    nearer_groups: set[str | None] = {PRIVATE_GROUP}
    for ancestor in ancestors(domain):
        found = [each for each in zones_at(ancestor) if group_of(each) not in nearer_groups]
        yield from found
        nearer_groups.update(map(group_of, found))


def select_delegating(
    parents: Collection[T], servers_of: Callable[[T], Servers], child: Servers, views: Collection[str | None]
) -> list[T]:
    """Return the `parents` that delegate to a child if it asks for that. See `may_refer_to` for `views`."""
    groups = {servers_of(each).group for each in parents}
    in_view = (each for each in parents if can_delegate(servers_of(each), child))
    return [
        each for each in in_view if may_refer_to(servers_of(each).group, child.group, views=views, parent_groups=groups)
    ]


def select_on_path(
    parents: Collection[T], group_of: Callable[[T], str | None], group: str | None, views: Collection[str | None]
) -> list[T]:
    """Return the `parents` through which the child's own clients resolve it. `group` is the child's server group.

    A parent in the child's group answers those clients itself. Without such a parent, the clients depend on the
    parents of other groups, where the delegation may be written by hand. See `may_refer_to` for `views`.
    """
    if group is not None and (own := [each for each in parents if group_of(each) == group]):
        return own
    groups = set(map(group_of, parents))
    return [each for each in parents if may_refer_to(group_of(each), group, views=views, parent_groups=groups)]


def trusts(child_namespace: str, recorded_parents: Iterable[FullRef] | None, parent_namespace: str) -> bool:
    """Return whether the enclosing Zones in a namespace may speak for a child Zone.

    Suppose that `shop` runs shop.example.com, and `blog` later creates a Zone for example.com. The records of `blog`
    must have no effect on the child. So a child trusts only its own namespace, and the namespaces of
    `recorded_parents`, which is `spec.zone.parentRefs` of the child's ZoneUnit.
    """
    if parent_namespace == child_namespace:
        return True
    return any(ref.namespace == parent_namespace for ref in recorded_parents or ())
