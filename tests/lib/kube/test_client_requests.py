"""Less common requests and responses: tables, bookmarks, discovery, warnings and connection errors."""

import asyncio
import errno
import gc
import ssl
from contextlib import AsyncExitStack, aclosing
from typing import Any
from unittest.mock import AsyncMock, Mock

import aiohttp
import pytest
from aiohttp import web
from structlog.testing import capture_logs

from lib.base import fairness
from lib.base.http_server import _REUSE_BYTES, HttpLimits, HttpListener, _Connection
from lib.base.ratelimit import map_concurrently
from lib.base.text import format_list, pluralize
from lib.base.udp import UdpSocket
from lib.kube import client as client_module
from lib.kube import metrics, objects
from lib.kube.client import MAX_WRITES_PER_NAMESPACE, Client, FailureLog, LineSplitter
from lib.kube.decoding import decode_document
from lib.kube.discovery import _parse_discovery
from lib.kube.errors import Forbidden, Unavailable, from_response, from_transport
from lib.kube.http_transport import _AbortingConnector
from lib.kube.informer import PERSISTENT_AFTER_S, Indexer, Informer, ObjectVersion
from lib.kube.leader_election import LeaderElector, _AcquireResult
from lib.kube.objects import MAX_METADATA_ENTRIES, ObjectKey, find_oversized_metadata, parse_finalizers, parse_json
from lib.kube.transport import ClientConfig
from lib.kube.watch import WatchScope, watch_from
from tests.lib.kube.fake_api import FakeApi, Request, error_response
from tests.lib.kube.things import COLLECTION, THINGS, thing
from tests.lib.kube.virtual_loop import eventually
from tests.spy import spy


async def test_table_watch_skips_bookmarks(api: FakeApi, client: Client) -> None:
    async with aclosing(watch_from(client, WatchScope(THINGS), "100", as_table=True)) as events:
        first = asyncio.ensure_future(anext(events))
        await eventually(lambda: api.watch_count)
        api.bookmark()
        api.put(COLLECTION, thing("a"))
        assert (await first).type == "ADDED"
    assert "as=Table" in api.requests[0].headers["Accept"]


async def test_rejected_token_is_not_renewed_if_it_has_been_replaced(api: FakeApi) -> None:
    async def authorization() -> str:
        return "new" if api.requests else "old"

    api.fail_next(lambda: error_response(401, "Unauthorized"))
    async with Client(ClientConfig(api.url, authorization=authorization)) as client:
        await client.list(THINGS)
    assert [each.headers["Authorization"] for each in api.requests] == ["old", "new"]


async def test_distinct_warnings_are_bounded(api: FakeApi) -> None:
    warnings: list[str] = []
    async with Client(ClientConfig(api.url), warn=warnings.append) as client:
        for number in (0, *range(1001)):
            client._require_transport().warn(str(number))
    assert warnings == list(map(str, range(1000)))


async def test_invalidation_during_a_request_lists_again_afterwards(api: FakeApi, client: Client) -> None:
    informer = Informer(client, THINGS, dict)

    def invalidate_once(request: Request) -> web.Response | None:
        if len(api.requests) == 2:
            informer.invalidate()
        return None

    api.intercept(invalidate_once)
    task = asyncio.create_task(informer.run())
    await eventually(lambda: len(api.requests) == 4, timeout_s=10)
    assert [each.is_list for each in api.requests] == [True, False, True, False]
    task.cancel()
    await asyncio.wait([task])


def test_discovery_lists_each_resource_once_in_its_preferred_version() -> None:
    things = {"resource": "things", "responseKind": {"kind": "Thing"}, "scope": "Namespaced", "verbs": []}
    versions = [{"version": name, "resources": [things, {"resource": "proxy"}]} for name in ("v2", "v1")]
    found = _parse_discovery({"items": [{"metadata": {"name": "x.io"}, "versions": versions}]})
    assert [each.ref.version for each in found] == ["v2"]


def test_json_from_a_proxy_is_not_taken_for_a_status() -> None:
    error = from_response(502, b'{"error": "no upstream"}')
    assert "no upstream" in error.message


@pytest.mark.parametrize(
    ("error_class", "cause", "text"),
    [
        (aiohttp.ClientConnectorSSLError, ssl.SSLError(1, "handshake failure"), "handshake failure"),
        (aiohttp.ClientConnectorError, OSError(-2, "no such host"), "no such host"),
        (aiohttp.ClientConnectorError, OSError(errno.ECONNREFUSED, "Connect call failed"), "Connection refused"),
    ],
)
def test_connection_error_names_its_cause(
    error_class: type[aiohttp.ClientConnectorError], cause: OSError, text: str
) -> None:
    assert text in from_transport(error_class(Mock(host="api.example", port=443), cause), "GET /").message


def test_unused_annotations_count_only_on_request() -> None:
    metadata = {"annotations": {f"example.com/{number}": "" for number in range(MAX_METADATA_ENTRIES + 1)}}
    assert find_oversized_metadata(metadata) is None
    assert find_oversized_metadata({"labels": metadata["annotations"]})
    assert find_oversized_metadata(metadata, all_annotations=True)


def test_long_list_is_cut() -> None:
    assert [format_list("abc", limit) for limit in (2, 3)] == ["a, b and 1 more", "a, b, c"]


def test_socket_that_opens_after_a_cancellation_is_closed() -> None:
    udp, transport = UdpSocket(), Mock()
    udp.close()
    udp.connection_made(transport)
    transport.close.assert_called_once()


def test_counts_agree_with_their_nouns() -> None:
    assert [pluralize(each, "zone") for each in (1, 1000)] == ["1 zone", "1,000 zones"]


def test_only_rate_limits_have_a_default_retry_delay() -> None:
    assert [from_response(each, b"").retry_after_s is None for each in (429, 500)] == [False, True]


async def test_outage_is_logged_once_for_all_resources() -> None:
    failures, log = FailureLog(), Mock()
    keys = {failures.record_failure(log, "failed", each, Unavailable("refused")) for each in ("zones", "secrets")}
    assert (len(keys), log.warning.call_count) == (1, 1)
    for key in (*keys, *keys):
        failures.record_recovery(log, key)
    assert log.info.call_count == 1


async def test_stuck_writes_hold_up_neither_reads_nor_cluster_objects(api: FakeApi, client: Client) -> None:
    async with AsyncExitStack() as stuck, asyncio.timeout(60):
        for path in (THINGS.path("ns"), THINGS.path()) * MAX_WRITES_PER_NAMESPACE:
            await stuck.enter_async_context(client._write_limit("POST", path))
        await client.list(THINGS, namespace="ns")
        await client.create(THINGS, {"metadata": {"name": "a"}})


async def test_only_a_rejected_request_is_repeated_with_new_credentials(api: FakeApi) -> None:
    async def authorization() -> str:
        return f"token-{len(api.requests)}"

    async with Client(ClientConfig(api.url, authorization=authorization)) as client:
        await client.create(THINGS, thing("a"))
    assert len(api.requests) == 1


@pytest.mark.parametrize("is_reachable", [True, False])
async def test_error_is_persistent_only_if_the_server_keeps_sending_it(
    api: FakeApi, client: Client, is_reachable: bool
) -> None:
    api.intercept(lambda _: error_response(403, "Forbidden"))
    if not is_reachable:
        await api.stop()
    loop, failures = asyncio.get_running_loop(), list[float]()
    informer = Informer(client, THINGS, dict, on_status=lambda _: failures.append(loop.time()))
    restarts = metrics.WATCH_RESTARTS.labels("things.x.io")
    before, task = restarts._value.get(), asyncio.create_task(informer.run())
    await eventually(lambda: failures and failures[-1] - failures[0] > PERSISTENT_AFTER_S)
    assert isinstance(informer.persistent_error, Forbidden) == is_reachable
    assert restarts._value.get() - before == len(failures)
    task.cancel()
    await asyncio.wait([task])


async def test_spent_time_slice_lets_other_tasks_run(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fairness, "TIME_SLICE_S", 0)
    other = Mock()
    asyncio.get_running_loop().call_soon(other)
    await fairness.TimeSlice().yield_if_spent()
    other.assert_called_once()


async def test_oversized_page_is_requested_again_with_fewer_objects(
    api: FakeApi, client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("lib.kube.client.MAX_PAGE_BYTES", 10)
    api.put(COLLECTION, thing("a"))
    assert len((await client.list(THINGS, limit=4)).items) == 1
    assert [each.query["limit"] for each in api.requests] == ["4", "1"]


async def test_https_without_a_context_uses_the_strict_defaults() -> None:
    async with Client(ClientConfig("https://127.0.0.1:1")) as client:
        transport: Any = client._require_transport()
        assert isinstance(transport._session.connector._ssl, ssl.SSLContext)


@pytest.mark.parametrize(("lasts_s", "restarts"), [(0, 1), (60, 0)])
async def test_only_a_watch_that_ends_early_counts_as_a_restart(
    api: FakeApi, client: Client, lasts_s: int, restarts: int
) -> None:
    counter = metrics.WATCH_RESTARTS.labels("things.x.io")
    loop, before = asyncio.get_running_loop(), counter._value.get()
    task = asyncio.create_task(Informer(client, THINGS, dict).run())
    await eventually(lambda: api.watch_count)
    loop.call_later(lasts_s, api.end_watches)
    await eventually(lambda: sum(each.is_watch for each in api.requests) == 2)
    assert counter._value.get() - before == restarts
    task.cancel()
    await asyncio.wait([task])


@pytest.mark.parametrize(
    ("draining", "size", "is_reused"), [(False, 0, True), (True, 0, False), (False, _REUSE_BYTES, False)]
)
async def test_connection_is_closed_while_draining_or_after_a_large_request(
    draining: bool, size: int, is_reused: bool
) -> None:
    async def handle(request: web.BaseRequest) -> web.Response:
        await request.read()
        return web.Response()

    listener = HttpListener(handle, HttpLimits(connections=4, buffered_bytes=2**24, shutdown_s=1), None)
    await listener.listen("127.0.0.1", 0)
    listener.draining = draining
    reader, writer = await asyncio.open_connection("127.0.0.1", listener.port)
    writer.write(b"POST / HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n" % size + bytes(size))
    head = await reader.readuntil(b"\r\n\r\n")
    writer.close()
    await listener.stop()
    assert (b"Connection: close" not in head) == is_reused


async def test_elector_that_never_led_does_not_touch_the_lease(api: FakeApi, client: Client) -> None:
    await LeaderElector(client, "system", "manager", "a")._release()
    assert api.requests == []


async def test_listener_without_descriptors_or_connections_evicts_nothing() -> None:
    listener = HttpListener(Mock(), HttpLimits(connections=4, buffered_bytes=1, shutdown_s=1), None)
    listener._accept(Mock(accept=Mock(side_effect=OSError(errno.EMFILE, "too many"))), Mock())
    assert listener.evictions == 0


async def test_invalidation_does_not_interrupt_a_request_or_interrupt_twice(client: Client) -> None:
    informer = Informer(client, THINGS, dict)
    for is_waiting, has_expired in ((False, False), (True, True)):
        informer._waiting, informer._interrupt = is_waiting, (interrupt := Mock())
        interrupt.expired.return_value = has_expired
        informer.invalidate()
        interrupt.reschedule.assert_not_called()


async def test_readable_response_is_not_checked_again(api: FakeApi, client: Client) -> None:
    with spy(client_module, "salvage") as salvage:
        await client.create(THINGS, thing("a"))
        await client.get_table(THINGS)
    salvage.assert_not_called()


def test_complete_lines_leave_nothing_buffered() -> None:
    splitter = LineSplitter()
    assert (splitter.feed(b"a\n"), splitter._pending) == ([b"a"], [])


def test_closing_bracket_cannot_be_balanced_later() -> None:
    with pytest.raises(ValueError, match="unbalanced"):
        decode_document(b"][")


def test_index_keeps_one_copy_of_a_value_and_none_of_an_unused_one() -> None:
    indexer, key = Indexer[str](), ObjectKey("ns", "a")
    indexer.add_index("initial", lambda text: (text[0],))
    indexer.put(key, indexer.build_entry("apple", ObjectVersion("uid", "1")))
    values = indexer._entries[key].index_values
    indexer.put(key, indexer.build_entry("apricot", ObjectVersion("uid", "2")))
    assert indexer._entries[key].index_values is values
    indexer.remove(key)
    assert indexer._indexes == {"initial": {}}


async def test_informer_does_not_swallow_a_foreign_timeout(client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    informer = Informer(client, THINGS, dict)
    monkeypatch.setattr(informer, "_list_and_watch", AsyncMock(side_effect=[TimeoutError, AssertionError]))
    with pytest.raises(TimeoutError):
        await informer.run()


async def test_connection_failure_is_no_rejection_and_its_end_is_reported(client: Client) -> None:
    informer = Informer(client, THINGS, dict)
    informer._report_failure(Unavailable("refused"), 1)
    assert informer._rejected_since is None
    with spy(client.failure_log, "record_recovery") as record:
        informer._record_contact()
    record.assert_called_once()


async def test_each_other_leader_is_logged_once(client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    held, conflict, acquired = _AcquireResult.HELD_BY_OTHER, _AcquireResult.CONFLICT, _AcquireResult.ACQUIRED
    monkeypatch.setattr(LeaderElector, "leader", "b")
    for results, count in (([held, held, acquired], 1), ([conflict, acquired], 0)):
        elector = LeaderElector(client, "system", "manager", "a")
        monkeypatch.setattr(elector, "_try_acquire_or_renew", AsyncMock(side_effect=results))
        monkeypatch.setattr(elector, "_log", log := Mock())
        await elector._acquire()
        assert log.info.call_count == count


async def test_retry_does_not_wait_beyond_the_due_time(client: Client) -> None:
    loop = asyncio.get_running_loop()
    due = loop.time() + 0.5
    await LeaderElector(client, "system", "manager", "a")._wait_for_retry(due)
    assert loop.time() == pytest.approx(due, abs=0.1)


def test_small_objects_are_decoded_cheaply() -> None:
    with spy(gc, "disable") as pause, spy(objects, "_select_used_annotations") as select:
        assert find_oversized_metadata(parse_json(b'{"annotations": {"a": "b"}}')) is None
    assert (pause.call_count, select.call_count) == (0, 0)
    assert parse_finalizers({"finalizers": ["a"]}) is parse_finalizers({"finalizers": ["a"]})


async def test_error_of_the_earliest_item_is_raised() -> None:
    with pytest.raises(ValueError, match="first"):
        await map_concurrently(AsyncMock(side_effect=[ValueError("first"), ValueError("second")]), [1, 2], 2)


async def test_large_body_is_streamed(api: FakeApi, client: Client) -> None:
    transport: Any = client._require_transport()
    with spy(transport._session, "request") as send:
        for name, size in (("small", 1), ("large", 2**18)):
            await client.create(THINGS, thing(name) | {"data": "x" * size})
    assert [isinstance(each.kwargs["data"], bytes) for each in send.call_args_list] == [True, False]


async def test_connection_that_opens_after_its_session_closed_is_aborted(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(aiohttp.TCPConnector, "_create_connection", AsyncMock(return_value=(protocol := Mock())))
    connector = _AbortingConnector()
    await connector.close()
    await connector._create_connection()
    protocol.abort.assert_called_once()


async def test_request_of_an_evicted_connection_is_not_handled() -> None:
    listener = HttpListener(Mock(), HttpLimits(connections=4, buffered_bytes=1, shutdown_s=1), None)
    with pytest.raises(ConnectionResetError):
        await listener._handle(Mock(), Mock(**{"protocol.closed.is_set.return_value": True}))


async def test_evictions_are_logged_once_a_minute(monkeypatch: pytest.MonkeyPatch) -> None:
    listener = HttpListener(Mock(), HttpLimits(connections=4, buffered_bytes=1, shutdown_s=1), None)
    monkeypatch.setattr(listener, "_remove", Mock())
    with capture_logs() as logs:
        for _ in range(2):
            listener._evict({Mock(since_s=0): 1})
    assert (listener.evictions, len(logs)) == (2, 1)


def test_age_of_a_connection_starts_with_its_request() -> None:
    connection = Mock(idle=True, since_s=-1, lines=9)
    _Connection.data_received(connection, b"GET / HTTP/1.1\r\n")
    assert (connection.idle, connection.lines, connection.since_s >= 0) == (False, 1, True)
