"""An annotation that cannot be used freezes a hostname only where it would steer traffic."""

import pytest

from controllers.api.group import RECORD_SETS
from tests.simulation.hostnames import SETTLE_S, WWW, create, run_route53_site, states
from tests.simulator.site import SHOP, Site, only
from tests.support.gateway_move import ingress

pytestmark = pytest.mark.slow

A, B, C, D = (f"203.0.113.{each}" for each in range(1, 5))


def publish_in_both_views(site: Site) -> None:
    spec = {"allowedRecordSets": [{"namespaces": {"from": "All"}}], "sources": {"select": [{}]}}
    site.cluster.apply(*(each.zone(**spec) for each in site.views))


def request(site: Site, name: str, address: str, **settings: str) -> list[object]:
    """Apply an Ingress, and return the answers of Route 53 and of the hosted view."""
    annotations = {f"external-dns.alpha.kubernetes.io/{key.replace('_', '-')}": text for key, text in settings.items()}
    metadata = {"namespace": SHOP, "name": name, "annotations": annotations}
    create(site, ingress(metadata, WWW) | {"status": {"loadBalancer": {"ingress": [{"ip": address}]}}})
    site.cluster.world.sleep(2 * SETTLE_S)
    return [each.answers("www") for each in site.views]


def test_only_the_view_that_an_annotation_concerns_is_frozen() -> None:
    with run_route53_site(internal=True) as site:
        publish_in_both_views(site)
        harmless = {"external": "true", "exclude": "false", "access": "private", "cloudflare_region_key": "eu"}
        assert request(site, "web", A, **harmless) == [only(A), only(A)]
        assert request(site, "web", B, **harmless, cloudflare_proxied="perhaps") == [only(B), only(B)]
        assert request(site, "web", C, set_identifier="eu", aws_geoproximity_region="eu-west-1") == [only(B), only(C)]
        assert states(site) == {WWW: "Frozen/UnsupportedAnnotation"}

        assert request(site, "web", A, set_identifier="a", aws_failover="PRIMARY", aws_health_check_id="abc")[
            1
        ] == only(A)
        assert request(site, "spare", B, set_identifier="b", aws_failover="SECONDARY")[1] == only(A)
        assert states(site) == {WWW: "Live/Programmed"}


def test_mistake_of_one_weighted_member_neither_removes_it_nor_freezes_the_others() -> None:
    with run_route53_site() as site:
        request(site, "blue", A, set_identifier="blue", aws_weight="1")
        request(site, "green", B, set_identifier="green", aws_weight="1")
        request(site, "green", C, set_identifier="green", aws_weight="many")
        request(site, "new", C, set_identifier="new", aws_weight="many")
        request(site, "blue", D, set_identifier="blue", aws_weight="1")
        (spec,) = (each["spec"] for each in site.cluster.list(RECORD_SETS) if each["spec"]["name"] == "www")
        assert sorted(spec["a"]["addresses"]) == [B, D]
