"""Tests for `.ci/run`, with a `make` that only prints summaries."""

import os
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.shards import CI_SHARD_COUNT
from tools.conda_tools import PACKAGES
from tools.process import ROOT

FAKE_MAKE = """#!/bin/sh
echo "require=$DNS_API_REQUIRE_ALL $*" >>"$(dirname "$0")/calls"
for target; do
    case " $FAILING_TESTS " in *" $target "*) echo "1 failed, 2 passed in 3.00s ($target)"; exit 2;; esac
    case " $FAILING_CHECKS " in *" $target "*) exit 2;; esac
    case $target in test*) echo "3 passed in 3.00s ($target)";; esac
done
"""


def run_ci(folder: Path, *arguments: str, failing_tests: str = "", failing_checks: str = "") -> tuple[int, list[str]]:
    """Return the exit status and the lines of output."""
    make = folder / "make"
    make.write_text(FAKE_MAKE)
    make.chmod(0o755)
    environment = {
        "PATH": f"{folder}:{os.environ['PATH']}",
        "FAILING_TESTS": failing_tests,
        "FAILING_CHECKS": failing_checks,
    }
    result = subprocess.run(
        [ROOT / ".ci" / "run", *arguments], env=environment, capture_output=True, text=True, check=False
    )
    return result.returncode, result.stdout.splitlines()


def test_fast_tests_run_first_and_their_summary_ends_the_output(tmp_path: Path) -> None:
    status, lines = run_ci(tmp_path)
    summaries = [line for line in lines if "passed" in line]
    assert status == 0
    assert summaries[0] == lines[-1] == "3 passed in 3.00s (test)"


def test_every_stage_runs_and_every_failure_is_listed(tmp_path: Path) -> None:
    status, lines = run_ci(tmp_path, "full", failing_tests="test test-pure")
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


def words_passed_to_make(folder: Path, *stages: str) -> list[str]:
    for stage in stages:
        assert run_ci(folder, *stage.split())[0] == 0
    words = (folder / "calls").read_text().split()
    (folder / "calls").unlink()
    return words


def read_jobs() -> Any:
    return yaml.safe_load((ROOT / ".github/workflows/ci.yaml").read_text())["jobs"]


def test_jobs_of_the_workflow_cover_every_stage_and_shard(tmp_path: Path) -> None:
    matrix = read_jobs()["test"]["strategy"]["matrix"]
    stages = matrix["stage"]
    shards = {f"SHARD={number}/{CI_SHARD_COUNT}" for number in range(1, CI_SHARD_COUNT + 1)}

    everything = set(words_passed_to_make(tmp_path, "full"))
    side_by_side = set(words_passed_to_make(tmp_path, *stages))

    # The target of each stage installs what it needs.
    assert side_by_side == everything - {"setup", "SHARD="} | shards
    assert "require=1" in everything


def test_lint_job_installs_the_pinned_rust() -> None:
    """With the runner's own Rust, the findings of clippy and rustfmt would not fail the job."""
    steps = read_jobs()["test"]["steps"]
    (installation,) = (step for step in steps[:-1] if step.get("run") == "make lint-toolchain")
    assert installation["if"] == "matrix.stage == 'lint'"


def test_jobs_that_run_the_upgrade_tests_fetch_the_history() -> None:
    for workflow in ("ci.yaml", "scheduled.yaml"):
        checkout, *_ = yaml.safe_load((ROOT / ".github/workflows" / workflow).read_text())["jobs"]["test"]["steps"]
        assert checkout["with"]["fetch-depth"] == 0


def test_kind_has_the_kubernetes_version_of_the_pinned_tools() -> None:
    (kind,) = (step for step in read_jobs()["pods"]["steps"] if "kind-action" in step.get("uses", ""))
    version = PACKAGES["kube-apiserver"].partition("==")[2]
    assert kind["with"]["node_image"] == f"kindest/node:v{version}"


def test_short_run_selects_only_slow_tests_that_exist(tmp_path: Path) -> None:
    words = words_passed_to_make(tmp_path, "")
    selected = [word.removeprefix("TESTS=").partition("::")[0] for word in words if "tests/" in word]
    assert {"tests/helm", "tests/upgrade/test_data_directory.py"} <= set(selected)
    assert [path for path in selected if not (ROOT / path).exists()] == []
    assert {"test", "lint", "test-docs", "test-kube-short"} <= set(words)


@pytest.mark.slow
@pytest.mark.requires("git")
def test_bare_copy_has_neither_rust_nor_build_outputs() -> None:
    script = "command -v cargo rustc; printenv DNS_API_REQUIRE_ALL; ls -d Makefile .tools server/*.so"
    done = subprocess.run([ROOT / "tools/bare", "bash", "-c", script], capture_output=True, text=True, check=False)
    assert done.stdout.split() == ["Makefile"]


@pytest.mark.parametrize("arguments", ["fats", "fast 1/8", "slow 1/8 2/8"])
def test_unknown_stage_or_surplus_argument_runs_nothing(tmp_path: Path, arguments: str) -> None:
    assert run_ci(tmp_path, *arguments.split()) == (2, [])
