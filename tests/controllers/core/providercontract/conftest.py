"""Fixtures for conversion tests: a virtual clock, a CA and a webhook server."""

import asyncio
from collections.abc import AsyncIterator, Callable, Mapping
from pathlib import Path

import pytest

from tests.controllers.core.providercontract.fake_webhook import ConversionServer
from tests.lib.kube.virtual_loop import VirtualTimeLoop
from tests.simulator.world import active_world
from tools.certificates import CertificateAuthority


def pytest_asyncio_loop_factories(item: pytest.Item) -> Mapping[str, Callable[[], asyncio.AbstractEventLoop]]:
    return {"loop": _new_event_loop}


def _new_event_loop() -> asyncio.AbstractEventLoop:
    """Return a simulated loop. Tests that need real TLS connections also get a virtual clock, to skip the timeouts."""
    world = active_world()
    return VirtualTimeLoop() if world is None else world.new_event_loop()


@pytest.fixture(scope="session")
def authority() -> CertificateAuthority:
    return CertificateAuthority()


@pytest.fixture
async def webhook(authority: CertificateAuthority, tmp_path: Path) -> AsyncIterator[ConversionServer]:
    async with ConversionServer(authority, tmp_path) as server:
        yield server
