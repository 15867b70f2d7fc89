"""Finding and replacing addresses in records."""

from ipaddress import ip_network

import pytest

from dns_api.operations.input.networks import address_of_name, networks_in
from dns_api.operations.input.values import InputError
from dns_api.operations.renumber import Renumbering, _renumber_rdata
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.rdata import parse_rdata


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ('"v=spf1 ip4:192.0.2.0/25 -ip6:2001:db8::1 a:dead.beef -all"', ["192.0.2.0/25", "2001:db8::1/128"]),
        ('1 . ipv4hint="192.0.2.1,192.0.2.10"', ["192.0.2.1/32", "192.0.2.10/32"]),
        ('"v=spf1 IP4:192.0.2.1 ip6:::ffff:192.0.2.2"', ["192.0.2.1/32", "::ffff:c000:202/128", "192.0.2.2/32"]),
        (
            '"addr:192.0.2.1 https://192.0.2.2/path, at 192.0.2.3." v1.2.3.4',
            ["192.0.2.1/32", "192.0.2.2/32", "192.0.2.3/32"],
        ),
        ('"ip4:192.0." "2.1"', ["192.0.2.1/32"]),
        ("192.0.2.1:53 [::1]:53 10 192.0.2.1.example.", ["192.0.2.1/32", "::1/128"]),
    ],
)
def test_addresses_are_found_in_text(text: str, expected: list[str]) -> None:
    assert list(networks_in([text])) == list(map(ip_network, expected))


def test_reverse_names_have_an_address() -> None:
    assert str(address_of_name("131.128/25.113.0.203.in-addr.arpa")) == "203.0.113.131"
    assert str(address_of_name(f"1.{'0.' * 23}8.b.d.0.1.0.0.2.ip6.arpa")) == "2001:db8::1"
    assert address_of_name("300.2.0.192.in-addr.arpa") is None


@pytest.mark.parametrize("new", ["10.1.0.0/16", "10.0.0.0/24", "10.1.0.5/24", "2001:d00::/24", "host"])
def test_network_is_replaced_only_by_another_of_its_size(new: str) -> None:
    with pytest.raises(InputError):
        Renumbering.parse("10.0.0.0/24", new)


@pytest.mark.parametrize(
    ("old", "kind", "before", "after"),
    [
        (
            "10.0.0.25",
            "TXT",
            '"v=spf1 ip4:10.0.0.25 -IP4:10.0.0.25/32 -all"',
            '"v=spf1 ip4:10.1.0.25 -IP4:10.1.0.25/32 -all"',
        ),
        ("10.0.0.25", "TXT", '"v=spf1 ip4:10.0." "0.25"', '"v=spf1 ip4:10.1.0.25"'),
        ("10.0.0.25", "TXT", '"v=spf1 ip4:10.0.0.250 ip4:10.0.0.25/24 exists:10.0.0.25.example"', None),
        ("10.0.0.25", "TXT", '"note ip4:10.0.0.25"', None),
        (
            "10.0.0.0/24",
            "TXT",
            '"v=spf1 ip4:10.0.0.128/25 ip4:10.0.0.0/16"',
            '"v=spf1 ip4:10.1.0.128/25 ip4:10.0.0.0/16"',
        ),
        ("2001:db8::25", "SPF", '"v=spf1 ~ip6:2001:DB8:0::25"', '"v=spf1 ~ip6:2001:db9::25"'),
        ("10.0.0.25", "HTTPS", "1 . alpn=h2 ipv4hint=10.0.0.25,10.0.0.2", "1 . alpn=h2 ipv4hint=10.1.0.25,10.0.0.2"),
        ("10.0.0.25", "SVCB", "1 . ipv4hint=10.0.0.25,10.1.0.25", "1 . ipv4hint=10.1.0.25"),
        ("2001:db8::25", "HTTPS", "1 . ipv6hint=2001:db8::25", "1 . ipv6hint=2001:db9::25"),
        ("10.0.0.25", "HTTPS", "1 . key65000=10.0.0.25", None),
    ],
)
def test_exact_addresses_in_spf_policies_and_hints_are_replaced(old, kind, before, after):
    mapping = Renumbering.parse(old, old.replace("10.0.", "10.1.").replace("db8", "db9"))
    code = RecordType(kind).code
    assert _renumber_rdata(RecordType(kind), parse_rdata(code, before), mapping) == parse_rdata(code, after or before)
