"""An automatic record takes no other name from a wildcard, and any other record that does gets a warning."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace

import pytest

from controllers.api.adoption import ADOPTION_ANNOTATION
from controllers.api.group import RECORD_SETS
from controllers.apps.include.controller import MAX_WAIT_S
from dns_api.standalone.store.record import Event
from tests.product.harness import condition
from tests.simulator import faults
from tests.simulator.cluster import Features, Object, run_cluster
from tests.simulator.monitors import count_warnings
from tests.simulator.paths import PATHS, UpdatePath
from tests.simulator.site import (
    FOREIGN,
    FOREIGN_ADDRESS,
    HOSTED,
    PLATFORM,
    SHOP,
    Change,
    Site,
    View,
    create_namespaces,
    only,
    wait_until_programmed,
)
from tests.simulator.wildcards import WildcardMonitor

pytestmark = pytest.mark.slow
ADDRESS, IPV6_ADDRESS = "203.0.113.10", "2001:db8::10"
CHALLENGE = Change(PLATFORM, "_acme-challenge.shop", "token", "TXT")
PROMPT_S, SETTLE_S = 10.0, 60.0
SHOP_STAND_INS = {"shop A", "*.shop A", "shop AAAA", "*.shop AAAA"}


def record_set(view: View, change: Change) -> Object:
    written = view.record_set(change)
    written["metadata"]["name"] = written["metadata"]["name"].replace("*", "any").replace("_", "")
    return written


@contextmanager
def run_site(
    provider: str = HOSTED, *, internal: bool = False, losses: list[str] | None = None, **features: object
) -> Iterator[Site]:
    """Yield a site with `* A` and `* AAAA`. No name may lose them to an automatic record, unless `losses` is given."""
    providers = () if provider == HOSTED else (provider,)
    with run_cluster(replace(Features(providers, frozenset({"ingress"})), **features)) as cluster:
        create_namespaces(cluster)
        site, found = Site(cluster, "example", provider, internal=internal), [] if losses is None else losses
        site.create()
        with WildcardMonitor(cluster, lambda _, message: found.append(message)).running():
            for change in (Change(PLATFORM, "*", ADDRESS), Change(PLATFORM, "*", IPV6_ADDRESS, "AAAA")):
                cluster.apply(record_set(site.public, change))
                wait_until_programmed(cluster, record_set(site.public, change))
            cluster.world.sleep(PROMPT_S)
            yield site
        assert found is losses or found == []


@pytest.fixture
def site() -> Iterator[Site]:
    with run_site() as created:
        yield created
        assert not (errors := created.cluster.world.logged_errors()), errors


def list_record_sets(view: View) -> list[Object]:
    return [each for each in view.cluster.list(RECORD_SETS) if each["spec"]["zoneRef"]["name"] == view.name]


def list_stand_ins(view: View) -> list[Object]:
    return [each for each in list_record_sets(view) if each["metadata"]["name"].startswith("wildcard-")]


def stand_ins(view: View) -> set[str]:
    return {f"{each['spec']['name']} {each['spec']['type']}" for each in list_stand_ins(view)}


def publish(site: Site, change: Change) -> None:
    site.cluster.apply(record_set(site.public, change))
    wait_until_programmed(site.cluster, record_set(site.public, change))


def remove(site: Site, change: Change) -> None:
    site.cluster.delete(record_set(site.public, change))
    site.cluster.world.sleep(PROMPT_S)


def warnings(site: Site) -> dict[str, str]:
    return {name: text for name, reason, text in count_warnings(site.cluster) if reason == "WildcardHidden"}


@pytest.mark.parametrize("provider", [HOSTED, "route53", "rfc2136", "webhook"])
def test_challenge_takes_no_name_from_the_wildcard(provider: str) -> None:
    with run_site(provider) as site:
        started = site.cluster.world.time()
        publish(site, CHALLENGE)

        assert site.cluster.world.time() - started < MAX_WAIT_S / 2
        assert stand_ins(site.public) == SHOP_STAND_INS
        assert site.public.answers("shop") == only(ADDRESS)

        remove(site, CHALLENGE)
        site.cluster.world.poll_until(lambda: not stand_ins(site.public), "the stand-ins to go")
        assert warnings(site) == {}


@pytest.mark.parametrize("provider", [HOSTED, "route53"])
def test_nested_challenges_take_no_name_either(provider: str) -> None:
    with run_site(provider) as site:
        challenges = [replace(CHALLENGE, label=f"_acme-challenge.a{number}.eu.shop") for number in range(40)]
        manifests = [record_set(site.public, each) for each in challenges]
        site.cluster.apply(*manifests)
        for each in manifests:
            wait_until_programmed(site.cluster, each)
        assert len(stand_ins(site.public)) == 4 * (40 + 2)

        site.cluster.delete(*manifests)
        site.cluster.world.poll_until(lambda: not stand_ins(site.public), "the stand-ins to go", 120.0)


@pytest.mark.parametrize("provider", [HOSTED, "rfc2136"])
def test_challenge_that_comes_with_its_wildcard_waits_for_stand_ins_too(provider: str) -> None:
    with run_site(provider) as site:
        challenge = record_set(site.public, replace(CHALLENGE, label="_acme-challenge.shop.apps"))
        site.cluster.apply(record_set(site.public, site.change(PLATFORM, "*.apps")), challenge)
        wait_until_programmed(site.cluster, challenge)

        assert stand_ins(site.public) == {"shop.apps A", "*.shop.apps A"}


def test_standard_name_servers_of_cloudflare_need_no_stand_ins() -> None:
    with run_site("cloudflare") as site:
        publish(site, CHALLENGE)
        publish(site, Change(PLATFORM, "api.staging", "203.0.113.9"))
        publish(site, Change(PLATFORM, "mail", "text", "TXT"))
        site.cluster.world.sleep(PROMPT_S)

        assert stand_ins(site.public) == set()
        assert list(warnings(site)) == ["example-mail-txt"]


@pytest.mark.parametrize("provider", [HOSTED, "route53"])
@pytest.mark.parametrize("writes", range(1, 26, 2))
def test_no_name_is_lost_if_the_manager_is_killed(provider: str, writes: int) -> None:
    with run_site(provider, second_manager=True) as site:
        cluster = site.cluster
        with faults.kill_at_write(cluster, cluster.leader, writes):
            publish(site, CHALLENGE)
        assert stand_ins(site.public) == SHOP_STAND_INS
        cluster.wait_until_healthy()
        with faults.kill_at_write(cluster, cluster.leader, writes):
            remove(site, CHALLENGE)
            cluster.world.poll_until(lambda: not stand_ins(site.public), "the stand-ins to go")


def test_update_key_gets_stand_ins_that_it_does_not_see() -> None:
    with run_site(gateway=True) as site:
        path = UpdatePath("update")
        secret, key = path.objects(site, CHALLENGE)
        key["spec"] = {name: value for name, value in key["spec"].items() if name.endswith("Ref") or name == "names"}
        key["spec"]["types"] = ["A", "TXT"]
        site.cluster.apply(secret, key)
        site.cluster.world.sleep(2.0)
        assert path.publish(site, CHALLENGE)

        assert site.public.answers(CHALLENGE.label, "TXT") == only('"token"')
        assert site.public.answers("img.shop") == only(ADDRESS)
        assert path.publish(site, Change(PLATFORM, "shop", "203.0.113.20"))
        assert site.public.answers("shop") == only("203.0.113.20")


def test_issuer_in_another_namespace_needs_no_grant_for_the_host(site: Site) -> None:
    records = [{"name": {"pattern": r"_(acme-challenge|dmarc)\..*"}, "types": ["TXT"]}]
    grant = {"namespaces": {"selector": {"matchLabels": {"kubernetes.io/metadata.name": SHOP}}}, "records": records}
    site.cluster.apply(site.public.zone(allowedRecordSets=[grant]))
    publish(site, replace(CHALLENGE, author=SHOP))
    other = record_set(site.public, Change(SHOP, "_dmarc.shop", "text", "TXT"))
    site.cluster.apply(other)
    site.cluster.world.sleep(PROMPT_S)

    assert condition(site.cluster.get(other), "Accepted")["reason"] == "RecordSetConflict"
    assert site.public.answers("shop") == only(ADDRESS)


def test_rejected_challenge_causes_no_stand_ins() -> None:
    with run_site(admission=False) as site:
        written: list[Event] = []
        site.cluster.listeners.append(written.append)
        site.cluster.apply(record_set(site.public, replace(CHALLENGE, author=SHOP)))
        site.cluster.world.sleep(PROMPT_S)

        assert [each for each in written if each.record.key.name.startswith("wildcard-")] == []


def test_source_gets_stand_ins_only_for_the_empty_names_above_it(site: Site) -> None:
    ingress, deep = PATHS["ingress"], site.change(PLATFORM, "api.store")
    for change in (deep, site.change(PLATFORM, "blog")):
        ingress.publish(site, change)
        site.public.wait_for(change.label, change.value)
        publish(site, replace(CHALLENGE, label=f"_acme-challenge.{change.label}"))

    assert stand_ins(site.public) == {"store A", "store AAAA", "*.store A", "*.store AAAA"}
    assert site.public.answers("img.store") == only(ADDRESS)
    assert site.public.answers("x.api.store") == only()

    own = site.change(PLATFORM, "store")
    ingress.publish(site, own)
    site.public.wait_for("store", own.value)
    site.cluster.world.sleep(PROMPT_S)
    assert stand_ins(site.public) == set()


def test_source_at_a_cloud_gets_a_warning_instead() -> None:
    with run_site("route53") as site:
        change = site.change(PLATFORM, "api.store")
        PATHS["ingress"].publish(site, change)
        site.public.wait_for(change.label, change.value)
        site.cluster.world.sleep(PROMPT_S)

        (ingress,) = PATHS["ingress"].objects(site, change)
        assert "address to store.example.test," in warnings(site)[ingress["metadata"]["name"]]
        assert stand_ins(site.public) == set()


def test_other_record_keeps_its_meaning_and_gets_a_warning(site: Site) -> None:
    publish(site, CHALLENGE)
    publish(site, Change(PLATFORM, "_dmarc.shop", "text", "TXT"))
    publish(site, Change(PLATFORM, "www", "203.0.113.20"))
    site.cluster.world.sleep(PROMPT_S)

    assert site.public.answers("shop") == only()
    assert stand_ins(site.public) == set()
    ((name, text),) = warnings(site).items()
    assert name == "example-dmarc-shop-txt"
    assert text.startswith("The wildcard *.example.test will no longer give an address to shop.example.test,")
    assert "add an address" in text


def test_stand_ins_follow_their_wildcard(site: Site) -> None:
    publish(site, CHALLENGE)
    publish(site, Change(PLATFORM, "*", "203.0.113.11"))
    remove(site, Change(PLATFORM, "*", IPV6_ADDRESS, "AAAA"))

    assert stand_ins(site.public) == {"shop A", "*.shop A"}
    assert site.public.answers("shop") == only("203.0.113.11")


def test_deleted_stand_ins_return_without_a_gap(site: Site) -> None:
    publish(site, CHALLENGE)
    for _ in range(2):
        site.cluster.delete(*list_stand_ins(site.public))
        site.cluster.world.sleep(PROMPT_S)

        assert stand_ins(site.public) == SHOP_STAND_INS
        assert not any("deletionTimestamp" in each["metadata"] for each in list_stand_ins(site.public))


def test_wildcard_whose_deletion_is_held_still_gets_stand_ins(site: Site) -> None:
    cluster = site.cluster
    cluster.patch(site.public.zone_class(), {"spec": {"deletionProtection": True}})
    cluster.world.sleep(PROMPT_S)
    cluster.delete(*cluster.list(RECORD_SETS))
    cluster.world.sleep(2 * PROMPT_S)
    blocked = cluster.get(site.public.zone())["status"]["blockedChange"]

    publish(site, CHALLENGE)
    assert stand_ins(site.public) == SHOP_STAND_INS

    remove(site, CHALLENGE)
    assert stand_ins(site.public) == set()
    assert cluster.get(site.public.zone())["status"]["blockedChange"] == blocked


def test_stand_ins_do_not_count_for_the_change_guard(site: Site) -> None:
    guard = {"changeGuard": {"maxPercent": 30, "minRecords": 1}, "deletionProtection": True}
    site.cluster.patch(site.public.zone_class(), {"spec": guard})
    publish(site, CHALLENGE)
    remove(site, CHALLENGE)

    assert stand_ins(site.public) == set()
    assert "blockedChange" not in site.cluster.get(site.public.zone())["status"]


@pytest.mark.parametrize("ending", ["--with-records", "--keep-records"])
def test_stand_ins_last_while_the_deletion_of_their_zone_waits(ending: str) -> None:
    with run_site(HOSTED if ending == "--with-records" else "route53") as site:
        cluster = site.cluster
        publish(site, CHALLENGE)
        if ending == "--with-records":
            cluster.delete(site.public.zone())
            cluster.world.sleep(PROMPT_S)
            assert site.public.answers("shop") == only(ADDRESS)

        deleted = cluster.run_patiently("zone", "delete", f"{PLATFORM}/example", ending, "--force", "--yes")
        assert deleted.code == 0, deleted.output
        cluster.world.poll_until(lambda: not cluster.list(RECORD_SETS), "all RecordSets to go")


def test_view_repeats_an_included_wildcard_for_included_automatic_records() -> None:
    with run_site(internal=True) as site:
        view, change = site.views[1], site.change(PLATFORM, "api.store")
        publish(site, CHALLENGE)
        PATHS["ingress"].publish(site, change)
        view.wait_for(change.label, change.value)
        view.wait_for(CHALLENGE.label, '"token"', rdtype="TXT")

        assert stand_ins(view) == stand_ins(site.public)
        assert view.answers("store") == only(ADDRESS)


@pytest.mark.parametrize("path", ["ingress", "challenge"])
def test_view_deletes_its_stand_ins_only_after_their_included_cause(path: str) -> None:
    with run_site(internal=True) as site:
        cluster, view, change = site.cluster, site.views[1], site.change(PLATFORM, "api.store")
        cause = [record_set(site.public, CHALLENGE)] if path == "challenge" else PATHS[path].objects(site, change)
        if path == "challenge":
            publish(site, CHALLENGE)
        else:
            PATHS[path].publish(site, change)
        cluster.world.sleep(PROMPT_S)
        label = CHALLENGE.label if path == "challenge" else change.label
        (copy,) = (each for each in list_record_sets(view) if each["spec"]["name"] == label)
        before, finalizers = stand_ins(view), copy["metadata"]["finalizers"]
        cluster.patch(copy, {"metadata": {"finalizers": [*finalizers, "example.com/slow"]}})

        cluster.delete(*cause)
        cluster.world.sleep(SETTLE_S)

        assert (len(before), stand_ins(site.public), stand_ins(view)) == (4, set(), before)
        cluster.patch(copy, {"metadata": {"finalizers": []}})
        cluster.world.sleep(PROMPT_S)
        assert stand_ins(view) == set()


def test_view_keeps_its_stand_ins_with_the_copies_from_a_missing_zone() -> None:
    with run_site(internal=True) as site:
        view, change = site.views[1], site.change(PLATFORM, "api.store")
        PATHS["ingress"].publish(site, change)
        view.wait_for(change.label, change.value)

        site.cluster.patch(view.zone(), {"spec": {"include": {"name": "misspelled"}}})
        site.cluster.world.sleep(SETTLE_S)

        assert (view.answers(change.label), view.answers("store")) == (only(change.value), only(ADDRESS))


def test_stand_in_never_takes_a_hand_made_record() -> None:
    with run_site("route53", losses=[]) as site:  # The monitor takes the hand-made record for the stand-in.
        site.cluster.patch(site.public.zone(), {"metadata": {"annotations": {ADOPTION_ANNOTATION: "enabled"}}})
        challenge = replace(CHALLENGE, label=f"_acme-challenge.{FOREIGN}")
        publish(site, challenge)
        site.cluster.world.sleep(PROMPT_S)
        assert site.public.answers(FOREIGN) == only(FOREIGN_ADDRESS)
        assert site.public.answers(FOREIGN, "AAAA") == only()
        assert site.public.answers(f"*.{FOREIGN}") == only()

        remove(site, challenge)
        assert site.public.answers(FOREIGN) == only(FOREIGN_ADDRESS)


def publish_beside_squatters(site: Site) -> None:
    """Publish the challenge while other RecordSets have the object names of its stand-ins."""
    publish(site, CHALLENGE)
    names = [each["metadata"]["name"] for each in list_stand_ins(site.public)]
    remove(site, CHALLENGE)
    for number, name in enumerate(names):
        squatter = site.public.record_set(site.change(PLATFORM, f"other-{number}"))
        site.cluster.apply({**squatter, "metadata": {"namespace": PLATFORM, "name": name}})
    started = site.cluster.world.time()
    publish(site, CHALLENGE)
    assert site.cluster.world.time() - started < PROMPT_S
    site.cluster.world.sleep(PROMPT_S)
    assert "IncludeFailed" in {reason for _, reason, _ in count_warnings(site.cluster)}


def test_challenge_is_published_even_if_its_stand_ins_are_refused() -> None:
    losses: list[str] = []
    with run_site(losses=losses) as site:
        publish_beside_squatters(site)

    assert "shop.example.test has lost A, AAAA of its wildcard at ns-0" in losses


def create_child(site: Site) -> View:
    child = replace(site.public, name="dev", domain=f"dev.{site.domain}")
    site.cluster.apply(child.zone(zoneClassRef={"name": site.public.name}))
    site.cluster.world.sleep(PROMPT_S)
    return child


def test_new_child_waits_for_the_wildcard_of_its_parent(site: Site) -> None:
    child = create_child(site)

    blocked = site.cluster.get(child.zone())["status"]["blockedChange"]
    assert "*.dev.example.test A," in blocked["message"]
    assert site.public.answers("x.dev") == only(ADDRESS)

    assert site.cluster.run_patiently("zone", "confirm", f"{PLATFORM}/dev", "--yes").code == 0
    site.public.wait_for("x.dev")


def test_zone_create_takes_the_wildcard_along(site: Site) -> None:
    command = ("zone", "create", f"dev.{site.domain}", "-n", PLATFORM, "--zone-class", site.public.name)
    seen = set()
    site.cluster.zone_listeners.append(lambda *_: seen.update(site.public.answers("x.dev"), site.public.answers("dev")))

    assert site.cluster.run_patiently(*command).code == 1
    result = site.cluster.run_patiently(*command, "--yes")
    assert result.code == 0, result.output
    site.cluster.world.sleep(PROMPT_S)

    assert site.cluster.query("ns-0", f"dev.{site.domain}", "SOA").answer
    assert seen == only(ADDRESS)
    assert site.public.answers("other") == only(ADDRESS)


@pytest.mark.parametrize(
    ("provider", "name", "rdtype", "value", "exit_code"),
    [
        (HOSTED, "_acme-challenge.www", "TXT", "token", 0),
        ("route53", "_acme-challenge.www", "TXT", "token", 0),
        ("cloudflare", "api.staging", "A", "203.0.113.9", 0),
        ("cloudflare", "www", "TXT", "text", 1),
        (HOSTED, "api.staging", "A", "203.0.113.9", 1),
    ],
)
def test_script_is_asked_only_about_real_losses(
    provider: str, name: str, rdtype: str, value: str, exit_code: int
) -> None:
    with run_site(provider) as site:
        result = site.cluster.run_patiently("record", "add", f"{name}.{site.domain}", rdtype, value, "-n", PLATFORM)

        assert result.code == exit_code, result.output
        assert ("will no longer give an address" in result.output) == bool(exit_code)
