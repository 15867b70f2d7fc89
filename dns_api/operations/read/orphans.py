"""What a Zone's status says about ownership tracking, at its active place and at the destination of a move."""

from dataclasses import dataclass

from controllers.api.ownership import OwnershipStatus, format_orphans
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.read.objects import StoredZone
from lib.base.text import pluralize


@dataclass(frozen=True, slots=True)
class TrackedPlace:
    """A place of a Zone that tracks ownership."""

    zone: StoredZone
    ownership: OwnershipStatus
    is_destination: bool = False

    @property
    def title(self) -> str:
        return f"the destination of the move of {self.zone.domain}" if self.is_destination else self.zone.domain

    @property
    def problem(self) -> str:
        """Why tracking does not work, with the fix. It is empty if it does."""
        problem = self.ownership.problem
        if problem is None:
            return ""
        return escape_line(f"Ownership tracking does not work for {self.title} ({problem.reason}). {problem.message}")

    @property
    def orphans(self) -> str:
        """The orphaned records. It is empty if there are none."""
        count = self.ownership.orphan_count
        if not count:
            return ""
        listed = format_orphans(self.ownership)
        return escape_line(f"Nothing declares {pluralize(count, 'record set')} of ours in {self.title}: {listed}.")

    @property
    def orphans_fix(self) -> str:
        removal = "delete them at the provider"
        if self.ownership.removal_token:
            removal = f"remove them with `dns-api zone confirm {self.zone.key} --remove-orphans`"
        release = f"dns-api ownership release --owner {self.ownership.owner_id} --name NAME"
        return escape_line(
            f"Declare them again, {removal}, or keep them without an owner with `{release}` and the flags that "
            "select the provider's zone. "
            "During a rebuild, wait until everything is applied."
        )


def tracked_places(zone: StoredZone) -> list[TrackedPlace]:
    """Return the places that track ownership. The destination of a move comes first, because the move waits for it."""
    places = []
    standby = zone.status.move.standby if zone.status.move is not None else None
    if standby is not None and standby.ownership is not None:
        places.append(TrackedPlace(zone, standby.ownership, is_destination=True))
    if zone.status.ownership is not None:
        places.append(TrackedPlace(zone, zone.status.ownership))
    return places
