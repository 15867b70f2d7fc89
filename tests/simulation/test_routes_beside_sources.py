"""The manifests decide whether a route or another kind of source has a hostname, and their history does not."""

from collections.abc import Iterator
from itertools import zip_longest

import pytest

from controllers.apps.source.events import REPEAT_S
from tests.simulation.hostnames import SETTLE_S, WEB, WWW, create, events, run_route53_site
from tests.simulator import faults
from tests.simulator.cluster import Features, Object, run_cluster
from tests.simulator.exact.steps.sources import TARGET_GRACE_S
from tests.simulator.paths import PATHS, Path, SourcePath
from tests.simulator.site import PLATFORM, SHOP, Change, Site, create_namespaces, only
from tests.support.gateway_move import NEW_ADDRESS, OLD_ADDRESS, gateway, ingress, route

pytestmark = pytest.mark.slow

OPEN_GRANT = [{"namespaces": {"from": "All"}}]
OTHER_KINDS = (
    "ingress",
    "service",
    "dnsendpoint",
    "traefik",
    "istiogateway",
    "istiovirtualservice",
    "endpointrecordset",
)
STEP_S = 20.0
HISTORIES = (
    ("add other", "add route"),
    ("add route", "add other"),
    ("start other", "add route", "add other"),
    ("start route", "add other", "add route"),
    ("add route", "start other", "wait", "add other"),
    ("add other", "add route", "delete other", "add other"),
    ("add other", "add route", "delete other", "start other", "add other"),
    ("add route", "add other", "delete route", "add route"),
    ("add other", "add route", "start renamed", "delete other", "add renamed"),
    ("add other", "add route", "start other", "add other"),
)
"""Ways to the same two sources. `start` applies a source with an empty status, so that it has no address yet or any more."""


def build_without_target(metadata: Object, hostname: str, _change: Change) -> Iterator[Object]:
    spec = {"routes": [{"match": f"Host(`{hostname}`)"}]}
    yield {"apiVersion": "traefik.io/v1alpha1", "kind": "IngressRoute", "metadata": metadata, "spec": spec}


WITH_DEFAULT_TARGET = SourcePath("traefik", build_without_target)


def take_step(site: Site, path: Path, label: str, step: str) -> None:
    action, _, source = step.partition(" ")
    if action == "wait":
        return
    is_route = source == "route"
    change = Change(SHOP, label, NEW_ADDRESS if is_route else OLD_ADDRESS)
    objects = (PATHS["gateway"] if is_route else path).objects(site, change)
    if source == "renamed":
        objects[-1]["metadata"] = objects[-1]["metadata"] | {"name": f"{label}-renamed"}
    if action == "delete":
        site.cluster.delete(objects[-1])
    elif action == "start":
        create(site, *(each | {"status": {}} if "status" in each else each for each in objects))
    else:
        create(site, *objects)


def replay(site: Site, path: Path) -> list[str]:
    """Give each history a hostname, and take their steps side by side, with a restart. Return the hostnames' labels."""
    labels = [f"host-{number}" for number in range(len(HISTORIES))]
    for number, steps in enumerate(zip_longest(*HISTORIES, fillvalue="wait")):
        for label, step in zip(labels, steps, strict=True):
            take_step(site, path, label, step)
        if number == 2:
            site.cluster.remove_managers()
            site.cluster.restore_managers()
            site.cluster.world.sleep(faults.TAKEOVER_S)
        site.cluster.world.sleep(STEP_S)
    return labels


@pytest.mark.parametrize("has_views", [False, True], ids=["one Zone", "views"])
@pytest.mark.parametrize("path", [*map(PATHS.get, OTHER_KINDS), WITH_DEFAULT_TARGET], ids=[*OTHER_KINDS, "default"])
def test_every_history_ends_with_the_same_answers(path: Path, has_views: bool) -> None:
    defaults = {"defaults": {"targets": [OLD_ADDRESS]}} if path is WITH_DEFAULT_TARGET else {}
    with run_cluster(Features(sources=path.features.sources | {"gateway"})) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", internal=has_views)
        site.create()
        cluster.apply(site.public.zone(allowedRecordSets=OPEN_GRANT, sources={"select": [{}], **defaults}))
        expected = {site.public: OLD_ADDRESS}
        if site.internal is not None:
            routes_first = {"select": [{"kinds": ["HTTPRoute"]}], "fallback": [{}], **defaults}
            cluster.apply(site.internal.zone(allowedRecordSets=OPEN_GRANT, sources=routes_first))
            expected[site.internal] = NEW_ADDRESS

        labels = replay(site, path)
        for wait_s in (0.0, TARGET_GRACE_S):
            cluster.world.sleep(wait_s)
            for view, address in expected.items():
                answers = {history: view.answers(label) for history, label in zip(HISTORIES, labels, strict=True)}
                assert answers == dict.fromkeys(HISTORIES, only(address))
        assert cluster.world.logged_errors() == ""


def latest_event(site: Site) -> Object:
    site.cluster.world.sleep(SETTLE_S)
    return events(site, SHOP)[-1]


def test_route_says_that_an_added_ingress_has_taken_its_name() -> None:
    with run_route53_site() as site:
        create(site, gateway(NEW_ADDRESS), route(WEB, WWW))
        site.public.wait_for("www", NEW_ADDRESS)
        create(site, ingress({"namespace": SHOP, "name": "old"}, WWW))
        site.public.wait_for("www", OLD_ADDRESS)
        assert f"(AwaitingHandover): Ingress {SHOP}/old has the hostname" in latest_event(site)["message"]


@pytest.mark.parametrize("has_views", [False, True], ids=["one Zone", "views"])
def test_route_warns_until_the_public_zone_selects_it(has_views: bool) -> None:
    with run_route53_site(internal=has_views) as site:
        cluster = site.cluster
        cluster.apply(
            site.public.zone(allowedRecordSets=OPEN_GRANT, sources={"select": [{"ingressClasses": ["nginx"]}]})
        )
        if site.internal is not None:
            cluster.apply(site.internal.zone(allowedRecordSets=OPEN_GRANT, sources={"select": [{}]}))
        old = ingress({"namespace": SHOP, "name": "old"}, WWW)
        old["spec"]["ingressClassName"] = "nginx"
        create(site, gateway(NEW_ADDRESS), old)
        site.public.wait_for("www", OLD_ADDRESS)

        create(site, route(WEB, WWW))
        warning = latest_event(site)
        assert warning["type"] == "Warning"
        assert f"(HandoverUnsafe): A move would delete the hostname in Zone {PLATFORM}/example." in warning["message"]
        cluster.world.sleep(REPEAT_S)
        repeated = latest_event(site)
        assert repeated["message"] == warning["message"]
        assert repeated["lastTimestamp"] > warning["lastTimestamp"]

        cluster.apply(site.public.zone(allowedRecordSets=OPEN_GRANT, sources={"select": [{}]}))
        assert "(AwaitingHandover)" in latest_event(site)["message"]
        cluster.delete(old)
        for view in site.views:
            view.wait_for("www", NEW_ADDRESS)
