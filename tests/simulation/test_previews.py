"""A preview shows exactly the records that all zones gain and lose, and nothing private becomes public unasked."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from controllers.api.zone_sources import is_private_address
from tests.cli.command import Cli
from tests.simulator.cluster import Cluster, Features, run_cluster
from tests.simulator.previews import ROWS, ZONE_FILES, Row
from tests.simulator.published import Line, read_published, read_shown
from tests.simulator.site import PLATFORM, Change, View, create_namespaces, wait_until_programmed
from tests.support.gateway_move import ingress

pytestmark = pytest.mark.slow

SETTLE_S = 90
ZONE_NAMES = {("cloud", "shop.test"): "public", ("ns-internal", "shop.test"): "lan"}
CLOUDS = pytest.mark.parametrize("provider", ["cloudflare", "route53"])
INTERNAL = "--provider hosted --server-group internal"
SET_UP = (
    "record add www.shop.test A 198.51.100.10",
    "record add files.shop.test A 192.0.2.10",
    f"zone create shop.test --name lan {INTERNAL} --name-server ns.shop.test=10.0.0.53",
    "zone sources lan --select ingress-class=internal",
    "record add nas.shop.test A 10.0.0.5 --zone lan",
    "record add intranet.shop.test A 198.51.100.11 --zone lan",
    "zone create 192.0.2.0/24 --provider hosted --name-server ns.example.net",
    f"zone create 10.0.0.0/24 {INTERNAL} --name-server ns.example.net",
    "zone create home.shop.test --provider hosted --name-server ns.home.shop.test=192.168.1.2",
    "zone sources home.shop.test --select all",
)
INGRESSES = (
    ("wiki", "internal", "10.0.0.20"),
    ("tv.home", "internal", "10.0.0.21"),
    ("cam.home", "public", "192.0.2.21"),
    ("app.lab", "public", "192.0.2.22"),
)


@contextmanager
def run_with_public_zone(provider: str, *, has_zone: bool = True) -> Iterator[tuple[Cluster, Cli]]:
    with run_cluster(Features(providers={provider}, sources=frozenset({"ingress"}))) as cluster:
        create_namespaces(cluster)
        public = View(cluster, "public", "shop.test", provider)
        cluster.apply(public.zone_class())
        if has_zone:
            cluster.apply(public.zone())
            wait_until_programmed(cluster, public.zone())
        yield cluster, cluster.cli.in_namespace(PLATFORM)


def add_ingress(cluster: Cluster, label: str, ingress_class: str, address: str) -> None:
    source = ingress({"namespace": PLATFORM, "name": label}, f"{label}.shop.test", address=address)
    source["spec"]["ingressClassName"] = ingress_class
    cluster.apply(source)
    cluster.apply(source, subresource="status")


def settle(cluster: Cluster) -> set[Line]:
    cluster.world.sleep(SETTLE_S)
    return read_published(cluster, ZONE_NAMES)


def in_public(cluster: Cluster) -> set[tuple[str, str]]:
    """Return the name and the value of each record at the cloud, except the zone's own NS records."""
    lines = (each for each in settle(cluster) if each.zone == "public")
    return {(each.name, each.value) for each in lines if each.name != "shop.test"}


def is_header(line: Line, row: Row, lines: set[Line]) -> bool:
    if not row.own_header or line.zone != row.zone:
        return False
    apex = min((each.name for each in lines if each.zone == row.zone), key=len)
    servers = {each.value for each in lines if (each.zone, each.name, each.type) == (row.zone, apex, "NS")}
    return (line.name, line.type) == (apex, "NS") or line.name in servers


def compare(cluster: Cluster, cli: Cli, row: Row, folder: Path) -> Iterator[str]:
    """Run a command without --yes if it must ask, and yield each difference between its preview and DNS."""
    arguments = row.line.format(folder=folder).split()
    before = read_published(cluster, ZONE_NAMES)
    preview = cli.run(*arguments, "--dry-run")
    if ("the public Zone" in preview.stderr) != row.exposes:
        yield f"the warning is wrong: {preview.output}"
    if row.exposes and (cli.run(*arguments).code != 1 or settle(cluster) != before):
        yield "it did not ask"
    result = cli.run(*arguments, "--yes", "--timeout=15m")
    if result.code or ("the public Zone" in result.stderr) != row.exposes:
        yield f"with --yes: {result.output}"
    after = settle(cluster)
    if (before != after) != row.changes_records:
        yield "the row is wrong about whether records change"
    for sign, shown, real in zip(
        "-+", read_shown(preview.stdout, row.zone), (before - after, after - before), strict=True
    ):
        if wrong := {each for each in shown ^ real if not is_header(each, row, before | after)}:
            yield f"{sign} not shown: {sorted(wrong & real)}, untrue: {sorted(wrong & shown)}\n{preview.stdout}"


@CLOUDS
def test_preview_shows_what_all_zones_publish_afterwards(provider: str, tmp_path: Path) -> None:
    for name, text in ZONE_FILES.items():
        (tmp_path / name).write_text(text)
    with run_with_public_zone(provider) as (cluster, cli):
        cli.ok("zone", "sources", "public", "--select", "ingress-class=public")
        for line in SET_UP:
            cli.ok(*line.split(), "--yes")
        for label, ingress_class, address in INGRESSES:
            add_ingress(cluster, label, ingress_class, address)
        waiting_for_grant = Change("shop", "blog", "192.0.2.30")
        cluster.apply(View(cluster, "public", "shop.test", provider).record_set(waiting_for_grant))
        settle(cluster)
        problems = [f"{row.line}: {each}" for row in ROWS for each in compare(cluster, cli, row, tmp_path)]
        assert not problems, "\n".join(problems)
