"""An API on which things are installed already, for tests that begin there: installing takes longer than most of them."""

from __future__ import annotations

import atexit
import shutil
import tempfile
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path

from kube.client import Client
from kube.transport import ClientConfig
from standalone.apiserver.server import ApiServer
from standalone.up.install import install
from tests.standalone.insecure import InsecureApiServer

Installer = Callable[[Client], Awaitable[None]]
_templates: dict[Installer, Path] = {}


@asynccontextmanager
async def preinstalled_api(data_dir: Path, installer: Installer = install) -> AsyncIterator[ApiServer]:
    """Run an API on a fresh data directory to which `how` has written; it writes once a process, and its data is copied from then on."""
    if installer not in _templates:
        _templates[installer] = await _build_template(installer)
    shutil.copytree(_templates[installer], data_dir, dirs_exist_ok=True)
    async with InsecureApiServer(data_dir) as api:
        yield api


async def _build_template(installer: Installer) -> Path:
    folder = Path(tempfile.mkdtemp(prefix="dns-api-installation-"))
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    async with InsecureApiServer(folder) as api, Client(ClientConfig(api.url), field_manager="test") as client:
        await installer(client)
    return folder
