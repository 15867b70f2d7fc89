"""Mapping of watch events to reconcile keys, and the lifetime of the watches."""

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

import pytest

from controllers.api.group import PROVIDERS, ZONE_CLASSES, ZONE_UNITS
from controllers.api.provider import parse_provider
from controllers.api.zone_class import parse_zone_class
from controllers.api.zone_unit import ZoneUnit, parse_zone_unit
from controllers.providers.external.config import BINDING
from controllers.providers.registration import ProviderContext, ProviderOptions, ProviderRegistration
from controllers.providers.shared.context import SharedInformers
from controllers.providers.shared.keys import KeyMapper
from controllers.registry import REGISTRATIONS
from controllers.runtime.recorder import EventRecorder
from lib.kube.client import Client
from lib.kube.informer import Change, Informer
from lib.kube.objects import ObjectKey
from lib.kube.transport import ClientConfig
from tests.controllers.core import build


@pytest.fixture
def context() -> ProviderContext:
    client = Client(ClientConfig("http://127.0.0.1:9"), field_manager="test")
    informers = SharedInformers(
        Informer(client, PROVIDERS, parse_provider),
        Informer(client, ZONE_CLASSES, parse_zone_class),
        Informer(client, ZONE_UNITS, parse_zone_unit),
    )
    informers.register_indexes()
    return ProviderContext(client, informers, EventRecorder(client, "test"))


@pytest.fixture
def mapper(context: ProviderContext, monkeypatch: pytest.MonkeyPatch) -> KeyMapper:
    monkeypatch.setattr(context.informers.zone_units, "by_index", lambda *_: [unit("neighbour")])
    return KeyMapper(context.for_controllers(BINDING), by_domain=True)


def unit(name: str = "example", **metadata: Any) -> ZoneUnit:
    spec = {
        "zone": {
            "ref": {"namespace": "team", "name": name},
            "observedGeneration": 1,
            "domainName": "example.com",
            "zoneClassRef": {"namespace": "team", "name": "hosted"},
        },
        "provider": build.PROVIDER,
    }
    return parse_zone_unit({"metadata": build.meta("team", name, **metadata), "spec": spec})


def keys(found: Iterable[ObjectKey]) -> set[str]:
    return {each.name for each in found}


def test_zones_of_the_same_domain_are_reconciled_on_creation_and_deletion(mapper: KeyMapper) -> None:
    one, gone = unit(), unit(**build.deleting())
    key = one.key
    assert keys(mapper.zones_for_zone_unit(Change(key, None, one))) == {"example", "neighbour"}
    assert keys(mapper.zones_for_zone_unit(Change(key, one, replace(one)))) == {"example"}
    assert keys(mapper.zones_for_zone_unit(Change(key, one, gone))) == {"example", "neighbour"}
    assert keys(mapper.zones_for_zone_unit(Change(key, gone, None))) == {"example", "neighbour"}


def test_zone_class_status_change_reconciles_no_zone(mapper: KeyMapper) -> None:
    accepted, edited = build.zone_class(), build.zone_class(parameters={"probeTimeout": "9s"})
    assert keys(mapper.zones_for_zone_class(Change(accepted.key, build.zone_class(None), accepted))) == set()
    assert keys(mapper.zones_for_zone_class(Change(accepted.key, accepted, edited))) == {"neighbour"}


@pytest.mark.parametrize("provider", REGISTRATIONS, ids=lambda each: each.name)
async def test_provider_watches_only_while_leading(provider: ProviderRegistration, context: ProviderContext) -> None:
    attached, shared = provider.enable(ProviderOptions("system", provider.binding)).attach(context), context.informers
    informers: list[Informer[Any]] = [shared.providers, shared.zone_classes, shared.zone_units, *attached.informers]
    async with attached.lead() as running:
        queues = {each.name.removeprefix(f"{provider.name}-"): each.queue for each in running.controllers}
        assert all(each._handlers for each in informers)
        for controller in running.controllers:
            controller._start_initial_pass()  # Until then, some controllers only collect their keys.
        for new in (unit(), None):
            for handler in shared.zone_units._handlers:
                handler(Change(unit().key, unit(), new))
        running.conversions.notify(ObjectKey("team", "class"))
        assert len(queues["zone-unit"]) + len(queues["zone-unit"]._due) == len(queues["zone-class"]) == 1
    assert not any(each._handlers for each in informers)
