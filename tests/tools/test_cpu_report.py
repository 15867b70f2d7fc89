"""Tests for the list of expensive modules at the end of a test run."""

import os
import re
import subprocess
import sys
from pathlib import Path

from tests.cpu_report import REPORTED_MODULES
from tools.process import ROOT

CONFTEST = """
from tests.cpu_report import CpuReport

def pytest_configure(config):
    config.pluginmanager.register(CpuReport())
"""
BUSY_CHILD_IN_FIXTURE = """
import subprocess, sys, pytest

@pytest.fixture(scope="module")
def child():
    yield
    subprocess.run([sys.executable, "-c", "import time\\nwhile time.process_time() < 0.3: pass"], check=True)

def test(child): pass
"""


def test_module_with_a_busy_child_process_leads_the_list_above_the_summary(tmp_path: Path) -> None:
    (tmp_path / "conftest.py").write_text(CONFTEST)
    (tmp_path / "test_busy.py").write_text(BUSY_CHILD_IN_FIXTURE)
    for number in range(REPORTED_MODULES):
        (tmp_path / f"test_{number}.py").write_text("def test(): pass")
    environment = {"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-m", "pytest", "-q", "-p", "xdist.plugin", "-n", "1"]

    result = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=True)

    heading, *modules, summary = result.stdout.splitlines()[-REPORTED_MODULES - 2 :]
    assert "most expensive modules" in heading
    cpu_s, _, name = modules[0].split()
    assert name == "test_busy.py"
    assert float(cpu_s) >= 0.2
    assert re.match(r"11 passed in ", summary)
    # `.ci/run` looks for the summary with these words.
    assert not re.search("passed|failed|error", heading)
