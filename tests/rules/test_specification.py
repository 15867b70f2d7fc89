"""Every topic on the page that maps the specification to the code names code and tests that exist."""

import re

from tests.rules.source import ROOT

PAGE = ROOT / "docs/specification.md"


def read_topics() -> list[list[str]]:
    """Return the topic, the code and the tests of each row."""
    tables = re.findall(r"^\| Topic \|.*\n.*\n((?:\|.*\n)*)", PAGE.read_text(encoding="utf-8"), re.MULTILINE)
    assert tables
    return [row.strip("|").split("|") for table in tables for row in table.splitlines()]


def paths_in(cell: str) -> list[str]:
    return re.findall(r"`([^`]+)`", cell)


def contains_tests(path: str) -> bool:
    target = ROOT / path
    files = target.rglob("test_*.py") if target.is_dir() else [target]
    return any(file.is_file() and "def test_" in file.read_text(encoding="utf-8") for file in files)


def test_every_topic_names_code_that_exists() -> None:
    for topic, code, _ in read_topics():
        assert paths_in(code), topic
        assert [path for path in paths_in(code) if not (ROOT / path).exists()] == [], topic


def test_every_topic_names_tests_that_exist() -> None:
    for topic, _, tests in read_topics():
        assert paths_in(tests), topic
        assert [path for path in paths_in(tests) if not contains_tests(path)] == [], topic
