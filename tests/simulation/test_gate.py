"""With the chart's settings, a namespace cannot add its records beside those that were in the zone before."""

import pytest

from controllers.api.group import RECORD_SETS, ZONE_UNITS
from tests.product.harness import condition
from tests.simulation.zone_edits import INGRESS, SETTLE_S, assert_holds, delete_zone, publish, run_shared_site
from tests.simulator.site import FOREIGN, FOREIGN_ADDRESS, OTHER_TEAM, PLATFORM, SHOP, Change, Site, only

pytestmark = pytest.mark.slow


def reasons(site: Site) -> list[str]:
    requests = (each for each in site.cluster.list(RECORD_SETS) if each["metadata"]["namespace"] == OTHER_TEAM)
    return [(condition(each, "Programmed") or {})["reason"] for each in requests]


@pytest.mark.parametrize(
    ("provider", "tracking"), [("route53", True), ("cloudflare", True), ("rfc2136", False), ("webhook", False)]
)
def test_address_of_the_other_family_is_refused_and_reserves_nothing(provider: str, tracking: bool) -> None:
    with run_shared_site(provider, tracking=tracking) as site:
        INGRESS.publish(site, Change(OTHER_TEAM, FOREIGN, "2001:db8::66", "AAAA"))
        site.cluster.world.sleep(SETTLE_S)
        assert (site.public.answers(FOREIGN, "AAAA"), reasons(site)) == (only(), ["ProviderConflict"])

        publish(site, "recordset", site.change(PLATFORM, FOREIGN, "AAAA"))
        assert site.public.answers(FOREIGN) == only(FOREIGN_ADDRESS)


@pytest.mark.parametrize(("provider", "tracking"), [("route53", True), ("cloudflare", False)])
def test_restore_of_erased_records_carries_only_the_previous_holders(provider: str, tracking: bool) -> None:
    with run_shared_site(provider, tracking=tracking) as site:
        cluster = site.cluster
        cluster.patch(site.public.zone_class(), {"spec": {"parameters": {"zoneDeletionPolicy": "Retain"}}})
        web = publish(site, "ingress", site.change(SHOP, "web", "AAAA"))
        cluster.backends[provider].set_addresses(site.domain, f"web.{site.domain}", FOREIGN_ADDRESS)
        INGRESS.publish(site, site.change(OTHER_TEAM, FOREIGN, "AAAA"))

        cluster.cli.ok(*delete_zone(site))

        assert_holds(site, "ingress", web)
        assert site.public.answers(FOREIGN, "AAAA") == only()
        assert "erased" not in str([each["status"] for each in cluster.list(ZONE_UNITS)])
