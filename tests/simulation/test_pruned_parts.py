"""Commands on a zone with an emptied part that is still terminating."""

import pytest

from controllers.api.group import ZONE_UNITS
from tests.simulation.moving_zones import Owner, run_owner
from tests.simulator.cluster import Object
from tests.simulator.site import HOSTED, only

pytestmark = pytest.mark.slow

ADDRESS = "192.0.2.7"


def prune_part(owner: Owner, zone_class: str) -> Object:
    """Fill and empty part 1 at one place, and keep it terminating as a slow provider would."""
    cluster = owner.cluster

    def find_parts() -> list[Object]:
        parts = (each for each in cluster.list(ZONE_UNITS) if each["spec"].get("part"))
        return [each for each in parts if each["spec"]["zone"]["zoneClassRef"]["name"] == zone_class]

    hosts = 0
    while not find_parts():
        hosts += 1
        owner.run(f"record add host{hosts}.example.test A {ADDRESS}")
    (part,) = find_parts()
    cluster.patch(part, {"metadata": {"finalizers": [*part["metadata"]["finalizers"], "example.com/slow"]}})
    owner.run(f"record delete host{hosts}.example.test A")
    cluster.world.poll_until(lambda: "deletionTimestamp" in find_parts()[0]["metadata"], lambda: str(find_parts()))
    return part


def test_move_finishes_while_the_destination_has_a_pruned_part() -> None:
    with run_owner(HOSTED, "route53") as owner:
        owner.move("--zone-class next")
        prune_part(owner, "next")

        owner.move("--finish")

        owner.run(f"record add later.example.test A {ADDRESS}")
        assert owner.away.answers("later") == only(ADDRESS)


def test_restore_keeps_a_part_that_was_pruned_in_the_backup_and_is_in_use_again() -> None:
    with run_owner(HOSTED, HOSTED) as owner:
        part, path = prune_part(owner, "example"), owner.cluster.folder / "backup"
        owner.run(f"backup {path}")
        owner.cluster.patch(part, {"metadata": {"finalizers": None}})
        owner.run(f"record add later.example.test A {ADDRESS}")
        assert owner.cluster.get(part) is not None

        owner.run(f"restore {path} --prune")

        owner.site.public.wait_for("later")
        assert owner.site.public.answers("www") == only("192.0.2.1")
