"""The console's pages on a simulated cluster: renaming a record, Diagnostics, and settings that are not in use."""

import asyncio
import re
from collections.abc import Iterator, Mapping
from typing import Final

import pytest

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import DESCRIPTION, RECORD_SETS
from dns_api.cli.console.command import VIEWS
from dns_api.operations.change.predict.result import Prediction
from dns_api.operations.diagnose.doctor.zones import MAX_REPORTED_OBJECTS
from dns_api.operations.output.errors import CommandError
from tests.product.harness import is_programmed
from tests.simulation.console_pages import open_reader, request
from tests.simulator.cluster import Cluster, Features, Object, run_cluster
from tests.simulator.site import (
    FOREIGN,
    FOREIGN_ADDRESS,
    HOSTED,
    PLATFORM,
    SHOP,
    Change,
    Site,
    View,
    create_namespaces,
    manifest,
    wait_until_programmed,
)
from tests.support.objects import new_namespace

pytestmark = pytest.mark.slow

ADDRESS: Final = "192.0.2.10"


async def rename(view: View, record_set: Object, name: str, values: str = ADDRESS) -> str:
    """Submit the record form with another name, and confirm the plan if there is one."""
    stored = view.cluster.get(record_set)
    assert stored is not None
    form = {
        "key": "{namespace}/{name}".format_map(stored["metadata"]),
        "name": name,
        "values": values,
    }
    route = next(each for each in VIEWS if each.endswith("/record"))
    page = await request(view, route, form, is_post=True)
    if token := re.search(r'name="confirm" value="(\w+)"', page):
        return await request(view, route, form | {"confirm": token[1]}, is_post=True)
    return page


def publish(view: View, label: str, value: str = ADDRESS, kind: str = "A", author: str = PLATFORM) -> Object:
    record_set = view.record_set(Change(author, label, value, kind))
    view.cluster.apply(record_set)
    wait_until_programmed(view.cluster, record_set)
    return record_set


def stored_at(cluster: Cluster, label: str) -> list[Object]:
    found = (each for each in cluster.list(RECORD_SETS) if each["spec"]["name"] == label)
    return [each for each in found if "deletionTimestamp" not in each["metadata"]]


@pytest.fixture
def site(request: pytest.FixtureRequest) -> Iterator[Site]:
    provider = getattr(request, "param", HOSTED)
    with run_cluster(Features(providers={provider} - {HOSTED})) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "renamed", provider)
        site.create()
        yield site


@pytest.mark.parametrize("site", [HOSTED, "route53"], indirect=True)
def test_old_record_is_deleted_only_once_the_new_one_is_programmed(site: Site) -> None:
    cluster, view = site.cluster, site.public
    old = publish(view, "wwww", author=SHOP)
    cluster.patch(old, {"metadata": {"labels": {"team": "web"}, "annotations": {DESCRIPTION: "The shop"}}})
    is_covered: list[bool] = []

    def observe(_: object) -> None:
        is_covered.append(bool(stored_at(cluster, "wwww")) or any(map(is_programmed, stored_at(cluster, "www"))))

    cluster.listeners.append(observe)
    assert "Renamed wwww.renamed.test A to www.renamed.test" in cluster.user.run(rename(view, old, "www", "192.0.2.11"))
    assert set(is_covered) == {True}
    view.wait_for("www", "192.0.2.11")
    view.wait_for("wwww")
    (new,) = (each["metadata"] for each in stored_at(cluster, "www"))
    assert (new["namespace"], new["labels"]["team"], new["annotations"][DESCRIPTION]) == (SHOP, "web", "The shop")


def test_rename_is_refused_before_anything_is_written(site: Site) -> None:
    cluster, view = site.cluster, site.public
    old, of_tenant = publish(view, "www"), publish(view, "cart", author=SHOP)
    alias, managed = publish(view, "alias", "next.renamed.test", "CNAME"), publish(view, "git")
    cluster.patch(managed, {"metadata": {"labels": {"kustomize.toolkit.fluxcd.io/name": "dns"}}})
    before = {each["metadata"]["uid"] for each in cluster.list(RECORD_SETS)}
    for record_set, name, values, expected in (
        (old, "sso", ADDRESS, "sso.renamed.test A already exists; choose another name"),
        (old, view.name_server, ADDRESS, "A already exists; choose another name"),
        (old, "alias", ADDRESS, "alias.renamed.test CNAME already exists"),
        (old, "www.example.net.", ADDRESS, "outside the zone"),
        (alias, "sso", "next", "sso.renamed.test A already exists"),
        (alias, "next", "next", "cannot have that name"),
        (of_tenant, "not.granted", ADDRESS, "NotAllowedByZone"),
        (managed, "free", ADDRESS, "cannot be renamed, because it is managed by Flux"),
    ):
        assert expected in cluster.user.run(rename(view, record_set, name, values))
    assert {each["metadata"]["uid"] for each in cluster.list(RECORD_SETS)} == before


def test_name_that_ends_with_the_domain_is_kept_until_it_is_edited(site: Site) -> None:
    typo = publish(site.public, "www.renamed.test")
    assert "Saved" in site.cluster.user.run(rename(site.public, typo, "www.renamed.test", "192.0.2.11"))
    site.public.wait_for("www.renamed.test", "192.0.2.11")
    assert "Renamed" in site.cluster.user.run(rename(site.public, typo, "www"))


@pytest.mark.parametrize("site", ["route53"], indirect=True)
def test_rejected_name_is_taken_back(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    async def deny(*_: object) -> Prediction:  # A tenant cannot read the grants.
        return Prediction(is_denied=True)

    monkeypatch.setattr("dns_api.operations.change.predict.predictor.predict_changes", deny)
    cluster, view = site.cluster, site.public
    old = publish(view, "cart", author=SHOP)
    for name in ("not.granted", FOREIGN):
        assert "was rejected, so cart.renamed.test A keeps its name" in cluster.user.run(rename(view, old, name))
        assert stored_at(cluster, name) == []
    cluster.world.sleep(60)
    view.wait_for("cart", ADDRESS)
    view.wait_for(FOREIGN, FOREIGN_ADDRESS)


@pytest.mark.parametrize("is_interrupted", [False, True])
def test_unfinished_rename_keeps_both_records(site: Site, is_interrupted: bool) -> None:
    cluster, view = site.cluster, site.public
    old = publish(view, "wwww")
    cluster.remove_managers()

    async def rename_until_interrupted() -> None:
        async with asyncio.timeout(20):
            await rename(view, old, "www")

    if is_interrupted:
        with pytest.raises(TimeoutError):
            cluster.user.run(rename_until_interrupted())
    else:
        message = cluster.user.run(rename(view, old, "www"))
        assert (
            "Warning: Saved www.renamed.test A. www.renamed.test A is saved, but wwww.renamed.test A has not been deleted"
            in message
        )
    cluster.restore_managers()
    view.wait_for("www", ADDRESS)
    view.wait_for("wwww", ADDRESS)
    assert "to finish a rename, delete wwww.renamed.test A" in cluster.user.run(rename(view, old, "www"))


def test_change_guard_keeps_the_old_name_until_the_deletion_is_approved(site: Site) -> None:
    cluster, view = site.cluster, site.public
    old = publish(view, "wwww")
    cluster.patch(view.zone_class(), {"spec": {"changeGuard": {"maxPercent": 1, "minRecords": 0}}})
    cluster.world.sleep(10)
    assert "has not taken effect yet" in cluster.user.run(rename(view, old, "www"))
    view.wait_for("www", ADDRESS)
    cluster.world.sleep(60)
    view.wait_for("wwww", ADDRESS)
    assert cluster.cli.run("zone", "confirm", f"{PLATFORM}/{view.name}", "--yes").code == 0
    view.wait_for("wwww")


def test_diagnostics_lists_dismisses_and_restores_every_finding(site: Site) -> None:
    view, count = site.public, MAX_REPORTED_OBJECTS + 2
    dangling = [view.record_set(Change(PLATFORM, f"c{each}", "gone.renamed.test", "CNAME")) for each in range(count)]
    site.cluster.apply(*dangling)
    publish(view, "db.lab")
    publish(view, "lab", "ns.example.net", "NS")

    def send(form: Mapping[str, str], *, is_post: bool = False) -> str:
        return site.cluster.user.run(request(view, "/doctor", form, is_post=is_post))

    page = send({}) + send({"page": "2"})
    assert page.count('name="dismiss"') == count
    assert "lab.renamed.test answers for that name" in page
    finding, command = {**dangling[0]["metadata"], "cause": "TargetMissing"}, "record delete c0.renamed.test CNAME"
    send(finding, is_post=True)
    page = send({}) + send({"page": "2"})
    assert (command in page, "Show 1 dismissed" in page) == (False, True)
    assert command in send({"dismissed": ""})
    send(finding | {"restore": ""}, is_post=True)
    assert command in send({})
    with pytest.raises(CommandError, match="Select a finding"):
        send(finding | {"name": "../zones"}, is_post=True)


def test_sources_and_sharing_are_hidden_until_they_are_in_use() -> None:
    async def is_in_use() -> bool:
        async with open_reader(cluster) as reader:
            return await reader.has_sources_or_teams()

    with run_cluster(Features()) as cluster:
        assert not cluster.user.run(is_in_use())
        spec = {"hostnames": ["www.example.com"], "targets": [{"type": "IPAddress", "value": ADDRESS}]}
        source = manifest("EndpointRecordSet", "default", "web", spec, ENDPOINT_RECORD_SETS.api_version)
        cluster.apply(source)
        assert cluster.user.run(is_in_use())
        cluster.delete(source)
        cluster.world.poll_until(lambda: cluster.get(source) is None, "the source to go")
        assert not cluster.user.run(is_in_use())
        cluster.apply(new_namespace(SHOP))
        assert cluster.user.run(is_in_use())
