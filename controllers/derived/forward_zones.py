"""The forward zones that a reverse Zone is derived from, without I/O.

Zones are compared by their ZoneUnits, which record where a zone is served even while its ZoneClass is missing.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from controllers.api.meta import as_list
from controllers.api.server_group import group_of_class
from controllers.api.zone import Zone, count_switched, is_following
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_tree import IF_ON_LAN, Servers, is_visible
from controllers.api.zone_unit import ZoneUnit, ZoneUnitSpec
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP
from lib.zonemodel.hosted_zone import GROUP as HOSTED
from lib.zonemodel.name import Fqdn, OwnerName, relative_to
from lib.zonemodel.reverse import is_reverse_domain


class ServerAddress(NamedTuple):
    """An address that a hosted zone publishes for one of its name servers, without a RecordSet."""

    name: OwnerName
    address: str


@dataclass(frozen=True, slots=True)
class ForwardZone:
    key: ObjectKey
    domain: Fqdn
    servers: tuple[ServerAddress, ...] = ()


@dataclass(frozen=True, slots=True)
class Selection:
    """The selected zones, and a message for each named one that cannot be used."""

    zones: tuple[ForwardZone, ...]
    problems: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Origins:
    """The lookups that show where zones were served before they moved.

    `has_pointers` returns whether the reverse Zone has PTR records from the forward Zone with a name.
    """

    zone: Callable[[ObjectKey], Zone | None]
    zone_class: Callable[[ObjectKey], ZoneClass | None]
    has_pointers: Callable[[str], bool] = lambda _: False

    def share_view(self, reverse: ZoneUnitSpec, forward: ZoneUnitSpec) -> bool:
        """Return whether two zones have the same audience, or had it before a move that kept their server group."""
        group = Servers.of_unit(forward).group
        if group is None or group != Servers.of_unit(reverse).group:
            return False
        own, other = set(self._views_of(reverse)), set(self._views_of(forward))
        if any(each.group is not None for each in own & other):
            return True
        is_unknown = any(each.group is None for each in own | other)
        return is_unknown and self.has_pointers(forward.zone.ref.name)

    def may_disclose(self, reverse: ZoneUnitSpec, forward: ZoneUnitSpec, view_count: int) -> bool:
        """Return whether PTR records could show the names of a forward zone in another view to the wrong clients.

        `view_count` is the number of Zones that have the forward zone's domain.
        """
        own, other = self._servers_of(reverse), self._servers_of(forward)
        if other.is_certainly_public:
            return False
        # If a domain has several views, any view that is not known to be public can be the internal one.
        may_be_internal = not is_visible(other.group, DEFAULT_SERVER_GROUP) or view_count > 1
        return may_be_internal or other.stays_out_of(own, is_established=self.has_pointers(forward.zone.ref.name))

    def is_refused_by_default(self, reverse: ZoneUnitSpec, forward: ZoneUnitSpec) -> bool:
        """Return whether a reverse zone that is public only by default keeps a private forward zone's names out."""
        own, other = self._servers_of(reverse), self._servers_of(forward)
        return own.is_inferred and other.stays_out_of(own) and is_visible(other.group, DEFAULT_SERVER_GROUP)

    def _servers_of(self, spec: ZoneUnitSpec) -> Servers:
        zone_class = self.zone_class(spec.zone.zone_class_ref.key)
        return Servers.of_unit(spec).serving(self.zone(spec.zone.ref.key), zone_class)

    def _views_of(self, spec: ZoneUnitSpec) -> Iterator[Servers]:
        """Yield a zone's current and earlier views. That of a hosted class is unknown once the class is deleted."""
        yield Servers.of_unit(spec)
        zone = self.zone(spec.zone.ref.key)
        if zone is None or not zone.spec.moves:
            return
        for place in zone.spec.places[: count_switched(zone.spec, zone.status)]:
            key = place.zone_class_ref.resolve_key(zone.meta.namespace)
            servers = Servers.build(place.provider.name, spec.zone.group, key)
            if not servers.is_hosted:
                yield servers
            elif (zone_class := self.zone_class(key)) is None:
                yield replace(servers, group=None)
            elif group_of_class(zone_class) == servers.group:
                yield servers


def select_forward_zones(reverse: Zone, main_units: Sequence[ZoneUnit], origins: Origins) -> Selection | None:
    """Return the zones that `spec.reverse` selects, or None while it is unknown where the reverse Zone is served.

    `main_units` has part 0 of every zone in its namespace.
    """
    specs = {unit.spec.zone.ref.name: unit.spec for unit in main_units}
    own = specs.get(reverse.meta.name)
    if own is None or own.has_unknown_group:
        return None
    named = reverse.spec.reverse.zones if reverse.spec.reverse is not None else None
    views_per_domain = Counter(spec.zone.domain_name for spec in specs.values())
    zones, problems = [], []
    for name in sorted(specs if named is None else set(named)):
        spec = specs.get(name)
        if spec is None:
            problems.append(f"Zone {name} in spec.reverse.zones does not exist or is not accepted.")
        elif not _has_address_records(spec):
            if named is not None:
                problems.append(f"Zone {name} in spec.reverse.zones is a reverse, secondary or catalog zone.")
        elif origins.share_view(own, spec) or (
            named is not None and not origins.may_disclose(own, spec, views_per_domain[spec.zone.domain_name])
        ):
            servers = tuple(_server_addresses(spec, origins.zone_class(spec.zone.zone_class_ref.key)))
            zones.append(ForwardZone(spec.zone.ref.key, Fqdn(spec.zone.domain_name), servers))
        elif named is not None:
            problem = (
                f"Zone {name} in spec.reverse.zones belongs to another view, so its names may be private. "
                "Select a Zone that has the same name servers as this one."
            )
            problems.append(f"{problem} {IF_ON_LAN}" if origins.is_refused_by_default(own, spec) else problem)
    return Selection(tuple(zones), tuple(problems))


def _has_address_records(spec: ZoneUnitSpec) -> bool:
    zone = spec.zone
    return not (is_reverse_domain(zone.domain_name) or zone.catalog or is_following(zone.secondary))


def _server_addresses(spec: ZoneUnitSpec, zone_class: ZoneClass | None) -> Iterator[ServerAddress]:
    """Yield the addresses in `parameters.nameServers`. A class that bypassed admission can have any shape."""
    if spec.provider.name != HOSTED or zone_class is None or spec.zone.find_class_mismatch(zone_class):
        return
    for server in as_list((zone_class.spec.parameters or {}).get("nameServers")):
        if not isinstance(server, Mapping):
            continue
        if name := relative_to(Fqdn(str(server.get("name"))), Fqdn(spec.zone.domain_name)):
            yield from (ServerAddress(name, str(each)) for each in as_list(server.get("addresses")))
