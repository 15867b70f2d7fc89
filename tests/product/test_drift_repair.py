"""Controllers repair manual changes to the objects that they manage."""

from collections.abc import Callable

import pytest

from controllers.api.group import HOSTED_ZONES, PROVIDERS, RECORD_SETS, ZONE_UNITS, ZONES
from controllers.manifests import manifests
from lib.kube.config import connect
from tests.product.claim import ZONE, claim
from tests.product.conftest import new_harness
from tests.product.harness import Harness, Object, is_programmed
from tests.product.product import Up
from tests.support.objects import PROVIDER

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

WWW, API = claim("www", "A", "192.0.2.1"), claim("api", "AAAA", "2001:db8::1")
LARGE = [claim(f"text-{number}", "TXT", "x" * 2000) for number in range(50)]


async def test_deleted_hosted_zone_is_recreated(harness: Harness) -> None:
    await harness.set_up(WWW, API)
    before = await harness.find(HOSTED_ZONES, ZONE)
    assert before is not None
    serial = harness.serial()
    await harness.delete(HOSTED_ZONES, ZONE)
    after = await harness.until_exists(HOSTED_ZONES, ZONE, lambda obj: _uid(obj) != _uid(before) and _is_served(obj))
    assert after["spec"]["digest"] == before["spec"]["digest"]
    harness.assert_answered([WWW, API])
    assert harness.serial() >= serial
    await harness.publish(claim("www", "A", "192.0.2.2"))
    harness.assert_answered([claim("www", "A", "192.0.2.2"), API])


async def test_deleted_hosted_zone_page_is_recreated(harness: Harness) -> None:
    await harness.set_up(*LARGE)
    page = next(name for name in await harness.names(HOSTED_ZONES) if name != ZONE)
    before = await harness.find(HOSTED_ZONES, page)
    assert before is not None
    await harness.delete(HOSTED_ZONES, page)
    await harness.until_exists(HOSTED_ZONES, page, lambda obj: _uid(obj) != _uid(before))
    harness.assert_answered(LARGE)
    edited = claim("text-0", "TXT", "y" * 2000)
    await harness.publish(edited)
    harness.assert_answered([edited, *LARGE[1:]])


async def test_modified_hosted_zone_is_repaired(harness: Harness) -> None:
    await harness.set_up(WWW, API)
    before = await harness.find(HOSTED_ZONES, ZONE)
    assert before is not None
    wrong = [{**each, "ttl": 1} for each in before["spec"]["recordSets"]]
    await harness.client.patch_merge(
        HOSTED_ZONES, {"spec": {"recordSets": wrong}}, namespace=harness.namespace, name=ZONE
    )
    await harness.until_exists(
        HOSTED_ZONES, ZONE, lambda obj: obj["spec"]["recordSets"] == before["spec"]["recordSets"] and _is_served(obj)
    )
    harness.assert_answered([WWW, API])
    for each in (WWW, API):
        await harness.until_programmed(RECORD_SETS, each.name)


async def test_modified_zone_unit_is_repaired(harness: Harness) -> None:
    await harness.set_up(WWW, API)
    await harness.client.patch_merge(ZONE_UNITS, {"spec": {"recordSets": []}}, namespace=harness.namespace, name=ZONE)
    await harness.until_exists(ZONE_UNITS, ZONE, lambda obj: len(obj["spec"].get("recordSets", ())) == 2)
    for each in (WWW, API):
        await harness.until_programmed(RECORD_SETS, each.name)
    edited = claim("www", "A", "192.0.2.2")
    await harness.publish(edited)
    harness.assert_answered([edited, API])


async def test_modified_status_is_repaired(harness: Harness) -> None:
    await harness.set_up(WWW)
    for ref, name in ((RECORD_SETS, WWW.name), (ZONES, ZONE)):
        before = await harness.find(ref, name)
        assert before is not None
        await harness.client.patch_merge(
            ref, {"status": {"conditions": []}}, namespace=harness.namespace, name=name, subresource="status"
        )
        after = await harness.until_exists(ref, name, is_programmed)
        assert {each["type"] for each in after["status"]["conditions"]} == {"Accepted", "Programmed"}


async def test_removed_finalizers_are_restored(harness: Harness) -> None:
    await harness.set_up(WWW)
    for ref, name in ((RECORD_SETS, WWW.name), (ZONES, ZONE), (ZONE_UNITS, ZONE)):
        before = await harness.find(ref, name)
        assert before is not None
        await harness.client.patch_merge(
            ref, {"metadata": {"finalizers": None}}, namespace=harness.namespace, name=name
        )
        await harness.until_exists(ref, name, _has_finalizers_of(before))
    await harness.delete(RECORD_SETS, WWW.name)
    await harness.until_deleted(RECORD_SETS, WWW.name)
    assert harness.rcode("www", "A") == "NXDOMAIN"


async def test_records_are_still_served_after_provider_is_deleted(own_product: Up) -> None:
    async with connect(own_product.kubeconfig) as client:
        harness = await new_harness(own_product, client)
        await harness.set_up(WWW, API)
        await client.delete(PROVIDERS, name=PROVIDER["name"])
        await harness.until_condition(ZONES, ZONE, "Accepted", "False", "InvalidProvider")
        harness.assert_answered([WWW, API])
        await harness.delete(RECORD_SETS, API.name)
        await harness.until_deleted(RECORD_SETS, API.name)
        assert harness.rcode("api", "AAAA") == "NXDOMAIN"
        provider = next(each for each in manifests() if each["metadata"]["name"] == PROVIDER["name"])
        await client.apply(PROVIDERS, dict(provider), manager="test", force=True)
        await harness.publish(claim("www", "A", "192.0.2.2"))
        harness.assert_answered([claim("www", "A", "192.0.2.2")])


def _uid(obj: Object) -> str:
    return str(obj["metadata"]["uid"])


def _has_finalizers_of(before: Object) -> Callable[[Object], bool]:
    return lambda obj: sorted(_finalizers(obj)) == sorted(_finalizers(before))


def _finalizers(obj: Object) -> list[str]:
    return list(obj["metadata"].get("finalizers", ()))


def _is_served(obj: Object) -> bool:
    servers = obj.get("status", {}).get("servers", ())
    return any(each["digest"] == obj["spec"]["digest"] and each["state"] == "Serving" for each in servers)
