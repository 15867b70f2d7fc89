"""Zones at Route 53 and Cloudflare keep working when the service or another writer changes something."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Final

import pytest

from controllers.api.group import RECORD_SETS, ZONE_UNITS
from tests.controllers.providers.route53.harness import api_record_set
from tests.product.harness import condition, is_programmed
from tests.simulator.cluster import Features, Object, run_cluster
from tests.simulator.site import (
    ANCHOR,
    ANCHOR_ADDRESS,
    HOSTED,
    PLATFORM,
    Site,
    View,
    create_namespaces,
    only,
    wait_until_programmed,
)

pytestmark = pytest.mark.slow

DRIFT_CHECK_S: Final = 700.0
SETTLE_S: Final = 30.0
BLUE, GREEN = "192.0.2.10", "192.0.2.20"


@contextmanager
def run_site(provider: str) -> Iterator[tuple[Site, Any]]:
    """Yield a zone that dns-api has created and that tracks ownership, and the provider's backend."""
    with run_cluster(Features((provider,), frozenset({"ingress"}))) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", provider)
        site.create()
        ownership = {"mode": "Snapshot", "ownerID": "prod"}
        cluster.patch(site.public.zone_class(), {"spec": {"parameters": {"ownership": ownership}}})
        cluster.world.sleep(SETTLE_S)
        yield site, cluster.backends[provider]
        assert cluster.world.logged_errors() == ""


@pytest.mark.parametrize("options", [[], ["--delete-records"]], ids=["keep", "delete"])
def test_move_finishes_after_cloudflare_marks_the_zone_as_moved(options: list[str]) -> None:
    with run_site("cloudflare") as (site, backend):
        cluster, away = site.cluster, View(site.cluster, "next", site.domain, HOSTED)
        cluster.apply(away.zone_class())
        move = ("zone", "move", "example", "-n", PLATFORM, "--yes", "--timeout", "5m")
        cluster.cli.ok(*move, "--zone-class", away.name)
        backend._state.delegate_elsewhere(backend._zone_id(site.domain))
        cluster.world.sleep(DRIFT_CHECK_S)
        reasons = {(condition(each, "Programmed") or {})["reason"] for each in cluster.list(RECORD_SETS)}
        assert reasons == {"ProviderChangeDeferred"}

        cluster.cli.ok(*move, "--finish", *options)

        assert [each["spec"]["zone"]["zoneClassRef"]["name"] for each in cluster.list(ZONE_UNITS)] == [away.name]
        assert away.answers(ANCHOR) == only(ANCHOR_ADDRESS)
        assert site.public.answers(ANCHOR) == (only() if options else only(ANCHOR_ADDRESS))


def expose_blue(site: Site, *, ttl_s: int, weight: int) -> None:
    settings = {"set-identifier": "blue", "aws-weight": weight, "ttl": ttl_s}
    annotations = {f"external-dns.alpha.kubernetes.io/{key}": str(value) for key, value in settings.items()}
    metadata = {"namespace": PLATFORM, "name": "www", "annotations": annotations}
    ingress = {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata}
    site.cluster.apply(ingress | {"spec": {"rules": [{"host": f"www.{site.domain}"}]}})
    site.cluster.apply(ingress | {"status": {"loadBalancer": {"ingress": [{"ip": BLUE}]}}}, subresource="status")
    site.cluster.world.sleep(SETTLE_S)


def test_weight_changes_while_another_writer_has_a_different_ttl() -> None:
    with run_site("route53") as (site, backend):
        cluster, hosted_zone = site.cluster, backend._zone(site.domain)

        def member(identifier: str, address: str, weight: int, ttl_s: int) -> Object:
            name = f"www.{site.domain}"
            return api_record_set(name, "A", address, ttl=ttl_s, SetIdentifier=identifier, Weight=str(weight))

        def expect_blue(*, ttl_s: int, weight: int, is_adjusted: bool) -> None:
            (blue,) = (each for each in hosted_zone.records.values() if each.identifier == "blue")
            assert (blue.ttl, blue.wire["Weight"]) == (ttl_s, str(weight))
            (record_set,) = (each for each in cluster.list(RECORD_SETS) if each["spec"]["name"] == "www")
            assert is_programmed(record_set)
            assert record_set["status"].get("ttl") == (ttl_s if is_adjusted else None)
            assert ("other writers" in (condition(record_set, "Warning") or {}).get("message", "")) is is_adjusted

        hosted_zone.apply([("CREATE", member("green", GREEN, 50, 300))])
        expose_blue(site, ttl_s=120, weight=50)
        expect_blue(ttl_s=300, weight=50, is_adjusted=True)
        expose_blue(site, ttl_s=300, weight=50)
        expect_blue(ttl_s=300, weight=50, is_adjusted=False)
        expose_blue(site, ttl_s=60, weight=50)
        cluster.remove_managers()
        cluster.restore_managers()
        expose_blue(site, ttl_s=60, weight=0)
        expect_blue(ttl_s=300, weight=0, is_adjusted=True)

        # A drift check must not take the shared TTL for drift, in the records or in their ownership entries.
        earlier_calls = len(backend._aws.calls)
        cluster.world.sleep(DRIFT_CHECK_S)
        operations = {call.operation for call in backend._aws.calls[earlier_calls:]}
        assert "ListResourceRecordSets" in operations
        assert "ChangeResourceRecordSets" not in operations

        # Route 53 allows a TTL of 0, which a RecordSet cannot ask for.
        hosted_zone.apply([("UPSERT", member("green", GREEN, 50, 0)), ("UPSERT", member("blue", BLUE, 0, 0))])
        cluster.world.sleep(DRIFT_CHECK_S)
        expect_blue(ttl_s=0, weight=0, is_adjusted=True)

        hosted_zone.apply([("DELETE", member("green", GREEN, 50, 0))])
        cluster.world.sleep(DRIFT_CHECK_S)
        expect_blue(ttl_s=60, weight=0, is_adjusted=False)
        assert not [call for call in backend._aws.calls if call.code == "InvalidChangeBatch"]


def test_created_zone_keeps_working_without_access_to_its_tags() -> None:
    with run_site("route53") as (site, backend):
        backend._aws.allowed_actions = frozenset(
            {"GetHostedZone", "GetChange", "ListResourceRecordSets", "ChangeResourceRecordSets"}
        )
        site.cluster.world.sleep(DRIFT_CHECK_S)
        assert any(call.code == "AccessDenied" for call in backend._aws.calls)
        record_set = site.public.record_set(site.change(PLATFORM, "www"))
        site.cluster.apply(record_set)
        wait_until_programmed(site.cluster, record_set)
