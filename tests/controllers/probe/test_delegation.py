"""The set of a zone's servers: all that any of them names, and what cannot be asked as servers that nothing is known of."""

from __future__ import annotations

import dns.rcode
import dns.rdatatype
import pytest

from controllers.probe.address import Address, ServerName
from controllers.probe.answer import Question
from controllers.probe.delegation import MAX_ADDRESSES, MAX_SERVERS, Delegation, DelegationResolver
from tests.controllers.probe.fake_network import RESOLVER, FakeNetwork, build_network
from zonemodel.name import Fqdn

ZONE = "shop.test"
ONE, TWO, THREE, FOUR = "192.0.2.11", "192.0.2.12", "192.0.2.13", "192.0.2.14"
GLUE = f"ns1.shop A {ONE}\nns2.shop A {TWO}\n"
ABOVE = f"shop NS ns1.shop\nshop NS ns2.shop\n{GLUE}"
OWN = f"ns1 A {ONE}\nns2 A {TWO}\nns3 A {THREE}\nns4 A {FOUR}\n"


def apex(*names: str) -> str:
    return "".join(f"@ NS {name}\n" for name in names) + OWN


async def discover(world: FakeNetwork, *resolvers: Address) -> Delegation:
    return await DelegationResolver(world, resolvers or (RESOLVER,), 1.0).discover(ZONE)


def hosts(found: Delegation) -> dict[str, list[str]]:
    return {each.name: [address.host for address in each.addresses] for each in found.servers}


def gaps(found: Delegation) -> dict[str, str]:
    return {name: answer.rcode for each in found.servers if each.unqueried for name, answer in [each.unqueried]}


async def test_every_delegated_server_is_asked_which_name_servers_there_are() -> None:
    world = build_network(ABOVE, {ONE: apex("ns1", "ns2"), TWO: apex("ns1", "ns2", "ns3"), THREE: apex("ns3")})
    found = await discover(world)
    assert hosts(found) == {"ns1.shop.test": [ONE], "ns2.shop.test": [TWO], "ns3.shop.test": [THREE]}
    assert found.names == frozenset(hosts(found))
    assert found.errors == ("the apex names ns3.shop.test, which the zone above does not delegate to",)


async def test_servers_that_only_the_apex_names_are_asked_for_further_ones_until_there_are_none() -> None:
    texts = {ONE: apex("ns1", "ns3"), TWO: apex("ns2"), THREE: apex("ns4"), FOUR: apex("ns4")}
    found = await discover(build_network(ABOVE, texts))
    assert hosts(found)["ns4.shop.test"] == [FOUR]
    assert gaps(found) == {}


async def test_a_chain_of_name_servers_that_name_ever_new_ones_ends_with_servers_that_nobody_asked() -> None:
    texts = {f"192.0.2.{20 + n}": f"@ NS n{n}\n@ NS n{n + 1}\nn{n + 1} A 192.0.2.{21 + n}\n" for n in range(20)}
    world = build_network("shop NS n0.shop\nn0.shop A 192.0.2.20\n", texts)
    found = await discover(world)
    assert found.names == frozenset(hosts(found))
    assert 3 < len(found.servers) < 10
    assert list(gaps(found).values()) == ["UNRESOLVED"]


async def test_a_server_that_does_not_tell_stays_in_the_set_and_is_told_of() -> None:
    world = build_network(ABOVE, {ONE: apex("ns1", "ns2")})
    found = await discover(world)
    assert hosts(found) == {"ns1.shop.test": [ONE], "ns2.shop.test": [TWO]}
    assert found.errors == (f"the name servers at the apex are not told by {TWO} TIMEOUT",)


async def test_a_lame_server_names_nobody() -> None:
    world = build_network(ABOVE, {ONE: apex("ns1", "ns2")})
    world.serve(TWO, "test", f"shop NS evil.elsewhere.test\n{GLUE}")  # refers to others, as if it were the zone above
    found = await discover(world)
    assert found.names == frozenset({"ns1.shop.test", "ns2.shop.test"})
    assert found.errors == (f"the name servers at the apex are not told by {TWO} LAME",)


async def test_a_name_servers_addresses_are_those_of_its_own_zone_beside_the_glue() -> None:
    own = apex("ns1", "ns2") + "ns1 AAAA 2001:db8::11\nns2 A 192.0.2.99\n"
    world = build_network(ABOVE, {ONE: own, TWO: own, "192.0.2.99": own, "2001:db8::11": own})
    assert hosts(await discover(world)) == {
        "ns1.shop.test": [ONE, "2001:db8::11"],
        "ns2.shop.test": [TWO, "192.0.2.99"],
    }


async def test_surplus_name_servers_are_servers_that_nobody_asked() -> None:
    names = [f"n{number}" for number in range(MAX_SERVERS + 8)]
    body = "".join(f"@ NS {name}\n{name} A {ONE}\n" for name in names)
    found = await discover(build_network(ABOVE, {ONE: body, TWO: body}))
    assert len(found.servers) == MAX_SERVERS + 1
    assert gaps(found) == {"10 more name servers": "NOTASKED"}
    assert f"the zone has {MAX_SERVERS + 10} name servers, of which {MAX_SERVERS} are asked" in found.errors
    assert found.names is not None
    assert len(found.names) == MAX_SERVERS + 10


async def test_surplus_addresses_of_a_name_server_are_addresses_that_nobody_asked() -> None:
    own = apex("ns1") + "".join(f"ns1 A 192.0.3.{number}\n" for number in range(40))
    found = await discover(build_network(ABOVE, {ONE: own, TWO: own}))
    (first, _) = found.servers
    assert len(first.addresses) == MAX_ADDRESSES
    assert gaps(found) == {"ns1.shop.test (other addresses)": "TOOMANY"}
    assert f"name server ns1.shop.test has 41 addresses, of which {MAX_ADDRESSES} are asked" in found.errors


OUTSIDE = "shop NS ns1.other.example.\n"


@pytest.mark.parametrize("rcode", [dns.rcode.SERVFAIL, dns.rcode.REFUSED])
async def test_a_resolver_that_fails_has_not_said_that_there_is_no_address(rcode: dns.rcode.Rcode) -> None:
    failing = Address("198.51.100.1")
    world = build_network(OUTSIDE, {ONE: "@ NS ns1.other.example.\n"}, {"ns1.other.example": ONE})
    world.resolvers[failing.host] = rcode
    # Another resolver is asked instead.
    found = await discover(world, failing, RESOLVER)
    assert (hosts(found), gaps(found), found.errors) == ({"ns1.other.example": [ONE]}, {}, ())
    # When all of them fail it is not known who the servers are.
    named = DelegationResolver(world, (failing,), 1.0).resolve_configured([ServerName(Fqdn("ns1.other.example"))])
    found = await named
    assert gaps(found) == {"ns1.other.example": "UNRESOLVED"}
    assert found.errors == ("no resolver tells all addresses of name server ns1.other.example",)


async def test_a_name_that_resolvers_know_to_have_no_address_has_none() -> None:
    found = await discover(build_network(OUTSIDE, {}))
    assert gaps(found) == {"ns1.other.example": "NOADDRESS"}
    assert found.errors == ("name server ns1.other.example has no address",)


async def test_one_address_family_that_nobody_tells_may_hide_an_address() -> None:
    world = build_network(OUTSIDE, {ONE: "@ NS ns1.other.example.\n"}, {"ns1.other.example": ONE})

    class NoIPv6(FakeNetwork):
        async def query(self, server: Address, question: Question, timeout_s: float, *, recursion: bool = False):  # type: ignore[no-untyped-def] # as above it
            if question.type == dns.rdatatype.AAAA and recursion:
                return await FakeNetwork(resolvers={RESOLVER.host: dns.rcode.SERVFAIL}).query(
                    server, question, timeout_s
                )
            return await super().query(server, question, timeout_s, recursion=recursion)

    found = await discover(NoIPv6(world.hosts, world.names))
    assert hosts(found) == {"ns1.other.example": [ONE]}
    assert gaps(found) == {"ns1.other.example (other addresses)": "UNRESOLVED"}


async def test_servers_that_are_named_are_known_by_name_only_when_all_are() -> None:
    world = build_network(OUTSIDE, {}, {"ns1.other.example": ONE})
    walk = DelegationResolver(world, (RESOLVER,), 1.0)
    name = ServerName(Fqdn("ns1.other.example"), 5300)
    found = await walk.resolve_configured([name, name])
    assert found.names == frozenset({"ns1.other.example"})
    assert [str(each) for each in found.servers[0].addresses] == [f"{ONE}:5300"]
    assert (await walk.resolve_configured([name, Address(TWO)])).names is None
