"""Rollbacks in a zone that is shared with short-lived preview namespaces."""

import pytest

from controllers.api.group import NAMESPACES
from controllers.api.zone_history import ZONE_HISTORIES
from tests.simulation.competing_requests import request
from tests.simulation.zone_edits import SETTLE_S, run_shared_site
from tests.simulator.site import ANCHOR, ANCHOR_ADDRESS, PLATFORM, SHOP, Change, Site, only
from tests.support.objects import new_namespace

pytestmark = pytest.mark.slow

PREVIEW_ADDRESS = "192.0.2.99"


def edit(site: Site, change: Change) -> None:
    site.cluster.apply(site.public.record_set(change))
    site.cluster.world.sleep(SETTLE_S)


def delete_namespace(site: Site, name: str) -> None:
    site.cluster.user.run(site.cluster.client.delete(NAMESPACES, name=name))
    site.cluster.world.sleep(SETTLE_S)


def roll_back(site: Site, to_s: float) -> str:
    age_s = round(site.cluster.user.monotonic() - to_s)
    result = site.cluster.cli.run("zone", "rollback", site.domain, f"--to={age_s}s", "--yes", "-n", PLATFORM)
    assert result.code == (3 if "  skipped " in result.stdout else 0), result
    return result.stdout


@pytest.mark.parametrize("are_deleted", [False, True])
def test_previews_do_not_put_edits_out_of_reach(are_deleted: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.api.zone_history.MAX_REVISIONS", 6)
    with run_shared_site() as site:
        cluster = site.cluster

        def run_previews(*names: str) -> None:
            for name in names:
                cluster.apply(new_namespace(name))
                request(site, name, PREVIEW_ADDRESS, label=name)
                if are_deleted:
                    delete_namespace(site, name)

        # Start the history again, so that its oldest revisions are automated.
        cluster.world.sleep(SETTLE_S)
        cluster.user.run(cluster.client.delete(ZONE_HISTORIES, namespace=PLATFORM, name=site.public.name))
        run_previews("a", "b", "c")
        good_s = cluster.user.monotonic() - 5
        for _ in range(3):
            edit(site, site.change(PLATFORM, ANCHOR))
        run_previews("d", "e", "f", "g")

        roll_back(site, good_s)
        site.public.wait_for(ANCHOR, ANCHOR_ADDRESS)
        for label in "abcdefg":
            assert site.public.answers(label) == (only() if are_deleted else only(PREVIEW_ADDRESS))


def test_records_of_a_deleted_namespace_are_skipped() -> None:
    with run_shared_site() as site:
        edit(site, site.change(SHOP, "pay"))
        good_s = site.cluster.user.monotonic() - 5
        edit(site, site.change(PLATFORM, ANCHOR))
        delete_namespace(site, SHOP)
        assert f"namespace {SHOP} is deleted" in roll_back(site, good_s)
        site.public.wait_for(ANCHOR, ANCHOR_ADDRESS)
