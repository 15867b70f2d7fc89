"""Tests for hosted ZoneClass parameters."""

from typing import Any

import pytest

from controllers.providers.hosted.parameters import (
    Parameters,
    build_header,
    parse_parameters,
    servers_without_addresses,
)
from lib.zonemodel.name import Fqdn

SERVERS = [{"name": "ns1.dns.test"}]


def errors_of(payload: dict[str, Any] | None) -> list[str]:
    found = parse_parameters(payload)
    assert isinstance(found, tuple)
    return [str(error) for error in found]


def parsed(payload: dict[str, Any]) -> Parameters:
    found = parse_parameters(payload)
    assert isinstance(found, Parameters), found
    return found


def test_zone_header_uses_defaults() -> None:
    header = build_header(
        parsed({"nameServers": [{"name": "ns1.dns.test"}, {"name": "ns2.dns.test"}]}), Fqdn("example.test")
    )
    assert header.soa.dump() == {
        "mname": "ns1.dns.test",
        "rname": "hostmaster.example.test",
        "refresh": 600,
        "retry": 120,
        "expire": 1209600,
        "minimum": 300,
        "ttl": 3600,
    }
    assert [server.name for server in header.name_servers] == ["ns1.dns.test", "ns2.dns.test"]
    assert header.transfer.dump() == {"allow": [], "notify": []}


@pytest.mark.parametrize(
    "payload", [{"negativeTTL": 30}, {"soa": {"minimum": 30}}, {"negativeTTL": 30, "soa": {"minimum": 30}}]
)
def test_negative_ttl_sets_soa_minimum(payload: dict[str, Any]) -> None:
    assert build_header(parsed({"nameServers": SERVERS, **payload}), Fqdn("example.test")).soa.minimum == 30


def test_null_is_treated_as_unset() -> None:
    assert parsed({"nameServers": [{"name": "ns1.dns.test", "addresses": None}], "soa": None, "minReadyServers": None})


def test_every_kind_of_transfer_entry_is_accepted() -> None:
    transfer = {
        "allow": ["192.0.2.1", "192.0.2.0/24", "2001:db8::/32", "key:secondary.example"],
        "notify": ["192.0.2.1", "192.0.2.1:5300", "2001:db8::1", "[2001:db8::1]:5300", "192.0.2.1#a.key"],
    }
    assert parsed({"nameServers": SERVERS, "transfer": transfer}).transfer.dump() == transfer


def test_only_in_zone_name_servers_need_addresses() -> None:
    names = ["ns.example.test", "ns.other.test", "example.test", "nsexample.test"]
    parameters = parsed({"nameServers": [{"name": name} for name in names]})
    assert list(servers_without_addresses(parameters, Fqdn("example.test"))) == [
        (0, "ns.example.test"),
        (2, "example.test"),
    ]


@pytest.mark.parametrize("payload", [None, {}])
def test_name_servers_are_required(payload: dict[str, Any] | None) -> None:
    assert errors_of(payload) == ["spec.parameters.nameServers: found nothing, expected a value (required field)"]


@pytest.mark.parametrize(
    ("payload", "expected"),
    [
        ({"nameServers": []}, "nameServers: found [], expected at least 1 item"),
        ({"nameServers": "ns1"}, 'nameServers: found "ns1", expected a list'),
        ({"nameServers": [{"name": 5}]}, "nameServers[0].name: found 5, expected a string"),
        ({"nameServers": ["ns1"]}, 'nameServers[0]: found "ns1", expected an object'),
        (
            {"nameServers": [{"name": "NS1.dns.test"}]},
            'nameServers[0].name: found "NS1.dns.test", expected a domain name; it must be lowercase (use "ns1.dns.test")',
        ),
        (
            {"nameServers": [*SERVERS, *SERVERS]},
            (
                'nameServers[1].name: found "ns1.dns.test", expected a unique name; '
                "it is the same as spec.parameters.nameServers[0].name"
            ),
        ),
        (
            {"nameServers": [{"name": "ns1.dns.test", "addresses": ["192.0.2"]}]},
            'nameServers[0].addresses[0]: found "192.0.2", expected an IPv4 or IPv6 address',
        ),
        (
            {"nameServers": [{"name": "ns1.dns.test", "addresses": ["2001:db8::1", "2001:DB8:0::1"]}]},
            (
                'nameServers[0].addresses[1]: found "2001:DB8:0::1", expected a unique entry; '
                "it is the same as spec.parameters.nameServers[0].addresses[0]"
            ),
        ),
        ({"nameServers": SERVERS, "soa": {"refresh": 0}}, "soa.refresh: found 0, expected 1 or more"),
        ({"nameServers": SERVERS, "soa": {"ttl": 2**31}}, "soa.ttl: found 2147483648, expected 2147483647 or less"),
        ({"nameServers": SERVERS, "soa": {"ttl": "60"}}, 'soa.ttl: found "60", expected an integer'),
        ({"nameServers": SERVERS, "soa": {"ttl": True}}, "soa.ttl: found true, expected an integer"),
        (
            {"nameServers": SERVERS, "negativeTtl": 60},
            "negativeTtl: found 60, expected no value (unknown field)",
        ),
        (
            {"nameServers": SERVERS, "negativeTTL": 60, "soa": {"minimum": 30}},
            "negativeTTL: found 60, expected the same as spec.parameters.soa.minimum, which is 30, or only one of them",
        ),
        ({"nameServers": SERVERS, "minReadyServers": 0}, "minReadyServers: found 0, expected 1 or more"),
        (
            {"nameServers": SERVERS, "transfer": {"allow": ["192.0.2.1/24"]}},
            (
                'transfer.allow[0]: found "192.0.2.1/24", expected an IPv4 or IPv6 address, '
                "a prefix such as 192.0.2.0/24 without host bits, or key:<name>"
            ),
        ),
        (
            {"nameServers": SERVERS, "transfer": {"notify": ["2001:db8::1:65536:1:2:3:4:5"]}},
            (
                'transfer.notify[0]: found "2001:db8::1:65536:1:2:3:4:5", expected an IPv4 or IPv6 address '
                "with an optional port, such as 192.0.2.1:5300 or [2001:db8::1]:5300, and optionally #<name> of a TSIG key"
            ),
        ),
    ],
)
def test_error_includes_path_value_and_expectation(payload: dict[str, Any], expected: str) -> None:
    assert errors_of(payload) == [f"spec.parameters.{expected}"]


def test_email_address_in_rname_gets_format_hint() -> None:
    (error,) = errors_of({"nameServers": SERVERS, "soa": {"rname": "admin@example.test"}})
    assert "with the @ replaced by a dot" in error


def test_all_errors_are_reported_together() -> None:
    payload = {
        "nameServers": [{"name": "ns1.dns.test", "addresses": ["x", "y"]}, {"name": "-"}],
        "soa": {"mname": "A."},
        "transfer": {"allow": ["key:"], "notify": ["192.0.2.1:0"]},
    }
    paths = [error.split(":")[0].removeprefix("spec.parameters.") for error in errors_of(payload)]
    assert paths == [
        "nameServers[0].addresses[0]",
        "nameServers[0].addresses[1]",
        "nameServers[1].name",
        "soa.mname",
        "transfer.allow[0]",
        "transfer.notify[0]",
    ]
