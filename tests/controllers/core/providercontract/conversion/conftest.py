"""Fixtures for conversion tests: a virtual clock, a CA and a webhook server."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Mapping
from pathlib import Path

import pytest

from tests.controllers.core.providercontract.conversion.fake_webhook import ConversionServer
from tests.kube.virtual_loop import VirtualTimeLoop
from tools.certificates import CertificateAuthority


def pytest_asyncio_loop_factories(item: pytest.Item) -> Mapping[str, Callable[[], asyncio.AbstractEventLoop]]:
    return {"virtual": VirtualTimeLoop}


@pytest.fixture(scope="session")
def authority() -> CertificateAuthority:
    return CertificateAuthority()


@pytest.fixture
async def webhook(authority: CertificateAuthority, tmp_path: Path) -> AsyncIterator[ConversionServer]:
    async with ConversionServer(authority, tmp_path) as server:
        yield server
