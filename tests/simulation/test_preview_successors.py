"""The preview of a deletion shows the waiting RecordSet that then gets the name, even in a zone without relatives."""

from pathlib import Path

import pytest

from tests.simulator.cluster import Features, run_cluster
from tests.simulator.published import SETTLE_S, find_wrong_lines, read_published
from tests.simulator.site import HOSTED, OTHER_TEAM, PLATFORM, SHOP, Change, Site, create_namespaces, only
from tests.support.objects import to_yaml

pytestmark = pytest.mark.slow

SUCCESSORS = {
    "same-tenant": (SHOP, "192.0.2.20", "A"),
    "other-tenant": (OTHER_TEAM, "192.0.2.20", "A"),
    "other-type": (SHOP, "target.example.net", "CNAME"),
    "other-tenant-and-type": (OTHER_TEAM, "2001:db8::20", "AAAA"),
}
"""For each name at which the shop has an A record: the author, the value and the type of the RecordSet that waits."""


@pytest.mark.parametrize("provider", [HOSTED, "route53", "cloudflare", "rfc2136", "webhook"])
@pytest.mark.parametrize("removal", ["delete", "disable", "plan"])
def test_preview_shows_the_record_set_that_gets_a_freed_name(provider: str, removal: str, tmp_path: Path) -> None:
    with run_cluster(Features(providers={provider} - {HOSTED})) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "shop", provider)
        site.create()
        view, cli = site.public, cluster.cli.in_namespace(SHOP)
        grant = {
            "namespaces": {"from": "All"},
            "records": [{"name": {"pattern": ".*"}, "types": ["A", "AAAA", "CNAME"]}],
        }
        cluster.apply(view.zone(allowedRecordSets=[grant]))
        names = {("ns-0" if provider == HOSTED else provider, site.domain): view.name}
        problems = []
        for label, (author, value, rdtype) in SUCCESSORS.items():
            holder = view.record_set(Change(SHOP, label, "192.0.2.10"))
            cluster.apply(holder)
            view.wait_for(label, "192.0.2.10")
            waiting = view.record_set(Change(author, label, value, rdtype))
            waiting["metadata"]["name"] += "-waiting"
            cluster.apply(waiting)
            cluster.world.sleep(SETTLE_S)
            before = read_published(cluster, names)

            record = (f"{label}.{site.domain}", "A", f"--zone={PLATFORM}/{view.name}")
            if removal == "plan":
                holder["spec"]["disabled"] = True
                (tmp_path / "disabled.yaml").write_text(to_yaml(holder))
                preview = cli.run("plan", "-f", str(tmp_path / "disabled.yaml")).stdout
                cluster.apply(holder)
            else:
                command = (
                    ("record", "delete", *record) if removal == "delete" else ("record", "set", *record, "--disable")
                )
                preview = cli.ok(*command, "--dry-run")
                cli.ok(*command, "--yes")
            cluster.world.sleep(SETTLE_S)

            after = read_published(cluster, names)
            assert value in {each.value for each in after - before}
            if removal == "plan":
                problems += [] if value in preview else [f"{label}: {preview}"]
            else:
                problems += find_wrong_lines(preview, view.name, before, after, lambda _: False)
        assert not problems, "\n".join(problems)


@pytest.mark.parametrize("provider", ["cloudflare", "webhook"])
def test_deletion_asks_before_another_tenant_gets_the_name_for_a_private_address(provider: str) -> None:
    with run_cluster(Features(providers={provider})) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "shop", provider)
        site.create()
        view, cli = site.public, cluster.cli.in_namespace(SHOP)
        cluster.patch(view.zone(), {"spec": {"reachableFrom": "Internet"}})
        cluster.apply(view.record_set(Change(SHOP, "www", "192.0.2.10")))
        view.wait_for("www", "192.0.2.10")
        cluster.apply(view.record_set(Change(OTHER_TEAM, "www", "10.0.0.20")))
        cluster.world.sleep(SETTLE_S)

        assert "www.shop.test A 10.0.0.20" in cli.fails("record", "delete", "www.shop.test", "A")


@pytest.mark.parametrize("provider", [HOSTED, "webhook"])
def test_preview_shows_the_record_set_that_gets_a_freed_quota(provider: str) -> None:
    with run_cluster(Features(providers={provider} - {HOSTED})) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "shop", provider)
        site.create()
        site.limit(1)
        view, cli = site.public, cluster.cli.in_namespace(SHOP)
        cluster.apply(view.record_set(Change(SHOP, "www", "192.0.2.10")))
        view.wait_for("www", "192.0.2.10")
        cluster.apply(view.record_set(Change(SHOP, "blog", "192.0.2.20")))
        cluster.world.sleep(SETTLE_S)

        assert "+ blog.shop.test 60 A 192.0.2.20" in cli.ok("record", "delete", "www.shop.test", "A", "--dry-run")
        cli.ok("record", "delete", "www.shop.test", "A")
        view.wait_for("blog", "192.0.2.20")


@pytest.mark.parametrize("provider", [HOSTED, "route53", "cloudflare", "rfc2136", "webhook"])
@pytest.mark.parametrize("removal", [("delete",), ("set", "--disable")], ids=["delete", "disable"])
def test_removal_asks_before_a_freed_quota_publishes_a_private_address(provider: str, removal: tuple[str, ...]) -> None:
    with run_cluster(Features(providers={provider} - {HOSTED})) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "shop", provider)
        site.create()
        site.limit(1)
        view, cli = site.public, cluster.cli.in_namespace(SHOP)
        cluster.patch(view.zone(), {"spec": {"reachableFrom": "Internet"}})
        cluster.apply(view.record_set(Change(SHOP, "www", "192.0.2.10")))
        view.wait_for("www", "192.0.2.10")
        cluster.apply(view.record_set(Change(SHOP, "nas", "10.0.0.20")))
        cluster.world.sleep(SETTLE_S)

        assert "nas.shop.test A 10.0.0.20" in cli.fails("record", *removal, "www.shop.test", "A")
        assert view.answers("www") == only("192.0.2.10")


@pytest.mark.parametrize(("address", "asks"), [("10.0.0.20", True), ("192.0.2.20", False)])
def test_deletion_in_an_included_zone_asks_only_for_a_private_successor(address: str, asks: bool) -> None:
    with run_cluster(Features(providers={"cloudflare"})) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "shop", "cloudflare", internal=True)
        site.create()
        public, internal = site.views
        cluster.apply(internal.zone(), public.zone(include={"name": internal.name}, sources={"excludeNetworks": []}))
        cluster.apply(internal.record_set(Change(PLATFORM, "www", "192.0.2.10")))
        public.wait_for("www", "192.0.2.10")
        waiting = internal.record_set(Change(PLATFORM, "www", address))
        waiting["metadata"]["name"] += "-waiting"
        cluster.apply(waiting)
        cluster.world.sleep(SETTLE_S)

        result = cluster.cli.run("record", "delete", "www.shop.test", "A", f"--zone={PLATFORM}/{internal.name}")
        cluster.world.sleep(SETTLE_S)

        assert (result.code != 0, public.answers("www")) == (asks, only("192.0.2.10" if asks else address))
