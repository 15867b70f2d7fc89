"""The transfer of a zone from one primary into a copy, within the memory that the manager sets aside for transfers."""

import asyncio
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from controllers.providers.hosted.secondary.copy import InvalidCopyError, ZoneCopy, build_copy
from lib.zonemodel.name import WireName
from lib.zonemodel.protocol.client import Budget, Client, PrimaryError

TRANSFER_TIMEOUT_S: Final = 600.0
MAX_TRANSFER_BYTES: Final = 96 * 1024 * 1024
"""Enough for the records of the largest copy, with their overhead in memory."""


@dataclass(frozen=True, slots=True)
class Primary:
    """One zone on one primary. `budget` is shared by the transfers of its namespace. Methods raise PrimaryError."""

    client: Client
    apex: WireName
    budget: Budget

    async def query_serial(self) -> int:
        return await self.client.query_serial(self.apex)

    async def transfer(self, base: ZoneCopy | None = None) -> ZoneCopy:
        """Return the primary's version of the zone. With `base`, first ask only for the changes since then."""
        if base is not None:
            with suppress(PrimaryError):  # The primary may lack IXFR, or its diffs may not fit our copy.
                return await self._transfer(base)
        return await self._transfer(None)

    async def _transfer(self, base: ZoneCopy | None) -> ZoneCopy:
        since = base.serial if base is not None else None
        with Budget(MAX_TRANSFER_BYTES, parent=self.budget) as budget:
            result = await self.client.transfer(self.apex, since, budget, TRANSFER_TIMEOUT_S)
            try:
                return await asyncio.to_thread(build_copy, self.apex, result, base)
            except InvalidCopyError as error:
                raise PrimaryError(str(error)) from error
