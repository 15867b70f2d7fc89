"""Tests for StatusReporter's preconditions and its handling of rejected writes."""

from collections.abc import AsyncIterator
from contextlib import nullcontext, suppress
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from controllers.api.condition import ACCEPTED, ConditionResult, ConditionStatus, Reason
from controllers.api.group import API_VERSION, NAMESPACES, PROVIDERS, ZONE_CLASSES, ZONE_UNITS
from controllers.api.provider import parse_provider
from controllers.api.zone_class import parse_zone_class
from controllers.api.zone_unit import ZoneUnit, parse_zone_unit
from controllers.providers.registration import ProviderContext
from controllers.providers.shared.api import ProviderBinding
from controllers.providers.shared.context import ControllerContext, SharedInformers
from controllers.providers.shared.reporter import StatusReporter
from controllers.providers.shared.status import ZoneResult
from controllers.runtime.recorder import EventRecorder
from controllers.runtime.writes import send_patch, send_patches
from lib.kube.client import Client
from lib.kube.errors import Conflict, Invalid, NotFound, StatusCause, TooLarge
from lib.kube.informer import Informer
from lib.kube.transport import ClientConfig
from tests.dns_api.standalone.preinstalled import preinstalled_api
from tests.support.objects import new_namespace

NAMESPACE = "team"
BINDING = ProviderBinding.for_provider("notebook.test")
SPEC = {
    "provider": {"name": "notebook.test", "version": "v1alpha1"},
    "zone": {
        "ref": {"namespace": NAMESPACE, "name": "zone"},
        "observedGeneration": 1,
        "domainName": "example.test",
        "zoneClassRef": {"namespace": NAMESPACE, "name": "books"},
    },
    "part": 0,
    "recordSets": [],
}
RESULT = ZoneResult(ACCEPTED, ConditionResult(ConditionStatus.TRUE, Reason.PROGRAMMED, ""), ("ns1.example",))


@pytest.fixture
async def client(tmp_path: Path) -> AsyncIterator[Client]:
    async with (
        preinstalled_api(tmp_path / "data") as api,
        Client(ClientConfig(api.url), field_manager="test") as client,
    ):
        await client.create(NAMESPACES, new_namespace(NAMESPACE))
        yield client


def reporter(client: Client) -> StatusReporter:
    """Create a reporter with its own caches, like that of a separate manager."""
    informers = SharedInformers(
        Informer(client, PROVIDERS, parse_provider),
        Informer(client, ZONE_CLASSES, parse_zone_class),
        Informer(client, ZONE_UNITS, parse_zone_unit),
    )
    context = ProviderContext(client, informers, EventRecorder(client, "test", instance="test"))
    return StatusReporter(context.for_controllers(BINDING))


async def create_unit(client: Client) -> ZoneUnit:
    metadata = {"namespace": NAMESPACE, "name": "zone"}
    body = {"apiVersion": API_VERSION, "kind": "ZoneUnit", "metadata": metadata, "spec": SPEC}
    return parse_zone_unit(await client.create(ZONE_UNITS, body))


async def state(client: Client) -> Any:
    found = await client.get(ZONE_UNITS, name="zone", namespace=NAMESPACE)
    return found["status"]["provider"]["state"]


async def test_stale_cache_cannot_overwrite_first_intent(client: Client) -> None:
    stale = await create_unit(client)
    previous, successor = reporter(client), reporter(client)
    await send_patches(client, previous.save_state(stale, {"callerReference": "first"}))
    with pytest.raises(Conflict):
        await send_patches(client, successor.save_state(stale, {"callerReference": "second"}))
    assert await state(client) == {"callerReference": "first"}


async def test_stale_cache_cannot_overwrite_updated_intent(client: Client) -> None:
    unit = await create_unit(client)
    previous, successor = reporter(client), reporter(client)
    await send_patches(client, previous.save_state(unit, {"step": "one"}))
    stale = parse_zone_unit(await client.get(ZONE_UNITS, name="zone", namespace=NAMESPACE))
    await send_patches(client, previous.save_state(unit, {"step": "two"}))
    with pytest.raises(Conflict):
        await send_patches(client, successor.save_state(stale, {"step": "mine"}))
    assert await state(client) == {"step": "two"}


@pytest.mark.parametrize("change", ["spec", "status", "unseen status", "uid"])
async def test_first_status_tolerates_only_a_newer_spec(
    client: Client, monkeypatch: pytest.MonkeyPatch, change: str
) -> None:
    stale = await create_unit(client)
    if change == "status":
        await send_patches(client, reporter(client).save_state(stale, {"step": "theirs"}))
    if change == "uid":
        await client.delete(ZONE_UNITS, name="zone", namespace=NAMESPACE)
        await create_unit(client)
    edit = {"spec": {"zone": {"observedGeneration": 2}}}
    cached = parse_zone_unit(await client.patch_merge(ZONE_UNITS, edit, name="zone", namespace=NAMESPACE))
    if change == "unseen status":
        await send_patches(client, reporter(client).save_state(cached, {"step": "theirs"}))
    monkeypatch.setattr(Informer, "get", lambda _, key: cached if key == cached.key else None)

    writer = reporter(client)
    with pytest.raises(Conflict):
        await send_patches(client, writer.save_state(stale, {"step": "an intent tolerates no change"}))
    with nullcontext() if change == "spec" else pytest.raises(Conflict):
        await send_patches(client, writer.report(stale.spec.zone.ref.key, [stale], RESULT, [()], [()]))


async def test_written_status_is_remembered_for_one_reconcile(client: Client) -> None:
    unit, writer = await create_unit(client), reporter(client)
    await send_patches(client, writer.save_state(unit, {"step": "one"}))
    assert writer.get_status(unit) != unit.status
    writer.start_reconcile(unit.spec.zone.place_key)
    assert writer.get_status(unit) == unit.status


async def test_consecutive_writes_succeed_before_cache_updates(client: Client) -> None:
    unit = await create_unit(client)
    writer = reporter(client)
    await send_patches(client, writer.add_finalizers([unit]))
    await send_patches(client, writer.save_state(unit, {"step": "one"}))
    await send_patches(client, writer.save_state(unit, {"step": "two"}))
    assert await state(client) == {"step": "two"}


async def test_rejected_status_is_not_resent_until_it_changes(client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    unit, writer = await create_unit(client), reporter(client)
    tried: list[str] = []

    async def reject(*_: Any, **__: Any) -> dict[str, Any]:
        tried.append("once more")
        raise Invalid("no", code=422, reason="Invalid", causes=(StatusCause("status", "FieldValueInvalid", "no"),))

    with monkeypatch.context() as patch:
        patch.setattr(client, "patch_json", reject)
        for _ in range(3):
            with pytest.raises(Invalid, match="no"):
                await send_patches(client, writer.report(unit.spec.zone.ref.key, [unit], RESULT, [()], [()]))
        assert len(tried) == 1
        other = replace(RESULT, name_servers=("ns2.example",))
        with pytest.raises(Invalid, match="no"):
            await send_patches(client, writer.report(unit.spec.zone.ref.key, [unit], other, [()], [()]))
        assert len(tried) == 2
    await send_patches(client, writer.report(unit.spec.zone.ref.key, [unit], RESULT, [()], [()]))
    found = await client.get(ZONE_UNITS, name="zone", namespace=NAMESPACE)
    assert found["status"]["zone"]["nameServers"] == ["ns1.example"]


@pytest.mark.parametrize("moved", ["provider", "status"])
async def test_rejected_status_is_retried_when_provider_or_stored_status_changes(
    client: Client, monkeypatch: pytest.MonkeyPatch, moved: str
) -> None:
    """Include a Provider change that happens while the rejected request is in flight."""
    unit, writer = await create_unit(client), reporter(client)
    generation = 1
    monkeypatch.setattr(
        ControllerContext, "provider", lambda _: SimpleNamespace(meta=SimpleNamespace(uid="one", generation=generation))
    )

    async def reject(*_: Any, **__: Any) -> dict[str, Any]:
        nonlocal generation
        generation += moved == "provider"
        raise Invalid("no", code=422, reason="Invalid", causes=(StatusCause("status", "FieldValueInvalid", "no"),))

    with monkeypatch.context() as patch:
        patch.setattr(client, "patch_json", reject)
        with pytest.raises(Invalid, match="no"):
            await send_patches(client, writer.report(unit.spec.zone.ref.key, [unit], RESULT, [()], [()]))
    if moved == "status":
        status = {"status": {"observedGeneration": 1}}
        written = await client.patch_merge(ZONE_UNITS, status, name="zone", namespace=NAMESPACE, subresource="status")
        unit = parse_zone_unit(written)
    await send_patches(client, writer.report(unit.spec.zone.ref.key, [unit], RESULT, [()], [()]))
    found = await client.get(ZONE_UNITS, name="zone", namespace=NAMESPACE)
    assert found["status"]["zone"]["nameServers"] == ["ns1.example"]


async def test_oversize_status_falls_back_to_an_error_condition(client: Client) -> None:
    unit, writer = await create_unit(client), reporter(client)
    [sequence] = writer.report(unit.key, [unit], RESULT, [()], [()])
    next(sequence)
    fallback = sequence.throw(TooLarge("request is too large"))
    status = parse_zone_unit(await send_patch(client, fallback)).status
    assert status.zone is None
    assert [each.reason for each in status.conditions] == [Reason.RECONCILE_ERROR]


async def test_deleted_zone_unit_fails_finalizer_patch_but_not_status_patch(client: Client) -> None:
    unit, writer = await create_unit(client), reporter(client)
    await client.delete(ZONE_UNITS, name="zone", namespace=NAMESPACE)
    await send_patches(client, writer.report(unit.key, [unit], RESULT, [()], [()]))
    assert writer.get_status(unit) == unit.status
    with pytest.raises(NotFound):
        await send_patches(client, writer.add_finalizers([unit]))


async def test_first_status_does_not_overwrite_one_that_the_cache_has_not_seen(client: Client) -> None:
    unit = await create_unit(client)
    await send_patches(client, reporter(client).report(unit.key, [unit], RESULT, [()], [()]))
    late = replace(RESULT, name_servers=("late.example",))
    with suppress(Conflict):
        await send_patches(client, reporter(client).report(unit.key, [unit], late, [()], [()]))
    stored = await client.get(ZONE_UNITS, name="zone", namespace=NAMESPACE)
    assert stored["status"]["zone"]["nameServers"] == ["ns1.example"]
