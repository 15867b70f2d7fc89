"""An API server that starts from a cached data directory, to avoid reinstalling CRDs in every test."""

import atexit
import shutil
import tempfile
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path

from dns_api.standalone.apiserver.server import ApiServer
from dns_api.standalone.up.install import install
from lib.kube.client import Client
from lib.kube.transport import ClientConfig
from tests.dns_api.standalone.insecure import InsecureApiServer
from tests.simulator.world import active_world, simulate

TEMPLATE_SEED = -1
"""No test has this seed, so none generates a UID that the template already contains."""

type Installer = Callable[[Client], Awaitable[None]]
_templates: dict[tuple[Installer, bool], Path] = {}
"""By installer, and by whether the objects have simulated timestamps."""


@asynccontextmanager
async def preinstalled_api(data_dir: Path, installer: Installer = install) -> AsyncIterator[ApiServer]:
    """Run an API server on a copy of the data that `installer` wrote. The data is built once per process."""
    shutil.copytree(await _get_template(installer), data_dir, dirs_exist_ok=True)
    async with InsecureApiServer(data_dir) as api:
        yield api


async def _get_template(installer: Installer) -> Path:
    is_simulated = active_world() is not None
    key = installer, is_simulated
    if key in _templates:
        return _templates[key]
    if is_simulated:
        # In the test's world, this would use up time and random numbers, but only for the first test of a process.
        with simulate(TEMPLATE_SEED) as world:
            _templates[key] = world.run(_build_template(installer))
    else:
        _templates[key] = await _build_template(installer)
    return _templates[key]


async def _build_template(installer: Installer) -> Path:
    folder = Path(tempfile.mkdtemp(prefix="dns-api-installation-"))
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    async with InsecureApiServer(folder) as api, Client(ClientConfig(api.url), field_manager="test") as client:
        await installer(client)
    return folder
