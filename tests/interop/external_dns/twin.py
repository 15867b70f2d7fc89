"""After the switch, dns-api follows ordinary changes as external-dns does in twin zones, and then hands the zones back.

Both have only the credentials of external-dns's tutorials. The providers are our fakes, because moto deletes
the members of all names that have one set identifier.
DNS_API_SEED selects another sequence of changes.
"""

import asyncio
import os
import subprocess
import time
from collections.abc import AsyncIterator, Iterator, Mapping
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Protocol

import pytest

from controllers.apps.source.writer import NO_TARGETS_GRACE_S
from tests.cluster.product import ClusterProduct
from tests.controllers.providers.cloudflare.fake.server import FakeCloudflare
from tests.controllers.providers.cloudflare.harness import TOKEN
from tests.controllers.providers.route53.fake.server import EXTERNAL_DNS_ACTIONS, FakeAws, serving
from tests.controllers.providers.route53.harness import ACCOUNT, KEY_ID, SECRET, runtime_credentials
from tests.dns_api.cli.command import Cli
from tests.effort import vary_seed
from tests.interop.external_dns import route_changes
from tests.interop.external_dns import workloads as make
from tests.interop.external_dns.changes import (
    AVOIDED_DIFFERENCES,
    NAMESPACES,
    SECOND_DOMAIN,
    SHARED_NAME,
    Changes,
    Step,
)
from tests.interop.external_dns.scenario import (
    OWNERSHIP_LABELS,
    SOURCE_REFERENCE,
    TIMEOUT_S,
    Cluster,
    Records,
    install_source_crds,
    wait_until_equal,
)
from tests.interop.external_dns.switch import manager, roll_back, start
from tests.interop.external_dns.workloads import DOMAIN
from tests.support.objects import new_namespace
from tools.chart import NAMESPACE

pytestmark = pytest.mark.real_process

DOMAINS = (DOMAIN, SECOND_DOMAIN)
SOURCE_FLAGS = tuple(f"--source={each}" for each in ("service", "ingress", "crd"))
ROUTE_FLAGS = (*(f"--source=gateway-{each.lower()}" for each in route_changes.PROTOCOLS), "--gateway-listener-sets")
FLAGS = (
    *(f"--managed-record-types={each}" for each in ("A", "AAAA", "CNAME", "TXT")),
    "--annotation-prefix=external-dns.alpha.kubernetes.io/",
    "--txt-owner-id=prod",
    # With the default names, the entry of an apex would be outside its zone.
    "--txt-prefix=%{record_type}.registry.",
    "--txt-wildcard-replacement=any",
)
REGISTRY_VALUE = "heritage=external-dns"

type ZoneIds = Mapping[str, str]
"""One zone for each of `DOMAINS`."""


class Provider(Protocol):
    """A DNS service, which can have several zones for one domain."""

    flags: tuple[str, ...]
    environment: Mapping[str, str]
    manager_flags: tuple[str, ...]
    has_weights: bool

    def create_zone(self, domain: str) -> str: ...

    def add(self, zone_id: str, name: str, kind: str, value: str, set_identifier: str = "") -> None:
        """Create a record by hand."""

    def records(self, zone_id: str, *, registry: bool = False) -> Records: ...


class Route53:
    flags: tuple[str, ...] = ("--provider=aws", "--aws-batch-change-interval=0s")
    environment: Mapping[str, str] = {}
    manager_flags: tuple[str, ...] = ()
    has_weights = True

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster

    def create_zone(self, domain: str) -> str:
        return self._cluster.create_hosted_zone(domain)

    def add(self, zone_id: str, name: str, kind: str, value: str, set_identifier: str = "") -> None:
        record: Any = {"Name": f"{name}.", "Type": kind, "TTL": 300, "ResourceRecords": [{"Value": value}]}
        if set_identifier:
            record |= {"SetIdentifier": set_identifier, "Weight": 50}
        batch: Any = {"Changes": [{"Action": "CREATE", "ResourceRecordSet": record}]}
        self._cluster.aws.change_resource_record_sets(HostedZoneId=zone_id, ChangeBatch=batch)

    def records(self, zone_id: str, *, registry: bool = False) -> Records:
        return self._cluster.records(zone_id, registry=registry)


class Cloudflare:
    flags: tuple[str, ...] = ("--provider=cloudflare",)
    has_weights = False

    def __init__(self, fake: FakeCloudflare) -> None:
        self._state = fake.state
        self._account = self._state.add_account()
        self._state.add_token(TOKEN, self._account).zone_read_and_dns_edit_only = True
        self.environment: Mapping[str, str] = {
            **dict.fromkeys(("CF_API_TOKEN", "CLOUDFLARE_API_TOKEN"), TOKEN),
            "CLOUDFLARE_BASE_URL": fake.url,
        }
        self.manager_flags: tuple[str, ...] = (f"--cloudflare-api-url={fake.url}",)

    def create_zone(self, domain: str) -> str:
        return self._state.add_zone(self._account, domain, status="active")

    def add(self, zone_id: str, name: str, kind: str, value: str, set_identifier: str = "") -> None:
        self._state.add_record(zone_id, name=name, type=kind, content=value, ttl=1)

    def records(self, zone_id: str, *, registry: bool = False) -> Records:
        found: Records = {}
        for each in list(self._state.records[zone_id].values()):
            content = each["content"].strip('"')
            if not each["name"].startswith(OWNERSHIP_LABELS) and (REGISTRY_VALUE in content) == registry:
                found.setdefault(each["name"], set()).add(f"{each['type']} {each['ttl']} {content} {each['proxied']}")
        return found


@dataclass
class Twins:
    """Two copies of the same zones. external-dns always maintains `theirs`, and `ours` are migrated."""

    cluster: Cluster
    provider: Provider
    policy: str
    source_flags: tuple[str, ...] = SOURCE_FLAGS
    ours: ZoneIds = field(init=False)
    theirs: ZoneIds = field(init=False)

    def __post_init__(self) -> None:
        self.ours, self.theirs = self._create_zones(), self._create_zones()

    def _create_zones(self) -> ZoneIds:
        """Create zones that are in use: they have a hand-made record, and those of another cluster."""
        zones = {each: self.provider.create_zone(each) for each in DOMAINS}
        self.provider.add(zones[DOMAIN], f"manual.{DOMAIN}", "A", "198.51.100.1")
        name, member = (SHARED_NAME, "other") if self.provider.has_weights else (f"other.{DOMAIN}", "")
        self.provider.add(zones[DOMAIN], name, "A", "198.51.100.2", member)
        entry = f'"{REGISTRY_VALUE},external-dns/owner=other"'
        self.provider.add(zones[DOMAIN], f"a.registry.{name}", "TXT", entry, member)
        return zones

    @property
    def environment(self) -> dict[str, str]:
        return {"KUBECONFIG": str(self.cluster.product.kubeconfig), **self.provider.environment}

    def arguments(self, zones: ZoneIds) -> list[str]:
        filters = [f"--zone-id-filter={each}" for each in zones.values()]
        return [*self.provider.flags, *self.source_flags, *FLAGS, f"--policy={self.policy}", *filters]

    def run_external_dns(self, *copies: ZoneIds) -> None:
        for zones in copies:
            local = ["--once", "--log-level=warning", "--metrics-address=127.0.0.1:0"]
            command = [os.environ["DNS_API_EXTERNAL_DNS"], *self.arguments(zones), *local]
            environment = os.environ | self.environment
            done = subprocess.run(
                command, env=environment, capture_output=True, text=True, timeout=TIMEOUT_S, check=False
            )
            assert done.returncode == 0, done.stderr
            assert "level=error" not in done.stderr

    def carry_out(self, step: Step, *copies: ZoneIds) -> None:
        """Change the cluster, and let external-dns follow in these copies."""
        print(step.title)
        if step.applied:
            self.cluster.apply(*step.applied)
        if step.deleted:
            self.cluster.send(step.deleted, "delete")
        self.run_external_dns(*copies)

    def read(self, zones: ZoneIds, *, registry: bool = False) -> set[tuple[str, str]]:
        by_zone = [self.provider.records(each, registry=registry) for each in zones.values()]
        return {(name, text) for records in by_zone for name in records for text in records[name]}

    def wait_until_settled(self) -> None:
        """Wait for equal zones, and for a manager that has nothing left to do to them."""
        expected = self.read(self.theirs)
        wait_until_equal(lambda: self.read(self.ours) | self._find_unfinished(), expected)

    def _find_unfinished(self) -> set[tuple[str, str]]:
        unfinished = set()
        for each in self.cluster.record_sets():
            metadata, conditions = each["metadata"], each.get("status", {}).get("conditions", ())
            current = [item for item in conditions if item["observedGeneration"] == metadata["generation"]]
            is_programmed = any((item["type"], item["status"]) == ("Programmed", "True") for item in current)
            if not is_programmed or "deletionTimestamp" in metadata:
                messages = " ".join(item["message"] for item in current)
                unfinished.add((f"RecordSet {metadata['namespace']}/{metadata['name']}", messages))
        return unfinished


@pytest.fixture(params=["route53", "cloudflare"])
async def twins(request: pytest.FixtureRequest, policy: str, tmp_path: Path) -> AsyncIterator[Twins]:
    """A cluster without dns-api or its CRDs."""
    async with FakeCloudflare() as fake:
        with serving(FakeAws()) as aws, pytest.MonkeyPatch.context() as patch, ExitStack() as stack:
            aws.identities.add_user(KEY_ID, SECRET, ACCOUNT)
            for name, value in {
                "AWS_ENDPOINT_URL": aws.url,
                "AWS_REGION": "us-east-1",
                **runtime_credentials(),
            }.items():
                patch.setenv(name, value)
            product = ClusterProduct(tmp_path, Path(os.environ["DNS_API_KUBE_PROGRAMS"]))
            stack.callback(product.plane.stop)
            product.plane.start()
            cluster = Cluster(product)
            install_source_crds(cluster.kubectl)
            cluster.apply(*map(new_namespace, (*NAMESPACES, "dns", NAMESPACE)))
            created = Twins(cluster, Route53(cluster) if request.param == "route53" else Cloudflare(fake), policy)
            aws.allowed_actions = EXTERNAL_DNS_ACTIONS
            yield created


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("policy", ["sync", "upsert-only"])
async def test_zones_stay_equal_to_those_of_external_dns(twins: Twins, policy: str) -> None:
    assert [each for each in AVOIDED_DIFFERENCES if f"| {each} |" not in SOURCE_REFERENCE] == []
    changes = Changes(vary_seed(1), has_weights=twins.provider.has_weights, may_change_types=policy == "sync")
    await asyncio.to_thread(compare, twins, changes)  # This thread's event loop serves the fake.


def compare(twins: Twins, changes: Changes) -> None:
    for step in changes.before_switch():
        twins.carry_out(step, twins.ours, twins.theirs)
    assert {name for name, _ in twins.read(twins.theirs)} >= {name for name, _ in changes.requested}
    registry = twins.read(twins.ours, registry=True)
    generate_values(twins)

    with ExitStack() as stack:
        running = start(stack, manager(twins.cluster, *twins.provider.manager_flags))
        wait_until_equal(lambda: bool(twins.cluster.record_sets()), True)
        twins.wait_until_settled()
        for step in changes.after_switch():
            twins.carry_out(step, twins.theirs)
            twins.wait_until_settled()
            wait_until_equal(lambda: find_stale_entries(twins), set())
        assert running.logged_errors() == ""
        assert twins.read(twins.ours, registry=True) <= registry
        report = roll_back(twins.cluster, running, twins.environment)
    check_rollback(twins, changes, report)


@pytest.mark.timeout(1800)
@pytest.mark.parametrize(("twins", "policy"), [("route53", "sync")], indirect=["twins"])
async def test_routes_with_several_parents_settle_as_with_external_dns(twins: Twins) -> None:
    assert [each for each in route_changes.AVOIDED_DIFFERENCES if f"| {each} |" not in SOURCE_REFERENCE] == []
    twins.source_flags = ROUTE_FLAGS
    await asyncio.to_thread(compare_routes, twins, route_changes.RouteChanges(vary_seed(1)))


def compare_routes(twins: Twins, changes: route_changes.RouteChanges) -> None:
    twins.carry_out(changes.install(), twins.ours, twins.theirs)
    assert len(twins.read(twins.theirs)) > route_changes.ROUTE_COUNT / 2
    generate_values(twins)

    with ExitStack() as stack:
        running = start(stack, manager(twins.cluster))
        wait_until_equal(lambda: bool(twins.cluster.record_sets()), True)
        twins.wait_until_settled()
        for step in changes.prompt_steps():
            twins.carry_out(step, twins.theirs)
            twins.wait_until_settled()

        # The grace periods run on the real clock, so these steps share one wait.
        for step in changes.delayed_steps():
            twins.carry_out(step, twins.theirs)
        time.sleep(NO_TARGETS_GRACE_S / 2)
        assert twins.read(twins.ours) != twins.read(twins.theirs)
        twins.wait_until_settled()

        twins.carry_out(changes.restore(), twins.theirs)
        twins.wait_until_settled()
        assert running.logged_errors() == ""


def generate_values(twins: Twins) -> None:
    container = {"name": "main", "image": "external-dns:v0.24.0", "args": twins.arguments(twins.ours)}
    secret = make.build("v1", "Secret", f"{NAMESPACE}/cloudflare", {}, stringData={"token": TOKEN})
    twins.cluster.apply(make.deployment("dns/external-dns", container), secret)
    trial = Cli(twins.environment).run("migrate", "external-dns", "-o", "values")
    assert trial.code == 0, trial.stderr
    (twins.cluster.product.data_dir / "values.yaml").write_text(trial.stdout)


def find_stale_entries(twins: Twins) -> set[tuple[str, bool, str]]:
    """Return the hostnames and members that only our zones have entries for. A host's entries outlast a type change."""

    def subjects(zones: ZoneIds) -> Iterator[tuple[str, bool, str]]:
        for name, text in twins.read(zones, registry=True):
            kind, _, hostname = name.partition(".registry.")
            yield hostname, kind == "txt", text.partition("SetIdentifier=")[2]

    return set(subjects(twins.ours)) - set(subjects(twins.theirs))


def check_rollback(twins: Twins, changes: Changes, report: str) -> None:
    """Check that external-dns maintains all names but those in the report, and those too once they are handed back."""
    print(report)
    rows = [line.split() for line in report.splitlines() if REGISTRY_VALUE in line]
    twins.run_external_dns(twins.ours)
    assert twins.read(twins.ours) == twins.read(twins.theirs)

    twins.carry_out(changes.rebalance_all(), twins.ours, twins.theirs)
    differences = twins.read(twins.ours) ^ twins.read(twins.theirs)
    left_behind = {(name, text.split()[0]) for name, text in differences}
    assert left_behind
    assert left_behind == {(name, kind) for name, kind, *_ in rows if (name, kind == "TXT") in changes.requested}

    for name, _, member, entry_name, value in rows:
        zone_id = twins.ours[DOMAIN if name.endswith(DOMAIN) else SECOND_DOMAIN]
        twins.provider.add(zone_id, entry_name, "TXT", value, member.strip("-"))
    twins.run_external_dns(twins.ours)
    assert twins.read(twins.ours) == twins.read(twins.theirs)
