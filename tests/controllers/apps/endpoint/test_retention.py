"""Tests that a hostname stays published while it moves between Zones."""

from collections.abc import AsyncIterator, Mapping
from pathlib import Path
from typing import Any

import pytest

from controllers.api.endpoint import CONVERSION_KIND, CONVERSION_PLURAL
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import RECORD_SETS, ZONES
from controllers.api.zone import is_usable
from controllers.apps.endpoint.retention import Decision
from controllers.apps.endpoint.writer import RecordSetWriter
from controllers.apps.registry import AppsConfig
from lib.kube.client import Client
from lib.kube.errors import Forbidden
from lib.kube.objects import ResourceRef
from tests.controllers.apps.conftest import EXAMPLE_CONVERSION, NAMESPACE
from tests.controllers.apps.provider_harness import CLOSED, READY, UNREADY, ProviderHarness, is_programmed
from tests.controllers.providers.shared.example_provider import Notebook
from tools.polling import wait_until

pytestmark = pytest.mark.slow

SHORT, LONG = ("a.eu", "A", "192.0.2.1"), ("a", "A", "192.0.2.1")
OTHER = ("other", "A", "192.0.2.1")
HOSTNAME = "a.eu.example.test"


@pytest.fixture
async def harness(tmp_path: Path) -> AsyncIterator[ProviderHarness]:
    backend = Notebook()
    async with ProviderHarness(tmp_path, AppsConfig(conversion_timeout_s=0.3, deletion_delay_s=0.1), backend) as found:
        yield found


async def publish_in_parent_zone(harness: ProviderHarness) -> None:
    await harness.provider_zone("short", "example.test", READY)
    await harness.endpoint("one", [HOSTNAME])
    await harness.until_programmed("a.eu")


async def test_old_records_are_kept_until_new_zone_is_programmed(harness: ProviderHarness) -> None:
    await publish_in_parent_zone(harness)
    await harness.provider_zone("long", "eu.example.test", UNREADY)
    await harness.until_records(SHORT, LONG)

    async def status_shows_zone() -> bool:
        found = await harness.hostname("one", HOSTNAME)
        return bool(found["zone"]["ref"]["name"] == "long")

    await wait_until(status_shows_zone)
    found = await harness.hostname("one", HOSTNAME)
    assert {each["name"] for each in found["recordSets"]} == {"a.eu", "a"}
    assert "moving to Zone default/long. Its old RecordSets are kept" in found["conditions"][0]["message"]
    assert {each["spec"]["name"] for each in await harness.generated() if is_programmed(each)} == {"a.eu"}
    await harness.identity("later")
    await harness.until_records(LONG)
    assert {each["spec"]["name"] for each in await harness.generated() if is_programmed(each)} == {"a"}
    await harness.until_reason("one", HOSTNAME, "True/Resolved")


async def test_records_in_old_zone_track_targets(harness: ProviderHarness) -> None:
    await publish_in_parent_zone(harness)
    await harness.provider_zone("long", "eu.example.test", UNREADY)
    await harness.until_records(SHORT, LONG)
    await harness.retarget("192.0.2.9")
    await harness.until_records(("a.eu", "A", "192.0.2.9"), ("a", "A", "192.0.2.9"))
    await harness.client.delete(ENDPOINT_RECORD_SETS, namespace=NAMESPACE, name="one")
    await harness.until_records()


async def test_failed_conversion_for_old_zone_is_retried(
    harness: ProviderHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("controllers.apps.endpoint.hostname_controller.DENIED_RETRY_S", 0.2)
    await publish_in_parent_zone(harness)
    await harness.provider_zone("long", "eu.example.test", UNREADY)
    await harness.until_records(SHORT, LONG)
    api = ResourceRef(
        EXAMPLE_CONVERSION.resource.group,
        EXAMPLE_CONVERSION.resource.version,
        CONVERSION_PLURAL,
        CONVERSION_KIND,
        False,
    )

    denied: list[Mapping[str, Any]] = []

    async def deny_short(request: Mapping[str, Any]) -> dict[str, Any]:
        if request["spec"]["input"]["zone"]["domainName"] == "example.test":
            denied.append(request)
            raise Forbidden("not now", code=403)
        return await harness.client.create(api, request)

    harness.converting.fault = deny_short
    await harness.retarget("192.0.2.9")
    await harness.until_records(SHORT, ("a", "A", "192.0.2.9"))

    async def was_retried() -> bool:
        return len(denied) > 8  # More attempts than watch events alone would cause.

    await wait_until(was_retried)
    harness.converting.fault = None
    await harness.until_records(("a.eu", "A", "192.0.2.9"), ("a", "A", "192.0.2.9"))


async def test_rejected_update_in_old_zone_is_retried(
    harness: ProviderHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("controllers.apps.endpoint.hostname_controller.REJECTED_RETRY_S", 0.3)
    await publish_in_parent_zone(harness)
    await harness.provider_zone("long", "eu.example.test", UNREADY)
    await harness.until_records(SHORT, LONG)
    rejected: list[str] = []
    apply = Client.apply

    async def reject_short(client: Client, ref: ResourceRef, obj: Mapping[str, Any], **options: Any) -> dict[str, Any]:
        if obj["spec"]["zoneRef"]["name"] == "short" and len(rejected) < 8:
            rejected.append(obj["metadata"]["name"])
            raise Forbidden("not now", code=403)
        return await apply(client, ref, obj, **options)

    monkeypatch.setattr(Client, "apply", reject_short)
    await harness.retarget("192.0.2.9")
    await harness.until_records(("a.eu", "A", "192.0.2.9"), ("a", "A", "192.0.2.9"))
    assert len(rejected) == 8


async def test_rejected_zone_is_not_selected(harness: ProviderHarness) -> None:
    await publish_in_parent_zone(harness)
    before = {each["metadata"]["uid"] for each in await harness.generated()}
    await harness.provider_zone("long", "eu.example.test", CLOSED)
    await harness.until_accepted("False", "long")

    async def only_original_remains() -> bool:
        # Until the controller sees the rejection, it can create a second RecordSet in the new Zone.
        return {each["metadata"]["uid"] for each in await harness.generated()} == before

    await wait_until(only_original_remains)
    await harness.until_records(SHORT)

    async def status_shows_zone() -> bool:
        found = await harness.hostname("one", HOSTNAME)
        return bool(found["zone"]["ref"]["name"] == "short")

    await wait_until(status_shows_zone)
    await harness.endpoint("two", ["b.eu.example.test"])
    await harness.until_reason("two", "b.eu.example.test", "True/Resolved")
    assert (await harness.hostname("two", "b.eu.example.test"))["zone"]["ref"]["name"] == "short"
    await harness.allow_class("All")
    await harness.until_records(LONG, ("b", "A", "192.0.2.1"))


async def test_no_record_set_remains_in_rejected_zone_when_parent_is_not_ready(
    harness: ProviderHarness,
) -> None:
    await harness.provider_zone("short", "example.test", UNREADY)
    await harness.endpoint("one", [HOSTNAME])
    await harness.until_records(SHORT)
    await harness.provider_zone("long", "eu.example.test", CLOSED)
    await harness.until_accepted("False", "long")
    await harness.until_records(SHORT)


async def test_records_are_kept_when_only_zone_is_rejected(harness: ProviderHarness) -> None:
    await harness.allow_class("All")
    await harness.provider_zone("long", "eu.example.test", CLOSED)
    await harness.endpoint("one", [HOSTNAME])
    await harness.until_programmed("a")
    await harness.allow_class("Same")
    await harness.until_reason("one", HOSTNAME, "False/ZoneNotAccepted")
    message = (await harness.hostname("one", HOSTNAME))["conditions"][0]["message"]
    assert "Zone default/long is not accepted" in message
    assert "records are kept" in message
    assert await harness.records() == {LONG}
    await harness.allow_class("All")
    await harness.until_reason("one", HOSTNAME, "True/Resolved")


async def test_rejected_zone_keeps_records_when_parent_zone_takes_over(
    harness: ProviderHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    await harness.allow_class("All")
    await harness.provider_zone("long", "eu.example.test", CLOSED)
    await harness.endpoint("one", [HOSTNAME])
    await harness.until_programmed("a")
    uid = next(each["metadata"]["uid"] for each in await harness.generated())
    await harness.provider_zone("short", "example.test", READY)
    await harness.allow_class("Same")
    await harness.until_programmed("a.eu")
    await harness.endpoint("two", ["other.example.test"])
    await harness.until_programmed("other")
    assert await harness.records() == {SHORT, LONG, OTHER}

    apply, orphans = RecordSetWriter.apply, list[str]()

    async def accept_zone_after_planning(writer: RecordSetWriter, decision: Decision) -> object:
        async def is_usable_in_cache() -> bool:
            return all(is_usable(zone) for _, zone in decision.inputs.context.zones.items())

        if decision.inputs.owner.meta.name == "one":
            await harness.allow_class("All")
            await wait_until(is_usable_in_cache)
            # The deletion itself fails if the RecordSet's status is written first, so look at the decision.
            orphans.extend(each.meta.uid for each in decision.deleted)
        return await apply(writer, decision)

    monkeypatch.setattr(RecordSetWriter, "apply", accept_zone_after_planning)
    # A label starts a reconcile that has nothing to write.
    labels = {"metadata": {"labels": {"example.com/reconcile": "now"}}}
    await harness.client.patch_merge(ENDPOINT_RECORD_SETS, labels, namespace=NAMESPACE, name="one")
    await harness.until_records(LONG, OTHER)
    assert uid not in orphans
    assert uid in {each["metadata"]["uid"] for each in await harness.generated()}


async def test_hostname_leaves_terminating_zone_immediately(harness: ProviderHarness) -> None:
    await publish_in_parent_zone(harness)
    await harness.provider_zone("again", "example.test", UNREADY)
    await harness.client.delete(ZONES, namespace=NAMESPACE, name="short")

    async def moved() -> bool:
        return {each["spec"]["zoneRef"]["name"] for each in await harness.generated()} == {"again"}

    await wait_until(moved)
    assert (
        await harness.is_gone(ZONES, "short") or "deletionTimestamp" in (await harness.get(ZONES, "short"))["metadata"]
    )


async def test_removed_hostname_annotation_is_restored(harness: ProviderHarness) -> None:
    await publish_in_parent_zone(harness)
    await harness.provider_zone("long", "eu.example.test", UNREADY)
    await harness.until_records(SHORT, LONG)
    for each in await harness.generated():
        annotations = {"endpoint.dns.appthrust.io/hostname": None}
        await harness.annotate(RECORD_SETS, each["metadata"]["name"], annotations)

    async def is_restored() -> bool:
        found = [each["metadata"].get("annotations", {}) for each in await harness.generated()]
        return [each.get("endpoint.dns.appthrust.io/hostname") for each in found] == [HOSTNAME, HOSTNAME]

    await wait_until(is_restored)
    assert await harness.records() == {SHORT, LONG}
