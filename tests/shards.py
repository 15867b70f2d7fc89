"""Divide the slow tests among workers and machines: `make test-slow SHARD=2/8`.

A shard is chosen by a hash, so adding or removing a test moves no other, and no list of durations can go stale.
"""

import argparse
import hashlib
import re
from dataclasses import dataclass
from typing import Final

import pytest

from tests.isolation import shares_installation

CI_SHARD_COUNT: Final = 8
"""The number of shards in .github/workflows/ci.yaml. A run of the slow tests reports the CPU time of each."""


@dataclass(frozen=True, slots=True)
class Shard:
    """One of `count` parts of a suite. `number` starts at 1."""

    number: int
    count: int

    @classmethod
    def parse(cls, text: str) -> Shard:
        match = re.fullmatch(r"(\d+)/(\d+)", text)
        if match is None or not 1 <= int(match[1]) <= int(match[2]):
            raise argparse.ArgumentTypeError(f"{text} is not a shard. Use NUMBER/COUNT, from 1/8 to 8/8 for example.")
        return cls(int(match[1]), int(match[2]))


def find_group(item: pytest.Item) -> str | None:
    """Return the name of the group that must stay on one worker with this test, or None if it can run anywhere.

    A module stays together, so that its fixtures and caches are built once. The modules in tests/simulation are the
    exception. Some take minutes, and their tests start their own clusters.
    """
    if marker := item.get_closest_marker("xdist_group"):
        return str(marker.args[0])
    module_path = item.nodeid.partition("::")[0]
    if shares_installation(item) or not module_path.startswith("tests/simulation/"):
        return module_path
    return None


def shard_number(item: pytest.Item, count: int) -> int:
    key = find_group(item) or item.nodeid
    return int.from_bytes(hashlib.sha256(key.encode()).digest()) % count + 1
