"""Checks for the private data that a change makes public."""

from collections.abc import AsyncIterator
from contextlib import suppress
from typing import Final

from controllers.api.exposed_records import describe_public_reverse_zone
from controllers.api.exposed_zones import ExposedZone, ServedZone, find_newly_exposed_zones
from controllers.api.server_group import PRIVATE_GROUP
from controllers.api.zone_tree import Servers, declared_reach
from dns_api.operations.change.checks.evidence import Evidence
from dns_api.operations.change.concern import Concern, Severity
from dns_api.operations.change.proposal import Effect, Fate
from dns_api.operations.read.glue import read_zone_class
from dns_api.operations.read.objects import servers_of
from dns_api.operations.read.reach import read_neighbors
from dns_api.operations.read.selection import below_domains
from lib.base.text import pluralize
from lib.kube.errors import Forbidden

_MAX_LISTED: Final = 5


async def public_reverse_zones(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn that a reverse zone for private addresses is in the default server group, which may be public.

    The warning is given when the change creates a Zone in a different server group, such as an internal view.
    """
    for group in sorted({each.server_group for each in evidence.having(Fate.CREATED)} - {"", PRIVATE_GROUP}):
        for zone in await evidence.read_zones(below_domains(["arpa"])):
            if found := describe_public_reverse_zone(zone.domain, servers_of(zone), group):
                yield Concern("; ".join(found))


async def private_zones_on_public_servers(evidence: Evidence) -> AsyncIterator[Concern]:
    """Ask before the change puts a private Zone and a public Zone on the same name servers."""
    found = [await _find_served_zone(evidence, effect) for effect in evidence.effects]
    # All zones of one class at a cloud are of one kind.
    written = [each for each in found if each is not None and not each.servers.is_at_cloud]
    exposed: list[ExposedZone] = []
    with suppress(Forbidden):  # A check must not fail for lack of a permission that the change does not need.
        exposed = find_newly_exposed_zones(await read_neighbors(evidence.reader, written), written)
    for each in exposed[:_MAX_LISTED]:
        yield Concern(f"{each.describe()}; {each.advise()}", Severity.EXPOSURE)
    if further := exposed[_MAX_LISTED:]:
        yield Concern(f"the same applies to {pluralize(len(further), 'more private Zone')}", Severity.EXPOSURE)


async def _find_served_zone(evidence: Evidence, effect: Effect) -> ServedZone | None:
    """Return a Zone as it will be, if the effect can change whether that zone is public or private."""
    if effect.fate is Fate.CREATED or effect.zone_class is not None:
        return ServedZone(effect.zone.key, effect.servers)
    if effect.versions is None:
        return None
    old, new = effect.versions
    if declared_reach(old) == declared_reach(new) and old.spec.delegation == new.spec.delegation:
        return None
    zone_class = await read_zone_class(evidence.reader.client, new)
    return ServedZone(new.key, Servers.of_zone(new, servers_of(old).group, zone_class))


async def private_data(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if a public Zone is predicted to get private addresses or names that the user did not enter for it."""
    for text in evidence.prediction.exposures:
        yield Concern(text, Severity.EXPOSURE)
    if evidence.prediction.is_partial:
        yield Concern("the preview is partial: you cannot list all related Zones, whose records may change too")
