"""Test harness that runs the manager with the external provider against the embedded API server."""

import asyncio
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, Final

from controllers.api.group import RECONCILE_REQUEST, ZONES
from controllers.probe.client import DnsClient, NetworkDnsClient
from controllers.probe.prober import ProbePlan, Prober
from controllers.probe.round import ProbeRound
from controllers.providers.external.config import BINDING, ExternalConfig
from controllers.providers.external.registration import lead
from controllers.providers.registration import AttachedProvider, EnabledProvider, ProviderContext
from lib.base.ratelimit import KeyedRateLimiter, RateLimitPolicy
from lib.kube.objects import ResourceRef
from tests.support import objects
from tests.support.installation import Installation
from tools.polling import wait_until

PROVIDER: Final = {"name": BINDING.provider_name, "version": BINDING.provider_version}
NAMESPACE: Final = "default"
DOMAIN: Final = "shop.test"


class Harness(Installation):
    """An installation with the external provider. `now` and `elapsed_s` are the wall and monotonic clocks."""

    supports_real_api = True

    def __init__(self, folder: Path, config: ExternalConfig | None = None, exchange: DnsClient | None = None) -> None:
        super().__init__(folder, EnabledProvider(self._attach))
        self.now = datetime(2026, 11, 30, 12, 0, 0, tzinfo=UTC)
        self.elapsed_s = 1000.0
        self._config = config or ExternalConfig(queries_per_s=1000.0)
        self._exchange = exchange
        self._requests = 0

    def _attach(self, context: ProviderContext) -> AttachedProvider:
        own = ProviderContext(context.client, context.informers, context.recorder, lambda: self.now)
        exchange = self._exchange or NetworkDnsClient(KeyedRateLimiter(RateLimitPolicy(self._config.queries_per_s)))
        prober = _CountingProber(exchange, self._config.port, lambda: self.now, lambda: self.elapsed_s)
        self._prober = prober
        return AttachedProvider(lambda: lead(own, prober, self._config))

    async def zone(self, *servers: object, **parameters: Any) -> None:
        """Create a ZoneClass with these name servers, and a Zone that uses it."""
        named = {"nameServers": [str(each) for each in servers]} if servers else {}
        spec = {"parameters": {"probeTimeout": "1s", "unknownTTL": 60, **named, **parameters}}
        await self.add(objects.zone_class("external", provider=PROVIDER, spec=spec))
        await self.add(objects.zone(DOMAIN, "shop", "external", provider=PROVIDER))

    async def record(self, name: str, owner: str, kind: str, body: Mapping[str, Any], ttl: int = 300) -> None:
        await self.add(objects.typed_record_set(name, owner, kind, body, ttl=ttl, zone="shop", provider=PROVIDER))

    async def withdrawal(self, name: str, owner: str, address: str) -> None:
        await self.add(objects.withdrawal(name, owner, address, zone="shop", provider=PROVIDER))

    async def request_reconcile(self) -> None:
        """Trigger an immediate probe of the zone."""
        self._requests += 1
        await self.annotate(ZONES, "shop", {RECONCILE_REQUEST: str(self._requests)})

    async def next_round(self) -> None:
        """Trigger a probe round and wait for it to finish."""
        started = self._prober.started
        await self.request_reconcile()

        async def ended() -> bool:
            return self._prober.ended > started

        await wait_until(ended)

    def advance_time(self, seconds: float) -> None:
        """Advance both the wall clock and the monotonic clock."""
        self.advance_wall_clock(seconds)
        self.elapsed_s += seconds

    def advance_wall_clock(self, seconds: float) -> None:
        """Step only the wall clock, as an NTP correction would."""
        self.now += timedelta(seconds=seconds)

    async def wait_for_reason(
        self, ref: ResourceRef, name: str, status: str, reason: str, kind: str = "Programmed", *, reprobe: bool = False
    ) -> str:
        """Wait for a condition and return its message. With `reprobe`, keep triggering probes."""

        async def has_reason() -> bool:
            found = await self.condition(ref, name, kind)
            if (found.get("status"), found.get("reason")) == (status, reason):
                return True
            if reprobe:
                await self.request_reconcile()
                await asyncio.sleep(0.2)  # allow the probe to finish
            return False

        try:
            await wait_until(has_reason)
        except AssertionError:
            found = await self.condition(ref, name, kind)
            raise AssertionError(f"{ref.kind} {name} {kind}: expected {status}/{reason}, got {found}") from None
        return str((await self.condition(ref, name, kind)).get("message", ""))

    async def wait_for_message(self, ref: ResourceRef, name: str, kind: str, prefix: str) -> None:
        """Wait until a condition's message starts with `prefix`."""

        async def begins() -> bool:
            return str((await self.condition(ref, name, kind)).get("message", "")).startswith(prefix)

        await wait_until(begins)


class _CountingProber(Prober):
    """A prober that tracks the sequence numbers of the last started and finished rounds."""

    started = 0
    ended = 0

    async def probe(self, plan: ProbePlan) -> ProbeRound:
        self.started += 1
        number = self.started
        found = await super().probe(plan)
        self.ended = number
        return found
