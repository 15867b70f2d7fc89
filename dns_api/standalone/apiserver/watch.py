"""The watch verb (Kubernetes API Concepts, "Efficient detection of changes")."""

from collections.abc import AsyncGenerator, Iterator
from dataclasses import dataclass

import orjson

from dns_api.standalone.apiserver.context import ApiContext
from dns_api.standalone.apiserver.encoding import ResponseFormat, encode_decoded, encode_object
from dns_api.standalone.apiserver.read import NOT_OLDER_THAN, RESOURCE_VERSION_MATCH, check_version, match_forbidden
from dns_api.standalone.apiserver.request import ListOptions, RequestTarget
from dns_api.standalone.apiserver.scheduling import split_batches
from dns_api.standalone.apiserver.selector import Matcher, build_matcher, restrict
from dns_api.standalone.resource import JsonObject
from dns_api.standalone.status import ApiError, watch_expired
from dns_api.standalone.store.errors import VersionTooOldError
from dns_api.standalone.store.history import Subscription
from dns_api.standalone.store.record import Event, EventType, Record
from lib.base import system

BOOKMARK_INTERVAL_S = 60.0
INITIAL_EVENTS_END = "k8s.io/initial-events-end"


@dataclass(slots=True, eq=False)
class Watch:
    """An open watch stream, created by `start`. The caller must close it."""

    api: ApiContext
    target: RequestTarget
    options: ListOptions
    response_format: ResponseFormat
    matches: Matcher | None
    send_initial_events: bool
    initial: list[Record]
    backlog: list[Event]
    subscription: Subscription
    version: int
    """The resource version up to which events have been dequeued. Reported in bookmarks."""

    def close(self) -> None:
        self.api.store.unsubscribe(*self.target.resource.storage_key, self.subscription)

    async def chunks(self) -> AsyncGenerator[bytes]:
        """Yield batches of encoded events until the watch times out or the client falls behind.

        An idle watch yields periodically so that the caller can detect a disconnected client.
        """
        deadline = system.monotonic() + self.options.timeout_s if self.options.timeout_s else None
        for chunk in self._encode_initial_events():
            yield chunk
        bookmark_at = system.monotonic() + BOOKMARK_INTERVAL_S
        while True:
            now = system.monotonic()
            if deadline is not None and now >= deadline:
                return
            events = await self.subscription.next_batch(min(bookmark_at, deadline or bookmark_at) - now)
            if self.subscription.closed:
                return  # Events may have been dropped, so sending a bookmark would be wrong.
            self.version = self.api.store.version
            for chunk in self._encode_events(events):
                yield chunk
            if system.monotonic() >= bookmark_at:
                bookmark_at = system.monotonic() + BOOKMARK_INTERVAL_S
                yield self._encode_bookmark() if self.options.allow_bookmarks else b""

    def _encode_initial_events(self) -> Iterator[bytes]:
        """Encode the existing objects and the event backlog in batches."""
        matches = self.matches
        for batch in split_batches(self.initial, lambda record: len(record.body)):
            selected = batch if matches is None else filter(matches, batch)
            yield b"".join(self._encode_record(EventType.ADDED, record) for record in selected)
        if self.send_initial_events and self.options.allow_bookmarks:
            yield self._encode_bookmark({INITIAL_EVENTS_END: "true"})
        yield from self._encode_events(self.backlog)
        self.initial, self.backlog = [], []

    def _encode_events(self, events: list[Event]) -> Iterator[bytes]:
        for batch in split_batches(events, lambda event: event.size_bytes):
            yield b"".join(self._encode_event(event) for event in batch)

    def _encode_record(self, event_type: EventType, record: Record) -> bytes:
        return _encode_frame(event_type, encode_object(self.target.resource, record, self.response_format))

    def _encode_event(self, event: Event) -> bytes:
        event_type, record = _filter_event(self.matches, event)
        if event_type is None:
            return b""
        resource = self.target.resource
        is_as_stored = (record.version, record.api_version) == (event.version, resource.api_version)
        if is_as_stored and not self.response_format.table:  # Nothing needs to be encoded, so a cache saves nothing.
            return _encode_frame(event_type, record.body)
        cache_key = (event.version, event_type, resource.api_version, self.response_format)
        frame = self.api.frames.get(cache_key)
        if frame is None:
            body = encode_object(resource, record, self.response_format, at_version=event.version)
            frame = _encode_frame(event_type, body)
            if len(frame) <= self.api.frames.maxsize:
                self.api.frames[cache_key] = frame
        return frame

    def _encode_bookmark(self, annotations: dict[str, str] | None = None) -> bytes:
        resource = self.target.resource
        metadata: JsonObject = {"resourceVersion": str(self.version), "creationTimestamp": None}
        if annotations:
            metadata["annotations"] = annotations
        obj = {"kind": resource.kind, "apiVersion": resource.api_version, "metadata": metadata}
        return _encode_frame("BOOKMARK", encode_decoded(resource, obj, self.response_format))


def start(api: ApiContext, target: RequestTarget, options: ListOptions, response_format: ResponseFormat) -> Watch:
    """Open a watch at the requested resourceVersion. Raises ApiError 400, 410 or 422.

    Existing objects are sent first if sendInitialEvents is true or, by default, if the version is unset or 0.
    """
    _check_options(options)
    resource = target.resource
    matches = restrict(build_matcher(resource, options.label_selector, options.field_selector), options.is_permitted)
    send_initial_events = not options.version if options.send_initial_events is None else options.send_initial_events
    if options.send_initial_events:
        check_version(api, options.version)
    after = api.store.version if send_initial_events else options.version or api.store.version
    if after > api.store.version:
        raise watch_expired(after, api.store.version)  # The version came from a different data directory.
    try:
        backlog, subscription = api.store.subscribe(*resource.storage_key, target.namespace, after)
    except VersionTooOldError as error:
        raise watch_expired(error.requested, error.oldest) from error
    initial = api.store.records(*resource.storage_key, target.namespace) if send_initial_events else []
    return Watch(
        api,
        target,
        options,
        response_format,
        matches,
        send_initial_events,
        initial,
        backlog,
        subscription,
        api.store.version,
    )


def encode_error_frame(error: ApiError) -> bytes:
    """Encode an error as a watch event of type ERROR."""
    return _encode_frame("ERROR", orjson.dumps(error.status))


def _filter_event(matches: Matcher | None, event: Event) -> tuple[EventType | None, Record]:
    """Apply a selector to an event. An object that starts matching is ADDED; one that stops is DELETED."""
    if matches is None:
        return event.type, event.record
    matched_before = event.previous is not None and matches(event.previous)
    if event.type is EventType.DELETED:
        return (EventType.DELETED if matched_before or matches(event.record) else None), event.record
    if matches(event.record):
        return (EventType.MODIFIED if matched_before else EventType.ADDED), event.record
    if matched_before and event.previous is not None:
        return EventType.DELETED, event.previous
    return None, event.record


def _encode_frame(event_type: str, body: bytes) -> bytes:
    return b'{"type":"%s","object":%s}\n' % (event_type.encode(), body)


def _check_options(options: ListOptions) -> None:
    if options.send_initial_events is not None and options.version_match != NOT_OLDER_THAN:
        raise match_forbidden(f'sendInitialEvents requires setting {RESOURCE_VERSION_MATCH} to "{NOT_OLDER_THAN}"')
    if options.version_match and options.send_initial_events is None:
        raise match_forbidden(f"{RESOURCE_VERSION_MATCH} is forbidden for watch unless sendInitialEvents is provided")
