"""The names and addresses of the server groups of `dns-api up`."""

from pathlib import Path

import pytest
import typer

from dns_api.cli.run.up_dns import _parse_dns_options, _parse_server_groups
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP
from server.config import Address


@pytest.mark.parametrize(
    "texts",
    [
        ["a"],
        ["default=127.0.0.1:54"],
        ["A=127.0.0.1:54"],
        ["a=127.0.0.1:53"],
        ["a=127.0.0.1:54", "b=127.0.0.1:54"],
        ["a=0.0.0.0:53"],
    ],
)
def test_server_group_needs_a_name_and_its_own_address(texts: list[str]) -> None:
    with pytest.raises(typer.BadParameter):
        _parse_server_groups(texts, (Address("127.0.0.1", 53),))


@pytest.mark.parametrize(
    ("flags", "setting", "following"),
    [
        ("", "", {DEFAULT_SERVER_GROUP, "lan"}),
        ("--follow-cnames", "", {DEFAULT_SERVER_GROUP, "lan"}),
        ("--follow-cnames-in lan", "", {DEFAULT_SERVER_GROUP, "lan"}),
        ("", "follow-cnames = true", {DEFAULT_SERVER_GROUP, "lan"}),
        ("", "follow-cnames = false", set()),
        ("--no-follow-cnames", "", set()),
        ("--no-follow-cnames --follow-cnames-in lan", "", {"lan"}),
    ],
)
def test_groups_follow_cnames_unless_that_is_turned_off(
    tmp_path: Path, flags: str, setting: str, following: set[str]
) -> None:
    (tmp_path / "config.toml").write_text(setting)
    parsed = _parse_dns_options([f"--data-dir={tmp_path}", "--server-group=lan=127.0.0.1:54", *flags.split()])
    assert parsed is not None
    assert {group for group, config in parsed[1].settings.configs.items() if config.follow_cnames} == following
