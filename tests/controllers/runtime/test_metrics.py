"""Tests for the manager's metrics and health endpoints."""

import aiohttp
import pytest
from prometheus_client import REGISTRY

from controllers.runtime import metrics
from controllers.runtime.metrics_server import MetricsListenError, MetricsServer


def calls(code: str) -> float:
    return REGISTRY.get_sample_value("dns_api_provider_calls_total", {"provider": "tested", "code": code}) or 0.0


def test_provider_calls_are_counted_by_result() -> None:
    with metrics.provider_call("tested"):
        pass
    with pytest.raises(LookupError), metrics.provider_call("tested"):
        raise LookupError
    assert (calls("ok"), calls("LookupError")) == (1, 1)


def test_state_gauge_tracks_transitions_and_active_keys() -> None:
    def samples() -> tuple[float | None, float | None]:
        value = REGISTRY.get_sample_value
        return value("dns_api_change_guard_holds_total"), value("dns_api_change_guard_held_zones")

    before = samples()[0] or 0.0
    gauge = metrics.StateGauge(metrics.GUARD_HOLDS, metrics.GUARD_HELD_ZONES)
    for _ in range(3):
        gauge.update("a", active=True)
    gauge.update("b", active=True)
    assert samples() == (before + 2, 2)
    gauge.update("a", active=False)
    assert samples() == (before + 2, 1)
    gauge.close()
    assert samples() == (before + 2, 0)


async def test_readyz_reflects_readiness_and_healthz_always_succeeds() -> None:
    ready = False
    async with MetricsServer("127.0.0.1", 0, lambda: ready) as server, aiohttp.ClientSession() as session:

        async def status(path: str) -> int:
            async with session.get(f"http://127.0.0.1:{server.port}{path}") as reply:
                return reply.status

        assert (await status("/healthz"), await status("/readyz")) == (200, 503)
        ready = True
        assert (await status("/healthz"), await status("/readyz")) == (200, 200)


async def test_metrics_server_serves_metrics_and_reports_port_conflict() -> None:
    async with MetricsServer("127.0.0.1", 0, lambda: True) as server, aiohttp.ClientSession() as session:
        async with session.get(f"http://127.0.0.1:{server.port}/metrics") as reply:
            text = await reply.text()
        async with session.get(f"http://127.0.0.1:{server.port}/") as other:
            assert other.status == 404
        with pytest.raises(MetricsListenError, match=f"metrics: cannot listen on 127.0.0.1, port {server.port}: "):
            await MetricsServer("127.0.0.1", server.port, lambda: True).__aenter__()
    assert "# TYPE dns_api_reconcile_time_seconds histogram" in text
