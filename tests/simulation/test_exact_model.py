"""The exact model must follow the standards and the guides, or generated runs would accept wrong answers."""

import pytest

from tests.simulator.exact.checks import gaps
from tests.simulator.exact.content import NO_NAME, Content, RRset, look_up, proven_types
from tests.simulator.exact.model import Zone
from tests.simulator.exact.tenancy import Claim, Eviction, Grant, Spec, Tenancy

RECORDS = RRset(60, frozenset({"any"}))
RFC_4592_ZONE: Content = dict.fromkeys(
    [("*", "TXT"), ("*", "MX"), ("sub.*", "TXT"), ("host1", "A"), ("_ssh._tcp.host1", "SRV"), ("subdel", "NS")], RECORDS
)
"""The example of RFC 4592 section 2.2.1."""


@pytest.mark.parametrize(
    ("name", "rdtype", "kind"),
    [
        ("host3", "MX", "MX"),
        ("host3", "A", "NODATA"),
        ("foo.bar", "TXT", "TXT"),
        ("host1", "MX", "NODATA"),
        ("sub.*", "MX", "NODATA"),
        ("_telnet._tcp.host1", "SRV", "NXDOMAIN"),
        ("host.subdel", "A", "referral"),
        ("ghost.*", "MX", "NXDOMAIN"),
    ],
)
def test_replies_are_those_of_rfc_4592(name: str, rdtype: str, kind: str) -> None:
    assert look_up(RFC_4592_ZONE, name, rdtype).kind == kind


def test_only_nsec3_proves_empty_names_and_neither_proves_hidden_ones() -> None:
    content = dict.fromkeys([("a.b.c", "A"), ("cut", "NS"), ("cut", "A"), ("glue.cut", "A")], RECORDS)
    plain = {"a.b.c": {"A"}, "cut": {"NS"}}
    assert proven_types(content, has_empty_names=False) == plain
    assert proven_types(content, has_empty_names=True) == plain | {"b.c": set(), "c": set(), "@": set()}


def claim(text: str) -> Claim:
    author, name, rdtype = text.split()
    return Claim(author, name, rdtype, Spec(RECORDS.values, 60))


def shared_zone(*claims: Claim) -> Tenancy:
    rules = ((".*", ("A", "AAAA", "CNAME", "MX", "NS", "TXT")),)
    tenancy = Tenancy(list(claims), [Grant("shop", rules), Grant("rival", rules), Grant("capped", rules, limit=1)])
    tenancy.admit(lambda _: pytest.fail("the guide decides this case"))
    return tenancy


@pytest.mark.parametrize(
    ("first", "second", "is_published"),
    [
        ("shop www A", "rival www AAAA", False),
        ("shop www A", "platform www AAAA", True),
        ("shop www A", "rival www MX", True),
        ("shop www MX", "shop www CNAME", False),
        ("shop _acme-challenge.www TXT", "rival *.www A", False),
        ("shop api.eu A", "rival eu NS", False),
        ("shop eu NS", "platform api.eu A", False),
        ("shop api.eu A", "shop eu NS", True),
        ("capped one A", "capped two A", False),
        ("shop www A", "outsider api A", False),
    ],
)
def test_second_record_set_follows_the_tenancy_rules(first: str, second: str, is_published: bool) -> None:
    assert len(shared_zone(claim(first), claim(second)).published) == 1 + is_published


def test_eviction_of_a_hostname_also_frees_it_of_its_challenge() -> None:
    waiting = claim("rival www A")
    tenancy = shared_zone(claim("shop www A"), claim("shop _acme-challenge.www TXT"), waiting)
    tenancy.evictions.append(Eviction("shop", "www"))
    tenancy.admit(lambda _: False)
    assert tenancy.published == [waiting]


def test_name_that_is_missing_during_a_change_of_type_is_a_gap() -> None:
    before: Content = {("www", "A"): RECORDS}
    zone = Zone("main", "main.test", content={("www", "CNAME"): RECORDS})
    old, new = ({("www", "A"): look_up(each, "www", "A")} for each in (before, zone.content))
    assert not list(gaps(zone, before, [old, new]))
    assert list(gaps(zone, before, [old, {("www", "A"): NO_NAME}, new]))


def test_pointer_of_a_moving_address_may_be_missing_but_not_wrong() -> None:
    key = ("1", "PTR")
    old, wrong, new = ({key: RRset(60, frozenset({name}))} for name in ("www", "blog", "shop"))
    zone = Zone("reverse", "2.0.192.in-addr.arpa", content=new)
    assert list(gaps(zone, old, [{key: NO_NAME}]))
    assert not list(gaps(zone, old, [{key: NO_NAME}], interrupted={key}))
    assert list(gaps(zone, old, [{key: look_up(wrong, *key)}], interrupted={key}))
