"""The quick paths for IPv4 addresses, which must agree with the `ipaddress` module."""

from ipaddress import IPv4Address, IPv4Network

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from lib.base.address import is_address, is_loopback
from lib.base.private import PRIVATE_NETWORKS, is_in_networks, is_private_address

octets = st.one_of(st.integers(0, 260).map(str), st.sampled_from(["", "00", "01", "0x1", "1 ", "\u0661", "1\n", "-1"]))


@given(st.lists(octets, min_size=3, max_size=5).map(".".join))
@example("0.0.0.0")
@example("127.3.2.1")
@example("127.example")
@example("255.249.199.99")
@example("192.0.2.1\n")
@example("192.0.2.010")
def test_ipv4_addresses_are_read_as_the_standard_library_reads_them(text: str) -> None:
    try:
        address = IPv4Address(text)
    except ValueError:
        assert not is_address(text)
        assert not is_loopback(text)
    else:
        assert is_address(text)
        assert is_loopback(text) == address.is_loopback
        assert is_private_address(text) == is_in_networks(text, PRIVATE_NETWORKS)


@pytest.mark.parametrize("network", [each for each in PRIVATE_NETWORKS if each.version == 4], ids=str)
def test_edges_of_private_networks(network: IPv4Network) -> None:
    first, last = int(network.network_address), int(network.broadcast_address)
    for number in (max(first - 1, 0), first, last, last + 1):
        text = str(IPv4Address(number))
        assert is_private_address(text) == (first <= number <= last)
