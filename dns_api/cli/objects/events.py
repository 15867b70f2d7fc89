"""Sorting and formatting of Kubernetes Events, for `dns-api describe`."""

from collections.abc import Iterable, Mapping
from datetime import UTC, datetime
from typing import Any, Final

from dns_api.standalone.printing.age import format_age
from lib.base.timestamp import parse_time
from lib.kube.objects import ResourceRef

type Event = Mapping[str, Any]

EVENTS: Final = ResourceRef("", "v1", "events", "Event")
HEADERS: Final = ("LAST SEEN", "TYPE", "REASON", "FROM", "MESSAGE")
_NEVER: Final = datetime.min.replace(tzinfo=UTC)


def sort_events(events: Iterable[Event]) -> list[Event]:
    """Sort events by last occurrence, oldest first."""
    return sorted(events, key=lambda event: (parse_time(last_seen(event)) or _NEVER, event["metadata"]["name"]))


def last_seen(event: Event) -> str | None:
    """Return the timestamp of the event's last occurrence."""
    series = event.get("series") or {}
    times = (series.get("lastObservedTime"), event.get("lastTimestamp"), event.get("eventTime"))
    created = event["metadata"].get("creationTimestamp")
    return next((str(time) for time in (*times, created) if time), None)


def event_row(event: Event, now: datetime) -> tuple[str, ...]:
    """Return one cell for each column in HEADERS."""
    message = " ".join(str(event.get("message") or "").split())
    return (
        format_last_seen(event, now),
        event.get("type") or "",
        event.get("reason") or "",
        _event_source(event),
        message,
    )


def format_last_seen(event: Event, now: datetime) -> str:
    """Format the event's age and repeat count, such as `5s (x3 over 2m)`."""
    ago = format_age(last_seen(event), now)
    count = (event.get("series") or {}).get("count") or event.get("count") or 1
    if count < 2:
        return ago
    first = event.get("firstTimestamp") or event.get("eventTime") or event["metadata"].get("creationTimestamp")
    return f"{ago} (x{count} over {format_age(first, now)})"


def _event_source(event: Event) -> str:
    return (event.get("source") or {}).get("component") or event.get("reportingComponent") or ""
