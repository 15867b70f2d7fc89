"""Moves that are declared in a manifest, with no client that takes part."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Final

import pytest

from controllers.api.group import RECORD_SETS, ZONE_UNITS
from kube.errors import Invalid
from tests.simulation.cluster import Features, Object, run_cluster
from tests.simulation.site import (
    ANCHOR,
    ANCHOR_ADDRESS,
    HOSTED,
    PLATFORM,
    RIVAL,
    SHOP,
    Site,
    View,
    create_namespaces,
    only,
    provider_ref,
    wait_until_programmed,
)

LONG_S: Final = 900.0
pytestmark = pytest.mark.slow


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
def run_site(provider: str, *others: str) -> Iterator[tuple[Site, MovingZone]]:
    with run_cluster(Features(providers=tuple(sorted({provider, *others} - {HOSTED})))) as cluster:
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


@pytest.mark.parametrize(
    ("first", "second"),
    [(HOSTED, "rfc2136"), (HOSTED, HOSTED), (HOSTED, "route53"), (HOSTED, "cloudflare"), ("webhook", HOSTED)],
)
def test_a_zone_moves_away_and_back_with_its_record_sets_and_owners(first: str, second: str) -> None:
    with run_site(first, second) as (site, zone):
        cluster = site.cluster
        publish(site, SHOP, "shop")
        cluster.apply(site.public.record_set(site.change(RIVAL, "shop")))
        objects = {each["metadata"]["uid"] for each in cluster.list(RECORD_SETS)}
        away = zone.destination(second)

        for old, new in [(site.public, away), (away, site.public)]:
            zone.start(new, deleteRecords=first != second)
            zone.wait_for("Ready")
            address = publish(site, SHOP, "shop")
            assert old.answers("shop") == new.answers("shop") == only(address)

            zone.edit(step="Finish")
            zone.wait_for("Finished")
            address = publish(site, SHOP, "shop")
            assert new.answers("shop") == only(address)
            assert new.answers(ANCHOR) == only(ANCHOR_ADDRESS)
            (unit,) = cluster.list(ZONE_UNITS)
            assert unit["spec"]["zone"]["zoneClassRef"]["name"] == new.name
            wait_until_programmed(cluster, zone.manifest)

        assert {each["metadata"]["uid"] for each in cluster.list(RECORD_SETS)} == objects
        with pytest.raises(Invalid, match="to move back"):
            zone.edit(step="Cancel")
