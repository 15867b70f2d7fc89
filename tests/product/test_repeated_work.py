"""The work that the manager repeats for each record of a bulk write and for one edit, counted in the simulator."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

import pytest

from controllers.api.group import RECORD_SETS
from controllers.audit.records import read_record_set
from controllers.core.zoneunit.projection import _build_status, project_record_set
from tests.cost import CallCounter
from tests.product.claim import claim
from tests.product.harness import Harness
from tests.product.product import Up
from tools.control_plane import binary_dir

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(binary_dir() is not None, reason="counts the calls of the embedded manager"),
]

RECORDS = 120
SETTLED_S = 3


@pytest.fixture
def product(own_product: Up) -> Up:
    """An installation without the zones of other tests, whose work would be counted too."""
    return own_product


def count_calls(counter: CallCounter, function: Callable[..., object]) -> int:
    return sum(entry.callcount for entry in counter.getstats() if entry.code is function.__code__)


def count_validations(counter: CallCounter) -> int:
    return sum(entry.callcount for entry in counter.getstats() if "validate_python" in str(entry.code))


async def test_bulk_load_and_edit_judge_equal_inputs_once(harness: Harness) -> None:
    await harness.set_up()
    claims = [claim(f"host-{number}", "A", f"192.0.2.{number}") for number in range(RECORDS)]
    with CallCounter() as load:
        await asyncio.gather(*(harness.apply(each.manifest()) for each in claims))
        await harness.until_all_programmed(RECORD_SETS, (each.name for each in claims))
        await asyncio.sleep(SETTLED_S)
    with CallCounter() as edit:
        await harness.publish(claim("host-7", "A", "198.51.100.7"))
        await asyncio.sleep(SETTLED_S)

    assert count_calls(load, project_record_set) <= 1.2 * RECORDS
    assert count_calls(load, _build_status) <= 5
    assert count_validations(load) <= 11 * RECORDS  # This includes the name server.
    # One status says that the edit is in progress, and is never written. The other is final.
    assert count_calls(edit, project_record_set) == 2
    assert count_calls(edit, read_record_set) == 1  # The audit ignores a status that leaves the RecordSet accepted.
    assert count_validations(edit) <= 95
