"""Fixtures that run operations and commands against the fake API server, where a test decides what the manager reports."""

import asyncio
import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from controllers.api.group import NAMESPACES
from tests.dns_api.cli.command import Cli
from tests.dns_api.operations.objects import SERVED, Run, refuse, report
from tests.lib.kube.fake_api import FakeApi
from tests.lib.kube.fake_api_fixtures import client
from tests.simulator.world import Process, active_world

__all__ = ["client"]


@pytest.fixture
def api(virtual_time: None) -> Iterator[FakeApi]:
    """Serve from a simulated process of its own, because a command blocks the test's process while it runs."""
    world = active_world()
    assert world is not None
    process, server = Process(world, "api"), FakeApi()
    process.run(server.start())
    yield server
    process.run(server.stop())


@pytest.fixture
def own_namespace(api: FakeApi) -> None:
    api.put(NAMESPACES.path(), {"metadata": {"name": "own"}})


def write_kubeconfig(api: FakeApi, directory: Path) -> Path:
    kubeconfig = directory / "kubeconfig"
    context = {"name": "fake", "context": {"cluster": "fake", "user": "fake", "namespace": "own"}}
    entries = {"clusters": [{"name": "fake", "cluster": {"server": api.url}}], "users": [{"name": "fake", "user": {}}]}
    kubeconfig.write_text(json.dumps({"current-context": "fake", "contexts": [context], **entries}))
    return kubeconfig


@pytest.fixture
def run(api: FakeApi, tmp_path: Path) -> Run:
    """Run a command line in the namespace `own`, check its exit code and return all output. New objects are served."""
    kubeconfig = write_kubeconfig(api, tmp_path)
    for plural in ("zones", "zoneclasses", "recordsets"):
        report(api, "POST", plural, SERVED)
    report(api, "PATCH", "recordsets", SERVED)
    refuse(api, "GET", "recordwithdrawalwaivers")  # The test decides what the manager says, so nothing is predicted.

    async def invoke(line: str, code: int = 0, stdin: str = "") -> str:
        cli = Cli({"KUBECONFIG": str(kubeconfig)})
        result = await asyncio.to_thread(cli.run, *line.split(), stdin=stdin)
        assert result.code == code, result.output
        return result.output

    return invoke
