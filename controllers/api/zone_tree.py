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

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from enum import Enum, auto
from typing import TYPE_CHECKING, TypeVar

from controllers.api.meta import FullRef
from controllers.api.server_group import PRIVATE_GROUP
from controllers.api.zone import Zone
from kube.objects import ObjectKey
from zonemodel.hosted_zone import DEFAULT_SERVER_GROUP
from zonemodel.hosted_zone import GROUP as HOSTED
from zonemodel.name import ancestors

if TYPE_CHECKING:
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
        return cls(provider, group, None if provider == HOSTED else zone_class)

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
    if parent.is_private or child.is_private:
        return Link.NONE
    view = child.group if child_view is None else child_view
    is_visible = view is not None and view in (parent.group, DEFAULT_SERVER_GROUP)
    return Link.DELEGABLE if is_visible else Link.NONE


def is_in_other_view(parent: Servers, child: Servers, child_view: str | None = None) -> bool:
    """Return whether the clients of a parent certainly cannot get to a child. `child_view` is as for `find_link`.

    Two private cloud zones may be in the same VPCs, so they count as one view although neither delegates.
    """
    if parent.group is None or child.group is None or parent.group == child.group:
        return False
    return find_link(parent, child, child_view) is Link.NONE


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


def trusts(child_namespace: str, recorded_parents: Iterable[FullRef] | None, parent_namespace: str) -> bool:
    """Return whether the enclosing Zones in a namespace may speak for a child Zone.

    Suppose that `shop` runs shop.example.com, and `blog` later creates a Zone for example.com. The records of `blog`
    must have no effect on the child. So a child trusts only its own namespace, and the namespaces of
    `recorded_parents`, which is `spec.zone.parentRefs` of the child's ZoneUnit.
    """
    if parent_namespace == child_namespace:
        return True
    return any(ref.namespace == parent_namespace for ref in recorded_parents or ())
