"""Follow the Route 53 guide's import in a zone that external-dns goes on writing."""

import os
import shlex
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from moto.route53.models import route53_backends

from tests.cluster.product import ClusterProduct
from tests.dns_api.cli.command import Cli
from tests.interop.external_dns.scenario import COMMON_FLAGS, TIMEOUT_S, Cluster, run_moto
from tests.interop.external_dns.workloads import ALB, NAMESPACES, NLB, service
from tests.interop.recipes import documented
from tests.product.product import Product
from tests.support.objects import new_namespace
from tools.polling import poll_until

pytestmark = pytest.mark.real_process

DOMAIN = "aws.example"


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    """A control plane for external-dns alone. dns-api runs beside it under `up`, as in the guide."""
    with run_moto(), ExitStack() as stack:
        stack.callback(route53_backends.reset)
        product = ClusterProduct(tmp_path, Path(os.environ["DNS_API_KUBE_PROGRAMS"]))
        stack.callback(product.plane.stop)
        product.plane.start()
        cluster = Cluster(product)
        cluster.apply(*map(new_namespace, NAMESPACES))
        yield cluster


def publish(cluster: Cluster, flags: tuple[str, ...], address: str, alias: str) -> None:
    """Let external-dns write a plain name, a wildcard, an alias and a weighted name."""
    cluster.apply(
        service("web", address, spec=None, hostname=f"k8s.{DOMAIN},*.apps.{DOMAIN}"),
        service("cdn", alias, spec=None, hostname=f"cdn.{DOMAIN}"),
        service("api", address, spec=None, hostname=f"api.{DOMAIN}", set_identifier="prod", aws_weight="50"),
    )
    settings = ("--once", "--provider=aws", "--source=service", "--txt-owner-id=prod", *COMMON_FLAGS, *flags)
    command = [os.environ["DNS_API_EXTERNAL_DNS"], *settings, f"--kubeconfig={cluster.product.kubeconfig}"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    assert done.returncode == 0, done.stderr


def set_by_hand(cluster: Cluster, zone_id: str, value: str, name: str = f"manual.{DOMAIN}", kind: str = "A") -> None:
    record: Any = {"Name": f"{name}.", "Type": kind, "TTL": 300, "ResourceRecords": [{"Value": value}]}
    batch: Any = {"Changes": [{"Action": "UPSERT", "ResourceRecordSet": record}]}
    cluster.aws.change_resource_record_sets(HostedZoneId=zone_id, ChangeBatch=batch)


@pytest.mark.parametrize(
    "flags",
    [(), ("--txt-prefix=%{record_type}.registry.", "--txt-wildcard-replacement=any"), ("--txt-suffix=-own",)],
    ids=["default", "prefix", "suffix"],
)
def test_later_changes_of_external_dns_stay(cluster: Cluster, flags: tuple[str, ...], tmp_path: Path) -> None:
    zone_id = cluster.create_hosted_zone(DOMAIN)
    # The SOA record that moto generates is malformed.
    set_by_hand(cluster, zone_id, "ns.example.net. hostmaster.example.net. 1 7200 900 1209600 86400", DOMAIN, "SOA")
    set_by_hand(cluster, zone_id, "192.0.2.9")
    publish(cluster, flags, "192.0.2.1", ALB)
    (folder := tmp_path / "up").mkdir()
    product = Product(folder, options=("--route53", "--route53-change-check-seconds=0.2"))
    with ExitStack() as stack:
        stack.callback(product.stop)
        product.start()
        cli = Cli({"KUBECONFIG": str(product.kubeconfig)})
        command = shlex.split(documented("guides/route53.md", "dns-api zone import --route53"))
        imported = cli.run(*command[1:])
        assert (imported.code, "external-dns with the owner ID 'prod'" in imported.stderr) == (0, True), imported.output
        assert [each["spec"]["name"] for each in cli.object("recordsets")["items"]] == ["manual"]

        publish(cluster, flags, "192.0.2.2", NLB)
        expected = cluster.records(zone_id)
        assert expected[f"k8s.{DOMAIN}"] == {"A 300 192.0.2.2"}
        # A restart makes a drift check. The repair of our own record shows that the check has run.
        set_by_hand(cluster, zone_id, "192.0.2.10")
        product.stop()
        product.start()
        poll_until(lambda: cluster.records(zone_id) == expected, "the drift check", TIMEOUT_S)

        exported = cli.run("zone", "export", DOMAIN)
        assert (exported.code, "zone import" in exported.stderr) == (0, False), exported.output
        assert product.logged_errors() == ""
