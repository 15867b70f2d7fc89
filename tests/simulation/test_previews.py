"""A preview shows exactly the records that all zones gain and lose, and nothing private becomes public unasked."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from controllers.api.group import ZONE_UNITS
from lib.base.private import is_private_address
from tests.dns_api.cli.command import Cli
from tests.simulator.cluster import MANAGERS, Cluster, Features, run_cluster
from tests.simulator.faults import lag_watches
from tests.simulator.previews import ROWS, SECONDARY_TEXT, ZONE_FILES, Row
from tests.simulator.published import SETTLE_S, Line, find_wrong_lines, is_header, read_published
from tests.simulator.site import PLATFORM, Change, View, create_namespaces, wait_until_programmed
from tests.support.gateway_move import ingress
from tests.support.objects import to_yaml

pytestmark = pytest.mark.slow

ZONE_NAMES = {
    ("cloudflare", "shop.test"): "public",
    ("route53", "shop.test"): "public",
    ("ns-internal", "shop.test"): "lan",
    ("ns-internal", "100.51.198.in-addr.arpa"): "100.51.198.in-addr.arpa-internal",
    ("ns-internal", "0.0.10.in-addr.arpa"): "0.0.10.in-addr.arpa-internal",
}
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


def is_warned(output: str) -> bool:
    return "gets private addresses" in output or "wider audience" in output


def compare(cluster: Cluster, cli: Cli, row: Row, folder: Path) -> Iterator[str]:
    """Run a command without --yes if it must ask, and yield each difference between its preview and DNS."""
    arguments = row.line.format(folder=folder).split()
    for line in row.preparation:
        cli.ok(*line.split(), "--yes")
        settle(cluster)
    before = read_published(cluster, ZONE_NAMES)
    preview = cli.run(*arguments, "--dry-run")
    if is_warned(preview.stderr) != row.exposes:
        yield f"the warning is wrong: {preview.output}"
    if row.exposes and (cli.run(*arguments).code != 1 or settle(cluster) != before):
        yield "it did not ask"
    result = cli.run(*arguments, "--yes", "--timeout=15m")
    if result.code != (3 if row.has_leftovers else 0) or is_warned(result.stderr) != row.exposes:
        yield f"with --yes: {result.output}"
    after = settle(cluster)

    def is_exempt(line: Line) -> bool:
        return row.own_header and is_header(line, row.zone, before | after)

    if any(not is_exempt(each) for each in before ^ after) != row.changes_records:
        yield "the row is wrong about whether records change"
    yield from find_wrong_lines(preview.stdout, row.zone, before, after, is_exempt)


@CLOUDS
def test_preview_shows_what_all_zones_publish_afterwards(provider: str, tmp_path: Path) -> None:
    for name, text in ZONE_FILES.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    with run_with_public_zone(provider) as (cluster, cli):
        cli.ok("zone", "sources", "public", "--select", "ingress-class=public")
        for line in SET_UP:
            cli.ok(*line.split(), "--yes")
        for label, ingress_class, address in INGRESSES:
            add_ingress(cluster, label, ingress_class, address)
        for waiting_for_grant in (Change("shop", "blog", "192.0.2.30"), Change("shop", "cart", "192.0.2.31")):
            cluster.apply(View(cluster, "public", "shop.test", provider).record_set(waiting_for_grant))
        cluster.primary.add_zone("copy.test", SECONDARY_TEXT)
        settle(cluster)
        problems = [f"{row.line}: {each}" for row in ROWS for each in compare(cluster, cli, row, tmp_path)]
        assert not problems, "\n".join(problems)


@CLOUDS
def test_lan_child_is_delegated_in_a_public_parent_only_on_request(provider: str) -> None:
    with run_with_public_zone(provider) as (cluster, cli):
        create = ("zone", "create", "home.shop.test", "--provider", "hosted", "--name-server")
        for server in ("ns.home.shop.test=127.0.0.1", "ns.home.shop.test=192.168.1.2", "router.lan"):
            preview = cli.run(*create, server, "--dry-run")
            assert ("Derived" in preview.stdout, "the Internet cannot reach" in preview.stderr) == (False, True)
        assert "+ home.shop.test 300 NS ns.example.net." in cli.ok(*create, "ns.example.net", "--dry-run")
        cli.ok(*create, "ns.home.shop.test=192.168.1.2")
        assert in_public(cluster) == set()

        delegate = ("zone", "set", "home.shop.test", "--delegate")
        assert "set --reachable-from to default" in cli.fails(*delegate, "--reachable-from=private-network", "--yes")
        refused = cli.fails(*delegate)
        assert ("ns.home.shop.test A 192.168.1.2" in refused, "makes private data public" in refused) == (True, True)
        cli.ok(*delegate, "--yes")
        assert in_public(cluster) == {("home.shop.test", "ns.home.shop.test"), ("ns.home.shop.test", "192.168.1.2")}

        # A record at the name server's name replaces the glue.
        assert "A 192.168.1.3" in cli.fails("record", "set", "ns.home.shop.test", "A", "192.168.1.3")
        cli.ok("record", "add", "tv.home.shop.test", "A", "192.168.1.3")


@CLOUDS
def test_public_parent_that_comes_later_does_not_delegate_a_lan_child(provider: str) -> None:
    with run_with_public_zone(provider, has_zone=False) as (cluster, cli):
        cli.ok("zone", "create", "shop.test", "--provider", "hosted", "--name-server", "ns.shop.test=192.168.1.2")
        cli.ok("zone", "create", "home.shop.test", "--provider", "hosted")
        cli.ok("zone", "create", "shop.test", "--name", "public", "--zone-class", "public")
        assert in_public(cluster) == set()
        assert Line("shop.test", "home.shop.test", "NS", "ns.shop.test") in settle(cluster)
        assert "NotDelegated" not in cli.ok("get", "zone", "home.shop.test", "-o", "yaml")

        cli.ok("zone", "set", "home.shop.test", "--delegation-ttl", "60", "--yes")
        assert in_public(cluster) == set()
        cli.ok("zone", "set", "home.shop.test", "--delegate", "--yes")
        assert in_public(cluster) == set()
        cli.ok("zone", "set", "home.shop.test", "--reachable-from=default", "--yes")
        assert in_public(cluster) == {("home.shop.test", "ns.shop.test")}


@CLOUDS
def test_names_of_a_deleted_lan_child_reach_the_public_parent_only_after_a_question(provider: str) -> None:
    with run_with_public_zone(provider) as (cluster, cli):
        cli.ok("zone", "create", "home.shop.test", "--provider", "hosted", "--name-server", "router.lan")
        add_ingress(cluster, "nas.home", "internal", "192.168.1.20")
        assert in_public(cluster) == set()
        delete = ("zone", "delete", "home.shop.test", "--with-records", "--force")
        assert "+ nas.home" not in cli.ok(*delete, "--dry-run")
        cli.ok("zone", "sources", "public", "--exclude-network=none")
        refused = cli.run(*delete)
        assert (refused.code, "+ nas.home.shop.test 300 A 192.168.1.20" in refused.stdout) == (1, True)
        assert in_public(cluster) == set()
        cli.ok(*delete, stdin="y\n")
        assert in_public(cluster) == {("nas.home.shop.test", "192.168.1.20")}


@CLOUDS
def test_move_and_new_public_zone_warn_of_private_addresses(provider: str) -> None:
    with run_with_public_zone(provider, has_zone=False) as (cluster, cli):
        cli.ok("zone", "create", "shop.test", "--provider", "hosted", "--name-server", "ns.shop.test=10.0.0.53")
        cli.ok("record", "add", "nas.lab.shop.test", "A", "10.0.0.5")
        add_ingress(cluster, "wiki", "internal", "10.0.0.20")
        settle(cluster)
        move = cli.run("zone", "move", "shop.test", "--zone-class", "public", "--dry-run").stderr
        assert "nas.lab.shop.test A 10.0.0.5" in move
        assert "wiki.shop.test A 10.0.0.20" in move
        assert "nas.lab.shop.test A 10.0.0.5" in cli.fails("zone", "create", "lab.shop.test", "--zone-class=public")

        # The Ingress stays in the hosted Zone. The public Zone gets it only with a selector and private addresses.
        cli.ok("zone", "create", "shop.test", "--name=public", "--zone-class=public")
        assert in_public(cluster) == set()
        select = ("zone", "sources", "public", "--select=all")
        assert "wiki" not in cli.ok(*select, "--dry-run")
        assert "wiki.shop.test A 10.0.0.20" in cli.fails(*select, "--exclude-network=none")


@CLOUDS
def test_included_zone_reaches_a_public_zone_only_as_confirmed(provider: str, tmp_path: Path) -> None:
    with run_with_public_zone(provider) as (cluster, cli):
        cli.ok(*SET_UP[2].split())
        assert "present and future names" in cli.fails("zone", "include", "public", "lan")
        cli.ok("record", "add", "nas.shop.test", "A", "10.0.0.5", "192.0.2.5", "--zone", "lan")
        cli.ok("record", "add", "www.shop.test", "A", "10.0.0.6", "--zone", "lan")
        cli.ok("record", "add", "www.shop.test", "A", "192.0.2.6", "--zone", "public")

        manifest = tmp_path / "zone.yaml"
        manifest.write_text(to_yaml(View(cluster, "public", "shop.test", provider).zone(include={"name": "lan"})))
        plan = cli.run("plan", "-f", str(manifest)).stdout
        assert ("wider audience" in plan, "gets private" in plan, "+ nas.shop.test 300 A 10.0.0.5" in plan) == (
            True,
            False,
            False,
        )

        cli.ok("zone", "sources", "public", "--exclude-network", "private")
        included = cli.run("zone", "include", "public", "lan", "--yes").stderr
        assert ("gets private" in included, "excludeNetworks excludes 10.0.0.5" in included) == (False, True)
        assert in_public(cluster) == {("nas.shop.test", "192.0.2.5"), ("www.shop.test", "192.0.2.6")}
        assert "excludeNetworks excludes 10.0.0.5" in cli.ok("describe", "zone", "public")

        assert "nas.shop.test A 10.0.0.5" in cli.fails("zone", "sources", "public", "--exclude-network", "none")
        cli.ok("zone", "sources", "public", "--exclude-network", "none", "--yes")
        assert "www.shop.test A 10.0.0.6" in cli.fails("record", "delete", "www.shop.test", "A", "--zone", "public")
        assert [value for _, value in in_public(cluster) if is_private_address(value)] == ["10.0.0.5"]


def test_ds_records_get_a_sentence() -> None:
    with run_with_public_zone("route53") as (_, cli):
        cli.ok("zone", "create", "lab.shop.test", "--provider", "hosted", "--name-server", "ns.example.net")
        assert "gets the DS records of lab.shop.test" in cli.ok("dnssec", "enable", "lab.shop.test")
        assert "loses the generated DS" in cli.ok("dnssec", "disable", "lab.shop.test", "--dry-run")


def test_deleting_a_record_asks_before_its_private_successor_becomes_public() -> None:
    with run_with_public_zone("cloudflare") as (cluster, cli):
        cli.ok("zone", "sources", "public", "--exclude-network=none")
        cli.ok("record", "add", "wiki.shop.test", "A", "192.0.2.1")
        add_ingress(cluster, "wiki", "internal", "10.0.0.20")
        settle(cluster)
        assert "wiki.shop.test A 10.0.0.20" in cli.fails("record", "delete", "wiki.shop.test", "A")
        assert "wiki.shop.test A 10.0.0.20" in cli.fails("record", "set", "wiki.shop.test", "A", "--disable")

        cli.ok("zone", "create", "lab.shop.test", "--provider=hosted", "--name-server=ns.lab.shop.test=192.168.1.2")
        cli.ok("record", "set", "ns.lab.shop.test", "A", "192.0.2.9")
        cli.ok("zone", "set", "lab.shop.test", "--delegate", "--reachable-from=default", "--yes")
        assert "ns.lab.shop.test A 192.168.1.2" in cli.fails("record", "delete", "ns.lab.shop.test", "A")
        assert not any(is_private_address(value) for _, value in in_public(cluster) if value[0].isdigit())


def test_parent_does_not_take_the_delegation_of_a_lan_child_to_a_cloud() -> None:
    with run_with_public_zone("cloudflare", has_zone=False) as (cluster, cli):
        cli.ok("zone", "create", "shop.test", "--provider=hosted", "--name-server=ns.example.net")
        cli.ok("zone", "create", "iot.shop.test", "--provider=hosted", "--name-server=router.lan", "--yes")
        move = ("zone", "move", "shop.test", "--zone-class=public", "--yes")
        assert "iot.shop.test is on a private network" in cli.fails(*move)
        cli.ok("zone", "set", "iot.shop.test", "--name-server=ns.example.net", "--yes")
        cli.ok("zone", "set", "iot.shop.test", "--reachable-from=default", "--yes")
        settle(cluster)
        cli.ok(*move)
        cli.ok("zone", "create", "lab.shop.test", "--provider=hosted", "--name-server=router.lan", "--yes")
        asking = View(cluster, "lab.shop.test", "cam.shop.test").zone(delegation={}, reachableFrom="PrivateNetwork")
        asking["metadata"]["name"], asking["spec"]["zoneClassRef"]["name"] = "cam", "iot.shop.test"
        cluster.apply(asking)
        settle(cluster)
        at_cloud = {name for _, records in cluster.backends["cloudflare"].zones() for name, _, _, _ in records}
        assert at_cloud == {"iot.shop.test"}


def test_preview_says_that_a_delegation_will_fail_or_that_the_guard_will_block() -> None:
    with run_with_public_zone("cloudflare") as (_, cli):
        create = ("zone", "create", "home.shop.test", "--provider=hosted", "--name-server=ns.home.shop.test=127.0.0.1")
        assert "cannot delegate" in cli.fails(*create, "--delegate", "--yes")
        cli.ok("zone", "create", "lab.shop.test", "--provider=hosted", "--name-server=ns.lab.shop.test=192.0.2.53")
        loopback = ("zone", "set", "lab.shop.test", "--name-server=ns.lab.shop.test=127.0.0.1", "--dry-run")
        assert "will not follow" in cli.ok(*loopback)

        cli.ok(*SET_UP[2].split())
        for number in range(4):
            cli.ok("record", "add", f"h{number}.shop.test", "A", f"192.0.2.{number + 1}", "--zone=public")
        cli.ok("zone", "include", "lan", "public")
        cli.ok("zone", "set", "lan", "--change-guard=10", "--change-guard-min-records=1", "--yes")
        output = cli.fails("zone", "include", "lan", "none")
        assert ("change guard will block" in output, "dns-api zone confirm" in output) == (True, True)


def test_import_asks_unless_the_user_names_the_public_zone() -> None:
    with run_with_public_zone("cloudflare") as (cluster, cli):
        arguments, text = ("zone", "import", "-", "--origin=shop.test", "--apply"), "nas 300 A 10.0.0.5\n"
        assert cli.fails(*arguments, stdin=text).count("gets private addresses") == 1
        assert in_public(cluster) == set()
        assert "private" not in cli.run(*arguments, "--name=public", stdin=text).stderr
        assert in_public(cluster) == {("nas.shop.test", "10.0.0.5")}
        assert "private" not in cli.run(*arguments, stdin=text).stderr


@CLOUDS
def test_deletion_gives_no_name_to_a_waiting_record_set_while_the_zones_watch_lags(provider: str) -> None:
    with run_with_public_zone(provider) as (cluster, cli):
        cli.ok("record", "add", "www.shop.test", "A", "192.0.2.1")
        add_ingress(cluster, "www", "public", "192.0.2.66")  # The Ingress waits for the name.
        assert in_public(cluster) == {("www.shop.test", "192.0.2.1")}

        composed: list[object] = []
        cluster.listeners.append(lambda _event: composed.extend(each["spec"] for each in cluster.list(ZONE_UNITS)))
        lag_watches(
            cluster, lambda component, plural: (5.0, 5.0) if component in MANAGERS and plural == "zones" else (0.0, 0.0)
        )
        cli.ok("zone", "delete", "public", "--with-records", "--force", "--timeout=15m")
        assert composed
        assert "192.0.2.66" not in str(composed)


@pytest.mark.parametrize("name", ["_acme-challenge.nas", "_acme-challenge.a.b.nas"])
def test_deletion_shows_the_stand_ins_that_go_with_the_copy(name: str, tmp_path: Path) -> None:
    with run_with_public_zone("cloudflare") as (cluster, cli):
        preparation = (
            SET_UP[2],
            "zone include lan public",
            "record add *.shop.test A 10.0.0.5 --zone lan",
            f"record add {name}.shop.test TXT token --zone public",
        )
        row = Row(f"record delete {name}.shop.test TXT --zone public", "public", preparation=preparation)
        assert not list(compare(cluster, cli, row, tmp_path))


@CLOUDS
def test_preview_does_not_remove_what_the_provider_has_refused(provider: str, tmp_path: Path) -> None:
    with run_with_public_zone(provider) as (cluster, cli):
        cluster.backends[provider].set_addresses("shop.test", "legacy.shop.test", "192.0.2.2")
        add_ingress(cluster, "legacy", "public", "192.0.2.66")
        add_ingress(cluster, "www", "public", "192.0.2.67")
        assert in_public(cluster) == {("legacy.shop.test", "192.0.2.2"), ("www.shop.test", "192.0.2.67")}
        row = Row("zone sources public --select ingress-class=other", "public")
        assert not list(compare(cluster, cli, row, tmp_path))


@pytest.mark.parametrize("wildcard", ["*", "*.wild"])
def test_edits_of_a_wildcard_show_its_stand_ins(wildcard: str, tmp_path: Path) -> None:
    with run_with_public_zone("cloudflare") as (cluster, cli):
        challenge = wildcard.replace("*", "_acme-challenge.nas")
        preparation = (
            SET_UP[2],
            "zone include lan public",
            f"record add {challenge}.shop.test TXT token --zone public",
        )
        delete_public = "zone delete public --with-records --timeout=15m"
        rows = (
            Row(f"record add {wildcard}.shop.test A 10.0.0.5 --zone lan", "lan", preparation=preparation),
            Row(f"record set {wildcard}.shop.test A 10.0.0.6 --zone lan", "lan"),
            Row(f"record add {wildcard}.shop.test AAAA fd00::6 --zone lan", "lan"),
            Row(f"record delete {wildcard}.shop.test A --zone lan", "lan"),
            # The copy of the challenge outlasts the included Zone, so the stand-ins do too.
            Row(f"record add {wildcard}.shop.test A 10.0.0.7 --zone lan", "lan", preparation=(delete_public,)),
        )
        assert not [each for row in rows for each in compare(cluster, cli, row, tmp_path)]
