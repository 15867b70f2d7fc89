"""Follow docs/development/writing-a-provider.md with the example provider, in a copy of the source tree."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tools.process import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.real_process]

_REGISTRY_LINES = """
from controllers.providers.minimal.registration import MINIMAL
REGISTRATIONS += (MINIMAL,)
"""


def run_module(tree: Path, *arguments: str) -> None:
    # The example's DNS service is a dictionary, so the manager must run in the simulator, whatever this run has selected.
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(("PYTEST_", "DNS_API_"))}
    environment = inherited | {"PYTHONPATH": str(tree)}
    command = [sys.executable, "-m", *arguments]
    done = subprocess.run(command, cwd=tree, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_one_registration_is_enough_for_the_chart_and_the_commands(tmp_path: Path) -> None:
    tree = tmp_path / "source"
    shutil.copytree(ROOT, tree, symlinks=True, ignore=shutil.ignore_patterns(".*", "build", "dist", "target"))
    package = tree / "controllers" / "providers" / "minimal"
    package.mkdir()
    (package / "__init__.py").touch()
    shutil.copy(tree / "tests" / "conformance" / "minimal_provider.py", package / "registration.py")
    with (tree / "controllers" / "registry.py").open("a", encoding="utf-8") as registry:
        registry.write(_REGISTRY_LINES)

    run_module(tree, "controllers.manifests", "crds")
    run_module(tree, "tools.generate")

    run_module(tree, "pytest", "-m", "", f"--basetemp={tmp_path / 'run'}", "tests/conformance/registered_provider.py")
