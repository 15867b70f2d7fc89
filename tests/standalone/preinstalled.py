"""An API server that starts from a cached data directory, to avoid reinstalling CRDs in every test."""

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
    """Run an API server on a copy of the data that `installer` wrote. Each installer runs once per process."""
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
