"""The addresses that a public parent does not get as glue."""

from __future__ import annotations

import pytest

from controllers.core.state.delegation_records import find_local_address


@pytest.mark.parametrize("address", ["127.0.0.1", "127.9.9.9", "::1", "0.0.0.0", "::", "169.254.1.1", "fe80::1"])
def test_address_of_the_resolvers_own_machine_or_link_is_local(address: str) -> None:
    assert find_local_address(["192.0.2.53", address]) == address


def test_local_address_is_found_in_its_ipv6_form() -> None:
    assert find_local_address(["::ffff:127.0.0.1"]) is not None


def test_private_and_public_addresses_are_not_local() -> None:
    assert find_local_address(["10.0.0.53", "192.168.1.53", "fd00::53", "192.0.2.53", "::ffff:192.0.2.53"]) is None
