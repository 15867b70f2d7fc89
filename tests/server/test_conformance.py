"""Conformance suites from RFCs and other name servers, read from the directory in DNS_API_DATA."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.server.process import ROOT
from tests.support.requirements import require_data
from tools.ports import free_port

pytestmark = pytest.mark.slow

SUITES = {"coredns-file", "nsd-roottraffic", "nsd-tpkg", "rfc-examples"}


@pytest.mark.timeout(1200)
def test_external_conformance_suites_pass(tmp_path: Path) -> None:
    """Run the test cases derived from the RFCs, NSD and CoreDNS."""
    folder = require_data("conformance")
    runner = require_data("../tools/conformance/run_suite.py")
    port = free_port()
    load = f"{sys.executable} {ROOT / 'tests/server/conformance_load.py'} {port}"
    summary = tmp_path / "summary.json"
    environment = {**os.environ, "CONF_RESULTS": str(tmp_path), "CONF_STATE": str(tmp_path)}
    command = [sys.executable, str(runner), "--server", f"127.0.0.1:{port}", "--load", load, "--summary", str(summary)]
    command += ["--suites-dir", str(folder)]
    try:
        subprocess.run(command, env=environment, check=True, stdout=subprocess.DEVNULL)
    finally:
        subprocess.run(load.split(), env=environment, check=True)
    suites = json.loads(summary.read_text())
    assert {suite["suite"] for suite in suites if suite["run"]} >= SUITES
    assert {
        suite["suite"]: suite["run"] - suite["core_pass"] for suite in suites if suite["run"] != suite["core_pass"]
    } == {}
