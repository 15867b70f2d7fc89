"""The class of a Traefik route chooses its view, as that of an Ingress does."""

from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import ZONES
from controllers.api.source_history import stored_settings
from controllers.api.zone import parse_zone
from controllers.apps.source import traefik
from tests.simulation.public_zones import EVERYONE, SETTLE_S, published, state_of
from tests.simulator.cluster import INTERNAL_GROUP, Cluster, Features, run_cluster
from tests.simulator.site import HOSTED, PLATFORM, View, create_namespaces

pytestmark = pytest.mark.slow

ADDRESS = "198.51.100.7"


@contextmanager
def two_views() -> Iterator[tuple[Cluster, View, View]]:
    """Run shop.test with a public Zone that has no selector, and an internal one for the class `internal`."""
    with run_cluster(Features(sources=frozenset({"traefik"}))) as cluster:
        create_namespaces(cluster)
        public = View(cluster, "public", "shop.test", HOSTED)
        internal = View(cluster, "internal", "shop.test", HOSTED, INTERNAL_GROUP)
        sources = {"select": [{"kinds": ["IngressRoute"], "ingressClasses": ["internal"]}]}
        cluster.apply(public.zone_class(), public.zone(allowedRecordSets=EVERYONE))
        cluster.apply(internal.zone_class(), internal.zone(allowedRecordSets=EVERYONE, sources=sources))
        yield cluster, public, internal
        assert cluster.world.logged_errors() == ""


def route(cluster: Cluster, label: str, class_name: str) -> None:
    annotations = {"external-dns.kubernetes.io/target": ADDRESS, "kubernetes.io/ingress.class": class_name}
    metadata = {"namespace": PLATFORM, "name": label, "annotations": annotations}
    spec = {"routes": [{"match": f"Host(`{label}.shop.test`)"}]}
    cluster.apply({"apiVersion": "traefik.io/v1alpha1", "kind": "IngressRoute", "metadata": metadata, "spec": spec})
    cluster.world.sleep(SETTLE_S)


def views_with(label: str, *views: View) -> list[View]:
    return [each for each in views if published(each, label) == (ADDRESS,)]


def test_name_follows_the_class_of_its_route() -> None:
    with two_views() as (cluster, public, internal):
        for class_name, view in (("internal", internal), ("", public), ("internal", internal)):
            route(cluster, "admin", class_name)
            assert views_with("admin", public, internal) == [view]
            assert state_of(cluster, "admin.shop.test") == "Live/Programmed"


@pytest.mark.parametrize("was_confirmed", [False, True], ids=["never confirmed", "confirmed before the upgrade"])
def test_name_that_the_class_leaves_out_at_the_upgrade_is_frozen(
    monkeypatch: pytest.MonkeyPatch, was_confirmed: bool
) -> None:
    with two_views() as (cluster, public, internal):
        with monkeypatch.context() as earlier_release:
            earlier_release.setattr(traefik, "read_ingress_class", lambda *_: None)
            for label in ("admin", "moved"):
                route(cluster, label, "internal")
            assert views_with("admin", public, internal) == [public]
            assert "ingressClass" not in str([each["spec"] for each in cluster.list(ENDPOINT_RECORD_SETS)])
            cluster.remove_managers()
        if was_confirmed:
            zone = cluster.find(ZONES, namespace=PLATFORM, name=public.name) or {}
            history = {"confirmed": stored_settings(parse_zone(zone))[0].digest, "confirmations": 1}
            zone["status"]["sourceHistory"] |= history
            zone["metadata"] = {"namespace": PLATFORM, "name": public.name}
            cluster.apply({name: value for name, value in zone.items() if name != "spec"}, subresource="status")

        for _ in range(2):
            cluster.restore_managers()
            cluster.world.sleep(600)
            assert views_with("admin", public, internal) == [public, internal]
            cluster.remove_managers()
        cluster.restore_managers()
        status = (cluster.find(ZONES, namespace=PLATFORM, name=public.name) or {})["status"]
        assert status["blockedChange"]["cause"] == "FrozenNames"

        for class_name, view in (("public", public), ("internal", internal)):
            route(cluster, "moved", class_name)
            assert views_with("moved", public, internal) == [view]

        result = cluster.cli.in_namespace(PLATFORM).run("zone", "confirm", f"{PLATFORM}/{public.name}", "--yes")
        assert result.code == 0, result.output
        cluster.world.sleep(SETTLE_S)
        assert views_with("admin", public, internal) == [internal]
