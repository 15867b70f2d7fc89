"""The names and addresses of the server groups of `dns-api up`."""

from __future__ import annotations

import pytest
import typer

from cli.run.up_dns import _parse_server_groups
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
