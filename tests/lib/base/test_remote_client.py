"""A client is an IPv4 address or an IPv6 /64."""

import pytest

from lib.base.remote_client import client_key


@pytest.mark.parametrize(
    ("first", "second", "is_same"),
    [
        ("192.0.2.1", "192.0.2.2", False),
        ("192.0.2.1", "::ffff:192.0.2.1", True),
        ("::ffff:192.0.2.1", "::ffff:192.0.2.2", False),
        ("2001:db8::1", "2001:db8::ffff:0:0:2", True),
        ("2001:db8::1", "2001:db8:0:1::1", False),
        ("fe80::1%eth0", "fe80::2%eth0", True),
        ("", "::1", False),
    ],
)
def test_addresses_of_one_client_share_a_key(first: str, second: str, is_same: bool) -> None:
    assert (client_key(first) == client_key(second)) is is_same
