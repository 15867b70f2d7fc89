"""Tests for CloudflareIdentity readiness and token confidentiality."""

import asyncio
import base64
from collections.abc import AsyncIterator, Callable
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from controllers.api.group import RECORD_SETS, SECRETS, ZONES
from controllers.providers.cloudflare.identity.resource import CLOUDFLARE_IDENTITIES
from lib.base.timestamp import format_time, utc_now
from lib.kube.errors import KubeError
from tests.controllers.providers.cloudflare.fake.errors import FaultKind
from tests.controllers.providers.cloudflare.fake.server import FakeCloudflare
from tests.controllers.providers.cloudflare.harness import (
    DOMAIN,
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
from tools.polling import wait_until

pytestmark = pytest.mark.slow

CHECK_S = 2.0

type Mutation = Callable[[FakeCloudflare], object]


async def until_ready(env: Harness, reason: str = "Ready") -> None:
    status = "True" if reason == "Ready" else "False"
    await env.wait_until(lambda: env.has_reason(env.identity, "Ready", status, reason))


async def test_valid_token_reports_ready_with_account_details(env: Harness) -> None:
    env.cloudflare.state.tokens[TOKEN].expires_on = "2999-01-01T00:00:00Z"
    await env.apply(secret(f"{TOKEN}\n"))
    await env.apply(identity())
    await until_ready(env)
    found = env.identity
    assert found is not None
    assert found.status.account is not None
    assert found.status.account.dump() == {"id": env.account, "name": "Example Inc.", "type": "standard"}
    assert found.status.access_token is not None
    assert found.status.access_token.status == "active"
    assert found.status.access_token.expires_on == "2999-01-01T00:00:00Z"
    assert found.status.last_credential_check_time is not None
    assert found.status.next_credential_check_time is not None
    assert env.has_reason(found, "Accepted", "True", "Accepted")
    await env.wait_for_event(IDENTITY, "Ready")


async def test_status_write_does_not_repeat_token_check(env: Harness) -> None:
    await env.apply(secret())
    await env.apply(identity())
    await until_ready(env)
    await env.wait_until_idle()
    assert [call.path for call in env.cloudflare.calls] == ["/user/tokens/verify", "/accounts"]


async def test_account_owned_token_is_verified_at_its_account(env: Harness) -> None:
    env.cloudflare.state.tokens[TOKEN].account_owned = True
    await env.apply(secret())
    await env.apply(identity())
    await until_ready(env)
    assert f"/accounts/{env.account}/tokens/verify" in [call.path for call in env.cloudflare.calls]


def disable(fake: FakeCloudflare) -> None:
    fake.state.tokens[TOKEN].status = "disabled"


def expire(fake: FakeCloudflare) -> None:
    fake.state.tokens[TOKEN].expires_on = format_time(utc_now() - timedelta(minutes=1))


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
async def test_unusable_token_reports_not_ready(env: Harness, break_token: Mutation, reason: str) -> None:
    break_token(env.cloudflare)
    await env.set_up()
    await env.apply(a("www"))
    await until_ready(env, reason)
    if reason == "ProviderUnavailable":
        await until_ready(env)
        return
    await env.wait_until(lambda: env.has_reason(env.zone, "Programmed", "False", "ProviderIdentityNotReady"))
    await env.wait_until(lambda: env.record_has_reason("www", "False", "ProviderIdentityNotReady"))
    assert env.has_reason(env.zone_class, "Accepted", "True", "Accepted")
    assert env.cloudflare.writes == []
    assert await objects_containing(env, TOKEN) == []


async def test_identity_tracks_secret_changes(env: Harness) -> None:
    await env.apply(identity())
    await until_ready(env, "SecretNotFound")
    await env.apply({**secret(), "data": {"other": "AA=="}})
    await until_ready(env, "AccessTokenUnavailable")
    await env.apply(secret("two words"))
    await until_ready(env, "AccessTokenUnavailable")
    await env.apply(secret("unknown"))
    await until_ready(env, "AccessTokenInvalid")
    await env.apply(secret())
    await until_ready(env)
    await env.delete(SECRETS, SECRET)
    await until_ready(env, "SecretNotFound")
    assert account_of(env) == env.account


def account_of(env: Harness) -> str | None:
    assert env.identity is not None
    return env.identity.status.account.id if env.identity.status.account is not None else None


@pytest.fixture
async def rechecking(tmp_path: Path) -> AsyncIterator[Harness]:
    """An installation that checks its token every CHECK_S."""
    intervals = replace(INTERVALS, credential_check_s=CHECK_S, credential_retry_s=CHECK_S)
    async with Harness(tmp_path, intervals=intervals) as env:
        yield env


@pytest.mark.parametrize("account_owned", [False, True])
@pytest.mark.parametrize("has_only_zone_permissions", [False, True])
async def test_identity_keeps_its_account_when_the_token_gains_another(
    rechecking: Harness, has_only_zone_permissions: bool, account_owned: bool
) -> None:
    env, state = rechecking, rechecking.cloudflare.state
    token = state.tokens[TOKEN]
    token.zone_read_and_dns_edit_only, token.account_owned = has_only_zone_permissions, account_owned
    await env.ready_zone(adoption={"zoneID": state.add_zone(env.account, DOMAIN)})
    state.share_account(TOKEN, "second.example")
    await asyncio.sleep(2 * CHECK_S)
    await env.publish(a("after-check"))

    await env.stop_manager()
    await env.start_manager()
    await env.publish(a("after-restart"))

    token.status = "disabled"
    await until_ready(env, "AccessTokenInactive")
    token.status = "active"
    await env.delete(SECRETS, SECRET)
    await until_ready(env, "SecretNotFound")
    await env.stop_manager()
    await env.apply(secret())
    await env.start_manager()
    await env.publish(a("after-failures"))
    assert account_of(env) == env.account


async def test_identity_keeps_an_account_that_only_its_zones_show(
    rechecking: Harness, monkeypatch: pytest.MonkeyPatch
) -> None:
    env, state = rechecking, rechecking.cloudflare.state
    await env.ready_zone()
    second = state.share_account(TOKEN, "second.example")
    list_page = env.cloudflare._page

    def without_first_account(request: Any, found: list[Any], kind: Any) -> object:
        return list_page(request, [each for each in found if each["id"] != env.account], kind)

    monkeypatch.setattr(env.cloudflare, "_page", without_first_account)
    await asyncio.sleep(2 * CHECK_S)
    await env.publish(a("www"))
    assert account_of(env) == env.account != second


async def test_identity_gives_up_an_account_that_the_token_has_lost(rechecking: Harness) -> None:
    env, state = rechecking, rechecking.cloudflare.state
    await env.apply(secret(), identity())
    await until_ready(env)
    second, third = state.add_account("Second"), state.add_account("Third")
    state.tokens[TOKEN].accounts = [second]
    await env.wait_until(lambda: account_of(env) == second)
    assert state.zones[await env.ready_zone()]["account"]["id"] == second

    state.tokens[TOKEN].accounts = [env.account, third]
    await until_ready(env, "CloudflareAccountAmbiguous")
    assert account_of(env) is None


async def test_zone_uses_rotated_token_and_pauses_without_one(env: Harness) -> None:
    await env.ready_zone()
    env.cloudflare.state.add_token("second-token", env.account)
    await env.apply(secret("second-token"))
    await until_ready(env)
    del env.cloudflare.state.tokens[TOKEN]
    await env.publish(a("www"))
    await env.delete(SECRETS, SECRET)
    await env.wait_until(lambda: env.record_has_reason("www", "False", "ProviderIdentityNotReady"))
    await env.delete(RECORD_SETS, "www")
    await env.wait_until_idle()
    assert len(env.records()) == 1, "deletion must wait for a working token"
    await env.apply(secret("second-token"))
    await env.wait_for_deletion(RECORD_SETS, "www")
    assert env.records() == []


async def test_token_is_rechecked_after_api_rejects_it(env: Harness) -> None:
    await env.ready_zone()
    del env.cloudflare.state.tokens[TOKEN]
    await env.apply(a("www"))
    await until_ready(env, "AccessTokenInvalid")
    await env.wait_until(lambda: env.record_has_reason("www", "False", "ProviderIdentityNotReady"))


async def test_token_rechecks_are_rate_limited(
    tmp_path: Path,
) -> None:
    async with Harness(tmp_path, intervals=replace(INTERVALS, rejection_retry_s=60.0)) as env:
        await env.ready_zone()
        fault = env.cloudflare.fail(FaultKind.UNAUTHORIZED, lambda call: call.path.startswith("/zones"), times=10_000)
        env.cloudflare.calls.clear()
        await env.apply(a("www"))
        await wait_until(lambda: _is(fault.times <= 10_000 - 8))
        assert [call for call in env.cloudflare.calls if call.path == "/user/tokens/verify"] == []
        fault.times = 0
        await env.wait_until(lambda: env.is_programmed("www"))


async def test_identity_stays_ready_during_outage(env: Harness) -> None:
    await env.ready_zone()
    await env.publish(a("www"))
    await env.stop_manager()
    await env.start_manager()
    await env.request_reconcile()
    env.cloudflare.fail(FaultKind.SERVER_ERROR, lambda call: call.path == "/user/tokens/verify", times=100)
    await env.publish(a("two"))
    assert env.has_reason(env.identity, "Ready", "True", "Ready")


async def test_zone_class_waits_for_identity(env: Harness) -> None:
    await env.apply(zone_class())
    await env.apply(zone())
    await env.wait_until(lambda: env.has_reason(env.zone_class, "Accepted", "Unknown", "IdentityNotResolved"))
    await env.wait_until(lambda: env.has_reason(env.zone, "Accepted", "Unknown", "IdentityNotResolved"))
    await env.apply(secret())
    await env.apply(identity())
    await env.wait_until(lambda: env.has_reason(env.zone_class, "Accepted", "True", "Accepted"))
    await env.wait_until(lambda: env.has_reason(env.zone, "Programmed", "True", "Programmed"))
    await env.delete(CLOUDFLARE_IDENTITIES, IDENTITY)
    await env.wait_until(lambda: env.has_reason(env.zone_class, "Accepted", "Unknown", "IdentityNotResolved"))
    await env.delete_and_wait(ZONES, ZONE)


async def test_admission_reports_all_identity_errors(env: Harness) -> None:
    with pytest.raises(KubeError) as rejection:
        await env.apply(identity("Not_A_Name", "no key"))
    for field in ("spec.accessToken.secretRef.name", "spec.accessToken.secretRef.key"):
        assert field in rejection.value.message
    await env.apply(identity())
    status = {"status": {"observedGeneration": 9, "conditions": [condition("Ready", "True", "Accepted")]}}
    with pytest.raises(KubeError) as rejection:
        await env.client.patch_merge(CLOUDFLARE_IDENTITIES, status, namespace=TEAM, name=IDENTITY, subresource="status")
    assert "observedGeneration" in rejection.value.message
    assert "reason" in rejection.value.message


async def test_token_does_not_leak_to_objects_or_logs(
    env: Harness, caplog: pytest.LogCaptureFixture, capfd: pytest.CaptureFixture[str]
) -> None:
    caplog.set_level("DEBUG")
    await env.ready_zone()
    await env.publish(a("www"))
    for kind in (FaultKind.SERVER_ERROR, FaultKind.NOT_SUCCESS, FaultKind.OK_HTML, FaultKind.HANG_UP):
        env.cloudflare.fail(kind, lambda call: "dns_records" in call.path)
        await env.request_reconcile()
    del env.cloudflare.state.tokens[TOKEN]
    await env.apply(a("two"))
    await until_ready(env, "AccessTokenInvalid")
    await env.wait_until_idle()
    assert await objects_containing(env, TOKEN) == []
    output = capfd.readouterr()
    assert TOKEN not in output.out + output.err + caplog.text


async def objects_containing(env: Harness, text: str) -> list[str]:
    """Return the objects other than Secrets that contain `text`, verbatim or in base64."""
    forms = (text, base64.b64encode(text.encode()).decode())
    objects = [(ref, obj) for ref in env.all_refs for obj in (await env.client.list(ref, namespace=TEAM)).items]
    return [f"{ref.kind} {obj['metadata']['name']}" for ref, obj in objects if any(form in repr(obj) for form in forms)]


def condition(kind: str, status: str, reason: str) -> dict[str, object]:
    return {"type": kind, "status": status, "reason": reason, "lastTransitionTime": "2026-01-01T00:00:00Z"}


async def _is(value: bool) -> bool:
    return value


async def test_recreated_identity_is_checked_again(env: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("lib.kube.informer.Indexer.remove", lambda *_: None)  # The controller misses the deletion.
    monkeypatch.setattr("controllers.providers.shared.credential_schedule.CredentialSchedule.is_due", lambda *_: False)
    await env.apply(secret())
    await env.apply(identity())
    await until_ready(env)
    env.cloudflare.state.tokens[TOKEN].expires_on = "2000-01-01T00:00:00Z"
    await env.delete(CLOUDFLARE_IDENTITIES, IDENTITY)
    await env.apply(identity())
    await until_ready(env, "AccessTokenInactive")
