"""Finding and replacing addresses in records."""

from __future__ import annotations

import pytest

from dns_api.operations.input.networks import address_of_name, networks_in
from dns_api.operations.input.values import InputError
from dns_api.operations.renumber import Renumbering


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ('"v=spf1 ip4:192.0.2.0/25 -ip6:2001:db8::1 a:dead.beef -all"', ["192.0.2.0/25", "2001:db8::1/128"]),
        ('1 . ipv4hint="192.0.2.1,192.0.2.10"', ["192.0.2.1/32", "192.0.2.10/32"]),
        ('"ip4:192.0." "2.1"', ["192.0.2.1/32"]),
        ("192.0.2.1:53 [::1]:53 10 192.0.2.1.example.", ["192.0.2.1/32", "::1/128"]),
    ],
)
def test_addresses_are_found_in_text(text: str, expected: list[str]) -> None:
    assert list(map(str, networks_in([text]))) == expected


def test_reverse_names_have_an_address() -> None:
    assert str(address_of_name("131.128/25.113.0.203.in-addr.arpa")) == "203.0.113.131"
    assert str(address_of_name(f"1.{'0.' * 23}8.b.d.0.1.0.0.2.ip6.arpa")) == "2001:db8::1"
    assert address_of_name("300.2.0.192.in-addr.arpa") is None


@pytest.mark.parametrize("new", ["10.1.0.0/16", "10.0.0.0/24", "10.1.0.5/24", "2001:d00::/24", "host"])
def test_network_is_replaced_only_by_another_of_its_size(new: str) -> None:
    with pytest.raises(InputError):
        Renumbering.parse("10.0.0.0/24", new)
