"""The trial of a migration and `plan` predict what the manager then does with sources."""

import json
import re
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, cast
from unittest.mock import AsyncMock

import pytest
import yaml

from controllers.api.group import ZONES
from controllers.apps.source.writer import EndpointWriter
from dns_api.operations.imports.external_dns.values import declared_objects
from dns_api.operations.read.tracking import derive_owner_id
from lib.kube.errors import KubeError
from lib.kube.objects import ObjectKey
from tests.dns_api.cli.command import Cli
from tests.simulation.migration import DOMAIN, Migration, entry
from tests.simulation.site_setups import features
from tests.simulation.tracked_zones import publications
from tests.simulator.backends import WEBHOOK_PORT
from tests.simulator.cluster import Object, run_cluster
from tests.simulator.promises import QUIET_S
from tests.simulator.site import OTHER_TEAM, PLATFORM, SHOP, Change, View, create_namespaces
from tests.support.advice import follow_advice
from tests.support.objects import new_namespace

pytestmark = pytest.mark.slow

OLD, NEW, THEIRS = "192.0.2.21", "192.0.2.31", "192.0.2.22"
TYPES = ("A", "CNAME", "TXT")


def ingress(label: str, target: str, namespace: str = SHOP, **settings: str) -> Object:
    annotations = {
        f"external-dns.kubernetes.io/{name.replace('_', '-')}": text
        for name, text in {"target": target, **settings}.items()
    }
    metadata = {"namespace": namespace, "name": label, "annotations": annotations}
    spec = {"rules": [{"host": f"{label}.{DOMAIN}"}]}
    return {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec}


def dns_endpoint(name: str, hostname: str, kind: str, target: str) -> Object:
    spec = {"endpoints": [{"dnsName": hostname, "recordType": kind, "targets": [target]}]}
    metadata = {"namespace": OTHER_TEAM, "name": name}
    return {"apiVersion": "externaldns.k8s.io/v1alpha1", "kind": "DNSEndpoint", "metadata": metadata, "spec": spec}


@contextmanager
def migrating(provider: str = "route53", source: str = "ingress") -> Iterator[Migration]:
    with run_cluster(replace(features(provider), sources=frozenset({"ingress", source}))) as cluster:
        create_namespaces(cluster)
        yield Migration(cluster, provider)


@pytest.mark.parametrize("provider", ["route53", "cloudflare"])
def test_switch_takes_over_only_what_the_trial_found_to_be_ours(provider: str) -> None:
    with migrating(provider) as zone:
        owners = dict.fromkeys(("same", "ttl", "moved", "split", "orphan"), "blue")
        for label, owner in (owners | {"green": "green", "manual": "", "claimed": ""}).items():
            zone.add(label, OLD, owner)
        zone.apply(
            *(ingress(each, OLD) for each in ("same", "new", "green", "manual", "claimed", "split")),
            *(ingress("ttl", OLD, ttl="60"), ingress("moved", THEIRS), ingress("split", THEIRS, OTHER_TEAM)),
        )
        adopt = ("--adopt", f"claimed.{DOMAIN}", "--adopt", "green.*")
        outcomes = zone.outcomes(*adopt)
        assert outcomes == {
            **dict.fromkeys(("same", "claimed", "split", "orphan"), "identical"),
            "new": "would be created",
            **dict.fromkeys(("ttl", "moved"), "would change"),
            **dict.fromkeys(("green", "manual"), "someone else's"),
        }
        assert zone.run(*adopt).code == 3

        zone.switch(*adopt)
        assert {each for each in outcomes if zone.addresses(each) != {OLD}} == {"moved"}
        zone.apply(*(ingress(each, NEW) for each in outcomes))
        assert {each for each in outcomes if zone.addresses(each) != {NEW}} == {"green", "manual"}

        answers = list(map(zone.addresses, outcomes))
        zone.cluster.cli.ok("zone", "delete", DOMAIN, "--keep-records", "--yes")
        assert list(map(zone.addresses, outcomes)) == answers


@pytest.mark.parametrize("provider", ["route53", "cloudflare"])
@pytest.mark.parametrize("published", ["10.0.0.20", OLD])
def test_values_allow_private_addresses_only_if_the_zone_has_them(provider: str, published: str) -> None:
    with migrating(provider) as zone:
        zone.add("nas", published, "blue")
        zone.apply(ingress("nas", published), ingress("unpublished", "10.0.0.22"))
        (values,) = yaml.safe_load(zone.run("-o", "values").stdout)["zones"]
        assert values.get("sources", {}).get("excludeNetworks") == (None if published == OLD else [])

        zone.switch()
        assert (zone.addresses("nas"), bool(zone.addresses("unpublished"))) == ({published}, published != OLD)


def test_second_switch_imports_once_what_external_dns_wrote_after_the_rollback() -> None:
    with migrating() as zone:
        roll_back = partial(zone.cluster.cli.ok, "zone", "delete", DOMAIN, "--keep-records", "--yes")
        zone.add("changed", OLD, "blue")
        zone.apply(ingress("changed", OLD), ingress("ours", OLD))
        zone.switch()
        roll_back()
        zone.backend.set_addresses(DOMAIN, f"changed.{DOMAIN}", THEIRS)
        zone.add("added", OLD, "blue")
        zone.apply(ingress("changed", THEIRS, ttl="60"), ingress("added", OLD))
        labels = ("added", "changed", "ours")
        assert zone.outcomes() == dict.fromkeys(labels, "identical")
        assert zone.run().code == 0
        zone.switch()
        zone.apply(*(ingress(each, NEW) for each in labels))
        assert list(map(zone.addresses, labels)) == [{NEW}] * 3

        (old,) = zone.cluster.list(ZONES)
        roll_back()
        zone.add("forged", OLD, "blue")
        again = {key: old[key] for key in ("apiVersion", "kind", "spec")}
        zone.apply(again | {"metadata": {"namespace": PLATFORM, "name": DOMAIN}}, ingress("forged", NEW))
        zone.apply(ingress("added", OLD))
        assert zone.addresses("forged") == zone.addresses("added") == {OLD}


@pytest.mark.parametrize("is_uninstalled", [False, True])
def test_new_values_make_a_zone_that_stayed_import_once_more(is_uninstalled: bool) -> None:
    with migrating("cloudflare") as zone:
        zone.switch()
        zone.add("late", OLD, "blue")
        zone.apply(ingress("late", NEW))
        assert zone.addresses("late") == {OLD}
        if is_uninstalled:
            zone.cluster.remove_managers()
            zone.cluster.cli.ok("uninstall")
        zone.switch()
        if is_uninstalled:
            zone.cluster.restore_managers()
        zone.cluster.world.sleep(60)
        assert zone.addresses("late") == {NEW}
        zone.add("forged", OLD, "blue")
        zone.apply(ingress("forged", NEW))
        assert zone.addresses("forged") == {OLD}


def test_uninstall_lists_the_records_that_external_dns_will_not_maintain() -> None:
    def listed(environment: dict[str, str]) -> list[list[str]]:
        output = Cli({**zone.cluster.cli.environment, **environment}).ok("uninstall")
        assert f"nothing updates manual.{DOMAIN}." in " ".join(output.split())
        return [line.replace(f".{DOMAIN}", "").split()[:4] for line in output.splitlines() if "owner=blue" in line]

    with migrating("cloudflare") as zone:
        for label in ("old", "retyped"):
            zone.add(label, OLD, "blue")
        zone.apply(ingress("old", OLD), ingress("retyped", OLD))
        zone.switch(flags=("--policy=upsert-only",))
        zone.apply(ingress("retyped", "lb.other.test"), gone := ingress("gone", NEW))
        zone.cluster.delete(gone)
        view = View(zone.cluster, DOMAIN, DOMAIN, "cloudflare")
        zone.apply(ingress("new", NEW), view.record_set(Change(PLATFORM, "manual", NEW)))
        zone.cluster.remove_managers()
        added = [["new", "A", "-", "a-new"], ["retyped", "CNAME", "-", "cname-retyped"], ["gone", "A", "-", "a-gone"]]
        assert listed(zone.environment) == added
        assert listed({"CLOUDFLARE_API_TOKEN": ""}) == [*added[:2], ["old", "A", "-", "a-old"]]


def test_zone_that_is_handed_back_keeps_its_records_and_entries() -> None:
    with migrating() as zone:
        for label in ("old", "retyped"):
            zone.add(label, OLD, "blue")
        zone.apply(ingress("old", OLD), ingress("retyped", OLD))
        zone.switch(flags=("--policy=sync",))
        zone.apply(ingress("new", NEW), ingress("retyped", "lb.other.test"))
        listed = Cli({**zone.cluster.cli.environment, **zone.environment}).ok("uninstall", "--dry-run")
        assert [f"a-{label}.{DOMAIN}" in listed for label in ("new", "old")] == [True, False]

        zone.cluster.cli.ok("zone", "delete", DOMAIN, "-n", PLATFORM, "--keep-records", "--force", "--yes")
        zone.cluster.world.sleep(QUIET_S)

        assert (zone.addresses("old"), zone.addresses("new")) == ({OLD}, {NEW})
        assert all(zone.values(f"a-{label}.{DOMAIN}", "TXT") for label in ("old", "retyped"))


def test_names_outside_the_domain_filter_are_left_to_the_cluster_that_shares_the_owner_id() -> None:
    with migrating() as zone:
        for label in ("www.eu", "www.us"):
            zone.add(label, OLD, "blue")
        flags = (f"--domain-filter=eu.{DOMAIN}",)
        assert zone.outcomes(flags=flags) == {"www.eu": "identical", "www.us": "someone else's"}
        zone.switch(flags=flags)
        (migrated,) = zone.cluster.list(ZONES)
        assert [each["name"] for each in migrated["status"]["ownership"]["orphans"]] == [f"www.eu.{DOMAIN}"]


def test_only_our_member_of_a_weighted_name_is_migrated() -> None:
    with migrating() as zone:
        for label, address, owner in (("api", OLD, "blue"), ("api", THEIRS, "green"), ("only", THEIRS, "green")):
            zone.add(label, address, owner, SetIdentifier=owner, Weight=50)
        zone.apply(ingress("api", OLD, set_identifier="blue", aws_weight="50"))
        foreign = dict.fromkeys(("api green", "only green"), "someone else's")
        assert zone.outcomes() == {"api blue": "identical", **foreign}
        assert zone.run().code == 0

        zone.switch()
        zone.apply(ours := ingress("api", NEW, set_identifier="blue", aws_weight="50"))
        assert zone.addresses("api") == {NEW, THEIRS}
        zone.cluster.delete(ours)
        zone.cluster.world.poll_until(lambda: zone.addresses("api") == {THEIRS}, lambda: "only the other member")


def test_refusal_gives_the_grant_for_a_new_weighted_name_of_another_cluster() -> None:
    with migrating() as zone:
        zone.switch()
        zone.add("api.eu", THEIRS, "green", SetIdentifier="green", Weight=50)
        zone.apply(ingress("api.eu", OLD, set_identifier="blue", aws_weight="50"))
        (refusal,) = publications(zone.cluster)
        follow_advice(zone.cluster.cli, refusal["fix"], "zone grant")
        zone.cluster.world.poll_until(lambda: zone.addresses("api.eu") == {OLD, THEIRS}, lambda: "both members")


def test_namespaces_that_share_a_weighted_name_keep_their_members() -> None:
    def member(namespace: str, address: str) -> Object:
        return ingress("api", address, namespace, set_identifier=namespace, aws_weight="50")

    with migrating() as zone:
        for namespace, address in ((SHOP, OLD), (OTHER_TEAM, THEIRS)):
            routing: Object = {"SetIdentifier": namespace, "Weight": 50}
            zone.add("api", address, **routing)
            zone._add_record(f"a-api.{DOMAIN}", "TXT", entry("blue", "api").replace(SHOP, namespace), routing)
            zone.apply(member(namespace, address))
        assert zone.outcomes() == {f"api {SHOP}": "identical", f"api {OTHER_TEAM}": "identical"}
        zone.switch()
        zone.apply(member(SHOP, NEW))
        assert zone.addresses("api") == {NEW, THEIRS}


def test_members_are_adopted_even_if_their_sources_are_reconciled_apart() -> None:
    def member(name: str, address: str) -> Object:
        return ingress(name, address, hostname=f"api.{DOMAIN}", set_identifier=name, aws_weight="50")

    with migrating() as zone:
        canary = "192.0.2.23"
        for name, address in (("stable", OLD), ("canary", canary)):
            zone.add("api", address, "blue", SetIdentifier=name, Weight=50)
        zone.apply(member("stable", OLD))
        zone.switch()
        assert zone.addresses("api") == {OLD, canary}
        zone.apply(member("canary", NEW))
        assert zone.addresses("api") == {OLD, NEW}


@pytest.mark.parametrize("flag", [f"--namespace={SHOP}", "--regex-domain-exclusion=^hid"])
def test_names_that_external_dns_filters_out_stay_unpublished(flag: str) -> None:
    with migrating() as zone:
        zone.apply(ingress("shown", OLD), ingress("hidden", OLD, OTHER_TEAM))
        assert zone.outcomes(flags=(flag,)) == {"shown": "would be created"}
        zone.switch(flags=(flag,))
        zone.apply(ingress("later", NEW))
        assert list(map(zone.addresses, ("shown", "hidden", "later"))) == [{OLD}, set(), {NEW}]


def test_values_that_would_replace_a_running_zone_are_withheld() -> None:
    with migrating() as zone:
        nginx, alb = ("--ingress-class=nginx",), ("--ingress-class=alb",)
        zone.switch(flags=nginx)
        assert zone.run("-o", "values", flags=nginx).code == 0
        for options, flags, effect in (
            ((), alb, "would get other values for spec.sources"),
            ((), (*nginx, "--txt-owner-id=green"), "would get other settings from ZoneClass"),
            (("-n", SHOP), nginx, "would be declared a second time"),
        ):
            result = zone.run("-o", "values", *options, flags=flags)
            assert (result.code, result.stdout) == (1, "")
            assert f"Zone {PLATFORM}/{DOMAIN} {effect}" in result.stderr
        assert zone.run(flags=alb).code == 3
        assert "- alb" in zone.run("-o", "values", "--waive", "existing-zones", flags=alb).stdout


def test_zone_of_another_domain_withholds_the_values_only_if_they_affect_it() -> None:
    with run_cluster(features("route53")) as cluster:
        create_namespaces(cluster)
        zone = Migration(cluster, "route53")
        cloud, hosted = View(cluster, "cloud", "other.example", "route53"), View(cluster, "lan", "lan.example")
        zone.apply(cloud.zone_class(), other := cloud.zone())
        flags = (f"--domain-filter={DOMAIN}",)
        assert zone.run("-o", "values", flags=flags).code == 0

        other["metadata"]["labels"] = {"helm.sh/chart": "dns-api-0.2.0"}
        zone.apply(other, hosted.zone_class(), hosted.zone())
        result = zone.run("-o", "values", flags=flags)
        assert "would be dropped from the release" in result.stderr
        assert "would lose its provider" in result.stderr


def test_site_moves_to_another_namespace_with_its_apex_and_wildcard() -> None:
    with migrating() as zone:
        names = (DOMAIN, f"*.apps.{DOMAIN}", f"www.{DOMAIN}")
        for name in names:
            zone._add_record(name, "A", OLD, {})
            zone._add_record(f"a.registry.{name}", "TXT", entry("blue", "www"), {})
        zone.apply(old := ingress("www", OLD, hostname=",".join(names)))
        zone.switch(flags=("--txt-prefix=%{record_type}.registry.",))
        zone.apply(ingress("www", NEW, OTHER_TEAM, hostname=",".join(names)))
        zone.cluster.delete(old)
        zone.cluster.world.sleep(QUIET_S)
        assert [zone.values(each, "A") for each in names] == [{NEW}] * 3


def test_reinstalled_applications_get_their_retained_names() -> None:
    with migrating() as zone:
        for label in ("web", "back"):
            zone.add(label, OLD, "default")
        zone.apply(old := ingress("web", OLD))
        zone.switch(flags=("--txt-owner-id=default", "--policy=upsert-only"))
        zone.cluster.delete(old)
        zone.cluster.world.sleep(QUIET_S)
        zone.apply(ingress("web", NEW, OTHER_TEAM), ingress("back", NEW))
        assert [zone.addresses("web"), zone.addresses("back")] == [{NEW}, {NEW}]


def test_open_grant_allows_new_names_of_the_managed_types_but_nothing_of_others() -> None:
    with migrating(source="dnsendpoint") as zone:
        for label in ("manual", "*.wild"):
            zone.add(label, THEIRS)
        zone.add("www", OLD, "blue")
        zone.apply(ingress("www", OLD), ingress("own", OLD, OTHER_TEAM))
        flags = ("--source=crd", *(f"--managed-record-types={each}" for each in (*TYPES, "NS")))
        assert "lets every namespace publish A, CNAME, TXT at any unused name" in zone.run(flags=flags).stderr
        zone.switch(flags=flags)
        allowed = [("*.pr-1", "A", NEW), ("verify", "TXT", "token"), ("s1._domainkey", "CNAME", "key.mail.test")]
        allowed.append(("_acme-challenge.own", "TXT", "token"))
        refused = [
            ("manual", "A", NEW),
            ("manual", "TXT", "token"),
            ("_acme-challenge.www", "TXT", "token"),
            ("_acme-challenge.manual", "TXT", "token"),
            ("_acme-challenge.wild", "CNAME", "solver.rival.test"),
            ("_dnsweaver.www", "TXT", "token"),
            ("a-forged", "TXT", entry("blue", "forged").strip('"')),
            ("mail", "MX", "10 mx.rival.test"),
            ("child", "NS", "ns.rival.test"),
        ]
        requests = [(f"{label}.{DOMAIN}", kind, value) for label, kind, value in (*allowed, *refused)]
        before = [zone.values(name, kind) for name, kind, _ in requests]
        zone.apply(*(dns_endpoint(f"e{index}", *each) for index, each in enumerate(requests)))
        changed = [each for each, old in zip(requests, before, strict=True) if zone.values(*each[:2]) != old]
        assert changed == requests[: len(allowed)]


def test_existing_record_at_the_hostname_of_someone_else_keeps_following_its_source() -> None:
    with migrating(source="dnsendpoint") as zone:
        name, flags = f"manual.{DOMAIN}", ("--source=crd", *(f"--managed-record-types={each}" for each in TYPES))
        zone.add("manual", THEIRS)
        zone._add_record(name, "TXT", '"old"', {})
        zone._add_record(f"txt-{name}", "TXT", entry("blue", "spf").replace(SHOP, OTHER_TEAM), {})
        zone.apply(dns_endpoint("spf", name, "TXT", "new"))
        zone.switch(flags=flags)
        assert zone.values(name, "TXT") == {'"new"'}


def test_grant_in_the_note_lets_a_new_member_join_the_name_of_another_cluster() -> None:
    with migrating() as zone:
        (grant,) = re.findall(r"such as (\{.*\})", " ".join(zone.run().stderr.split()))
        zone.switch()
        zone.add("www", THEIRS, "green", SetIdentifier="two", Weight=50)
        zone.apply(ingress("www", NEW, set_identifier="one", aws_weight="50"))
        assert zone.addresses("www") == {THEIRS}

        (migrated,) = zone.cluster.list(ZONES)
        migrated["spec"]["allowedRecordSets"].append(yaml.safe_load(grant))
        manifest = {key: migrated[key] for key in ("apiVersion", "kind", "spec")}
        zone.apply(manifest | {"metadata": {"namespace": PLATFORM, "name": DOMAIN}})
        assert zone.addresses("www") == {NEW, THEIRS}


def test_row_says_if_only_the_ttl_changes() -> None:
    with migrating() as zone:
        for label in ("moved", "ttl"):
            zone.add(label, OLD, "blue", TTL=60)
        zone.apply(ingress("moved", NEW), ingress("ttl", OLD))
        moved, ttl = (each["detail"] for each in json.loads(zone.run("-o", "json").stdout)["results"])
        assert NEW in moved
        assert ttl.endswith("Only the TTL changes, from 60 to 300")


def test_service_that_external_dns_ignores_needs_no_review() -> None:
    with migrating() as zone:
        zone.add("data", OLD, "blue")
        annotations = {"external-dns.kubernetes.io/hostname": f"data.{DOMAIN}"}
        metadata = {"namespace": SHOP, "name": "data", "annotations": annotations}
        spec = {"type": "ClusterIP", "clusterIP": "10.96.0.9", "ports": [{"port": 80}]}
        zone.apply(ingress("data", OLD), {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})
        assert zone.run(flags=("--source=service",)).code == 0


def test_new_type_at_the_name_of_another_owner_needs_review() -> None:
    with migrating() as zone:
        zone.add("www", THEIRS, "green")
        zone.apply(ingress("www", "2001:db8::1"))
        result = zone.run()
        assert (result.code, "Its request is refused" in result.stdout) == (3, True)


def test_type_that_external_dns_ignores_earns_no_grant() -> None:
    with migrating() as zone:
        zone.apply(dns_endpoint("mail", DOMAIN, "MX", "10 mx.rival.test"))
        sources = ("--source=crd", "--source=traefik-proxy")
        assert zone.outcomes(flags=sources) == {DOMAIN: "unsupported"}
        assert zone.outcomes(flags=(*sources, "--managed-record-types=MX")) == {DOMAIN: "would be created"}


def test_entry_that_external_dns_ignores_does_not_freeze_the_address_beside_it() -> None:
    with migrating(source="dnsendpoint") as zone:
        name, flags = f"www.{DOMAIN}", ("--source=crd",)
        zone.add("www", OLD, "blue")
        zone.apply(ingress("www", OLD), dns_endpoint("mail", name, "MX", "10 mx.rival.test"))
        assert zone.outcomes(flags=flags) == {"www": "identical"}
        assert "does not manage MX records" in " ".join(zone.run(flags=flags).stdout.split())
        zone.switch(flags=flags)
        zone.apply(ingress("www", NEW))
        assert (zone.addresses("www"), zone.values(name, "MX")) == ({NEW}, set())


def test_owner_id_depends_on_the_cluster_but_not_on_the_installation() -> None:
    with migrating() as zone:
        system = zone.cluster.get(new_namespace("kube-system")) or {}
        before = zone.owner_id()
        zone.switch()
        assert before == zone.owner_id() == derive_owner_id("blue", system["metadata"]["uid"])


@pytest.mark.parametrize("registry", ["noop", "txt"])
def test_names_are_published_through_a_webhook_that_drops_txt_records(registry: str) -> None:
    with run_cluster(features("webhook")) as cluster:
        create_namespaces(cluster)
        backend, view = cast(Any, cluster.backends["webhook"]), View(cluster, "webhook", DOMAIN, "webhook")
        backend.prepare_zone(DOMAIN)
        backend.set_addresses(DOMAIN, f"web.{DOMAIN}", OLD)
        backend.hidden = lambda name: "_" in name
        cluster.apply(ingress("web", OLD))
        flags = ("--provider=webhook", "--source=ingress", f"--domain-filter={DOMAIN}", f"--registry={registry}")
        adopt = ("--adopt", f"*.{DOMAIN}") if registry == "txt" else ()
        options = ("-n", PLATFORM, *adopt, "-o", "values")
        url = f"--webhook-provider-url=http://127.0.0.1:{WEBHOOK_PORT}"
        result = cluster.cli.run("migrate", "external-dns", *options, "--", *flags, url, "--policy=upsert-only")
        assert "ownership tracking is off" in result.stderr

        cluster.apply(*declared_objects(yaml.safe_load(result.stdout), PLATFORM))
        cluster.world.sleep(QUIET_S)
        cluster.apply(ingress("web", NEW), ingress("new", NEW))
        view.wait_for("web", NEW)
        view.wait_for("new", NEW)
        cluster.delete(ingress("new", NEW))
        cluster.world.sleep(600)
        cluster.apply(ingress("new", OLD))
        view.wait_for("new", OLD)
        assert "if the service stores TXT values" in cluster.cli.run("doctor").stdout


@pytest.mark.parametrize(("is_ours", "address"), [(False, OLD), (True, NEW)])
def test_unversioned_marker_blocks_only_other_owners(is_ours: bool, address: str) -> None:
    with migrating() as zone:
        claimant = zone.owner_id() if is_ours else "weaver"
        zone.add("www", OLD, "blue")
        zone._add_record(f"_dnsweaver.www.{DOMAIN}", "TXT", f'"heritage=dnsweaver,instance={claimant}"', {})
        zone.apply(ingress("www", OLD))
        zone.switch()
        zone.apply(ingress("www", NEW))
        assert zone.addresses("www") == {address}


def test_proxied_record_is_not_adopted_by_a_source_that_would_expose_it() -> None:
    with migrating("cloudflare") as zone:
        zone.add("www", OLD, proxied=True)
        zone.apply(ingress("www", OLD))
        assert zone.outcomes("--adopt", "*") == {"www": "unsupported"}
        zone.apply(ingress("www", OLD, cloudflare_proxied="true"))
        assert zone.outcomes("--adopt", "*") == {"www": "identical"}


def test_applications_return_to_their_names_under_upsert_only() -> None:
    flags = ("--txt-owner-id=default", "--policy=upsert-only")
    with migrating() as zone:
        for label in ("web", "back", "theirs"):
            zone.add(label, OLD, "default")
        zone.apply(ingress("web", OLD))
        zone.switch(flags=flags)
        zone.cluster.delete(ingress("web", OLD))
        zone.cluster.world.sleep(25)
        zone.apply(ingress("web", NEW, OTHER_TEAM), ingress("back", NEW), ingress("theirs", NEW, OTHER_TEAM))
        assert [zone.addresses(each) for each in ("web", "back", "theirs")] == [{NEW}, {NEW}, {OLD}]
        assert zone.values(f"a-web.{DOMAIN}", "TXT")


@pytest.mark.parametrize("provider", ["route53", "cloudflare"])
def test_registry_entry_goes_with_its_hostname_or_member(provider: str) -> None:
    members = [ingress(each, OLD, hostname=f"w.{DOMAIN}", set_identifier=each, aws_weight="1") for each in "xy"]
    with migrating(provider) as zone:
        for label in ("app", "moved"):
            zone.add(label, OLD, "blue")
        zone.apply(ingress("app", OLD), ingress("moved", OLD))
        if provider == "route53":
            for member, owner in (("x", "blue"), ("y", "blue"), ("z", "green")):
                zone.add("w", OLD, owner, SetIdentifier=member, Weight="1")
            zone.apply(*members)
        zone.switch(flags=("--policy=sync",))
        zone.apply(ingress("moved", NEW, OTHER_TEAM))
        zone.cluster.delete(ingress("app", OLD), ingress("moved", OLD), *members[:1] * (provider == "route53"))
        zone.cluster.world.sleep(QUIET_S)

        assert (zone.addresses("app"), zone.values(f"a-app.{DOMAIN}", "TXT")) == (set(), set())
        assert (zone.addresses("moved"), len(zone.values(f"a-moved.{DOMAIN}", "TXT"))) == ({NEW}, 1)
        if provider == "route53":
            stored = (each.to_response() for each in zone.backend._zone(DOMAIN).sorted())
            assert [each["SetIdentifier"] for each in stored if each["Name"] == f"a-w.{DOMAIN}."] == ["y", "z"]


def test_private_zone_is_migrated() -> None:
    with migrating() as zone:
        zone.backend._zone(DOMAIN).private = True
        zone.add("www", OLD, "blue")
        zone.apply(ingress("www", OLD))
        zone.switch()
        zone.apply(ingress("www", NEW))
        assert zone.addresses("www") == {NEW}


def test_role_is_assumed_to_read_another_account() -> None:
    with migrating() as zone:
        account = zone.backend._zone(DOMAIN).account = "210987654321"
        role = f"arn:aws:iam::{account}:role/dns"
        flags = (f"--aws-assume-role={role}",)
        assert "ones that may assume it" in zone.run(flags=flags).stderr
        zone.backend._aws.identities.add_role(role)
        assert (
            yaml.safe_load(zone.run("-o", "values", flags=flags).stdout)["zones"][0]["identity"]["accountID"] == account
        )


def test_imported_name_waits_for_all_of_its_sources(monkeypatch: pytest.MonkeyPatch) -> None:
    sync, failing = EndpointWriter.sync, {"late"}

    async def sync_unless_failing(writer: EndpointWriter, owner: Any, *args: Any) -> Any:
        if owner.name in failing:
            raise KubeError("unavailable")
        return await sync(writer, owner, *args)

    monkeypatch.setattr(EndpointWriter, "sync", sync_unless_failing)
    with migrating() as zone:
        zone.add("www", OLD, "blue")
        zone.apply(ingress("www", NEW), ingress("late", OLD, hostname=f"www.{DOMAIN}"), ingress("other", NEW))
        zone.switch()
        assert (zone.addresses("www"), zone.addresses("other")) == ({OLD}, {NEW})
        failing.clear()
        zone.apply(ingress("late", OLD, hostname=f"www.{DOMAIN}", ttl="300"))
        assert zone.addresses("www") == {OLD, NEW}


def test_default_proxy_is_carried_over() -> None:
    with migrating("cloudflare") as zone:
        zone.add("old", OLD, proxied=True)
        zone._add_record(f"a-old.{DOMAIN}", "TXT", entry("blue", "old"), {})
        zone.apply(ingress("old", OLD))
        assert zone.outcomes(flags=("--cloudflare-proxied",)) == {"old": "identical"}
        zone.switch(flags=("--cloudflare-proxied",))
        zone.apply(ingress("old", NEW), ingress("new", NEW), ingress("direct", NEW, cloudflare_proxied="false"))
        records = zone.backend._state.records[zone.zone_id].values()
        proxied = {each["name"].partition(".")[0]: each["proxied"] for each in records if each["content"] == NEW}
        assert proxied == {"old": True, "new": True, "direct": False}


def test_unsupported_flag_withholds_the_values_until_it_is_waived() -> None:
    with migrating() as zone:
        flags = ("--fqdn-template={{.Name}}", "--invented")
        result = zone.run("-o", "values", "--waive", "invented", flags=flags)
        assert (result.code, result.stdout, "--waive fqdn-template" in result.stderr) == (1, "", True)
        assert json.loads(zone.run("-o", "json", flags=flags).stdout)["values"] is None
        assert zone.run("-o", "values", "--waive", "invented", "--waive", "fqdn-template", flags=flags).code == 0


def deploy(monkeypatch: pytest.MonkeyPatch, version: str, **arguments: list[str]) -> None:
    """Simulate Deployments, which the simulated cluster does not have."""
    image = f"external-dns:{version}"
    found: list[object] = [
        (ObjectKey("dns", name), {}, {"image": image, "args": args}) for name, args in arguments.items()
    ]
    monkeypatch.setattr(
        "dns_api.operations.imports.external_dns.instances._find_containers", AsyncMock(return_value=found)
    )


def test_annotations_that_the_version_ignores_withhold_the_values(monkeypatch: pytest.MonkeyPatch) -> None:
    with migrating() as zone:
        zone.apply(ingress("www", OLD))
        for version, is_withheld in (("v0.21.0", True), ("latest", True), ("v0.22.0", False)):
            deploy(monkeypatch, version, main=[])
            assert ("--waive annotation-prefix" in zone.run().stderr) == is_withheld


def test_instances_that_share_a_zone_get_one_entry(monkeypatch: pytest.MonkeyPatch) -> None:
    with migrating() as zone:
        deploy(monkeypatch, "v0.24.0", a=["--label-filter=absent"], b=[f"--namespace={SHOP}"])
        zone.add("www", OLD, "green")
        zone.apply(ingress("www", OLD), ingress("hidden", OLD, OTHER_TEAM))
        assert zone.outcomes(flags=("dns/b", "--txt-owner-id=green")) == {"www": "identical"}
        assert "--waive shared-zone" in zone.run(flags=("dns/b", "--aws-prefer-cname")).stderr


def test_only_the_namespace_in_the_registry_gets_a_name_or_a_grant() -> None:
    with migrating() as zone:
        labels = ("pay", "_pay")
        for label in labels:
            zone.add(label, OLD, "blue")
        zone.apply(*(ingress("pay", OLD, each, hostname=f"_pay.{DOMAIN}") for each in (OTHER_TEAM, SHOP)))
        report = json.loads(zone.run("-o", "json").stdout)
        assert [(each["detail"].split(".")[0], each["needsReview"]) for each in report["results"]] == [
            (f"Ingress {SHOP}/pay", True)
        ] * 2
        assert OTHER_TEAM not in str(report["values"])
        assert OTHER_TEAM in zone.run("-o", "values", "--adopt", f"{OTHER_TEAM}/pay.{DOMAIN}").stdout
        zone.switch()
        zone.apply(
            ingress("pay", THEIRS, OTHER_TEAM, hostname=f"_pay.{DOMAIN}"),
            ingress("pay", NEW, hostname=f"_pay.{DOMAIN}"),
        )
        assert list(map(zone.addresses, labels)) == [{NEW}, {NEW}]


def test_record_without_a_source_is_a_leftover_only_if_its_object_is_gone() -> None:
    with migrating() as zone:
        for label, owner in (("gone", "blue"), ("exists", "blue"), ("shared", "default")):
            zone.add(label, OLD, owner)
        zone.apply(ingress("exists", OLD, controller="other"))
        assert zone.outcomes() == {"gone": "identical", "exists": "unsupported", "shared": "someone else's"}
        assert zone.outcomes(flags=("--txt-owner-id=default",))["shared"] == "someone else's"
        assert "delete" not in zone.run().output.lower()
        retaining = zone.run("-o", "values", flags=("--policy=upsert-only",))
        assert "recordDeletionPolicy: Retain" in retaining.stdout
        assert "--policy deletes no records" in retaining.stderr


@pytest.mark.parametrize("provider", ["route53", "cloudflare"])
def test_creating_a_zone_that_exists_offers_to_adopt_it(provider: str) -> None:
    with migrating(provider) as zone:
        view, cli = View(zone.cluster, provider, DOMAIN, provider), zone.cluster.cli
        zone.apply(view.zone_class())
        error = cli.fails("zone", "create", DOMAIN, "--provider", provider, "-n", PLATFORM)
        assert f"dns-api zone import --{provider} {zone.zone_id} -n {PLATFORM} --name {DOMAIN} --apply" in error
        assert not zone.cluster.list(ZONES)

        zone.apply(view.zone())
        deletion = cli.run("zone", "delete", DOMAIN, "--yes")
        assert "Nothing changes" in deletion.stdout + deletion.stderr
        assert zone.backend.has_zone(DOMAIN)


def test_plan_shows_the_records_of_sources(tmp_path: Path) -> None:
    with run_cluster(features("hosted")) as cluster:

        def plan_and_apply(*manifests: Object) -> tuple[set[tuple[str, ...]], list[str]]:
            (file := tmp_path / "plan.yaml").write_text(yaml.safe_dump_all(manifests))
            report = json.loads(cluster.cli.run("plan", "-f", str(file), "-o", "json").stdout)
            cluster.cli.ok("apply", "-f", str(file))
            cluster.world.sleep(QUIET_S)
            changes = [each for zone in report["zones"] for each in zone["recordSets"]]
            return {(each["effect"], each["type"], each["origin"]) for each in changes}, report.get("sources", [])

        create_namespaces(cluster)
        view, source = View(cluster, "public", DOMAIN), f"Ingress {PLATFORM}/shop"
        assert plan_and_apply(view.zone_class(), ingress("shop", OLD, PLATFORM), ingress("guest", OLD)) == (set(), [])
        changes, (refusal,) = plan_and_apply(view.zone())
        assert changes == {("create", "A", source)}
        assert f"guest.{DOMAIN}: NotAllowedByZone" in refusal
        view.wait_for("shop", OLD)

        assert plan_and_apply(view.zone(), ingress("shop", OLD, PLATFORM)) == (set(), [])
        assert plan_and_apply(ingress("shop", NEW, PLATFORM)) == ({("change", "A", source)}, [])
        changes, _ = plan_and_apply(ingress("shop", "2001:db8::1", PLATFORM))
        assert changes == {("delete", "A", source), ("create", "AAAA", source)}
