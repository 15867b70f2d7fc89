"""Trace at the other providers, and what the console's Trace page lets a tenant reach."""

from typing import Any
from unittest.mock import AsyncMock

import dns.flags
import dns.message
import pytest

from controllers.api.group import ZONES
from controllers.probe.address import Address
from controllers.probe.answer import Question
from controllers.probe.client import NetworkDnsClient
from dns_api.operations.diagnose.doctor.checks import build_checks, run_check
from dns_api.operations.diagnose.finding import Status
from dns_api.operations.diagnose.trace.result import Trace
from dns_api.operations.diagnose.trace.run import TraceRequest, trace_name
from dns_api.operations.diagnose.verify import VerifyRequest, verify_zone
from dns_api.operations.diagnose.zone_servers import published_names
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import EVERYTHING, Selection
from lib.kube.errors import Forbidden
from lib.kube.objects import Manifest, ResourceRef
from server.service import NAMESPACE
from tests.controllers.probe.fake_network import RESOLVER, FakeNetwork
from tests.controllers.providers.cloudflare.fake.answers import served_records
from tests.simulator.cluster import ADDRESSES, NAME_SERVERS, Cluster, Features, run_cluster
from tests.simulator.site import (
    ANCHOR,
    ANCHOR_ADDRESS,
    FOREIGN,
    FOREIGN_ADDRESS,
    OTHER_TEAM,
    PLATFORM,
    Change,
    Site,
    create_namespaces,
    wait_until_programmed,
)
from tests.support.record_server import answer

pytestmark = pytest.mark.slow

REGISTRY, PROVIDER = "11.0.0.1", "11.0.0.2"
SECRET, INTERNAL_SERVER = "10.9.8.7", "10.96.0.10"


@pytest.fixture
def network(monkeypatch: pytest.MonkeyPatch) -> FakeNetwork:
    """Everything outside the cluster and its backends."""
    outside, send = FakeNetwork(), NetworkDnsClient.query
    inside = {"127.0.0.1", *(ADDRESSES[each] for each in NAME_SERVERS)}

    async def query(self: NetworkDnsClient, server: Address, question: Question, *args: Any, **options: Any) -> Any:
        if server.host in inside:
            return await send(self, server, question, *args, **options)
        reply = await outside.query(server, question, 0)
        if server == RESOLVER and isinstance(reply, dns.message.Message):
            reply.flags |= dns.flags.RA
        return reply

    monkeypatch.setattr(NetworkDnsClient, "query", query)
    monkeypatch.setattr("dns_api.operations.diagnose.observer.find_tcp_error", AsyncMock(return_value=""))
    return outside


class TenantReader(Reader):
    is_remote = True

    async def can_list_all(self, ref: ResourceRef) -> bool:
        return ref != ZONES

    async def list_objects(
        self, ref: ResourceRef, namespace: str = "", where: Selection = EVERYTHING
    ) -> list[Manifest]:
        if ref == ZONES and not namespace:
            raise Forbidden("denied", code=403)
        return await super().list_objects(ref, namespace, where)


def trace(cluster: Cluster, name: str, reader: type[Reader] = Reader) -> Trace:
    request = TraceRequest(name, resolvers=[RESOLVER])
    return cluster.user.run(trace_name(reader(cluster.client, PLATFORM), request))


def publish(site: Site, network: FakeNetwork) -> None:
    """Serve what the backend has on public servers, and delegate the domain to them."""
    backend = site.cluster.backends[site.public.provider]
    names = published_names(StoredZone.parse(site.cluster.get(site.public.zone()) or {}))
    delegation = "".join(f"{site.domain}. 60 NS {each}.\n" for each in names)
    records = [f"{name}. 60 A {text}\n" for name, kind, _, text in dict(backend.zones())[site.domain] if kind == "A"]
    network.serve(PROVIDER, site.domain, delegation + "".join(records))
    network.serve(REGISTRY, "test", delegation)
    network.names |= {("test", "NS"): ("ns.nic.test.",), ("ns.nic.test", "A"): (REGISTRY,)}
    network.names |= {(each, "A"): (PROVIDER,) for each in names}
    network.names[f"{ANCHOR}.{site.domain}", "A"] = (ANCHOR_ADDRESS,)
    network.names[f"{FOREIGN}.{site.domain}", "A"] = (FOREIGN_ADDRESS,)


@pytest.mark.parametrize("provider", ["route53", "cloudflare", "webhook", "external"])
def test_zone_at_another_provider(provider: str, network: FakeNetwork) -> None:
    with run_cluster(Features((provider,), frozenset())) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", provider)
        site.create()
        wait_until_programmed(cluster, site.public.record_set(Change(PLATFORM, ANCHOR, ANCHOR_ADDRESS)))
        publish(site, network)
        for reader in (Reader, TenantReader):
            working = trace(cluster, f"{ANCHOR}.{site.domain}", reader)
            assert working.status is Status.OK, list(working.format_lines())
        assert f"get A {FOREIGN_ADDRESS}" in trace(cluster, f"{FOREIGN}.{site.domain}").conclusion
        assert f"Problem: gone.{site.domain} does not exist" in trace(cluster, f"gone.{site.domain}").conclusion

        cluster.backends[provider].set_addresses(site.domain, f"{ANCHOR}.{site.domain}", "192.0.2.66")
        publish(site, network)
        assert f"instead of {ANCHOR_ADDRESS}" in trace(cluster, f"{ANCHOR}.{site.domain}").conclusion


def test_answers_that_cloudflare_rewrites_are_no_drift(network: FakeNetwork, monkeypatch: pytest.MonkeyPatch) -> None:
    with run_cluster(Features(("cloudflare",), frozenset())) as cluster:
        create_namespaces(cluster)
        site, backend = Site(cluster, "example", "cloudflare"), cluster.backends["cloudflare"]
        site.create()
        wait_until_programmed(cluster, site.public.record_set(Change(PLATFORM, ANCHOR, ANCHOR_ADDRESS)))
        publish(site, network)
        domain, delegated = site.domain, network.query

        async def query(server: Address, question: Question, *args: Any) -> Any:
            is_resolved = server == RESOLVER and question.name.endswith(domain)
            if server.host != PROVIDER and not is_resolved:
                return await delegated(server, question, *args)
            records = served_records(backend._state, backend._zone_id(domain))
            return answer(dns.message.make_query(question.name, question.type), domain, records)

        def conclude(name: str, kind: str) -> Trace:
            request = TraceRequest(name, kind, resolvers=[RESOLVER])
            return cluster.user.run(trace_name(Reader(cluster.client, PLATFORM), request))

        monkeypatch.setattr(network, "query", query)
        healthy = [
            (domain, "CAA", '0 issue "ca.example.net"'),
            (f"shop.{domain}", "A", "93.184.215.14", "--proxied"),
            (f"blog.{domain}", "CNAME", f"shop.{domain}."),
            (domain, "MX", f"10 shop.{domain}."),
            (f"_acme-challenge.{domain}", "TXT", "token"),
            (f"auto.{domain}", "A", "93.184.215.15", "--ttl", "auto"),
        ]
        for record in healthy:
            cluster.cli.ok("record", "add", *record, "-n", PLATFORM)
        for name, kind, *_ in healthy:
            lines = list(conclude(name, "A" if kind == "CNAME" else kind).format_lines())
            assert not any("instead of" in each or "Problem" in each for each in lines), lines

        for each in backend._state.records[backend._zone_id(domain)].values():
            if each["type"] == "CAA" or each["name"] == f"auto.{domain}":
                each["content"] = '0 issue "other.example.net"' if each["type"] == "CAA" else "93.184.215.66"
        assert "instead of 0 issue" in conclude(domain, "CAA").conclusion
        assert "instead of 93.184.215.15" in conclude(f"auto.{domain}", "A").conclusion


def test_console_keeps_a_tenant_out_of_private_networks(network: FakeNetwork) -> None:
    with run_cluster(Features((), frozenset())) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example")
        site.create()
        for line in (
            "out CNAME db.corp.",
            "named NS db.corp.",
            "glued NS ns.glued.@.",
            f"ns.glued A {INTERNAL_SERVER}",
        ):
            cluster.cli.ok(
                "record", "add", *line.replace("@", site.domain).split(), "--zone", site.domain, "-n", PLATFORM
            )
        network.serve(INTERNAL_SERVER, f"glued.{site.domain}", f"@ 60 A {SECRET}")
        # The tenant's Zone can have the domain of an internal one.
        network.names |= {(name, "A"): (SECRET,) for name in ("db.corp", f"{ANCHOR}.{site.domain}")}

        # The servers of the tenant's Zone also have that of another namespace.
        cluster.cli.ok("zone", "create", "rival.test", "-n", OTHER_TEAM)
        cluster.cli.ok("record", "add", "db.rival.test", "A", SECRET, "-n", OTHER_TEAM)
        cluster.cli.ok("record", "add", f"next.{site.domain}", "NS", "db.rival.test.", "-n", PLATFORM)

        names = ["db.corp", *(f"{each}.{site.domain}" for each in ("out", "named", "glued", "next", ANCHOR))]
        for name in names:
            assert SECRET not in str(trace(cluster, name, TenantReader).to_json())
        assert list(network.queries) == [RESOLVER]
        assert f"get A {ANCHOR_ADDRESS}" in trace(cluster, names[-1], TenantReader).conclusion
        for name in names:
            assert SECRET in str(trace(cluster, name).to_json())


@pytest.mark.parametrize("command", ["doctor", "verify", "trace"])
def test_every_diagnosis_confines_a_tenant(command: str, network: FakeNetwork) -> None:
    async def diagnose(reader: Reader) -> None:
        if command == "doctor":
            for name, check in (await build_checks(reader, NAMESPACE)).items():
                await run_check(name, check)
        elif command == "verify":
            await verify_zone(reader, VerifyRequest("own.test", PLATFORM, (), (), 1, NAMESPACE))
        else:
            await trace_name(reader, TraceRequest("own.test"))

    with run_cluster(Features((), frozenset())) as cluster:
        create_namespaces(cluster)
        cluster.cli.ok("zone", "create", "own.test", "--name-server=ns1.own.test=192.0.2.53", "-n", PLATFORM)
        cluster.cli.ok("record", "add", "ns1.own.test", "A", INTERNAL_SERVER, "-n", PLATFORM)
        for reader in (TenantReader, Reader):
            cluster.user.run(diagnose(reader(cluster.client, PLATFORM)))
            assert (Address(INTERNAL_SERVER) in network.queries) == (reader is Reader)
