"""The migration guide, for one of two external-dns instances that share 20 zones: trial, switch and rollback."""

import json
import os
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from moto.core.responses import BaseResponse
from moto.route53.models import Route53Backend

from lib.kube.objects import Manifest
from tests.cluster.installation import ValuesInstallation
from tests.cluster.product import ClusterProduct
from tests.dns_api.cli.command import Cli, with_overrides
from tests.interop.external_dns.scenario import (
    COMMON_FLAGS,
    OWNERSHIP_LABELS,
    SOURCES,
    Cluster,
    code_blocks,
    install_source_crds,
    run_moto,
    wait_until_equal,
)
from tests.interop.external_dns.workloads import (
    ALB,
    DIFFERENT,
    DOMAIN,
    NAMESPACES,
    NLB,
    ROUTED,
    SAME,
    deployment,
    hosts,
    service,
    with_metadata,
)
from tests.support.objects import new_namespace
from tools.chart import NAMESPACE
from tools.ports import free_port
from tools.process import ManagedProcess

DOMAINS = [f"zone-{number}.example" for number in range(1, 20)]
PRIVATE = "corp.example"
FLAGS = {
    "blue": [*(f"--source={each}" for each in SOURCES), "--label-filter=owner!=green", "--publish-internal-services"],
    "green": ["--source=service", "--label-filter=owner=green"],
}
PREDICTED_DIFFERENCES = ("Newer annotation prefix", "Different TTLs for A and AAAA", "Other unsupported annotations")

type Key = tuple[str, str, str]
"""A name, type and set identifier."""
type Snapshot = dict[Key, str]


def workloads(owner: str, address: str, alias: str) -> Iterator[Manifest]:
    """In every zone, both owners have a name of their own and a member of two weighted names."""
    weighted = {"set_identifier": owner, "aws_weight": "50"}
    for label, target, settings in ((owner, address, {}), ("api", address, weighted), ("cdn", alias, weighted)):
        names = ",".join(f"{label}.{each}" for each in (DOMAIN, *DOMAINS))
        obj = service(f"{owner}-{label}", target, spec=None, hostname=names, **settings)
        yield with_metadata(obj, labels={"owner": owner})


def arguments(owner: str) -> list[str]:
    return [
        "--provider=aws",
        f"--txt-owner-id={owner}",
        "--interval=10s",
        "--aws-batch-change-interval=0s",
        *COMMON_FLAGS,
        *FLAGS[owner],
    ]


class Observer:
    """The record sets in moto after every batch, and the requests that are signed with the trial's key."""

    def __init__(self, patch: pytest.MonkeyPatch) -> None:
        self.snapshots: list[Snapshot] = [{}]
        self.trial_requests: Counter[str] = Counter()
        change, setup = Route53Backend.change_resource_record_sets, BaseResponse.setup_class

        def observe_change(backend: Route53Backend, zone_id: str, changes: list[Any]) -> None:
            change(backend, zone_id, changes)
            rrsets = [each for zone in backend.zones.values() for each in zone.rrsets]
            self.snapshots.append(dict(map(self._describe, rrsets)))

        def observe_request(response: BaseResponse, request: Any, *args: Any, **options: Any) -> None:
            credential = request.headers.get("Authorization", "")
            if "=TRIAL/" in credential and "/route53/" in credential:
                self.trial_requests[request.method] += 1
            setup(response, request, *args, **options)

        patch.setattr(Route53Backend, "change_resource_record_sets", observe_change)
        patch.setattr(BaseResponse, "setup_class", observe_request)

    @staticmethod
    def _describe(rrset: Any) -> tuple[Key, str]:
        key = rrset.name.rstrip(".").replace("\\052", "*"), rrset.type, rrset.set_identifier or ""
        return key, repr(sorted(vars(rrset).items()))

    @property
    def current(self) -> Snapshot:
        return self.snapshots[-1]

    def wait_for(self, owner: str, address: str) -> None:
        keys = [(f"api.{each}", "A", owner) for each in (DOMAIN, *DOMAINS)]
        wait_until_equal(lambda: [key for key in keys if address not in self.current.get(key, "")], [])

    def changed_since(self, index: int) -> set[Key]:
        """Return the record sets that differed at any moment after a snapshot, apart from ownership records."""
        base = self.snapshots[index].items()
        changed = {key for each in self.snapshots[index:] for key, _ in base ^ each.items()}
        return {key for key in changed if not key[0].startswith(OWNERSHIP_LABELS)}


def start(stack: ExitStack, process: ManagedProcess) -> ManagedProcess:
    process.start()
    stack.callback(process.stop)
    return process


def external_dns(cluster: Cluster, owner: str) -> ManagedProcess:
    local = [f"--kubeconfig={cluster.product.kubeconfig}", f"--metrics-address=127.0.0.1:{free_port()}"]
    command = [os.environ["DNS_API_EXTERNAL_DNS"], *arguments(owner), *local]
    return ManagedProcess(command, cluster.product.data_dir / f"{owner}.log")


def manager(cluster: Cluster, *flags: str) -> ManagedProcess:
    """Install the chart with the trial's values, and return its manager."""
    installation = ValuesInstallation(cluster.product.plane)
    installation.install_values(cluster.product.data_dir / "values.yaml")
    faster = ["--route53-change-check-seconds=0.5", "--route53-requests-per-second=50", *flags]
    command = [*cluster.product.entry, *with_overrides(installation.manager_args("manager", None), faster)]
    return ManagedProcess(command, cluster.product.log, {"POD_NAME": "manager", "POD_NAMESPACE": NAMESPACE})


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    """Workloads and empty zones, without dns-api or its CRDs."""
    with run_moto(), ExitStack() as stack:
        product = ClusterProduct(tmp_path, Path(os.environ["DNS_API_KUBE_PROGRAMS"]))
        stack.callback(product.plane.stop)
        product.plane.start()
        cluster = Cluster(product)
        install_source_crds(cluster.kubectl)
        cluster.apply(*(new_namespace(each) for each in NAMESPACES))
        for domain in (DOMAIN, *DOMAINS):
            cluster.create_hosted_zone(domain)
        vpc = {"VPCRegion": "us-east-1", "VPCId": "vpc-1"}
        cluster.create_hosted_zone(PRIVATE, VPC=vpc, HostedZoneConfig={"PrivateZone": True})
        cluster.apply(
            deployment("dns/external-dns", {"name": "main", "image": "external-dns", "args": arguments("blue")}),
            *(*SAME, *ROUTED, *(DIFFERENT[each][0] for each in PREDICTED_DIFFERENCES)),
            *workloads("blue", "192.0.2.201", ALB),
            *workloads("green", "192.0.2.202", NLB),
            service("intranet", "10.0.0.1", hostname=f"www.{PRIVATE}"),
            service("squatter", "192.0.2.202", hostname=hosts("green")),
        )
        yield cluster


def run_trial(cluster: Cluster) -> dict[str, set[Key]]:
    """Run the guide's command as a user who can only read, and return the record sets by outcome."""
    cluster.kubectl.ok("create", "serviceaccount", "reader", "-n", "dns")
    cluster.kubectl.ok("create", "clusterrole", "reader", "--verb=list", "--resource=*.*")
    cluster.kubectl.ok("create", "clusterrolebinding", "reader", "--clusterrole=reader", "--serviceaccount=dns:reader")
    plane, folder = cluster.product.plane, cluster.product.data_dir
    plane.write_kubeconfig(folder / "reader", plane.account_token("dns", "reader"), None)
    (documented,) = (each.strip() for each in code_blocks("sh") if "-o values" in each)
    for command in (documented, documented.replace("values > values.yaml", "json > trial.json")):
        cluster.shell(f"KUBECONFIG=reader AWS_ACCESS_KEY_ID=TRIAL {command} --waive annotation-prefix || [ $? = 3 ]")
    report = json.loads((folder / "trial.json").read_text())
    assert not report["warnings"]
    outcomes: dict[str, set[Key]] = {}
    for each in report["results"]:
        if each["type"]:
            outcomes.setdefault(each["outcome"], set()).add((each["name"], each["type"], each["setIdentifier"]))
    return outcomes


def programmed(cluster: Cluster) -> set[tuple[str, str]]:
    found = set()
    for each in cluster.record_sets():
        conditions = {(item["type"], item["status"]) for item in each.get("status", {}).get("conditions", ())}
        if ("Programmed", "True") in conditions:
            spec = each["spec"]
            domain = spec["zoneRef"]["name"].partition("-aws")[0]
            found.add((f"{spec['name']}.{domain}".removeprefix("@."), spec["type"]))
    return found


@pytest.mark.timeout(1800)
def test_trial_predicts_the_switch_and_the_rollback_changes_nothing(cluster: Cluster) -> None:
    with pytest.MonkeyPatch.context() as patch, ExitStack() as stack:
        observer = Observer(patch)
        start(stack, external_dns(cluster, "green"))
        observer.wait_for("green", "192.0.2.202")
        greens = {key for key in observer.current if key[1] not in ("SOA", "NS")}
        blue = start(stack, external_dns(cluster, "blue"))
        observer.wait_for("blue", "192.0.2.201")
        wait_until_equal(lambda: (f"www.{PRIVATE}", "A", "") in observer.current, True)
        before = len(observer.snapshots) - 1

        outcomes = run_trial(cluster)
        print({name: len(keys) for name, keys in outcomes.items()}, observer.trial_requests)
        assert set(observer.trial_requests) == {"GET"}
        assert outcomes["someone else's"] == {key for key in greens if key[1] != "TXT"}
        assert outcomes["unsupported"] == {(hosts("access"), "A", "")}
        assert outcomes["would be created"] == {(hosts("newer"), "A", "")}
        assert outcomes["would change"] == {(hosts("ttls"), "AAAA", "")}
        written = outcomes["would be created"] | outcomes["would change"]

        blue.stop()
        ours = start(stack, manager(cluster))
        wait_until_equal(lambda: programmed(cluster), {key[:2] for key in outcomes["identical"] | written})
        assert observer.changed_since(before) == written
        assert set().union(*outcomes.values()) == {key for key in observer.current if key[1] in ("A", "AAAA", "CNAME")}

        # Each owner's member follows its own Service, and the request for the other's name stays refused.
        cluster.set_status(*workloads("blue", "192.0.2.211", ALB), service("squatter", "192.0.2.66"))
        observer.wait_for("blue", "192.0.2.211")
        assert observer.changed_since(before).isdisjoint(greens)
        cluster.set_status(*workloads("green", "192.0.2.212", NLB))
        observer.wait_for("green", "192.0.2.212")
        wait_until_equal(lambda: [key for key, text in observer.current.items() if "192.0.2.201" in text], [])
        assert ours.logged_errors() == ""

        before = len(observer.snapshots) - 1
        roll_back(cluster, ours, {})
        blue.start()
        cluster.set_status(service("v4", "192.0.2.221"))
        wait_until_equal(lambda: "192.0.2.221" in observer.current[hosts("v4"), "A", ""], True)
        changed = {key for key in observer.changed_since(before) if key[1] != "TXT" or key in greens}
        assert changed == {(hosts("v4"), "A", ""), *outcomes["would change"]}


def roll_back(cluster: Cluster, running: ManagedProcess, environment: Mapping[str, str]) -> str:
    """Remove what `helm uninstall` does, and then the objects that it keeps. Returns the output of `dns-api uninstall`."""
    running.stop()
    admission = "validatingwebhookconfigurations,validatingadmissionpolicies,validatingadmissionpolicybindings"
    cluster.kubectl.ok("delete", admission, "--all")
    cluster.kubectl.ok("delete", "deployments", "--all", "-n", NAMESPACE)
    result = Cli({"KUBECONFIG": str(cluster.product.kubeconfig), **environment}).run("uninstall")
    assert result.code == 0, result.stderr
    cluster.kubectl.ok("delete", "zones", "--all", "-n", NAMESPACE)
    return result.stdout
