"""Pausing the controllers for a restore. `controllers/api/pause.py` describes the two states of the Lease."""

import asyncio
from collections.abc import AsyncIterator, Iterable, Sequence
from contextlib import asynccontextmanager, suppress
from typing import Final

from controllers.api.group import LEASES, RESTORE_HOLDER
from controllers.api.pause import (
    BRIEF_PAUSE_S,
    COMMAND_ANNOTATION,
    LASTING_PAUSE_S,
    LEASE_NAME,
    LastingPause,
    find_lasting_pause,
)
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.notices import warn
from lib.base import system
from lib.base.timestamp import format_micro_time, utc_now
from lib.kube.client import Client
from lib.kube.errors import KubeError, NotFound
from lib.kube.objects import Manifest, ObjectKey

STEP_DOWN_S: Final = 5.0
"""The leader reads its Lease at least twice in this time."""
_RENEW_PERIOD_S: Final = BRIEF_PAUSE_S / 4
_RESUMED: Final = {
    "metadata": {"annotations": {COMMAND_ANNOTATION: None}},
    "spec": {"holderIdentity": "", "leaseDurationSeconds": 1},
}


class Pause:
    """One restore's hold on the Leases. Use it through `pause_controllers`."""

    def __init__(self, client: Client, leases: Sequence[Manifest], command: str) -> None:
        self._client, self._command = client, command
        self._keys = [ObjectKey.parse(each) for each in leases]
        # The lasting pause of an earlier restore must outlive this one's refusal, because objects may be half written.
        self._lasting = {ObjectKey.parse(each): found for each in leases if (found := find_lasting_pause(each))}
        self._valid_until = 0.0

    @property
    def _brief(self) -> list[ObjectKey]:
        return [key for key in self._keys if key not in self._lasting]

    async def begin(self) -> None:
        self._valid_until = system.boot_time() + BRIEF_PAUSE_S
        await self._patch(self._brief, {"spec": _held_for(BRIEF_PAUSE_S)})

    async def keep_renewing(self) -> None:
        while self._brief:
            await asyncio.sleep(_RENEW_PERIOD_S)
            started = system.boot_time()
            with suppress(KubeError):  # `make_lasting` notices if the pause has ended as a result.
                await self._patch(self._brief, {"spec": {"renewTime": format_micro_time(utc_now())}})
                if system.boot_time() < self._valid_until:
                    self._valid_until = started + BRIEF_PAUSE_S

    async def make_lasting(self) -> None:
        """Keep the pause even if this process dies. Call this before the first write. Raises CommandError or KubeError."""
        metadata = {"annotations": {COMMAND_ANNOTATION: self._command or None}}
        await self._patch(self._keys, {"metadata": metadata, "spec": _held_for(LASTING_PAUSE_S)})
        if self._brief and system.boot_time() >= self._valid_until:
            # This process was suspended or cut off. A manager may have changed the objects since they were read.
            raise CommandError("the pause of the controllers expired, so nothing was restored", "run the command again")
        self._lasting = {key: LastingPause(key.namespace, self._command) for key in self._keys}

    async def end(self) -> None:
        await self._patch(self._keys, _RESUMED)

    async def give_up(self) -> None:
        """End the pause after a failure, unless objects may be half written."""
        for each in self._lasting.values():
            warn(str(each))
        with suppress(KubeError):  # A brief pause also ends by itself.
            await self._patch(self._brief, _RESUMED)

    async def _patch(self, keys: Iterable[ObjectKey], patch: Manifest) -> None:
        for key in keys:
            with suppress(NotFound):  # A tenant that deletes a Lease of this name must not leave the managers paused.
                await self._client.patch_merge(LEASES, patch, **key._asdict())


def _held_for(duration_s: int) -> Manifest:
    now = format_micro_time(utc_now())
    return {"holderIdentity": RESTORE_HOLDER, "leaseDurationSeconds": duration_s, "renewTime": now}


@asynccontextmanager
async def pause_controllers(client: Client, leases: Sequence[Manifest], command: str) -> AsyncIterator[Pause]:
    """Pause the controllers during a block. `command` repeats the restore. Raises CommandError or KubeError."""
    if not leases:
        raise CommandError(f"Lease {LEASE_NAME} does not exist; start the manager before restoring")
    pause = Pause(client, leases, command)
    try:
        await pause.begin()
        renewal = asyncio.create_task(pause.keep_renewing())
        try:
            await asyncio.sleep(STEP_DOWN_S)
            yield pause
        finally:
            renewal.cancel()
            await asyncio.wait([renewal])
        await pause.end()
    except BaseException:
        await pause.give_up()
        raise
