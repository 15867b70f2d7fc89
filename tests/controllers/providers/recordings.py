"""Exchanges with Route 53 and Cloudflare that other projects recorded. See docs/development/cloud-fakes.md."""

from __future__ import annotations

import gzip
import json
import os
from dataclasses import dataclass
from pathlib import Path

import pytest

FOLDER = Path(os.environ.get("DNS_API_DATA", "missing"), "cloud-recordings")
needs_recordings = pytest.mark.skipif(not FOLDER.is_dir(), reason="DNS_API_DATA has no cloud-recordings")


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
        line for name in names for line in gzip.decompress((FOLDER / f"{name}.jsonl.gz").read_bytes()).splitlines()
    )
    return [Exchange(**json.loads(line)) for line in lines]
