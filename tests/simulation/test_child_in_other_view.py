"""A new internal child Zone below a public parent, which must have the same effect at every provider."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Final

import pytest

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import RECORD_SETS
from tests.simulator.cluster import INTERNAL_GROUP, Features, Object, run_cluster
from tests.simulator.site import HOSTED, OUTSIDER, PLATFORM, SHOP, Site, View, create_namespaces, only
from tests.support.gateway_move import ingress, without

pytestmark = pytest.mark.slow

SETTLE_S: Final = 60.0
PUBLIC, PRIVATE = "198.51.100.1", "10.0.0.5"
EVERYONE: Final = [{"namespaces": {"from": "All"}}]
LIVE, FROZEN = "Live/Programmed", "Frozen/RemovalNotConfirmed"


@dataclass(frozen=True, slots=True)
class Scene:
    """The public example.test, in which the namespace `tenant` publishes `www` and `app.lab`."""

    site: Site
    tenant: str

    def child(self, label: str = "lab", namespace: str = PLATFORM) -> View:
        """Return an internal Zone that does not exist yet, and create its class."""
        child = View(self.site.cluster, label, f"{label}.{self.site.domain}", group=INTERNAL_GROUP, namespace=namespace)
        self.site.cluster.apply(child.zone_class())
        return child

    def add(self, child: View, **spec: object) -> View:
        self.site.cluster.apply(child.zone(allowedRecordSets=EVERYONE, **spec))
        self.settle()
        return child

    def expose(self, label: str, address: str, ingress_class: str = "public") -> None:
        source = ingress({"namespace": self.tenant, "name": label}, f"{label}.{self.site.domain}", address=address)
        source["spec"]["ingressClassName"] = ingress_class
        self.site.cluster.apply(without(source, "status"))
        self.site.cluster.apply(without(source, "spec"), subresource="status")
        self.settle()

    def settle(self) -> None:
        self.site.cluster.world.sleep(SETTLE_S)

    def publication(self, label: str) -> Object:
        entries = (
            entry for each in self.site.cluster.list(ENDPOINT_RECORD_SETS) for entry in each["status"]["hostnames"]
        )
        found: Object = next(each for each in entries if each["hostname"] == f"{label}.{self.site.domain}")
        return dict(found["publication"])

    def state(self, label: str) -> str:
        return "{state}/{reason}".format(**self.publication(label))

    def blocked(self) -> str:
        zone = self.site.cluster.get(self.site.public.zone()) or {}
        return str(zone["status"].get("blockedChange", {}).get("message", ""))

    def confirm(self) -> None:
        self.site.cluster.cli.ok("zone", "confirm", self.site.public.name, "-n", PLATFORM, "--yes")
        self.settle()


@contextmanager
def run_scene(provider: str, tenant: str = SHOP) -> Iterator[Scene]:
    features = Features(providers=() if provider == HOSTED else (provider,), sources=frozenset({"ingress"}))
    with run_cluster(features) as cluster:
        create_namespaces(cluster)
        scene = Scene(Site(cluster, "example", provider), tenant)
        scene.site.create()
        if provider != HOSTED:
            ownership = {"mode": "Snapshot", "ownerID": "prod"}
            cluster.patch(scene.site.public.zone_class(), {"spec": {"parameters": {"ownership": ownership}}})
        sources = {"select": [{"ingressClasses": ["public"]}]}
        cluster.apply(scene.site.public.zone(allowedRecordSets=EVERYONE, sources=sources))
        for label in ("www", "app.lab"):
            scene.expose(label, PUBLIC)
        yield scene
        assert cluster.world.logged_errors() == ""


@pytest.fixture
def scene() -> Iterator[Scene]:
    with run_scene(HOSTED) as found:
        yield found


@pytest.mark.parametrize("provider", [HOSTED, "route53", "cloudflare"])
def test_command_status_and_public_zone_agree_until_the_owner_confirms(provider: str) -> None:
    with run_scene(provider, PLATFORM) as scene:
        cluster, public, child = scene.site.cluster, scene.site.public, scene.child()
        www = [each["metadata"] for each in cluster.list(RECORD_SETS) if each["spec"]["name"] == "www"]
        created = cluster.cli.run(
            "zone", "create", child.domain, "-n", PLATFORM, "--name=lab", "--zone-class=lab", "--yes"
        )
        assert created.code == 0, created.stderr
        assert "app.lab.example.test A in Zone platform/example will be frozen" in created.stderr
        scene.expose("app.lab", PRIVATE)
        cluster.processes[cluster.leader].kill()
        scene.settle()

        assert (public.answers("app.lab"), child.answers("app")) == (only(PUBLIC), only(PRIVATE))
        assert (scene.state("app.lab"), scene.state("www")) == (FROZEN, LIVE)
        for message in (scene.publication("app.lab")["message"], scene.blocked()):
            assert f"Zone {PLATFORM}/example" in message
            assert f"Zone {PLATFORM}/lab" in message
        assert [each["metadata"] for each in cluster.list(RECORD_SETS) if each["spec"]["name"] == "www"] == www

        scene.confirm()
        assert (public.answers("app.lab"), scene.state("app.lab"), scene.blocked()) == (only(), LIVE, "")


@pytest.mark.parametrize("fix", ["cover", "delete the child", "add a public child"])
def test_frozen_name_follows_its_source_again(scene: Scene, fix: str) -> None:
    cluster, public = scene.site.cluster, scene.site.public
    child = scene.add(scene.child())
    scene.expose("app.lab", "198.51.100.2")
    assert public.answers("app.lab") == only(PUBLIC)
    if fix == "cover":
        cluster.patch(public.zone(), {"spec": {"sources": {"coverChildZones": True}}})
    elif fix == "delete the child":
        cluster.delete(child.zone())
    else:
        sibling = View(cluster, "public-lab", child.domain)
        cluster.apply(sibling.zone_class())
        scene.add(sibling, sources={"select": [{}]})
    scene.settle()
    assert (public.answers("app.lab"), scene.state("app.lab"), scene.blocked()) == (only("198.51.100.2"), LIVE, "")


def test_source_that_becomes_internal_leaves_the_public_zone_without_a_confirmation(scene: Scene) -> None:
    scene.add(scene.child())
    scene.expose("app.lab", PRIVATE, "internal")
    assert (scene.site.public.answers("app.lab"), scene.state("app.lab"), scene.blocked()) == (only(), LIVE, "")


def test_name_is_frozen_although_the_child_does_not_select_its_source(scene: Scene) -> None:
    scene.add(scene.child(), sources={"select": [{"ingressClasses": ["internal"]}]})
    assert (scene.site.public.answers("app.lab"), scene.state("app.lab")) == (only(PUBLIC), FROZEN)
    scene.confirm()
    assert scene.site.public.answers("app.lab") == only()


def test_each_child_needs_a_confirmation_of_its_own(scene: Scene) -> None:
    for label in ("app.dev", "app.test"):
        scene.expose(label, PUBLIC)
    scene.add(scene.child())
    scene.confirm()
    for label in ("dev", "test"):
        scene.add(scene.child(label))
    assert "2 names: app.dev.example.test" in scene.blocked()
    assert [scene.site.public.answers(each) for each in ("app.lab", "app.dev")] == [only(), only(PUBLIC)]


def test_child_without_the_parents_consent_freezes_nothing(scene: Scene) -> None:
    scene.add(scene.child(namespace=OUTSIDER))
    scene.expose("app.lab", "198.51.100.2")
    answer = scene.site.public.answers("app.lab")
    assert (answer, scene.state("app.lab"), scene.blocked()) == (only("198.51.100.2"), LIVE, "")


def test_names_stay_with_a_child_that_is_rejected_for_a_while(scene: Scene) -> None:
    cluster, public = scene.site.cluster, scene.site.public
    child = scene.add(scene.child())
    for label in ("app.lab", "db.lab"):
        scene.expose(label, PRIVATE)
    blocked = scene.blocked()

    nobody = {"from": "Selector", "selector": {"matchLabels": {"team": "nobody"}}}
    cluster.patch(child.zone_class(), {"spec": {"allowedZones": {"namespaces": nobody}}})
    scene.expose("new.lab", PRIVATE)
    assert [public.answers(each) for each in ("app.lab", "db.lab", "new.lab")] == [only(PUBLIC), only(), only()]
    assert (child.answers("db"), scene.blocked()) == (only(PRIVATE), blocked)
    assert scene.publication("new.lab")["reason"] == "ZoneNotAccepted"
    assert f"owner of Zone {PLATFORM}/lab " in scene.publication("new.lab")["fix"]

    cluster.patch(child.zone_class(), {"spec": {"allowedZones": {"namespaces": {"from": "All", "selector": None}}}})
    scene.settle()
    assert (public.answers("app.lab"), scene.state("app.lab"), scene.blocked()) == (only(PUBLIC), FROZEN, blocked)
    assert (child.answers("new"), scene.state("new.lab")) == (only(PRIVATE), LIVE)


def test_child_of_a_tenant_with_the_parents_consent_freezes_names_until_that_is_revoked(scene: Scene) -> None:
    public = scene.site.public
    consent = {"namespaces": {"from": "All"}, "records": [{"name": {"pattern": "lab"}, "types": ["NS"]}]}
    scene.site.cluster.patch(public.zone(), {"spec": {"allowedRecordSets": [*EVERYONE, consent]}})
    scene.add(scene.child(namespace=SHOP))
    scene.expose("app.lab", PRIVATE)
    assert (public.answers("app.lab"), scene.state("app.lab")) == (only(PUBLIC), FROZEN)
    assert "add a Zone for that domain to this view" in scene.blocked()

    scene.site.cluster.patch(public.zone(), {"spec": {"allowedRecordSets": EVERYONE}})
    scene.expose("app.lab", "198.51.100.2")
    assert (public.answers("app.lab"), scene.state("app.lab"), scene.blocked()) == (only("198.51.100.2"), LIVE, "")


def test_command_predicts_frozen_names_beside_a_rejected_public_child() -> None:
    with run_scene(HOSTED, PLATFORM) as scene:
        cluster, child = scene.site.cluster, scene.child()
        rejected = View(cluster, "public-lab", child.domain, namespace=OUTSIDER)
        cluster.apply(rejected.zone_class())
        scene.add(rejected)
        created = cluster.cli.run(
            "zone", "create", child.domain, "-n", PLATFORM, "--name=lab", "--zone-class=lab", "--yes"
        )
        assert "app.lab.example.test A in Zone platform/example will be frozen" in created.stderr
        assert created.code == 0, created.stderr
        assert "also publishes the internal sources" in created.stderr
        scene.settle()
        assert (scene.site.public.answers("app.lab"), scene.state("app.lab")) == (only(PUBLIC), FROZEN)
