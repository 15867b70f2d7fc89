"""Expensive patterns, CEL rules and objects from one tenant do not stall other requests."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial

import pytest

from controllers.api.group import PROVIDERS, RECORD_SETS
from lib.kube.errors import BadRequest, Invalid, KubeError, TooLarge
from tests.effort import effort
from tests.product.claim import claim, zone_class
from tests.product.contract.fake_provider import payload, version
from tests.product.harness import Harness, Object
from tests.product.tenancy.conftest import zone_with_grant
from tests.support.objects import manifest

pytestmark = pytest.mark.real_process

LIMIT_S = 5.0
ATTACKERS, ROUNDS = 3, effort(1, full=3)
SELECTOR = {"matchLabels": {"team": "web"}}
PATTERNS = {
    "many repetitions": ["(a{0,60}b{0,60}){0,60}"],
    "at the count limit": [f"((a|b)*c{number})*d" for number in range(128)],
    "over the count limit": ["(a*)*b"] * 5000,
}
QUADRATIC_RULE = "self.spec.options.tags.all(a, self.spec.options.tags.all(b, a == b || a.matches('(x+x+)+y')))"


async def _send_zone(harness: Harness, patterns: list[str]) -> None:
    await harness.apply(zone_with_grant(harness.domain, SELECTOR, [(each, "A") for each in patterns]))


async def _send_record_set(harness: Harness, spec: Object) -> None:
    found = claim("huge", "TXT", "x").manifest()
    found["spec"] |= spec
    await harness.apply(found)


async def _send_provider(harness: Harness, items: int) -> None:
    """Apply a Provider whose validation rule has quadratic cost."""
    tags = {"type": "array", "maxItems": items, "items": {"type": "string", "maxLength": 4000}}
    rules = [{"rule": QUADRATIC_RULE, "message": "No."}]
    hostile = version(
        recordSet={"supportedTypes": ["A"], "schemas": {"options": payload(tags=tags)}, "validationRules": rules}
    )
    name = f"{harness.namespace}.stall.test"
    obj = manifest("Provider", name, {"display": {"name": "Stall"}, "versions": [hostile]})
    await harness.client.apply(PROVIDERS, obj, manager="test", force=True)


ATTACKS: dict[str, Callable[[Harness], Awaitable[None]]] = {
    **{f"patterns: {name}": partial(_send_zone, patterns=each) for name, each in PATTERNS.items()},
    "1 MB of TXT values": lambda harness: _send_record_set(
        harness, {"txt": {"values": [f"{number:04}" + "x" * 3900 for number in range(300)]}}
    ),
    "a hundred thousand addresses": lambda harness: _send_record_set(
        harness, {"type": "A", "txt": None, "a": {"addresses": ["192.0.2.1"] * 100_000}}
    ),
    "a deep payload": lambda harness: _send_record_set(harness, {"options": _nested(200)}),
    "quadratic rule over 5000 items": lambda harness: _send_provider(harness, 5000),
    "quadratic rule over 64 items": lambda harness: _send_provider(harness, 64),
}


@pytest.mark.parametrize("attack", ATTACKS)
@pytest.mark.slow
@pytest.mark.cluster
async def test_expensive_request_does_not_stall_other_clients(harness: Harness, attack: str) -> None:
    await harness.apply(zone_class())
    done = asyncio.Event()
    slowest_s = 0.0

    async def attacker() -> None:
        for _ in range(ROUNDS):
            with suppress(Invalid, BadRequest, TooLarge):
                await ATTACKS[attack](harness)

    async def victim() -> None:
        nonlocal slowest_s
        number = 0
        while not done.is_set():
            number += 1
            started = time.monotonic()
            obj = claim(f"name-{number}", "A", "192.0.2.1").manifest()
            obj["metadata"]["namespace"] = harness.namespace
            await harness.client.create(RECORD_SETS, obj, dry_run=True)
            slowest_s = max(slowest_s, time.monotonic() - started)

    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(victim())
        attackers = [tasks.create_task(attacker()) for _ in range(ATTACKERS)]
        await asyncio.wait(attackers)
        done.set()
    assert slowest_s < LIMIT_S
    with suppress(KubeError):
        await harness.client.delete(PROVIDERS, name=f"{harness.namespace}.stall.test")


def _nested(depth: int) -> Object:
    found: Object = {}
    for _ in range(depth):
        found = {"a": found}
    return found
