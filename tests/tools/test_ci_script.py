"""Tests for `.ci/run`, with a `make` that only prints summaries."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

from tools.process import ROOT

FAKE_MAKE = """#!/bin/sh
for target; do
    case " $FAILING_TESTS " in *" $target "*) echo "1 failed, 2 passed in 3.00s ($target)"; exit 2;; esac
    case " $FAILING_CHECKS " in *" $target "*) exit 2;; esac
    case $target in test*) echo "3 passed in 3.00s ($target)";; esac
done
"""


def run_ci(folder: Path, failing_tests: str = "", failing_checks: str = "") -> tuple[int, list[str]]:
    """Return the exit status and the lines of output."""
    make = folder / "make"
    make.write_text(FAKE_MAKE)
    make.chmod(0o755)
    environment = {
        "PATH": f"{folder}:{os.environ['PATH']}",
        "FAILING_TESTS": failing_tests,
        "FAILING_CHECKS": failing_checks,
    }
    result = subprocess.run([ROOT / ".ci" / "run"], env=environment, capture_output=True, text=True, check=False)
    return result.returncode, result.stdout.splitlines()


def test_fast_tests_run_first_and_their_summary_ends_the_output(tmp_path: Path) -> None:
    status, lines = run_ci(tmp_path)
    summaries = [line for line in lines if "passed" in line]
    assert status == 0
    assert summaries[0] == lines[-1] == "3 passed in 3.00s (test)"


def test_every_stage_runs_and_every_failure_is_listed(tmp_path: Path) -> None:
    status, lines = run_ci(tmp_path, failing_tests="test test-pure")
    assert status == 1
    assert "3 passed in 3.00s (test-slow)" in lines
    assert lines[-3:] == [
        "==> FAILED: Fast tests",
        "==> FAILED: Name server in pure Python",
        "1 failed, 2 passed in 3.00s (test)",
    ]


def test_failure_of_a_late_stage_replaces_the_passing_summary(tmp_path: Path) -> None:
    status, lines = run_ci(tmp_path, failing_tests="test-slow")
    assert (status, lines[-1]) == (1, "1 failed, 2 passed in 3.00s (test-slow)")


def test_failure_without_a_summary_fails_the_run(tmp_path: Path) -> None:
    status, lines = run_ci(tmp_path, failing_checks="lint")
    assert status == 1
    assert lines[-2].startswith("==> FAILED: Lint")
