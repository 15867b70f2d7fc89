"""A move to a Gateway and other everyday changes of sources, in a zone with the chart's settings."""

import pytest

from controllers.api.condition import ORDINARY_CHANGE_S
from controllers.apps.source.annotations import HOSTNAMES_ANNOTATION
from tests.controllers.apps.gateway_api import definitions
from tests.simulation.competing_requests import LABEL, request
from tests.simulation.hostnames import WEB, WWW, create, events, findings, run_route53_site, states
from tests.simulation.zone_edits import SETTLE_S, run_shared_site
from tests.simulator.exact.steps.sources import TARGET_GRACE_S
from tests.simulator.monitors import count_warnings
from tests.simulator.site import HOSTED, OTHER_TEAM, PLATFORM, SHOP, Change, only
from tests.support.gateway_move import NEW_ADDRESS, OLD_ADDRESS, gateway, ingress, route

pytestmark = pytest.mark.slow

BALANCER = "one-1.us-east-1.elb.amazonaws.com"
CONTROLLER = "external-dns.kubernetes.io/controller"


@pytest.mark.parametrize("annotations", [{}, {HOSTNAMES_ANNOTATION: WWW}])
def test_waiting_route_says_how_to_move_the_name(annotations: dict[str, str]) -> None:
    with run_route53_site() as site:
        old = ingress({"namespace": SHOP, "name": "old", "annotations": annotations}, WWW)
        create(site, gateway(NEW_ADDRESS), old)
        site.public.wait_for("www", OLD_ADDRESS)
        create(site, route(WEB, WWW))
        site.cluster.world.sleep(ORDINARY_CHANGE_S + SETTLE_S)

        (event,) = events(site, SHOP)
        assert event["type"] == "Normal"
        assert f"Ingress {SHOP}/old" in event["message"]
        assert f"{CONTROLLER}=none, and remove its {HOSTNAMES_ANNOTATION}" in event["message"]
        assert [each["result"] for each in findings(site)] == ["warning"]
        assert site.public.answers("www") == only(OLD_ADDRESS)

        site.cluster.patch(old, {"metadata": {"annotations": {CONTROLLER: "none", HOSTNAMES_ANNOTATION: None}}})
        site.public.wait_for("www", NEW_ADDRESS)


def test_new_name_goes_to_its_ingress_although_the_route_is_read_first() -> None:
    with run_route53_site() as site:
        site.cluster.remove_managers()
        earlier = (ingress({"namespace": SHOP, "name": f"a-{each}"}, f"{each}.example.net") for each in range(200))
        create(site, gateway(NEW_ADDRESS), route(WEB, WWW), *earlier, ingress(WEB, WWW))
        site.cluster.restore_managers()
        site.public.wait_for("www", OLD_ADDRESS)


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("first_address", [OLD_ADDRESS, NEW_ADDRESS], ids=["Ingress first", "route first"])
def test_shared_hostname_survives_the_deletion_of_the_gateway_crd(first_address: str, restarts: bool) -> None:
    (crd,) = (each for each in definitions() if each["spec"]["names"]["kind"] == "Gateway")
    sources = {OLD_ADDRESS: ingress(WEB, WWW), NEW_ADDRESS: route(WEB, WWW)}
    with run_route53_site() as site:
        cluster = site.cluster

        def watch_answers(duration_s: float) -> None:
            for _ in range(int(duration_s)):
                cluster.world.sleep(1.0)
                assert site.public.answers("www") == only(OLD_ADDRESS)

        create(site, gateway(NEW_ADDRESS), sources.pop(first_address))
        site.public.wait_for("www", first_address)
        create(site, *sources.values())
        site.public.wait_for("www", OLD_ADDRESS)
        cluster.world.sleep(SETTLE_S)

        cluster.delete(crd)
        cluster.world.sleep(1.0)
        if restarts:
            cluster.remove_managers()
            cluster.restore_managers()
        watch_answers(TARGET_GRACE_S + SETTLE_S)

        cluster.apply(crd)
        create(site, gateway(NEW_ADDRESS))
        watch_answers(TARGET_GRACE_S)


@pytest.mark.parametrize("provider", [HOSTED, "webhook"])
def test_type_change_warns_only_if_another_record_blocks_it(provider: str) -> None:
    with run_shared_site(provider) as site:
        request(site, SHOP, OLD_ADDRESS, "2001:db8::1")
        before = count_warnings(site.cluster)
        request(site, SHOP, "lb.example.net")
        request(site, SHOP, OLD_ADDRESS, "2001:db8::1")
        assert count_warnings(site.cluster) == before

        site.cluster.apply(site.public.record_set(Change(PLATFORM, LABEL, "text", "TXT")))
        request(site, SHOP, "lb.example.net")
        assert "RecordSetConflict" in events(site, SHOP)[-1]["message"]
        assert site.public.answers(LABEL) == only(OLD_ADDRESS)


def test_deleted_alias_is_free_for_another_namespace_after_a_restart() -> None:
    with run_shared_site("route53", tracking=True) as site:
        cluster = site.cluster
        cluster.delete(request(site, SHOP, BALANCER))
        cluster.world.sleep(20.0)
        before = count_warnings(cluster)
        cluster.remove_managers()
        request(site, OTHER_TEAM, BALANCER)
        cluster.restore_managers()
        cluster.world.sleep(3 * SETTLE_S)
        assert list(states(site).values()) == ["Live/Programmed"]
        assert not count_warnings(cluster) - before
