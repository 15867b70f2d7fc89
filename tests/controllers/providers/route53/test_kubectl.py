"""End-to-end tests of `dns-api up --route53` with kubectl, against the fake and moto."""

import secrets
import shutil
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import boto3
import pytest
import yaml
from botocore.config import Config
from moto.server import ThreadedMotoServer

from tests.controllers.providers.route53.fake.server import FakeAws, serving
from tests.controllers.providers.route53.harness import (
    KEY_ID,
    SECRET,
    a,
    alias,
    cname,
    identity,
    record,
    runtime_credentials,
    txt,
    zone,
    zone_class,
)
from tests.dns_api.cli.command import run_import
from tests.dns_api.standalone.kubectl.command import Command
from tests.product.product import Up
from tests.product.run import run_product
from tests.support.objects import Object

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

MOTO_ACCOUNT = "123456789012"
ACCOUNT = "111111111111"
OPTIONS = ("--route53", "--route53-requests-per-second", "1000", "--route53-change-check-seconds", "0.1")
TIMEOUT = "--timeout=30s"


@dataclass(frozen=True, slots=True)
class Stack:
    """A running `dns-api up` and its Route 53 backend."""

    name: str
    account: str
    product: Up
    kubectl: Command
    url: str

    @property
    def route53(self) -> Any:
        return boto3.client(
            "route53",
            region_name="us-east-1",
            endpoint_url=self.url,
            aws_access_key_id=KEY_ID,
            aws_secret_access_key=SECRET,
            config=Config(retries={"total_max_attempts": 1}),
        )


@pytest.fixture(scope="module")
def aws_url(request: pytest.FixtureRequest) -> Iterator[tuple[str, str, str]]:
    """Yield the name, URL and account ID of a Route 53 backend."""
    if request.param == "moto":
        server = ThreadedMotoServer(ip_address="127.0.0.1", port=0, verbose=False)
        server.start()
        host, port = server.get_host_and_port()
        yield "moto", f"http://{host}:{port}", MOTO_ACCOUNT
        server.stop()
        return
    fake = FakeAws()
    fake.identities.add_user(KEY_ID, SECRET, ACCOUNT)
    with serving(fake):
        yield "fake", fake.url, ACCOUNT


@pytest.fixture(scope="module")
def stack(aws_url: tuple[str, str, str], tmp_path_factory: pytest.TempPathFactory) -> Iterator[Stack]:
    name, url, account = aws_url
    folder = Path(sys.prefix) / "bin"
    with pytest.MonkeyPatch.context() as patch:
        for key, value in {**runtime_credentials(), "AWS_ENDPOINT_URL": url}.items():
            patch.setenv(key, value)
        with run_product(tmp_path_factory.mktemp(f"product-{name}"), *OPTIONS) as product:
            home = tmp_path_factory.mktemp(f"home-{name}")
            shutil.copy(product.kubeconfig, home / "kubeconfig")
            yield Stack(name, account, product, Command(folder / "kubectl", home), url)
        assert product.logged_errors() == ""


@dataclass(frozen=True, slots=True)
class Sandbox:
    """A namespace and domain for one test."""

    stack: Stack
    kubectl: Command
    namespace: str

    @property
    def domain(self) -> str:
        return f"{self.namespace}.example.org"

    def apply(self, *manifests: Object) -> None:
        self.kubectl.ok("apply", "-f", "-", stdin=yaml.safe_dump_all(manifests))

    def wait(self, *kinds: str, condition: str = "Programmed") -> None:
        self.kubectl.ok("wait", *kinds, f"--for=condition={condition}", TIMEOUT)

    def set_up(self, *records: Object, adopt: str | None = None, **parameters: Any) -> None:
        own = identity(accountID=self.stack.account)
        self.apply(own, zone_class(**parameters), zone(domain=self.domain, adopt=adopt), *records)
        self.wait("zone/zone", *(f"recordset/{each['metadata']['name']}" for each in records))

    def zone_id(self) -> str:
        return str(self.kubectl.ok("get", "zone/zone", "-o", "jsonpath={.status.provider.data.hostedZoneID}"))

    def record_sets(self) -> dict[tuple[str, str], Object]:
        pages = self.stack.route53.get_paginator("list_resource_record_sets").paginate(HostedZoneId=self.zone_id())
        found = [each for page in pages for each in page["ResourceRecordSets"]]
        return {
            (each["Name"], each["Type"]): each
            for each in found
            if not (each["Name"] == f"{self.domain}." and each["Type"] in {"NS", "SOA"})
        }

    def zones(self) -> list[str]:
        answer = self.stack.route53.list_hosted_zones_by_name(DNSName=self.domain)
        return [each["Id"] for each in answer["HostedZones"] if each["Name"] == f"{self.domain}."]


@pytest.fixture
def sandbox(stack: Stack) -> Sandbox:
    namespace = f"r53-{secrets.token_hex(4)}"
    stack.kubectl.ok("create", "namespace", namespace)
    return Sandbox(stack, stack.kubectl.with_namespace(namespace), namespace)


on_fake = pytest.mark.parametrize("aws_url", ["fake"], indirect=True, scope="module")
on_moto = pytest.mark.parametrize("aws_url", ["moto"], indirect=True, scope="module")

LIFECYCLES: dict[str, tuple[Object, dict[str, Any]]] = {
    "A": (a("www", "192.0.2.1"), {"a": {"addresses": ["192.0.2.2"]}}),
    "AAAA": (record("www", "www", "AAAA", {"addresses": ["2001:db8::1"]}), {"aaaa": {"addresses": ["2001:db8::2"]}}),
    "TXT": (txt("www", 'a "quoted" text; and \\', "x" * 600), {"txt": {"values": ["other"]}}),
    "CNAME": (cname("www", "a.example.net"), {"cname": {"target": "b.example.net"}}),
    "MX": (
        record("www", "@", "MX", {"records": [{"preference": 10, "exchange": "mx.example.net"}]}),
        {"mx": {"records": [{"preference": 0, "exchange": "."}]}},
    ),
    "CAA": (
        record("www", "@", "CAA", {"records": [{"flags": 0, "tag": "issue", "value": "ca.example.net"}]}),
        {"caa": {"records": [{"flags": 0, "tag": "issue", "value": ";"}]}},
    ),
    "NS": (
        record("www", "child", "NS", {"nameServers": ["ns1.example.net"]}),
        {"ns": {"nameServers": ["ns2.example.net"]}},
    ),
    "ALIAS": (
        alias("www", "lb.example.net."),
        {
            "options": {
                "alias": {"dnsName": "b.example.net.", "hostedZoneID": "Z14GRHDCWA56QT", "evaluateTargetHealth": False}
            }
        },
    ),
}


@on_moto
@pytest.mark.parametrize(
    "kind", [each if each in {"TXT", "ALIAS"} else pytest.param(each, marks=pytest.mark.slow) for each in LIFECYCLES]
)
def test_record_set_is_created_updated_and_deleted(sandbox: Sandbox, kind: str) -> None:
    claim, change = LIFECYCLES[kind]
    sandbox.set_up(claim)
    before = sandbox.record_sets()
    assert len(before) == 1
    sandbox.apply({**claim, "spec": {**claim["spec"], **change}})
    sandbox.kubectl.ok("wait", "recordset/www", "--for=jsonpath={.status.observedGeneration}=2", TIMEOUT)
    sandbox.wait("recordset/www")
    after = sandbox.record_sets()
    assert after.keys() == before.keys()
    assert after != before
    sandbox.kubectl.ok("delete", "recordset/www", TIMEOUT)
    assert sandbox.record_sets() == {}
    sandbox.kubectl.ok("delete", "zone/zone", TIMEOUT)
    assert len(sandbox.zones()) == 1, "Retain is the default"


@on_moto
def test_hosted_zone_follows_deletion_policy(sandbox: Sandbox) -> None:
    sandbox.set_up(a("www"), zoneDeletionPolicy="Delete")
    assert len(sandbox.zones()) == 1
    sandbox.kubectl.ok("delete", "recordset/www", "zone/zone", TIMEOUT)
    assert sandbox.zones() == []
    sandbox.apply(zone_class(zoneDeletionPolicy="Retain"), zone(domain=sandbox.domain))
    sandbox.wait("zone/zone")
    sandbox.kubectl.ok("delete", "zone/zone", TIMEOUT)
    assert len(sandbox.zones()) == 1


@on_fake  # moto generates hosted zone IDs without the leading Z that adoption requires.
def test_existing_hosted_zone_is_adopted(sandbox: Sandbox) -> None:
    api = sandbox.stack.route53
    created = api.create_hosted_zone(Name=sandbox.domain, CallerReference=secrets.token_hex(8))["HostedZone"]
    old = {"Name": f"old.{sandbox.domain}.", "Type": "A", "TTL": 60, "ResourceRecords": [{"Value": "192.0.2.1"}]}
    batch = {"Changes": [{"Action": "CREATE", "ResourceRecordSet": old}]}
    api.change_resource_record_sets(HostedZoneId=created["Id"], ChangeBatch=batch)
    sandbox.set_up(a("old", "192.0.2.1", adoption={"enabled": True}), adopt=created["Id"].rsplit("/", 1)[-1])
    assert sandbox.zones() == [created["Id"]]
    events = sandbox.kubectl.ok("get", "events", "--field-selector", "reason=ExternalResourceAdopted", "-o", "name")
    assert len(events.split()) == 2
    sandbox.kubectl.ok("delete", "recordset/old", "zone/zone", TIMEOUT)
    assert sandbox.zones() == [created["Id"]]


@on_fake
def test_admission_rejects_invalid_alias_and_adoption_fields(sandbox: Sandbox) -> None:
    claim = alias("www", "lb.example.net.")
    for more in ({"ttl": 60}, {"a": {"addresses": ["192.0.2.1"]}}):
        rejection = sandbox.kubectl.run(
            "apply", "-f", "-", stdin=yaml.safe_dump({**claim, "spec": {**claim["spec"], **more}})
        )
        assert rejection.code == 1
        assert "must not be set with spec.options.alias" in rejection.stderr
    wrong = {**claim, "spec": {**claim["spec"], "type": "TXT"}}
    assert "requires type A or AAAA" in sandbox.kubectl.run("apply", "-f", "-", stdin=yaml.safe_dump(wrong)).stderr
    plain = a("www", ttl=None)
    assert "spec.ttl" in sandbox.kubectl.run("apply", "-f", "-", stdin=yaml.safe_dump(plain)).stderr
    for adoption in ("/hostedzone/Z1", "arn:aws:route53:::hostedzone/Z1", "z1"):
        rejection = sandbox.kubectl.run(
            "apply", "-f", "-", stdin=yaml.safe_dump(zone(domain=sandbox.domain, adopt=adoption))
        )
        assert "spec.adoption.hostedZoneId" in rejection.stderr


@on_fake
def test_import_adds_aliases_within_the_zone_once_it_exists(sandbox: Sandbox, tmp_path: Path) -> None:
    sandbox.apply(identity(accountID=sandbox.stack.account), zone_class())
    (path := tmp_path / f"{sandbox.domain}.yaml").write_text(
        "'': {type: Route53Provider/ALIAS, value: {type: A, name: www}}\nwww: {type: A, ttl: 60, value: 192.0.2.1}\n"
    )
    # The fake has no name servers. A closed port keeps the final comparison, which fails, on this machine.
    flags = ("--apply", "--strict", "--name=zone", "--provider=route53", "--timeout=30s", "--verify-server=127.0.0.1:9")
    result = run_import(path, *flags, "-n", sandbox.namespace, "--kubeconfig", sandbox.stack.product.kubeconfig)
    assert "2 record sets imported" in result.stderr, result
    target = sandbox.record_sets()[f"{sandbox.domain}.", "A"]["AliasTarget"]
    assert (target["DNSName"], target["HostedZoneId"]) == (f"www.{sandbox.domain}.", sandbox.zone_id())
