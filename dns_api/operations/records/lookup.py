"""Reading only as much of a zone as the edit of one name needs."""

from collections.abc import Awaitable, Callable, Collection, Sequence

from controllers.api.group import RECORD_SETS
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.change.records import split_replacements
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader, get_optional
from dns_api.operations.read.store import Record, list_records


async def propose_at_names(
    reader: Reader,
    zone: StoredZone,
    names: Collection[str],
    propose: Callable[[Sequence[Record]], Awaitable[Proposal]],
) -> Proposal:
    """Call `propose` with the zone's records at the relative `names`, from which it builds a `ZoneEditor`.

    The editor gives a new RecordSet an object name that none of its records has. If a RecordSet of another DNS name has
    that object name, `propose` is called again with all records.
    """

    async def propose_with(selected: Collection[str] | None) -> Proposal:
        listed = await reader.list_record_sets([zone.key], names=selected)
        return await propose(await list_records(reader.client, [zone], reader.namespace, listed))

    proposal = await propose_with(names)
    for change in split_replacements(proposal.changes):
        if change.old is None and await get_optional(reader.client, RECORD_SETS, change.record.key):
            return await propose_with(None)
    return proposal
