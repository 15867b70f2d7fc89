"""The memory and the database of `dns-api up` level off during a simulated week of churn."""

import asyncio
import functools
import gc
import sqlite3
from collections import Counter, deque
from collections.abc import Iterator

import pytest

from controllers.api.group import NAMESPACES, RECORD_SETS, SERVICES, ZONES
from dns_api.standalone.apiserver.server import ApiServer
from dns_api.standalone.store.history import StoreLimits
from lib.base.memo import Memo
from lib.kube.client import Client
from tests.product.claim import ZONE, claim
from tests.product.conftest import new_harness
from tests.product.harness import Harness
from tests.product.product import Up
from tests.product.run import Products
from tests.product.update.client import Updater, create_key
from tests.simulator.world import active_world
from tools.control_plane import binary_dir

pytestmark = pytest.mark.skipif(binary_dir() is not None, reason="measures the embedded API")

DAY_S = 86400
ROUNDS_PER_DAY = 6
EXTERNAL_DNS = "external-dns.alpha.kubernetes.io"


@pytest.fixture
def product(products: Products, monkeypatch: pytest.MonkeyPatch) -> Iterator[Up]:
    """An installation whose bounded histories and caches are so small that they are full after a day."""
    limits = StoreLimits(history_events=100, compact_every_events=20)
    monkeypatch.setattr(ApiServer, "__init__", functools.partialmethod(ApiServer.__init__, limits=limits))
    monkeypatch.setattr("controllers.api.zone_history.MAX_REVISIONS", 10)
    monkeypatch.setattr("server.transfer.journal.MAX_JOURNAL_ENTRIES", 10)
    monkeypatch.setattr("lib.base.model._MAX_INTERNED", 1)
    monkeypatch.setattr("lib.base.overlay.MAX_OVERLAY_ENTRIES", 2)
    monkeypatch.setattr("controllers.runtime.recorder._CACHE_SIZE", 10)
    monkeypatch.setattr("dns_api.standalone.apiserver.context.MAX_FRAME_CACHE_BYTES", 0)
    with products.run() as product:
        yield product


async def churn_records(harness: Harness, updater: Updater, label: str) -> None:
    """Add and remove names that are never used again, through three writers."""
    record = claim(f"record-{label}", "A", "192.0.2.1")
    annotations = {f"{EXTERNAL_DNS}/hostname": f"{label}.{harness.domain}", f"{EXTERNAL_DNS}/target": "192.0.2.2"}
    metadata = {"namespace": harness.namespace, "name": label, "annotations": annotations}
    spec = {"type": "LoadBalancer", "ports": [{"port": 80}]}
    await harness.client.create(SERVICES, {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})
    await harness.publish(record)
    assert await updater.send(f"add host-{label} 60 A 192.0.2.3") == "NOERROR"
    await asyncio.sleep(2)
    assert harness.answer(label, "A")

    await harness.delete(SERVICES, label)
    await harness.delete(RECORD_SETS, record.name)
    assert await updater.send(f"delete host-{label} A") == "NOERROR"


async def churn_tenant(product: Up, client: Client) -> None:
    tenant = await new_harness(product, client)
    record = claim("www", "A", "192.0.2.1")
    await tenant.set_up(record)
    await tenant.delete(RECORD_SETS, record.name)
    await tenant.until_deleted(RECORD_SETS, record.name)
    await tenant.delete(ZONES, ZONE)
    await tenant.until_deleted(ZONES, ZONE)
    await client.delete(NAMESPACES, name=tenant.namespace)


def count_retained() -> Counter[str]:
    """Count this process's objects by type, and the items of containers. Caches that have a limit are emptied first."""
    gc.unfreeze()  # `get_objects` leaves out frozen objects.
    for each in gc.get_objects():
        if type(each) is functools._lru_cache_wrapper and each.cache_parameters()["maxsize"] is not None:
            each.cache_clear()
        elif type(each) is Memo:
            each._results.clear()
    gc.collect()
    cursor_references = set(find_cursor_references())
    counts: Counter[str] = Counter()
    for each in gc.get_objects():
        is_earlier_result = type(each) is Counter
        if is_earlier_result or each is cursor_references or id(each) in cursor_references:
            continue
        counts[type(each).__qualname__] += 1
        # A deque with a limit, such as a rate limiter's list of recent requests, may still be filling up.
        is_bounded = type(each) is deque and each.maxlen is not None
        if issubclass(type(each), dict | list | set | deque) and not is_bounded:
            counts[f"items of {type(each).__qualname__}"] += len(each)
    return counts


def find_cursor_references() -> Iterator[int]:
    """Yield the IDs of the lists in which SQLite connections keep weak references to cursors, and of those references.

    The sqlite3 module removes the dead references only after every 200 cursors, so such a list grows and shrinks.
    """
    for connection in (each for each in gc.get_objects() if type(each) is sqlite3.Connection):
        for references in (each for each in gc.get_referents(connection) if type(each) is list):
            yield id(references)
            yield from map(id, references)


@pytest.mark.slow
@pytest.mark.endurance
async def test_memory_and_database_level_off(product: Up, client: Client, harness: Harness) -> None:
    world = active_world()
    assert world is not None
    await harness.set_up()
    updater = await create_key(harness)
    retained, stored_bytes = [], []
    for day in range(7):
        for number in range(ROUNDS_PER_DAY):
            await churn_records(harness, updater, f"n{day}-{number:02}")
            await churn_tenant(product, client)
            await asyncio.sleep(10)
            world.suspend(DAY_S / ROUNDS_PER_DAY)
            await asyncio.sleep(70)
        if day in (1, 2, 6):  # After the first count, emptied caches give their users a second copy.
            assert world.logged_errors() == ""
            world.log.clear()
            retained.append(count_retained())
            stored_bytes.append((product.data_dir / "objects.sqlite").stat().st_size)

    rounds = 4 * ROUNDS_PER_DAY
    growth = retained[-1] - retained[-2]
    assert max(growth.values(), default=0) < rounds, f"something is kept for each round: {growth.most_common(5)}"
    assert stored_bytes[-1] <= 1.05 * stored_bytes[-2]
