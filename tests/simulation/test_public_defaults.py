"""With default settings, a public zone gets nothing private, and loses nothing that it has published."""

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, cast

import pytest

from controllers.api.group import RECORD_SETS
from tests.simulation.public_zones import (
    EVERYONE,
    LAN_SERVER,
    LIVE,
    NEW,
    OLD,
    PRIVATE_NETWORK,
    PUBLIC_SERVER,
    SETTLE_S,
    add_parent,
    complaints,
    create_lan_child,
    expose,
    published,
    run,
    state_of,
    stored_spec,
)
from tests.simulator import faults
from tests.simulator.cluster import INTERNAL_GROUP, PRIMARY_PORT, Cluster, Object
from tests.simulator.resolver import proves_zone_cut
from tests.simulator.site import OTHER_TEAM, PLATFORM, SHOP, Change, View, manifest, only
from tests.support.advice import find_commands

pytestmark = pytest.mark.slow

REFUSED = "Refused/PrivateAddress"
LATER, OTHER_PUBLIC = "192.168.1.21", "198.51.100.21"


@contextmanager
def never_private(cluster: Cluster, provider: str) -> Iterator[None]:
    """Check after each write of a provider that its zones have no private address."""
    leaked: set[object] = set()

    def check() -> None:
        records = (record for _, each in cluster.backends[provider].zones() for record in each)
        leaked.update(
            each for each in records if any(part in each[3] for part in ("192.168.", "10.0.", "127.0.", "fd00:"))
        )

    with faults.after_provider_write(cluster, provider, check):
        yield
    assert leaked == set()


def settle(cluster: Cluster) -> None:
    cluster.world.sleep(SETTLE_S)


def prepare_primary(cluster: Cluster, address: str) -> None:
    """Let the RFC 2136 server have shop.test, with a name server inside the zone."""
    text = f"$TTL 300\n@ SOA ns1 hostmaster 1 3600 600 86400 60\n@ NS ns1\nns1 A {address}\n"
    cast(Any, cluster.backends["rfc2136"]).backend.add_zone("shop.test", text)


def connect_primary(cluster: Cluster, address: str = PUBLIC_SERVER) -> View:
    prepare_primary(cluster, address)
    view = View(cluster, "shop", "shop.test", "rfc2136")
    cluster.apply(view.zone_class(), view.zone(allowedRecordSets=EVERYONE))
    return view


def lan_child(cluster: Cluster, **spec: object) -> Object:
    child = View(cluster, "home", "home.shop.test")
    zone_class = child.zone_class()
    zone_class["spec"]["parameters"]["nameServers"][0]["addresses"] = [LAN_SERVER]
    zone_class["spec"]["deletionProtection"] = True
    cluster.apply(zone_class, child.zone(**spec))
    return child.zone()


def endpoint(hostname: str, **settings: object) -> Object:
    spec = {
        "hostnames": [hostname],
        "targets": [{"type": "IPAddress", "value": OLD}],
        "overrides": [{"hostname": hostname, **settings}],
    }
    return manifest("EndpointRecordSet", PLATFORM, hostname, spec, "endpoint.dns.appthrust.io/v1alpha1")


# Private addresses of sources


@pytest.mark.parametrize("provider", ["cloudflare", "route53", "rfc2136"])
def test_public_zone_takes_only_the_public_addresses_of_sources_that_are_there_first(provider: str) -> None:
    with run(provider) as (cluster, _), never_private(cluster, provider):
        expose(cluster, "nas.shop.test", NEW)
        expose(cluster, "local.shop.test", "127.0.0.1")
        expose(cluster, "both.shop.test", OLD, NEW, "fd00::1")
        settle(cluster)
        parent = connect_primary(cluster) if provider == "rfc2136" else add_parent(cluster, provider)
        settle(cluster)
        assert [state_of(cluster, f"{each}.shop.test") for each in ("nas", "local", "both")] == [REFUSED, REFUSED, LIVE]
        assert published(parent, "both") == (OLD,)


def test_zone_that_is_applied_before_its_class_waits_with_private_addresses() -> None:
    with run() as (cluster, _):
        expose(cluster, "nas.shop.test", NEW)
        view = View(cluster, "shop", "shop.test")
        cluster.apply(view.zone())
        settle(cluster)
        cluster.apply(view.zone_class())
        settle(cluster)
        assert (published(view, "nas"), state_of(cluster, "nas.shop.test")) == ((), REFUSED)


def test_rfc2136_zone_on_a_lan_takes_private_addresses() -> None:
    with run("rfc2136") as (cluster, _):
        expose(cluster, "nas.shop.test", NEW)
        parent = connect_primary(cluster, LAN_SERVER)
        settle(cluster)
        assert published(parent, "nas") == (NEW,)


def connect_primary_with_outside_servers(cluster: Cluster, *servers: str) -> View:
    text = "$TTL 300\n@ SOA ns1 hostmaster 1 3600 600 86400 60\n" + "".join(f"@ NS {each}.\n" for each in servers)
    cast(Any, cluster.backends["rfc2136"]).backend.add_zone("shop.test", text)
    view = View(cluster, "shop", "shop.test", "rfc2136")
    cluster.apply(view.zone_class(), view.zone(allowedRecordSets=EVERYONE))
    settle(cluster)
    return view


@pytest.mark.parametrize(("server", "expected"), [("ns1.example.net", ()), ("ns1.home.arpa", (NEW,))])
def test_rfc2136_zone_with_servers_outside_it_is_public_unless_their_names_are_local(
    server: str, expected: tuple[str, ...]
) -> None:
    with run("rfc2136") as (cluster, _):
        expose(cluster, "nas.shop.test", NEW)
        assert published(connect_primary_with_outside_servers(cluster, server), "nas") == expected


def test_webhook_zone_is_public_until_its_owner_sets_the_value_that_the_refusal_names() -> None:
    with run("webhook") as (cluster, cli):
        with never_private(cluster, "webhook"):
            expose(cluster, "nas.shop.test", NEW)
            parent = add_parent(cluster, "webhook")
            settle(cluster)
        (refusal,) = (each for each in complaints(cli) if each["check"] == "hostnames")
        assert "set its spec.reachableFrom to PrivateNetwork" in json.dumps(refusal)
        cluster.apply(parent.zone(allowedRecordSets=EVERYONE, reachableFrom=PRIVATE_NETWORK))
        settle(cluster)
        assert published(parent, "nas") == (NEW,)

        # The zone is now like one that had the name before the default applied to it.
        cluster.apply(parent.zone(allowedRecordSets=EVERYONE))
        expose(cluster, "nas.shop.test", LATER)
        settle(cluster)
        assert published(parent, "nas") == (LATER,)
        (kept,) = (each for each in complaints(cli) if each["check"] == "privacy")
        assert "commit that setting before you rebuild" in kept["remedy"]
        cli.ok(*next(each for each in find_commands(kept["remedy"]) if "private-network" in each), "--yes")
        settle(cluster)
        assert "privacy" not in {each["check"] for each in complaints(cli)}


def test_second_domain_on_a_public_name_server_is_protected_like_the_first() -> None:
    with run() as (cluster, cli):
        cli.ok("zone", "create", "shop.test", f"--name-server=ns1.shop.test={PUBLIC_SERVER}")
        cli.ok("zone", "create", "blog.test", "--name-server=ns1.shop.test")
        expose(cluster, "grafana.blog.test", NEW)
        settle(cluster)
        assert state_of(cluster, "grafana.blog.test") == REFUSED
        refusal = cli.fails("zone", "create", "iot.blog.test", f"--name-server=ns1.iot.blog.test={LAN_SERVER}")
        assert f"ns1.iot.blog.test A {LAN_SERVER}" in refusal


PRIVATE_HOSTS = ("internal-k8s-admin-123.eu-west-1.elb.amazonaws.com", "localhost", "lb1.corp.internal")


def point_to(cluster: Cluster, hostname: str, target: str) -> None:
    expose(cluster, hostname, annotations={"external-dns.kubernetes.io/target": target})


@pytest.mark.parametrize(
    ("provider", "sources"), [("cloudflare", {}), ("route53", {}), ("cloudflare", {"excludeNetworks": ["private"]})]
)
def test_public_zone_takes_no_new_private_host_name(provider: str, sources: Object) -> None:
    with run(provider) as (cluster, _):
        parent = add_parent(cluster, provider, sources={"excludeNetworks": []})
        point_to(cluster, "old.shop.test", "lb0.corp.internal")
        settle(cluster)
        cluster.apply(parent.zone(allowedRecordSets=EVERYONE, sources=sources))
        settle(cluster)
        for number, target in enumerate(PRIVATE_HOSTS):
            point_to(cluster, f"new{number}.shop.test", target)
        point_to(cluster, "old.shop.test", "lb2.corp.internal")
        settle(cluster)
        assert {state_of(cluster, f"new{number}.shop.test") for number in range(len(PRIVATE_HOSTS))} == {REFUSED}
        labels = {each["spec"]["name"] for each in cluster.list(RECORD_SETS)}
        assert (labels, published(parent, "old", "CNAME")) == ({"old"}, ("lb2.corp.internal.",))


def test_public_zone_copies_no_new_private_data_that_was_written_by_hand() -> None:
    with run("cloudflare") as (cluster, cli):
        parent = add_parent(cluster, "cloudflare")
        lan = View(cluster, "lan", "shop.test", group=INTERNAL_GROUP)
        cluster.apply(lan.zone_class(), lan.zone(), lan.record_set(Change(PLATFORM, "old", NEW)))
        cluster.apply(parent.zone(include={"name": lan.name}, sources={"excludeNetworks": []}))
        settle(cluster)
        cluster.apply(parent.zone(include={"name": lan.name}))
        for record in (
            f"nas.shop.test A {NEW}",
            f"both.shop.test A {NEW} {OLD}",
            "wiki.shop.test CNAME wiki.corp.internal.",
        ):
            cli.ok("record", "add", *record.split(), f"--zone={lan.name}")
        cli.ok("record", "add", "mail.shop.test", "MX", "10 mail.lan.", f"--zone={lan.name}")
        cluster.apply(lan.record_set(Change(PLATFORM, "old", LATER)))
        settle(cluster)

        names = {each[0] for _, records in cluster.backends["cloudflare"].zones() for each in records}
        assert names.isdisjoint({"nas.shop.test", "wiki.shop.test", "mail.shop.test"})
        assert (published(parent, "both"), published(parent, "old")) == ((OLD,), (LATER,))
        included, kept = (each for each in complaints(cli) if each["check"] == "privacy")
        assert "a wider audience" in included["message"]
        assert "old.shop.test" in json.dumps(kept)


def test_doctor_finds_the_placeholder_of_the_guides_as_an_owner_id() -> None:
    with run("cloudflare") as (cluster, cli):
        view = View(cluster, "shop", "shop.test", "cloudflare")
        zone_class = view.zone_class()
        zone_class["spec"].setdefault("parameters", {})["ownership"] = {"mode": "Snapshot", "ownerID": "GENERATED_ID"}
        cluster.apply(zone_class, view.zone())
        settle(cluster)
        (finding,) = (each for each in complaints(cli) if each["check"] == "privacy")
        assert "openssl rand" in finding["remedy"]


def test_child_of_a_signed_secondary_zone_waits_until_the_primary_delegates_it() -> None:
    text = "$TTL 60\n@ SOA ns1 admin {serial} 30 30 86400 60\n@ NS ns1\nns1 A 203.0.113.53\n"
    key = "@ DNSKEY 257 3 15 l02Woi0iS8Aa25FQkUd9RMzZHJpBoRQwAQEX1SxZJA4=\n"
    with run() as (cluster, cli):
        cluster.primary.add_zone("sig.test", text.format(serial=1) + key)
        cli.ok(
            "zone",
            "create",
            "sig.test",
            f"--primary=127.0.0.1:{PRIMARY_PORT}",
            "--name-server=ns1.sig.test=203.0.113.53",
        )
        settle(cluster)
        created = cli.run("zone", "create", "apps.sig.test", "--name-server=ns1.sig.test")
        assert (created.code, "add NS records for it at the primary" in created.stderr) == (0, True)
        expose(cluster, "shop.apps.sig.test", OLD)
        cluster.world.sleep(2 * SETTLE_S)
        assert state_of(cluster, "shop.apps.sig.test") == "Waiting/NotDelegated"

        cluster.primary.add_zone("sig.test", text.format(serial=2) + key + "apps NS ns1\n")
        settle(cluster)
        assert state_of(cluster, "shop.apps.sig.test") == LIVE


def test_refusal_names_the_value_that_allows_private_addresses() -> None:
    with run("cloudflare") as (cluster, cli):
        parent = add_parent(cluster, "cloudflare")
        expose(cluster, "nas.shop.test", NEW)
        settle(cluster)
        (refusal,) = (each for each in complaints(cli) if each["check"] == "hostnames")
        assert "spec.sources.excludeNetworks to []" in refusal["remedy"]
        assert "excludeNetworks to []" in cli.ok("get", "events", "-o", "json")

        cli.ok("zone", "sources", "shop", "--exclude-network=none", "--yes")
        cli.ok("zone", "sources", "shop", "--default=ttl=60", "--yes")
        cli.ok("zone", "sources", "shop", "--default=none", "--yes")
        settle(cluster)
        assert (stored_spec(cluster, "shop")["sources"], published(parent, "nas")) == ({"excludeNetworks": []}, (NEW,))
        assert [each for each in complaints(cli) if each["check"] in ("hostnames", "privacy")] == []


def test_default_leaves_alone_what_the_owner_writes() -> None:
    with run("cloudflare") as (cluster, cli):
        parent = add_parent(cluster, "cloudflare", sources={"defaults": {"targets": [NEW]}})
        expose(cluster, "pending.shop.test")
        settle(cluster)
        cli.ok("record", "add", "nas.shop.test", "A", LATER)
        assert (published(parent, "pending"), published(parent, "nas")) == ((NEW,), (LATER,))

        expose(cluster, "pending.shop.test", LATER)  # The default target is no precedent for the source's own address.
        settle(cluster)
        assert (published(parent, "pending"), state_of(cluster, "pending.shop.test")) == ((), REFUSED)


def test_backup_addresses_and_hints_stay_private() -> None:
    with run("route53") as (cluster, _), never_private(cluster, "route53"):
        parent = add_parent(cluster, "route53")
        routing = {"healthChecks": ["tcp://:80"], "backup": [{"type": "IPAddress", "value": NEW}]}
        cluster.apply(endpoint("app.shop.test", options={"routing": routing}))
        cluster.apply(endpoint("web.shop.test", records=[{"type": "HTTPS", "rdata": [f"1 . ipv4hint={NEW}"]}]))
        settle(cluster)
        generated = json.dumps([each["spec"] for each in cluster.list(RECORD_SETS)])
        assert ("healthCheck" in generated, NEW in generated, published(parent, "web")) == (True, False, (OLD,))


@pytest.mark.parametrize("choice", ["private", "none"])
def test_published_private_address_follows_its_source_and_doctor_lists_it(choice: str) -> None:
    with run("cloudflare") as (cluster, cli):
        parent = add_parent(cluster, "cloudflare", sources={"excludeNetworks": []})
        expose(cluster, "nas.shop.test", NEW)
        settle(cluster)
        cli.ok("zone", "sources", "shop", "--exclude-network=default")
        faults.kill_everything(cluster)
        cluster.wait_until_healthy()
        expose(cluster, "nas.shop.test", LATER)
        expose(cluster, "new.shop.test", LATER)
        settle(cluster)
        assert (published(parent, "nas"), state_of(cluster, "nas.shop.test")) == ((LATER,), LIVE)
        assert (published(parent, "new"), state_of(cluster, "new.shop.test")) == ((), REFUSED)

        (finding,) = (each for each in complaints(cli) if each["check"] == "privacy")
        assert "nas.shop.test" in finding["message"]
        cli.ok(*next(each for each in find_commands(finding["remedy"]) if choice in each), "--yes")
        settle(cluster)
        assert published(parent, "nas") == (() if choice == "private" else (LATER,))
        assert [each for each in complaints(cli) if each["check"] == "privacy"] == []


def test_zone_that_becomes_public_keeps_its_private_addresses_through_a_split_and_a_handover() -> None:
    with run() as (cluster, cli):
        cli.ok("zone", "create", "shop.test", f"--name-server=ns1.shop.test={LAN_SERVER}")
        cli.ok("zone", "set", "shop.test", "--allow-all-namespaces", "--yes")
        expose(cluster, "nas.lab.shop.test", NEW)
        expose(cluster, "tv.shop.test", NEW, namespace=SHOP)
        settle(cluster)
        cli.ok("zone", "set", "shop.test", f"--name-server=ns1.shop.test={PUBLIC_SERVER}", "--yes")
        cli.ok("zone", "create", "lab.shop.test", f"--name-server=ns1.lab.shop.test={PUBLIC_SERVER}", "--yes")
        expose(cluster, "tv.shop.test", NEW, namespace=OTHER_TEAM)
        settle(cluster)
        cluster.delete(manifest("Ingress", SHOP, "tv.shop.test", {}, "networking.k8s.io/v1"))
        expose(cluster, "nas.lab.shop.test", LATER)
        settle(cluster)
        view = View(cluster, "shop.test", "shop.test")
        assert (view.answers("nas.lab"), view.answers("tv")) == (only(LATER), only(NEW))


def test_undelete_keeps_published_private_addresses() -> None:
    with run("cloudflare") as (cluster, cli):
        parent = add_parent(cluster, "cloudflare", sources={"excludeNetworks": []})
        cluster.patch(parent.zone_class(), {"spec": {"deletionProtection": True}})
        expose(cluster, "nas.shop.test", NEW)
        expose(cluster, "both.shop.test", NEW, OLD)
        settle(cluster)
        cli.ok("zone", "sources", "shop", "--exclude-network=default")
        cluster.delete(parent.zone())
        settle(cluster)
        cli.ok("zone", "undelete", "shop")
        settle(cluster)
        assert (published(parent, "nas"), published(parent, "both")) == ((NEW,), (NEW, OLD))


def test_public_zone_copies_no_new_private_address() -> None:
    with run("cloudflare") as (cluster, cli):
        parent = add_parent(cluster, "cloudflare", sources={"select": [{"kinds": ["Service"]}], "excludeNetworks": []})
        cli.ok(
            "zone", "create", "shop.test", "--name=lan", "--provider=hosted", f"--name-server=ns.shop.test={LAN_SERVER}"
        )
        expose(cluster, "nas.shop.test", NEW)
        cli.ok("zone", "include", "shop", "lan", "--yes")
        settle(cluster)
        cli.ok("zone", "sources", "shop", "--exclude-network=default")
        expose(cluster, "nas.shop.test", LATER)
        expose(cluster, "tv.shop.test", LATER)
        settle(cluster)
        assert (published(parent, "nas"), published(parent, "tv")) == ((LATER,), ())


# Private children


@pytest.mark.parametrize("provider", ["cloudflare", "rfc2136"])
def test_terminating_private_child_keeps_its_names_out_of_the_parent(provider: str) -> None:
    with run(provider) as (cluster, cli):
        parent = connect_primary(cluster) if provider == "rfc2136" else add_parent(cluster, provider)
        child = lan_child(cluster)
        settle(cluster)
        expose(cluster, "cam.home.shop.test", OLD)  # Its address is public, so only its name is at stake.
        settle(cluster)
        cluster.delete(child)
        expose(cluster, "later.home.shop.test", OLD)
        settle(cluster)
        assert (published(parent, "cam.home"), published(parent, "later.home")) == ((), ())
        assert state_of(cluster, "cam.home.shop.test") == "Frozen/ZoneDeleting"

        assert f"+ cam.home.shop.test 300 A {OLD}" in cli.ok("zone", "confirm", "home", "--yes")
        settle(cluster)
        assert (cluster.get(child), published(parent, "cam.home")) == (None, (OLD,))


def test_lan_child_does_not_inherit_the_filters_of_its_public_parent() -> None:
    with run("cloudflare") as (cluster, cli):
        add_parent(cluster, "cloudflare", sources={"select": [{"kinds": ["Service"]}], "excludeNetworks": ["private"]})
        settle(cluster)
        create_lan_child(cli)
        expose(cluster, "tv.home.shop.test", NEW)
        settle(cluster)
        assert View(cluster, "", "home.shop.test").answers("tv") == only(NEW)


def test_skip_public_parents_means_a_private_network() -> None:
    with run("cloudflare") as (cluster, cli):
        parent = add_parent(cluster, "cloudflare")
        with never_private(cluster, "cloudflare"):
            child = lan_child(cluster, delegation={"skipPublicParents": True})
            settle(cluster)
            assert (cluster.get(child) or {})["status"]["reachableFrom"] == PRIVATE_NETWORK
            cli.ok("zone", "set", "home", "--delegation-ttl=1h", "--yes", "--force", "--no-wait")
            settle(cluster)
        spec = stored_spec(cluster, "home")
        assert (spec["delegation"], spec["reachableFrom"]) == ({"ttl": 3600}, PRIVATE_NETWORK)

        assert "gets private addresses" in cli.fails("zone", "set", "home", "--delegate", "--force")
        cli.ok("zone", "set", "home", "--delegate", "--yes", "--force")
        assert published(parent, "ns-home.home") == (LAN_SERVER,)


def test_zone_with_public_name_servers_keeps_answering_above_a_lan_child() -> None:
    with run("rfc2136") as (cluster, cli), never_private(cluster, "rfc2136"):
        parent = connect_primary(cluster)
        expose(cluster, "tv.home.shop.test", OLD)
        settle(cluster)
        cli.ok("record", "add", "vpn.home.shop.test", "A", OLD)
        internal = (f"--server-group={INTERNAL_GROUP}", "--name-server=ns.shop.test=10.0.0.53")
        cli.ok("zone", "create", "shop.test", "--name=lan", "--provider=hosted", *internal)
        assert "is not delegated in the public zone" in create_lan_child(cli)
        expose(cluster, "tv.home.shop.test", OTHER_PUBLIC)
        expose(cluster, "new.home.shop.test", OLD)
        settle(cluster)
        assert [published(parent, f"{each}.home") for each in ("vpn", "tv", "new")] == [(OLD,), (OTHER_PUBLIC,), ()]
        assert (published(parent, "home", "NS"), state_of(cluster, "new.home.shop.test")) == ((), LIVE)


def test_parent_that_becomes_public_by_default_keeps_its_delegation() -> None:
    with run("rfc2136") as (cluster, cli):
        parent = connect_primary(cluster, LAN_SERVER)
        settle(cluster)
        create_lan_child(cli)
        cluster.backends["rfc2136"].set_addresses("shop.test", "ns1.shop.test", PUBLIC_SERVER)
        cluster.world.sleep(700)
        assert (cluster.get(parent.zone()) or {})["status"]["reachableFrom"] == "Internet"
        cli.ok("zone", "set", "home.shop.test", "--name-server=ns1.home.shop.test=192.168.1.54", "--yes")
        settle(cluster)
        assert published(parent, "ns1.home") == ("192.168.1.54",)


def test_private_child_that_is_there_first_is_not_delegated_while_the_parents_servers_are_unknown() -> None:
    with run("rfc2136") as (cluster, _), never_private(cluster, "rfc2136"):
        lan_child(cluster, delegation={}, reachableFrom=PRIVATE_NETWORK)
        settle(cluster)
        parent = connect_primary(cluster)
        settle(cluster)
        assert published(parent, "home", "NS") == ()


def test_parent_that_is_public_by_default_gets_private_glue_once_it_is_declared_private() -> None:
    with run("webhook") as (cluster, cli):
        parent = add_parent(cluster, "webhook")
        settle(cluster)
        (declare,) = find_commands(create_lan_child(cli))
        settle(cluster)
        assert published(parent, "ns1.home") == ()
        cli.ok(*declare, "--yes")
        cli.ok("zone", "set", "home.shop.test", "--delegate", "--yes")
        assert published(parent, "ns1.home") == (LAN_SERVER,)


# Second views


@pytest.mark.parametrize("way", ["command", "manifest"])
def test_second_view_does_not_stop_the_names_of_the_first(way: str) -> None:
    with run("cloudflare") as (cluster, cli), never_private(cluster, "cloudflare"):
        parent = add_parent(cluster, "cloudflare")
        expose(cluster, "www.shop.test", OLD, namespace=SHOP)
        expose(cluster, "nas.shop.test", NEW, namespace=SHOP)
        settle(cluster)
        lan = View(cluster, "lan", "shop.test")
        if way == "command":
            cli.ok(
                "zone",
                "create",
                "shop.test",
                "--name=lan",
                "--provider=hosted",
                f"--name-server=ns.shop.test={LAN_SERVER}",
            )
        else:
            cluster.apply(lan.zone_class(), lan.zone(allowedRecordSets=EVERYONE))
        faults.kill_everything(cluster)
        cluster.wait_until_healthy()
        expose(cluster, "www.shop.test", OTHER_PUBLIC, namespace=SHOP)
        expose(cluster, "new.shop.test", OLD, namespace=SHOP)
        settle(cluster)
        assert (published(parent, "www"), published(parent, "new")) == ((OTHER_PUBLIC,), (OLD,))
        assert (state_of(cluster, "www.shop.test"), state_of(cluster, "new.shop.test")) == (LIVE, LIVE)
        assert lan.answers("nas") == (only(NEW) if way == "command" else only())


def test_second_view_does_not_default_to_the_cloud_class_of_the_first() -> None:
    with run("cloudflare") as (cluster, cli):
        add_parent(cluster, "cloudflare")
        settle(cluster)
        assert "--name-server" in cli.fails("zone", "create", "shop.test", "--name=lan")
        cluster.apply(View(cluster, "hosted", "shop.test").zone_class())
        cli.ok("zone", "create", "shop.test", "--name=lan")
        assert stored_spec(cluster, "lan")["zoneClassRef"]["name"] == "hosted"


def test_public_second_view_gets_only_the_sources_that_are_chosen_for_it() -> None:
    with run("cloudflare") as (cluster, cli):
        cli.ok(
            "zone", "create", "shop.test", "--name=lan", "--provider=hosted", f"--name-server=ns.shop.test={LAN_SERVER}"
        )
        expose(cluster, "secret.shop.test", OLD)
        cloud = View(cluster, "cloud", "shop.test", "cloudflare")
        cluster.apply(cloud.zone_class())
        (choose,) = find_commands(cli.ok("zone", "create", "shop.test", "--name=cloud", "--zone-class=cloud"))
        expose(cluster, "www.shop.test", OLD, labels={"dns.appthrust.io/public": "true"})
        settle(cluster)
        assert (published(cloud, "secret"), published(cloud, "www")) == ((), (OLD,))
        assert View(cluster, "lan", "shop.test").answers("www") == only(OLD)
        cli.ok(*(each.replace("CLASS", "public") for each in choose))


def test_second_public_view_does_not_get_the_sources_of_a_lan_view() -> None:
    with run("cloudflare", "route53") as (cluster, cli):
        add_parent(cluster, "cloudflare")
        cli.ok(
            "zone", "create", "shop.test", "--name=lan", "--provider=hosted", f"--name-server=ns.shop.test={LAN_SERVER}"
        )
        cli.ok("zone", "sources", "lan", "--select=labels=view=lan")
        expose(cluster, "secret.shop.test", OLD, labels={"view": "lan"})
        second = View(cluster, "second", "shop.test", "route53")
        cluster.apply(second.zone_class())
        cli.ok("zone", "create", "shop.test", "--name=second", "--zone-class=second", "--timeout=600s")
        settle(cluster)
        assert (View(cluster, "lan", "shop.test").answers("secret"), published(second, "secret")) == (only(OLD), ())


def test_views_without_selectors_or_records_publish_nothing() -> None:
    with run("cloudflare") as (cluster, _):
        parent = add_parent(cluster, "cloudflare")
        settle(cluster)
        lan = View(cluster, "lan", "shop.test")
        cluster.apply(lan.zone_class(), lan.zone())
        settle(cluster)
        expose(cluster, "www.shop.test", OLD)
        settle(cluster)
        assert (cluster.list(RECORD_SETS), published(parent, "www")) == ([], ())
        assert state_of(cluster, "www.shop.test") == "Refused/AmbiguousZone"


# Children of a signed parent


def signed_parent(cluster: Cluster, **spec: object) -> View:
    parent = View(cluster, "corp", "corp.test", is_signed=True)
    cluster.apply(parent.zone_class(), parent.zone(**spec))
    settle(cluster)
    return parent


def denies_child(cluster: Cluster) -> bool:
    """Return whether the signed parent proves that lab.corp.test is no zone, which breaks the chain of trust."""
    return not proves_zone_cut(cluster.query(next(cluster.ready_servers("")), "lab.corp.test", "DS"))


@pytest.mark.parametrize("is_parent_first", [True, False], ids=["parent-first", "child-first"])
def test_signed_parent_delegates_a_child_on_its_name_servers(is_parent_first: bool) -> None:
    with run("cloudflare") as (cluster, cli):
        cloud = View(cluster, "cloud", "corp.test", "cloudflare")
        child = View(cluster, "lab", "lab.corp.test")
        zone_class = child.zone_class()
        zone_class["spec"]["parameters"]["nameServers"][0]["addresses"] = [LAN_SERVER]
        steps: list[Callable[[], object]] = [
            lambda: signed_parent(cluster),
            lambda: cluster.apply(zone_class, child.zone()),
        ]
        with never_private(cluster, "cloudflare"):
            cluster.apply(cloud.zone_class(), cloud.zone())
            for step in steps if is_parent_first else reversed(steps):
                step()
                settle(cluster)
            expose(cluster, "x.lab.corp.test", NEW)
            settle(cluster)
        stored = cluster.get(child.zone()) or {}
        assert (denies_child(cluster), state_of(cluster, "x.lab.corp.test")) == (False, LIVE)
        assert ("delegation" in stored["spec"], stored["status"]["reachableFrom"]) == (False, PRIVATE_NETWORK)
        assert published(cloud, "lab", "NS") == ()

        cli.ok("zone", "delete", "lab", "--yes", "--force", "--with-records", "--timeout=60s")
        assert [each["spec"]["name"] for each in cluster.list(RECORD_SETS) if each["spec"]["type"] == "NS"] == []


def test_hand_written_ns_records_replace_the_signed_parents_own() -> None:
    with run() as (cluster, _):
        parent, child = signed_parent(cluster), View(cluster, "lab", "lab.corp.test")
        cluster.apply(child.zone_class(), child.zone())
        settle(cluster)
        denials = []
        cluster.zone_listeners.append(lambda *_: denials.append(denies_child(cluster)))
        by_hand = parent.record_set(Change(PLATFORM, "lab", "ns-lab.lab.corp.test", "NS"))
        cluster.apply(by_hand)
        cluster.world.sleep(400)
        assert [each["metadata"]["name"] for each in cluster.list(RECORD_SETS)] == [by_hand["metadata"]["name"]]
        assert (bool(denials), any(denials)) == (True, False)
        assert "ManuallyDelegated" in json.dumps(cluster.get(child.zone()))


def test_child_that_a_signed_parent_may_not_delegate_is_not_live() -> None:
    with run() as (cluster, cli):
        child = View(cluster, "lab", "lab.corp.test", namespace=SHOP)
        cluster.apply(child.zone_class(), child.zone())
        expose(cluster, "x.lab.corp.test", OLD, namespace=SHOP)
        settle(cluster)
        parent = signed_parent(cluster)
        assert (denies_child(cluster), state_of(cluster, "x.lab.corp.test")) == (True, "Waiting/NotDelegated")
        assert "so validation fails" in cli.ok("get", "endpointrecordsets", "-A", "-o", "json")

        grant = {"namespaces": {"from": "All"}, "records": [{"name": {"pattern": "lab"}, "types": ["NS"]}]}
        cluster.apply(parent.zone(allowedRecordSets=[grant]))
        settle(cluster)
        assert (denies_child(cluster), state_of(cluster, "x.lab.corp.test")) == (False, LIVE)


def test_lan_child_on_the_servers_of_a_parent_that_is_public_by_default_gets_a_warning() -> None:
    with run() as (cluster, cli):
        add_parent(cluster, "hosted")
        settle(cluster)
        assert "--server-group" in create_lan_child(cli)
        assert (
            "--server-group"
            not in cli.run("zone", "create", "trial.test", "--name-server=ns.trial.test=127.0.0.1").stderr
        )


@pytest.mark.parametrize("is_public_first", [True, False])
def test_private_zone_beside_any_public_zone_asks_once_and_doctor_lists_it(is_public_first: bool) -> None:
    public = ("zone", "create", "shop.test", f"--name-server=ns1.shop.test={PUBLIC_SERVER}")
    private = ("zone", "create", "home.test", f"--name-server=ns1.home.test={LAN_SERVER}")
    first, second = (public, private) if is_public_first else (private, public)
    with run() as (cluster, cli):
        cli.ok("zone", "create", "trial.test", "--name-server=ns.trial.test=127.0.0.1")
        cli.ok(*first)
        refusal = cli.fails(*second)
        assert "also answer for the private Zone platform/home.test" in refusal
        assert "trial.test" not in refusal
        cli.ok(*second, "--yes")
        cli.ok("zone", "create", "blog.test", "--name-server=ns1.shop.test")
        settle(cluster)
        assert [each["subject"] for each in complaints(cli) if each["check"] == "privacy"] == ["platform/home.test"]
