"""With the chart's settings, a namespace cannot add its records beside those that were in the zone before."""

from __future__ import annotations

import pytest

from controllers.api.group import RECORD_SETS
from tests.product.harness import condition
from tests.simulation.site import FOREIGN, FOREIGN_ADDRESS, PLATFORM, RIVAL, Change, Site, only
from tests.simulation.test_zone_restore import INGRESS, SETTLE_S, publish, run_shared_site

pytestmark = pytest.mark.slow


def reasons(site: Site) -> list[str]:
    requests = (each for each in site.cluster.list(RECORD_SETS) if each["metadata"]["namespace"] == RIVAL)
    return [(condition(each, "Programmed") or {})["reason"] for each in requests]


@pytest.mark.parametrize(
    ("provider", "tracking"), [("route53", True), ("cloudflare", True), ("rfc2136", False), ("webhook", False)]
)
def test_address_of_the_other_family_is_refused_and_reserves_nothing(provider: str, tracking: bool) -> None:
    with run_shared_site(provider, tracking=tracking) as site:
        INGRESS.publish(site, Change(RIVAL, FOREIGN, "2001:db8::66", "AAAA"))
        site.cluster.world.sleep(SETTLE_S)
        assert (site.public.answers(FOREIGN, "AAAA"), reasons(site)) == (only(), ["ProviderConflict"])

        publish(site, "recordset", site.change(PLATFORM, FOREIGN, "AAAA"))
        assert site.public.answers(FOREIGN) == only(FOREIGN_ADDRESS)
