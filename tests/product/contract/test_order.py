"""Apply a Provider, ZoneClass, Zone and RecordSets in every order, retrying those rejected before the Provider
exists.
"""

import asyncio
from collections.abc import Awaitable, Callable
from itertools import permutations

import pytest

from controllers.api.group import RECORD_SETS, ZONE_UNITS, ZONES
from lib.base import system
from lib.kube.client import Client
from lib.kube.config import connect
from lib.kube.errors import Invalid
from tests.product.claim import ZONE, claim
from tests.product.conftest import new_harness
from tests.product.contract.fake_provider import FakeProvider
from tests.product.contract.reason_case import WWW
from tests.product.product import Up

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

KINDS = ("Provider", "ZoneClass", "Zone", "RecordSets")
TEXT = claim("text", "TXT", "text")
SERVED = [("Accepted", "True", "Accepted"), ("Programmed", "True", "Programmed")]
ORDERS = list(permutations(KINDS))


@pytest.fixture(scope="module")
def outcomes(product: Up) -> dict[tuple[str, ...], str]:
    """Run all orders concurrently and return the error message, if any, for each."""

    async def run_all() -> list[str]:
        async with connect(product.kubeconfig) as client:
            return await asyncio.gather(*(_outcome(product, client, order) for order in ORDERS))

    return dict(zip(ORDERS, system.run(run_all()), strict=True))


@pytest.mark.parametrize("order", ORDERS, ids="-".join)
def test_every_apply_order_produces_the_same_zone_unit(
    outcomes: dict[tuple[str, ...], str], order: tuple[str, ...]
) -> None:
    assert outcomes[order] == ""


async def _outcome(product: Up, client: Client, order: tuple[str, ...]) -> str:
    try:
        await _apply_in(product, client, order)
    except (AssertionError, TimeoutError) as error:
        return str(error) or type(error).__name__
    return ""


async def _apply_in(product: Up, client: Client, order: tuple[str, ...]) -> None:
    harness = await new_harness(product, client)
    other = FakeProvider(harness)

    async def records() -> None:
        for each in (WWW, TEXT):
            await other.apply_record_set(each)

    actions: dict[str, Callable[[], Awaitable[None]]] = {
        "Provider": other.install,
        "ZoneClass": other.apply_class,
        "Zone": other.apply_zone,
        "RecordSets": records,
    }
    provider_at = order.index("Provider")
    for kind in order[:provider_at]:
        with pytest.raises(Invalid, match="InvalidProvider"):
            await actions[kind]()
    for kind in (*order[provider_at:], *order[:provider_at]):
        await actions[kind]()
    await other.set_class_status()
    unit = await harness.until_exists(ZONE_UNITS, ZONE, lambda obj: len(obj["spec"].get("recordSets", ())) == 2)
    items = unit["spec"]["recordSets"]
    assert [(each["recordSetName"], each["observedGeneration"]) for each in items] == [("text-txt", 1), ("www-a", 1)]
    await other.write_status(SERVED, SERVED)
    await harness.until_programmed(ZONES, ZONE)
    for each in (WWW, TEXT):
        await harness.until_programmed(RECORD_SETS, each.name)
