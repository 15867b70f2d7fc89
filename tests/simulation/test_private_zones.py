"""A private Route 53 zone, as a view beside the public zone of its domain."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Any
from unittest.mock import patch

import pytest

from controllers.api.condition import ConditionResult
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import RECORD_SETS
from controllers.api.zone import parse_zone
from controllers.audit.records import read_zone
from controllers.providers.route53.contract import evaluate_parameters
from lib.kube.errors import KubeError
from tests.controllers.providers.route53.harness import foreign_zone
from tests.simulation.hostnames import SETTLE_S, WEB, WWW, create, run_route53_site, states
from tests.simulator.cluster import Object
from tests.simulator.network import VirtualSocket
from tests.simulator.site import PLATFORM, Change, Site, View, only, wait_until_programmed
from tests.support.gateway_move import ingress

pytestmark = pytest.mark.slow

PRIVATE = {"zoneType": "Private", "ownership": {"mode": "Snapshot", "ownerID": "prod"}}


@pytest.fixture
def site() -> Iterator[Site]:
    with run_route53_site() as found:
        zone_class = private_view(found).zone_class()
        zone_class["spec"]["parameters"] = PRIVATE
        found.cluster.apply(zone_class)
        yield found


def private_view(site: Site, domain: str = "example.test") -> View:
    return replace(site.public, name="private", domain=domain)


def aws_of(site: Site) -> Any:
    backend: Any = site.cluster.backends["route53"]
    return backend._aws


def condition(site: Site, obj: Object, kind: str) -> Any:
    site.cluster.world.sleep(SETTLE_S)
    stored: Any = site.cluster.get(obj)
    return next(each for each in stored["status"]["conditions"] if each["type"] == kind)


@contextmanager
def sent_datagrams() -> Iterator[Any]:
    with patch.object(VirtualSocket, "sendto", autospec=True, side_effect=VirtualSocket.sendto) as sendto:
        yield lambda label: [each.args[2][0] for each in sendto.call_args_list if label in bytes(each.args[1])]


def test_private_zone_is_a_view_that_outlives_its_zone(site: Site) -> None:
    cluster, view, remote = site.cluster, private_view(site), foreign_zone(aws_of(site), site.domain, private=True)
    options = ("--name=private", "--zone-class=private", f"--adopt-zone={remote.id}", "-n", PLATFORM)
    cluster.cli.ok("zone", "create", site.domain, *options)
    spec = {"allowedRecordSets": [{"namespaces": {"from": "All"}}], "sources": {"select": [{"kinds": ["Ingress"]}]}}
    cluster.patch(view.zone(), {"spec": spec})
    create(site, ingress(WEB, WWW) | {"status": {"loadBalancer": {"ingress": [{"ip": "10.0.0.7"}]}}})
    child = View(cluster, "child", f"child.{site.domain}", "route53")
    cluster.apply(child.zone_class(), child.zone(delegation={}))

    cluster.cli.ok("wait", "zone/child", "--for=condition=Delegated", "--timeout=5m", "-n", PLATFORM)
    in_view = [each["spec"] for each in cluster.list(RECORD_SETS) if each["spec"]["zoneRef"]["name"] == "private"]
    assert [each["name"] for each in in_view] == ["www"]
    assert states(site) == {WWW: "Live/Programmed"}
    assert "private address" not in str(cluster.list(ENDPOINT_RECORD_SETS))
    assert [each for each in aws_of(site).route53.zones.values() if "10.0.0.7" in str(each.records)] == [remote]
    assert "10.0.0.7" in cluster.cli.ok("zone", "export", "private", "-n", PLATFORM)

    moved = cluster.cli.run("zone", "move", "private", "--zone-class=child", "--yes", "-n", PLATFORM)
    assert "private zone" in moved.stdout + moved.stderr
    cluster.delete(ingress(WEB, WWW))
    cluster.delete(view.zone())
    cluster.world.poll_until(lambda: cluster.get(view.zone()) is None, "the Zone to be deleted")
    assert "10.0.0.7" not in str(aws_of(site).route53.zones[remote.id].records)


def test_private_child_freezes_the_names_of_its_public_parent(site: Site) -> None:
    cluster, view = site.cluster, private_view(site, f"lab.{site.domain}")
    name, remote = f"app.{view.domain}", foreign_zone(aws_of(site), view.domain, private=True)
    source = {"namespace": PLATFORM, "name": "app"}
    create(site, ingress(source, name, address="198.51.100.1"))
    site.public.wait_for("app.lab", "198.51.100.1")
    options = ("--name=private", "--zone-class=private", f"--adopt-zone={remote.id}", "-n", PLATFORM, "--yes")
    assert "will be frozen" in cluster.cli.run("zone", "create", view.domain, *options).stderr
    create(site, ingress(source, name, address="10.0.0.5"))
    cluster.world.sleep(6 * SETTLE_S)
    assert "10.0.0.5" in str(aws_of(site).route53.zones[remote.id].records)
    assert (site.public.answers("app.lab"), states(site)) == (
        only("198.51.100.1"),
        {name: "Frozen/RemovalNotConfirmed"},
    )


def test_no_server_learns_of_a_private_zone(site: Site) -> None:
    cluster, view = site.cluster, private_view(site, f"secret.{site.domain}")
    remote, name = foreign_zone(aws_of(site), view.domain, private=True), f"db.{view.domain}"
    zone = view.zone(adoption={"hostedZoneId": remote.id}, delegation={})
    record = view.record_set(Change(PLATFORM, "db", "secret.elsewhere.org", "CNAME"))
    with sent_datagrams() as receivers_of:
        cluster.apply(zone, record)
        wait_until_programmed(cluster, record)
        assert "private zone" in condition(site, zone, "Delegated")["message"]
        assert "only in its VPCs" in cluster.cli.run("trace", name).stdout
        assert "only in its VPCs" in cluster.cli.run("trace", view.domain, "DS").stdout
        assert "private zone" in cluster.cli.run("verify", "private", "-n", PLATFORM).stderr
        assert cluster.cli.run("doctor").stdout
        assert (receivers_of(b"secret"), site.public.answers("secret", "NS")) == ([], only())

        cluster.cli.run("trace", name, "--resolver=10.0.0.2")
        assert set(receivers_of(b"secret")) == {"10.0.0.2"}


def test_private_class_only_adopts_private_zones(site: Site) -> None:
    cluster, view = site.cluster, private_view(site, "other.test")
    public = foreign_zone(aws_of(site), view.domain)
    cluster.apply(view.zone())
    assert condition(site, view.zone(), "Accepted")["reason"] == "DeniedByPolicy"
    cluster.apply(view.zone(adoption={"hostedZoneId": public.id}))
    assert "is public" in condition(site, view.zone(), "Programmed")["message"]
    assert (len(aws_of(site).route53.zones), public.tags) == (2, {})
    assert not read_zone(parse_zone(cluster.get(view.zone()) or {})).uses_resolver

    for change in ({"zoneType": None}, {"zoneCreationPolicy": "Create"}, {"zoneDeletionPolicy": "Delete"}):
        with pytest.raises(KubeError, match=next(iter(change))):
            cluster.patch(view.zone_class(), {"spec": {"parameters": change}})
    cluster.patch(view.zone_class(), {"spec": {"parameters": {"zoneCreationPolicy": "Deny"}}})
    cluster.patch(site.public.zone_class(), {"spec": {"parameters": {"zoneType": "Public"}}})


@pytest.mark.parametrize("policy", [{"zoneCreationPolicy": "Create"}, {"zoneDeletionPolicy": "Delete"}])
def test_controller_rejects_a_private_class_that_bypassed_admission(policy: Object) -> None:
    assert isinstance(evaluate_parameters(PRIVATE | policy), ConditionResult)


def test_private_zone_cannot_call_itself_public(site: Site) -> None:
    remote = foreign_zone(aws_of(site), site.domain, private=True)
    zone = private_view(site).zone(adoption={"hostedZoneId": remote.id}, reachableFrom="Internet")
    site.cluster.apply(zone)
    assert "Remove spec.reachableFrom" in condition(site, zone, "Accepted")["message"]
