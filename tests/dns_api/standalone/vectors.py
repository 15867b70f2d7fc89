"""Test vectors recorded from kube-apiserver's libraries (v0.37)."""

import json
from pathlib import Path
from typing import Any


def load_vectors(path: Path) -> list[Any]:
    """Load a JSON Lines file."""
    return [json.loads(line) for line in path.read_text().splitlines()]
