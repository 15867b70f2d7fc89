"""Tests for the flags that enable endpoint conversion APIs."""

import pytest
import typer
from typer.testing import CliRunner

from dns_api.cli.run.manager_options import ProviderFactory, with_manager_options, with_up_options


def served(*args: str, up: bool = False, environment: dict[str, str] | None = None) -> set[str]:
    """Return the groups of the conversion APIs that a command would serve."""

    def command(providers: ProviderFactory) -> None:
        for each in providers("system"):
            if each.endpoint is not None:
                typer.echo(each.endpoint.resource.group)

    app = typer.Typer(rich_markup_mode=None, pretty_exceptions_enable=False)
    app.command()((with_up_options if up else with_manager_options)(command))
    result = CliRunner().invoke(app, list(args), env=environment)
    assert result.exit_code == 0, result.output
    return {line.removeprefix("endpoint.").removesuffix(".dns.appthrust.io") for line in result.output.split()}


def test_enabled_providers_serve_conversion_by_default() -> None:
    assert served() == {"route53", "cloudflare"}
    assert served("--hosted-controller-enabled", "--external-controller-enabled") == {
        "hosted",
        "route53",
        "cloudflare",
        "external",
    }


@pytest.mark.parametrize(
    ("args", "environment", "found"),
    [
        (["--no-route53-endpoint-conversion-enabled"], {}, {"cloudflare"}),
        ([], {"ROUTE53_ENDPOINT_CONVERSION_ENABLED": "false"}, {"cloudflare"}),
        (
            ["--route53-endpoint-conversion-enabled"],
            {"ROUTE53_ENDPOINT_CONVERSION_ENABLED": "false"},
            {"route53", "cloudflare"},
        ),
        (["--no-route53-controller-enabled", "--route53-endpoint-conversion-enabled"], {}, {"cloudflare"}),
    ],
)
def test_conversion_requires_both_provider_and_conversion_flags(
    args: list[str], environment: dict[str, str], found: set[str]
) -> None:
    assert served(*args, environment=environment) == found


def test_up_serves_conversion_for_the_providers_that_it_runs_by_default() -> None:
    others = {"external", "rfc2136", "webhook"}
    assert served(up=True) == {"hosted", *others}
    assert served("--no-hosted-endpoint-conversion-enabled", up=True) == others
