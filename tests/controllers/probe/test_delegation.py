"""Tests for name server discovery."""

import dns.rcode
import dns.rdatatype
import pytest

from controllers.probe.address import Address, ServerName
from controllers.probe.answer import Question
from controllers.probe.delegation import MAX_ADDRESSES, MAX_SERVERS, Delegation, DelegationResolver
from lib.zonemodel.name import Fqdn
from tests.controllers.probe.fake_network import RESOLVER, FakeNetwork, build_network

ZONE = "shop.test"
ONE, TWO, THREE, FOUR = "192.0.2.11", "192.0.2.12", "192.0.2.13", "192.0.2.14"
GLUE = f"ns1.shop A {ONE}\nns2.shop A {TWO}\n"
PARENT_ZONE = f"shop NS ns1.shop\nshop NS ns2.shop\n{GLUE}"
OWN = f"ns1 A {ONE}\nns2 A {TWO}\nns3 A {THREE}\nns4 A {FOUR}\n"


def apex(*names: str) -> str:
    return "".join(f"@ NS {name}\n" for name in names) + OWN


async def discover(network: FakeNetwork, *resolvers: Address) -> Delegation:
    return await DelegationResolver(network, resolvers or (RESOLVER,), 1.0).discover(ZONE)


def hosts(found: Delegation) -> dict[str, list[str]]:
    return {each.name: [address.host for address in each.addresses] for each in found.servers}


def unqueried_codes(found: Delegation) -> dict[str, str]:
    return {name: answer.rcode for each in found.servers if each.unqueried for name, answer in [each.unqueried]}


async def test_discovery_merges_apex_ns_records_of_all_servers() -> None:
    network = build_network(PARENT_ZONE, {ONE: apex("ns1", "ns2"), TWO: apex("ns1", "ns2", "ns3"), THREE: apex("ns3")})
    found = await discover(network)
    assert hosts(found) == {"ns1.shop.test": [ONE], "ns2.shop.test": [TWO], "ns3.shop.test": [THREE]}
    assert found.names == frozenset(hosts(found))
    assert found.errors == ("the apex NS records include ns3.shop.test, which the parent zone does not delegate to",)


async def test_discovery_follows_apex_ns_records_transitively() -> None:
    texts = {ONE: apex("ns1", "ns3"), TWO: apex("ns2"), THREE: apex("ns4"), FOUR: apex("ns4")}
    found = await discover(build_network(PARENT_ZONE, texts))
    assert hosts(found)["ns4.shop.test"] == [FOUR]
    assert unqueried_codes(found) == {}


async def test_discovery_stops_on_long_ns_chain() -> None:
    texts = {f"192.0.2.{20 + n}": f"@ NS n{n}\n@ NS n{n + 1}\nn{n + 1} A 192.0.2.{21 + n}\n" for n in range(20)}
    network = build_network("shop NS n0.shop\nn0.shop A 192.0.2.20\n", texts)
    found = await discover(network)
    assert found.names == frozenset(hosts(found))
    assert 3 < len(found.servers) < 10
    assert list(unqueried_codes(found).values()) == ["UNRESOLVED"]


async def test_unresponsive_server_is_kept_and_reported() -> None:
    network = build_network(PARENT_ZONE, {ONE: apex("ns1", "ns2")})
    found = await discover(network)
    assert hosts(found) == {"ns1.shop.test": [ONE], "ns2.shop.test": [TWO]}
    assert found.errors == (f"the apex NS query failed on {TWO} TIMEOUT",)


async def test_ns_records_from_lame_server_are_ignored() -> None:
    network = build_network(PARENT_ZONE, {ONE: apex("ns1", "ns2")})
    network.serve(TWO, "test", f"shop NS evil.elsewhere.test\n{GLUE}")  # Responds with a referral.
    found = await discover(network)
    assert found.names == frozenset({"ns1.shop.test", "ns2.shop.test"})
    assert found.errors == (f"the apex NS query failed on {TWO} LAME",)


async def test_server_addresses_combine_glue_and_authoritative_records() -> None:
    own = apex("ns1", "ns2") + "ns1 AAAA 2001:db8::11\nns2 A 192.0.2.99\n"
    network = build_network(PARENT_ZONE, {ONE: own, TWO: own, "192.0.2.99": own, "2001:db8::11": own})
    assert hosts(await discover(network)) == {
        "ns1.shop.test": [ONE, "2001:db8::11"],
        "ns2.shop.test": [TWO, "192.0.2.99"],
    }


async def test_name_servers_over_limit_are_reported_as_unqueried() -> None:
    names = [f"n{number}" for number in range(MAX_SERVERS + 8)]
    body = "".join(f"@ NS {name}\n{name} A {ONE}\n" for name in names)
    found = await discover(build_network(PARENT_ZONE, {ONE: body, TWO: body}))
    assert len(found.servers) == MAX_SERVERS + 1
    assert unqueried_codes(found) == {"10 more name servers": "NOTASKED"}
    assert f"the zone has {MAX_SERVERS + 10} name servers; only {MAX_SERVERS} are queried" in found.errors
    assert found.names is not None
    assert len(found.names) == MAX_SERVERS + 10


async def test_addresses_over_limit_are_reported_as_unqueried() -> None:
    own = apex("ns1") + "".join(f"ns1 A 192.0.3.{number}\n" for number in range(40))
    found = await discover(build_network(PARENT_ZONE, {ONE: own, TWO: own}))
    (first, _) = found.servers
    assert len(first.addresses) == MAX_ADDRESSES
    assert unqueried_codes(found) == {"ns1.shop.test (other addresses)": "TOOMANY"}
    assert f"name server ns1.shop.test has 41 addresses; only {MAX_ADDRESSES} are queried" in found.errors


OUTSIDE = "shop NS ns1.other.example.\n"


@pytest.mark.parametrize("rcode", [dns.rcode.SERVFAIL, dns.rcode.REFUSED])
async def test_resolver_failure_is_not_treated_as_missing_address(rcode: dns.rcode.Rcode) -> None:
    failing = Address("198.51.100.1")
    network = build_network(OUTSIDE, {ONE: "@ NS ns1.other.example.\n"}, {"ns1.other.example": ONE})
    network.resolvers[failing.host] = rcode
    # The next resolver is used.
    found = await discover(network, failing, RESOLVER)
    assert (hosts(found), unqueried_codes(found), found.errors) == ({"ns1.other.example": [ONE]}, {}, ())
    # If all resolvers fail, the server is unresolved.
    named = DelegationResolver(network, (failing,), 1.0).resolve_configured([ServerName(Fqdn("ns1.other.example"))])
    found = await named
    assert unqueried_codes(found) == {"ns1.other.example": "UNRESOLVED"}
    assert found.errors == ("could not resolve all addresses of name server ns1.other.example",)


async def test_negative_answer_reports_server_without_address() -> None:
    found = await discover(build_network(OUTSIDE, {}))
    assert unqueried_codes(found) == {"ns1.other.example": "NOADDRESS"}
    assert found.errors == ("name server ns1.other.example has no address",)


async def test_failed_aaaa_lookup_marks_addresses_incomplete() -> None:
    network = build_network(OUTSIDE, {ONE: "@ NS ns1.other.example.\n"}, {"ns1.other.example": ONE})

    class NoIPv6(FakeNetwork):
        async def query(self, server: Address, question: Question, timeout_s: float, *, recursion: bool = False):  # type: ignore[no-untyped-def]
            if question.type == dns.rdatatype.AAAA and recursion:
                return await FakeNetwork(resolvers={RESOLVER.host: dns.rcode.SERVFAIL}).query(
                    server, question, timeout_s
                )
            return await super().query(server, question, timeout_s, recursion=recursion)

    found = await discover(NoIPv6(network.hosts, network.names))
    assert hosts(found) == {"ns1.other.example": [ONE]}
    assert unqueried_codes(found) == {"ns1.other.example (other addresses)": "UNRESOLVED"}


async def test_configured_server_names_are_unknown_when_any_is_an_ip_address() -> None:
    network = build_network(OUTSIDE, {}, {"ns1.other.example": ONE})
    resolver = DelegationResolver(network, (RESOLVER,), 1.0)
    name = ServerName(Fqdn("ns1.other.example"), 5300)
    found = await resolver.resolve_configured([name, name])
    assert found.names == frozenset({"ns1.other.example"})
    assert [str(each) for each in found.servers[0].addresses] == [f"{ONE}:5300"]
    assert (await resolver.resolve_configured([name, Address(TWO)])).names is None
