"""The release workflow runs only pinned actions, and the versions agree. `make test-release` runs the other steps."""

import re
import subprocess
import tomllib

import yaml

from tests.rules.source import ROOT


def test_only_the_tag_of_the_current_version_is_accepted() -> None:
    version = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]
    assert subprocess.call([ROOT / "tools/release", "check", f"v{version}"]) == 0
    assert subprocess.call([ROOT / "tools/release", "check", f"v{version}1"]) == 1


def test_actions_are_pinned_to_commits_and_keep_no_credentials() -> None:
    jobs = yaml.safe_load((ROOT / ".github/workflows/release.yaml").read_text())["jobs"]
    steps = [step for job in jobs.values() for step in job.get("steps", ()) if "uses" in step]
    assert steps
    for step in steps:
        action, revision = step["uses"].split("@")
        assert re.fullmatch("[0-9a-f]{40}", revision), action
        if action == "actions/checkout":
            assert step["with"]["persist-credentials"] is False
