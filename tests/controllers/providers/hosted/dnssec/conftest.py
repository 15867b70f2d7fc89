"""Fixtures for key management on a simulated clock."""

import pytest

from tests.controllers.providers.hosted.dnssec.rig import Rig


@pytest.fixture
async def rig() -> Rig:
    return Rig()


@pytest.fixture
async def secure(rig: Rig) -> Rig:
    """A zone in the phase Secure."""
    await rig.secure()
    return rig
