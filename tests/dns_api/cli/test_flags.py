"""Tests for parsing durations, addresses and output formats."""

import pytest
import typer

from dns_api.cli.flags import parse_address, parse_duration
from tests.dns_api.cli.command import Cli


@pytest.mark.parametrize(
    ("text", "seconds"), [("30", 30), ("1.5s", 1.5), ("2m", 120), ("1h30m", 5400), ("1h2m3s", 3723), ("0", 0)]
)
def test_parse_duration_returns_seconds(text: str, seconds: float) -> None:
    assert parse_duration(text, "--timeout") == seconds


@pytest.mark.parametrize("text", ["", " ", "soon", "-1s", "1y", "5 m", "1h30"])
def test_parse_duration_rejects_invalid_input(text: str) -> None:
    with pytest.raises(typer.BadParameter, match="must be a duration"):
        parse_duration(text, "--timeout")


@pytest.mark.parametrize(
    ("text", "address"),
    [("127.0.0.1:53", ("127.0.0.1", 53)), ("[::1]:0", ("::1", 0)), ("localhost:1", ("localhost", 1))],
)
def test_parse_address_returns_host_and_port(text: str, address: tuple[str, int]) -> None:
    assert parse_address(text, "--api", listening=True) == address


@pytest.mark.parametrize("text", ["", ":53", "127.0.0.1", "127.0.0.1:", "::1:53", "127.0.0.1:65536", "[]:1", "a:٣"])
def test_parse_address_rejects_invalid_input(text: str) -> None:
    with pytest.raises(typer.BadParameter, match=r"must be HOST:PORT") as caught:
        parse_address(text, "--dns")
    assert caught.value.param_hint == "--dns"


@pytest.mark.parametrize(
    ("command", "error"),
    [
        ("zone list --json", "No such option: --json. Use -o json."),
        ("record list --yaml", "No such option: --yaml. Use -o yaml."),
        ("get zones --json=name", "No such option: --json. Use -o json."),
        ("doctor --json", "No such option: --json. Use -o json."),
        ("token delete alice --json", "No such option: --json. Use -o json."),
        ("up --json", "No such option: --json"),
        ("zone list --xml", "No such option: --xml"),
    ],
)
def test_format_as_a_flag_names_the_output_option(command: str, error: str) -> None:
    assert Cli({}).fails(*command.split(), code=2).rstrip().endswith(error)
