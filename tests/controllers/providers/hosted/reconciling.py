"""Run the hosted provider's publish decision and its ZoneUnit reconciler one call at a time."""

from dataclasses import replace
from datetime import timedelta
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest

from controllers.api.condition import ZONE_REASONS, ConditionType
from controllers.api.provider import Provider, parse_provider
from controllers.providers.hosted.config import BINDING
from controllers.providers.hosted.contract import provider_manifest
from controllers.providers.hosted.dnssec.keys import KeyRing
from controllers.providers.hosted.dnssec.zone_keys import ZoneKeys
from controllers.providers.hosted.parameters import DnssecPolicy
from controllers.providers.hosted.zoneunit import controller
from controllers.providers.hosted.zoneunit.view import HostedView, PublishDecision, decide_publication
from tests.controllers.providers.hosted.builders import DOMAIN, KEY, unit, zone_class
from tests.controllers.providers.hosted.harness import INTERVALS, item
from tests.controllers.providers.hosted.publishing import START, Publishing


def provider() -> Provider:
    return parse_provider(provider_manifest())


def view(**changes: Any) -> HostedView:
    """Build the view of a publishable zone with optional overrides."""
    base = HostedView(
        key=KEY,
        parts=(unit(),),
        zone_class=zone_class(),
        provider=provider(),
        manifest=None,
        pages={},
        live=(),
        conflicting_zones=(),
    )
    return replace(base, **changes)


def decide(found: HostedView) -> PublishDecision:
    decision = decide_publication(found, BINDING)
    for kind, condition in (
        (ConditionType.ACCEPTED, decision.accepted),
        (ConditionType.PROGRAMMED, decision.programmed),
    ):
        assert condition is None or condition.reason in ZONE_REASONS[kind, condition.status]
    return decision


class Steps:
    """A reconciler that publishes to an in-memory zone. `prepare` replaces the key manager."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.zone = zone = Publishing()
        ring = KeyRing((), policy=DnssecPolicy(enabled=True))
        self.prepare = AsyncMock(return_value=ZoneKeys(KEY, DOMAIN, KEY, ring=ring, signing=zone.signing))
        context = Mock(now=zone.clock, wall_clock=lambda: START + timedelta(seconds=zone.passed_s))
        dnssec = Mock(prepare=self.prepare)
        self.reconciler = controller.ZoneUnitReconciler(Mock(), context, Mock(), INTERVALS, Mock(), Mock(), dnssec)
        self.reconciler._publisher = zone.publisher
        self.reconciler._caches[KEY] = zone.cache
        monkeypatch.setattr(controller, "gather", lambda *_: zone.view())

    async def publish_signed(self) -> None:
        self.zone.use_new_keys()
        await self.zone.publish(item("www"))

    async def renew(self) -> float:
        return await self.reconciler._renew_signatures(KEY)

    @property
    def signatures(self) -> object:
        return self.zone.manifest["spec"]["soaSignatures"]
