"""Polling of the record changes that have not reached all of the service's name servers. See ADR 0032."""

from dataclasses import dataclass

from controllers.providers.shared.lifecycle.abilities import Propagation


@dataclass(slots=True)
class AwaitedChange:
    """A zone's oldest change that has not reached all name servers of the DNS service.

    The reconciler keeps this object in memory, so that it can poll the change without loading the zone's items.
    """

    propagation: Propagation
    change_id: str
    is_finished: bool = False

    async def poll(self) -> None:
        """Update `is_finished`. Raises ProviderError."""
        self.is_finished = not await self.propagation.is_pending(self.change_id)


async def drop_finished(
    propagation: Propagation | None, change_ids: tuple[str, ...], awaited: AwaitedChange | None
) -> tuple[str, ...]:
    """Poll `change_ids`, oldest first, and drop the IDs before the first change that is pending. Raises ProviderError.

    The later changes are not polled, and count as pending too. So a RecordSet that was edited twice needs to save only
    the ID of its second change.
    """
    if propagation is None:
        return ()
    finished_id = awaited.change_id if awaited is not None and awaited.is_finished else None
    for index, change_id in enumerate(change_ids):
        if change_id != finished_id and await propagation.is_pending(change_id):
            return change_ids[index:]
    return ()
