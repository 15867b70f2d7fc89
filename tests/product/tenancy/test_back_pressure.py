"""The writes and bytes ahead of an edit do not grow with another tenant's burst. See docs/security.md."""

import asyncio
from dataclasses import dataclass

import pytest

from controllers.api.group import RECORD_SETS, ZONES
from tests.product.api_requests import ApiRequests, Reply, Request
from tests.product.claim import ZONE, Claim, claim, zone_class
from tests.product.harness import Harness
from tests.product.product import Up
from tests.product.tenancy.conftest import label, tenant_record_set, zone_with_grant
from tools.control_plane import binary_dir

pytestmark = pytest.mark.skipif(binary_dir() is not None, reason="counts the requests of the embedded API")

MAX_WRITES = 120
KIB = 1024
WRITE_S = 0.1
"""The core controller's writes are slow, so the whole burst is waiting when the edits arrive."""
EDITS = 3


@dataclass(frozen=True, slots=True)
class Burst:
    """`granted` RecordSets with these TXT values, and as many that the Zone rejects, which only get a status."""

    granted: int
    values: tuple[str, ...]
    max_bytes: int
    """Five shares of such RecordSets, with their parts."""

    def claims(self, factor: int) -> list[Claim]:
        numbers = range(factor * self.granted)
        return [claim(f"{kind}-{factor}-{n}", "TXT", *self.values) for n in numbers for kind in ("granted", "rejected")]


@pytest.fixture
def product(own_product: Up) -> Up:
    """An installation without the zones of other tests, whose work would be counted too."""
    return own_product


def is_core_write(request: Request) -> bool:
    """Return whether a request patches a RecordSet, or writes a ZoneUnit other than its status."""
    if request.resource == "zoneunits":
        return request.is_write
    return request.method == "PATCH" and request.resource in ("recordsets", "recordsets/status")


@pytest.mark.slow
@pytest.mark.parametrize(
    "burst",
    [Burst(50, ("small",), 192 * KIB), Burst(8, tuple(f"{n}{'x' * 3900}" for n in range(7)), 1024 * KIB)],
    ids=["many", "large"],
)
async def test_work_ahead_of_an_edit_does_not_grow_with_a_burst(
    harness: Harness, tenant: Harness, api_requests: ApiRequests, burst: Burst
) -> None:
    api_requests.delay(is_core_write, WRITE_S)
    await label(tenant, team="busy")
    await harness.apply(zone_class())
    await harness.apply(zone_with_grant(harness.domain, {"matchLabels": {"team": "busy"}}, [("granted-.*", "TXT")]))
    await harness.until_programmed(ZONES, ZONE)

    async def create(namespace: str, each: Claim) -> None:
        manifest = tenant_record_set(harness, each)
        manifest["metadata"]["namespace"] = namespace
        await harness.client.create(RECORD_SETS, manifest)

    async def find_writes_ahead(name: str) -> list[Reply]:
        await create(harness.namespace, claim(name, "A", "192.0.2.1"))
        api_requests.clear()
        async with asyncio.timeout(60):
            while True:
                await asyncio.sleep(WRITE_S / 10)
                writes = [each for each in api_requests.replies if is_core_write(each.request)]
                for position, write in enumerate(writes):
                    if write.request.resource == "zoneunits" and name.encode() in write.body:
                        return writes[:position]

    async def measure(factor: int) -> tuple[int, int]:
        """Return the most writes and the most bytes that were ahead of an edit."""
        claims = burst.claims(factor)
        await asyncio.gather(*(create(tenant.namespace, each) for each in claims))
        ahead = [await find_writes_ahead(f"edit-{factor}-{number}") for number in range(EDITS)]
        await tenant.until_all_programmed(RECORD_SETS, (each.name for each in claims if "granted" in each.name))
        return max(map(len, ahead)), max(sum(len(write.body) for write in each) for each in ahead)

    # An edit waits for one to five shares, depending on the step of the reconcile at which it arrives. So two
    # measurements cannot be compared with each other. Both stay within one bound, which the larger burst exceeds.
    for factor in (1, 4):
        writes_ahead, bytes_ahead = await measure(factor)
        assert writes_ahead <= MAX_WRITES
        assert bytes_ahead <= burst.max_bytes
