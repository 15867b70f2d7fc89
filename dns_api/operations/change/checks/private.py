"""Checks for the private data that a change makes public."""

from __future__ import annotations

from collections.abc import AsyncIterator

from controllers.api.server_group import PRIVATE_GROUP
from dns_api.operations.change.checks.evidence import Evidence
from dns_api.operations.change.concern import Concern, Severity
from dns_api.operations.change.proposal import Fate
from dns_api.operations.input.classless import is_private_reverse_zone
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.objects import servers_of
from dns_api.operations.read.reach import warn_of_exposed_zones
from dns_api.operations.read.selection import below_domains


async def public_reverse_zones(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn that a reverse zone for private addresses is in the default server group, which may be public.

    The warning is given when the change creates a Zone in a different server group, such as an internal view.
    """
    for group in sorted({each.server_group for each in evidence.having(Fate.CREATED)} - {"", PRIVATE_GROUP}):
        for zone in await evidence.read_zones(below_domains(["arpa"])):
            if is_hosted(zone) and servers_of(zone).may_be_public and is_private_reverse_zone(zone.domain):
                fix = f"if those are public, move it to the server group {group}"
                yield Concern(f"the private reverse zone {zone.domain} stays on the default name servers; {fix}")


async def private_zones_on_public_servers(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if the change writes a public or private Zone, and the same name servers have a Zone of the other kind."""
    written = [(each.zone, each.servers) for each in evidence.effects if each.fate is Fate.CREATED or each.zone_class]
    for text in await warn_of_exposed_zones(evidence.reader, written):
        yield Concern(text)


async def private_data(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if a public Zone is predicted to get private addresses or names that the user did not enter for it."""
    for text in evidence.prediction.exposures:
        yield Concern(text, Severity.EXPOSURE)
    if evidence.prediction.is_partial:
        yield Concern("the preview is partial: you cannot list all related Zones, whose records may change too")
