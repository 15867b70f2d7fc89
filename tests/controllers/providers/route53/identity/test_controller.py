"""Tests for Route53Identity validation and credential checks."""

from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from controllers.api.group import ZONES
from controllers.providers.route53.identity.resource import ROUTE53_IDENTITIES, IdentitySpec, Role
from controllers.providers.route53.session import CredentialChain, SessionCache, is_region, session_name
from controllers.providers.route53.webhook import validate_identity, validate_spec, validate_status
from lib.base.timestamp import utc_now
from lib.kube.errors import Invalid
from lib.kube.objects import ObjectKey
from tests.controllers.providers.route53.fake.errors import FaultKind
from tests.controllers.providers.route53.fake.server import FakeAws
from tests.controllers.providers.route53.harness import (
    ACCOUNT,
    CONFIG,
    KEY_ID,
    OTHER_ACCOUNT,
    SECRET,
    Harness,
    identity,
    zone,
    zone_class,
)

pytestmark = pytest.mark.slow

ROLE = f"arn:aws:iam::{OTHER_ACCOUNT}:role/dns-api-route53"
HOP = f"arn:aws:iam::{ACCOUNT}:role/hop"


async def ready(env: Harness, status: str, reason: str) -> dict[str, Any]:
    await env.wait_for_condition(ROUTE53_IDENTITIES, "identity", "Ready", status, reason)
    found = await env.get(ROUTE53_IDENTITIES, "identity")
    status_of: dict[str, Any] = found["status"]
    return status_of


async def test_valid_identity_reports_account_and_check_times(env: Harness) -> None:
    await env.apply(identity())
    status = await ready(env, "True", "Ready")
    assert status["accountID"] == ACCOUNT
    assert status["lastCredentialCheckTime"] < status["nextCredentialCheckTime"]
    await env.wait_for_event("identity", "Accepted")
    await env.wait_for_event("identity", "Ready")
    calls = env.aws.count("GetCallerIdentity")
    await env.apply(identity(region="eu-west-1"))
    await ready(env, "True", "Ready")
    assert env.aws.count("GetCallerIdentity") == calls + 1, "a spec change must cause exactly one check"


async def test_account_mismatch_is_reported_and_not_retried(env: Harness) -> None:
    await env.apply(identity(accountID=OTHER_ACCOUNT))
    status = await ready(env, "False", "AccountMismatch")
    assert status["accountID"] == ACCOUNT
    assert "nextCredentialCheckTime" not in status
    (message,) = [each["message"] for each in status["conditions"] if each["type"] == "Ready"]
    assert ACCOUNT not in message
    assert OTHER_ACCOUNT not in message


async def test_roles_are_assumed_in_order(env: Harness) -> None:
    env.aws.identities.add_role(HOP)
    env.aws.identities.add_role(ROLE, "external-7")
    chain = [{"roleARN": HOP}, {"roleARN": ROLE, "externalID": "external-7", "sessionName": "dns-api-route53"}]
    await env.apply(identity(accountID=OTHER_ACCOUNT, assumeRoleChain=chain))
    status = await ready(env, "True", "Ready")
    assert status["accountID"] == OTHER_ACCOUNT
    (first, second) = env.aws.identities.sessions
    assert second == (ROLE, "dns-api-route53")
    assert first == (HOP, session_name(ObjectKey("team", "identity"), 0, Role(role_arn=HOP)))


async def test_assume_role_failure_names_chain_index(env: Harness) -> None:
    env.aws.identities.add_role(HOP)
    env.aws.identities.add_role(ROLE, "external-7")
    chain = [{"roleARN": HOP}, {"roleARN": ROLE, "externalID": "wrong"}]
    await env.apply(identity(accountID=OTHER_ACCOUNT, assumeRoleChain=chain))
    status = await ready(env, "False", "AssumeRoleFailed")
    (message,) = [each["message"] for each in status["conditions"] if each["type"] == "Ready"]
    assert "spec.assumeRoleChain[1]" in message
    assert "arn:" not in message


@pytest.mark.parametrize(
    ("fault_kind", "reason"),
    [
        (FaultKind.UNAVAILABLE, "ProviderUnavailable"),
        (FaultKind.THROTTLING, "ProviderUnavailable"),
        (FaultKind.CUT_BEFORE, "ProviderUnavailable"),
        (FaultKind.NO_XML, "ProviderUnavailable"),
        (FaultKind.DENIED, "ProviderAccessDenied"),
    ],
)
async def test_sts_failure_is_reported_and_recovers(env: Harness, fault_kind: FaultKind, reason: str) -> None:
    with env.aws.faults.persistent(fault_kind, "GetCallerIdentity"):
        await env.apply(identity())
        status = await ready(env, "False", reason)
        assert "nextCredentialCheckTime" in status
        await env.wait_for_event("identity", reason)
    await ready(env, "True", "Ready")


async def test_ready_identity_tolerates_two_failed_checks(tmp_path: Path, aws: FakeAws) -> None:
    config = replace(CONFIG, intervals=replace(CONFIG.intervals, credential_check_s=0.2))
    async with Harness(tmp_path, aws, config) as env:
        await env.apply(identity())
        await ready(env, "True", "Ready")
        with aws.faults.persistent(FaultKind.UNAVAILABLE, "GetCallerIdentity"):
            await ready(env, "False", "ProviderUnavailable")
        assert sum(call.code != "" or call.account == "" for call in aws.calls) >= 3
        await ready(env, "True", "Ready")


def test_session_is_cached_and_renewed_before_expiry(aws: FakeAws) -> None:
    aws.identities.add_user(KEY_ID, SECRET, ACCOUNT)
    aws.identities.add_role(ROLE)
    moment = utc_now()
    sessions = SessionCache(aws.url, lambda: moment)
    body = {"accountID": OTHER_ACCOUNT, "region": "eu-central-1", "assumeRoleChain": [{"roleARN": ROLE}]}
    chain = CredentialChain(ObjectKey("team", "identity"), IdentitySpec.model_validate(body))
    first = sessions.route53(chain)
    assert sessions.route53(chain) is first
    moment += timedelta(minutes=54)
    assert sessions.route53(chain) is first
    moment += timedelta(minutes=2)
    assert sessions.route53(chain) is not first
    assert len(aws.identities.sessions) == 2
    assert {name for _, name in aws.identities.sessions} == {
        session_name(chain.identity, 0, chain.spec.assume_role_chain[0])
    }


async def test_hosted_zones_are_created_in_identity_account(env: Harness) -> None:
    env.aws.identities.add_role(ROLE)
    elsewhere = identity("elsewhere", accountID=OTHER_ACCOUNT, assumeRoleChain=[{"roleARN": ROLE}])
    await env.apply(identity(), elsewhere, zone_class(), zone_class("other", "elsewhere"))
    await env.apply(zone(), zone("second", "second.test", zone_class="other"))
    await env.wait_until_programmed(ZONES, "zone")
    await env.wait_until_programmed(ZONES, "second")
    assert {each.name: each.account for each in env.zones} == {
        "example.test.": ACCOUNT,
        "second.test.": OTHER_ACCOUNT,
    }


async def test_unexpected_sdk_exception_reports_reconcile_error(env: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    await env.set_up()
    with monkeypatch.context() as patch:

        def broken(*_: object, **__: object) -> None:
            raise OverflowError("planted")

        patch.setattr("botocore.client.BaseClient._make_api_call", broken)
        await env.request_reconcile("broken")
        await env.wait_for_condition(ZONES, "zone", "Programmed", "False", "ReconcileError")
        await env.apply(identity(region="eu-west-1"))
        await ready(env, "False", "ReconcileError")
    await ready(env, "True", "Ready")
    await env.wait_until_programmed(ZONES, "zone")


async def test_missing_profile_reports_credential_unavailable(env: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AWS_PROFILE", "missing")
    await env.apply(identity())
    await ready(env, "False", "CredentialUnavailable")


async def test_missing_web_identity_token_reports_credential_unavailable(
    env: Harness, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    monkeypatch.setenv("AWS_WEB_IDENTITY_TOKEN_FILE", str(tmp_path / "token"))
    monkeypatch.setenv("AWS_ROLE_ARN", ROLE)
    await env.apply(identity())
    await ready(env, "False", "CredentialUnavailable")
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", KEY_ID)
    await ready(env, "True", "Ready")


async def test_identity_becomes_ready_when_credentials_appear(env: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    await env.apply(identity())
    await ready(env, "False", "CredentialUnavailable")
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", KEY_ID)
    await ready(env, "True", "Ready")


async def test_unknown_region_is_rejected(env: Harness) -> None:
    await env.apply(identity(region="mars-north-1"))
    found = await env.wait_for_condition(ROUTE53_IDENTITIES, "identity", "Accepted", "False", "InvalidRegion")
    assert '"mars-north-1"' in found["message"]
    assert env.aws.calls == []
    await env.apply(identity())
    await ready(env, "True", "Ready")


async def test_admission_reports_all_identity_errors(env: Harness) -> None:
    chain = [{"roleARN": "admin", "sessionName": "a b", "externalID": "x"}]
    with pytest.raises(Invalid) as rejection:
        await env.apply(identity(accountID="1", region="Frankfurt", credentials={}, assumeRoleChain=chain))
    assert [cause.field for cause in rejection.value.causes] == [
        "spec.region",
        "spec.accountID",
        "spec.credentials",
        "spec.assumeRoleChain[0].roleARN",
        "spec.assumeRoleChain[0].externalID",
        "spec.assumeRoleChain[0].sessionName",
    ]


def test_accounts_outside_allowlist_are_denied() -> None:
    spec = IdentitySpec.model_validate(
        {
            "accountID": OTHER_ACCOUNT,
            "region": "eu-central-1",
            "credentials": {"runtime": {}},
            "assumeRoleChain": [{"roleARN": ROLE}],
        }
    )
    assert list(validate_identity(spec, frozenset(), is_region)) == []
    errors = list(validate_identity(spec, frozenset({ACCOUNT}), is_region))
    assert {(each.field, each.reason.value) for each in errors} == {
        ("spec.accountID", "DeniedByPolicy"),
        ("spec.assumeRoleChain[0].roleARN", "DeniedByPolicy"),
    }


@pytest.mark.parametrize("region", ["eu-central-1", "us-gov-west-1", "cn-north-1", "ap-northeast-1"])
def test_regions_of_all_partitions_are_known(region: str) -> None:
    assert is_region(region)


def test_session_names_are_stable_and_short() -> None:
    key = ObjectKey("a" * 63, "b" * 253)
    role = Role(role_arn=ROLE)
    assert session_name(key, 0, role) == session_name(key, 0, role)
    assert session_name(key, 0, role) != session_name(key, 1, role)
    assert len(session_name(key, 0, role)) == 64


def test_invalid_identity_status_is_rejected() -> None:
    def errors(**status: Any) -> list[str]:
        new = {"metadata": {"generation": 2}, "spec": {}, "status": status}
        return [each.field for each in validate_status(new, None)]

    ready = {"type": "Ready", "status": "True", "reason": "Ready", "observedGeneration": 2}
    assert errors(observedGeneration=2, conditions=[ready], accountID=ACCOUNT) == []
    assert errors(observedGeneration=3) == ["status.observedGeneration"]
    assert errors(accountID="me") == ["status.accountID"]
    assert errors(conditions=[{**ready, "reason": "Fine"}]) == ["status.conditions[0].reason"]
    assert errors(conditions=[{**ready, "status": "Unknown"}]) == ["status.conditions[0].status"]
    assert errors(conditions=[{**ready, "type": "Programmed"}]) == ["status.conditions[0].type"]
    assert errors(conditions=[ready, ready]) == ["status.conditions[1]"]
    assert [each.field for each in validate_spec({"spec": {"region": 1}}, None)] == ["spec.region"]


async def test_recreated_identity_is_checked_again(env: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("lib.kube.informer.Indexer.remove", lambda *_: None)  # The controller misses the deletion.
    await env.apply(identity())
    await ready(env, "True", "Ready")
    await env.delete(ROUTE53_IDENTITIES, "identity")
    await env.apply(identity(accountID=OTHER_ACCOUNT))
    await env.wait_for_condition(ROUTE53_IDENTITIES, "identity", "Stalled", "True", "AccountMismatch")
