"""The `api` and `client` fixtures, for import into conftest files and test modules."""

from collections.abc import AsyncIterator

import pytest

from lib.kube.client import Client
from lib.kube.transport import ClientConfig
from tests.lib.kube.fake_api import FakeApi

__all__ = ["api", "client"]


@pytest.fixture
async def api() -> AsyncIterator[FakeApi]:
    async with FakeApi() as server:
        yield server


@pytest.fixture
async def client(api: FakeApi) -> AsyncIterator[Client]:
    async with Client(ClientConfig(api.url), field_manager="tester") as opened:
        yield opened
