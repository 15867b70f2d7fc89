"""Fixtures and steps that install the chart for a cloud provider, as the production guide describes."""

import json
import os
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, Final

import boto3
import pytest

from tests.cluster.site import wait_until
from tests.controllers.providers.route53.fake.server import FakeAws, serving
from tests.controllers.providers.route53.harness import KEY_ID, SECRET, runtime_credentials
from tests.dns_api.standalone.kubectl.command import Result
from tests.helm.documented import documented_values
from tests.pods.cluster import Cluster, namespace
from tools import node
from tools.chart import CHART, NAMESPACE

requires_own_node = pytest.mark.skipif(
    not os.environ.get("DNS_API_PODS_CAN_ADD_NODE"), reason="the fakes run on the node"
)
DOMAIN, SHOP = "example.com", "shop"
HOST: Final = f"shop.{DOMAIN}"
ADMISSION: Final = "--set=webhook.service.enabled=true"
ADDRESS, NEW_ADDRESS = "192.0.2.20", "192.0.2.220"


@dataclass(frozen=True, slots=True)
class Route53:
    """An existing hosted zone. `flag` is the Helm argument that leads the manager to it."""

    fake: FakeAws
    client: Any
    zone_id: str
    flag: str

    def count_writes(self) -> int:
        return sum(
            (each.operation, each.zone_id) == ("ChangeResourceRecordSets", self.zone_id) for each in self.fake.calls
        )

    def records(self) -> dict[tuple[str, str], list[str]]:
        found = self.client.list_resource_record_sets(HostedZoneId=self.zone_id)["ResourceRecordSets"]
        return {(each["Name"][:-1], each["Type"]): [one["Value"] for one in each["ResourceRecords"]] for each in found}


def environment_flag(**variables: str) -> str:
    entries = [{"name": name, "value": value} for name, value in variables.items()]
    return f"--set-json=manager.extraEnv={json.dumps(entries)}"


def fill_in(values: str, zone_id: str) -> str:
    """Replace the placeholders that a reader would."""
    return re.sub(r"zoneID: \w+", f'zoneID: "{zone_id}"', values).replace("registry.example.com", "docker.io/library")


def helm(cluster: Cluster, verb: str, provider: str, zone_id: str, *flags: str) -> Result:
    files = (f"--values={CHART}/values-{provider}.yaml", "--values=-")
    values = fill_in(documented_values(provider), zone_id)
    return cluster.helm.run(verb, "dns-api", str(CHART), "--create-namespace", *files, *flags, stdin=values)


def succeeds(result: Result) -> None:
    assert result.code == 0, result.stderr


def eventually(cluster: Cluster, predicate: Callable[[], object], what: str) -> None:
    """Wait long enough for certificates, pods and a leader, and show the cluster's state on a timeout."""
    try:
        wait_until(predicate, what, 300)
    except AssertionError as error:
        state = cluster.kubectl.run("get", "pods,zoneclasses,zones,recordsets,events", "--all-namespaces").stdout
        raise AssertionError(f"{error}\n{state}") from None


def wait_for_state(cluster: Cluster, state: str) -> None:
    path = f"/apis/endpoint.dns.appthrust.io/v1alpha1/namespaces/{SHOP}/endpointrecordsets"

    def states() -> set[str]:
        hosts = [
            host for each in cluster.api.get(path)["items"] for host in each.get("status", {}).get("hostnames", ())
        ]
        return {each.get("publication", {}).get("state") for each in hosts}

    eventually(cluster, lambda: states() == {state}, f"the hostnames to be {state}")


def check_the_result(cluster: Cluster) -> set[str]:
    """Run the commands of the guide's third step, and return the checks that doctor reports as failed."""
    cluster.kubectl.ok("wait", "zones", "--all", "--for=condition=Programmed", "--timeout=80s")
    doctor = cluster.kubectl.run("exec", "deployment/dns-api-manager", "--", "dns-api", "doctor", "-o", "json")
    findings = json.loads(doctor.stdout)["findings"]
    print(*(each for each in findings if each["result"] in ("failed", "warning")), sep="\n")
    return {each["check"] for each in findings if each["result"] == "failed"}


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    """A cluster with an Ingress and without dns-api."""
    made = Cluster.connect()
    with made.api.pool:
        made.reset(SHOP, NAMESPACE)
        made.api.create(namespace(SHOP))
        made.add_ingress(SHOP, "web", [HOST], ADDRESS)
        yield made


@pytest.fixture
def route53() -> Iterator[Route53]:
    with serving(FakeAws(), node.ADDRESS) as fake:
        fake.identities.add_user(KEY_ID, SECRET, "123456789012")
        client = boto3.Session(KEY_ID, SECRET, region_name="us-east-1").client("route53", endpoint_url=fake.url)
        zone = client.create_hosted_zone(Name=DOMAIN, CallerReference="existing")["HostedZone"]
        flag = environment_flag(AWS_ENDPOINT_URL=fake.url, **runtime_credentials())
        yield Route53(fake, client, zone["Id"].removeprefix("/hostedzone/"), flag)
