"""Routes on shared Gateways, and sources about which information is missing."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import CRDS
from controllers.apps.source.gateway_plan import GATEWAYS, HTTP_ROUTES, LISTENER_SETS
from controllers.apps.source.writer import NO_TARGETS_GRACE_S
from controllers.providers.shared.lifecycle.ownership.snapshot import REVISION_DELAY_S
from lib.base.timestamp import format_now
from lib.kube.objects import ResourceRef
from tests.simulation.hostnames import (
    SETTLE_S,
    WEB,
    WWW,
    create,
    events,
    findings,
    gauge,
    grant,
    run_route53_site,
    states,
)
from tests.simulation.migration import DOMAIN, Migration
from tests.simulator import faults
from tests.simulator.cluster import Object
from tests.simulator.site import OUTSIDER, PLATFORM, SHOP, Site, only
from tests.support.gateway_move import (
    EDGE,
    NEW_ADDRESS,
    OLD_ADDRESS,
    GatewayMove,
    gateway,
    ingress,
    route,
    route_status,
    with_listener_set,
    without,
)
from tests.support.objects import new_namespace

pytestmark = pytest.mark.slow

EXPIRY_S = NO_TARGETS_GRACE_S + 3 * SETTLE_S
UNREADABLE = {WWW: "Frozen/SourceUnreadable"}


@pytest.fixture
def site() -> Iterator[Site]:
    with run_route53_site() as found:
        yield found


def publish(site: Site, *objects: Object) -> None:
    create(site, *objects)
    site.public.wait_for("www", OLD_ADDRESS)
    site.cluster.world.sleep(SETTLE_S)


def crd_of(site: Site, ref: ResourceRef) -> Object:
    found = site.cluster.find(CRDS, name=f"{ref.plural}.{ref.group}")
    assert found is not None
    metadata = {name: found["metadata"][name] for name in ("name", "annotations")}
    return without(found, "status") | {"metadata": metadata}


def assert_after_expiry(site: Site, state: str, *addresses: str) -> None:
    site.cluster.world.sleep(EXPIRY_S)
    assert (site.public.answers("www"), states(site)) == (only(*addresses), {WWW: state})


def assert_deletion_works(site: Site, source: Object) -> None:
    site.cluster.delete(source)
    site.cluster.world.sleep(2 * SETTLE_S)
    assert site.public.answers("www") == only()


def test_team_moves_its_names_to_a_shared_gateway(site: Site) -> None:
    cluster = site.cluster
    backend: Any = cluster.backends["route53"]
    GatewayMove(
        site.domain,
        backend._aws.route53,
        apply=lambda obj, subresource: cluster.apply(obj, subresource=subresource),
        delete=cluster.delete,
        endpoints=lambda: cluster.list(ENDPOINT_RECORD_SETS),
        wait=cluster.world.poll_until,
    ).run()


def test_route_cannot_use_the_grant_of_its_gateway(site: Site) -> None:
    site.cluster.apply(site.public.zone(allowedRecordSets=[grant(EDGE, "www"), grant(PLATFORM, "sso")]))
    create(site, gateway(NEW_ADDRESS), route({"namespace": OUTSIDER, "name": "web"}, WWW))
    site.cluster.world.sleep(SETTLE_S)
    assert (site.public.answers("www"), states(site)) == (only(), {WWW: "Refused/NotAllowedByZone"})
    assert [each["subject"] for each in findings(site)] == [f"{WWW} (HTTPRoute {OUTSIDER}/web)"]
    assert f"HTTPRoute {OUTSIDER}/web" in site.cluster.cli.run("trace", WWW).stdout


def test_ingress_stays_published_while_its_successor_waits_for_acceptance(site: Site) -> None:
    old, new = ingress(WEB, WWW), route(WEB, WWW)
    publish(site, gateway(NEW_ADDRESS), old)
    create(site, without(new, "status"))
    site.cluster.delete(old)
    site.cluster.world.sleep(NO_TARGETS_GRACE_S / 2)
    assert site.public.answers("www") == only(OLD_ADDRESS)
    create(site, new)
    site.public.wait_for("www", NEW_ADDRESS)


def with_balancer(source: Object, name: str) -> Object:
    """Return a Gateway or Ingress whose load balancer has a hostname."""
    hostname = f"{name}.example.net"
    if source["kind"] == "Gateway":
        return source | {"status": {"addresses": [{"type": "Hostname", "value": hostname}]}}
    return source | {"status": {"loadBalancer": {"ingress": [{"hostname": hostname}]}}}


def balancer_after(site: Site, *changed: Object) -> set[str]:
    """Apply some objects, and return the load balancer that `www` points to shortly afterwards."""
    create(site, *changed)
    site.cluster.world.sleep(SETTLE_S)
    return {each.partition(".")[0] for answer in site.public.answers("www", "CNAME") for each in answer}


def test_name_follows_the_parent_that_remains(site: Site) -> None:
    blue, green = (with_balancer(gateway("", each), each) for each in ("blue", "green"))
    assert balancer_after(site, blue, green, route(WEB, WWW, gateways=("blue", "green"))) == {"blue"}
    site.cluster.delete(blue)
    assert balancer_after(site) == {"green"}
    site.cluster.world.sleep(3 * SETTLE_S)
    assert (states(site), count_events(site, "five minutes")) == ({WWW: "Live/Programmed"}, 0)
    assert balancer_after(site, gateway("", "green")) == {"green"}
    assert balancer_after(site, blue, green) == {"blue"}


def test_name_follows_another_source_while_an_ingress_has_no_address(site: Site) -> None:
    old = with_balancer(ingress(WEB, WWW), "blue")
    assert balancer_after(site, old) == {"blue"}
    assert balancer_after(site, with_balancer(gateway(""), "green"), route(WEB, WWW)) == {"blue"}
    assert balancer_after(site, ingress(WEB, WWW, address="")) == {"green"}
    faults.kill_everything(site.cluster)
    site.cluster.wait_until_healthy()
    assert balancer_after(site, gateway("")) == {"green"}
    assert balancer_after(site, with_balancer(gateway(""), "green"), old) == {"blue"}


def test_name_follows_its_address_beside_a_source_that_is_its_own_target(site: Site) -> None:
    annotations = {"external-dns.alpha.kubernetes.io/target": WWW}
    dashboard = ingress({"namespace": SHOP, "name": "dashboard", "annotations": annotations}, WWW, address="")
    publish(site, dashboard, ingress(WEB, WWW))
    create(site, ingress(WEB, WWW, address=NEW_ADDRESS))
    site.public.wait_for("www", NEW_ADDRESS)
    assert [each for each in events(site, SHOP) if each["type"] == "Warning"] == []
    assert "EndpointTargetUnusable" in {each["reason"] for each in events(site, SHOP, "dashboard")}


def test_name_outlasts_a_restart_in_which_its_new_source_is_listed_late(site: Site) -> None:
    cluster, old, new = site.cluster, ingress(WEB, WWW), route(WEB, WWW)
    publish(site, gateway(NEW_ADDRESS), old)
    publish(site, ingress({"namespace": OUTSIDER, "name": "web"}, WWW, address="192.0.2.66"))
    cluster.remove_managers()
    create(site, without(new, "status"))
    cluster.delete(old)
    with cluster.world.network.blocking(lambda packet: b"/httproutes?" in packet.request):
        cluster.restore_managers()
        cluster.world.sleep(30)
    cluster.world.sleep(SETTLE_S)
    assert site.public.answers("www") == only(OLD_ADDRESS)
    create(site, new)
    site.public.wait_for("www", NEW_ADDRESS)


def test_name_outlasts_a_source_that_is_recreated_just_after_a_change_of_type(site: Site) -> None:
    cluster, web = site.cluster, ingress(WEB, WWW)
    assert balancer_after(site, with_balancer(web, "blue")) == {"blue"}
    assert balancer_after(site, ingress({"namespace": OUTSIDER, "name": "web"}, WWW, address="192.0.2.66")) == {"blue"}
    faults.lag_watches(cluster, lambda _, plural: (0.5, 0.5) if plural == "zoneunits" else (0, 0))
    create(site, web)
    cluster.world.sleep(0.3)
    cluster.delete(web)
    cluster.world.sleep(1)
    create(site, web)
    cluster.world.sleep(SETTLE_S)
    assert site.public.answers("www") == only(OLD_ADDRESS)


def test_each_view_follows_only_its_own_gateway_of_a_route() -> None:
    with run_route53_site(internal=True) as site:
        assert site.internal is not None
        sources = {"select": [{"gateways": [{"namespace": EDGE, "name": "internal"}]}]}
        site.cluster.apply(site.internal.zone(allowedRecordSets=[{"namespaces": {"from": "All"}}], sources=sources))
        both = route(WEB, WWW, gateways=("internal", "public"))
        publish(site, gateway(OLD_ADDRESS), gateway("10.0.0.7", "internal"), both)
        assert (site.public.answers("www"), site.internal.answers("www")) == (only(OLD_ADDRESS), only("10.0.0.7"))

        create(site, gateway("", "internal"))
        site.cluster.world.sleep(NO_TARGETS_GRACE_S / 2)
        assert (site.internal.answers("www"), states(site)) == (only("10.0.0.7"), {WWW: "Frozen/NoTargets"})
        assert_after_expiry(site, "Live/Programmed", OLD_ADDRESS)
        assert site.internal.answers("www") == only()


def test_name_outlasts_a_removed_listener_and_a_gateway_that_rejects_it(site: Site) -> None:
    edge, web = gateway(OLD_ADDRESS), route(WEB, WWW, gateways=("public", "public", "second"))
    edge["spec"]["listeners"].append(edge["spec"]["listeners"][0] | {"name": "extra", "port": 8080})
    web["spec"]["parentRefs"][0]["sectionName"] = "extra"
    web["spec"]["parentRefs"][1]["sectionName"] = "http"
    publish(site, edge, gateway(NEW_ADDRESS, "second"), web | route_status(web, "True", "True", None))
    create(site, gateway(OLD_ADDRESS), web | route_status(web, "False", "True", "False"))
    assert_after_expiry(site, "Live/Programmed", OLD_ADDRESS)
    assert [each for each in events(site, SHOP) if each["type"] == "Warning"] == []


def test_each_grace_period_gets_one_warning_even_if_the_name_has_another_problem(site: Site) -> None:
    web = route(WEB, WWW)
    publish(site, gateway(OLD_ADDRESS), web)
    site.cluster.apply(site.public.zone(allowedRecordSets=[grant(EDGE, "www")]))
    counts = []
    for status in ("True", "False", "True", "False"):
        site.cluster.apply(route_status(web, status), subresource="status")
        site.cluster.world.sleep(SETTLE_S)
        counts.append(sum(each["count"] for each in events(site, SHOP) if "five minutes" in each["message"]))
    assert counts == [0, 1, 1, 2]


def count_events(site: Site, text: str) -> int:
    return sum(each["count"] for each in events(site, SHOP) if text in each["message"])


def test_new_cause_in_a_grace_period_changes_the_state_without_another_warning(site: Site) -> None:
    web = route(WEB, WWW)
    publish(site, gateway(OLD_ADDRESS), web)
    for objects, state in (
        ([gateway("")], "Frozen/NoTargets"),
        ([web | route_status(web, "False")], "Frozen/RouteNotAccepted"),
        ([gateway(OLD_ADDRESS), web], "Live/Programmed"),
    ):
        create(site, *objects)
        site.cluster.world.sleep(SETTLE_S)
        assert (states(site), count_events(site, "five minutes")) == ({WWW: state}, 1)


def test_what_an_undecided_parent_does_not_gain_is_reported(site: Site) -> None:
    web = route(WEB, WWW, gateways=("public", "second"))
    publish(site, gateway(OLD_ADDRESS), gateway("192.0.2.30", "second"), web | route_status(web, "True", None))
    assert count_events(site, "edge/second") == 0
    assert_after_expiry(site, "Live/Programmed", OLD_ADDRESS)
    assert count_events(site, "edge/second") == 1

    publish(site, web | route_status(web, "Unknown", "False"))
    create(site, gateway(NEW_ADDRESS))
    assert_after_expiry(site, "Frozen/RouteNotAccepted", OLD_ADDRESS)
    assert (count_events(site, "new addresses"), count_events(site, "five minutes")) == (1, 0)
    create(site, web | route_status(web, "True", "False"))
    site.public.wait_for("www", NEW_ADDRESS)


def test_plan_shows_the_records_of_an_edited_route(site: Site, tmp_path: Path) -> None:
    publish(site, gateway(OLD_ADDRESS), route(WEB, WWW))
    (file := tmp_path / "route.json").write_text(json.dumps(without(route(WEB, WWW, "new.example.test"), "status")))
    output = site.cluster.cli.run("plan", "-f", str(file)).stdout
    assert "new" in output
    assert OLD_ADDRESS in output


@pytest.mark.parametrize("kind", ["Ingress", "HTTPRoute"])
def test_restored_source_keeps_its_names_until_it_has_had_an_address(site: Site, kind: str) -> None:
    def objects(address: str) -> list[Object]:
        return [ingress(WEB, WWW, address=address)] if kind == "Ingress" else [gateway(address), route(WEB, WWW)]

    publish(site, *objects(OLD_ADDRESS))
    site.cluster.remove_managers()
    site.cluster.delete(*objects(""))
    create(site, *(without(each, "status") for each in objects("")))
    site.cluster.restore_managers()
    site.cluster.world.sleep(6 * SETTLE_S)
    site.cluster.remove_managers()  # The next leader must know about the restore too.
    site.cluster.restore_managers()
    assert_after_expiry(site, "Frozen/NoTargets", OLD_ADDRESS)
    assert "HostnameFrozen" in [each["reason"] for each in events(site, SHOP)]

    create(site, *objects(NEW_ADDRESS))
    site.public.wait_for("www", NEW_ADDRESS)
    create(site, *objects(""))
    assert_after_expiry(site, "Waiting/NoTargets")


def test_address_of_an_object_that_is_replaced_while_the_manager_runs_expires(site: Site) -> None:
    publish(site, ingress(WEB, WWW))
    site.cluster.delete(ingress(WEB, WWW))
    create(site, ingress(WEB, WWW, address=""))
    assert_after_expiry(site, "Waiting/NoTargets")


@pytest.mark.parametrize("ref", [HTTP_ROUTES, GATEWAYS], ids=["routes", "gateways"])
@pytest.mark.parametrize("restarts", [False, True])
def test_kind_that_is_not_served_freezes_its_names(site: Site, ref: ResourceRef, restarts: bool) -> None:
    def serve(is_served: bool) -> None:
        crd = crd_of(site, ref)
        site.cluster.patch(crd, {"spec": {"versions": [crd["spec"]["versions"][0] | {"served": is_served}]}})

    publish(site, gateway(OLD_ADDRESS), route(WEB, WWW))
    uid = site.cluster.list(HTTP_ROUTES)[0]["metadata"]["uid"]
    serve(False)
    if restarts:
        site.cluster.remove_managers()
        site.cluster.restore_managers()
    assert_after_expiry(site, "Frozen/SourceUnreadable", OLD_ADDRESS)
    assert ("HostnameFrozen", uid) in [(each["reason"], each["involvedObject"]["uid"]) for each in events(site, SHOP)]
    assert gauge("objects", "SourceUnreadable") == 1

    serve(True)
    site.cluster.world.poll_until(lambda: states(site) == {WWW: "Live/Programmed"}, "the name to be live again")
    assert_deletion_works(site, route(WEB, WWW))


@pytest.mark.parametrize("is_watched", [True, False])
def test_names_outlast_the_deletion_of_their_crd(site: Site, is_watched: bool) -> None:
    cluster, crd = site.cluster, crd_of(site, HTTP_ROUTES)
    publish(site, gateway(OLD_ADDRESS), route(WEB, WWW))
    if not is_watched:
        cluster.remove_managers()
    cluster.delete(crd)
    cluster.world.sleep(6 * SETTLE_S)
    cluster.apply(crd)
    if not is_watched:
        cluster.restore_managers()
    assert_after_expiry(site, "Frozen/SourceUnreadable", OLD_ADDRESS)

    create(site, route(WEB, WWW), gateway(NEW_ADDRESS))
    site.public.wait_for("www", NEW_ADDRESS)
    assert_deletion_works(site, route(WEB, WWW))


def test_deleting_a_namespace_deletes_its_frozen_names(site: Site) -> None:
    publish(site, gateway(OLD_ADDRESS), route(WEB, WWW))
    site.cluster.delete(crd_of(site, HTTP_ROUTES))
    site.cluster.world.poll_until(lambda: states(site) == UNREADABLE, "the name to be frozen")
    assert_deletion_works(site, new_namespace(SHOP))
    assert site.cluster.get(new_namespace(SHOP)) is None


def test_route_follows_its_listener_set_and_the_gateway_behind_it(site: Site) -> None:
    edge, listener_set, web = with_listener_set(gateway(OLD_ADDRESS), route(WEB, WWW))
    create(site, edge, without(listener_set, "status"), web)
    assert_after_expiry(site, "Waiting/RouteNotAccepted")
    publish(site, listener_set)

    edge["spec"]["allowedListeners"]["namespaces"] = {"from": "Selector", "selector": {"matchLabels": {"edge": "yes"}}}
    create(site, edge | {"status": gateway(NEW_ADDRESS)["status"]})
    assert_after_expiry(site, "Refused/NoMatchingListener")
    site.cluster.patch(new_namespace(SHOP), {"metadata": {"labels": {"edge": "yes"}}})
    site.public.wait_for("www", NEW_ADDRESS)

    rejected = {"type": "Accepted", "status": "False", "lastTransitionTime": format_now()}
    listener_set["status"]["conditions"] = [rejected]
    create(site, listener_set)
    site.cluster.world.sleep(NO_TARGETS_GRACE_S / 2)
    assert site.public.answers("www") == only(NEW_ADDRESS)
    assert_after_expiry(site, "Refused/RouteNotAccepted")


def test_missing_listener_set_crd_freezes_only_the_routes_that_use_one(site: Site) -> None:
    publish(site, *with_listener_set(gateway(OLD_ADDRESS), route(WEB, WWW)))
    site.cluster.delete(crd_of(site, LISTENER_SETS))
    assert_after_expiry(site, UNREADABLE[WWW], OLD_ADDRESS)
    create(site, route({"namespace": SHOP, "name": "api"}, "api.example.test"))
    site.public.wait_for("api", OLD_ADDRESS)


def test_zone_can_leave_out_the_routes_of_listener_sets(site: Site) -> None:
    selector: Object = {"gateways": [{"namespace": EDGE, "name": "public"}]}
    site.cluster.patch(site.public.zone(), {"spec": {"sources": {"select": [selector]}}})
    publish(site, *with_listener_set(gateway(OLD_ADDRESS), route(WEB, WWW)))
    site.cluster.patch(site.public.zone(), {"spec": {"sources": {"select": [{"parentKinds": ["Gateway"]}]}}})
    create(site, route({"namespace": SHOP, "name": "api"}, "api.example.test"))
    site.cluster.world.sleep(EXPIRY_S)
    assert site.public.answers("www") == only(OLD_ADDRESS), "an edit of the Zone only freezes the name"
    site.cluster.cli.ok("zone", "confirm", f"{site.public.namespace}/{site.public.name}", "--yes")
    assert (site.public.answers("www"), site.public.answers("api")) == (only(), only(OLD_ADDRESS))


def test_trial_evaluates_listener_sets_and_does_without_their_crd(site: Site) -> None:
    # The trial must leave the account unchanged, so the manager must first finish its own writes to the site's zone.
    site.cluster.world.sleep(2 * REVISION_DELAY_S)
    zone, flags = Migration(site.cluster, "route53"), ("--source=gateway-httproute", "--gateway-listener-sets")
    zone.add("ls", OLD_ADDRESS, "blue")
    create(site, *with_listener_set(gateway(NEW_ADDRESS), route(WEB, f"ls.{DOMAIN}")))
    create(site, route({"namespace": SHOP, "name": "api"}, f"api.{DOMAIN}"))
    assert zone.outcomes(flags=flags)["ls"] == "would change"
    site.cluster.delete(crd_of(site, LISTENER_SETS))
    site.cluster.world.sleep(SETTLE_S)
    assert zone.outcomes(flags=flags)["api"] == "would be created"
