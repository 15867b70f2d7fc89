"""Signing, as the commands show it. tests/product/dnssec has validation and parents."""

import pytest

from tests.dns_api.cli.command import Cli
from tools.polling import poll_until

pytestmark = pytest.mark.slow


def test_zone_that_is_created_again_unsigned_asks_to_remove_no_ds_that_was_never_offered(cli: Cli, domain: str) -> None:
    cli.ok("zone", "create", domain, "--dnssec")
    assert "IN DS" not in cli.ok("dnssec", "status", domain)
    cli.ok("zone", "delete", domain, "--yes")
    cli.ok("zone", "create", domain)

    def is_unsigned() -> bool:
        output = cli.run("dnssec", "status", domain).output
        assert "Remove the DS" not in output
        return "is not signed" in output

    poll_until(is_unsigned, "the zone to be unsigned")
