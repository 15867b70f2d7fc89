"""The `check_*.py` files run outside CI, so a change to a shared fixture could break them unnoticed."""

import os
import subprocess
import sys

from tests.rules.source import ROOT


def test_every_check_finds_its_imports_and_fixtures() -> None:
    checks = sorted((ROOT / "tests").rglob("check_*.py"))
    assert checks
    # A skipped test would not look up its fixtures.
    environment = os.environ | {"DNS_API_PODS_CAN_ADD_NODE": "true"}
    command = [sys.executable, "-m", "pytest", "-q", "--setup-plan", "-p", "no:cacheprovider", *map(str, checks)]
    result = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)
    problems = [line for line in result.stdout.splitlines() if line.startswith(("E ", "ERROR"))]
    assert result.returncode == 0, problems or result.stderr
