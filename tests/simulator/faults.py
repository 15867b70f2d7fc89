"""Faults that a test or a generated run can inject. Each lasts for a `with` block, or happens once."""

import re
from collections.abc import Callable, Coroutine, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from typing import Any, Final, cast
from unittest.mock import patch

import dns.opcode
import pytest

from controllers.api.group import RECORD_SETS
from controllers.runtime.controller import Controller
from dns_api.standalone.store.record import Event
from tests.simulator.backends import CloudflareBackend, Rfc2136Backend, Route53Backend, WebhookBackend
from tests.simulator.cluster import API, MANAGERS, Cluster, Object
from tests.simulator.network import Packet
from tests.simulator.web_servers import WEB, WEB_ADDRESSES
from tests.simulator.world import Process

TAKEOVER_S: Final = 25.0
"""Long enough for a Lease to expire and for the other manager to start its controllers."""
SECRET_TEXT: Final = "password=swordfish"
_WATCH: Final = re.compile(rb"GET \S*/(?P<plural>\w+)\?watch=true")
_LIST: Final = re.compile(rb"GET \S*/(?P<plural>\w+)(?!\?watch=true)[? ]")
_HTTP_WRITES: Final = (b"POST /", b"PUT /", b"PATCH /", b"DELETE /")


@contextmanager
def kill_at_write(cluster: Cluster, component: str, writes: int) -> Iterator[None]:
    """Kill a component when the block's nth write has become durable, before anyone has learned of it."""
    remaining = writes

    def count(_: object) -> None:
        nonlocal remaining
        remaining -= 1
        if remaining == 0:
            cluster.processes[component].kill()

    cluster.listeners.append(count)
    try:
        yield
    finally:
        cluster.listeners.remove(count)


class CommandKilledError(BaseException):
    """Ends a command as SIGKILL would. It is no Exception, so that the command cannot handle it."""


@contextmanager
def kill_command_at_write(cluster: Cluster, writes: int) -> Iterator[list[bool]]:
    """Kill the block's command at the nth change to the spec or the existence of a RecordSet. Yields `[True]` then."""
    world, killed, seen = cluster.world, list[bool](), set[object]()

    def version(obj: Object) -> object:
        return obj["metadata"]["uid"], obj["metadata"].get("generation"), "deletionTimestamp" in obj["metadata"]

    before = set(map(version, cluster.list(RECORD_SETS)))

    def count(event: Event) -> None:
        if event.record.key.plural == RECORD_SETS.plural and version(event.record.object()) not in before:
            seen.add(version(event.record.object()))

    def run(main: Coroutine[Any, Any, Any]) -> Any:
        process = world.spawn("command", main)
        world.run_until(lambda: process.has_ended or len(seen) >= writes)
        if not process.has_ended:
            process.kill()
            killed.append(True)
            raise CommandKilledError
        assert process.main is not None
        return process.main.result()

    cluster.listeners.append(count)
    try:
        with patch.object(world, "run", run), suppress(CommandKilledError):
            yield killed
    finally:
        cluster.listeners.remove(count)


@contextmanager
def untrusted_webhooks(cluster: Cluster) -> Iterator[None]:
    """Fail every call of an admission webhook, as a wrong CA in the webhook configuration does."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(cluster, "_is_responsive", lambda _: False)
        yield


@contextmanager
def failing_reconciles(cluster: Cluster, name: str, *, after_work: bool = False) -> Iterator[None]:
    """Make each reconcile of the named controller raise an exception with SECRET_TEXT, at its start or its end."""

    def get_reconcile(controller: Controller[Any]) -> object:
        reconcile = vars(controller)["_reconcile"]

        async def fail(key: object) -> None:
            if after_work:
                await reconcile(key)
            raise RuntimeError(SECRET_TEXT)

        return fail if controller.name == name else reconcile

    def set_reconcile(controller: Controller[Any], reconcile: object) -> None:
        vars(controller)["_reconcile"] = reconcile

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Controller, "_reconcile", property(get_reconcile, set_reconcile), raising=False)
        yield
    cluster.world.log[:] = [each for each in cluster.world.log if SECRET_TEXT not in each.fields.get("exception", "")]


def kill_everything(cluster: Cluster) -> None:
    for process in cluster.processes.values():
        process.kill()


@contextmanager
def paused(process: Process) -> Iterator[None]:
    process.is_paused = True
    try:
        yield
    finally:
        process.is_paused = False


def delayed_watch(cluster: Cluster, component: str, plural: str) -> AbstractContextManager[None]:
    """Hold back the events of one resource on their way to a component."""
    path = f"/{plural}?watch=true".encode()

    def is_event(packet: Packet) -> bool:
        return packet.destination.name == component and path in packet.request

    return cluster.world.network.blocking(is_event)


def lag_watches(cluster: Cluster, bounds_s: Callable[[str, str], tuple[float, float]]) -> None:
    """From now on, delay each watch event by a random time within `bounds_s(component, plural)`. Their order stays."""

    def lag_s(packet: Packet) -> float:
        watch = _WATCH.match(packet.request)
        if watch is None:
            return 0.0
        return cluster.world.scheduler.uniform(*bounds_s(packet.destination.name, watch["plural"].decode()))

    cluster.world.network.lag_s = lag_s


@contextmanager
def late_list(cluster: Cluster, plural: str, delay_s: float) -> Iterator[None]:
    """Answer the managers' lists of one resource no earlier than `delay_s` after the start of the block."""
    world = cluster.world
    usual_lag_s, due_s = world.network.lag_s, world.now + delay_s

    def lag_s(packet: Packet) -> float:
        request = _LIST.match(packet.request)
        is_late = request is not None and request["plural"].decode() == plural
        if is_late and packet.destination.name in MANAGERS:
            return max(due_s - world.now, 0.0)
        return usual_lag_s(packet) if usual_lag_s is not None else 0.0

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(world.network, "lag_s", lag_s)
        yield


def cut_off(cluster: Cluster, component: str, other: str = API) -> AbstractContextManager[None]:
    """Block all packets between two components."""
    return cluster.world.network.blocking(lambda each: {each.source.name, each.destination.name} == {component, other})


def dropped_health_checks(cluster: Cluster) -> AbstractContextManager[None]:
    """Lose all packets to the checked servers, without any error."""
    return cluster.world.network.blocking(lambda each: each.destination.name == WEB)


@contextmanager
def unroutable_health_checks(cluster: Cluster) -> Iterator[None]:
    """Remove the managers' routes to the checked servers."""
    routes = {(manager, address) for manager in MANAGERS for address in WEB_ADDRESSES}
    cluster.world.network.missing_routes |= routes
    try:
        yield
    finally:
        cluster.world.network.missing_routes -= routes


def lost_node(cluster: Cluster, *components: str) -> AbstractContextManager[None]:
    """Block all packets between some components and the rest. No connection is reset, and Services still list them."""
    return cluster.world.network.blocking(
        lambda each: (each.source.name in components) != (each.destination.name in components)
    )


def break_next_provider_write(cluster: Cluster, provider: str, how: str) -> None:
    """Lose the `request` or the `response` of the next write, or apply `half` of it where that can happen."""
    backend = cluster.backends[provider]
    if how == "half" and isinstance(backend, WebhookBackend):
        backend.applies_half_of_next_batch = True
    else:
        backend.disconnect_next_batch(applied=how != "request")


def raise_provider_ttls(cluster: Cluster, provider: str, minimum_s: int) -> None:
    """Give a service a minimum TTL. A webhook announces it, whereas an RFC 2136 server applies it silently."""
    backend = cluster.backends[provider]
    assert isinstance(backend, WebhookBackend | Rfc2136Backend)
    cast(Any, backend.backend).minimum_ttl_s = minimum_s


def lose_text(cluster: Cluster, provider: str, domain: str, name: str) -> None:
    """Delete the TXT records of a name at a provider."""
    backend = cluster.backends[provider]
    if isinstance(backend, Route53Backend | CloudflareBackend):
        backend.delete_text(domain, name)
    else:
        assert isinstance(backend, WebhookBackend | Rfc2136Backend)
        backend.backend.set_records(domain, name, "TXT", 0)


def hide_view_from_unsigned_queries(cluster: Cluster) -> None:
    """Let only the TSIG key select the view that the RFC 2136 provider updates."""
    backend = cluster.backends["rfc2136"]
    assert isinstance(backend, Rfc2136Backend)
    cast(Any, backend.backend).has_views = True


@contextmanager
def after_provider_write(cluster: Cluster, provider: str, callback: Callable[[], None]) -> Iterator[None]:
    """Call `callback` whenever a provider has applied a request, before it responds."""
    with pytest.MonkeyPatch.context() as patch:
        cluster.backends[provider].intercept_batches(patch, "no address", callback)
        yield


def storing_one_address(cluster: Cluster, provider: str, domain: str, label: str) -> AbstractContextManager[None]:
    """Make a provider keep only the lowest address of a name, and still report success."""
    backend, name = cluster.backends[provider], f"{label}.{domain}"

    def drop_others() -> None:
        addresses = sorted(text for _, text in backend.lookup(domain, name, "A"))
        if len(addresses) > 1:
            backend.set_addresses(domain, name, addresses[0])

    return after_provider_write(cluster, provider, drop_others)


def on_write(cluster: Cluster, callback: Callable[[Process, str], None]) -> None:
    """Call `callback` with the sender and a description whenever a write is sent to the API or to a provider."""

    def inspect(packet: Packet) -> None:
        data = packet.request
        if _is_http_write(data):
            callback(packet.source, data.partition(b" HTTP/")[0].decode())
        elif _is_dns_update(data):
            callback(packet.source, "UPDATE")

    cluster.world.network.request_listeners.append(inspect)
    for backend in cluster.backends.values():
        if isinstance(backend, Route53Backend):
            backend.on_write(lambda: callback(cluster.world.current, "ChangeResourceRecordSets"))


@contextmanager
def on_provider_step(cluster: Cluster, callback: Callable[[], None]) -> Iterator[None]:
    """Call `callback` whenever the leader connects to a provider, reads from it, or saves a ZoneUnit's status."""
    leader, network = cluster.leader, cluster.world.network

    def on_request(packet: Packet) -> None:
        data = packet.request
        if packet.destination.name == API:
            is_step = _is_http_write(data) and b"/zoneunits/" in data and b"/status" in data
        else:
            is_step = not _is_http_write(data) and not _is_dns_update(data)
        if is_step and packet.source.name == leader:
            callback()

    with ExitStack() as stack:
        for listeners in (network.request_listeners, network.connection_listeners):
            listeners.append(on_request)
            stack.callback(listeners.remove, on_request)
        for backend in cluster.backends.values():
            if isinstance(backend, Route53Backend):
                stack.enter_context(backend.on_listing(callback))
        yield


def _is_http_write(data: bytes) -> bool:
    return data.startswith(_HTTP_WRITES) and not data.startswith(b"POST /adjustendpoints")


def _is_dns_update(data: bytes) -> bool:
    is_framed = int.from_bytes(data[:2]) == len(data) - 2
    return is_framed and dns.opcode.from_flags(int.from_bytes(data[4:6])) == dns.opcode.UPDATE
