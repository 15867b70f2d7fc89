"""Unexpected exceptions in a zone that is not edited. The table has the same for each provider during an edit."""

from unittest.mock import patch

import pytest

from controllers.providers.shared.lifecycle.steps import Steps
from lib.kube.workqueue import DEFAULT_BACKOFF
from tests.product.harness import condition
from tests.simulation.orphans import publish, run_tracked_zone
from tests.simulation.zone_edits import SETTLE_S, restart_manager, stored_zone
from tests.simulator.site import SHOP

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(("provider", "ends_with_restart"), [("cloudflare", False), ("route53", True)])
def test_failing_drift_check_is_reported_until_it_succeeds(provider: str, ends_with_restart: bool) -> None:
    def reason() -> object:
        return (condition(stored_zone(site), "Programmed") or {})["reason"]

    with run_tracked_zone(provider, admission=False) as (site, _):
        publish(site, SHOP, "www")
        with patch.object(Steps, "sync", side_effect=RuntimeError):
            restart_manager(site)
            assert reason() == "ReconcileError"
        if ends_with_restart:
            restart_manager(site)
        site.cluster.world.poll_until(lambda: reason() == "Programmed", "recovery", DEFAULT_BACKOFF.cap_s + SETTLE_S)


def test_cloudflare_publishes_with_an_ipv6_network_in_no_proxy(monkeypatch: pytest.MonkeyPatch) -> None:
    with run_tracked_zone("cloudflare") as (site, _):
        monkeypatch.setenv("no_proxy", "127.0.0.1,10.96.0.0/12,fd00:10:96::/112")
        restart_manager(site)
        site.public.wait_for("www", publish(site, SHOP, "www").value)
