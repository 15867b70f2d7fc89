"""Run a zone that moves between providers, and wait for the phases of the move."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Final

from controllers.api.group import ZONE_CLASSES
from tests.simulator.cluster import Cluster, Features, Object, run_cluster
from tests.simulator.site import HOSTED, PLATFORM, Site, View, create_namespaces, provider_ref, wait_until_programmed

LONG_S: Final = 600.0


@dataclass
class MovingZone:
    """A Zone's manifest, and the moves that its owner has added to it."""

    view: View
    manifest: Object
    moves: list[Object] = field(default_factory=list)

    def destination(self, provider: str, name: str = "next") -> View:
        cluster = self.view.cluster
        view = View(cluster, name, self.view.domain, provider)
        if backend := cluster.backends.get(provider):
            backend.prepare_zone(view.domain)
        cluster.apply(view.zone_class())
        return view

    def start(self, destination: View, **more: object) -> None:
        zone_class = {"namespace": PLATFORM, "name": destination.name}
        self.moves.append({"zoneClassRef": zone_class, "provider": provider_ref(destination.provider)})
        self.edit(**more)

    def edit(self, **fields: object) -> None:
        self.moves[-1] |= fields
        self.apply()

    def apply(self) -> None:
        self.view.cluster.apply(self.manifest | {"spec": self.manifest["spec"] | {"moves": self.moves}})

    @property
    def status(self) -> Object:
        zone = self.view.cluster.get(self.manifest) or {}
        is_current = zone["status"]["observedGeneration"] == zone["metadata"]["generation"]
        return dict(zone["status"].get("move", {})) if is_current else {}

    def wait_for(self, phase: str | None) -> None:
        world = self.view.cluster.world
        world.poll_until(
            lambda: self.status.get("phase") == phase,
            lambda: f"{phase}: {self.status} {world.logged_errors()[-500:]}",
            LONG_S,
        )


@contextmanager
def run_moving_site(provider: str, *others: str, second_manager: bool = False) -> Iterator[tuple[Site, MovingZone]]:
    providers = sorted({provider, *others} - {HOSTED})
    with run_cluster(Features(providers, second_manager=second_manager)) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", provider)
        site.create()
        yield site, MovingZone(site.public, site.public_zone())
        assert cluster.world.logged_errors() == ""


def publish(site: Site, author: str, label: str) -> str:
    """Write a RecordSet that names the zone's first provider, and return its address once it is Programmed."""
    change = site.change(author, label)
    site.cluster.apply(site.public.record_set(change))
    wait_until_programmed(site.cluster, site.public.record_set(change))
    return change.value


@dataclass
class Owner:
    """The owner of the Zone `example`. `away` is the zone at the ZoneClass `next`."""

    cluster: Cluster
    site: Site
    away: View

    def run(self, line: str, code: int = 0, stdin: str | None = None) -> str:
        scope = [] if line.startswith(("backup", "restore")) else ["-n", PLATFORM]
        result = self.cluster.cli.run(*line.split(), *scope, stdin=stdin)
        assert result.code == code, f"{line}\n{result.stdout}{result.stderr}"
        return result.stdout + result.stderr

    def move(self, options: str, code: int = 0) -> str:
        return self.run(f"zone move example {options} --yes --timeout 15m", code)

    @property
    def zone(self) -> Object:
        return self.cluster.get(self.site.public_zone()) or {}

    @property
    def classes(self) -> dict[str, Object]:
        return {each["metadata"]["name"]: each["spec"] for each in self.cluster.list(ZONE_CLASSES)}


@contextmanager
def run_owner(first: str, second: str, *, signed: bool = False) -> Iterator[Owner]:
    with run_cluster(Features(providers=tuple(sorted({first, second} - {HOSTED})))) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", first, signed=signed)
        site.create()
        away = View(cluster, "next", site.public.domain, second)
        if second != HOSTED:
            cluster.backends[second].prepare_zone(away.domain)
        cluster.apply(away.zone_class())
        owner = Owner(cluster, site, away)
        owner.run("record add www.example.test A 192.0.2.1")
        yield owner
        assert cluster.world.logged_errors() == ""


def wait_for_problem(zone: MovingZone, phase: str, text: str) -> None:
    world = zone.view.cluster.world
    world.poll_until(lambda: text in str(zone.status.get("problems")), lambda: f"{text}: {zone.status}", LONG_S)
    world.sleep(6.0)
    assert zone.status["phase"] == phase
