"""A policy that denies many records delays no change of a live one, on any provider."""

from typing import Final

import pytest

from controllers.providers.shared.lifecycle.batch import MAX_UNSPECIFIC_REJECTIONS_PER_SYNC
from tests.effort import effort
from tests.simulation.zone_edits import run_shared_site
from tests.simulator import provider_errors
from tests.simulator.site import OTHER_TEAM, SHOP, Change, Site, only, wait_until_programmed

pytestmark = pytest.mark.slow

MINUTE_S: Final = 60.0


def wait_for_change(site: Site, change: Change) -> None:
    site.cluster.world.poll_until(lambda: site.public.answers(change.label) == only(change.value), "the edit", MINUTE_S)


@pytest.mark.parametrize(
    ("provider", "count", "namespace", "tracking"),
    [
        ("route53", 16, SHOP, True),
        ("route53", 40, SHOP, False),
        ("route53", 40, OTHER_TEAM, True),
        ("route53", effort(100, full=400), SHOP, True),
        ("cloudflare", 40, SHOP, True),
        ("rfc2136", 40, SHOP, True),
        ("webhook", 40, SHOP, False),
    ],
)
def test_denied_new_records_delay_no_edit(provider: str, count: int, namespace: str, tracking: bool) -> None:
    with run_shared_site(provider, tracking=tracking) as site:
        cluster, view = site.cluster, site.public
        live = [view.record_set(site.change(SHOP, label)) for label in ("www", "gone")]
        cluster.apply(*live)
        for each in live:
            wait_until_programmed(cluster, each)
        denied = [view.record_set(site.change(namespace, f"denied-{number}")) for number in range(count)]
        with provider_errors.refusing(
            cluster, provider, "change", provider_errors.RECORD_ERRORS[provider][0], "denied-"
        ) as refused:
            with cluster.backends[provider].outage():  # The changes pile up, and share a batch.
                cluster.apply(*denied)
                cluster.world.sleep(5.0)
                cluster.apply(view.record_set(edit := site.change(SHOP, "www")))
                cluster.delete(live[1])
                cluster.world.sleep(5.0)
            wait_for_change(site, edit)
            assert view.answers("gone") == only()
            cluster.world.sleep(20.0)
            assert len(refused) == 1 + MAX_UNSPECIFIC_REJECTIONS_PER_SYNC

            for pause_s in (0.0, 270.0, 5.0):  # The last edits come at about the time of a retry.
                cluster.world.sleep(pause_s)
                cluster.apply(view.record_set(edit := site.change(SHOP, "www")))
                wait_for_change(site, edit)
