"""The table of support levels covers the whole product, and its sizes are close to the truth."""

from __future__ import annotations

import re
from collections import Counter
from pathlib import PurePosixPath

from tests.rules.source import PACKAGES
from tools.feature_sizes import PAGE, PRODUCT_DIRECTORIES, Row, count_lines, find_entry, product_files, read_rows

ROWS = read_rows(PAGE.read_text(encoding="utf-8"))
FEATURES = [row for row in ROWS if row.paths]
# An ordinary commit must not have to update the page, so a size may be off by the larger of these two.
TOLERATED_FRACTION = 0.1
TOLERATED_LINES = 200


def test_every_feature_has_one_of_the_three_levels() -> None:
    assert {row.level for row in FEATURES} == {"Core", "Optional", "Experimental"}


def test_every_product_file_belongs_to_a_feature() -> None:
    assert set(PACKAGES) <= set(PRODUCT_DIRECTORIES)
    assert [str(file) for file in product_files() if find_entry(file, ROWS) is None] == []


def test_no_path_belongs_to_two_features() -> None:
    mentions = Counter(path for row in FEATURES for path in row.paths)
    assert [path for path, count in mentions.items() if count > 1] == []


def test_every_path_covers_a_file() -> None:
    entries = [find_entry(file, ROWS) for file in product_files()]
    used = {entry[1] for entry in entries if entry is not None}
    assert {path for row in FEATURES for path in row.paths} - used == set()


def test_the_most_specific_path_decides_the_feature() -> None:
    server = Row("Server", "Core", ("server/",), 0)
    dnstap = Row("dnstap", "Experimental", ("server/observe/dnstap.py",), 0)
    manager = Row("Manager", "Core", ("controllers/*.py",), 0)
    rows = [server, dnstap, manager]
    assert find_entry(PurePosixPath("server/observe/counters.py"), rows) == (server, "server/")
    assert find_entry(PurePosixPath("server/observe/dnstap.py"), rows) == (dnstap, "server/observe/dnstap.py")
    assert find_entry(PurePosixPath("controllers/manager.py"), rows) == (manager, "controllers/*.py")
    assert find_entry(PurePosixPath("controllers/new/controller.py"), rows) is None


def test_sizes_are_close_to_the_actual_ones() -> None:
    actual = count_lines(ROWS)
    outdated = []
    for row in ROWS:
        tolerance = max(TOLERATED_LINES, TOLERATED_FRACTION * actual[row.name])
        if abs(row.stated_lines - actual[row.name]) > tolerance:
            outdated.append(row.name)
    assert outdated == [], "run `python -m tools.feature_sizes`"


def test_the_page_of_each_experimental_feature_links_to_the_levels() -> None:
    for row in FEATURES:
        if row.level != "Experimental":
            continue
        (linked_page,) = re.findall(r"\]\(([^)#]+)", row.name)
        text = (PAGE.parent / linked_page).read_text(encoding="utf-8")
        assert re.search(r"\[experimental\]\([./\w]*support-levels\.md", text), linked_page
