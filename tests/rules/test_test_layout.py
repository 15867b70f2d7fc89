"""The layout of the test suite."""

from collections.abc import Iterable
from pathlib import Path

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


def directories_without_a_package(root: Path) -> list[str]:
    """Return the directories with tests that lie under a product package's name, but mirror no package.

    A directory that contains only support code or data, such as a fake server, can have any name.
    """
    tests = root / "tests"
    directories = {
        path.parent.relative_to(tests)
        for package in (*PACKAGES, "bench", "tools")
        for pattern in ("test_*.py", "check_*.py")
        for path in (tests / package).rglob(pattern)
    }
    return sorted(f"tests/{each}" for each in directories if not (root / each / "__init__.py").is_file())


def test_every_test_directory_mirrors_a_package() -> None:
    assert directories_without_a_package(ROOT) == [], "Move the tests to the path of the package that they test."


@pytest.mark.parametrize(
    ("path", "reported"),
    [
        ("tests/dns_api/operations/zones/test_history.py", []),
        ("tests/dns_api/operations/zone/test_history.py", ["tests/dns_api/operations/zone"]),
        ("tests/dns_api/operations/zones/history/check_rollback.py", ["tests/dns_api/operations/zones/history"]),
        ("tests/dns_api/operations/fake/server.py", []),
        ("tests/product/tenancy/test_names.py", []),
    ],
    ids=["package", "no such package", "module instead of a package", "support code", "whole product"],
)
def test_directory_without_a_package_is_recognized(tmp_path: Path, path: str, reported: list[str]) -> None:
    for name in ("dns_api/operations/zones/__init__.py", "dns_api/operations/zones/history.py", path):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    assert directories_without_a_package(tmp_path) == reported
