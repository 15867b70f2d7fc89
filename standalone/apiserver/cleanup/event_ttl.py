"""Deletion of Events one hour after their last occurrence, matching kube-apiserver's default."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Any

import structlog

from kube.timestamp import parse_time
from standalone.apiserver.context import ApiContext
from standalone.apiserver.kinds.resources import EVENT
from standalone.apiserver.scheduling import TimeSlice
from standalone.store.errors import StoreError

log = structlog.get_logger()

EVENT_TTL = timedelta(hours=1)
SWEEP_INTERVAL_S = 60.0


class EventTtlController:
    """A controller that periodically deletes expired Events."""

    def __init__(self, api: ApiContext) -> None:
        self._api = api

    async def run(self) -> None:
        while True:
            try:
                await self.sweep()
            except StoreError as error:
                log.info("failed to delete expired Events; retrying", error=str(error))
            await asyncio.sleep(SWEEP_INTERVAL_S)

    async def sweep(self) -> None:
        """Delete Events that were last seen more than EVENT_TTL ago."""
        cutoff = datetime.fromisoformat(self._api.now()) - EVENT_TTL
        store, time_slice = self._api.store, TimeSlice()
        for record in store.records(*EVENT.storage_key):
            await time_slice.yield_if_expired()
            if last_seen(record.object()) >= cutoff:
                continue
            async with store.locked(record.key) as current:
                if current is not None and current.version == record.version:
                    await store.remove(record.key, current.object())


def last_seen(event: Mapping[str, Any]) -> datetime:
    """Return the latest timestamp on an Event."""
    times = (
        event["metadata"]["creationTimestamp"],
        event.get("lastTimestamp"),
        event.get("eventTime"),
        (event.get("series") or {}).get("lastObservedTime"),
    )
    return max(filter(None, map(parse_time, times)))
