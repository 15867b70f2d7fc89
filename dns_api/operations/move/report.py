"""The progress of a move, and what its owner must do next."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from controllers.api.move import MovePhase, MoveStep
from controllers.api.traits import traits_of
from controllers.api.zone import pending_move
from dns_api.operations.move.outside import Outside, describe_stale, describe_unimported
from dns_api.operations.move.places import Side, read_active, read_standby
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.moves import current_status, describe_move
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.registrar import Delegation
from dns_api.operations.zones.connection import uses_own_server
from dns_api.operations.zones.parent import has_automatic_delegation
from dns_api.operations.zones.unmanaged import Unmanaged


@dataclass(frozen=True, slots=True)
class MoveReport:
    """The state of a Zone's latest move.

    Attributes:
        is_open: The owner has yet to finish or cancel it.
        is_ready: It can be finished, once a manual delegation has been changed.
        delegation: What to enter at the registrar. None while that is not safe, or if nothing must be entered.
    """

    summary: str
    problems: Sequence[str]
    is_open: bool
    is_ready: bool = False
    warnings: Sequence[str] = ()
    delegation: Delegation | None = None


def require_move(zone: StoredZone) -> None:
    if not describe_move(zone):
        raise CommandError(
            f"zone {zone.domain} is not being moved", cli_fix="start with --provider, --zone-class or --server-group"
        )


async def report_move(reader: Reader, zone: StoredZone) -> MoveReport:
    """Combine the Zone's status with what only a client can find out. Raises CommandError if it has no move."""
    require_move(zone)
    status = current_status(zone)
    pending = pending_move(zone)
    is_open = pending is not None and pending.step is MoveStep.PREPARE
    report = MoveReport(describe_move(zone), status.problems if status else (), is_open)
    is_published = status is not None and status.phase is MovePhase.READY and not status.problems
    if is_open and is_published:
        return await _check_readiness(reader, zone, report)
    return report


async def _check_readiness(reader: Reader, zone: StoredZone, report: MoveReport) -> MoveReport:
    """Complete the report of a move whose RecordSets are all published at the new place.

    The move controller copies only RecordSets. Either place can also have records that were made by hand.
    """
    new = await read_standby(reader.client, zone)
    if new is None:
        note = "The same servers keep answering. If their names change, update a manual delegation after you finish."
        return replace(report, summary=f"{report.summary} {note}", is_ready=True)

    old = await read_active(reader.client, zone)
    outside = await Outside.open(reader, zone)
    at_new = await outside.find_undeclared(new) or Unmanaged()
    warnings = [describe_stale(new, at_new.hand_made)] if at_new.hand_made else []
    lost = await _find_lost(outside, old, at_new)
    if lost is None:
        warnings += await describe_unimported(reader.client, old, None)
    elif lost.names:
        summary = f"{zone.domain} is published at {new.location}, but some records would stay behind."
        report = replace(report, summary=summary)
        unimported = await describe_unimported(reader.client, old, lost)
        if uses_own_server(old.zone):
            return replace(report, warnings=warnings, problems=unimported)
        # A cloud can have records that cannot be imported or deleted, so only the owner can decide about those.
        warnings += unimported
    delegation = None if has_automatic_delegation(zone) else await outside.read_delegation(new)
    return replace(report, is_ready=True, warnings=warnings, delegation=delegation)


async def _find_lost(outside: Outside, old: Side, at_new: Unmanaged) -> Unmanaged | None:
    """Return the records without a RecordSet that only the old place has, or None if that place cannot be listed."""
    if traits_of(old.zone.spec.provider.name).has_only_declared_records:
        return Unmanaged()
    at_old = await outside.find_undeclared(old)
    if at_old is None:
        return None
    # The new place can have some of them from an earlier move, or as copies made by hand. Those do not go offline.
    return at_old.without(set(at_new.names))
