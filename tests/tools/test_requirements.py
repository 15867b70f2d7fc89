"""A test whose program or data is missing is skipped and reported, but fails in CI."""

import subprocess
import sys
from pathlib import Path

from tools.process import ROOT

# Go is in no directory that `require` searches beyond PATH.
TESTS = """
import asyncio, subprocess, pytest
from tests.support.requirements import require, require_data

def test_call(): require("go")

@pytest.mark.requires("go")
def test_marker(): pass

@pytest.fixture
def started(): subprocess.run(["go"])

def test_fixture(started): pass

def test_task():
    async def start():
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(asyncio.to_thread(subprocess.run, ["go"]))
    asyncio.run(start())

def test_data(): require_data("zones")

def test_other_file(): open("absent")
"""
MODULE = "from tests.support.requirements import require\nrequire('go')"


def run_tests(folder: Path, **variables: str) -> list[str]:
    (folder / "test_some.py").write_text(TESTS)
    (folder / "test_module.py").write_text(MODULE)
    (folder / "test_other_module.py").write_text(MODULE)
    environment = {"PATH": str(folder), "PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", **variables}
    plugins = ["-p", "tests.support.requirements", "-p", "xdist.plugin", "-n", "1"]
    command = [sys.executable, "-m", "pytest", "-q", "-rN", "--tb=no", "-W", "ignore", *plugins]
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    return done.stdout.splitlines()


def test_run_ends_with_the_number_of_skips_and_what_to_install(tmp_path: Path) -> None:
    heading, program, data, summary = run_tests(tmp_path)[-4:]
    assert "skipped 5 tests and 2 whole modules" in heading
    assert program == "Install Go. Missing for 4 tests and 2 whole modules: go"
    assert data.startswith("Set DNS_API_DATA")
    assert summary.startswith("1 failed, 7 skipped in ")


def test_ci_skips_only_the_data_that_no_package_has(tmp_path: Path) -> None:
    assert run_tests(tmp_path, DNS_API_REQUIRE_ALL="1")[-1].startswith("3 failed, 1 skipped, 4 errors in ")
