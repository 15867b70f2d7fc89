"""Deletion of Events one hour after their last occurrence, matching kube-apiserver's default."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from typing import Any

import structlog

from standalone.apiserver.context import ApiContext
from standalone.apiserver.kinds.resources import EVENT
from standalone.apiserver.scheduling import TimeSlice
from standalone.store.errors import StoreError
from standalone.store.record import Event

log = structlog.get_logger()

EVENT_TTL = timedelta(hours=1)
SWEEP_INTERVAL_S = 60.0


class EventTtlController:
    """A controller that periodically deletes expired Events."""

    def __init__(self, api: ApiContext) -> None:
        self._api = api

    def start(self) -> None:
        """Do nothing; the first sweep covers existing Events."""

    def on_event(self, event: Event) -> None:
        """Ignore store events; expiry is driven by a timer."""

    async def run(self) -> None:
        while True:
            try:
                await self.sweep()
            except StoreError as error:
                log.info("failed to delete expired Events; retrying", error=str(error))
            await asyncio.sleep(SWEEP_INTERVAL_S)

    async def sweep(self) -> None:
        """Delete Events that were last seen more than EVENT_TTL ago."""
        cutoff = datetime.fromisoformat(self._api.now().replace("Z", "+00:00")) - EVENT_TTL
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
    return max(_parse_time(time) for time in times if time)


def _parse_time(time: str) -> datetime:
    try:
        return datetime.fromisoformat(time.replace("Z", "+00:00")).astimezone(UTC)
    except ValueError:
        return datetime.min.replace(tzinfo=UTC)
