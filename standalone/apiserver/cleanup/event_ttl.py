"""Forgets Events an hour after they last happened, as kube-apiserver does by default.

Owns that hour.
"""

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
    """Looks through the Events once a minute."""

    def __init__(self, api: ApiContext) -> None:
        self._api = api

    def start(self) -> None:
        """Nothing is pending."""

    def on_event(self, event: Event) -> None:
        """Expiry goes by the clock, not by events."""

    async def run(self) -> None:
        while True:
            try:
                await self.sweep()
            except StoreError as error:
                log.info("clean-up will be tried again", work="event expiry", why=str(error))
            await asyncio.sleep(SWEEP_INTERVAL_S)

    async def sweep(self) -> None:
        """Remove the Events whose hour is over."""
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
    """The newest time that an Event carries."""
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
