"""Deletion of Events one hour after their last occurrence, matching kube-apiserver's default."""

import asyncio
from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Any

import structlog

from dns_api.standalone.apiserver.context import ApiContext
from dns_api.standalone.apiserver.kinds.resources import EVENT
from dns_api.standalone.store.errors import StoreError
from lib.base.fairness import TimeSlice
from lib.base.timestamp import parse_time

log = structlog.get_logger()

EVENT_TTL = timedelta(hours=1)
SWEEP_INTERVAL_S = 60.0


class EventTtlController:
    """A controller that periodically deletes expired Events."""

    def __init__(self, api: ApiContext) -> None:
        self._api = api
        self._next_expiry: datetime | None = None

    async def run(self) -> None:
        while True:
            try:
                await self.sweep()
            except StoreError as error:
                log.info("failed to delete expired Events; retrying", error=str(error))
            await asyncio.sleep(SWEEP_INTERVAL_S)

    async def sweep(self) -> None:
        """Delete Events that were last seen more than EVENT_TTL ago."""
        now = datetime.fromisoformat(self._api.now())
        if self._next_expiry is not None and now <= self._next_expiry:
            return  # Decoding every Event would be a large part of an idle server's work.
        next_expiry = now + EVENT_TTL  # No Event that is created from now on expires earlier.
        store, time_slice = self._api.store, TimeSlice()
        for record in store.records(*EVENT.storage_key):
            await time_slice.yield_if_spent()
            seen = min(last_seen(record.object()), now)  # A client can write a time so late that a sum overflows.
            expiry = seen + EVENT_TTL
            if now <= expiry:
                next_expiry = min(next_expiry, expiry)
                continue
            async with store.locked(record.key) as current:
                if current is not None and current.version == record.version:
                    await store.remove(record.key, current.object())
        self._next_expiry = next_expiry


def last_seen(event: Mapping[str, Any]) -> datetime:
    """Return the latest timestamp on an Event."""
    times = (
        event["metadata"]["creationTimestamp"],
        event.get("lastTimestamp"),
        event.get("eventTime"),
        (event.get("series") or {}).get("lastObservedTime"),
    )
    return max(filter(None, map(parse_time, times)))
