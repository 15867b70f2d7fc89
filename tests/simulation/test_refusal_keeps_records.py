"""A refusal frees a request from confirmations only if no live records depend on it."""

import pytest

from controllers.api.endpoint_group import ADOPTION_ANNOTATION
from controllers.api.group import RECORD_SETS
from tests.simulation.competing_requests import listing
from tests.simulation.hostnames import grant
from tests.simulation.orphans import SETTLE_S, change_zone, rebuild, run_tracked_zone
from tests.simulation.tracked_zones import NEW, OLD, THIRD, expose, publications, records_at
from tests.simulation.zone_edits import blocked, classes, edit
from tests.simulator import faults
from tests.simulator.backends import Route53Backend
from tests.simulator.site import FOREIGN, OTHER_TEAM, Site

pytestmark = pytest.mark.slow

MISTAKES = ("grant", "selector")


def make_mistake(site: Site, mistake: str) -> None:
    if mistake == "grant":
        change_zone(site, allowedRecordSets=[grant(OTHER_TEAM, "other")])
    else:
        edit(site, classes("misspelt"))
    faults.kill_everything(site.cluster)
    site.cluster.world.sleep(SETTLE_S)


def route53(site: Site) -> Route53Backend:
    backend = site.cluster.backends["route53"]
    assert isinstance(backend, Route53Backend)
    return backend


@pytest.mark.parametrize("mistake", MISTAKES)
def test_values_beside_hand_made_ones_stay_after_a_rebuild(mistake: str) -> None:
    with run_tracked_zone("cloudflare", admission=False) as (site, zone):
        expose(site, "www", OLD)
        site.cluster.world.sleep(SETTLE_S)
        site.cluster.backends["cloudflare"].set_addresses(site.domain, f"www.{site.domain}", OLD, THIRD)
        rebuild(site, zone)
        site.cluster.world.sleep(SETTLE_S)
        make_mistake(site, mistake)
        assert records_at(site, "www") == {f"A {OLD}", f"A {THIRD}"}


def test_selector_keeps_the_records_of_a_refused_change_of_type() -> None:
    with run_tracked_zone("route53", admission=False) as (site, _):
        expose(site, "www", OLD)
        site.cluster.world.sleep(SETTLE_S)
        route53(site).add_text(site.domain, f"www.{site.domain}", "verification")
        expose(site, "www", "lb.example.net")
        site.cluster.world.sleep(SETTLE_S)
        assert f"A {OLD}" in records_at(site, "www")
        make_mistake(site, "selector")
        assert f"A {OLD}" in records_at(site, "www")
        assert blocked(site) is not None


@pytest.mark.parametrize("mistake", MISTAKES)
def test_records_stay_after_a_lost_response(mistake: str) -> None:
    with run_tracked_zone("route53", admission=False) as (site, _):
        expose(site, "first", OLD)
        site.cluster.world.sleep(SETTLE_S)

        faults.break_next_provider_write(site.cluster, "route53", "response")
        expose(site, "www", OLD)
        site.cluster.world.poll_until(lambda: records_at(site, "www"), "the creation")
        faults.kill_everything(site.cluster)
        site.cluster.wait_until_healthy()
        make_mistake(site, mistake)
        assert records_at(site, "www") == {f"A {OLD}"}


@pytest.mark.parametrize("reason", ["ExternalResourceMismatch", "ProviderInvalidRequest"])
def test_rejected_request_needs_no_confirmation(reason: str, monkeypatch: pytest.MonkeyPatch) -> None:
    with run_tracked_zone("route53", admission=False) as (site, zone):
        cluster = site.cluster
        if reason == "ExternalResourceMismatch":
            cluster.patch(zone, {"metadata": {"annotations": {ADOPTION_ANNOTATION: "enabled"}}})
            change_zone(site, allowedRecordSets=[listing(FOREIGN)])
            expose(site, FOREIGN, NEW, OTHER_TEAM)
        else:
            route53(site).intercept_batches(monkeypatch, NEW, lambda: None)
            expose(site, "www", NEW)
        cluster.world.sleep(SETTLE_S)
        assert [each["reason"] for each in publications(cluster)] == [reason]
        edit(site, classes("alb"))
        assert (blocked(site), cluster.list(RECORD_SETS)) == (None, [])
