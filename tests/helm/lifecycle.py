"""Steps that create and delete zones on every provider in a chart installation."""

from pathlib import Path
from typing import Any, Protocol

import yaml

from controllers.api.endpoint_group import ENDPOINT_MANAGER, MANAGED_BY_LABEL, RETIREMENT_ANNOTATION
from controllers.api.group import CONFIRM_CHANGE, SERVICES
from controllers.apps.source.annotations import HOSTNAMES_ANNOTATION
from controllers.apps.source.writer import endpoint_key
from lib.kube.objects import ObjectKey
from tests.controllers.providers.cloudflare import harness as cloudflare
from tests.controllers.providers.route53 import harness as route53
from tests.dns_api.standalone.kubectl.command import Command
from tests.support import objects
from tools.polling import poll_until

type Object = dict[str, Any]

RETIRED = "dns.appthrust.io/address=c0000251"
CLOUDS = "clouds.example"
"""The domain of the zone at Cloudflare."""
EXTERNAL = {"name": "external.dns.appthrust.io", "version": "v1alpha1"}


class Cluster(Protocol):
    """A cluster to run the steps on. `kubectl` has full permissions."""

    @property
    def kubectl(self) -> Command: ...

    @property
    def dns_port(self) -> int: ...

    def apply(self, *manifests: Object) -> None: ...

    def wait(self, what: str, condition: str = "Programmed") -> None: ...


def create_everything(cluster: Cluster) -> None:
    """Create zones, records and endpoints and wait for their conditions."""
    _hosted(cluster)
    _endpoint(cluster)
    _external(cluster)
    _providers(cluster)


def example(kind: str, name: str, **spec: Any) -> Object:
    return objects.manifest(kind, name, spec, namespace="default")


def load_balancer(*addresses: str) -> Object:
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {
            "namespace": "default",
            "name": "shop",
            "annotations": {HOSTNAMES_ANNOTATION: "shop.example.com", RETIREMENT_ANNOTATION: "enabled"},
        },
        "spec": {"type": "LoadBalancer", "ports": [{"port": 443}]},
        "status": {"loadBalancer": {"ingress": [{"ip": each} for each in addresses]}},
    }


def _hosted(cluster: Cluster) -> None:
    folder = Path(__file__).parents[2] / "examples" / "hosted"
    cluster.kubectl.ok("apply", "-f", str(folder))
    cluster.wait("zone/example.com")
    cluster.wait("recordset/apex-a.example.com")


def _endpoint(cluster: Cluster) -> None:
    """Publish a Service, remove an address to cause a RecordWithdrawal, and create an unmatched waiver."""
    endpoint = endpoint_key(SERVICES, ObjectKey("default", "shop")).name
    cluster.apply(load_balancer())
    _set_addresses(cluster, "192.0.2.80", "192.0.2.81")
    cluster.wait(f"endpointrecordset/{endpoint}", "Resolved")
    _set_addresses(cluster, "192.0.2.80")
    cluster.kubectl.ok("wait", "--for=create", "recordwithdrawal", "-l", RETIRED, "--timeout=25s")
    cluster.kubectl.ok("wait", "--for=condition=Accepted", "recordwithdrawal", "--all", "--timeout=25s")
    waiver = {
        "claimRef": {"name": "nothing", "uid": "none"},
        "specDigest": f"sha256:{'0' * 64}",
        "address": "192.0.2.81",
        "reason": "Matches no RecordWithdrawal.",
        "reservationRef": {"group": "", "kind": "Service", "namespace": "default", "name": "shop", "uid": "none"},
    }
    cluster.apply(example("RecordWithdrawalWaiver", "waiver", **waiver))
    cluster.kubectl.ok("wait", "--for=condition=Accepted=False", "recordwithdrawalwaiver/waiver", "--timeout=25s")


def _set_addresses(cluster: Cluster, *addresses: str) -> None:
    patch = yaml.safe_dump({"status": load_balancer(*addresses)["status"]})
    cluster.kubectl.ok("patch", "service/shop", "--subresource=status", "--type=merge", "-p", patch)


def _external(cluster: Cluster) -> None:
    parameters = {"probeTimeout": "1s", "nameServers": [f"127.0.0.1:{cluster.dns_port}"]}
    cluster.apply(
        example(
            "ZoneClass",
            "seen",
            provider=EXTERNAL,
            controllerName="external.dns.appthrust.io/controller",
            parameters=parameters,
        ),
        example("Zone", "seen", domainName="seen.example", zoneClassRef={"name": "seen"}, provider=EXTERNAL),
    )
    cluster.wait("zone/seen", "Accepted")


def _providers(cluster: Cluster) -> None:
    cluster.kubectl.ok("create", "namespace", cloudflare.TEAM)
    cluster.kubectl.ok("create", "namespace", "aws")
    team = cluster.kubectl.with_namespace(cloudflare.TEAM)
    manifests = [cloudflare.secret(), cloudflare.identity(), cloudflare.zone_class({"zoneDeletionPolicy": "Delete"})]
    team.ok(
        "apply",
        "-f",
        "-",
        stdin=yaml.safe_dump_all([*manifests, cloudflare.zone(domain=CLOUDS), cloudflare.a("www", "192.0.2.1")]),
    )
    aws = cluster.kubectl.with_namespace("aws")
    own = [route53.identity(accountID=route53.ACCOUNT), route53.zone_class(zoneDeletionPolicy="Delete"), route53.zone()]
    aws.ok("apply", "-f", "-", stdin=yaml.safe_dump_all([*own, route53.a("www", "192.0.2.1")]))
    for kubectl in (team, aws):
        kubectl.ok("wait", "--for=condition=Programmed", "zone,recordset", "--all", "--timeout=25s")


def delete_everything(cluster: Cluster) -> None:
    cluster.kubectl.ok("delete", "service", "shop")
    cluster.kubectl.ok("wait", "--for=delete", "endpointrecordset", "--all", "--timeout=25s")
    generated = ("get", "recordsets", "-A", "-l", f"{MANAGED_BY_LABEL}={ENDPOINT_MANAGER}", "-o", "name")
    poll_until(lambda: not cluster.kubectl.ok(*generated), "the manager to delete the Service's RecordSets")
    for namespace in ("default", cloudflare.TEAM, "aws"):
        kubectl = cluster.kubectl.with_namespace(namespace)
        kubectl.ok("delete", "recordset,recordwithdrawal", "--all", "--timeout=25s")
        if namespace == "default":
            _confirm_held_deletion(kubectl, "example.com")  # The example's class has deletion protection.
        kubectl.ok("delete", "zone", "--all", "--timeout=25s")
        assert kubectl.ok("get", "zoneunits,hostedzones", "-o", "name") == ""


def _confirm_held_deletion(kubectl: Command, zone: str) -> None:
    def is_released() -> bool:
        # The hash changes while further deletions of the batch arrive.
        if confirmation := kubectl.ok("get", "zone", zone, "-o", "jsonpath={.status.blockedChange.confirmation}"):
            kubectl.ok("annotate", "zone", zone, f"{CONFIRM_CHANGE}={confirmation}", "--overwrite")
        return not kubectl.ok("get", "zoneunit", zone, "-o", "jsonpath={.spec.recordSets}").strip("[]")

    poll_until(is_released, "the held deletion to be confirmed")
