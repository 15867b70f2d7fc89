"""Find private zones on the name servers of public ones. `controllers.api.zone_tree` decides which a zone is."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress

from controllers.api.zone import ReachableFrom
from controllers.api.zone_tree import Servers
from dns_api.operations.read.objects import StoredZone, servers_of
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import EVERYTHING, mentioning
from dns_api.operations.read.store import short_name
from lib.kube.errors import Forbidden
from lib.zonemodel.name import ancestors


def find_exposed_zones(zones: Sequence[tuple[StoredZone, Servers]]) -> Iterator[tuple[StoredZone, StoredZone]]:
    """Yield each private Zone whose name servers also serve a public Zone, together with one such public Zone."""
    certain = {servers: zone for zone, servers in zones if servers.is_certainly_public}
    inferred = {(servers, str(zone.domain)): zone for zone, servers in zones if servers.is_inferred}
    for zone, servers in zones:
        if not servers.is_private or servers.group is None:
            continue
        # A zone that is public only by default counts if it is a parent. Any other is more likely a trial or an example.
        parents = (inferred.get((servers, each)) for each in ancestors(zone.domain))
        if public := certain.get(servers) or next(filter(None, parents), None):
            yield zone, public


def describe_exposed_zone(private: StoredZone, public: StoredZone) -> tuple[str, str]:
    """Return the problem and the fix for a result of `find_exposed_zones`."""
    name = short_name(private.key)
    problem = f"the name servers of the public Zone {short_name(public.key)} also answer for the private Zone {name}"
    declare = f"if it is public too, run `dns-api zone set {private.key} --reachable-from internet`"
    return problem, f"to hide Zone {name}, create or move it with --server-group; {declare}"


async def warn_of_exposed_zones(reader: Reader, changed: Sequence[tuple[StoredZone, Servers]]) -> list[str]:
    """Return warnings if the `changed` Zones put private and public Zones on the same name servers. Raises KubeError."""
    # A Zone at another provider counts only with the field, because all zones of one cloud class are of one kind.
    changed = [
        (zone, each) for zone, each in changed if zone.spec.reachable_from or (each.is_hosted and each.is_private)
    ]
    if not changed:
        return []
    # Most self-hosted zones are private, so search for the few public ones if that is enough.
    has_public = any(servers.is_public for _, servers in changed)
    stored: list[StoredZone] = []
    with suppress(Forbidden):
        stored = await reader.list_zones(EVERYTHING if has_public else mentioning([ReachableFrom.INTERNET.lower()]))
    keys = {zone.key for zone, _ in changed}
    # The changed Zones come last, so that `find_exposed_zones` names them in preference to another public Zone.
    zones = [*((each, servers_of(each)) for each in stored if each.key not in keys), *changed]
    pairs = (pair for pair in find_exposed_zones(zones) if any(each.key in keys for each in pair))
    return ["; ".join(describe_exposed_zone(*pair)) for pair in pairs]
