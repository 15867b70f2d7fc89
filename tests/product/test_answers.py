"""DNS answers and status conditions for hosted RecordSets."""

import dns.flags
import dns.rcode
import pytest

from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONES
from lib.kube.errors import Invalid
from tests.product.claim import NAME_SERVERS, ZONE, ZONE_CLASS, claim, records_of, zone_class
from tests.product.harness import Harness, condition, is_programmed
from tests.server.client import records
from tests.support.objects import zone

pytestmark = pytest.mark.real_process

TEXT = 'v=spf1 include:_spf.example.net -all; "quoted" \\ backslash'

ONE_OF_EACH = [
    claim("@", "A", "192.0.2.10", "192.0.2.11", ttl=300),
    claim("@", "AAAA", "2001:db8::10"),
    claim("@", "MX", "10 mx1.example.net", "20 mx2.example.net"),
    claim("nomail", "MX", "0 ."),
    claim("@", "CAA", "0 issue letsencrypt.org", "128 iodef mailto:security@example.net", "0 issuewild ;"),
    claim("@", "TXT", TEXT, "two words"),
    claim("_dmarc", "TXT", "v=DMARC1; p=reject"),
    claim("long", "TXT", "x" * 4000),
    claim("out", "CNAME", "elsewhere.example.net"),
]


async def test_record_is_served_as_soon_as_it_is_programmed(harness: Harness) -> None:
    await harness.set_up()
    for each in ONE_OF_EACH:
        await harness.apply(each.manifest())
        obj = await harness.until_programmed(RECORD_SETS, each.name)
        assert harness.answer(each.owner, each.type, tcp=True) == each.records(harness.domain)
        accepted, programmed = condition(obj, "Accepted"), condition(obj, "Programmed")
        assert accepted is not None
        assert programmed is not None
        assert (accepted["status"], accepted["reason"]) == ("True", "Accepted")
        assert programmed["reason"] == "Programmed"
        assert obj["status"]["zone"] == {"ref": {"namespace": harness.namespace, "name": ZONE}}
        assert obj["status"]["observedGeneration"] == obj["metadata"]["generation"]
    harness.assert_answered(ONE_OF_EACH)


async def test_zone_status_and_apex_records_list_name_servers(harness: Harness) -> None:
    await harness.apply(zone_class())
    await harness.apply(zone(harness.domain))
    obj = await harness.until_programmed(ZONES, ZONE)
    assert obj["status"]["nameServers"] == list(NAME_SERVERS)
    answered = {data for _, _, _, data in harness.answer("@", "NS")}
    assert answered == {data for _, _, _, data in claim("@", "NS", *NAME_SERVERS).records(harness.domain)}
    soa = harness.query("@", "SOA").answer[0][0]
    assert (soa.mname.to_text(), soa.minimum) == (f"{NAME_SERVERS[0]}.", 30)


async def test_empty_zone_returns_nxdomain(harness: Harness) -> None:
    await harness.set_up()
    reply = harness.query("nothing", "A")
    assert reply.rcode() == dns.rcode.NXDOMAIN
    assert reply.flags & dns.flags.AA
    (soa,) = reply.authority
    assert (soa.name.to_text(), soa.ttl) == (f"{harness.domain}.", 30)


async def test_wildcard_matches_only_nonexistent_names(harness: Harness) -> None:
    wild, below = claim("*.app", "A", "192.0.2.30"), claim("taken.app", "TXT", "here")
    await harness.set_up(wild, below)
    for name in ("blue.app", "a.b.app", "*.app"):
        assert harness.answer(name, "A") == wild.records(harness.domain, f"{name}.{harness.domain}.")
    assert harness.answer("taken.app", "A") == set()
    assert harness.answer("app", "A") == set()
    assert harness.rcode("below.taken.app", "A") == "NXDOMAIN"


async def test_empty_non_terminal_exists_while_it_has_descendants(harness: Harness) -> None:
    deep = claim("leaf.of.tree", "A", "192.0.2.1")
    await harness.set_up(deep)
    assert harness.answer("of.tree", "A") == set()
    assert harness.answer("tree", "TXT") == set()
    assert harness.rcode("other.tree", "A") == "NXDOMAIN"
    await harness.delete(RECORD_SETS, deep.name)
    await harness.until_deleted(RECORD_SETS, deep.name)
    assert harness.rcode("of.tree", "A") == "NXDOMAIN"
    assert harness.rcode("tree", "A") == "NXDOMAIN"


async def test_delegation_returns_referral_with_glue(harness: Harness) -> None:
    inside, outside = f"ns1.lab.{harness.domain}", "ns.example.org"
    cut = claim("lab", "NS", inside, outside, ttl=3600)
    glue = claim("ns1.lab", "A", "192.0.2.40"), claim("ns1.lab", "AAAA", "2001:db8::40")
    await harness.set_up(cut, *glue)
    for name in ("lab", "www.lab", "ns1.lab"):
        reply = harness.query(name, "A")
        assert reply.rcode() == dns.rcode.NOERROR
        assert not reply.flags & dns.flags.AA
        assert reply.answer == []
        assert records(reply.authority) == cut.records(harness.domain)
        assert records(reply.additional) == records_of(glue, harness.domain)


async def test_cname_is_followed_within_zone(harness: Harness) -> None:
    chain = [
        claim("www", "CNAME", f"front.{harness.domain}"),
        claim("front", "CNAME", f"host.{harness.domain}", ttl=30),
        claim("host", "A", "192.0.2.50"),
    ]
    out = claim("out", "CNAME", "elsewhere.example.net")
    dangling = claim("dangling", "CNAME", f"nowhere.{harness.domain}")
    await harness.set_up(*chain, out, dangling)
    assert harness.answer("www", "A") == records_of(chain, harness.domain)
    assert harness.answer("www", "CNAME") == chain[0].records(harness.domain)
    assert harness.answer("www", "AAAA") == records_of(chain[:2], harness.domain)
    assert harness.answer("out", "A") == out.records(harness.domain)
    reply = harness.query("dangling", "A")
    assert (reply.rcode(), records(reply.answer)) == (dns.rcode.NXDOMAIN, dangling.records(harness.domain))


@pytest.mark.slow
@pytest.mark.cluster
async def test_edit_is_programmed_only_after_it_is_served(harness: Harness) -> None:
    await harness.set_up(claim("www", "A", "192.0.2.1"))
    serial = harness.serial()
    for number in range(2, 12):
        edited = claim("www", "A", f"192.0.2.{number}", f"198.51.100.{number}", ttl=60 + number)
        await harness.publish(edited)
        assert harness.answer("www", "A") == edited.records(harness.domain)
        assert harness.serial() > serial
        serial = harness.serial()


async def test_zone_edit_without_dns_changes_is_programmed_and_keeps_serial(harness: Harness) -> None:
    www = claim("www", "A", "192.0.2.1")
    await harness.set_up(www)
    serial = harness.serial()
    longer = www.manifest()
    longer["spec"]["zoneRef"]["namespace"] = harness.namespace
    with pytest.raises(Invalid, match=r"spec\.zoneRef"):
        await harness.apply(longer)
    rules = [
        {
            "namespaces": {"selector": {"matchLabels": {"team": "web"}}},
            "records": [{"name": {"pattern": ".*"}, "types": ["A"]}],
        }
    ]
    opened = zone(harness.domain)
    opened["spec"]["allowedRecordSets"] = rules
    await harness.apply(opened)
    obj = await harness.until_programmed(ZONES, ZONE)
    assert obj["metadata"]["generation"] == 2
    assert harness.serial() == serial
    harness.assert_answered([www])


@pytest.mark.slow
@pytest.mark.cluster
async def test_rapid_edits_converge_on_last_value(harness: Harness) -> None:
    await harness.set_up(claim("www", "A", "192.0.2.1"))
    for number in range(2, 42):
        await harness.apply(claim("www", "A", f"192.0.2.{number}").manifest())
    await harness.until_programmed(RECORD_SETS, "www-a")
    harness.assert_answered([claim("www", "A", "192.0.2.41")])


@pytest.mark.parametrize(
    ("kind", "reason"), [("none", "ZoneNotResolved"), ("class", "ZoneClassNotResolved")], ids=lambda each: each
)
async def test_missing_reference_is_reported_until_it_is_created(harness: Harness, kind: str, reason: str) -> None:
    wanted = claim("www", "A", "192.0.2.1")
    await harness.apply(wanted.manifest())
    if kind == "class":
        await harness.apply(zone(harness.domain))
        found = await harness.until_condition(ZONES, ZONE, "Accepted", "Unknown", "ZoneClassNotResolved")
        assert f"{harness.namespace}/{ZONE_CLASS}" in found["message"]
    await harness.until_condition(RECORD_SETS, wanted.name, "Accepted", "Unknown", reason)
    assert harness.rcode("www", "A") == "REFUSED"
    await harness.apply(zone_class())
    await harness.apply(zone(harness.domain))
    await harness.until_programmed(RECORD_SETS, wanted.name)
    harness.assert_answered([wanted])


async def test_zone_class_edit_updates_dns_answers(harness: Harness) -> None:
    await harness.set_up(claim("www", "A", "192.0.2.1"))
    before = harness.serial()
    servers = [{"name": "ns9.example.net"}, {"name": f"ns.{harness.domain}", "addresses": ["192.0.2.9", "2001:db8::9"]}]
    await harness.apply(zone_class(nameServers=servers, negativeTTL=7))
    obj = await harness.until_exists(ZONES, ZONE, lambda obj: obj["status"]["nameServers"][0] == "ns9.example.net")
    assert obj["status"]["nameServers"] == ["ns9.example.net", f"ns.{harness.domain}"]
    await harness.until_exists(ZONES, ZONE, is_programmed)
    reply = harness.query("@", "NS")
    assert {rdata.to_text() for rdata in reply.answer[0]} == {"ns9.example.net.", f"ns.{harness.domain}."}
    assert {data for rrset in reply.additional for data in map(str, rrset)} == {"192.0.2.9", "2001:db8::9"}
    assert harness.query("nothing", "A").authority[0].ttl == 7
    assert harness.serial() > before
    await harness.until_exists(ZONE_CLASSES, ZONE_CLASS, lambda obj: condition(obj, "Accepted") is not None)


async def test_events_report_acceptance_programming_and_conflicts(harness: Harness) -> None:
    www = claim("www", "A", "192.0.2.1")
    await harness.set_up(www)
    for obj, reason in ((www.name, "Accepted"), (www.name, "Programmed"), (ZONE, "Accepted"), (ZONE, "Programmed")):
        found = await harness.until_event(obj, reason)
        assert found["type"] == "Normal"
    await harness.apply(www.manifest(name="contender"))
    found = await harness.until_event("contender", "RecordSetConflict")
    assert found["type"] == "Warning"
    assert www.name in found["message"]
    assert found["related"]["name"] == ZONE


async def test_apex_alias_resolves_a_target_in_a_classless_zone(harness: Harness) -> None:
    child = f"0/25._x.{harness.domain}"
    await harness.apply(zone_class(resolvers=[f"{harness.server.host}:{harness.server.port}"]))
    await harness.apply(zone(harness.domain))
    await harness.apply(zone(child, "child"))
    await harness.apply(claim("lb", "A", "192.0.2.7").manifest(zone="child"))
    await harness.until_programmed(RECORD_SETS, "lb-a")

    apex = claim("@", "A", "192.0.2.7", ttl=300)
    alias = apex.manifest()
    alias["spec"]["options"] = {"alias": {"dnsName": f"lb.{child}"}}
    with pytest.raises(Invalid, match="must not be combined with addresses"):
        await harness.apply(alias)
    del alias["spec"]["a"], alias["spec"]["ttl"]
    await harness.apply(alias)
    await harness.until_programmed(RECORD_SETS, apex.name)
    harness.assert_answered([apex])
