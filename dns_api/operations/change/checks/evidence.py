"""The input of every check: the effects of a change, and the objects around it."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from controllers.api.zone_tree import nearest_above
from dns_api.operations.change.predict.result import Prediction
from dns_api.operations.change.proposal import Effect, Fate
from dns_api.operations.change.records import Change
from dns_api.operations.read.apex import read_copied_records
from dns_api.operations.read.objects import StoredZone, servers_of
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import Selection, with_domain
from dns_api.operations.read.store import ObjectStatus, Record, is_refused, list_records
from lib.kube.errors import Forbidden
from lib.zonemodel.name import with_ancestors

MAX_LISTED: Final = 20


@dataclass(frozen=True, slots=True)
class Evidence:
    """The input of a check: the effects of the change, and a reader for the current objects.

    Attributes:
        prediction: The manager's expected response. Empty if the review made no prediction.
        is_linted: Whether the operation has already reported likely mistakes in the records, as an import does.
        is_declared: Whether the user applies manifests. The advice must then not be a command that edits records.
    """

    reader: Reader
    effects: Sequence[Effect]
    prediction: Prediction
    is_linted: bool
    is_declared: bool = False

    def having(self, *fates: Fate) -> list[Effect]:
        return [each for each in self.effects if each.fate in fates]

    @property
    def changes(self) -> list[Change]:
        return [change for effect in self.effects for change in effect.changes]

    async def read_zones(self, where: Selection) -> list[StoredZone]:
        """Return the matching Zones that the user can see, and an empty list if the user may not list Zones.

        A check must not fail for lack of a permission that the change itself does not need.
        """
        with suppress(Forbidden):
            return await self.reader.list_zones(where)
        return []

    async def read_parents(self, child: Effect) -> list[StoredZone]:
        """Return the parents whose names a new child takes over. A public parent keeps those below a private child."""
        parents = find_parents(child, await self.read_zones(with_domain(with_ancestors([child.zone.domain]))))
        return [each for each in parents if not child.servers.stays_out_of(servers_of(each))]

    async def read_answers(self, parent: StoredZone, child: Effect) -> list[Record]:
        """Return the records of a parent that a new child can hide. A secondary parent has them in its copy."""
        if parent.spec.secondary is None:
            return await self.read_records(parent)
        # A secondary zone gets no delegation from dns-api, so only a child on the same servers takes names from it.
        is_neighbor = servers_of(parent).are_shared_with(child.servers)
        return await read_copied_records(self.reader.client, parent) if is_neighbor else []

    async def read_records(self, zone: StoredZone) -> list[Record]:
        """Return the records that a zone publishes now, as far as the user can see them."""
        with suppress(Forbidden):
            listed = await self.reader.list_record_sets([zone.key])
            records = await list_records(self.reader.client, [zone], self.reader.namespace, listed)
            return [each for each in records if each.status is not ObjectStatus.DELETING and not each.is_unpublished]
        return []


def find_parents(child: Effect, zones: Sequence[StoredZone]) -> list[StoredZone]:
    """Return the Zones that now answer for the names of the new zone `child`, for clients in the child's view.

    These are the nearest enclosing Zones in the child's server group. Return no Zones if that group already has a Zone
    for the child's domain.
    """

    def group_of(zone: StoredZone) -> str | None:
        # If the user cannot read a Zone, its server group is unknown. Assume that the Zone is in the child's group.
        return servers_of(zone, group_if_unreadable=child.server_group).group

    def in_view_at(domain: str) -> list[StoredZone]:
        accepted = (each for each in zones if each.domain == domain and not is_refused(each))
        return [each for each in accepted if group_of(each) == child.server_group]

    if in_view_at(child.zone.domain):
        return []
    return list(nearest_above(child.zone.domain, in_view_at, group_of))
