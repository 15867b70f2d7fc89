"""Dynamic updates with every provider, and with a gateway that crashes or whose writes are rejected."""

import asyncio
import time
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from contextlib import AsyncExitStack, ExitStack, asynccontextmanager, contextmanager
from functools import partial
from itertools import count
from typing import Any
from unittest import mock

import dns.message
import pytest

from controllers.api.group import LEASES, RECORD_SETS, ZONE_CLASSES
from controllers.api.update_key import UNDO_ANNOTATION, UPDATE_KEYS
from controllers.apps.update.controller import UpdateReconciler
from controllers.apps.update.future_signatures import REPLAY_LEASE_NAME
from controllers.apps.update.keys import KeyStore
from controllers.apps.update.listener import listen
from controllers.apps.update.writer import Transaction
from controllers.core.state.inputs import CoreInformers
from controllers.core.zoneunit.writer import ZoneUnitWriter
from controllers.manager import build_update_gateway
from controllers.providers.hosted.zoneunit.publisher import SnapshotPublisher
from lib.kube.client import Client
from lib.kube.errors import Conflict, Forbidden, Unavailable
from server.answer.gateway_client import exchange
from server.config import Address, ServerConfig
from tests.conformance.drivers import rrset
from tests.conformance.harness import CLOUDS, EXISTING_ZONES, OWNER, Harness, key_of, record_set, start_harness, zone
from tests.product.update.client import Updater, key_manifests, nsupdate
from tests.server.async_server import run_server
from tools.ports import free_port

pytestmark = pytest.mark.slow

INITIAL = ("add changed 60 A 192.0.2.1", "add deleted 60 A 192.0.2.1")
UPDATE = ("add added 60 A 192.0.2.2", "add changed 60 A 192.0.2.2", "delete deleted")


@pytest.fixture(scope="module")
def harness(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Harness]:
    with start_harness(tmp_path_factory.mktemp("updates")) as harness:
        yield harness


@asynccontextmanager
async def run_gateway(client: Client, server_port: int, port: int) -> AsyncIterator[None]:
    """Run a gateway, and a name server without zones that forwards to it."""
    core = CoreInformers.from_client(client)
    gateway = build_update_gateway(client, core, OWNER)
    tasks = [asyncio.create_task(each.run()) for each in core]
    config = ServerConfig(
        (Address("127.0.0.1", server_port),), update_gateway=partial(exchange, Address("127.0.0.1", port))
    )
    try:
        async with asyncio.timeout(60):
            await asyncio.gather(*(each.synced.wait() for each in core))
            tasks.append(asyncio.create_task(gateway.run()))
            await gateway.ready.wait()
        async with listen(gateway, "127.0.0.1", port), run_server(config):
            yield
    finally:
        for task in reversed(tasks):
            task.cancel()
            await asyncio.wait([task])


class Scenario:
    def __init__(self, harness: Harness, provider: str) -> None:
        self.harness, self.run, self.driver = harness, harness._run, harness.drivers[provider]
        self.domain = harness.new_domain()
        harness.drivers[provider].prepare_zone(self.domain)
        self.zone = zone(OWNER, provider, self.domain)
        key, secret, update_key = key_manifests(OWNER, self.domain, zoneRef=key_of(self.zone))
        self.update_key = update_key
        harness.publish(self.zone)
        harness.apply(secret)
        self.run(harness._client.create(UPDATE_KEYS, update_key))
        self.updater, self.direct = (Updater(free_port(), self.domain, key) for _ in range(2))

    @contextmanager
    def gateway(self) -> Iterator[None]:
        stack, controllers = AsyncExitStack(), list(self.harness._controllers)
        self.run(stack.enter_async_context(run_gateway(self.harness._client, self.updater.port, self.direct.port)))
        try:
            yield
        finally:
            self.run(stack.aclose())
            self.harness._controllers[:] = controllers  # The queue of a stopped gateway never becomes idle.

    def send(self, *lines: str) -> str:
        return self.run(self.updater.send(*lines))

    def sign(self, *lines: str) -> Callable[[], Coroutine[Any, Any, str]]:
        """Return a function that sends one signed update again and again.

        Call this while a gateway runs. One that starts later distrusts signatures from the second of the key's creation.
        """
        return partial(self.updater.send_wire, self.updater.build(*lines).to_wire())

    def served(self) -> list[int]:
        """Return the number of records at `added`, `changed` and `deleted`."""
        return [
            len(self.driver.lookup(self.domain, f"{name}.{self.domain}", "A"))
            for name in ("added", "changed", "deleted")
        ]

    def wait_until_served(self, expected: list[int]) -> None:
        for _ in self.harness.poll(self.served):
            self.harness.wait_until_idle()
            if self.served() == expected:
                return


@pytest.mark.parametrize("provider", [*CLOUDS, *EXISTING_ZONES])
def test_nsupdate_changes_a_cloud_zone(harness: Harness, provider: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.apps.update.controller.BRIEF_WAIT_S", 30)
    scenario = Scenario(harness, provider)
    domain, updater = scenario.domain, scenario.updater
    scenario.driver.set_addresses(domain, f"foreign.{domain}", "192.0.2.9")
    harness.restart_manager()  # Discards the provider's cached listing.
    with scenario.gateway():
        assert scenario.run(scenario.direct.send(*INITIAL, udp=True)) == "NOERROR"
        for udp in (True, False):  # certbot and lego find the zone with unsigned queries.
            assert scenario.run(updater.exchange(dns.message.make_query(domain, "SOA"), udp=udp)).answer
        assert scenario.run(updater.exchange(dns.message.make_query("other.test", "SOA"))).rcode().name == "REFUSED"
        lines = (f"add added.{domain} 60 A 192.0.2.2", f"delete deleted.{domain}")
        scenario.run(asyncio.to_thread(nsupdate, updater.port, updater.key_option, *lines))
        scenario.wait_until_served([1, 1, 0])
        assert scenario.send("add changed 60 A 192.0.2.2", "add foreign 60 A 192.0.2.2") == "REFUSED"
        assert scenario.run(asyncio.to_thread(updater.transfer)) == {"added 60 A 192.0.2.2", "changed 60 A 192.0.2.1"}
        scenario.wait_until_served([1, 1, 0])
        assert scenario.driver.lookup(domain, f"foreign.{domain}", "A") == rrset("A", "192.0.2.9")


def test_key_adds_and_deletes_text_with_a_nul_octet(harness: Harness) -> None:
    scenario, text = Scenario(harness, "hosted"), r'"a\000b"'
    name = f"nul.{scenario.domain}"
    with scenario.gateway():
        assert scenario.send(f"add nul 60 TXT {text}", 'add nul 60 TXT "plain"') == "NOERROR"
        assert scenario.driver.lookup(scenario.domain, name, "TXT") == {(60, text), (60, '"plain"')}
        assert scenario.send(f"delete nul TXT {text}") == "NOERROR"
        assert scenario.driver.lookup(scenario.domain, name, "TXT") == {(60, '"plain"')}


def test_update_waits_until_the_zone_class_is_reconciled(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    scenario, checked, check = Scenario(harness, "hosted"), asyncio.Event(), Transaction.check

    async def notify(transaction: Transaction) -> None:
        checked.set()
        await check(transaction)

    async def start_update() -> asyncio.Task[str]:
        monkeypatch.setattr(Transaction, "check", notify)
        task = asyncio.create_task(scenario.updater.send(*INITIAL))
        await checked.wait()
        return task

    async def finish(task: asyncio.Task[str]) -> str:
        async with asyncio.timeout(60):
            return await task

    with ExitStack() as stack:
        with harness.manager_stopped():
            reset, ref = {"status": {"conditions": None}}, scenario.zone["spec"]["zoneClassRef"]
            scenario.run(harness._client.patch_merge(ZONE_CLASSES, reset, subresource="status", **ref))
            stack.enter_context(scenario.gateway())
            monkeypatch.setattr("controllers.apps.update.controller.PENDING_WAIT_S", 0)
            assert scenario.send(*INITIAL) == "SERVFAIL"
            monkeypatch.setattr("controllers.apps.update.controller.PENDING_WAIT_S", 60)
            update = scenario.run(start_update())
        assert scenario.run(finish(update)) == "NOERROR"
        assert scenario.served() == [0, 1, 1]
    harness.restart_manager()  # Leaving the gateway's context untracked the queues of the new manager.


def fail_writes(patch: pytest.MonkeyPatch, errors: Iterator[Exception | None]) -> None:
    """Raise the next of `errors` before each of the gateway's RecordSet writes."""
    for method in (Transaction._write, Transaction._annotate):

        async def write(*args: Any, original: Any = method, **options: Any) -> Any:
            if not options.get("dry_run") and (error := next(errors, None)):
                raise error
            return await original(*args, **options)

        patch.setattr(Transaction, method.__name__, write)


def test_crash_after_any_write_publishes_nothing(harness: Harness) -> None:
    scenario = Scenario(harness, "hosted")
    with scenario.gateway():
        assert scenario.send(*INITIAL) == "NOERROR"
    for writes in (1, 2, 3):
        with pytest.MonkeyPatch.context() as patch, scenario.gateway():
            fail_writes(patch, (Unavailable("crashed") if each >= 0 else None for each in count(-writes)))
            assert scenario.send(*UPDATE) == "SERVFAIL"
        assert UNDO_ANNOTATION in str(harness.list_objects(RECORD_SETS))
        harness.publish(record_set(OWNER, scenario.zone, f"unrelated{writes}", "A", "192.0.2.3"))
        assert scenario.served() == [0, 1, 1]
        with scenario.gateway():
            assert (
                scenario.send("absent added", "present changed A 192.0.2.1", "present deleted", *INITIAL) == "NOERROR"
            )
            assert scenario.served() == [0, 1, 1]


def test_admission_denial_rolls_back_earlier_writes(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    scenario = Scenario(harness, "hosted")
    with scenario.gateway():
        assert scenario.send(*INITIAL) == "NOERROR"
        fail_writes(monkeypatch, iter([None, None, Forbidden("denied by policy")]))
        assert scenario.send(*UPDATE) == "REFUSED"
        assert scenario.send("absent added", "present changed A 192.0.2.1", *UPDATE) == "NOERROR"
        assert scenario.served() == [1, 2, 0]


def test_replay_changes_nothing_even_after_a_restart(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    scenario = Scenario(harness, "hosted")
    with scenario.gateway():
        replay = scenario.sign("absent added", UPDATE[0])
        assert [scenario.run(replay()) for _ in range(2)] == ["NOERROR"] * 2
        assert scenario.send("delete added") == scenario.run(replay()) == "NOERROR"
    with scenario.gateway():
        assert scenario.run(replay()) == "NOERROR"
        monkeypatch.setattr("controllers.apps.update.replay.PERSISTED_UPDATES", 1)
        assert scenario.send("delete other") == "NOERROR"
    with scenario.gateway():
        assert scenario.run(replay()) == "BADTIME"
    assert scenario.served() == [0, 0, 0]


def test_update_that_failed_is_not_applied_by_a_replay(harness: Harness) -> None:
    scenario = Scenario(harness, "hosted")
    with scenario.gateway():
        replay = scenario.sign("present changed", UPDATE[0])
        assert scenario.run(replay()) == "NXDOMAIN"
        assert scenario.send(*INITIAL) == "NOERROR"
        assert scenario.run(replay()) == "NXDOMAIN"
    with scenario.gateway():
        assert scenario.run(replay()) == "BADTIME"
    assert scenario.served() == [0, 1, 1]


@pytest.mark.parametrize("is_running", [True, False])
def test_replay_changes_nothing_after_the_key_is_recreated(harness: Harness, is_running: bool) -> None:
    scenario = Scenario(harness, "hosted")

    def recreate_key() -> None:
        scenario.run(harness._client.delete(UPDATE_KEYS, **key_of(scenario.update_key)))
        scenario.run(harness._client.create(UPDATE_KEYS, scenario.update_key))

    if is_running:
        with scenario.gateway():
            replay = scenario.sign(UPDATE[0])
            assert scenario.run(replay()) == scenario.send("delete added") == "NOERROR"
            recreate_key()
            for _ in harness.poll(lambda: "the new key"):
                if scenario.send("absent added") == "NOERROR":
                    break
            scenario.run(replay())
    else:
        with mock.patch("time.time", return_value=time.time() - 5):
            replay = scenario.sign(UPDATE[0])
        recreate_key()  # No gateway has seen the status of the key for which the update was signed.
    with scenario.gateway():
        assert scenario.run(replay()) == ("NOERROR" if is_running else "BADTIME")
    assert scenario.served() == [0, 0, 0]


def test_replay_from_a_fast_clock_changes_nothing_if_the_key_is_recreated_without_a_gateway(harness: Harness) -> None:
    scenario = Scenario(harness, "hosted")

    def sign(line: str, ahead_s: int) -> bytes:
        with mock.patch("time.time", return_value=time.time() + ahead_s):
            return scenario.updater.build(line).to_wire()

    wire = sign(UPDATE[0], 200)
    with scenario.gateway():
        assert scenario.run(scenario.updater.send_wire(wire)) == scenario.send("delete added") == "NOERROR"
    scenario.run(harness._client.delete(UPDATE_KEYS, **key_of(scenario.update_key)))
    scenario.run(harness._client.create(UPDATE_KEYS, scenario.update_key))
    with scenario.gateway():
        assert scenario.run(scenario.updater.send_wire(wire)) == "BADTIME"
        assert scenario.run(scenario.updater.send_wire(sign("absent added", 201))) == "NOERROR"
    scenario.run(harness._client.delete(LEASES, namespace=OWNER, name=REPLAY_LEASE_NAME))  # Other tests share it.


def test_update_is_not_evaluated_unless_its_signature_is_stored(harness: Harness) -> None:
    scenario = Scenario(harness, "hosted")
    with scenario.gateway(), mock.patch.object(KeyStore, "_write_status", side_effect=Unavailable("timeout")):
        assert scenario.send(*INITIAL) == "SERVFAIL"
    assert scenario.served() == [0, 0, 0]


def test_key_explains_that_its_namespace_has_not_opted_in(harness: Harness) -> None:
    scenario = Scenario(harness, "hosted")
    with mock.patch.object(KeyStore, "_read_credentials", side_effect=Forbidden("denied")), scenario.gateway():
        assert scenario.run(scenario.updater.send_wire(scenario.updater.build(*INITIAL).to_wire())) == "SERVFAIL"
        for _ in harness.poll(lambda: "the key's status"):
            stored = scenario.run(harness._client.get(UPDATE_KEYS, **key_of(scenario.update_key)))
            if f"updateGateway.namespaces.{OWNER}" in str(stored.get("status")):
                break


def test_update_that_spans_parts_is_published_at_once(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.core.state.parts.MAX_PART_ITEMS", 1)
    scenario, published, writes = Scenario(harness, "hosted"), set(), count()
    patch, publish = ZoneUnitWriter._patch, SnapshotPublisher.publish

    async def interrupt_second_write(*args: Any, **options: Any) -> None:
        if next(writes) == 1:
            await asyncio.sleep(0.3)  # Gives the provider a chance to see only the first write.
            raise Conflict("interrupted")
        await patch(*args, **options)

    async def record_ttls(self: SnapshotPublisher, view: Any, *args: Any) -> Any:
        if view.main.spec.zone.domain_name == scenario.domain:
            published.add(tuple(part.spec.record_sets[0].ttl for part in view.parts))
        return await publish(self, view, *args)

    with scenario.gateway():
        assert scenario.send(*INITIAL) == "NOERROR"
        monkeypatch.setattr(ZoneUnitWriter, "_patch", interrupt_second_write)
        monkeypatch.setattr(SnapshotPublisher, "publish", record_ttls)
        assert scenario.send(*(line.replace("60", "90") for line in INITIAL)) == "NOERROR"
    assert published - {(60, 60)} == {(90, 90)}


def test_stalled_namespace_cannot_occupy_all_workers(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.apps.update.controller.WORKERS", 3)
    monkeypatch.setattr("controllers.apps.update.controller.WORKERS_PER_NAMESPACE", 2)
    scenario, recover = Scenario(harness, "hosted"), UpdateReconciler._recover
    for name in "abc":
        scenario.run(harness._client.create(UPDATE_KEYS, key_manifests("default", name, zoneRef={"name": name})[2]))

    async def stall(self: UpdateReconciler, scope: Any) -> None:
        await (recover(self, scope) if scope.namespace == OWNER else asyncio.Event().wait())

    monkeypatch.setattr(UpdateReconciler, "_recover", stall)
    with scenario.gateway():
        assert scenario.send("present @") == "NOERROR"
