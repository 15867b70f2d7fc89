"""Each row of the rule for public and private zones, and the commands that set or depend on `spec.reachableFrom`."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import pytest
import yaml

from controllers.api.group import ZONE_CLASSES, ZONES
from dns_api.standalone.tokens import Binding, Role, Token
from lib.kube.errors import KubeError
from server.credential import digest_entry
from tests.dns_api.cli.command import Cli
from tests.helm.chart import parse_manifests, template_values
from tests.simulation.public_zones import (
    EVERYONE,
    INTERNET,
    LAN_SERVER,
    LIVE,
    LOOPBACK,
    NEW,
    OLD,
    PRIVATE_NETWORK,
    PUBLIC_SERVER,
    SETTLE_S,
    WAITING,
    add_parent,
    complaints,
    create_lan_child,
    expose,
    published,
    run,
    state_of,
    stored_spec,
)
from tests.simulator.cluster import INTERNAL_GROUP, Cluster, Features, Object, run_cluster
from tests.simulator.site import HOSTED, PLATFORM, SHOP, View, create_namespaces, only
from tests.support.advice import find_commands
from tests.support.objects import to_yaml

pytestmark = pytest.mark.slow

FLAG_VALUES: Final = {INTERNET: "internet", PRIVATE_NETWORK: "private-network"}
CHANGED: Final = "198.51.100.21"
MOVED, FROZEN, FOLLOWS = (), (OLD,), (CHANGED,)
"""What the parent has for an Ingress below the child, after the Ingress's address has changed from OLD to CHANGED."""


@dataclass(frozen=True, slots=True)
class Row:
    """A parent and a hosted child, and what the reference promises for the two."""

    label: str
    provider: str
    address: str
    asks: bool
    is_delegated: bool
    state: str
    in_parent: tuple[str, ...]
    parent_reach: str | None = None
    child_reach: str | None = None
    group: str = ""

    @property
    def domain(self) -> str:
        return f"home.{self.label}.test"


ROWS: Final = (
    Row("shared", HOSTED, LAN_SERVER, False, False, LIVE, MOVED, INTERNET, PRIVATE_NETWORK),
    Row("shared-asks", HOSTED, LAN_SERVER, True, True, LIVE, MOVED, INTERNET, PRIVATE_NETWORK),
    Row("group", "cloudflare", PUBLIC_SERVER, False, False, LIVE, FROZEN, group=INTERNAL_GROUP),
    Row("lan", "cloudflare", LAN_SERVER, False, False, LIVE, FROZEN),
    Row("declared", "webhook", PUBLIC_SERVER, False, False, LIVE, FROZEN, INTERNET, PRIVATE_NETWORK),
    Row("lan-asks", "route53", LAN_SERVER, True, False, WAITING, FROZEN, None, PRIVATE_NETWORK),
    Row("public", "route53", PUBLIC_SERVER, True, True, LIVE, MOVED, None, INTERNET),
    Row("company", "cloudflare", LAN_SERVER, True, True, LIVE, MOVED),
    Row("loopback", "rfc2136", LOOPBACK, True, False, WAITING, FOLLOWS, INTERNET),
    Row("default-asks", "webhook", LOOPBACK, True, False, WAITING, FOLLOWS, None, PRIVATE_NETWORK),
    Row("private", "rfc2136", LAN_SERVER, True, True, LIVE, MOVED, PRIVATE_NETWORK, PRIVATE_NETWORK),
    Row("forgotten", "cloudflare", PUBLIC_SERVER, False, False, WAITING, FOLLOWS),
    Row("behind-nat", "cloudflare", LAN_SERVER, False, False, WAITING, FOLLOWS, None, INTERNET),
    Row("default", "webhook", LAN_SERVER, False, False, LIVE, FOLLOWS),
)


def create_by_command(cluster: Cluster, row: Row, home: Path) -> None:
    flags = ["--delegate" if row.asks else "--no-delegate", *(["--server-group", row.group] if row.group else [])]
    flags += ["--reachable-from", FLAG_VALUES[row.child_reach]] if row.child_reach else []
    server = f"--name-server=ns1.{row.domain}={row.address}"
    result = cluster.cli.in_namespace(PLATFORM).run(
        "zone", "create", row.domain, "--provider=hosted", server, "--yes", *flags
    )
    if row.label == "loopback" and "cannot delegate" in result.stderr:
        create_by_manifest(cluster, row, home)  # The command saves nothing if it sees that the delegation would fail.
    else:
        assert result.code == 0, result.output


def create_by_manifest(cluster: Cluster, row: Row, home: Path) -> None:
    child = View(cluster, row.domain, row.domain, group=row.group)
    zone_class = child.zone_class()
    zone_class["spec"]["parameters"]["nameServers"] = [{"name": f"ns1.{row.domain}", "addresses": [row.address]}]
    fields: Object = {"delegation": {}} if row.asks else {}
    cluster.apply(zone_class, child.zone(**fields, **({"reachableFrom": row.child_reach} if row.child_reach else {})))


def create_by_chart(cluster: Cluster, row: Row, home: Path) -> None:
    domain = {
        "name": row.domain,
        "delegate": row.asks,
        **({"reachableFrom": row.child_reach} if row.child_reach else {}),
    }
    entry: Object = {
        "name": f"{row.label}-lan",
        "address": row.address,
        "allowedRecordSets": EVERYONE,
        "domains": [domain],
    }
    values: Object = {"zones": [entry]}
    if row.group:
        entry["parameters"] = {"serverGroup": row.group}
        values["providers"] = {"hosted": {"serverGroups": {row.group: {}}}}
    manifests = parse_manifests(template_values(home, "hosted", values))
    for kind in (ZONE_CLASSES.kind, ZONES.kind):
        for each in (each for each in manifests if each["kind"] == kind):
            each["metadata"]["namespace"] = PLATFORM
            cluster.apply(each)


@pytest.mark.parametrize("is_parent_first", [True, False], ids=["parent-first", "child-first"])
@pytest.mark.parametrize("create_child", [create_by_command, create_by_manifest, create_by_chart])
def test_every_row_of_the_rule(
    create_child: Callable[[Cluster, Row, Path], None], is_parent_first: bool, tmp_path: Path
) -> None:
    with run(*(row.provider for row in ROWS)) as (cluster, _):
        parents: dict[Row, View] = {}

        def add_parents() -> None:
            parents.update((row, add_parent(cluster, row.provider, row.label, row.parent_reach)) for row in ROWS)

        def add_children() -> None:
            for row in ROWS:
                create_child(cluster, row, tmp_path)

        def add_ingresses() -> None:
            for row in ROWS:
                expose(cluster, f"tv.{row.domain}", OLD)

        def change_ingresses() -> None:
            for row in ROWS:
                expose(cluster, f"tv.{row.domain}", CHANGED)
                expose(cluster, f"later.{row.domain}", CHANGED)

        first, second = (add_parents, add_children) if is_parent_first else (add_children, add_parents)
        for step in (first, add_ingresses, second, change_ingresses):
            step()
            cluster.world.sleep(SETTLE_S)

        found, expected = {}, {}
        for row, parent in parents.items():
            is_delegated = bool(published(parent, "home", "NS"))
            found[row.label] = is_delegated, state_of(cluster, f"later.{row.domain}"), published(parent, "tv.home")
            expected[row.label] = row.is_delegated, row.state, row.in_parent if is_parent_first else ()
            assert published(parent, "later.home") == (), row.label
            assert View(cluster, "", row.domain, group=row.group).answers("tv") == only(CHANGED), row.label
        assert found == expected


@pytest.mark.parametrize("provider", ["cloudflare", "route53", "rfc2136", "webhook"])
def test_lan_child_is_live_and_leaves_the_public_records_alone(provider: str) -> None:
    with run(provider) as (cluster, cli):
        parent = add_parent(cluster, provider, reach=INTERNET)
        expose(cluster, "tv.home.shop.test", OLD)
        cluster.world.sleep(SETTLE_S)
        cli.ok("record", "add", "app.home.shop.test", "A", "203.0.113.6")
        # The internal view delegates to the child, which must not count as a delegation in the public view.
        internal = (f"--server-group={INTERNAL_GROUP}", "--name-server=ns.shop.test=10.0.0.53")
        cli.ok("zone", "create", "shop.test", "--name=lan", "--provider=hosted", *internal)
        cli.ok("zone", "sources", "shop", "--select=all", "--yes")

        assert "tv.home.shop.test A in Zone platform/shop will be frozen" in create_lan_child(cli)
        expose(cluster, "tv.home.shop.test", NEW)
        cluster.processes[cluster.leader].kill()
        cluster.world.sleep(SETTLE_S)
        assert (published(parent, "tv.home"), published(parent, "app.home")) == ((OLD,), ("203.0.113.6",))
        assert published(parent, "home", "NS") == ()
        assert View(cluster, "", "home.shop.test").answers("app") == only("203.0.113.6")

        cli.ok("zone", "confirm", "shop", "--yes")
        cluster.world.sleep(SETTLE_S)
        assert published(parent, "tv.home") == ()
        cli.ok("wait", "endpointrecordsets")
        assert [each for each in complaints(cli) if "home" in json.dumps(each)] == []
        shown = cli.ok("zone", "show", "home.shop.test")
        assert ("private-network" in shown, "registrar" in shown) == (True, False)


def test_child_stays_private_while_its_class_is_missing() -> None:
    with run("cloudflare") as (cluster, cli):
        parent = add_parent(cluster, "cloudflare")
        expose(cluster, "tv.home.shop.test", OLD)
        cluster.world.sleep(SETTLE_S)
        create_lan_child(cli, LAN_SERVER, "--no-delegate")
        key = {"namespace": PLATFORM, "name": "home.shop.test"}
        zone_class = cluster.find(ZONE_CLASSES, **key) or {}
        cluster.patch(zone_class, {"metadata": {"finalizers": []}})
        cluster.delete(zone_class)
        expose(cluster, "tv.home.shop.test", NEW)
        cluster.world.sleep(SETTLE_S)
        assert (cluster.find(ZONE_CLASSES, **key), published(parent, "tv.home")) == (None, (OLD,))


def test_changing_the_field_shows_its_effect_and_can_be_undone() -> None:
    with run("webhook") as (cluster, cli):
        parent = add_parent(cluster, "webhook", reach=PRIVATE_NETWORK)
        cluster.world.sleep(SETTLE_S)
        create_lan_child(cli)
        cli.ok("zone", "set", "home.shop.test", "--delegate", "--yes")
        assert published(parent, "ns1.home") == (LAN_SERVER,)
        cli.ok("record", "add", "nas.shop.test", "A", "10.0.0.5")

        preview = cli.run("zone", "set", "shop", "--reachable-from=internet")
        assert (preview.code, "- home.shop.test 300 NS ns1.home.shop.test." in preview.stdout) == (1, True)
        assert "will not follow Zone platform/home.shop.test. A public parent" in preview.stdout
        assert "gets private addresses, which anyone can then look up: nas.shop.test" in preview.stderr
        cli.ok("zone", "set", "shop", "--reachable-from=internet", "--yes")
        cluster.world.sleep(SETTLE_S)
        assert published(parent, "ns1.home") == published(parent, "home", "NS") == ()

        assert "+ home.shop.test 300 NS" in cli.ok("zone", "set", "shop", "--reachable-from=private-network", "--yes")
        cluster.world.sleep(SETTLE_S)
        assert published(parent, "ns1.home") == (LAN_SERVER,)


def test_preview_names_the_hostnames_that_a_private_child_freezes_or_releases() -> None:
    with run("cloudflare") as (cluster, cli):
        parent = add_parent(cluster, "cloudflare")
        expose(cluster, "tv.home.shop.test", OLD)
        cluster.world.sleep(SETTLE_S)
        create_lan_child(cli, PUBLIC_SERVER, "--no-delegate")
        output = cli.ok("zone", "set", "home.shop.test", "--reachable-from=private-network", "--yes")
        assert "Zone platform/shop will freeze tv.home.shop.test" in output
        expose(cluster, "tv.home.shop.test", NEW)
        cluster.world.sleep(SETTLE_S)

        released = cli.run("zone", "set", "home.shop.test", "--reachable-from=default", "--dry-run")
        assert f"tv.home.shop.test A {NEW}" in released.stderr
        (confirm,) = find_commands(output)
        cli.ok(*confirm, "--yes")
        cluster.world.sleep(SETTLE_S)
        assert published(parent, "tv.home") == ()


@pytest.mark.parametrize("flags", [(), ("--no-delegate",)], ids=["stored", "computed"])
def test_loopback_child_is_neither_advised_nor_allowed_to_ask_a_public_parent(flags: tuple[str, ...]) -> None:
    with run("cloudflare") as (cluster, cli):
        add_parent(cluster, "cloudflare")
        cluster.world.sleep(SETTLE_S)
        assert "--delegate" not in create_lan_child(cli, LOOPBACK, *flags)
        before = stored_spec(cluster, "home.shop.test")
        assert "cannot delegate" in cli.fails("zone", "set", "home.shop.test", "--delegate", "--yes")
        assert stored_spec(cluster, "home.shop.test") == before


def test_parent_that_is_public_by_default_gets_loopback_glue_once_it_is_declared_private() -> None:
    with run("webhook") as (cluster, cli):
        parent = add_parent(cluster, "webhook")
        cluster.world.sleep(SETTLE_S)
        create_lan_child(cli, LOOPBACK)
        delegate = ("zone", "set", "home.shop.test", "--delegate", "--yes")
        (declare,) = find_commands(cli.fails(*delegate))
        assert published(parent, "ns1.home") == ()

        cli.ok(*declare, "--yes")
        cli.ok(*delegate)
        assert published(parent, "ns1.home") == (LOOPBACK,)


@pytest.mark.parametrize("choice", ["--delegate", "private-network"])
def test_child_whose_addresses_are_hidden_is_not_taken_for_private(choice: str) -> None:
    with run("cloudflare", "rfc2136") as (cluster, cli):
        add_parent(cluster, "cloudflare")
        cluster.backends["rfc2136"].prepare_zone("home.shop.test")
        cluster.apply(View(cluster, "bind", "home.shop.test", "rfc2136").zone_class())
        cluster.world.sleep(SETTLE_S)
        advice = find_commands(cli.run("zone", "create", "home.shop.test", "--zone-class=bind").stderr)
        expose(cluster, "tv.home.shop.test", OLD)
        cluster.world.sleep(SETTLE_S)
        assert state_of(cluster, "tv.home.shop.test") == WAITING

        cli.ok(*next(each for each in advice if choice in each), "--yes")
        cluster.world.sleep(SETTLE_S)
        assert state_of(cluster, "tv.home.shop.test") == LIVE


def test_self_hosted_public_zone_is_protected_like_a_cloud_zone() -> None:
    with run() as (cluster, cli):
        public = ("--name=public", f"--name-server=ns1.shop.test={PUBLIC_SERVER}", "--reachable-from=internet")
        cli.ok("zone", "create", "shop.test", *public)
        expose(cluster, "tv.shop.test", NEW)
        cluster.world.sleep(SETTLE_S)
        assert f"does not publish the private address {NEW}" in cli.ok("get", "endpointrecordsets", "-o", "yaml")
        arguments = ("zone", "import", "-", "--origin=shop.test", "--apply")
        assert "gets private addresses" in cli.fails(*arguments, stdin="nas 300 A 10.0.0.5\n")


@pytest.mark.parametrize("address", [LAN_SERVER, PUBLIC_SERVER])
def test_webhook_zone_of_unknown_reach_asks_before_it_includes_a_hosted_zone(address: str) -> None:
    with run("webhook") as (cluster, cli):
        add_parent(cluster, "webhook")
        cli.ok(
            "zone", "create", "shop.test", "--name=lan", "--provider=hosted", f"--name-server=ns.shop.test={address}"
        )
        assert "wider audience" in cli.fails("zone", "include", "shop", "lan")
        cli.ok("zone", "set", "shop", "--reachable-from=private-network", "--yes")
        cli.ok("zone", "include", "shop", "lan")


def test_private_zone_on_public_name_servers_gets_a_warning(tmp_path: Path) -> None:
    with run() as (cluster, cli):
        add_parent(cluster, HOSTED, reach=INTERNET)
        cluster.world.sleep(SETTLE_S)
        lan = ("zone", "create", "lan.test", f"--name-server=ns.lan.test={LAN_SERVER}")
        assert "--server-group" not in cli.run(*lan, f"--server-group={INTERNAL_GROUP}", "--dry-run").stderr
        (path := tmp_path / "zone.yaml").write_text(
            to_yaml(
                View(cluster, "shop", "other.test").zone(reachableFrom=PRIVATE_NETWORK)
                | {"metadata": {"name": "other"}}
            )
        )
        assert "--server-group" in cli.run("plan", "-f", str(path)).output

        assert "also answer" in cli.fails(*lan)
        warning = cli.run(*lan, "--yes").stderr
        assert ("also answer for the private Zone platform/lan.test" in warning, "--server-group" in warning) == (
            True,
            True,
        )
        assert [each["subject"] for each in complaints(cli) if each["check"] == "privacy"] == ["platform/lan.test"]
        (declare,) = find_commands(warning)
        cli.ok(*declare, "--yes")
        assert [each for each in complaints(cli) if each["check"] == "privacy"] == []
        assert "--server-group" in cli.run("zone", "set", "lan.test", "--reachable-from=default", "--dry-run").stderr


def test_private_zone_is_refused_at_a_cloud_and_moves_there_only_without_the_field() -> None:
    with run("cloudflare") as (cluster, cli):
        cloud = View(cluster, "cloud", "shop.test", "cloudflare")
        cluster.apply(cloud.zone_class())
        with pytest.raises(KubeError, match="answers the whole Internet"):
            cluster.apply(cloud.zone(reachableFrom=PRIVATE_NETWORK))

        cli.ok(
            "zone",
            "create",
            "shop.test",
            "--provider=hosted",
            "--name-server=router.lan",
            "--reachable-from=private-network",
        )
        move = ("zone", "move", "shop.test", "--zone-class=cloud", "--yes")
        (reset,) = find_commands(cli.fails(*move))
        cli.ok(*reset, "--yes")
        cli.ok(*move)
        assert "whole Internet" in cli.fails("zone", "set", "shop.test", "--reachable-from=private-network", "--yes")


def test_private_zone_at_a_cloud_publishes_nothing_without_admission() -> None:
    with run_cluster(Features(providers={"cloudflare"}, sources=frozenset({"ingress"}), admission=False)) as cluster:
        create_namespaces(cluster)
        cloud = View(cluster, "cloud", "shop.test", "cloudflare")
        cluster.apply(cloud.zone_class(), cloud.zone(reachableFrom=PRIVATE_NETWORK))
        expose(cluster, "tv.shop.test", NEW)
        cluster.world.sleep(SETTLE_S)
        assert "answers the whole Internet" in json.dumps(cluster.get(cloud.zone()))
        assert list(cluster.backends["cloudflare"].zones()) == []


def test_zone_that_leaves_a_cloud_is_told_how_to_stay_public() -> None:
    with run("cloudflare") as (cluster, cli):
        add_parent(cluster, "cloudflare")
        cluster.world.sleep(SETTLE_S)
        assert (
            "--reachable-from"
            not in cli.run("zone", "move", "shop", "--name-server=ns.example.net", "--dry-run").stderr
        )
        move = ("zone", "move", "shop", f"--name-server=ns.shop.test={LAN_SERVER}", "--dry-run")
        (declare,) = (each for each in find_commands(cli.run(*move).stderr) if "--reachable-from" in each)
        cli.ok(*declare, "--yes")
        assert "--reachable-from" not in cli.run(*move).stderr


def test_public_reverse_zone_gets_no_names_from_a_private_zone() -> None:
    with run("route53") as (cluster, cli):
        cluster.apply(View(cluster, "cloud", "", "route53").zone_class())
        cli.ok("zone", "create", "198.51.100.0/24", "--zone-class=cloud")
        cli.ok("zone", "create", "lan.test", "--provider=hosted", f"--name-server=ns.lan.test={LAN_SERVER}")
        select = ("zone", "set", "198.51.100.0/24", "--reverse-from=lan.test", "--yes")
        assert "names may be private" in cli.fails(*select)
        cli.ok("zone", "set", "lan.test", "--reachable-from=internet", "--yes")
        cli.ok(*select)


@pytest.mark.parametrize(
    ("provider", "spec"), [("webhook", {"sources": {"excludeNetworks": []}}), (HOSTED, {"delegation": {}})]
)
def test_names_below_a_private_child_stay_frozen_when_it_is_split(provider: str, spec: Object) -> None:
    with run("cloudflare", provider) as (cluster, cli):
        parent = add_parent(cluster, "cloudflare")
        expose(cluster, "tv.lab.home.shop.test", OLD)
        cluster.world.sleep(SETTLE_S)
        create_lan_child(cli)
        expose(cluster, "tv.lab.home.shop.test", NEW)
        grandchild = View(cluster, "lab", "lab.home.shop.test", provider)
        if provider != HOSTED:
            cluster.backends[provider].prepare_zone(grandchild.domain)
        cluster.apply(grandchild.zone_class(), grandchild.zone(**spec))
        cluster.world.sleep(SETTLE_S)
        assert (published(parent, "tv.lab.home"), grandchild.answers("tv")) == (FROZEN, only(NEW))


def test_plan_is_true_about_a_private_child_and_its_later_delegation(tmp_path: Path) -> None:
    with run("cloudflare") as (cluster, cli):
        add_parent(cluster, "cloudflare")
        cluster.world.sleep(SETTLE_S)
        cli.ok("record", "add", "app.home.shop.test", "A", OLD)
        child, path = View(cluster, "home", "home.shop.test"), tmp_path / "zone.yaml"
        zone_class = child.zone_class()
        zone_class["spec"]["parameters"]["nameServers"][0]["addresses"] = [LAN_SERVER]
        cluster.apply(zone_class)
        path.write_text(to_yaml(child.zone()))
        assert "hides" not in cli.run("plan", "-f", str(path)).output

        cli.ok("record", "delete", "app.home.shop.test", "A")
        cluster.apply(child.zone())
        cluster.world.sleep(SETTLE_S)
        path.write_text(to_yaml(child.zone(delegation={})))
        assert "gets private addresses" in cli.run("plan", "-f", str(path)).output


def test_lan_child_on_the_servers_of_its_public_parent_gets_a_warning() -> None:
    with run() as (cluster, cli):
        add_parent(cluster, HOSTED, reach=INTERNET)
        cluster.world.sleep(SETTLE_S)
        assert "--server-group" in create_lan_child(cli)
        # Behind NAT, the parent's own name servers have private addresses too.
        cli.ok("zone", "set", "shop", f"--name-server=ns.shop.test={LAN_SERVER}", "--yes")
        assert "private" not in cli.run("zone", "create", "eu.shop.test", "--zone-class=shop").stderr
        assert "reachableFrom" not in stored_spec(cluster, "eu.shop.test")


def test_child_on_the_rfc2136_server_of_its_public_parent_is_delegated() -> None:
    with run("rfc2136") as (cluster, cli):
        add_parent(cluster, "rfc2136", reach=INTERNET)
        cluster.world.sleep(SETTLE_S)
        create = ("zone", "create", "eu.shop.test", "--zone-class=shop", "--dry-run")
        assert "+ eu.shop.test 300 NS" in cli.ok(*create)
        assert "also answer for the private Zone" in cli.run(*create, "--reachable-from=private-network").stderr


def test_private_child_that_gets_public_name_servers_is_told_about_the_field() -> None:
    with run("cloudflare") as (cluster, cli):
        parent = add_parent(cluster, "cloudflare")
        cluster.world.sleep(SETTLE_S)
        create_lan_child(cli, LOOPBACK)
        result = cli.run("zone", "set", "home.shop.test", f"--name-server=ns1.home.shop.test={PUBLIC_SERVER}", "--yes")
        (reset,) = find_commands(result.stderr)
        cli.ok(*reset, "--delegate", "--yes")
        assert published(parent, "ns1.home") == (PUBLIC_SERVER,)


def test_tenant_does_not_give_hidden_name_servers_to_a_parent_that_may_be_public() -> None:
    with run("rfc2136") as (cluster, _):
        parent = add_parent(cluster, "rfc2136", reach=INTERNET)
        grant = {"namespaces": {"from": "All"}, "records": [{"name": {"pattern": ".*"}, "types": ["A", "NS"]}]}
        cluster.apply(parent.zone(reachableFrom=INTERNET, allowedRecordSets=[grant]))
        cluster.apply(View(cluster, "shared", "home.shop.test").zone_class())
        token = f"dns-api.{SHOP}.secret"
        cluster.apply(Token(SHOP, Binding(Role.ADMIN, SHOP), digest_entry(token)).to_secret())
        kubeconfig = yaml.safe_load(Path(cluster.cli.environment["KUBECONFIG"]).read_text())
        kubeconfig["users"][0]["user"] = {"token": token}
        (path := cluster.folder / "tenant").write_text(json.dumps(kubeconfig))
        cluster.world.sleep(SETTLE_S)
        tenant = Cli({**cluster.cli.environment, "KUBECONFIG": str(path)}, SHOP)
        result = tenant.run("zone", "create", "home.shop.test", f"--zone-class={PLATFORM}/shared", "--provider=hosted")
        assert (result.code, "may be private" in result.stderr) == (0, True), result.output
        assert published(parent, "home", "NS") == ()
