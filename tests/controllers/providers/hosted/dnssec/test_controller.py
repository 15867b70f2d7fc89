"""Signed zones whose inputs are stalled or out of date, on a clock that can skip ahead."""

from base64 import b64decode
from collections.abc import AsyncIterator, Callable
from dataclasses import replace
from datetime import datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock

import pytest

from controllers.api.group import WRITE_IN_PROGRESS, ZONE_CLASSES, ZONE_UNITS
from controllers.providers.hosted.dnssec.parent import Incomplete, ParentMonitor
from controllers.providers.hosted.dnssec.rollover import ParentDS
from controllers.providers.hosted.dnssec.rrsig import SignatureFields
from controllers.providers.hosted.parameters import DAY_S
from controllers.providers.hosted.zoneunit.publisher import EXPIRATION_ANNOTATION
from controllers.runtime.metrics import SIGNATURE_EXPIRY
from lib.base import system
from tests.controllers.providers.hosted.harness import PARAMETERS, SYSTEM, TEAM, Harness, item
from tools.polling import wait_until

SIGNED = {"enabled": True, "propagationDelay": 0}


@pytest.fixture
def parent(monkeypatch: pytest.MonkeyPatch) -> AsyncMock:
    monkeypatch.setattr(ParentMonitor, "observe", observe := AsyncMock(return_value=Incomplete("No answer.")))
    return observe


@pytest.fixture
async def env(tmp_path: Path, parent: AsyncMock) -> AsyncIterator[Harness]:
    harness = Harness(tmp_path)
    harness.config = replace(harness.config, dnssec_namespace=SYSTEM)
    async with harness:
        await harness.start_servers("ns-a")
        yield harness


async def until_status(env: Harness, predicate: Callable[[dict[str, Any]], object]) -> dict[str, Any]:
    def status() -> dict[str, Any]:
        unit = env.cached_unit("z")
        provider = unit.status.zone.provider if unit and unit.status.zone else None
        return dict((provider.data or {}).get("dnssec", {})) if provider else {}

    await env.wait_until(lambda: bool(status() and predicate(status())))
    return status()


async def sign(env: Harness, **policy: int) -> None:
    await env.zone_class(parameters=PARAMETERS | {"dnssec": SIGNED | policy})
    await env.unit("z", [item("www")])
    await until_status(env, lambda status: status.get("nextActionTime"))


async def configure(env: Harness, **parameters: Any) -> None:
    await env.client.patch_merge(ZONE_CLASSES, {"spec": {"parameters": parameters}}, namespace=TEAM, name="hosted")


async def restart(env: Harness, days: int) -> None:
    await env.stop("manager")
    env.clock_offset += timedelta(days=days)
    await env.start_manager()


async def skip_wait(env: Harness) -> None:
    """Restart just after the current waiting period ends. A longer absence would start it again."""
    status = await until_status(env, lambda status: status.get("nextActionTime"))
    await env.stop("manager")
    env.clock_offset = timedelta(
        seconds=datetime.fromisoformat(status["nextActionTime"]).timestamp() + 1 - system.time()
    )
    await env.start_manager()


async def test_signatures_are_valid_by_both_times_after_the_clock_jumps(env: Harness) -> None:
    async def covers(days: int) -> bool:
        spec = (await env.hosted("z") or {})["spec"]
        wire = [text for each in spec["recordSets"] if each["type"] == "RRSIG" for text in each["wire"]]
        fields = [SignatureFields.parse(b64decode(text)) for text in (*wire, *spec["soaSignatures"])]
        return all(each.inception_s <= system.time() + days * DAY_S < each.expiration_s for each in fields)

    await sign(env)
    env.clock_offset = timedelta(days=40)
    await wait_until(partial(covers, 40))
    assert await covers(0)
    await until_status(env, lambda status: "ahead by 40 days" in status.get("clockWarning", ""))
    await restart(env, days=-85)
    await env.edit("z", [item("www"), item("new")])
    await env.wait_until(lambda: env.is_programmed("z", "new"))
    assert await covers(-45)
    assert await covers(0)


@pytest.mark.parametrize(
    "patch",
    [
        {"metadata": {"annotations": {WRITE_IN_PROGRESS: "true"}}, "spec": {"recordSets": []}},
        {"spec": {"parts": [1], "recordSets": []}},
        None,
    ],
    ids=["interrupted-write", "missing-part", "invalid-class"],
)
async def test_stalled_zone_keeps_its_records_signed(env: Harness, patch: dict[str, Any] | None) -> None:
    await sign(env)
    if patch:
        await env.client.patch_merge(ZONE_UNITS, patch, namespace=TEAM, name="z")
    else:
        await configure(env, nameServers=[])
    await restart(env, days=20)

    async def is_renewed() -> bool:
        hosted = await env.hosted("z") or {}
        assert {each["type"] for each in hosted["spec"]["recordSets"] if each["name"] == "www"} == {
            "A",
            "NSEC",
            "RRSIG",
        }
        return int(hosted["metadata"]["annotations"][EXPIRATION_ANNOTATION]) > system.time() + 35 * DAY_S

    await wait_until(is_renewed)


async def test_expiry_is_exported_for_a_zone_that_no_controller_manages(env: Harness) -> None:
    await sign(env)
    await env.client.delete(ZONE_CLASSES, namespace=TEAM, name="hosted")
    await env.zone_class(controllerName="example.test/other")
    await restart(env, days=25)

    async def is_expiring() -> bool:
        return any(each.value < 7 * DAY_S for family in SIGNATURE_EXPIRY.collect() for each in family.samples)

    await wait_until(is_expiring)


@pytest.mark.parametrize(
    ("soa_ttl_s", "before_s", "after_s"),
    [(1, DAY_S, 1), (DAY_S, 1, 1), (1, DAY_S, DAY_S)],
    ids=["record", "soa", "kept"],
)
@pytest.mark.slow
async def test_ds_waits_for_unsigned_answers(env: Harness, soa_ttl_s: int, before_s: int, after_s: int) -> None:
    started_s = int(system.time())
    await env.zone_class(parameters=PARAMETERS | {"soa": {"ttl": soa_ttl_s}})
    await env.unit("z", [item("www", ttl=before_s)])
    await env.wait_until(lambda: env.is_programmed("z", "www"))
    await env.edit("z", [item("www", ttl=after_s, generation=2)])
    await env.wait_until(lambda: env.is_programmed("z", "www", 2))
    await restart(env, days=0)
    await configure(env, soa={"ttl": 1}, dnssec=SIGNED | {"signatureValidity": 3600})
    status = await until_status(env, lambda status: status.get("nextActionTime"))
    assert datetime.fromisoformat(status["nextActionTime"]).timestamp() >= started_s + DAY_S


@pytest.mark.slow
async def test_keys_from_before_a_scheduled_rollover_are_reported(env: Harness, parent: AsyncMock) -> None:
    async def set_parent(ds: str, days: int) -> None:
        await env.stop("manager")
        parent.return_value = ParentDS("example.test", frozenset({frozenset({ds})}), 1, 0)
        env.clock_offset += timedelta(days=days)
        await env.start_manager()

    await sign(env, kskLifetime=365 * DAY_S)
    await skip_wait(env)
    (ds,) = (await until_status(env, lambda status: status.get("ds")))["ds"]
    await set_parent(ds, days=0)
    await until_status(env, lambda status: status["phase"] == "Secure")
    for days in (400, 20):
        await set_parent(f"1 13 2 {'0' * 64}", days)
        await env.edit("z", [item("www", ttl=days, generation=days)])
        await env.wait_until(partial(env.is_programmed, "z", "www", days))
        status = await until_status(env, lambda status: status["phase"] == "Error")
        assert env.has_reason(env.zone_condition("z"), "False", "ExternalResourceMismatch")
        assert ds in status["nextAction"]
        assert [key["state"] for key in status["keys"] if key["role"] == "KSK"] == ["Ready", "Published"]
    await set_parent(ds, days=0)
    await until_status(env, lambda status: status["phase"] == "RollingOver")


@pytest.mark.parametrize(
    "parameters",
    [{"dnssec": {"parentServers": ["127.0.0.1"]}}, {"resolvers": ["127.0.0.1"]}],
    ids=["servers", "resolvers"],
)
async def test_mismatch_is_forgotten_when_another_parent_is_configured(
    env: Harness, parent: AsyncMock, parameters: dict[str, Any]
) -> None:
    public = ParentDS("example.test", frozenset({frozenset({f"1 13 2 {'0' * 64}"})}), 1, 0)
    parent.side_effect = lambda _domain, request, _names: (
        Incomplete("No answer.") if request.servers or request.resolvers else public
    )
    await env.zone_class(parameters=PARAMETERS | {"dnssec": SIGNED})
    await env.unit("z", [item("www")])
    await env.wait_until(lambda: env.has_reason(env.zone_condition("z"), "False", "ExternalResourceMismatch"))
    await configure(env, **parameters)
    await env.wait_until(lambda: env.has_reason(env.zone_condition("z"), "True", "Programmed"))
