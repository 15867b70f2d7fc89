"""Tests for the generated provider flags."""

from dataclasses import replace
from typing import Any

import pytest
import typer
from typer.testing import CliRunner

from controllers.providers.registration import (
    AttachedProvider,
    EnabledProvider,
    FlagError,
    ProviderContext,
    ProviderFlag,
    ProviderOptions,
    ProviderRegistration,
)
from controllers.providers.shared.api import ProviderBinding
from dns_api.cli.run import manager_options
from dns_api.cli.run.manager_options import ProviderFactory, with_manager_options, with_up_options

configured: list[tuple[str, ProviderOptions]] = []


def registration(name: str, **changes: Any) -> ProviderRegistration:
    def configure(options: ProviderOptions) -> EnabledProvider:
        configured.append((name, options))
        if options.flags["speed"] == 0:
            raise FlagError("speed", "must be at least 1, got 0")
        return EnabledProvider(_attach)

    settings = (ProviderFlag("speed", 7, "How fast."), ProviderFlag("place", "here", "Where.", manager_only=True))
    plain = ProviderRegistration(
        name, name.title(), ProviderBinding.for_provider(f"{name}.example"), dict, configure, flags=settings
    )
    return replace(plain, **changes)


def _attach(context: ProviderContext) -> AttachedProvider:
    raise AssertionError("these tests must not start a provider")


@pytest.fixture(autouse=True)
def registered(monkeypatch: pytest.MonkeyPatch) -> None:
    configured.clear()
    registrations = (registration("hosted", enabled=False), registration("cloud"))
    monkeypatch.setattr(manager_options, "REGISTRATIONS", registrations)


def run(*args: str, up: bool = False, environment: dict[str, str] | None = None) -> tuple[int, str]:
    def command(providers: ProviderFactory, name: str = "x") -> None:
        typer.echo(f"{name}: {len(providers('system'))} providers")

    app = typer.Typer(rich_markup_mode=None, pretty_exceptions_enable=False)
    app.command()((with_up_options if up else with_manager_options)(command))
    result = CliRunner().invoke(app, list(args), env=environment)
    return result.exit_code, result.output


def names() -> list[str]:
    return [name for name, _ in configured]


def test_defaults_come_from_the_registration() -> None:
    assert run("--name", "y") == (0, "y: 1 providers\n")
    (name, options), *more = configured
    assert (name, more) == ("cloud", [])
    assert options == ProviderOptions(
        "system", ProviderBinding.for_provider("cloud.example"), {"speed": 7, "place": "here"}
    )


def test_enable_flag_overrides_environment_variable() -> None:
    environment = {"HOSTED_CONTROLLER_ENABLED": "true", "CLOUD_CONTROLLER_ENABLED": "true"}
    run("--no-cloud-controller-enabled", environment=environment)
    assert names() == ["hosted"]


@pytest.mark.parametrize("by_environment", [True, False])
def test_binding_and_settings_come_from_flags_or_environment(by_environment: bool) -> None:
    given = {
        "cloud_controller_name": "a.example/c",
        "cloud_provider_name": "b.example",
        "cloud_provider_version": "v2",
        "cloud_speed": "9",
    }
    if by_environment:
        run(environment={name.upper(): value for name, value in given.items()})
    else:
        run(*(arg for name, value in given.items() for arg in (f"--{name.replace('_', '-')}", value)))
    ((_, options),) = configured
    assert options.binding == ProviderBinding("a.example/c", "b.example", "v2")
    assert options.flags["speed"] == 9


def test_invalid_setting_error_names_the_flag() -> None:
    code, output = run("--cloud-speed", "0")
    assert code == 2
    assert "Invalid value for --cloud-speed: must be at least 1, got 0" in output


def test_missing_library_error_names_the_extra(monkeypatch: pytest.MonkeyPatch) -> None:
    registrations = (registration("cloud", libraries=("no_such_library_anywhere",)),)
    monkeypatch.setattr(manager_options, "REGISTRATIONS", registrations)
    code, output = run()
    assert (code, output.count("\n")) == (1, 1)
    assert output.startswith('error: The Cloud provider is enabled and requires the "cloud" extra')
    assert "[cloud]'" in output
    assert run("--no-cloud-controller-enabled")[0] == 0, "a disabled provider must not require its library"


def test_up_does_not_enable_a_cloud_provider_by_default() -> None:
    assert run(up=True)[0] == 0
    assert names() == ["hosted"]
    configured.clear()
    assert run("--cloud", "--no-hosted", "--cloud-speed", "3", up=True)[0] == 0
    ((name, options),) = configured
    assert (name, options.flags) == ("cloud", {"speed": 3, "place": "here"})


def test_up_omits_manager_only_flags() -> None:
    code, output = run("--cloud-place", "there", up=True)
    assert code == 2
    assert "No such option: --cloud-place" in output
