"""Every failure on the fault tolerance page names a test that exists and checks what is reported."""

import ast
import re

from tests.rules.source import ROOT, TEST_REFERENCE

PAGE = ROOT / "docs/concepts/fault-tolerance.md"


def read_table() -> dict[str, str]:
    """Return the rows of the first table by failure."""
    pattern = r"^\| Failure \| Behavior \| Report \|.*\n.*\n((?:\|.*\n)*)"
    (table,) = re.findall(pattern, PAGE.read_text(encoding="utf-8"), re.MULTILINE)
    return {row.split("|")[1].strip(): row for row in table.splitlines()}


def read_test(path: str, name: str) -> str:
    for node in ast.parse((ROOT / path).read_text(encoding="utf-8")).body:
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) and node.name == name:
            return ast.unparse(node)
    raise AssertionError(f"{path}::{name} does not exist")


def test_every_failure_names_a_test_of_doctor_and_the_alerts() -> None:
    reports = read_table()
    assert reports
    for failure, row in reports.items():
        tests = [read_test(path, name) for path, name in TEST_REFERENCE.findall(row)]
        assert any("until_reported(" in test for test in tests), failure
