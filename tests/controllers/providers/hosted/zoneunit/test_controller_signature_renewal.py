"""Tests that the published records stay signed when new content cannot be published."""

from collections.abc import AsyncIterator
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock

import pytest

from controllers.api.group import ZONE_UNITS
from controllers.providers.hosted.dnssec.parent import Incomplete, ParentMonitor
from controllers.providers.hosted.parameters import DAY_S
from controllers.providers.hosted.zoneunit.publisher import EXPIRATION_ANNOTATION
from controllers.providers.hosted.zoneunit.writer import HostedZoneWriter, ManifestPlan
from lib.base import system
from lib.kube.errors import Conflict, KubeError, TooLarge, Unavailable
from tests.controllers.providers.hosted.harness import PARAMETERS, SYSTEM, TEAM, Harness, item
from tools.polling import wait_until

pytestmark = pytest.mark.slow


@pytest.fixture
async def env(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Harness]:
    """A harness with the signed zone `z`."""
    monkeypatch.setattr(ParentMonitor, "observe", AsyncMock(return_value=Incomplete("No answer.")))
    harness = Harness(tmp_path)
    harness.config = replace(harness.config, dnssec_namespace=SYSTEM)
    async with harness:
        await harness.start_servers("ns-a")
        await harness.zone_class(parameters=PARAMETERS | {"dnssec": {"enabled": True}})
        await harness.unit("z", [item("www")])
        await harness.wait_until(lambda: harness.is_programmed("z", "www"))
        yield harness


def reject_name(monkeypatch: pytest.MonkeyPatch, name: str, error: KubeError) -> None:
    """Make the API server reject every snapshot that has records at `name`."""
    publish = HostedZoneWriter.publish

    async def reject(self: HostedZoneWriter, key: Any, owner: Any, plan: ManifestPlan, previous: Any) -> Any:
        if any(each.name == name for each in plan.layout.entries):
            raise error
        return await publish(self, key, owner, plan, previous)

    monkeypatch.setattr(HostedZoneWriter, "publish", reject)


async def expect_renewal(env: Harness) -> None:
    async def is_renewed() -> bool:
        hosted = await env.hosted("z") or {}
        assert {each["name"] for each in hosted["spec"]["recordSets"]} == {"@", "www"}
        return int(hosted["metadata"]["annotations"][EXPIRATION_ANNOTATION]) > system.time() + 35 * DAY_S

    await wait_until(is_renewed)


@pytest.mark.parametrize(
    "error",
    [TooLarge("too large"), Unavailable("etcdserver: request is too large"), Conflict("denied by a policy")],
    ids=lambda error: type(error).__name__,
)
async def test_signatures_are_renewed_while_new_content_is_rejected(
    env: Harness, monkeypatch: pytest.MonkeyPatch, error: KubeError
) -> None:
    reject_name(monkeypatch, "rejected", error)
    env.clock_offset = timedelta(days=20)
    await env.edit("z", [item("www"), item("rejected")])
    await expect_renewal(env)
    assert not env.is_programmed("z", "rejected")

    await env.edit("z", [item("www"), item("mail")])
    await env.wait_until(lambda: env.is_programmed("z", "mail"))


async def test_terminating_zone_stays_signed_until_it_is_replaced(
    env: Harness, monkeypatch: pytest.MonkeyPatch
) -> None:
    reject_name(monkeypatch, "rejected", TooLarge("too large"))
    await env.unit("z2", [item("rejected")])
    await env.wait_until(lambda: env.zone_condition("z2") is not None)
    env.clock_offset = timedelta(days=20)
    await env.client.delete(ZONE_UNITS, namespace=TEAM, name="z")
    await expect_renewal(env)
