"""The documented setups of dnsmasq, Unbound and CoreDNS, with glibc as the client, in a network namespace of their own."""

import json
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from tests.interop.forwarders import Network
from tests.interop.machines import DNS_API, TIMEOUT_S, two_machines
from tests.interop.recipes import CLUSTER_DNS, CLUSTER_SERVER, UPSTREAM, documented
from tools.polling import poll_until

HOME_SERVER, INTERNAL_SERVER, ROUTER = "192.168.1.53", "192.0.2.54", "192.0.2.1"
BALANCER, BALANCER_ADDRESS = "lb.example.org", "10.20.0.7"
LAN_SERVER = "10.0.0.53"
LAN_RECORDS = {
    "nas.home.arpa": "A 10.0.0.5",
    "nas.home.example": "A 10.0.0.5",
    "5.0.0.10.in-addr.arpa": "PTR nas.home.arpa.",
}
ALLOW_CLIENTS = "access-control: 192.0.2.0/24 allow\n"
REMOVE_PRIVATE = "private-address: 10.0.0.0/8\n"
VALIDATE = f'trust-anchor: ". DS 1 13 2 {"0" * 64}"\n'
"""No chain of trust leads from this anchor to a private zone, so Unbound rejects the zone's unsigned answers."""


@pytest.fixture
def network(tmp_path: Path) -> Iterator[Network]:
    with two_machines(tmp_path) as (machine, _):
        for address in (HOME_SERVER, INTERNAL_SERVER, ROUTER, CLUSTER_SERVER, CLUSTER_DNS, UPSTREAM, LAN_SERVER):
            machine.run(f"ip address add {address}/32 dev lo")
        yield Network(machine, tmp_path)


def test_home_lab_resolves_a_cname_into_a_child_zone_through_dnsmasq(network: Network) -> None:
    recipe = documented("tutorials/home-lab.md", "server=/home.example/")
    name, listen = "rpi.home.example", f"--dns {HOME_SERVER}:53"
    with network.up(listen, ROUTER), network.dnsmasq(ROUTER, recipe):
        network.cli(f"zone create home.example --name-server ns1.home.example={HOME_SERVER}")
        network.cli("zone create lab.home.example --name-server ns1.home.example")
        network.cli("record add pi.lab.home.example A 10.0.0.9")
        network.cli(f"record add {name} CNAME pi.lab.home.example.")
        assert network.getent(ROUTER, name) == ["10.0.0.9"]
        poll_until(lambda: network.trace(name, ROUTER)[0] == 0, "a good trace", TIMEOUT_S)


def test_only_the_chosen_group_follows_cnames_and_only_in_its_own_zones(network: Network) -> None:
    options = f"--dns {HOME_SERVER}:53 --server-group internal={INTERNAL_SERVER}:53 "
    options += "--no-follow-cnames --follow-cnames-in internal"
    with network.up(options, ROUTER):
        for zone, group in (("in1", "internal"), ("in2", "internal"), ("out1", ""), ("out2", "")):
            network.cli(
                f"zone create {zone}.example --name-server ns.example.net {group and f'--server-group {group}'}"
            )
            network.cli(f"record add host.{zone}.example A 10.0.0.9")
        for name, target in (("a.in1", "in2"), ("b.in1", "out2"), ("a.out1", "out2")):
            network.cli(f"record add {name}.example CNAME host.{target}.example.")
        assert network.machine.dig(INTERNAL_SERVER, "a.in1.example") == ["10.0.0.9", "host.in2.example."]
        assert network.machine.dig(INTERNAL_SERVER, "b.in1.example") == ["host.out2.example."]
        assert network.machine.dig(HOME_SERVER, "a.out1.example") == ["host.out2.example."]


def test_coredns_puts_each_address_first(network: Network) -> None:
    addresses = {"10.0.0.1", "10.0.0.2", "10.0.0.3"}
    block = documented("guides/cluster-dns.md", "apps.example.com:53")
    with network.up(f"--dns {CLUSTER_SERVER}:53", CLUSTER_DNS), network.coredns(block):
        network.cli("zone create apps.example.com --name-server ns.example.net")
        network.cli(f"record add www.apps.example.com A {' '.join(addresses)}")
        answers = network.machine.run(f"dig +short @{CLUSTER_DNS}" + " www.apps.example.com" * 90).stdout.split()
        assert set(answers[:: len(addresses)]) == addresses


def test_pods_resolve_child_zones_and_load_balancers_through_coredns(network: Network) -> None:
    block = documented("guides/cluster-dns.md", "apps.example.com:53")
    annotations = yaml.safe_load(documented("guides/cluster-dns.md", "metadata:"))["metadata"]["annotations"]

    def apply_ingress(extra: dict[str, str]) -> None:
        metadata = {"name": "web", "annotations": {"external-dns.kubernetes.io/target": BALANCER, **extra}}
        spec = {"rules": [{"host": "lb.apps.example.com"}]}
        ingress = {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec}
        network.machine.run(f"echo {shlex.quote(json.dumps(ingress))} | {DNS_API} apply -f -")

    with (
        network.dnsmasq(UPSTREAM, f"local=/example.org/\nhost-record={BALANCER},{BALANCER_ADDRESS}\n"),
        network.up(f"--dns {CLUSTER_SERVER}:53", CLUSTER_DNS),
    ):
        with network.coredns(block):
            for zone in ("apps.example.com", "team.apps.example.com"):
                network.cli(f"zone create {zone} --name-server ns.example.net")
            network.cli("record add db.team.apps.example.com A 10.0.0.9")
            network.cli("record add db.apps.example.com CNAME db.team.apps.example.com.")
            assert network.getent(CLUSTER_DNS, "db.apps.example.com") == ["10.0.0.9"]

            network.cli(f"record add own.apps.example.com CNAME {BALANCER}.")
            apply_ingress({})
            poll_until(lambda: network.machine.dig(CLUSTER_SERVER, "lb.apps.example.com") != [], "the CNAME", TIMEOUT_S)
            network.cli("wait recordsets --for=condition=Programmed")
            assert network.getent(CLUSTER_DNS, BALANCER) == [BALANCER_ADDRESS]
            assert network.getent(CLUSTER_DNS, "lb.apps.example.com") == []
            code, conclusion = network.trace("lb.apps.example.com", CLUSTER_DNS)
            assert (code, all(each in conclusion for each in annotations)) == (1, True), conclusion

            # Take the advice for both names.
            _, conclusion = network.trace("own.apps.example.com", CLUSTER_DNS)
            network.cli(re.findall(r"`dns-api ([^`]+)`", conclusion)[0])
            apply_ingress(annotations)
            poll_until(
                lambda: network.machine.dig(CLUSTER_SERVER, "lb.apps.example.com") == [BALANCER_ADDRESS],
                "the alias",
                TIMEOUT_S,
            )

        with network.coredns(block):  # With an empty cache.
            for name in ("lb.apps.example.com", "own.apps.example.com"):
                assert network.getent(CLUSTER_DNS, name) == [BALANCER_ADDRESS]
            poll_until(lambda: network.trace("lb.apps.example.com", CLUSTER_DNS)[0] == 0, "a good trace", TIMEOUT_S)


@pytest.fixture
def lan(network: Network) -> Iterator[Network]:
    """The network with private zones at LAN_SERVER."""
    with network.up(f"--dns {LAN_SERVER}:53", ROUTER):
        for name, record in LAN_RECORDS.items():
            zone = "0.10.in-addr.arpa" if "PTR" in record else name.removeprefix("nas.")
            address = f"={LAN_SERVER}" if zone == "home.arpa" else ""
            network.cli(f"zone create {zone} --name-server ns1.home.arpa{address}")
            network.cli(f"record add {name} {record}")
        network.cli("record add www.home.example CNAME nas.home.example.")
        yield network


def find_setting(conclusion: str, option: str) -> str:
    """Return the setting that a trace advises for an option, with its placeholders filled in."""
    found: list[str] = re.findall(rf"`({option}[:=][^`]+)`", conclusion)
    assert len(found) == 1, conclusion
    return found[0].replace("ADDRESS", LAN_SERVER).replace("NETWORK", "192.0.2.0/24")


def check_advice(lan: Network, program: str, settings: str, name: str, option: str) -> None:
    """Check that neither a client nor the trace gets an answer, and that both do with the advised setting."""
    start = lan.unbound if program == "unbound" else lan.dnsmasq
    query = "10.0.0.5" if name.endswith(".in-addr.arpa") else name
    with start(ROUTER, settings):
        assert lan.getent(ROUTER, query) == []
        code, conclusion = lan.trace(name, ROUTER)
        assert (code, f"the resolver {ROUTER}" in conclusion) == (1, True), conclusion
    with start(ROUTER, f"{find_setting(conclusion, option)}\n{settings}"):
        assert lan.getent(ROUTER, query) == ["10.0.0.5"], conclusion
        code, conclusion = lan.trace(name, ROUTER)
        assert (code, "resolver" in conclusion) == (0, False), conclusion


def test_trace_names_the_setting_that_unbound_needs(lan: Network) -> None:
    zones = ("home.arpa", "home.example", "0.10.in-addr.arpa")
    stubs = "".join(f"stub-zone:\nname: {each}\nstub-addr: {LAN_SERVER}\n" for each in zones)
    for settings, name, option in (
        (ALLOW_CLIENTS + REMOVE_PRIVATE, "nas.home.example", "private-domain"),
        (ALLOW_CLIENTS + REMOVE_PRIVATE, "www.home.example", "private-domain"),
        (ALLOW_CLIENTS, "nas.home.arpa", "local-zone"),
        (ALLOW_CLIENTS, "5.0.0.10.in-addr.arpa", "local-zone"),
        (ALLOW_CLIENTS + VALIDATE, "nas.home.example", "domain-insecure"),
        ("", "nas.home.example", "access-control"),
    ):
        check_advice(lan, "unbound", settings + stubs, name, option)


def test_trace_names_the_setting_that_dnsmasq_needs(lan: Network) -> None:
    against_rebinding = f"stop-dns-rebind\nserver=/home.example/{LAN_SERVER}\n"
    for settings, name, option in (
        (against_rebinding, "nas.home.example", "rebind-domain-ok"),
        (against_rebinding, "www.home.example", "rebind-domain-ok"),
        (f"bogus-priv\nserver={LAN_SERVER}\n", "5.0.0.10.in-addr.arpa", "server"),
    ):
        check_advice(lan, "dnsmasq", settings, name, option)


def test_trace_fails_where_no_resolver_listens(lan: Network) -> None:
    code, conclusion = lan.trace("nas.home.example", ROUTER)
    assert (code, f"the resolver {ROUTER} does not reply" in conclusion) == (1, True), conclusion


def test_guide_has_the_settings_for_strict_resolvers(lan: Network) -> None:
    for_unbound = documented("guides/cluster-dns.md", "server:\n")
    for_dnsmasq = documented("guides/cluster-dns.md", "server=/home.arpa/")
    for start, settings in (
        (lan.unbound, ALLOW_CLIENTS + REMOVE_PRIVATE + VALIDATE + for_unbound),
        (lan.dnsmasq, f"stop-dns-rebind\nbogus-priv\n{for_dnsmasq}"),
    ):
        with start(ROUTER, settings):
            for query in ("nas.home.arpa", "10.0.0.5"):
                assert lan.getent(ROUTER, query) == ["10.0.0.5"]
                assert lan.trace(query, ROUTER)[0] == 0


def test_trace_advises_the_published_address_of_a_server_that_listens_on_all(network: Network) -> None:
    with network.up("--dns :53", ROUTER):
        network.cli(f"zone create home.example --name-server ns1.home.example={LAN_SERVER}")
        network.cli("record add nas.home.example A 10.0.0.5")
        assert f"forwards home.example to {LAN_SERVER}" in network.cli("trace nas.home.example")
