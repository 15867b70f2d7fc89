"""The table of support levels covers the whole product."""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import PurePosixPath
from typing import NamedTuple

from tests.rules.source import PACKAGES, ROOT

PAGE = ROOT / "docs/reference/support-levels.md"
PRODUCT_DIRECTORIES = ("controllers", "dns_api", "helm/templates", "lib", "ownership", "server")
SOURCE_SUFFIXES = {".py", ".pyi", ".rs", ".html", ".css", ".js", ".yaml", ".tpl", ".txt"}


class Row(NamedTuple):
    name: str
    level: str
    paths: tuple[str, ...]


FEATURES = [
    Row(name, level, tuple(re.findall(r"`([^`]+)`", code)))
    for name, level, code in re.findall(r"^\| ([^|]+) \| (\w+) \| (`[^|]*)\|$", PAGE.read_text("utf-8"), re.MULTILINE)
]


def product_files() -> Iterator[PurePosixPath]:
    for directory in PRODUCT_DIRECTORIES:
        for path in (ROOT / directory).rglob("*"):
            if path.suffix in SOURCE_SUFFIXES and not path.is_relative_to(ROOT / "server/native/target"):
                yield PurePosixPath(path.relative_to(ROOT))


def find_entry(file: PurePosixPath, rows: Sequence[Row]) -> tuple[Row, str] | None:
    """Return the row that a file belongs to, and the path in that row that covers it. The most specific path wins."""
    for candidate in (str(file), f"{file.parent}/*{file.suffix}", *(f"{each}/" for each in file.parents)):
        for row in rows:
            if candidate in row.paths:
                return row, candidate
    return None


def test_every_feature_has_one_of_the_three_levels() -> None:
    assert {row.level for row in FEATURES} == {"Core", "Optional", "Experimental"}


def test_every_product_file_belongs_to_a_feature() -> None:
    assert set(PACKAGES) <= set(PRODUCT_DIRECTORIES)
    assert [str(file) for file in product_files() if find_entry(file, FEATURES) is None] == []


def test_no_path_belongs_to_two_features() -> None:
    mentions = Counter(path for row in FEATURES for path in row.paths)
    assert [path for path, count in mentions.items() if count > 1] == []


def test_every_path_covers_a_file() -> None:
    entries = [find_entry(file, FEATURES) for file in product_files()]
    used = {entry[1] for entry in entries if entry is not None}
    assert {path for row in FEATURES for path in row.paths} - used == set()


def test_the_most_specific_path_decides_the_feature() -> None:
    server = Row("Server", "Core", ("server/",))
    dnstap = Row("dnstap", "Experimental", ("server/observe/dnstap.py",))
    manager = Row("Manager", "Core", ("controllers/*.py",))
    rows = [server, dnstap, manager]
    assert find_entry(PurePosixPath("server/observe/counters.py"), rows) == (server, "server/")
    assert find_entry(PurePosixPath("server/observe/dnstap.py"), rows) == (dnstap, "server/observe/dnstap.py")
    assert find_entry(PurePosixPath("controllers/manager.py"), rows) == (manager, "controllers/*.py")
    assert find_entry(PurePosixPath("controllers/new/controller.py"), rows) is None


def test_the_page_of_each_experimental_feature_links_to_the_levels() -> None:
    for row in FEATURES:
        if row.level != "Experimental":
            continue
        (linked_page,) = re.findall(r"\]\(([^)#]+)", row.name)
        text = (PAGE.parent / linked_page).read_text(encoding="utf-8")
        assert re.search(r"\[experimental\]\([./\w]*support-levels\.md", text), linked_page
