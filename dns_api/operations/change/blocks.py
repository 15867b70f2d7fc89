"""Finding out whether the change guard or deletion protection has blocked the writes of this command.

The Zone's status cannot tell: tenants may not read it, and it may describe an earlier change that is still held. So
each RecordSet's own status decides. A RecordSet whose deletion is held shows that status once, and is then gone like
any other. If it goes before the command's watch has begun, the ZoneUnits still show that its records are served.
"""

import asyncio
from collections.abc import Awaitable, Sequence
from contextlib import suppress
from typing import Final

from controllers.api.condition import ConditionType
from controllers.api.deletion_protection import blocks_record_sets
from controllers.api.group import RECORD_SETS, ZONES
from dns_api.operations.output.errors import UnconfirmedError
from dns_api.operations.read.conditions import WaitState
from dns_api.operations.read.held import list_held_deletions
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader, fetch_zone
from dns_api.operations.read.store import StoredRecordSet
from dns_api.operations.read.waiting import wait_for
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound
from lib.kube.objects import Manifest, ObjectKey, ReadOnlyManifest

_REPORT_TIMEOUT_S: Final = 2
"""The manager writes the statuses of a Zone and of its RecordSets at the same time, so either can arrive first."""


def unconfirmed_error(zone: ObjectKey, message: str) -> UnconfirmedError:
    return UnconfirmedError(
        f"the change is saved but needs confirmation; run `dns-api zone confirm {zone}`\n  {message}"
    )


class BlockObserver:
    """An observer of the RecordSets that a command waits for. Pass `observe` to the wait."""

    def __init__(self) -> None:
        self._blocked: StoredRecordSet | None = None
        self._is_blocked = asyncio.Event()
        self._seen: set[str] = set()

    def observe(self, obj: ReadOnlyManifest) -> None:
        record = StoredRecordSet(obj)
        self._seen.add(obj["metadata"]["uid"])
        if obj.get("kind") == RECORD_SETS.kind and record.awaits_confirmation:
            self._blocked = record
            self._is_blocked.set()

    async def cut_short[T](self, waiting: Awaitable[T]) -> T | None:
        """Return the result of `waiting`, or None as soon as a RecordSet is blocked."""
        served, blocked = asyncio.ensure_future(waiting), asyncio.create_task(self._is_blocked.wait())
        try:
            await asyncio.wait((served, blocked), return_when=asyncio.FIRST_COMPLETED)
            return served.result() if served.done() else None
        finally:
            served.cancel()
            blocked.cancel()
            await asyncio.gather(served, blocked, return_exceptions=True)

    async def require_none(
        self, client: Client, zones: Sequence[StoredZone], deleted: Sequence[StoredRecordSet]
    ) -> None:
        """Raise UnconfirmedError if a write was blocked. `zones` are as the command read them before its writes."""
        readable = {each.key: each for each in zones if each.is_readable}
        if (blocked := self._blocked) is not None:
            zone, accepted = readable.get(blocked.zone_key), blocked.conditions.find(ConditionType.ACCEPTED)
            if zone is not None and (message := await _read_report(client, zone)):
                raise unconfirmed_error(zone.key, message)
            fix = f"the Zone's owner can run `dns-api zone confirm {blocked.zone_key}`"
            raise UnconfirmedError(
                f"the change is saved but needs confirmation; {fix}\n  {accepted and accepted.message}"
            )
        unseen = {each.meta.uid: each.zone_key for each in deleted if each.meta.uid not in self._seen}
        for key in sorted(readable.keys() & unseen.values()):
            with suppress(Forbidden, NotFound):
                zone = await fetch_zone(client, key)
                held = await list_held_deletions(Reader(client, key.namespace), [zone])
                if zone.status.blocked_change and any(each["metadata"]["uid"] in unseen for each in held):
                    raise unconfirmed_error(key, zone.status.blocked_change.with_instructions())


async def _read_report(client: Client, earlier: StoredZone) -> str:
    """Return the Zone's message about its blocked RecordSets, which has their count, or empty text if it has none."""
    message = ""

    def check(obj: Manifest | None) -> WaitState:
        nonlocal message
        blocked = StoredZone.parse(obj).status.blocked_change if obj else None
        if blocked is None or not blocks_record_sets(blocked):
            return WaitState(False)
        message = blocked.with_instructions()
        return WaitState(blocked != earlier.status.blocked_change)

    with suppress(Forbidden):
        await wait_for(client, ZONES, [earlier.manifest], check, _REPORT_TIMEOUT_S)
    return message
