"""Modules that have the names of our source packages."""

from pathlib import Path

from tests.rules.source import PACKAGES


def write_hostile_modules(directory: Path) -> Path:
    """Create `directory` with modules that end any process that imports them."""
    directory.mkdir()
    for name in set(PACKAGES) - {"dns_api"}:
        (directory / f"{name}.py").write_text(f"raise SystemExit('imported the wrong {name}')\n")
    return directory
