"""Record sets that a BIND secondary with its default settings refuses."""

from typing import Any

import pytest

from controllers.audit.records import record_set_warnings
from controllers.providers.hosted.alias.lookup import Lookup, combine_families
from lib.zonemodel.hosted_zone import GROUP as HOSTED
from lib.zonemodel.records import RecordType
from tests.product.harness import condition
from tests.simulation.site_setups import run_reverse_site
from tests.simulator.cluster import Features
from tests.simulator.site import PLATFORM, SHOP, Change, only, wait_until_programmed

ADDRESSES = [f"198.51.100.{each}" for each in range(1, 102)]
MEMBERS = [{"id": f"m{each}", "weight": 1, "values": ADDRESSES[each::4]} for each in range(4)]


@pytest.mark.parametrize(
    ("fields", "is_too_large"),
    [
        ({"a": {"addresses": ADDRESSES[:100]}}, False),
        ({"a": {"addresses": ADDRESSES[:100]}, "options": {"routing": {"weighted": MEMBERS[1:]}}}, False),
        ({"a": {"addresses": ADDRESSES}}, True),
        ({"rdata": ADDRESSES}, True),
        ({"type": "TXT", "txt": {"values": ADDRESSES}}, True),
        ({"a": {"addresses": ADDRESSES[:1]}, "options": {"routing": {"weighted": MEMBERS}}}, True),
        ({"a": {"addresses": ADDRESSES}, "provider": {"name": "route53.dns.appthrust.io"}}, False),
    ],
)
def test_author_is_warned(fields: dict[str, Any], is_too_large: bool) -> None:
    spec = {"provider": {"name": HOSTED}, "name": "shop", "type": "A", **fields}
    warnings = record_set_warnings({"spec": spec}, "example.com")
    assert ["max-records-per-type" in each for each in warnings] == [True] * is_too_large


@pytest.mark.parametrize(
    ("kind", "text", "is_rejected"),
    [
        ("NAPTR", '1 1 "s" "SIP+D2T" "" sip.example.net.', False),
        ("NAPTR", r'1 1 "u" "E2U+sip" "!^\\+(44|1)([0-9]{3,9})$!sip:\\2@example.net!i" .', False),
        *(
            ("NAPTR", f'1 1 "u" "E2U+sip" "{each}" .', True)
            for each in ("bad", "!^.*$!a", "!(!a!", r"!a!\\1!", "![9-0]!a!", "!a{3,2}!a!", "!^+44!a!")
        ),
        ("HTTPS", "1 . alpn=h2", False),
        ("SVCB", '1 . alpn=h2 key7="/dns-query{?dns}"', False),
        ("SVCB", '1 . alpn=h2 key7="/dns-query"', True),
        ("HTTPS", "1 . key7", True),
        ("DS", r"\# 4 00010d09", True),
        ("TLSA", r"\# 3 030100", True),
        ("DHCID", r"\# 0", True),
    ],
)
def test_data_that_bind_cannot_parse_is_found(kind: str, text: str, is_rejected: bool) -> None:
    spec = {"provider": {"name": HOSTED}, "name": "shop", "type": kind, "rdata": [text]}
    warnings = record_set_warnings({"spec": spec}, "example.com")
    assert ["can stop BIND" in each for each in warnings] == [True] * is_rejected


def test_alias_has_no_more_addresses_than_a_secondary_accepts() -> None:
    assert len(combine_families([Lookup(tuple(ADDRESSES)), Lookup()])[RecordType.A].addresses) == 100


@pytest.mark.slow
def test_only_the_owner_can_publish_a_set_that_stops_transfers() -> None:
    with run_reverse_site(Features()) as site:
        cluster = site.cluster

        def publish(author: str, label: str, count: int) -> dict[str, Any]:
            manifest = site.public.record_set(Change(author, label, ADDRESSES[0]))
            manifest["spec"]["a"]["addresses"] = ADDRESSES[:count]
            cluster.apply(manifest)
            return manifest

        wait_until_programmed(cluster, publish(SHOP, "edited", 100))
        refused = [publish(SHOP, label, 101) for label in ("edited", "new")]
        wait_until_programmed(cluster, publish(PLATFORM, "own", 101))
        cluster.world.sleep(10.0)
        for each in refused:
            assert (condition(cluster.get(each) or {}, "Accepted") or {})["reason"] == "NotAllowedByZone"
        assert site.public.answers("new", "A") == only()
        wait_until_programmed(cluster, publish(SHOP, "edited", 2))
