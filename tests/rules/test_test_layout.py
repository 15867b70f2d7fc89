"""The layout of the test suite."""

from __future__ import annotations

from collections.abc import Iterable

import pytest

from tests.rules.source import PACKAGES, ROOT, Source, parse, sources


def is_test_module(module: str) -> bool:
    """Return whether a dotted name is that of a `test_*.py` or `check_*.py` file in `tests`."""
    parts = module.split(".")
    if parts[0] != "tests" or not parts[-1].startswith(("test_", "check_")):
        return False
    return ROOT.joinpath(*parts).with_suffix(".py").is_file()


def imports_of_test_modules(files: Iterable[Source]) -> list[str]:
    return [
        f"{source.path.relative_to(ROOT)}:{each.line} imports {each.module}"
        for source in files
        for each in source.imports
        if is_test_module(each.module)
    ]


def test_no_file_imports_from_a_test_module() -> None:
    found = imports_of_test_modules(sources("tests", "bench", "tools", *PACKAGES))
    assert found == [], "Move the shared code to a module whose name does not start with test_ or check_."


@pytest.mark.parametrize(
    ("statement", "is_reported"),
    [
        ("from tests.rules.test_test_layout import is_test_module", True),
        ("from tests.rules import test_test_layout", True),
        ("import tests.rules.test_test_layout as layout", True),
        ("def late():\n    from tests.rules.test_test_layout import is_test_module", True),
        ("from tests.rules.source import check_something", False),
    ],
    ids=["name", "module", "alias", "in a function", "function of a helper module"],
)
def test_every_form_of_import_is_recognized(statement: str, is_reported: bool) -> None:
    assert bool(imports_of_test_modules([parse(ROOT / "tests/example.py", statement)])) is is_reported
