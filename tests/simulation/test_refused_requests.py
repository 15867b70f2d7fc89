"""A request that the provider has refused holds no name, and needs no confirmation to go."""

import pytest

from controllers.api.endpoint_group import ADOPTION_ANNOTATION
from controllers.api.group import RECORD_SETS, ZONE_UNITS
from lib.kube.objects import ObjectKey
from tests.simulation.competing_requests import IPV6, listing
from tests.simulation.hostnames import grant
from tests.simulation.orphans import PROVIDERS, SETTLE_S, change_zone, run_tracked_zone
from tests.simulation.tracked_zones import NEW, OLD, THIRD, expose, ingress, publications, records_at
from tests.simulation.zone_edits import blocked, classes, edit
from tests.simulator.site import FOREIGN, HOSTED, OTHER_TEAM, PLATFORM, SHOP, Site, View, only, provider_ref
from tests.support.objects import new_namespace

pytestmark = pytest.mark.slow


def tenants_with_items(site: Site) -> set[str]:
    units = site.cluster.list(ZONE_UNITS)
    return {item["recordSetNamespace"] for unit in units for item in unit["spec"].get("recordSets", ())}


@pytest.mark.parametrize(
    ("provider", "address", "adopts"),
    [*((each, THIRD, False) for each in PROVIDERS), ("route53", IPV6, False), ("route53", THIRD, True)],
)
def test_revoked_request_does_not_lock_out_a_takeover_of_the_apex(provider: str, address: str, adopts: bool) -> None:
    with run_tracked_zone(provider, admission=False) as (site, zone):
        cluster, backend = site.cluster, site.cluster.backends[provider]

        def request_apex(namespace: str, target: str) -> None:
            obj = ingress("apex", namespace)
            cluster.apply(obj | {"spec": {"rules": [{"host": site.domain}]}})
            cluster.apply(obj | {"status": {"loadBalancer": {"ingress": [{"ip": target}]}}}, subresource="status")
            cluster.world.sleep(SETTLE_S)

        def apex() -> set[str]:
            return {text for each in ("A", "AAAA") for _, text in backend.lookup(site.domain, site.domain, each)}

        backend.set_addresses(site.domain, site.domain, OLD)
        if adopts:  # The provider then refuses with another reason, because the values differ.
            cluster.patch(zone, {"metadata": {"annotations": {ADOPTION_ANNOTATION: "enabled"}}})
        change_zone(site, allowedRecordSets=[listing("@")])
        request_apex(OTHER_TEAM, address)
        assert tenants_with_items(site) == {OTHER_TEAM}

        change_zone(site, allowedRecordSets=[grant(SHOP, "@")])
        assert [each["state"] for each in publications(cluster)] == ["Refused"]
        assert (tenants_with_items(site), apex()) == (set(), {OLD})

        change_zone(site, takeovers=[{"name": "@", "namespace": SHOP}])
        request_apex(SHOP, NEW)
        assert (apex(), cluster.world.logged_errors()) == ({NEW}, "")


@pytest.mark.parametrize("provider", PROVIDERS)
def test_revoked_holder_keeps_its_name_after_losing_its_status(provider: str) -> None:
    with run_tracked_zone(provider, admission=False) as (site, _):
        cluster = site.cluster
        expose(site, "www", OLD, OTHER_TEAM)
        cluster.world.sleep(SETTLE_S)
        change_zone(site, allowedRecordSets=[grant(SHOP, "www")])
        cluster.remove_managers()
        for unit in cluster.list(ZONE_UNITS):
            key, loss = ObjectKey.parse(unit)._asdict(), {"status": {"recordSets": None}}
            cluster.user.run(cluster.client.patch_merge(ZONE_UNITS, loss, **key, subresource="status"))
        cluster.restore_managers()
        expose(site, "www", NEW)
        cluster.world.sleep(2 * SETTLE_S)
        assert (tenants_with_items(site), records_at(site, "www")) == ({OTHER_TEAM}, {f"A {OLD}"})


def test_refused_request_needs_no_confirmation_to_go() -> None:
    with run_tracked_zone("route53", admission=False) as (site, _):
        cluster = site.cluster
        cluster.patch(site.public.zone_class(), {"spec": {"deletionProtection": True}})
        expose(site, FOREIGN, NEW)
        cluster.world.sleep(SETTLE_S)
        assert tenants_with_items(site) == {SHOP}
        edit(site, classes("alb"))
        assert (blocked(site), cluster.list(RECORD_SETS)) == (None, [])

        cluster.apply(site.public.record_set(site.change(OTHER_TEAM, FOREIGN)))
        cluster.world.sleep(SETTLE_S)
        assert tenants_with_items(site) == {OTHER_TEAM}
        cluster.delete(new_namespace(OTHER_TEAM))
        cluster.world.sleep(SETTLE_S)
        assert (blocked(site), cluster.list(RECORD_SETS)) == (None, [])


def test_refused_request_needs_a_confirmation_to_go_while_the_zone_moves(monkeypatch: pytest.MonkeyPatch) -> None:
    """Route 53 rejects the request as invalid, but the destination of the move publishes it."""
    with run_tracked_zone("route53", admission=False) as (site, _):
        cluster = site.cluster
        cluster.backends["route53"].intercept_batches(monkeypatch, NEW, lambda: None)
        expose(site, "www", NEW)
        cluster.world.sleep(SETTLE_S)
        destination = View(cluster, "next", site.domain)
        cluster.apply(destination.zone_class())
        zone_class = {"namespace": PLATFORM, "name": destination.name}
        change_zone(site, moves=[{"zoneClassRef": zone_class, "provider": provider_ref(HOSTED)}])
        destination.wait_for("www", NEW)
        assert [each["reason"] for each in publications(cluster)] == ["ProviderInvalidRequest"]

        edit(site, classes("alb"))
        assert blocked(site) is not None
        assert destination.answers("www") == only(NEW)
