"""Decide how Zones relate: which servers serve a Zone, who can reach those servers, and which Zones may delegate to it.

A domain can have several Zones, one for each view, so each server group has its own tree of Zones. Suppose that there
are Zones for example.com and lab.example.com. The table shows how the clients of the parent reach the child:

    example.com is served by   lab.example.com is served by   result of `find_link`
    hosted, default group      hosted, default group          SAME_SERVERS
    hosted, group `lan`        hosted, group `lan`            SAME_SERVERS
    Route 53                   hosted, default group          DELEGABLE
    hosted, group `lan`        Route 53                       DELEGABLE
    Route 53                   hosted, group `lan`            NONE
    Route 53                   Route 53, private              NONE
    Route 53                   hosted, on a private network   NONE

In the fourth row, clients on the LAN can follow a delegation to public name servers. In the fifth row, a delegation
would publish the name servers of the LAN, and lead to servers that other clients cannot reach.

This is the only module that decides whether a zone is public or private. `Servers.serving` has the rule. For some
zones the answer is unknown, and such a zone counts as neither public nor private. See ADR 0033.

A zone is public by default if nothing suggests otherwise. Nobody has confirmed that, and the result can change with any
edit of a name server. So it keeps new private data out of the zone, but never removes or freezes what the zone has
already, and never makes something count as safe. Code that does one of those things reads
`Servers.is_certainly_public` instead of `Servers.is_public`.

This module does no I/O. Callers look the Zones up themselves, because the core controller reads ZoneUnits, while a
command reads only the objects that its user may read.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from ipaddress import ip_address
from typing import TYPE_CHECKING, Final

from controllers.api.delegation import read_glue
from controllers.api.meta import FullRef
from controllers.api.move import MoveStep
from controllers.api.server_group import PRIVATE_GROUP, group_of_class
from controllers.api.traits import traits_of
from controllers.api.zone import ReachableFrom, Zone, pending_move
from controllers.api.zone_sources import PRIVATE
from lib.base.address import is_address, is_loopback
from lib.base.field import Field
from lib.base.private import is_local_name, is_private_address, is_private_target
from lib.base.text import format_list
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP
from lib.zonemodel.name import ancestors

if TYPE_CHECKING:
    from controllers.api.zone_class import ZoneClass
    from controllers.api.zone_unit import ZoneUnitSpec

IF_ON_LAN: Final = "If only a private network can query the zone, set its spec.reachableFrom to PrivateNetwork."
"""The advice for whatever a zone refuses because it is public by default."""


@dataclass(frozen=True, slots=True)
class Servers:
    """Identifies the name servers of a zone.

    Two Zones with equal values are queried by the same clients, unless their server group is unknown.

    Attributes:
        group: The server group, or None if it is unknown, for example because the ZoneClass is missing.
        zone_class: The key of the ZoneClass, or None for a hosted zone, whose servers depend only on the group. At
            other providers, two ZoneClasses can lead to different servers, or to different views of one server.
        reachable_from: Whether the zone is public or private, or None if that is unknown. Outside the clouds, the
            answer depends on the Zone, so `of_class` and `of_unit` leave it unknown until `serving` is called.
        is_inferred: Whether the zone is public only by default.
        is_undecided: Whether the name servers are not known yet, so that the zone may still turn out to be public.
        is_on_loopback: Whether the zone's own name servers are known to have only loopback addresses.
    """

    provider: str
    group: str | None
    zone_class: ObjectKey | None
    reachable_from: ReachableFrom | None = field(default=None, compare=False)
    is_inferred: bool = field(default=False, compare=False)
    is_undecided: bool = field(default=False, compare=False)
    is_on_loopback: bool = field(default=False, compare=False)

    @classmethod
    def build(cls, provider: str, group: str | None, zone_class: ObjectKey) -> Servers:
        traits, reachable_from = traits_of(provider), None
        if group == PRIVATE_GROUP:
            reachable_from = ReachableFrom.PRIVATE_NETWORK
        elif traits.is_cloud:  # If the group of a cloud zone is unknown, this is the safe assumption.
            reachable_from = ReachableFrom.INTERNET
        return cls(provider, group, None if traits.has_server_groups else zone_class, reachable_from)

    @classmethod
    def of_class(cls, zone_class: ZoneClass) -> Servers:
        return cls.build(zone_class.spec.provider.name, group_of_class(zone_class), zone_class.key)

    @classmethod
    def of_unit(cls, spec: ZoneUnitSpec) -> Servers:
        """Return the name servers that a ZoneUnit's spec records. This works even while the ZoneClass is missing."""
        group = None if spec.has_unknown_group else spec.zone.group
        return cls.build(spec.provider.name, group, spec.zone.zone_class_ref.key)

    @classmethod
    def of_zone(cls, zone: Zone, group: str | None, zone_class: ZoneClass | None = None) -> Servers:
        """Return the servers of a Zone. The caller reads `group` from the ZoneClass or from the Zone's status."""
        class_key = zone.spec.zone_class_ref.resolve_key(zone.meta.namespace)
        return cls.build(zone.spec.provider.name, group, class_key).serving(zone, zone_class)

    @classmethod
    def of_zone_in(cls, zone: Zone, zone_class: ZoneClass | None) -> Servers:
        """Return the servers of a Zone. The server group is unknown if the Zone's ZoneClass is missing."""
        return cls.of_zone(zone, group_of_class(zone_class) if zone_class is not None else None, zone_class)

    def serving(self, zone: Zone | None, zone_class: ZoneClass | None) -> Servers:
        """Return these servers with the answer to whether `zone` is public or private. The first rule that fits wins:

        1. At a cloud, the ZoneClass decides.
        2. The Zone's `spec.reachableFrom` decides, or else `spec.delegation.skipPublicParents`.
        3. A Zone that asks for no delegation is private if its ZoneClass lists only private name servers. Companies
           delegate to private addresses on purpose, so a Zone that asks for a delegation is not.
        4. A Zone in the default server group is public, unless all known addresses of its name servers are private.

        A secondary zone gets no default, because its name servers are listed on its primary.
        """
        if zone is None or self.reachable_from is not None:
            return self
        reports_glue = traits_of(self.provider).reports_glue
        listed = list_reported_servers(zone) if reports_glue else _list_name_servers(zone_class)
        own = replace(self, is_on_loopback=True) if _are_on_loopback(listed) else self
        if (declared := declared_reach(zone)) is not None:
            return replace(own, reachable_from=declared)
        if zone.spec.secondary is not None:
            return own

        # If the ZoneClass is missing, or the user may not read it, the status has the core controller's last result.
        reported = zone.status.reachable_from
        is_private = reported is ReachableFrom.PRIVATE_NETWORK if zone_class is None else are_private_servers(listed)
        if is_private and not reports_glue and zone.spec.delegation is None:
            return replace(own, reachable_from=ReachableFrom.PRIVATE_NETWORK)
        if self.group not in (DEFAULT_SERVER_GROUP, None) or zone.spec.catalog:
            return own

        has_report = bool(zone.status.name_servers) or zone.status.provider is not None
        if zone_class is None and not reports_glue:
            is_public = reported is ReachableFrom.INTERNET
            is_undecided = self.is_hosted and not has_report and not is_private
        else:
            is_undecided = reports_glue and not has_report
            known = {name: addresses for name, addresses in listed.items() if addresses or is_local_name(name)}
            is_public = not is_undecided and not are_private_servers(known)
        if is_public:
            return replace(own, reachable_from=ReachableFrom.INTERNET, is_inferred=True)
        return replace(own, is_undecided=is_undecided)

    @property
    def is_hosted(self) -> bool:
        return self.zone_class is None

    @property
    def is_at_cloud(self) -> bool:
        return traits_of(self.provider).is_cloud

    @property
    def is_public(self) -> bool:
        """Whether the whole Internet reaches the zone."""
        return self.reachable_from is ReachableFrom.INTERNET

    @property
    def is_certainly_public(self) -> bool:
        """Whether the zone is at a public cloud, or its owner has declared it to be public."""
        return self.is_public and not self.is_inferred

    @property
    def is_private(self) -> bool:
        """Whether only a private network is known to reach the zone."""
        return self.reachable_from is ReachableFrom.PRIVATE_NETWORK

    @property
    def is_private_cloud_zone(self) -> bool:
        """Whether the ZoneClass has `zoneType: Private`. A VPC's resolver finds such a zone without any delegation."""
        return self.group == PRIVATE_GROUP

    @property
    def may_be_public(self) -> bool:
        """Whether the zone is public, or nothing suggests otherwise. A named server group suggests an internal view."""
        return self.is_public or (self.group == DEFAULT_SERVER_GROUP and not self.is_private)

    def stays_out_of(self, parent: Servers, *, is_established: bool = False) -> bool:
        """Return whether this zone is private and `parent` is public, so that the parent must not publish its data.

        The result is false for two zones on the same name servers, because those servers answer for both zones anyway.
        `is_established` says that the parent has the data already, which only a certainly public parent must give up.
        """
        is_public = parent.is_certainly_public if is_established else parent.is_public
        return self.is_private and is_public and not self.are_shared_with(parent)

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
        return self.group if requested is None or self.is_private_cloud_zone else requested


def declared_reach(zone: Zone) -> ReachableFrom | None:
    """Return where a Zone's spec says that the zone is reachable from, if it does."""
    delegation = zone.spec.delegation
    if zone.spec.reachable_from is None and delegation is not None and delegation.skip_public_parents:
        return ReachableFrom.PRIVATE_NETWORK
    return zone.spec.reachable_from


def list_reported_servers(zone: Zone) -> dict[str, list[str]]:
    """Return the name servers in a Zone's status, each with the addresses that the provider has found in the zone."""
    servers: dict[str, list[str]] = {name: [] for name in zone.status.name_servers}
    for name, address in read_glue(zone.status.provider.data if zone.status.provider is not None else None):
        servers.setdefault(name, []).append(address)
    return servers


def _list_name_servers(zone_class: ZoneClass | None) -> dict[str, list[str]]:
    return parse_name_servers(zone_class.spec.parameters) if zone_class is not None else {}


def parse_name_servers(parameters: object) -> dict[str, list[str]]:
    """Return the addresses of each name server in a ZoneClass's `parameters`. An invalid class can have any shape."""
    servers = {}
    for server in Field("", parameters).child("nameServers").items():
        servers[server.child("name").text or ""] = [each.text or "" for each in server.child("addresses").items()]
    return servers


def are_private_servers(servers: Mapping[str, Collection[str]]) -> bool:
    """Return whether the Internet certainly reaches none of some name servers. `servers` has the addresses of each.

    A server without addresses may be public, unless its name is below a local domain, as ns1.home.arpa is.
    """
    for name, addresses in servers.items():
        has_private_addresses = bool(addresses) and all(
            is_address(each) and is_private_address(each) for each in addresses
        )
        if not is_local_name(name) and not has_private_addresses:
            return False
    return bool(servers)


def _are_on_loopback(servers: Mapping[str, Collection[str]]) -> bool:
    return bool(servers) and all(all(map(is_loopback, addresses or [name])) for name, addresses in servers.items())


def withholds_private_addresses(zone: Zone, servers: Servers) -> bool:
    """Return whether a Zone has the default of `spec.sources.excludeNetworks` that keeps private addresses out.

    The default applies to a public zone, and already to a zone that may be about to become public.
    """
    if zone.spec.sources is not None and zone.spec.sources.exclude_networks is not None:
        return False
    return servers.is_public or servers.is_undecided or is_moving_to_cloud(zone)


def find_withheld(zone: Zone, servers: Servers, targets: Iterable[str]) -> list[str]:
    """Return those of the addresses and host names that a Zone does not take for a new name of a source or included Zone.

    A Zone that lists `private` in `spec.sources.excludeNetworks` gets no less than the default. That entry excludes
    the addresses by itself, also for published names, so only the host names are returned for it.
    """
    if withholds_private_addresses(zone, servers):
        return list(filter(is_private_target, targets))
    if zone.spec.sources is not None and PRIVATE in (zone.spec.sources.exclude_networks or ()):
        return [each for each in targets if is_private_target(each) and not is_address(each)]
    return []


def describe_private(targets: Sequence[str], limit: int) -> str:
    """Return a phrase such as "the private address 10.0.0.5" for a result of `find_withheld`."""
    return f"the private {'address' if all(map(is_address, targets)) else 'target'} {format_list(targets, limit)}"


def find_local_address(addresses: Iterable[str | bytes]) -> str | None:
    """Return the first address that would send each resolver to its own machine or link instead of a name server.

    A public zone never gets such an address as glue. Private addresses do not count, because companies delegate to
    their internal servers on purpose.
    """
    for address in map(ip_address, addresses):
        host = getattr(address, "ipv4_mapped", None) or address
        if host.is_loopback or host.is_unspecified or host.is_link_local:
            return str(address)
    return None


def is_moving_to_cloud(zone: Zone | None) -> bool:
    """Return whether a Zone is moving to a public cloud. A move publishes the records there from its start."""
    move = pending_move(zone) if zone is not None else None
    # No move ends at a private cloud zone, so the provider of the destination is enough to decide.
    return move is not None and move.step is not MoveStep.CANCEL and traits_of(move.provider.name).is_cloud


def explain_contradiction(provider: str, declared: str | None, group: str | None = None) -> str:
    """Return why a Zone at a cloud cannot have `declared` as its `spec.reachableFrom`, or "" if it can.

    `group` is the server group of the Zone's ZoneClass, if that is known.
    """
    if not traits_of(provider).is_cloud:
        return ""
    cloud = provider.partition(".")[0]
    if declared == ReachableFrom.PRIVATE_NETWORK:
        return f"only the ZoneClass can make a zone at {cloud} private, and any other zone there answers the whole Internet"
    if declared == ReachableFrom.INTERNET and group == PRIVATE_GROUP:
        return f"{cloud} answers only in the zone's VPCs, because the ZoneClass has zoneType Private"
    return ""


def may_widen_audience(target: Servers, source: Servers) -> bool:
    """Return whether copying the names of the zone `source` to the zone `target` may show them to further clients."""
    if source.is_certainly_public:
        return False
    if target.is_public:
        return True
    # If neither view of a domain is known to be public, the default server group is the public one by convention.
    if target.group == DEFAULT_SERVER_GROUP and source.group != DEFAULT_SERVER_GROUP:
        return True
    # A provider such as a webhook can be a public service.
    return target.may_be_public and (source.is_private or not target.is_hosted)


class Link(Enum):
    """How the clients of a parent zone get to a child zone."""

    SAME_SERVERS = auto()
    """The parent's name servers also have the child, and answer from the child without a delegation."""
    DELEGABLE = auto()
    """The parent answers for the child's names until the parent has NS records for the child."""
    NONE = auto()
    """The parent does not delegate: the child is in another view or may be, or the parent is a private cloud zone."""


def find_link(parent: Servers, child: Servers, child_view: str | None = None, *, has_cut: bool = False) -> Link:
    """Return how the clients of a parent zone reach a child zone.

    `child_view` is the child's `spec.delegation.serverGroup`. `has_cut` says that the parent has NS records for it.
    """
    if parent.are_shared_with(child):
        return Link.SAME_SERVERS
    return Link.DELEGABLE if can_delegate(parent, child, child_view, has_cut=has_cut) else Link.NONE


def can_delegate(parent: Servers, child: Servers, child_view: str | None = None, *, has_cut: bool = False) -> bool:
    """Return whether a parent zone may publish NS records for a child zone.

    A child in the default server group can be delegated from any group, and any other child only from its own group. If
    the child sets `spec.delegation.serverGroup`, that `child_view` counts as its group. A private cloud zone never
    delegates, and a public zone does not delegate to a private one. `has_cut` says that the parent has the NS records.
    """
    if parent.is_private_cloud_zone or child.stays_out_of(parent, is_established=has_cut):
        return False
    return is_visible(child.view(child_view), parent.group)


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

    That is always so for a private child of a certainly public parent. Otherwise, the result is false if either server group is
    unknown. It is also false for two private cloud zones, which may be attached to the same VPCs although neither
    delegates. `child_view` is the child's `spec.delegation.serverGroup`.
    """
    if child.stays_out_of(parent, is_established=True):  # The result freezes names that the parent has published.
        return True
    if parent.group is None or child.group is None or parent.group == child.group:
        return False
    return find_link(parent, child, child_view, has_cut=True) is Link.NONE


def is_cut_off(parent: Servers, children: Iterable[tuple[Zone, Servers]], *, is_below_private: bool = False) -> bool:
    """Return whether the clients of a parent can reach none of the Zones of one child domain.

    If lab.example.com has only an internal Zone, the clients of the public example.com are cut off from that domain.
    A second, public Zone for lab.example.com connects them again. `children` pairs each Zone with its servers.

    `is_below_private` says that a private zone lies between the parent and the children. The private zone would
    delegate to the children, so only a child on the parent's own name servers can still be reached.
    """
    if is_below_private:
        return not any(parent.are_shared_with(servers) for _, servers in children)
    return all(is_in_other_view(parent, servers, view_of_delegation(zone)) for zone, servers in children)


def view_of_delegation(child: Zone) -> str | None:
    """Return a Zone's `spec.delegation.serverGroup`, if it is set. `find_link` takes this value as `child_view`."""
    return child.spec.delegation.server_group if child.spec.delegation is not None else None


def nearest_above[T](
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


def select_delegating[T](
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


def select_on_path[T](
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
