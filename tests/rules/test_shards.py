"""The shards of the slow tests together are exactly the suite."""

import argparse
import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.rules.source import ROOT
from tests.shards import CI_SHARD_COUNT, Shard

# Collecting every module for every shard would take minutes. These have each kind of group.
UNGROUPED = "tests/simulation/test_table.py"
WHOLE_MODULE = "tests/server/test_differential.py"
NAMED_GROUP = "tests/growth"
# One process collects repeatedly, so that it imports the product once.
COLLECT = """
import json, pathlib, sys, pytest

selections = []

class Recorder:
    def pytest_collection_finish(self, session):
        selections.append([item.nodeid for item in session.items])

output, count, *paths = sys.argv[1:]
for options in [[], *([f"--shard={number}/{count}"] for number in range(1, int(count) + 1))]:
    arguments = ["--collect-only", "-qq", "--assert=plain", "-p", "no:cacheprovider", "-m", "slow", *options, *paths]
    assert pytest.main(arguments, plugins=[Recorder()]) == 0
pathlib.Path(output).write_text(json.dumps(selections))
"""


def test_every_test_is_in_exactly_one_shard_with_its_group(tmp_path: Path) -> None:
    output = tmp_path / "selections.json"
    arguments = [str(output), str(CI_SHARD_COUNT), UNGROUPED, WHOLE_MODULE, NAMED_GROUP]
    subprocess.run([sys.executable, "-c", COLLECT, *arguments], cwd=ROOT, check=True)
    suite, *shards = json.loads(output.read_text())

    def count_shards_with(path: str) -> int:
        return sum(any(test.startswith(path) for test in shard) for shard in shards)

    assert sorted(test for shard in shards for test in shard) == sorted(suite)
    assert count_shards_with(UNGROUPED) == CI_SHARD_COUNT
    assert count_shards_with(WHOLE_MODULE) == count_shards_with(NAMED_GROUP) == 1


@pytest.mark.parametrize("text", ["0/8", "9/8", "3", "1/0", "-1/8"])
def test_shard_that_would_select_nothing_is_rejected(text: str) -> None:
    with pytest.raises(argparse.ArgumentTypeError, match="is not a shard"):
        Shard.parse(text)
