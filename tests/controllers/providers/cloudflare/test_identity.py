"""Tests for CloudflareIdentity readiness and token confidentiality."""

from __future__ import annotations

import base64
from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from controllers.api.group import RECORD_SETS, SECRETS, ZONES
from controllers.providers.cloudflare.identity.resource import CLOUDFLARE_IDENTITIES
from kube.errors import KubeError
from kube.timestamp import format_time
from tests.controllers.providers.cloudflare.fake.errors import FaultKind
from tests.controllers.providers.cloudflare.fake.server import FakeCloudflare
from tests.controllers.providers.cloudflare.harness import (
    IDENTITY,
    INTERVALS,
    SECRET,
    TEAM,
    TOKEN,
    ZONE,
    Harness,
    a,
    identity,
    secret,
    zone,
    zone_class,
)

Mutation = Callable[[FakeCloudflare], object]


async def until_ready(world: Harness, reason: str = "Ready") -> None:
    status = "True" if reason == "Ready" else "False"
    await world.wait_until(lambda: world.has_reason(world.identity, "Ready", status, reason))


async def test_valid_token_reports_ready_with_account_details(world: Harness) -> None:
    world.cloudflare.state.tokens[TOKEN].expires_on = "2999-01-01T00:00:00Z"
    await world.apply(secret(f"{TOKEN}\n"))
    await world.apply(identity())
    await until_ready(world)
    found = world.identity
    assert found is not None
    assert found.status.account is not None
    assert found.status.account.dump() == {"id": world.account, "name": "Example Inc.", "type": "standard"}
    assert found.status.access_token is not None
    assert found.status.access_token.status == "active"
    assert found.status.access_token.expires_on == "2999-01-01T00:00:00Z"
    assert found.status.last_credential_check_time is not None
    assert found.status.next_credential_check_time is not None
    assert world.has_reason(found, "Accepted", "True", "Accepted")
    await world.wait_for_event(IDENTITY, "Ready")


async def test_status_write_does_not_repeat_token_check(world: Harness) -> None:
    await world.apply(secret())
    await world.apply(identity())
    await until_ready(world)
    await world.wait_until_idle()
    assert [call.path for call in world.cloudflare.calls] == ["/user/tokens/verify", "/accounts"]


def disable(fake: FakeCloudflare) -> None:
    fake.state.tokens[TOKEN].status = "disabled"


def expire(fake: FakeCloudflare) -> None:
    fake.state.tokens[TOKEN].expires_on = format_time(datetime.now(UTC) - timedelta(minutes=1))


def revoke(fake: FakeCloudflare) -> None:
    del fake.state.tokens[TOKEN]


def remove_account(fake: FakeCloudflare) -> None:
    fake.state.tokens[TOKEN].accounts.clear()


def add_second_account(fake: FakeCloudflare) -> None:
    fake.state.tokens[TOKEN].accounts.append(fake.state.add_account("Second"))


def cause_outage(fake: FakeCloudflare) -> None:
    fake.fail(FaultKind.BAD_GATEWAY_HTML, times=2)


@pytest.mark.parametrize(
    ("break_token", "reason"),
    [
        (disable, "AccessTokenInactive"),
        (expire, "AccessTokenInactive"),
        (revoke, "AccessTokenInvalid"),
        (remove_account, "CloudflareAccountNotFound"),
        (add_second_account, "CloudflareAccountAmbiguous"),
        (cause_outage, "ProviderUnavailable"),
    ],
)
async def test_unusable_token_reports_not_ready(world: Harness, break_token: Mutation, reason: str) -> None:
    break_token(world.cloudflare)
    await world.set_up()
    await world.apply(a("www"))
    await until_ready(world, reason)
    if reason == "ProviderUnavailable":
        await until_ready(world)
        return
    await world.wait_until(lambda: world.has_reason(world.zone, "Programmed", "False", "ProviderIdentityNotReady"))
    await world.wait_until(lambda: world.record_has_reason("www", "False", "ProviderIdentityNotReady"))
    assert world.has_reason(world.zone_class, "Accepted", "True", "Accepted")
    assert world.cloudflare.writes == []
    assert await objects_containing(world, TOKEN) == []


async def test_identity_tracks_secret_changes(world: Harness) -> None:
    await world.apply(identity())
    await until_ready(world, "SecretNotFound")
    await world.apply({**secret(), "data": {"other": "AA=="}})
    await until_ready(world, "AccessTokenUnavailable")
    await world.apply(secret("two words"))
    await until_ready(world, "AccessTokenUnavailable")
    await world.apply(secret("unknown"))
    await until_ready(world, "AccessTokenInvalid")
    await world.apply(secret())
    await until_ready(world)
    await world.delete(SECRETS, SECRET)
    await until_ready(world, "SecretNotFound")
    found = world.identity
    assert found is not None
    assert found.status.account is None


async def test_zone_uses_rotated_token_and_pauses_without_one(world: Harness) -> None:
    await world.ready_zone()
    world.cloudflare.state.add_token("second-token", world.account)
    await world.apply(secret("second-token"))
    await until_ready(world)
    del world.cloudflare.state.tokens[TOKEN]
    await world.publish(a("www"))
    await world.delete(SECRETS, SECRET)
    await world.wait_until(lambda: world.record_has_reason("www", "False", "ProviderIdentityNotReady"))
    await world.delete(RECORD_SETS, "www")
    await world.wait_until_idle()
    assert len(world.records()) == 1, "deletion must wait for a working token"
    await world.apply(secret("second-token"))
    await world.wait_for_deletion(RECORD_SETS, "www")
    assert world.records() == []


async def test_token_is_rechecked_after_api_rejects_it(world: Harness) -> None:
    await world.ready_zone()
    del world.cloudflare.state.tokens[TOKEN]
    await world.apply(a("www"))
    await until_ready(world, "AccessTokenInvalid")
    await world.wait_until(lambda: world.record_has_reason("www", "False", "ProviderIdentityNotReady"))


async def test_token_rechecks_are_rate_limited(
    tmp_path: Path,
) -> None:
    async with Harness(tmp_path, intervals=replace(INTERVALS, rejection_retry_s=60.0)) as world:
        await world.ready_zone()
        fault = world.cloudflare.fail(FaultKind.UNAUTHORIZED, lambda call: call.path.startswith("/zones"), times=10_000)
        world.cloudflare.calls.clear()
        await world.apply(a("www"))
        await world.wait_until_async(lambda: _is(fault.times <= 10_000 - 8))
        assert [call for call in world.cloudflare.calls if call.path == "/user/tokens/verify"] == []
        fault.times = 0
        await world.wait_until(lambda: world.is_programmed("www"))


async def test_identity_stays_ready_during_outage(world: Harness) -> None:
    await world.ready_zone()
    await world.publish(a("www"))
    await world.stop_manager()
    await world.start_manager()
    await world.request_reconcile()
    world.cloudflare.fail(FaultKind.SERVER_ERROR, lambda call: call.path == "/user/tokens/verify", times=100)
    await world.publish(a("two"))
    assert world.has_reason(world.identity, "Ready", "True", "Ready")


async def test_zone_class_waits_for_identity(world: Harness) -> None:
    await world.apply(zone_class())
    await world.apply(zone())
    await world.wait_until(lambda: world.has_reason(world.zone_class, "Accepted", "Unknown", "IdentityNotResolved"))
    await world.wait_until(lambda: world.has_reason(world.zone, "Accepted", "Unknown", "IdentityNotResolved"))
    await world.apply(secret())
    await world.apply(identity())
    await world.wait_until(lambda: world.has_reason(world.zone_class, "Accepted", "True", "Accepted"))
    await world.wait_until(lambda: world.has_reason(world.zone, "Programmed", "True", "Programmed"))
    await world.delete(CLOUDFLARE_IDENTITIES, IDENTITY)
    await world.wait_until(lambda: world.has_reason(world.zone_class, "Accepted", "Unknown", "IdentityNotResolved"))
    await world.delete_and_wait(ZONES, ZONE)


async def test_admission_reports_all_identity_errors(world: Harness) -> None:
    with pytest.raises(KubeError) as rejection:
        await world.apply(identity("Not_A_Name", "no key"))
    for field in ("spec.accessToken.secretRef.name", "spec.accessToken.secretRef.key"):
        assert field in rejection.value.message
    await world.apply(identity())
    status = {"status": {"observedGeneration": 9, "conditions": [condition("Ready", "True", "Accepted")]}}
    with pytest.raises(KubeError) as rejection:
        await world.client.patch_merge(
            CLOUDFLARE_IDENTITIES, status, namespace=TEAM, name=IDENTITY, subresource="status"
        )
    assert "observedGeneration" in rejection.value.message
    assert "reason" in rejection.value.message


async def test_token_does_not_leak_to_objects_or_logs(
    world: Harness, caplog: pytest.LogCaptureFixture, capfd: pytest.CaptureFixture[str]
) -> None:
    caplog.set_level("DEBUG")
    await world.ready_zone()
    await world.publish(a("www"))
    for kind in (FaultKind.SERVER_ERROR, FaultKind.NOT_SUCCESS, FaultKind.OK_HTML, FaultKind.HANG_UP):
        world.cloudflare.fail(kind, lambda call: "dns_records" in call.path)
        await world.request_reconcile()
    del world.cloudflare.state.tokens[TOKEN]
    await world.apply(a("two"))
    await until_ready(world, "AccessTokenInvalid")
    await world.wait_until_idle()
    assert await objects_containing(world, TOKEN) == []
    output = capfd.readouterr()
    assert TOKEN not in output.out + output.err + caplog.text


async def objects_containing(world: Harness, text: str) -> list[str]:
    """Return the objects other than Secrets that contain `text`, verbatim or in base64."""
    forms = (text, base64.b64encode(text.encode()).decode())
    objects = [(ref, obj) for ref in world.all_refs for obj in (await world.client.list(ref, namespace=TEAM)).items]
    return [f"{ref.kind} {obj['metadata']['name']}" for ref, obj in objects if any(form in repr(obj) for form in forms)]


def condition(kind: str, status: str, reason: str) -> dict[str, object]:
    return {"type": kind, "status": status, "reason": reason, "lastTransitionTime": "2026-01-01T00:00:00Z"}


async def _is(value: bool) -> bool:
    return value
