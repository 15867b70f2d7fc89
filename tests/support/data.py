"""The files in tests/data, and the zones that several suites read. See docs/development/test-data.md."""

from pathlib import Path
from typing import Any, Final

import yaml

from tests.support.requirements import require_data

DATA: Final = Path(__file__).parents[1] / "data"
ROOT_ZONE: Final = "root"
ZONE_NAMES: Final = (
    "corp.example",
    "rfc-1034-root",
    "rfc-2308-example",
    "rfc-4592-example",
    "rfc-6672-example.com",
    "rfc-9471-test",
    ROOT_ZONE,
)
"""Listed by hand, so that a missing file fails or skips its tests instead of removing them from the run."""


def find_zone_file(name: str) -> Path:
    """Return the file of a zone in ZONE_NAMES. The real root zone is not ours, so the test is skipped without it."""
    if name == ROOT_ZONE:
        return require_data("zones/root.zone")
    return DATA / "zones" / f"{name}.zone"


def read_yaml(name: str) -> Any:
    return yaml.safe_load((DATA / name).read_bytes())
