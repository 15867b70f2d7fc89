"""A dual-stack server fails, and its backup has only an IPv4 address."""

import pytest

from controllers.api.group import RECORD_SETS
from controllers.apps.source.routing import BACKUP_ANNOTATION, HEALTH_CHECK_ANNOTATION
from tests.product.harness import condition, is_programmed
from tests.simulation.orphans import run_tracked_zone
from tests.simulation.site_setups import run_protected_site
from tests.simulation.tracked_zones import check_drift, ingress, run_second_site
from tests.simulator.site import PLATFORM, Change, Site, only, wait_until_programmed
from tests.simulator.web_servers import BACKUP, BLUE, BLUE_IPV6, CHECK, NOTICED_S, start_web_server
from tests.simulator.world import Process

pytestmark = pytest.mark.slow


def expose(site: Site) -> None:
    manifest = ingress("www")
    annotations = {HEALTH_CHECK_ANNOTATION: "http:// status=401 interval=2 timeout=1", BACKUP_ANNOTATION: BACKUP}
    metadata = manifest["metadata"] | {"annotations": annotations}
    site.cluster.apply(manifest | {"metadata": metadata, "spec": {"rules": [{"host": f"www.{site.domain}"}]}})
    status = {"loadBalancer": {"ingress": [{"ip": BLUE}, {"ip": BLUE_IPV6}]}}
    site.cluster.apply(manifest | {"status": status}, subresource="status")


def declare(site: Site, **more: object) -> None:
    for rdtype, address, backup in (("A", BLUE, {"backup": [BACKUP]}), ("AAAA", BLUE_IPV6, {})):
        record_set = site.public.record_set(Change(PLATFORM, "www", address, rdtype))
        record_set["spec"] |= {"options": {"routing": {"healthCheck": CHECK, **backup}}, **more}
        site.cluster.apply(record_set)
        wait_until_programmed(site.cluster, record_set)


def start_blue(site: Site) -> list[Process]:
    return [start_web_server(site.cluster.world, each) for each in (BLUE, BLUE_IPV6)]


def assert_settles(site: Site, reason: str, ipv4: str, *ipv6: str) -> None:
    def observe() -> object:
        record_sets = [each for each in site.cluster.list(RECORD_SETS) if each["spec"]["name"] == "www"]
        reasons = [(condition(each, "Healthy") or {}).get("reason") for each in record_sets if is_programmed(each)]
        return site.public.answers("www"), site.public.answers("www", "AAAA"), reasons

    expected = only(ipv4), only(*ipv6), [reason, reason]
    site.cluster.world.poll_until(lambda: observe() == expected, lambda: f"{expected}, not {observe()}")
    site.cluster.world.sleep(NOTICED_S)
    assert observe() == expected


def fail_over(site: Site) -> None:
    blue = start_blue(site)
    assert_settles(site, "Healthy", BLUE, BLUE_IPV6)
    for each in blue:
        each.kill()
    assert_settles(site, "FailedOver", BACKUP)


@pytest.mark.parametrize("provider", ["route53", "cloudflare", "rfc2136", "webhook"])
def test_dead_family_leaves_a_tracked_zone_and_returns(provider: str) -> None:
    with run_tracked_zone(provider) as (site, _):
        start_web_server(site.cluster.world, BACKUP)
        expose(site)
        fail_over(site)
        check_drift(site)
        assert_settles(site, "FailedOver", BACKUP)
        start_blue(site)
        assert_settles(site, "Healthy", BLUE, BLUE_IPV6)


def test_dead_family_leaves_a_hosted_zone_and_returns() -> None:
    with run_protected_site() as site:
        start_web_server(site.cluster.world, BACKUP)
        declare(site)
        fail_over(site)
        start_blue(site)
        assert_settles(site, "Healthy", BLUE, BLUE_IPV6)


def test_two_owners_omit_a_shared_family_and_both_get_it_back() -> None:
    with run_tracked_zone("route53") as (first, zone), run_second_site(first, zone, "second") as second:
        start_web_server(first.cluster.world, BACKUP)
        blue = start_blue(first)
        declare(first)
        declare(second, adoption={"enabled": True})
        for each in blue:
            each.kill()
        first.public.wait_for("www", rdtype="AAAA")
        for site in (first, second):
            check_drift(site)  # The owner that asked first learns of the other's change only when it lists again.
            assert_settles(site, "FailedOver", BACKUP)
        start_blue(first)
        first.public.wait_for("www", BLUE)
        for site in (first, second):
            check_drift(site)
            assert_settles(site, "Healthy", BLUE, BLUE_IPV6)
