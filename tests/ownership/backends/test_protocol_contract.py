"""Runs the backend contract tests against each backend in the ownership package."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from ownership.backends.protocol import Backend
from ownership.backends.zone_file import open_zone_file
from tests.ownership.contract import BackendContract
from tests.ownership.fake_zone import FakeBackend
from tests.ownership.primary import KINDS, ZONE_TEXT, run_primary

pytestmark = pytest.mark.slow


class TestMasterFile(BackendContract):
    @pytest.fixture
    def backend(self, tmp_path: Path) -> Backend:
        path = tmp_path / "zone"
        path.write_text(ZONE_TEXT)
        return open_zone_file(path)


@pytest.mark.real_process
class TestDnsUpdate(BackendContract):
    @pytest.fixture(params=KINDS)
    async def backend(self, request: pytest.FixtureRequest, tmp_path: Path) -> AsyncIterator[Backend]:
        async with run_primary(request.param, tmp_path / "daemon") as primary:
            yield primary.backend()


class TestFake(BackendContract):
    """Contract tests for the fake backend that the publisher tests rely on."""

    @pytest.fixture(params=[(True, True), (False, True), (True, False)])
    def backend(self, request: pytest.FixtureRequest) -> Backend:
        enumerates, conditional = request.param
        return FakeBackend(enumerates=enumerates, conditional=conditional)
