"""Exchanges with Route 53 and Cloudflare that other projects recorded. See docs/development/test-data.md."""

import gzip
import json
from dataclasses import dataclass
from pathlib import Path

from tests.support.requirements import require_data


def find_recording(name: str) -> Path:
    """Return the path of a file, or skip the test."""
    return require_data("cloud-recordings") / name


@dataclass(frozen=True)
class Exchange:
    """A request and its response. The exchanges of one `case` were recorded in order."""

    case: str
    date: str
    method: str
    path: str
    request: str
    status: int
    response: str


def read_exchanges(*names: str) -> list[Exchange]:
    lines = (
        line for name in names for line in gzip.decompress(find_recording(f"{name}.jsonl.gz").read_bytes()).splitlines()
    )
    return [Exchange(**json.loads(line)) for line in lines]
