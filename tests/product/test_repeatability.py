"""A simulated test makes the same writes, at the same times, whichever tests ran before it in the process."""

import os
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest

from tests.isolation import has_real_control_plane
from tools.process import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.skipif(has_real_control_plane(), reason="tests the simulator")]

MODULE: Final = """
import re
from pathlib import Path

import pytest

from controllers.api.group import NAMESPACES
from lib.kube.client import Client
from lib.kube.config import connect
from lib.kube.transport import ClientConfig
from tests.product.claim import claim
from tests.product.conftest import api_requests, new_harness, own_product, product
from tests.dns_api.standalone.preinstalled import preinstalled_api
from tests.support.objects import new_namespace


@pytest.fixture(autouse=True)
def save_writes(api_requests, request):
    yield
    writes = [f"{each.request} {each.body}" for each in api_requests.replies]
    text = re.sub(r"/product[0-9]+/", "/product/", "\\n".join(writes))  # pytest numbers the data directories.
    Path(__file__).with_suffix(f".{request.node.originalname}").write_text(text)


async def publish(up):
    async with connect(up.kubeconfig) as client:
        harness = await new_harness(up, client)
        await harness.set_up()
        await harness.publish(claim("www", "A", "192.0.2.1"))


async def test_shared(product):
    await publish(product)


async def test_own(own_product):
    await publish(own_product)


async def test_preinstalled(tmp_path, api_requests):
    async with preinstalled_api(tmp_path) as api, Client(ClientConfig(api.url)) as client:
        api_requests.clear()
        await client.create(NAMESPACES, new_namespace("new"))
"""


def test_module_makes_the_same_writes_first_and_after_another(tmp_path: Path) -> None:
    # A new process, so that the first module finds every cache empty, as it does when it runs alone.
    for name in ("test_first", "test_second"):
        (tmp_path / f"{name}.py").write_text(MODULE)
    options = ["-q", "-c", str(ROOT / "pyproject.toml"), "-p", "tests.conftest", "-p", "no:cacheprovider"]
    command = [sys.executable, "-m", "pytest", *options, f"--basetemp={tmp_path / 'temp'}", str(tmp_path)]
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}

    result = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)

    assert result.returncode == 0, result.stdout + result.stderr
    for test in ("test_shared", "test_own", "test_preinstalled"):
        first = (tmp_path / f"test_first.{test}").read_text().splitlines()
        second = (tmp_path / f"test_second.{test}").read_text().splitlines()
        assert first, test
        assert first == second, test
