"""Update the sizes in the table of support levels: `python -m tools.feature_sizes`.

The table is written by hand, except for its last column. `tests/rules/test_support_levels.py` fails when a file has no
feature, or when a size is far from the truth.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import Final

ROOT: Final = Path(__file__).resolve().parents[1]
PAGE: Final = ROOT / "docs/reference/support-levels.md"
PRODUCT_DIRECTORIES: Final = ("controllers", "dns_api", "helm/templates", "lib", "ownership", "server")
_SOURCE_SUFFIXES: Final = frozenset({".py", ".pyi", ".rs", ".html", ".css", ".js", ".yaml", ".tpl", ".txt"})
_CARGO_OUTPUT: Final = ROOT / "server/native/target"
_ROW: Final = re.compile(
    r"^\| (?P<name>[^|]+) \| (?P<level>\w+) \|(?P<code>[^|]*)\| (?P<lines>[\d,]+) \|$", re.MULTILINE
)


@dataclass(frozen=True, slots=True)
class Row:
    """A row of the table. A row without paths is the total of its level."""

    name: str
    level: str
    paths: tuple[str, ...]
    stated_lines: int


def read_rows(page: str) -> list[Row]:
    rows = []
    for match in _ROW.finditer(page):
        paths = tuple(re.findall(r"`([^`]+)`", match["code"]))
        rows.append(Row(match["name"], match["level"], paths, int(match["lines"].replace(",", ""))))
    return rows


def product_files() -> Iterator[PurePosixPath]:
    """Yield the source files of the product, relative to the checkout."""
    for directory in PRODUCT_DIRECTORIES:
        for path in (ROOT / directory).rglob("*"):
            if path.suffix in _SOURCE_SUFFIXES and not path.is_relative_to(_CARGO_OUTPUT):
                yield PurePosixPath(path.relative_to(ROOT))


def find_entry(file: PurePosixPath, rows: Sequence[Row]) -> tuple[Row, str] | None:
    """Return the row that a file belongs to, and the path in that row that covers it. The most specific path wins."""
    candidates = [str(file), f"{file.parent}/*{file.suffix}"]
    candidates += [f"{directory}/" for directory in file.parents]
    for candidate in candidates:
        for row in rows:
            if candidate in row.paths:
                return row, candidate
    return None


def count_lines(rows: Sequence[Row]) -> Counter[str]:
    """Return the actual number of lines for the name of each row."""
    total_of_level = {row.level: row.name for row in rows if not row.paths}
    lines: Counter[str] = Counter()
    for file in product_files():
        entry = find_entry(file, rows)
        if entry is None:
            continue
        row, _ = entry
        length = (ROOT / file).read_bytes().count(b"\n")
        lines[row.name] += length
        lines[total_of_level[row.level]] += length
    return lines


def update_sizes(page: str) -> str:
    """Return the page with the actual sizes, rounded to a hundred lines."""
    lines = count_lines(read_rows(page))

    def update_row(match: re.Match[str]) -> str:
        rounded = round(lines[match["name"]], -2)
        return f"| {match['name']} | {match['level']} |{match['code']}| {rounded:,} |"

    return _ROW.sub(update_row, page)


if __name__ == "__main__":
    PAGE.write_text(update_sizes(PAGE.read_text(encoding="utf-8")), encoding="utf-8")
