"""`dns-api events`: list and watch Kubernetes Events."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import aclosing
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Annotated, Any, Final

import typer

from cli.connection import AllNamespacesOption, ConnectionFlags, run_with_client
from cli.flags import OutputFormat, OutputFormatOption, print_objects, with_option_groups
from kube.client import Client
from kube.objects import ResourceRef
from kube.timestamp import parse_time, utc_now
from kube.watch import WatchScope, list_and_watch
from operations.output.errors import CommandError
from operations.output.table import TableWriter
from operations.read.discovery import ResourceMapper, parse_resource_args
from standalone.printing.age import format_age

Event = Mapping[str, Any]

HEADERS: Final = ("LAST SEEN", "TYPE", "REASON", "OBJECT", "MESSAGE")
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
    involved = event.get("involvedObject") or {}
    name = f"{str(involved.get('kind', '')).lower()}/{involved.get('name', '')}"
    message = " ".join(str(event.get("message") or "").split())
    return format_last_seen(event, now), event.get("type") or "", event.get("reason") or "", name, message


def format_last_seen(event: Event, now: datetime) -> str:
    """Format the event's age and repeat count, such as `5s (x3 over 2m)`."""
    ago = format_age(last_seen(event), now)
    count = (event.get("series") or {}).get("count") or event.get("count") or 1
    if count < 2:
        return ago
    first = event.get("firstTimestamp") or event.get("eventTime") or event["metadata"].get("creationTimestamp")
    return f"{ago} (x{count} over {format_age(first, now)})"


def event_source(event: Event) -> str:
    return (event.get("source") or {}).get("component") or event.get("reportingComponent") or ""


EVENTS: Final = ResourceRef("", "v1", "events", "Event")


@dataclass(frozen=True, slots=True)
class EventsRequest:
    """Event filters. An empty namespace means all namespaces."""

    namespace: str
    involved_object: str | None
    watch: bool
    output: OutputFormat


def register(app: typer.Typer) -> None:
    app.command("events")(with_option_groups(events_command))


def events_command(
    involved_object: Annotated[
        str | None, typer.Option("--for", metavar="TYPE/NAME", help="Show only events for this object.")
    ] = None,
    all_namespaces: AllNamespacesOption = False,
    watch: Annotated[bool, typer.Option("--watch", "-w", help="Watch for new events after listing.")] = False,
    output: OutputFormatOption = OutputFormat.TABLE,
    *,
    flags: ConnectionFlags,
) -> None:
    """List events, oldest first."""
    connection = flags.connect(all_namespaces=all_namespaces)
    request = EventsRequest(connection.namespace, involved_object, watch, output)
    run_with_client(connection, lambda client: _list_events(client, request))


async def _list_events(client: Client, request: EventsRequest) -> int:
    scope = await _build_scope(client, request)
    layout = TableWriter()
    first = True
    async with aclosing(
        list_and_watch(client, scope, lambda message: typer.echo(f"warning: {message}", err=True))
    ) as steps:
        async for changes in steps:
            events = sort_events(change.obj for change in changes if change.obj is not None)
            if request.output is OutputFormat.TABLE:
                _print_events(layout, request, events, first=first)
            elif events or first:
                print_objects(events, request.output)
            if not request.watch:
                return 0
            first = False
    return 0


async def _build_scope(client: Client, request: EventsRequest) -> WatchScope:
    if request.involved_object is None:
        return WatchScope(EVENTS, request.namespace)
    if "/" not in request.involved_object:
        raise CommandError(f"--for: must be TYPE/NAME, such as zone/example, got {request.involved_object!r}")
    (resource_arg, *_) = parse_resource_args(await ResourceMapper.discover(client), [request.involved_object])
    fields = f"involvedObject.kind={resource_arg.kind.ref.kind},involvedObject.name={resource_arg.name}"
    # Events for cluster-scoped objects are stored in `default`, so search all namespaces.
    namespace = request.namespace if resource_arg.kind.ref.namespaced else ""
    return WatchScope(EVENTS, namespace, field_selector=fields)


def _print_events(layout: TableWriter, request: EventsRequest, events: Sequence[Event], *, first: bool) -> None:
    now = utc_now()
    rows = [_row(event, now, with_namespace=not request.namespace) for event in events]
    if first and not rows and not request.watch:
        where = f" in namespace {request.namespace}" if request.namespace else ""
        involved_object = f" for {request.involved_object}" if request.involved_object else ""
        typer.echo(f"no events found{involved_object}{where}", err=True)
        return
    if first:
        rows.insert(0, HEADERS if request.namespace else ("NAMESPACE", *HEADERS))
    if rows:
        typer.echo("\n".join(layout.format_rows(rows)))


def _row(event: Event, now: datetime, *, with_namespace: bool) -> tuple[str, ...]:
    cells = event_row(event, now)
    return (event["metadata"].get("namespace") or "", *cells) if with_namespace else cells
