"""Every promise in the threat model names a test that exists."""

import re

from tests.rules.source import ROOT, TEST_REFERENCE

PAGE = ROOT / "docs/security.md"


def test_every_named_test_exists() -> None:
    references = TEST_REFERENCE.findall(PAGE.read_text(encoding="utf-8"))
    assert references
    missing = [
        f"{path}::{name}"
        for path, name in references
        if not (ROOT / path).is_file() or f"def {name}(" not in (ROOT / path).read_text(encoding="utf-8")
    ]
    assert missing == []


def test_every_promise_names_a_test() -> None:
    tables = re.findall(r"^\| Promise \|.*\n.*\n((?:\|.*\n)*)", PAGE.read_text(encoding="utf-8"), re.MULTILINE)
    assert tables
    assert [row for table in tables for row in table.splitlines() if not TEST_REFERENCE.search(row)] == []
