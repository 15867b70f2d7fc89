"""Tests for the manager's `--flag=true` and `--flag=false` syntax."""

import pytest
from typer.core import TyperCommand, TyperOption

from tests.dns_api.cli.command import Cli, load_command


def manager() -> TyperCommand:
    command = load_command("manager")
    found = command.commands["manager"]
    assert isinstance(found, TyperCommand)
    return found


BOOL_FLAGS = [
    each for each in manager().params if isinstance(each, TyperOption) and each.is_bool_flag and each.secondary_opts
]


def parse_args(*args: str) -> dict[str, object]:
    return manager().make_context("manager", list(args)).params


def test_every_provider_and_source_has_an_enable_flag() -> None:
    assert {each.opts[0] for each in BOOL_FLAGS} >= {
        "--route53-controller-enabled",
        "--cloudflare-controller-enabled",
        "--route53-endpoint-conversion-enabled",
        "--external-controller-enabled",
        "--hosted-controller-enabled",
        "--service-source-enabled",
        "--gateway-source-enabled",
    }


@pytest.mark.parametrize("flag", BOOL_FLAGS, ids=lambda each: each.opts[0])
@pytest.mark.parametrize(("value", "expected"), [("true", True), ("false", False), ("1", True), ("F", False)])
def test_boolean_flag_accepts_an_explicit_value(flag: TyperOption, value: str, expected: bool) -> None:
    assert parse_args(f"{flag.opts[0]}={value}")[flag.name] is expected


def test_contradicting_values_are_a_usage_error() -> None:
    args = ["--hosted-controller-enabled=true", "--hosted-controller-enabled=false"]
    assert "contradict each other" in Cli({}).fails("manager", *args, code=2)


def test_flag_overrides_environment_variable(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ROUTE53_CONTROLLER_ENABLED", "true")
    assert parse_args()["route53_controller_enabled"] is True
    assert parse_args("--route53-controller-enabled=false")["route53_controller_enabled"] is False
    monkeypatch.setenv("ROUTE53_CONTROLLER_ENABLED", "false")
    assert parse_args()["route53_controller_enabled"] is False


@pytest.mark.parametrize(
    ("arg", "message"),
    [
        ("--hosted-controller-enabled=maybe", "--hosted-controller-enabled: must be true or false, got 'maybe'"),
        ("--hosted-controller-enabled=", "--hosted-controller-enabled: must be true or false, got ''"),
        ("--no-hosted-controller-enabled=true", "--no-hosted-controller-enabled"),
    ],
)
def test_boolean_flag_rejects_invalid_values(arg: str, message: str) -> None:
    assert message in " ".join(Cli({}).fails("manager", arg, code=2).split())
