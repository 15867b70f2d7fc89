"""The Node source on kube-apiserver, with the chart's RBAC, and a public and a private zone at Route 53."""

import json
import subprocess
import time
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

import pytest
import yaml

from tests.cluster.audit import read_requests
from tests.cluster.installation import ValuesInstallation
from tests.cluster.product import ClusterProduct
from tests.controllers.providers.route53 import harness as route53
from tests.controllers.providers.route53.fake.server import FakeAws, serving
from tests.controllers.providers.route53.fake.zone import HostedZone, parse_record_set
from tests.dns_api.cli.command import with_overrides
from tests.readme.shell import code_blocks, read_page
from tests.support.advice import find_commands
from tests.support.objects import new_namespace
from tools.chart import CHART, NAMESPACE
from tools.polling import poll_until
from tools.process import ManagedProcess

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

TIMEOUT_S: Final = 60
PREFIX: Final = "external-dns.kubernetes.io/"
NODES: Final = "/api/v1/nodes"
type Answers = dict[str, set[str]]


@dataclass
class Site:
    """A control plane without kubelets, and an AWS account with two views of example.com."""

    product: ClusterProduct
    public: HostedZone
    private: HostedZone
    manager: ManagedProcess | None = None
    installation: ValuesInstallation = field(init=False)

    def __post_init__(self) -> None:
        self.installation = ValuesInstallation(self.product.plane)
        self.kubectl = self.installation.kubectl

    def install(self, grants: list[Any] | None = None, records: str = "", **settings: object) -> None:
        """Install or upgrade the chart with the guide's values for Nodes, changed by `settings`."""
        (guide,) = (each for each in code_blocks(read_page("docs/guides/endpoints.md"), "yaml") if "nodeSource" in each)
        values = yaml.safe_load(guide)
        values["endpoint"]["nodeSource"] |= settings
        values["endpoint"]["recordSetNamespace"] = records
        values["zones"] = [
            {
                "name": name,
                "ownerID": "off",
                "identity": {"accountID": route53.ACCOUNT},
                "parameters": {"zoneType": name.capitalize()},
                "allowedRecordSets": grants or [],
                "sources": {"select": [{}]},
                "domains": [{"name": "example.com", "zoneID": zone.id}],
            }
            for name, zone in (("public", self.public), ("private", self.private))
        ]
        self.run(json.dumps(values))

    def run(self, values: str) -> None:
        self.stop()
        (file := self.product.data_dir / "my-values.yaml").write_text(values)
        self.installation.install_values(CHART / "values-route53.yaml", file)
        args = with_overrides(self.installation.manager_args("manager", None), ["--route53-change-check-seconds=0.1"])
        args = [*self.product.entry, *with_overrides(args, ["--endpoint-deletion-delay=1"])]
        self.manager = ManagedProcess(args, self.product.log, {"POD_NAME": "manager", "POD_NAMESPACE": NAMESPACE})
        self.manager.start()

    def stop(self) -> None:
        if self.manager is not None:
            self.manager.stop()
            self.manager = None

    def join(self, name: str, *external: str, internal: str = "", **metadata: object) -> None:
        addresses = [{"type": "ExternalIP", "address": each} for each in external]
        addresses += [{"type": "InternalIP", "address": each} for each in internal.split()]
        status = {"addresses": [*addresses, {"type": "Hostname", "address": name}]}
        node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, **metadata}, "status": status}
        self.product.plane.request("POST", NODES, node)

    def report(self, name: str, ready: str = "True") -> None:
        """Update a Node's status as a heartbeat does."""
        node = self.product.plane.request("GET", f"{NODES}/{name}")
        node["status"]["conditions"] = [{"type": "Ready", "status": ready, "message": str(time.monotonic())}]
        self.product.plane.request("PUT", f"{NODES}/{name}/status", node)

    def dns_api(self, *args: str) -> subprocess.CompletedProcess[str]:
        command = [*self.product.entry, *args]
        return subprocess.run(command, capture_output=True, text=True, timeout=2 * TIMEOUT_S, check=False)

    def until(self, zone: HostedZone, expected: Answers, timeout_s: float = TIMEOUT_S) -> None:
        try:
            poll_until(lambda: answers(zone) == expected, "the records of Nodes", timeout_s, interval_s=0.2)
        except AssertionError as error:
            error.add_note(f"{str(answers(zone))[:2000]}\n{self.kubectl.ok('get', 'ers', '-A', '-o', 'wide')[:4000]}")
            raise

    def until_event(self, node: str, text: str) -> None:
        def is_shown() -> bool:
            return text in self.kubectl.ok("describe", "node", node).partition("Events:")[2]

        poll_until(is_shown, f"an Event on {node} with {text!r}", TIMEOUT_S, interval_s=0.5)

    def namespaces(self) -> set[str]:
        return {each["metadata"]["namespace"] for each in self.kubectl.json("get", "ers", "-A")["items"]}

    def count_writes(self) -> int:
        writes = (each for each in read_requests(self.product.plane.audit_log) if each.is_write)
        return sum(each.permission.resource != "leases" for each in writes)


def answers(zone: HostedZone) -> Answers:
    found: Answers = {}
    for each in (record.to_response() for record in list(zone.records.values())):
        if each["Type"] in ("A", "AAAA"):
            values = (value["Value"] for value in each["ResourceRecords"])
            found.setdefault(each["Name"].removesuffix(".example.com."), set()).update(values)
    return found


def annotated(**values: str) -> Mapping[str, str]:
    return {PREFIX + name: value for name, value in values.items()}


@pytest.fixture
def site(programs: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Site]:
    with ExitStack() as stack:
        aws = stack.enter_context(serving(FakeAws()))
        aws.identities.add_user(route53.KEY_ID, route53.SECRET, route53.ACCOUNT)
        for reference, more in (("public", {}), ("private", {"VPC": {}})):
            request = {"Name": "example.com", "CallerReference": reference, **more}
            aws.route53.create_hosted_zone(route53.ACCOUNT, request)
        for name, value in {**route53.runtime_credentials(), "AWS_ENDPOINT_URL": aws.url}.items():
            monkeypatch.setenv(name, value)
        product = ClusterProduct(tmp_path, programs)
        stack.callback(product.plane.stop)
        product.plane.start()
        monkeypatch.setenv("KUBECONFIG", str(product.plane.kubeconfig))
        site = Site(product, *aws.route53.zones.values())
        stack.callback(site.stop)
        yield site
        assert site.manager is None or site.manager.logged_errors() == ""


def test_nodes_join_go_down_and_leave(site: Site) -> None:
    site.join("red", "192.0.2.1", "2001:db8::1", internal="10.0.0.1")
    site.install(labelSelector="dns!=off")
    site.join("blue.nodes.example.com", "192.0.2.2")
    site.join("lan.rack1", internal="10.0.0.3")
    public = {"red.nodes": {"192.0.2.1", "2001:db8::1"}, "blue.nodes": {"192.0.2.2"}}
    private = {"red.nodes": {"10.0.0.1"}, "blue.nodes": {"192.0.2.2"}, "lan.rack1.nodes": {"10.0.0.3"}}
    site.until(site.public, public)
    site.until(site.private, private)
    site.until_event("red", "red.nodes.example.com is live")
    site.until_event("lan.rack1", "leaves out the private address 10.0.0.3")

    assert site.dns_api("wait", "ers", "-n", NAMESPACE).returncode == 0
    assert "Node red" in site.dns_api("record", "list", "-n", NAMESPACE).stdout
    assert "Node red" in site.dns_api("trace", "red.nodes.example.com", "-n", NAMESPACE).stdout

    site.report("red", "Unknown")
    site.kubectl.ok("cordon", "red")
    wanted = "red.nodes.example.com,www.example.com,pool.nodes.example.com,late.nodes.example.com"
    site.join("greedy", "192.0.2.4", annotations=annotated(hostname=wanted))
    public |= {f"{each}.nodes": {"192.0.2.4"} for each in ("greedy", "pool", "late")}
    site.until(site.public, public)
    site.until_event("greedy", "The name belongs to Node red.")
    site.until_event("greedy", "only names below nodes.example.com")
    site.join("late", "192.0.2.5")
    site.until(site.public, public | {"late.nodes": {"192.0.2.5"}})

    site.kubectl.ok("delete", "node", "greedy")
    site.stop()
    site.kubectl.ok("delete", "node", "late", "lan.rack1")
    site.kubectl.ok("label", "node", "blue.nodes.example.com", "dns=off")
    site.install(labelSelector="dns!=off")
    site.until(site.public, {"red.nodes": public["red.nodes"]})
    site.until(site.private, {"red.nodes": {"10.0.0.1"}})


@pytest.mark.parametrize("records", ["", NAMESPACE])
def test_changed_settings_lose_no_name(site: Site, records: str) -> None:
    site.join("red", "192.0.2.1")
    site.install(records=records)
    published = {"red.nodes": {"192.0.2.1"}}
    site.until(site.public, published)
    site.until_event("red", "is live")

    site.install(records=records, domain="nodes.example.org")
    site.until_event("red", "The domain of Nodes is now nodes.example.org")
    site.kubectl.ok("create", "-f", "-", stdin=json.dumps(new_namespace("infra")))
    site.install(records=records, namespace="infra")
    site.until_event("red", "NotAllowedByZone")
    assert answers(site.public) == published

    before = dict(site.public.records)
    grants = [{"namespaces": {"from": "All"}}]
    site.install(grants, records, namespace="infra")
    poll_until(lambda: site.namespaces() == {"infra"}, "the move to the namespace infra", TIMEOUT_S, interval_s=0.5)
    assert site.dns_api("wait", "ers", "-n", "infra").returncode == 0
    assert all(site.public.records.get(key) is record for key, record in before.items()), "the records were rewritten"

    site.install(grants, records, namespace="infra", domain="hosts.example.com")
    site.until(site.public, {"red.hosts": {"192.0.2.1"}})
    site.install(grants, records, enabled=False)
    poll_until(lambda: "SourceDisabled" in site.kubectl.ok("get", "ers", "-A"), "SourceDisabled", TIMEOUT_S)
    assert answers(site.public) == {"red.hosts": {"192.0.2.1"}}


def test_refused_node_gets_its_name_with_the_advised_grant(site: Site) -> None:
    site.join("red", "192.0.2.1", "2001:db8::1")
    site.kubectl.ok("create", "-f", "-", stdin=json.dumps(new_namespace("infra")))
    site.install(namespace="infra")
    site.until_event("red", "NotAllowedByZone")
    command = find_commands(site.kubectl.ok("describe", "node", "red"))[-1]
    # Helm manages the Zones, and its next upgrade would remove the grant.
    assert "is managed by" in site.dns_api(*command).stderr
    assert site.dns_api(*command, "--force").returncode == 0
    published = {"red.nodes": {"192.0.2.1", "2001:db8::1"}}
    poll_until(lambda: published in (answers(site.public), answers(site.private)), "the Node's records", TIMEOUT_S)


@pytest.mark.parametrize("count", [20, pytest.param(2000, marks=[pytest.mark.endurance, pytest.mark.timeout(1800)])])
def test_heartbeats_cause_no_writes(site: Site, count: int) -> None:
    addresses = {f"node-{each}": f"198.18.{each // 250}.{each % 250 + 1}" for each in range(count)}
    with ThreadPoolExecutor(8) as kubelets:
        list(kubelets.map(site.join, addresses, addresses.values()))
    began = time.monotonic()
    site.install()
    expected = {f"{name}.nodes": {address} for name, address in addresses.items()}
    for zone in (site.public, site.private):
        site.until(zone, expected, TIMEOUT_S + count / 4)
    assert site.manager is not None
    cpu_s = int(Path(f"/proc/{site.manager.pid}/schedstat").read_text().split()[0]) / 1e9
    print(f"{count} Nodes in two zones: {time.monotonic() - began:.0f} s, {cpu_s:.1f} s of the manager's main thread")

    counts = [-1]

    def is_idle() -> bool:
        counts.append(site.count_writes())
        return counts[-1] == counts[-2]

    poll_until(is_idle, "the manager to stop writing", TIMEOUT_S + count / 4, interval_s=8)
    with ThreadPoolExecutor(8) as kubelets:
        list(kubelets.map(site.report, addresses))
    assert is_idle()
    time.sleep(2)
    assert is_idle()


def test_migration_takes_over_the_records_of_nodes(site: Site) -> None:
    entry = '"heritage=external-dns,external-dns/owner=prod,external-dns/resource=node/red"'
    for name, kind, value in (("red", "A", "192.0.2.1"), ("a-red", "TXT", entry)):
        wire = {"Name": f"{name}.nodes.example.com.", "Type": kind, "TTL": 300, "ResourceRecords": [{"Value": value}]}
        record = parse_record_set(wire)
        site.public.records[record.key] = record
    site.join("red", "192.0.2.1", internal="10.0.0.1", labels={"role": "edge"})
    site.join("blue", "192.0.2.2")
    flags = ["--provider=aws", "--aws-zone-type=public", "--txt-owner-id=prod", "--source=node", "--namespace=shop"]
    flags += ["--fqdn-template={{.Name}}.nodes.example.com", "--label-filter=role=edge"]

    trial = site.dns_api("migrate", "external-dns", "--", *flags)
    assert trial.returncode == 0, trial
    assert "identical" in trial.stdout
    assert "while it is cordoned" in trial.stdout + trial.stderr
    site.run(site.dns_api("migrate", "external-dns", "-o", "values", "--", *flags).stdout)
    site.until_event("red", "is live")
    site.kubectl.ok("annotate", "node", "red", f"{PREFIX}target=192.0.2.9")
    site.until(site.public, {"red.nodes": {"192.0.2.9"}})

    site.join("lan", internal="10.0.0.3", labels={"role": "edge"})
    site.until_event("lan", "is public, so it does not publish the private address 10.0.0.3")


def test_shared_name_has_the_nodes_that_take_traffic_but_never_none(site: Site) -> None:
    for name, address in (("red", "192.0.2.1"), ("blue", "192.0.2.2")):
        site.join(name, address, internal="10.0.0.1", annotations=annotated(hostname="ingress.nodes.example.com"))
        site.report(name)
    site.install(labelSelector="")
    own = {"red.nodes": {"192.0.2.1"}, "blue.nodes": {"192.0.2.2"}}
    both = own | {"ingress.nodes": {"192.0.2.1", "192.0.2.2"}}
    site.until(site.public, both)

    site.report("blue", "Unknown")
    site.until(site.public, own | {"ingress.nodes": {"192.0.2.1"}})
    site.kubectl.ok("cordon", "red")
    site.until(site.public, both)
    site.report("blue")
    only_blue = own | {"ingress.nodes": {"192.0.2.2"}}
    site.until(site.public, only_blue)
    assert site.dns_api("wait", "ers", "-n", NAMESPACE).returncode == 0

    node = site.product.plane.request("GET", f"{NODES}/blue")
    node["status"]["addresses"] = [{"type": "InternalIP", "address": "10.0.0.2"}]
    site.product.plane.request("PUT", f"{NODES}/blue/status", node)
    site.until_event("blue", "has no ExternalIP address")
    site.until(site.private, {"red.nodes": {"10.0.0.1"}, "blue.nodes": {"10.0.0.2"}, "ingress.nodes": {"10.0.0.2"}})
    assert answers(site.public) == only_blue
