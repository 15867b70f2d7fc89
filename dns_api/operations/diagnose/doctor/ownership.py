"""The check of what Zones report about ownership tracking."""

from collections.abc import AsyncIterator, Iterator

from dns_api.operations.diagnose.doctor.report import failed, ok, warning
from dns_api.operations.diagnose.doctor.zones import scan_zones
from dns_api.operations.diagnose.finding import Finding
from dns_api.operations.diagnose.runbook import load_runbook
from dns_api.operations.read.orphans import TrackedPlace, tracked_places
from dns_api.operations.read.reader import Reader


async def check_ownership(reader: Reader) -> AsyncIterator[Finding]:
    """Report each place where tracking does not work, or that has orphaned records."""
    async for zone in scan_zones(reader):
        for place in tracked_places(zone):
            for finding in _evaluate(place):
                yield finding


def _evaluate(place: TrackedPlace) -> Iterator[Finding]:
    subject, ownership = f"zones/{place.zone.key}", place.ownership
    if ownership.problem is not None:
        _, action = load_runbook()[ownership.problem.reason]
        yield failed("ownership", subject, place.problem, action)
    if place.orphans:
        yield warning("ownership", subject, place.orphans, place.orphans_fix)
    if not place.problem and not place.orphans:
        yield ok("ownership", subject, f"{place.title} has no orphaned records")
