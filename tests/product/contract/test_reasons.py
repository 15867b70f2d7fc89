"""Every condition reason of the core kinds is reached through the API."""

import asyncio
import traceback

import pytest

from controllers.api.condition import RECORD_SET_REASONS, ZONE_CLASS_REASONS, ZONE_REASONS
from lib.base import system
from lib.kube.client import Client
from lib.kube.config import connect
from tests.product.conftest import new_harness
from tests.product.contract.admission_bypass_cases import ADMISSION_BYPASS_CASES
from tests.product.contract.core_cases import CORE_CASES
from tests.product.contract.disruptive_cases import DISRUPTIVE_CASES
from tests.product.contract.provider_cases import PROVIDER_CASES, PROVIDER_ONLY_REASONS
from tests.product.contract.reason_case import Combination, ReasonCase
from tests.product.product import Up

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

TABLES = {"ZoneClass": ZONE_CLASS_REASONS, "Zone": ZONE_REASONS, "RecordSet": RECORD_SET_REASONS}
ALL: set[Combination] = {
    (kind, str(condition), str(status), str(reason))
    for kind, table in TABLES.items()
    for (condition, status), reasons in table.items()
    for reason in reasons
}
DURING_TYPE_CHANGE: Combination = ("RecordSet", "Accepted", "Unknown", "RecordSetConflict")
"""This state ends too soon to be awaited through the API. tests/controllers/core/declaration/test_handover.py has it."""
CONCURRENCY = 6
CONCURRENT_CASES = [*ADMISSION_BYPASS_CASES, *CORE_CASES, *PROVIDER_CASES]
ALL_CASES = [*CONCURRENT_CASES, *DISRUPTIVE_CASES]


def _name(row: ReasonCase) -> str:
    kind, condition, status, reason = row.expected[0]
    return f"{row.steps.__name__}-{kind}-{condition}-{status}-{reason}"


@pytest.fixture(scope="module")
def outcomes(product: Up) -> dict[int, str]:
    """Return tracebacks by case index. Disruptive cases run last, one at a time."""
    return system.run(_run_all(product))


async def _run_all(product: Up) -> dict[int, str]:
    found: dict[int, str] = {}
    gate = asyncio.Semaphore(CONCURRENCY)

    async def run(client: Client, number: int) -> None:
        async with gate:
            try:
                await ALL_CASES[number].run(await new_harness(product, client))
            except Exception:  # noqa: BLE001 - reported by the test for this case
                found[number] = traceback.format_exc()

    async with connect(product.kubeconfig) as client:
        await asyncio.gather(*(run(client, number) for number in range(len(CONCURRENT_CASES))))
        for number in range(len(CONCURRENT_CASES), len(ALL_CASES)):
            await run(client, number)
    return found


@pytest.mark.parametrize("number", range(len(ALL_CASES)), ids=[_name(each) for each in ALL_CASES])
def test_case_produces_expected_conditions(outcomes: dict[int, str], number: int) -> None:
    assert number not in outcomes, outcomes[number]


def test_cases_cover_every_condition_reason() -> None:
    given = {each for row in (*ADMISSION_BYPASS_CASES, *CORE_CASES, *DISRUPTIVE_CASES) for each in row.expected}
    assert given <= ALL
    assert given.isdisjoint(PROVIDER_ONLY_REASONS)
    assert given | PROVIDER_ONLY_REASONS.keys() | {DURING_TYPE_CHANGE} == ALL
