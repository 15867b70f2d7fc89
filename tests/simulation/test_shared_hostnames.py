"""Several sources for one hostname: the holder decides, equal requests are live and inherit, and weights can be shared."""

import asyncio
import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, cast

import pytest
from prometheus_client import REGISTRY

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS, LEAVING_ANNOTATION
from controllers.api.group import RECORD_SETS, ZONE_UNITS
from controllers.api.routing import MAX_MEMBER_VALUES
from controllers.apps.endpoint.writer import RecordSetWriter
from lib.kube.objects import MAX_METADATA_ENTRIES
from tests.product.harness import condition
from tests.simulation.competing_requests import LABEL, in_namespace, refusals, request
from tests.simulation.zone_edits import SETTLE_S, publish, run_shared_site
from tests.simulator import faults
from tests.simulator.cluster import Object
from tests.simulator.site import (
    FOREIGN,
    FOREIGN_ADDRESS,
    HOSTED,
    OTHER_TEAM,
    OUTSIDER,
    PLATFORM,
    SHOP,
    Change,
    Site,
    manifest,
    only,
    wait_until_programmed,
)
from tests.support.objects import new_namespace

BLUE, GREEN, RED, BLUE_V6 = "198.51.100.1", "198.51.100.2", "198.51.100.3", "2001:db8::1"
BALANCER = "one-1.us-east-1.elb.amazonaws.com"
LIVE, CONFLICT = "Live/Programmed", "Refused/RecordSetConflict"
pytestmark = pytest.mark.slow


@pytest.fixture
def site() -> Iterator[Site]:
    with run_shared_site("route53", tracking=True) as created:
        yield created
        assert created.cluster.world.logged_errors() == ""


def member(site: Site, namespace: str, target: str, weight: int = 50, **annotations: str) -> Object:
    return request(site, namespace, target, **{"set_identifier": namespace, "aws_weight": str(weight), **annotations})


def states(site: Site, namespace: str) -> list[str]:
    endpoints = in_namespace(site, ENDPOINT_RECORD_SETS, namespace)
    entries = (entry for each in endpoints for entry in each["status"].get("hostnames", ()))
    return sorted("{state}/{reason}".format(**each["publication"]) for each in entries)


def items(site: Site) -> list[Object]:
    (unit,) = site.cluster.list(ZONE_UNITS)
    return [each for each in unit["spec"]["recordSets"] if each["name"] == LABEL]


def holders(site: Site) -> set[str]:
    return {each["recordSetNamespace"] for each in items(site)}


def at_route53(site: Site) -> list[Object]:
    zone = cast(Any, site.cluster.backends["route53"])._zone(site.domain)
    record_sets = (each.to_response() for each in zone.sorted())
    return [each for each in record_sets if each["Name"] == f"{LABEL}.{site.domain}."]


def weights(site: Site) -> dict[str, tuple[int, str]]:
    return {
        each["SetIdentifier"]: (int(each["Weight"]), each["ResourceRecords"][0]["Value"]) for each in at_route53(site)
    }


@contextmanager
def types_after_each_batch(site: Site) -> Iterator[set[frozenset[str]]]:
    seen = {frozenset(each["Type"] for each in at_route53(site))}
    with faults.after_provider_write(
        site.cluster, "route53", lambda: seen.add(frozenset(each["Type"] for each in at_route53(site)))
    ):
        yield seen


def grant(site: Site, *namespaces: str, **more: object) -> None:
    """Let all namespaces publish, and list the name for some."""
    records = [{"name": {"pattern": LABEL}, "types": ["A", "AAAA", "CNAME"]}]
    selectors = ({"matchLabels": {"kubernetes.io/metadata.name": each}} for each in namespaces)
    listed = [{"namespaces": {"selector": each}, "records": records} for each in selectors]
    site.cluster.apply(site.public.zone(allowedRecordSets=[{"namespaces": {"from": "All"}}, *listed], **more))
    site.cluster.world.sleep(SETTLE_S)


def failed_checks(site: Site) -> set[str]:
    findings = json.loads(site.cluster.cli.run("doctor", "-o", "json").stdout)["findings"]
    return {each["check"] for each in findings if each["result"] == "failed"} & {"objects", "hostnames"}


@pytest.mark.parametrize(("first", "second"), [("lb.example.net", BLUE), (BLUE, "lb.example.net")])
def test_oldest_source_keeps_the_name_if_targets_cannot_be_merged(first: str, second: str) -> None:
    with run_shared_site() as site:
        request(site, SHOP, first, name="older")
        before = items(site)

        request(site, SHOP, second, name="another", ttl="7")

        assert items(site) == before
        assert states(site, SHOP) == [LIVE, "Refused/TargetConflict"]


def test_record_is_shown_with_a_source_that_the_zone_publishes(site: Site) -> None:
    def shown() -> str:
        return site.cluster.cli.run("record", "list", site.domain).stdout

    request(site, SHOP, BLUE, name="older")
    request(site, SHOP, BLUE, name="newer", target=GREEN)
    assert f"Ingress {SHOP}/newer" in shown()

    request(site, SHOP, BLUE, name="older", target=GREEN)
    assert f"Ingress {SHOP}/older" in shown()


def test_equal_request_is_live_until_the_holder_changes_its_targets(site: Site) -> None:
    request(site, SHOP, BLUE)
    before = items(site)
    request(site, OTHER_TEAM, BLUE, ttl="7")
    assert (states(site, OTHER_TEAM), refusals(site, OTHER_TEAM), items(site)) == ([LIVE], 0, before)
    (endpoint,) = in_namespace(site, ENDPOINT_RECORD_SETS, OTHER_TEAM)
    assert condition(endpoint, "Stalled") is None
    assert failed_checks(site) == set()
    assert "RecordSetConflict" not in site.cluster.cli.run("trace", f"{LABEL}.{site.domain}").stdout
    assert site.cluster.cli.run("wait", "recordsets", "-A", "--timeout=3s").code == 0
    assert "RecordSetConflict" not in site.cluster.cli.run("record", "list", site.domain).stdout
    labels = {"kind": "RecordSet", "reason": "RecordSetConflict"}
    assert not REGISTRY.get_sample_value("dns_api_unprogrammed_objects", labels)

    request(site, SHOP, GREEN)

    assert site.public.answers(LABEL) == only(GREEN)
    assert (states(site, SHOP), states(site, OTHER_TEAM)) == ([LIVE], [CONFLICT])
    assert failed_checks(site) == {"hostnames"}
    assert "RecordSetConflict" in site.cluster.cli.run("record", "list", site.domain).stdout


def test_equal_request_is_not_live_before_the_holder_is(site: Site) -> None:
    with site.cluster.backends["route53"].outage():
        request(site, SHOP, BLUE)
        request(site, OTHER_TEAM, BLUE)
        site.cluster.world.sleep(600)
        assert [each.partition("/")[0] for each in states(site, OTHER_TEAM)] == ["Waiting"]
    site.cluster.world.poll_until(lambda: states(site, OTHER_TEAM) == [LIVE], lambda: "the equal request", 900)


@pytest.mark.parametrize(("held", "requested"), [((BLUE, BLUE_V6), (BLUE,)), ((BLUE,), (BLUE, BLUE_V6))])
def test_request_for_other_address_types_is_not_equal(site: Site, held: list[str], requested: list[str]) -> None:
    request(site, SHOP, *held)
    request(site, OTHER_TEAM, *requested)
    assert states(site, OTHER_TEAM) == [CONFLICT]
    assert site.cluster.cli.run("wait", "recordsets", "-A", "--timeout=3s").code == 1


def test_equal_request_needs_its_own_grant(site: Site) -> None:
    request(site, PLATFORM, BLUE, label="*")
    request(site, OTHER_TEAM, BLUE, label="*")
    assert states(site, OTHER_TEAM) == ["Refused/NotAllowedByZone"]


def test_equal_request_does_not_keep_a_type_that_the_holder_drops(site: Site) -> None:
    request(site, SHOP, BLUE, BLUE_V6)
    request(site, OTHER_TEAM, BLUE, BLUE_V6)

    request(site, SHOP, BLUE)

    assert (site.public.answers(LABEL, "AAAA"), holders(site)) == (only(), {SHOP})


@pytest.mark.parametrize(("held", "older"), [([BLUE], [BLUE, BLUE_V6]), ([BLUE, BLUE_V6], [BLUE])])
def test_equal_request_inherits_before_one_with_other_address_families(
    site: Site, held: list[str], older: list[str]
) -> None:
    first = request(site, SHOP, *held)
    request(site, OUTSIDER, *older)
    request(site, OTHER_TEAM, *held)

    site.cluster.delete(first)
    site.cluster.world.sleep(SETTLE_S)

    assert (holders(site), states(site, OUTSIDER)) == ({OTHER_TEAM}, [CONFLICT])


@pytest.mark.parametrize("successor", [BALANCER, "two-2.us-east-1.elb.amazonaws.com"])
def test_all_types_change_hands_in_one_batch(site: Site, monkeypatch: pytest.MonkeyPatch, successor: str) -> None:
    delete = RecordSetWriter._delete

    async def delete_slowly(writer: RecordSetWriter, existing: Any) -> None:
        if existing.spec.type == "AAAA":
            await asyncio.sleep(20)
        await delete(writer, existing)

    monkeypatch.setattr(RecordSetWriter, "_delete", delete_slowly)
    first = request(site, SHOP, BALANCER)
    request(site, OTHER_TEAM, successor)

    with types_after_each_batch(site) as seen:
        site.cluster.delete(first)
        site.cluster.world.sleep(5 * SETTLE_S)

    assert seen == {frozenset({"A", "AAAA"})}
    assert (holders(site), states(site, OTHER_TEAM)) == ({OTHER_TEAM}, [LIVE])
    assert refusals(site, OTHER_TEAM) == (0 if successor == BALANCER else 1)


def test_equal_request_inherits_from_a_deleted_namespace_before_an_older_one(site: Site) -> None:
    request(site, SHOP, BLUE, BLUE_V6)
    request(site, OUTSIDER, RED)
    request(site, OTHER_TEAM, BLUE, BLUE_V6)

    with types_after_each_batch(site) as seen:
        site.cluster.delete(new_namespace(SHOP))
        site.cluster.world.sleep(SETTLE_S)

    assert seen == {frozenset({"A", "AAAA"})}
    assert (holders(site), site.cluster.get(new_namespace(SHOP))) == ({OTHER_TEAM}, None)


def test_announced_deletion_is_withdrawn_when_the_source_returns(site: Site) -> None:
    request(site, SHOP, BLUE, BLUE_V6)
    for each in in_namespace(site, RECORD_SETS, SHOP):
        site.cluster.patch(each, {"metadata": {"annotations": {LEAVING_ANNOTATION: "true"}}})
    site.cluster.world.sleep(SETTLE_S)
    assert not any(
        LEAVING_ANNOTATION in each["metadata"]["annotations"] for each in in_namespace(site, RECORD_SETS, SHOP)
    )


def test_announcement_delays_a_deletion_only_briefly(site: Site) -> None:
    changes = (publish(site, "recordset", site.change(SHOP, LABEL, each)) for each in ("A", "AAAA"))
    deleted, announced = map(site.public.record_set, changes)
    site.cluster.patch(announced, {"metadata": {"annotations": {LEAVING_ANNOTATION: "true"}}})
    site.cluster.delete(deleted)
    site.cluster.world.sleep(2 * SETTLE_S)
    assert site.public.answers(LABEL) == only()


def test_refused_request_stays_refused_while_other_names_change(site: Site) -> None:
    request(site, OTHER_TEAM, BLUE, label=FOREIGN)
    seen = set()
    site.cluster.listeners.append(lambda _: seen.update(states(site, OTHER_TEAM)))

    for number in range(3):
        publish(site, "ingress", site.change(SHOP, f"other-{number}"))
        site.cluster.world.sleep(SETTLE_S)

    assert (seen, refusals(site, OTHER_TEAM)) == ({"Refused/ProviderConflict"}, 1)


def test_refused_request_does_not_keep_the_owner_from_adopting(site: Site) -> None:
    request(site, OTHER_TEAM, BLUE, label=FOREIGN)
    adopter = site.public.record_set(Change(PLATFORM, FOREIGN, FOREIGN_ADDRESS))
    adopter["spec"]["adoption"] = site.cluster.backends["route53"].record_adoption(
        site.domain, f"{FOREIGN}.{site.domain}"
    )

    site.cluster.apply(adopter)

    wait_until_programmed(site.cluster, adopter)
    assert site.public.answers(FOREIGN) == only(FOREIGN_ADDRESS)


@pytest.mark.parametrize(("provider", "target"), [(HOSTED, "missing"), ("cloudflare", "missing"), ("cloudflare", RED)])
def test_unusable_request_does_not_keep_the_holders_records(
    provider: str, target: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    with run_shared_site(provider) as site:
        if target == RED:
            site.cluster.backends[provider].intercept_batches(monkeypatch, RED, lambda: None)
        first = request(site, SHOP, BLUE)
        request(site, OTHER_TEAM, RED if target == RED else f"{target}.{site.domain}")

        site.cluster.delete(first)

        site.cluster.world.sleep(2 * SETTLE_S)
        assert (site.public.answers(LABEL), in_namespace(site, RECORD_SETS, SHOP)) == (only(), [])


@pytest.mark.parametrize(("requested", "left"), [(BLUE_V6, [BLUE_V6]), ("2001:db8::2", [])])
def test_only_an_equal_request_inherits_beside_a_foreign_record(site: Site, requested: str, left: list[str]) -> None:
    first = request(site, PLATFORM, BLUE_V6, label=FOREIGN)
    request(site, OTHER_TEAM, requested, label=FOREIGN)

    site.cluster.delete(first)

    site.cluster.world.sleep(2 * SETTLE_S)
    assert site.public.answers(FOREIGN, "AAAA") == only(*left)


def test_state_returns_to_live_although_the_cache_has_not_seen_it_change(site: Site) -> None:
    request(site, SHOP, BLUE)
    (record_set,) = in_namespace(site, RECORD_SETS, SHOP)

    with faults.delayed_watch(site.cluster, site.cluster.leader, ENDPOINT_RECORD_SETS.plural):
        site.cluster.patch(record_set, {"spec": {"ttl": 77}})
        site.cluster.world.sleep(2 * SETTLE_S)

    site.cluster.world.sleep(SETTLE_S)
    assert states(site, SHOP) == [LIVE]


# Weighted members


def test_granted_namespaces_share_a_weighted_name_until_the_holder_leaves(site: Site) -> None:
    grant(site, SHOP, OTHER_TEAM)
    blue = member(site, SHOP, BLUE)
    request(site, OUTSIDER, RED)
    member(site, OTHER_TEAM, GREEN)
    assert weights(site) == {SHOP: (50, BLUE), OTHER_TEAM: (50, GREEN)}

    member(site, OTHER_TEAM, GREEN, 200)
    assert weights(site) == {SHOP: (50, BLUE), OTHER_TEAM: (200, GREEN)}
    assert (states(site, SHOP), states(site, OTHER_TEAM)) == ([LIVE], [LIVE])

    with types_after_each_batch(site) as seen:
        site.cluster.delete(blue)
        site.cluster.world.sleep(SETTLE_S)
    assert (seen, weights(site)) == ({frozenset({"A"})}, {OTHER_TEAM: (200, GREEN)})
    assert (states(site, OTHER_TEAM), refusals(site, OTHER_TEAM)) == ([LIVE], 0)


def test_member_stays_while_it_cannot_be_compared_with_a_selector(site: Site) -> None:
    grant(site, SHOP, OTHER_TEAM)
    member(site, SHOP, BLUE)
    green = member(site, OTHER_TEAM, GREEN)
    site.cluster.patch(green, {"metadata": {"annotations": {f"a{each}": "" for each in range(MAX_METADATA_ENTRIES)}}})
    selector = {"annotations": {"matchExpressions": [{"key": "hide", "operator": "DoesNotExist"}]}}
    site.cluster.patch(site.public.zone(), {"spec": {"sources": {"select": [selector]}}})
    site.cluster.world.sleep(SETTLE_S)
    assert weights(site) == {SHOP: (50, BLUE), OTHER_TEAM: (50, GREEN)}


def test_new_member_with_an_invalid_annotation_does_not_freeze_the_others(site: Site) -> None:
    grant(site, SHOP, OTHER_TEAM)
    member(site, SHOP, BLUE)
    member(site, OTHER_TEAM, GREEN, alias="junk")
    member(site, SHOP, RED, 7)
    assert weights(site) == {SHOP: (7, RED)}
    assert (states(site, SHOP), states(site, OTHER_TEAM)) == ([LIVE], ["Refused/UnsupportedAnnotation"])

    member(site, OTHER_TEAM, GREEN)
    assert weights(site) == {SHOP: (7, RED), OTHER_TEAM: (50, GREEN)}

    # A member that is already published keeps its last valid settings.
    member(site, OTHER_TEAM, GREEN, 9, alias="junk")
    member(site, SHOP, BLUE)
    assert weights(site) == {SHOP: (50, BLUE), OTHER_TEAM: (50, GREEN)}


def test_hosted_zone_has_the_members_of_both_namespaces() -> None:
    with run_shared_site(HOSTED) as site:
        grant(site, OTHER_TEAM)
        member(site, PLATFORM, BLUE, 0)
        green = member(site, OTHER_TEAM, GREEN)
        assert (site.public.answers(LABEL), states(site, OTHER_TEAM)) == (only(GREEN), [LIVE])

        site.cluster.delete(green)

        site.public.wait_for(LABEL, BLUE)


@pytest.mark.parametrize("granted", [SHOP, OTHER_TEAM])
def test_each_namespace_needs_a_grant_that_lists_the_name(site: Site, granted: str) -> None:
    grant(site, granted)
    member(site, SHOP, BLUE)
    member(site, OTHER_TEAM, GREEN)
    assert (weights(site), states(site, OTHER_TEAM)) == ({SHOP: (50, BLUE)}, [CONFLICT])


def test_member_goes_with_its_grant_or_an_eviction(site: Site) -> None:
    member(site, SHOP, BLUE)
    member(site, OTHER_TEAM, GREEN)
    for namespaces, more, expected in (
        ((SHOP, OTHER_TEAM), {}, {SHOP, OTHER_TEAM}),
        ((SHOP,), {}, {SHOP}),
        ((SHOP, OTHER_TEAM), {"evictions": [{"namespace": OTHER_TEAM}]}, {SHOP}),
    ):
        grant(site, *namespaces, **more)
        assert weights(site).keys() == expected


def test_same_set_identifier_does_not_take_over_a_member(site: Site) -> None:
    grant(site, SHOP, OTHER_TEAM)
    member(site, SHOP, BLUE)
    member(site, OTHER_TEAM, BLUE, set_identifier=SHOP)
    assert (weights(site), states(site, OTHER_TEAM)) == ({SHOP: (50, BLUE)}, [LIVE])

    member(site, OTHER_TEAM, GREEN, 1, set_identifier=SHOP)
    assert weights(site) == {f"{SHOP}/{SHOP}": (50, BLUE), f"{OTHER_TEAM}/{SHOP}": (1, GREEN)}


@pytest.mark.parametrize("deviant", [SHOP, OTHER_TEAM], ids=["holder", "other"])
@pytest.mark.parametrize("change", ["hostname", "health check", "no weight"])
def test_namespace_that_differs_loses_only_its_own_member(site: Site, deviant: str, change: str) -> None:
    grant(site, SHOP, OTHER_TEAM)
    member(site, SHOP, BLUE)
    member(site, OTHER_TEAM, GREEN)
    other = OTHER_TEAM if deviant == SHOP else SHOP

    match change:
        case "hostname":
            member(site, deviant, "lb.example.net")
        case "health check":
            member(site, deviant, RED, health_check="tcp://:1")
        case _:
            request(site, deviant, RED)
    member(site, other, "198.51.100.9", 7)

    assert weights(site) == {other: (7, "198.51.100.9")}
    assert (states(site, other), states(site, deviant)[0].split("/")[0]) == ([LIVE], "Refused")


@pytest.mark.parametrize(("set_id", "count"), [("tab\t", 1), (None, 1), ("many", MAX_MEMBER_VALUES + 1)])
def test_invalid_member_does_not_freeze_the_others(site: Site, set_id: str | None, count: int) -> None:
    grant(site, SHOP, OTHER_TEAM)
    hostname = f"{LABEL}.{site.domain}"
    spec = {
        "hostnames": [hostname],
        "targets": [{"type": "IPAddress", "value": f"203.0.113.{number}"} for number in range(count)],
        "overrides": [{"hostname": hostname, "options": {"routing": {"sets": [{"id": set_id, "weight": 1}]}}}],
    }
    site.cluster.apply(manifest("EndpointRecordSet", OTHER_TEAM, "web", spec, ENDPOINT_RECORD_SETS.api_version))

    member(site, SHOP, BLUE)

    assert (weights(site), states(site, SHOP)) == ({SHOP: (50, BLUE)}, [LIVE])


def test_holder_changes_its_type_through_a_webhook_while_a_competitor_waits() -> None:
    with run_shared_site("webhook", tracking=True) as site:
        request(site, SHOP, BLUE)
        request(site, OTHER_TEAM, RED)

        request(site, SHOP, "lb.example.net")

        site.cluster.world.sleep(2 * SETTLE_S)
        assert [each["type"] for each in items(site)] == ["CNAME"]
        assert (states(site, SHOP), states(site, OTHER_TEAM)) == ([LIVE], [CONFLICT])
