"""Failover through the lifecycle, with a codec that knows nothing about health checks."""

from typing import Any
from unittest.mock import MagicMock

import pytest
from prometheus_client import REGISTRY

from controllers.api.routing import Routing, read_health
from controllers.api.zone_unit import UnitZone
from controllers.providers.shared.health.check import NO_ROUTE, TIMED_OUT, Result
from controllers.providers.shared.health.tracker import ItemCodec, ProviderHealth, ZoneHealth, needs_checks
from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.model import Item
from lib.kube.objects import ObjectKey
from tests.controllers.providers.shared.health.failover import BACKUP, ONE, TWO, healthy, www
from tests.controllers.providers.shared.health.fake import CHECK, REFUSED
from tests.controllers.providers.shared.lifecycle.fake import TARGET, cname
from tests.controllers.providers.shared.lifecycle.fake import item as build_item
from tests.controllers.providers.shared.lifecycle.harness import Cluster

IPV6 = "2001:db8::1"
NOT_ALLOWED = "198.51.100.1"


@pytest.fixture
def cluster() -> Cluster:
    cluster = Cluster()
    cluster.apply(www())
    return cluster


def served(cluster: Cluster) -> list[str]:
    return sorted(record.value for record in cluster.service.records)


def fail(cluster: Cluster, *values: str, rounds: int = 3) -> None:
    cluster.checks.down = set(values)
    cluster.checks.run(rounds)
    cluster.settle()


def is_alerting() -> bool:
    return REGISTRY.get_sample_value("dns_api_record_set_unhealthy", {"record_set": "team/www"}) == 1


def test_answers_follow_the_health_and_are_never_empty(cluster: Cluster) -> None:
    repairs = REGISTRY.get_sample_value("dns_api_drift_repairs_total", {"provider": "test"})
    assert (served(cluster), healthy(cluster)) == ([ONE, TWO], "HealthCheckPending")
    for down, answer, reason in [
        ((), [ONE, TWO], "Healthy"),
        ((ONE,), [TWO], "Degraded"),
        ((ONE, TWO), [BACKUP], "FailedOver"),
        ((ONE, TWO, BACKUP), [BACKUP], "AllUnhealthy"),
        ((BACKUP,), [ONE, TWO], "Degraded"),
        ((), [ONE, TWO], "Healthy"),
    ]:
        fail(cluster, *down)
        assert (served(cluster), healthy(cluster), cluster.condition().reason) == (answer, reason, "Programmed")
        assert is_alerting() == bool(down)
    assert [reason for _, reason in cluster.events if reason.startswith("Value")] == [
        *["ValueUnhealthy"] * 3,
        *["ValueHealthy"] * 3,
    ]
    assert REGISTRY.get_sample_value("dns_api_drift_repairs_total", {"provider": "test"}) == repairs


def test_the_state_survives_a_restart_and_an_edit(cluster: Cluster) -> None:
    fail(cluster, ONE)
    cluster.restart()
    cluster.settle()
    assert served(cluster) == [TWO]
    fail(cluster, rounds=2)
    cluster.apply(www(ttl=30, observed_generation=2))
    entry = cluster.entry()
    assert entry is not None
    assert entry.provider is not None
    assert [each.dump() for each in read_health(entry.provider.data)] == [
        {"value": ONE, "state": "Unhealthy", "served": False, "message": "connection refused"},
        {"value": TWO, "state": "Healthy", "served": True},
        {"value": BACKUP, "state": "Healthy", "served": False, "backup": True},
    ]
    fail(cluster, rounds=1)
    assert served(cluster) == [ONE, TWO]


def test_a_failover_that_cannot_be_published_is_not_programmed(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def refuse(*_: object) -> None:
        raise ProviderError("The service is down.")

    monkeypatch.setattr(cluster.service, "list_records", refuse)
    fail(cluster, ONE)
    cluster.reconcile(600)
    assert (cluster.condition().status, healthy(cluster)) == ("False", "Degraded")


def test_removing_the_check_removes_its_status(cluster: Cluster) -> None:
    fail(cluster, ONE)
    cluster.apply(www(options=None, observed_generation=2))
    entry = cluster.entry()
    assert entry is not None
    assert entry.provider is not None
    assert (served(cluster), healthy(cluster), entry.provider.data, is_alerting()) == ([ONE, TWO], None, None, False)


@pytest.mark.parametrize("end", ["deleted", "not allowed", "zone deleted"])
def test_checks_stop_with_the_record_set(cluster: Cluster, end: str) -> None:
    fail(cluster, ONE, TWO)
    if end == "zone deleted":
        cluster.delete_zone()
        cluster.settle()
    else:
        cluster.apply(www(deleting=end == "deleted", allowed=end == "deleted"))
    cluster.checks.checked.clear()
    cluster.checks.run()
    assert (cluster.checks.checked, served(cluster)) == ([], [] if end == "deleted" else [BACKUP])


@pytest.mark.parametrize(
    ("stored_in", "class_namespace", "charged"),
    [("team", "platform", "team"), ("team", "team", "shop"), ("endpoints", "platform", "shop")],
)
def test_zone_cannot_charge_its_checks_to_another_namespace(stored_in: str, class_namespace: str, charged: str) -> None:
    item, monitor = www(record_set_namespace=stored_in, tenant_namespace="shop"), MagicMock()
    ref = {"namespace": class_namespace, "name": "class"}
    zone = UnitZone.model_validate({"ref": ref, "observedGeneration": 1, "domainName": "a.test", "zoneClassRef": ref})
    codec = ItemCodec(Routing, lambda *_: item, lambda *_: item, lambda _: item)
    ZoneHealth(ObjectKey("team", "zone"), ProviderHealth(monitor), MagicMock(), codec).select([(item,)], zone, ())
    assert {call.args[0].namespace for call in monitor.subscribe.call_args_list} == {charged}


def test_a_cname_uses_its_first_healthy_backup() -> None:
    cluster = Cluster()
    cluster.apply(cname(options={"routing": {"healthCheck": CHECK, "backup": ["b.test", "c.test", "d.test"]}}))
    fail(cluster, TARGET, "b.test")
    assert served(cluster) == ["c.test"]


def test_a_denied_value_is_served(cluster: Cluster) -> None:
    cluster.apply(www(ONE, "10.0.0.1", observed_generation=2))
    fail(cluster)
    assert (served(cluster), healthy(cluster)) == (["10.0.0.1", ONE], "HealthCheckDenied")


def test_invalid_routing_keeps_the_records(cluster: Cluster) -> None:
    cluster.apply(www(ONE, BACKUP, observed_generation=2))
    assert served(cluster) == [ONE, TWO]
    assert cluster.condition().message.startswith(f"spec.options.routing.backup: {BACKUP} is already")


def test_terminating_record_set_is_not_checked() -> None:
    assert needs_checks(www().source)
    assert not needs_checks(www(deleting=True).source)


def test_failures_of_an_earlier_check_do_not_count_for_a_new_one(cluster: Cluster) -> None:
    fail(cluster, ONE, rounds=2)
    cluster.apply(www(options={"routing": {"healthCheck": CHECK | {"port": 8080}}}, observed_generation=2))
    fail(cluster, ONE, rounds=2)
    assert served(cluster) == [ONE, TWO]
    fail(cluster, ONE, rounds=1)
    assert served(cluster) == [TWO]


@pytest.mark.parametrize("failure", [TIMED_OUT, NO_ROUTE])
def test_a_blind_manager_keeps_the_backup_across_a_restart_and_an_edit(cluster: Cluster, failure: Result) -> None:
    fail(cluster, ONE, TWO)
    cluster.checks.failure = failure
    fail(cluster, ONE, TWO, BACKUP)
    assert (served(cluster), healthy(cluster), is_alerting()) == ([BACKUP], "HealthUnknown", True)
    cluster.restart()
    cluster.settle()
    cluster.checks.failure = failure
    fail(cluster, ONE, TWO, BACKUP)
    cluster.apply(www(ttl=30, observed_generation=2))
    assert (served(cluster), healthy(cluster)) == ([BACKUP], "HealthUnknown")
    fail(cluster)
    assert (served(cluster), healthy(cluster), is_alerting()) == ([ONE, TWO], "Healthy", False)


def test_a_cold_start_without_healthy_values_serves_the_primaries(cluster: Cluster) -> None:
    fail(cluster, ONE, TWO, BACKUP)
    assert (served(cluster), healthy(cluster)) == ([ONE, TWO], "AllUnhealthy")


def www_ipv6(**fields: Any) -> Item:
    options = {"routing": {"healthCheck": CHECK}}
    return build_item("www6", name="www", type="AAAA", aaaa={"addresses": [IPV6]}, options=options, **fields)


@pytest.mark.parametrize(
    ("failure", "down", "answer"),
    [
        (REFUSED, (ONE, IPV6), [BACKUP]),
        (TIMED_OUT, (ONE, IPV6), [BACKUP]),
        (REFUSED, (IPV6,), [ONE]),
        (REFUSED, (ONE, BACKUP), [IPV6]),
        (REFUSED, (ONE, BACKUP, IPV6), [ONE, IPV6]),
        # The manager may have lost one family.
        (TIMED_OUT, (ONE, BACKUP), [ONE, IPV6]),
        (TIMED_OUT, (IPV6,), [ONE, IPV6]),
        (NO_ROUTE, (IPV6,), [ONE, IPV6]),
    ],
)
def test_a_dead_family_gives_way_to_a_healthy_one(failure: Result, down: tuple[str, ...], answer: list[str]) -> None:
    cluster = Cluster()
    cluster.apply(www(ONE), www_ipv6())
    cluster.checks.failure = failure
    fail(cluster, *down)
    assert (served(cluster), cluster.condition("www6").reason) == (answer, "Programmed")
    fail(cluster)
    assert served(cluster) == [ONE, IPV6]


@pytest.mark.parametrize("failure", [REFUSED, TIMED_OUT])
def test_a_dead_family_gives_way_to_a_backup_that_may_not_be_checked(failure: Result) -> None:
    cluster = Cluster()
    cluster.apply(www(ONE, options={"routing": {"healthCheck": CHECK, "backup": [NOT_ALLOWED]}}), www_ipv6())
    cluster.checks.failure = failure
    fail(cluster, ONE, IPV6)
    assert served(cluster) == [NOT_ALLOWED]
    fail(cluster)
    assert served(cluster) == [ONE, IPV6]


def test_a_primary_that_may_not_be_checked_displaces_no_family() -> None:
    cluster = Cluster()
    cluster.apply(www(NOT_ALLOWED), www_ipv6())
    fail(cluster, IPV6)
    assert served(cluster) == [NOT_ALLOWED, IPV6]


def test_a_family_stays_omitted_until_the_other_is_deleted(cluster: Cluster) -> None:
    cluster.apply(www(ONE), www_ipv6())
    fail(cluster, ONE, IPV6)
    cluster.restart()
    cluster.settle()
    assert served(cluster) == [BACKUP]
    fail(cluster, ONE, IPV6, BACKUP)
    edited = www_ipv6(adoption={}, observed_generation=2)  # Its return must not depend on records to adopt.
    cluster.apply(www(ONE), edited)
    assert served(cluster) == [BACKUP]
    cluster.apply(www(ONE, deleting=True), edited)
    assert served(cluster) == [IPV6]


def test_another_tenant_cannot_displace_a_family(cluster: Cluster) -> None:
    cluster.apply(www(ONE), www_ipv6(tenant_namespace="shop", may_adopt=True))
    fail(cluster, ONE, BACKUP)
    assert served(cluster) == [ONE, IPV6]
