"""Waiting until a change to records takes effect."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from typing import Final

from controllers.api.deletion_protection import blocks_record_sets
from controllers.api.group import ZONES
from controllers.api.zone import BlockCause
from dns_api.operations.change.blocks import BlockObserver, unconfirmed_error
from dns_api.operations.change.bulk import MAX_CONCURRENT_WRITES
from dns_api.operations.change.proposal import Wait
from dns_api.operations.change.records import Change, discard_rejected, wait_for_changes
from dns_api.operations.output.errors import CommandError, NotInEffectError, RefusedError, UnconfirmedError
from dns_api.operations.output.notices import inform
from dns_api.operations.output.progress import ProgressCallback, ignore_progress
from dns_api.operations.read.conditions import WaitState
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import fetch_zone
from dns_api.operations.read.store import blocks_record_changes, guard_message
from dns_api.operations.read.waiting import Refusal, wait_for
from lib.base.ratelimit import map_concurrently
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound
from lib.kube.objects import Manifest

PROGRESS_DELAY_S: Final = 3
_SETTLE_S: Final = 5


async def with_progress[T](waiting: Awaitable[T]) -> T:
    notice = "waiting for the provider; Ctrl-C stops waiting but keeps the change"
    timer = asyncio.get_running_loop().call_later(PROGRESS_DELAY_S, inform, notice)
    try:
        return await waiting
    finally:
        timer.cancel()


def wait_error(problems: Sequence[str], *, discarded: bool = False) -> CommandError:
    if discarded:
        return CommandError("\n  ".join(["the change was rejected", *problems]))
    summary = "the change is saved but has not taken effect; see `dns-api doctor`"
    return unmet_error("\n  ".join([summary, *problems]), problems)


def unmet_error(message: str, problems: Sequence[str]) -> NotInEffectError:
    """Return the error for the `problems` from `wait_for`, which tells a rejection from a delay."""
    return RefusedError(message) if any(isinstance(each, Refusal) for each in problems) else NotInEffectError(message)


def as_wait(find_problems: Callable[[float], Awaitable[list[str]]]) -> Wait:
    """Turn a function that waits and returns a list of problems into a Wait, which raises if there are problems.

    `find_problems` takes a timeout in seconds, and returns a message for each thing that is not in effect.
    """

    async def wait(timeout_s: float) -> None:
        if problems := await find_problems(timeout_s):
            raise wait_error(problems)

    return wait


async def wait_for_all(waits: Sequence[Callable[[], Awaitable[None]]]) -> None:
    """Run several waits concurrently, and raise their errors as one error after all have finished.

    A failed wait does not cancel the rest, because each wait may still have to delete objects that were rejected.
    """

    async def attempt(wait: Callable[[], Awaitable[None]]) -> CommandError | None:
        try:
            await wait()
        except CommandError as error:
            return error
        return None

    errors = [each for each in await map_concurrently(attempt, waits, MAX_CONCURRENT_WRITES) if each]
    if len(errors) == 1:
        raise errors[0]
    if errors:
        message = "\n".join(map(str, errors))
        if not all(isinstance(each, NotInEffectError) for each in errors):
            raise CommandError(message)
        kinds = (kind for kind in (RefusedError, UnconfirmedError) if any(isinstance(each, kind) for each in errors))
        raise next(kinds, NotInEffectError)(message)


async def wait_unless_blocked(
    client: Client,
    zone: StoredZone,
    written: Sequence[Change],
    timeout_s: float,
    *,
    discard: bool = False,
    on_progress: ProgressCallback = ignore_progress,
) -> None:
    """Wait until the `written` changes are served.

    Raises CommandError on a timeout or rejection, or as soon as a safeguard blocks the changes. With `discard`,
    new RecordSets that the core controller has rejected are deleted again.
    """
    blocks = BlockObserver()
    served = wait_for_changes(client, written, timeout_s, on_progress, blocks.observe)
    problems = await unless_blocked(client, zone, blocks.cut_short(served), timeout_s, of_record_sets=False)
    await blocks.require_none(client, [zone], [each.record for each in written if not each.new])
    if problems:
        discarded = await discard_rejected(client, written) if discard else []
        if discarded and len(written) > len(discarded):
            raise CommandError("\n  ".join(["the change is saved, except for these records:", *problems]))
        raise wait_error(problems, discarded=bool(discarded))


async def unless_blocked[T](
    client: Client, zone: StoredZone, waiting: Awaitable[T], timeout_s: float, *, of_record_sets: bool = True
) -> T:
    """Return the result of `waiting`, but stop early if the Zone reports a change that a user must confirm.

    Raises NotInEffectError in that case, with the command that confirms the change. A caller that knows its RecordSets
    asks those instead, and turns `of_record_sets` off. The Zone may also be reporting someone else's change.
    """
    served = asyncio.ensure_future(waiting)
    blocked = asyncio.create_task(_find_block(client, zone, timeout_s, of_record_sets=of_record_sets))
    try:
        await asyncio.wait((served, blocked), return_when=asyncio.FIRST_COMPLETED)
        if not served.done() and (message := blocked.result()):
            raise unconfirmed_error(zone.key, message)
        return await served
    finally:
        served.cancel()
        blocked.cancel()
        await asyncio.gather(served, blocked, return_exceptions=True)


async def _find_block(client: Client, zone: StoredZone, timeout_s: float, *, of_record_sets: bool) -> str:
    """Wait until a Zone's status reports a new blocked change, and return the message about that change.

    Return an empty string if nothing is blocked at the end of the wait, or if the user cannot watch the Zone.
    """

    def describe(obj: Manifest | None) -> str:
        if obj is None or not blocks_record_changes(obj):
            return ""
        is_ignored = not of_record_sets and blocks_record_sets(StoredZone.parse(obj).status.blocked_change)
        return "" if is_ignored else guard_message(obj)

    def is_blocked(obj: Manifest | None) -> WaitState:
        return WaitState(describe(obj) not in ("", guard_message(zone.manifest)))

    if not zone.is_readable:
        return ""
    with suppress(Forbidden, NotFound):
        await wait_for(client, ZONES, [zone.manifest], is_blocked, timeout_s)
        seen, current = None, await fetch_zone(client, zone.key)
        # A new child zone is blocked while it lacks names that its parent has. That ends by itself if the RecordSets
        # for these names are still being admitted. So report the block only once the status stops changing.
        while lacks_names(current) and current.status.blocked_change != seen:
            seen = current.status.blocked_change
            await asyncio.sleep(_SETTLE_S)
            current = await fetch_zone(client, zone.key)
        return describe(current.manifest)
    return ""


def lacks_names(zone: StoredZone) -> bool:
    """Return whether a child zone is blocked because it lacks names that its parent has, and would hide them."""
    return zone.status.blocked_change is not None and zone.status.blocked_change.cause is BlockCause.HIDDEN_NAMES
