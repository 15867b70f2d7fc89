"""What a command reports is true: it names what it hides or skips, and waits for every name server."""

from contextlib import ExitStack
from pathlib import Path

import pytest

from controllers.api.group import HOSTED_ZONES
from controllers.providers.hosted.zoneunit.stale import STALE_AFTER_S
from tests.controllers.providers.rfc2136.servers import ALGORITHM, KEY_NAME, SECRET
from tests.simulation.console_pages import request
from tests.simulation.delegations import LABEL, child_of, run_parent_site, wait_for_reason
from tests.simulator import faults
from tests.simulator.cluster import PRIMARY_PORT, Cluster
from tests.simulator.paths import SecondaryPath
from tests.simulator.site import (
    ANCHOR,
    ANCHOR_ADDRESS,
    NAME_SERVER_ADDRESS,
    PLATFORM,
    View,
    only,
    wait_until_programmed,
)

pytestmark = pytest.mark.slow

PRIMARY = f"127.0.0.1:{PRIMARY_PORT}"
LAG_S = 2.0
"""Shorter than the delay before a lagging name server shows in a Zone's status."""


def add_secondary(cluster: Cluster, records: str) -> View:
    view = View(cluster, "copy", "copy.test")
    cluster.primary.add_zone(view.domain, SecondaryPath.ZONE_TEXT + records)
    zone_class = view.zone_class()
    zone_class["spec"]["parameters"]["allowedPrimaries"].append("192.0.2.0/24")
    cluster.apply(zone_class, view.zone(secondary={"primaries": [PRIMARY]}))
    wait_until_programmed(cluster, view.zone())
    return view


def test_new_zone_names_what_it_hides_in_a_secondary_parent() -> None:
    with run_parent_site("route53") as site:
        cluster, cli = site.cluster, site.cluster.cli.in_namespace(PLATFORM)
        records = "api.shop A 192.0.2.81\nold NS ns.example.net.\nx.old A 192.0.2.82\n*.apps A 192.0.2.83\n"
        parent = add_secondary(cluster, records + "a\\032b.shop TXT odd\nnew.shop TYPE65280 \\# 0\n")
        cloud = View(cluster, "cloud", parent.domain, "route53")
        cluster.apply(cloud.zone_class())

        def create(label: str, zone_class: str = parent.name) -> tuple[str, ...]:
            return "zone", "create", f"{label}.{parent.domain}", "--zone-class", zone_class

        refusal = cli.fails(*create("shop"))
        assert ("api.shop.copy.test A" in refusal, "at once" in refusal) == (True, True), refusal
        assert parent.answers("api.shop") == only("192.0.2.81")
        assert "*.apps.copy.test A will no longer answer" in cli.run(*create("x.apps"), "--dry-run").output
        for harmless in (create("old"), create("empty"), create("shop", cloud.name)):
            assert "hides" not in cli.run(*harmless, "--dry-run").output
        assert "api.shop.copy.test A" in cli.run(*create("shop"), "--yes").stderr


def test_replaced_address_of_a_name_server_takes_its_glue_along() -> None:
    with run_parent_site("route53", parent="route53") as site:
        cluster, child = site.cluster, child_of(site, PLATFORM)
        cluster.apply(child.zone_class(), child.zone(delegation={}))
        wait_for_reason(child, "Delegated")
        command = ("record", "replace", NAME_SERVER_ADDRESS, "192.0.2.55", "-n", PLATFORM, "--yes", "--force")
        assert "skipped" in cluster.cli.run(*command, "--zone", site.domain).output
        assert "skipped" not in cluster.cli.ok(*command)
        site.public.wait_for(f"{child.name_server}.{LABEL}", "192.0.2.55")


def test_new_primaries_that_do_not_answer_are_not_reported_as_served() -> None:
    with run_parent_site() as site:
        view = add_secondary(site.cluster, "www A 192.0.2.81\n")
        command = ("zone", "set", view.name, "--primary", "192.0.2.99", "--primary", PRIMARY, "-n", PLATFORM, "--force")
        with faults.cut_off(site.cluster, site.cluster.leader, "backends"):
            result = site.cluster.cli.run(*command)
        assert (result.code != 0, "is served as" in result.output) == (True, False), result
        assert view.answers("www") == only("192.0.2.81")


WAITING = [
    ("zone create new.test --zone-class example", "new.test", "SOA"),
    ("record add www.new.test A 192.0.2.1", "www.new.test", "A"),
    ("record set www.new.test A 192.0.2.2", "www.new.test", "A"),
    ("record replace 192.0.2.2 192.0.2.3 --yes", "www.new.test", "A"),
    ("record set www.new.test A --disable", "www.new.test", "A"),
    ("record set www.new.test A --enable", "www.new.test", "A"),
    ("record delete www.new.test A", "www.new.test", "A"),
    ("zone rollback new.test --to 2 --yes", "www.new.test", "A"),
    ("zone delete new.test --yes", "new.test", "SOA"),
    ("zone create own.test --name-server ns.example.net", "own.test", "SOA"),
    ("zone set own.test --name-server ns.example.org --yes", "own.test", "NS"),
    ("zone import FILE --apply", "www.own.test", "A"),
    ("dnssec enable own.test", "own.test", "DNSKEY"),
    ("zone delete own.test --yes", "own.test", "SOA"),
    ("zone retransfer copy", "www.copy.test", "A"),
    ("zone convert copy --force", "copy.test", "SOA"),
]
"""Each command, with a name and type whose answer it changes."""


def test_commands_wait_for_a_name_server_that_lags(tmp_path: Path) -> None:
    file = tmp_path / "zone"
    file.write_text(f"$ORIGIN own.test.\n{SecondaryPath.ZONE_TEXT}www A 192.0.2.4\n")
    with run_parent_site() as site:
        cluster, cli = site.cluster, site.cluster.cli.in_namespace(PLATFORM)
        view = add_secondary(cluster, "www A 192.0.2.81\n")
        cluster.primary.add_zone(view.domain, f"{SecondaryPath.ZONE_TEXT}www A 192.0.2.82\n")
        servers = list(cluster.ready_servers(view.group))

        def lag_s(component: str, plural: str) -> tuple[float, float]:
            return (LAG_S, LAG_S) if (component, plural) == (servers[-1], HOSTED_ZONES.plural) else (0.0, 0.0)

        faults.lag_watches(cluster, lag_s)
        early = []
        for command, name, rdtype in WAITING:
            before = view.answer_of(servers[0], name, rdtype)
            result = cli.run(*command.replace("FILE", str(file)).split())
            answers = [view.answer_of(each, name, rdtype) for each in servers]
            cluster.world.sleep(3 * LAG_S)
            settled = view.answer_of(servers[0], name, rdtype)
            if result.code or settled == before or set(answers) != {settled}:
                early.append((command, result.code, result.output[-300:], settled == before))
        assert not early, "\n".join(map(str, early))


@pytest.mark.parametrize("fault", ["none", "stale", "unreachable", "new leader"])
def test_deletion_of_a_zone_waits_until_a_name_server_is_stale(fault: str) -> None:
    with run_parent_site(second_manager=True) as site, ExitStack() as stack:
        cluster, world = site.cluster, site.cluster.world
        view = add_secondary(cluster, "")
        server = list(cluster.ready_servers(view.group))[-1]
        if fault != "none":
            stack.enter_context(faults.delayed_watch(cluster, server, HOSTED_ZONES.plural))
        if fault == "unreachable":
            stack.enter_context(faults.cut_off(cluster, cluster.leader, server))

        cluster.delete(view.zone())
        assert world.run_until(lambda: cluster.find(HOSTED_ZONES, namespace=view.namespace, name=view.name) is None, 60)
        if fault == "new leader":
            leader = cluster.leader
            stack.enter_context(faults.cut_off(cluster, leader))
            assert world.run_until(lambda: cluster.leader != leader, 60)
        started = world.now
        assert world.run_until(lambda: cluster.get(view.zone()) is None, 60)

        assert world.now - started == pytest.approx(0.0 if fault == "none" else STALE_AFTER_S, abs=0.9)
        assert bool(view.answer_of(server, view.domain, "SOA")) == (fault != "none")


def test_include_waits_for_the_name_servers_of_its_view() -> None:
    with run_parent_site(internal=True) as site:
        view, cli = site.internal, site.cluster.cli.in_namespace(PLATFORM)
        assert view is not None
        faults.lag_watches(site.cluster, lambda name, _: (LAG_S, LAG_S) if name.startswith("ns-") else (0.0, 0.0))
        for other, expected in (("none", only()), (site.public.name, only(ANCHOR_ADDRESS))):
            cli.ok("zone", "include", view.name, other, "--force")
            assert view.answers(ANCHOR) == expected


def test_console_says_when_a_backup_contains_a_key(tmp_path: Path) -> None:
    with run_parent_site() as site:
        cluster, cli = site.cluster, site.cluster.cli.in_namespace(PLATFORM)
        view = add_secondary(cluster, "")

        def read_page() -> str:
            return cluster.user.run(
                request(view, "/zones/{namespace:[a-z0-9-]+}/{zone:[a-z0-9][a-z0-9.-]*}/delete", {}, is_post=False)
            )

        assert "The backup contains" not in read_page()
        (tmp_path / "key").write_text(f"{ALGORITHM}:{KEY_NAME}:{SECRET}\n")
        cli.ok("zone", "set", view.name, "--tsig-keys", str(tmp_path / "key"), "--force", "--no-wait")
        assert "The backup contains the TSIG key" in read_page()
