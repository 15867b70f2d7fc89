"""Views of one domain against third-party programs: Unbound validates both, and external-dns fills the same public zone."""

import asyncio
import json
import uuid
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import boto3
import dns.dnssec
import dns.flags
import dns.message
import dns.query
import pytest
from moto.route53.models import Route53Backend
from moto.server import ThreadedMotoServer

from bench.external_dns import find_binary
from controllers.api.group import ZONE_CLASSES
from controllers.apps.source.ingress import INGRESSES
from tests.controllers.providers.route53 import harness as route53
from tests.dns_api.cli.command import Cli
from tests.dns_api.cli.console.session import sign_in
from tests.interop.daemons import CLOCK_DOMAIN, unbound
from tests.interop.external_dns.scenario import wait_until_equal
from tests.interop.external_dns.workloads import DOMAIN, hosts, ingress, with_metadata
from tests.interop.signed_network import run
from tests.product.claim import zone_class
from tests.product.commands import patch
from tests.product.product import Product
from tests.server.client import DnsClient
from tests.support.objects import manifest
from tools.polling import TIMEOUT_S, poll_until
from tools.ports import free_port


@contextmanager
def running(product: Product) -> Iterator[Cli]:
    product.start()
    try:
        yield Cli({"KUBECONFIG": str(product.kubeconfig)})
        assert product.logged_errors() == ""
    finally:
        product.stop()


def query(server: DnsClient, name: str) -> dns.message.Message:
    return dns.query.tcp(dns.message.make_query(name, "A", want_dnssec=True), server.host, TIMEOUT_S, server.port)


def addresses(reply: dns.message.Message) -> list[str]:
    return [str(each) for rrset in reply.answer if rrset.rdtype.name == "A" for each in rrset]


def test_both_signed_views_validate_and_stay_apart(tmp_path: Path) -> None:
    inside = DnsClient("127.0.0.1", free_port())
    product = Product(tmp_path, options=("--server-group", f"internal={inside.host}:{inside.port}"))
    servers = {"public": product.dns, "internal": inside}
    with running(product) as cli, ExitStack() as stack:
        resolvers, ds = {}, {}
        for name, server in servers.items():
            group = ["--server-group=internal"] if name == "internal" else []
            cli.ok("zone", "create", CLOCK_DOMAIN, f"--name={name}", "--name-server=ns.example.net", *group)
            cli.ok("zone", "set", name, "--allow-transfer=127.0.0.1", "--yes")
            dnssec = {"parentServers": [f"{server.host}:{server.port}"]}
            patch(product, ZONE_CLASSES, name, {"spec": {"parameters": {"dnssec": dnssec}}})
            cli.ok("dnssec", "enable", name)
            dnskeys = dns.query.tcp(dns.message.make_query(CLOCK_DOMAIN, "DNSKEY"), server.host, TIMEOUT_S, server.port)
            (ksk,) = (each for each in dnskeys.answer[0] if each.flags == 257)
            ds[name] = str(dns.dnssec.make_ds(f"{CLOCK_DOMAIN}.", ksk, "SHA256"))
            (folder := tmp_path / name).mkdir()
            resolvers[name] = stack.enter_context(unbound(folder, server, ds[name]))
        assert ds["public"] != ds["internal"]
        for zone, name, address in (
            ("public", "www", "203.0.113.7"),
            ("public", "vpn", "203.0.113.8"),
            ("internal", "nas", "10.0.0.5"),
        ):
            cli.ok("record", "add", name, "A", address, f"--zone={zone}")
        cli.ok("zone", "include", "internal", "public")
        cli.ok("record", "set", "www", "A", "10.0.0.7", "--zone=internal")

        expected = {
            "public": [["203.0.113.7"], ["203.0.113.8"], []],
            "internal": [["10.0.0.7"], ["203.0.113.8"], ["10.0.0.5"]],
        }
        for _ in range(2):
            for view, resolver in resolvers.items():
                replies = [query(resolver, f"{name}.{CLOCK_DOMAIN}") for name in ("www", "vpn", "nas")]
                assert [addresses(each) for each in replies] == expected[view]
                assert all(each.flags & dns.flags.AD for each in replies)
            for kind in ("AXFR", "IXFR=1", "ANY"):
                output = run("dig", "@127.0.0.1", "-p", str(product.dns.port), CLOCK_DOMAIN, kind)
                assert "ANY" in kind or "203.0.113.7" in output
                assert "10.0.0." not in output
                assert "nas." not in output
            product.kill()
            product.start()


@pytest.fixture
def sent(monkeypatch: pytest.MonkeyPatch) -> Iterator[list[str]]:
    """Run moto as Route 53, and yield every change batch that it receives."""
    batches: list[str] = []
    original = Route53Backend.change_resource_record_sets

    def change(backend: Route53Backend, zone_id: str, changes: list[dict[str, Any]]) -> None:
        batches.append(str(changes))
        original(backend, zone_id, changes)

    monkeypatch.setattr(Route53Backend, "change_resource_record_sets", change)
    moto = ThreadedMotoServer("127.0.0.1", 0, verbose=False)
    moto.start()
    aws = {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{moto.get_host_and_port()[1]}", "AWS_REGION": "us-east-1"}
    for name, value in (route53.runtime_credentials() | aws).items():
        monkeypatch.setenv(name, value)
    yield batches
    moto.stop()


def create_hosted_zone(aws: Any, **options: Any) -> str:
    """Create hosted zones until moto picks an ID that starts with Z, as real IDs do."""
    while True:
        zone_id = str(
            aws.create_hosted_zone(Name=DOMAIN, CallerReference=str(uuid.uuid4()), **options)["HostedZone"]["Id"]
        )
        if (zone_id := zone_id.rpartition("/")[2]).startswith("Z"):
            return zone_id
        aws.delete_hosted_zone(Id=zone_id)


def address_records(aws: Any, zone_id: str) -> set[str]:
    return {
        f"{each['Name'].rstrip('.')} {each['TTL']} {each['Type']} {record['Value'].rstrip('.')}"
        for each in aws.list_resource_record_sets(HostedZoneId=zone_id)["ResourceRecordSets"]
        if each["Type"] in ("A", "AAAA", "CNAME")
        for record in each["ResourceRecords"]
    }


def classed(name: str, ingress_class: str, host: str, *targets: str, **annotations: str) -> dict[str, Any]:
    spec = {"ingressClassName": ingress_class, "rules": [{"host": hosts(host)}]}
    return ingress(f"default/{name}", *targets, spec=spec, **annotations)


INGRESS_MANIFESTS = (
    classed("app-inner", "internal", "app", "10.0.0.7"),
    classed("app-outer", "public", "app", "203.0.113.7", "203.0.113.8"),
    classed("admin", "internal", "admin", "10.0.0.7"),
    classed("shop", "public", "shop", "2001:db8::7", ttl="60"),
    classed("tunnel", "public", "tunnel", "10.0.0.5", target="home.example.net"),
)


@pytest.mark.parametrize("is_reversed", [False, True])
def test_public_zone_equals_that_of_external_dns(tmp_path: Path, sent: list[str], is_reversed: bool) -> None:
    aws = boto3.Session().client("route53", region_name="us-east-1")
    ours, theirs = create_hosted_zone(aws), create_hosted_zone(aws)
    public = with_metadata(route53.zone(adopt=ours), namespace="default", name="public")
    public["spec"] |= {
        "domainName": DOMAIN,
        "zoneClassRef": {"name": "route53"},
        "sources": {"select": [{"ingressClasses": ["public"]}]},
    }
    hosted = zone_class()
    sources = {"select": [{"ingressClasses": ["internal"]}], "fallback": [{}]}
    spec = {
        "domainName": DOMAIN,
        "zoneClassRef": {"name": hosted["metadata"]["name"]},
        "provider": hosted["spec"]["provider"],
        "reachableFrom": "PrivateNetwork",
    }
    steps = [public, manifest("Zone", "internal", spec | {"sources": sources}), *INGRESS_MANIFESTS]

    product = Product(tmp_path, options=("--route53", "--route53-change-check-seconds=0.5"))
    product.fork = False  # It needs this test's environment.
    with running(product) as cli:
        for each in (route53.identity(accountID="123456789012"), route53.zone_class("route53"), hosted):
            cli.ok("apply", "-f", "-", stdin=json.dumps(with_metadata(each, namespace="default")))
        for each in reversed(steps) if is_reversed else steps:
            cli.ok("apply", "-f", "-", stdin=json.dumps({key: each[key] for key in each.keys() - {"status"}}))
            if each["kind"] == "Zone":
                cli.ok("wait", f"zone/{each['metadata']['name']}")
            else:
                patch(product, INGRESSES, each["metadata"]["name"], {"status": each["status"]}, subresource="status")

        flags = ["--once", "--provider=aws", "--source=ingress", "--ingress-class=public", f"--zone-id-filter={theirs}"]
        run(
            find_binary(),
            *flags,
            "--policy=sync",
            "--enable-legacy-annotation-prefix",
            f"--kubeconfig={product.kubeconfig}",
        )
        expected = address_records(aws, theirs)
        assert len(expected) == 4
        for _ in range(2):
            wait_until_equal(lambda: address_records(aws, ours), expected)
            cli.ok("wait", "endpointrecordsets", "--for=condition=Resolved")
            for name in ("app", "admin"):
                assert addresses(query(product.dns, hosts(name))) == ["10.0.0.7"]
            product.kill()
            product.start()
        # The new manager has reconciled everything once it has published a later change.
        cli.ok("delete", "ingress/shop")
        poll_until(
            lambda: address_records(aws, ours) == {each for each in expected if "shop" not in each}, "a deletion"
        )
    assert [each for each in sent if "10.0.0." in each] == []


def test_private_zones_are_adopted_by_import_and_in_the_console(tmp_path: Path, sent: list[str]) -> None:
    aws = boto3.Session().client("route53", region_name="us-east-1")
    private = {"HostedZoneConfig": {"PrivateZone": True}, "VPC": {"VPCRegion": "us-east-1", "VPCId": "vpc-1"}}
    imported, adopted = create_hosted_zone(aws, **private), create_hosted_zone(aws, **private)
    record = {"Name": hosts("db"), "Type": "A", "TTL": 60, "ResourceRecords": [{"Value": "10.0.0.1"}]}
    # The SOA record that moto creates is malformed.
    soa = {
        "Name": DOMAIN,
        "Type": "SOA",
        "TTL": 60,
        "ResourceRecords": [{"Value": "ns.test. admin.test. 1 7200 900 1209600 60"}],
    }
    batch: Any = {"Changes": [{"Action": "UPSERT", "ResourceRecordSet": each} for each in (record, soa)]}
    aws.change_resource_record_sets(HostedZoneId=imported, ChangeBatch=batch)
    private_class = route53.zone_class("private")
    private_class["spec"]["parameters"] = {"zoneType": "Private"}

    async def adopt_in_console() -> None:
        url = next(line.split()[1] for line in product.banner.splitlines() if line.startswith("  console "))
        async with sign_in(url) as session:
            form = {"zone": DOMAIN, "name": "adopted", "class": "private", "adopt": adopted}
            assert "Created" in (await session.send("/zones/new", form))[1]

    product = Product(tmp_path, options=("--route53", "--route53-change-check-seconds=0.5"))
    product.fork = False  # It needs this test's environment.
    with running(product) as cli:
        for each in (route53.identity(accountID="123456789012"), private_class):
            cli.ok("apply", "-f", "-", stdin=json.dumps(with_metadata(each, namespace="default")))
        cli.ok("zone", "import", f"--route53={imported}", "--name=imported", "--zone-class=private", "--apply")
        asyncio.run(adopt_in_console())
        for name, zone_id, address in (("imported", imported, "10.0.0.2"), ("adopted", adopted, "10.0.0.3")):
            cli.ok("record", "set", "db", "A", address, "--ttl=60", f"--zone={name}")
            assert address_records(aws, zone_id) == {f"{hosts('db')} 60 A {address}"}
            assert not cli.object(f"zone/{name}")["status"].get("nameServers")
            assert aws.get_hosted_zone(Id=zone_id)["VPCs"] == [private["VPC"]]
