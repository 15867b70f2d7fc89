"""The user's AWS profile works as in the AWS CLI, and each failure to sign in says which kind it is."""

import hashlib
import json
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from botocore.exceptions import ClientError
from structlog.testing import CapturingLogger

from controllers.providers.route53 import session
from controllers.providers.route53.identity.controller import check_identity
from controllers.providers.route53.identity.resource import IdentitySpec
from controllers.providers.route53.ownership_backend import translate_user_errors, user_credentials
from controllers.providers.route53.session import CredentialChain, SessionCache
from lib.base.timestamp import utc_now
from lib.kube.objects import ObjectKey
from ownership.errors import RejectedError

LOGIN = "arn:aws:iam::111111111111:user/erin"
SSO = "sso_start_url = https://sso.test\nsso_region = us-east-1\nsso_account_id = 1\nsso_role_name = r"


@pytest.fixture
def config(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_REGION", "AWS_DEFAULT_REGION"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "config"))
    monkeypatch.setenv("AWS_LOGIN_CACHE_DIRECTORY", str(tmp_path))
    monkeypatch.setenv("AWS_PROFILE", "work")
    return tmp_path / "config"


def test_session_of_aws_login_is_used(config: Path) -> None:
    config.write_text(f"[profile work]\nlogin_session = {LOGIN}\n")
    keys = {"accessKeyId": "LOGIN", "secretAccessKey": "s", "sessionToken": "t", "accountId": "111111111111"}
    token = {
        "accessToken": keys | {"expiresAt": "2999-01-01T00:00:00Z"},
        "refreshToken": "r",
        "dpopKey": "k",
        "clientId": "c",
    }
    config.with_name(f"{hashlib.sha256(LOGIN.encode()).hexdigest()}.json").write_text(json.dumps(token))
    assert session._base_session("us-east-1").get_credentials().access_key == "LOGIN"


def test_region_comes_from_the_environment_or_the_profile(config: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert user_credentials().spec.region == "us-east-1"
    config.write_text("[profile work]\nregion = us-gov-west-1\naws_access_key_id = a\naws_secret_access_key = s\n")
    assert SessionCache(None, utc_now).route53(user_credentials()).meta.partition == "aws-us-gov"
    for name, region in (("AWS_DEFAULT_REGION", "eu-west-1"), ("AWS_REGION", "cn-north-1")):
        monkeypatch.setenv(name, region)
        assert user_credentials().spec.region == region


@pytest.mark.parametrize(
    ("text", "kind", "reason"),
    [
        ("[profile work]", "No AWS credentials", "Set AWS_PROFILE"),
        ("[profile other]", "profile does not exist", "(work)"),
        ("no section", "cannot be parsed", "config"),
        ("[profile work]\naws_access_key_id = a", "incomplete", "aws_secret_access_key"),
        (f"[profile work]\nlogin_session = {LOGIN}", "Run `aws login` again", "Unable to load"),
        (f"[profile work]\n{SSO}", "Run `aws sso login`", "SSO Token"),
        ("[profile work]\nrole_arn = r\nsource_profile = gone", "profile is invalid", "gone"),
        ("[profile work]\ncredential_process = false", "process or endpoint failed", "custom-process"),
        ("[profile work]\nrole_arn = r\nweb_identity_token_file = /no/token", "token file", "/no/token"),
    ],
)
def test_command_names_the_kind_of_failure(config: Path, text: str, kind: str, reason: str) -> None:
    config.write_text(text)
    with pytest.raises(RejectedError) as raised, translate_user_errors():
        SessionCache(None, utc_now).route53(user_credentials())
    assert kind in str(raised.value)
    assert reason in str(raised.value)


async def test_manager_logs_why_a_role_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object) -> None:
        text = f"User: {LOGIN} is not authorized to perform: sts:TagSession"
        response = {"Error": {"Code": "AccessDenied", "Message": text}, "ResponseMetadata": {"HTTPStatusCode": 403}}
        raise ClientError(response, "AssumeRole")

    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "a")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "s")
    monkeypatch.setattr(SessionCache, "_assume_role", refuse)
    monkeypatch.setattr("controllers.providers.route53.identity.controller._log", log := CapturingLogger())
    spec = IdentitySpec.model_validate({"region": "us-east-1", "assumeRoleChain": [{"roleARN": "r"}]})
    with ThreadPoolExecutor(1) as executor:
        result = await check_identity(CredentialChain(ObjectKey("a", "b"), spec), SessionCache(None, utc_now), executor)
    assert (result.reason, "Allow sts:TagSession" in result.message) == ("AssumeRoleFailed", True)
    (cause,) = (each.kwargs["cause"] for each in log.calls)
    assert "is not authorized" in cause
    assert "111111111111" not in cause
