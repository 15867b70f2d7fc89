"""Tests for parsing peers, transfer ACLs and transfer options."""

import pytest
import typer

from dns_api.cli.run.server import TransferOptions
from lib.zonemodel.hosted_zone import Transfer
from lib.zonemodel.name import to_wire
from server.protocol.address import Address
from server.protocol.keyring import parse_key_name
from server.transfer.config import Peer, TransferAcl, parse_peer
from server.transfer.policy import TransferPolicies
from server.zone.catalog import Catalog


@pytest.mark.parametrize(
    ("text", "target"),
    [
        ("192.0.2.1", Peer(Address("192.0.2.1", 53))),
        ("192.0.2.1:5300", Peer(Address("192.0.2.1", 5300))),
        ("2001:db8::1", Peer(Address("2001:db8::1", 53))),
        ("[2001:db8::1]", Peer(Address("2001:db8::1", 53))),
        ("[2001:db8::1]:5300#Key.Test.", Peer(Address("2001:db8::1", 5300), parse_key_name("key.test"))),
        ("192.0.2.1#key", Peer(Address("192.0.2.1", 53), parse_key_name("key"))),
        ("fe80::1%eth0", Peer(Address("fe80::1%eth0", 53))),
    ],
)
def test_peer_syntax_round_trips(text: str, target: Peer) -> None:
    assert parse_peer(text) == target
    assert parse_peer(str(target)) == target


@pytest.mark.parametrize(
    "text",
    [
        "",
        "ns1.example",
        "192.0.2.1:0",
        "192.0.2.1:65536",
        "[192.0.2.1:53",
        "192.0.2.1:",
        "1.2.3",
        "192.0.2.1#a..b",
        ":53",
    ],
)
def test_invalid_peer_is_rejected(text: str) -> None:
    with pytest.raises(ValueError, match=r"must be ADDRESS\[:PORT\]\[#KEY\]"):
        parse_peer(text)


def test_acl_allows_client_that_matches_any_entry() -> None:
    access = TransferAcl.parse(["192.0.2.0/24", "2001:db8::1", "key:Transfer.Test"])
    key = parse_key_name("transfer.test")
    assert access.allows("192.0.2.7", None)
    assert access.allows("2001:db8::1", None)
    assert access.allows("198.51.100.1", key)
    assert not access.allows("198.51.100.1", None)
    assert not access.allows("198.51.100.1", parse_key_name("other"))
    assert access.allows("192.0.2.7", parse_key_name("other"))
    assert not TransferAcl.parse([])


@pytest.mark.parametrize("entry", ["192.0.2.1/24", "example", "key:", "key:a..b", "192.0.2.0/33", ""])
def test_invalid_acl_entry_is_rejected(entry: str) -> None:
    with pytest.raises(ValueError, match="must be an address"):
        TransferAcl.parse([entry])


def test_global_and_per_zone_options_are_combined() -> None:
    options = TransferOptions(
        allow_transfer=["192.0.2.0/24", "Shop.Example=key:k"],
        notify=["shop.example=192.0.2.9", "[2001:db8::9]:53"],
    )
    config = options.transfer
    shop = TransferPolicies(Catalog(), config).for_zone(to_wire("shop.example"))
    other = TransferPolicies(Catalog(), config).for_zone(to_wire("other.example"))
    assert shop.acl.allows("198.51.100.1", parse_key_name("k"))
    assert not other.acl.allows("198.51.100.1", parse_key_name("k"))
    assert other.acl.allows("192.0.2.1", None)
    assert [str(each) for each in shop.notify_targets] == ["[2001:db8::9]:53", "192.0.2.9:53"]
    assert [str(each) for each in other.notify_targets] == ["[2001:db8::9]:53"]


def test_zone_source_settings_override_server_options() -> None:
    catalog = Catalog()
    catalog.transfers[to_wire("shop.example")] = Transfer(
        allow=("198.51.100.1", "bad entry"), notify=("bad", "192.0.2.3")
    )
    config = TransferOptions(allow_transfer=["192.0.2.0/24"]).transfer
    shop = TransferPolicies(catalog, config).for_zone(to_wire("shop.example"))
    assert shop.acl.allows("198.51.100.1", None)
    assert not shop.acl.allows("192.0.2.1", None)
    assert [str(each) for each in shop.notify_targets] == ["192.0.2.3:53"]


@pytest.mark.parametrize(
    ("options", "expected_error"),
    [
        (TransferOptions(allow_transfer=["shop.example=anybody"]), "got 'anybody'"),
        (TransferOptions(notify=["invalid"]), "got 'invalid'"),
        (TransferOptions(notify=["a..b=192.0.2.1"]), "label of 0 octets"),
    ],
)
def test_invalid_transfer_options_are_rejected(options: TransferOptions, expected_error: str) -> None:
    with pytest.raises(typer.BadParameter, match=expected_error):
        _ = options.transfer
