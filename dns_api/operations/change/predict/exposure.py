"""Find what a change would make public although the user did not enter it for a public zone.

Suppose that `nas` has the address 10.0.0.5 in a hosted zone. The address becomes public if a Zone at Cloudflare
includes that zone, if the zone moves to Cloudflare, or if `nas` becomes a name server that a public parent needs glue
for. All of these show as the same difference between two predicted states, so one check covers them.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from itertools import starmap

from controllers.api.exposed_records import (
    describe_private_data,
    describe_wider_audience,
    include_widens_audience,
    list_private_data,
)
from controllers.api.record_set import RecordSet
from controllers.api.server_group import group_of_class, group_of_zone
from controllers.api.zone import Zone
from controllers.api.zone_tree import Servers, is_moving_to_cloud
from controllers.core.preview.zone_diff import ClusterState
from controllers.core.state.inputs import class_key_of, zone_key_of
from dns_api.operations.change.predict.consequences import Consequences, Settled
from lib.kube.objects import ObjectKey


def find_exposures(consequences: Consequences, entered: Collection[ObjectKey]) -> list[str]:
    """Return a warning for each public Zone that gains private addresses, or starts to include a Zone that is private.

    `entered` are the RecordSets that the user writes on purpose to the Zones that they are in.
    """
    old, new = consequences.old, consequences.new
    candidates = (each for each in new.published.values() if each.key not in entered)
    gained = set(_find_private_addresses(new, candidates))
    before = set(_find_private_addresses(old, old.published.values())) if gained else set()
    known = {record for zone, record in before if _is_certainly_public(old.state.zones[zone], old.state)}
    by_zone: dict[ObjectKey, list[str]] = defaultdict(list)
    for zone, record in sorted(gained):
        stays_inferred = (zone, record) in before and not _is_certainly_public(new.state.zones[zone], new.state)
        if record not in known and not stays_inferred:
            by_zone[zone].append(record)
    includes = sorted(_find_private_includes(new.state) - _find_private_includes(old.state))
    return [*starmap(describe_private_data, by_zone.items()), *starmap(describe_wider_audience, includes)]


def _find_private_addresses(settled: Settled, record_sets: Iterable[RecordSet]) -> Iterator[tuple[ObjectKey, str]]:
    """Yield the Zone, and the name, type and address as text, for each private address or host that a public Zone has."""
    public = {key: zone for key, zone in settled.state.zones.items() if _is_public(zone, settled.state)}
    for record_set in record_sets if public else ():
        if (zone := public.get(zone_key_of(record_set))) is not None:
            yield from ((zone.key, each) for each in list_private_data(zone, [record_set]))


def _find_private_includes(state: ClusterState) -> set[tuple[ObjectKey, ObjectKey]]:
    """Return each Zone that includes a Zone with a narrower audience, together with the included Zone."""
    found = set()
    for zone in state.zones.values():
        included = (
            state.zones.get(ObjectKey(zone.meta.namespace, zone.spec.include.name)) if zone.spec.include else None
        )
        if included is None or _is_certainly_public(included, state):
            continue
        if include_widens_audience(zone, _servers_of(zone, state), _servers_of(included, state)):
            found.add((zone.key, included.key))
    return found


def _is_public(zone: Zone, state: ClusterState) -> bool:
    return _servers_of(zone, state).is_public or is_moving_to_cloud(zone)


def _is_certainly_public(zone: Zone, state: ClusterState) -> bool:
    return _servers_of(zone, state).is_certainly_public or is_moving_to_cloud(zone)


def _servers_of(zone: Zone, state: ClusterState) -> Servers:
    zone_class = state.zone_classes.get(class_key_of(zone))
    group = group_of_class(zone_class) if zone_class is not None else group_of_zone(zone)
    return Servers.of_zone(zone, group, zone_class)
