"""Read and cache the project's source files for the convention tests."""

import ast
import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PACKAGES = ("lib", "ownership", "server", "controllers", "dns_api")

TEST_REFERENCE = re.compile(r"([\w/.]+\.py)::(\w+)")


@dataclass(frozen=True, slots=True)
class Import:
    """An imported module and the line that imports it."""

    module: str
    line: int
    type_checking_only: bool = False


@dataclass(frozen=True, slots=True)
class Source:
    """A Python file's text and imports. The AST is discarded to save memory."""

    path: Path
    text: str
    imports: tuple[Import, ...]

    @property
    def module(self) -> str:
        return ".".join(self.path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__")

    @property
    def package(self) -> str:
        return self.module.split(".", 1)[0]


def sources(*packages: str) -> Iterator[Source]:
    """Yield the files of the given packages, or of all product packages by default."""
    for package in packages or PACKAGES:
        yield from _files(package)


def parse(path: Path, text: str) -> Source:
    tree = ast.parse(text, str(path))
    nodes = list(_statements(tree))
    unread = {line for node in nodes if isinstance(node, ast.If) for line in _checked_only(node)}
    return Source(
        path,
        text,
        imports=tuple(
            Import(module, node.lineno, node.lineno in unread)
            for node in nodes
            if isinstance(node, ast.Import | ast.ImportFrom)
            for module in _modules(path, node)
        ),
    )


def _statements(node: ast.AST) -> Iterator[ast.AST]:
    """Walk a tree without descending into expressions."""
    for child in ast.iter_child_nodes(node):
        if not isinstance(child, ast.expr):
            yield child
            yield from _statements(child)


@cache
def _files(package: str) -> tuple[Source, ...]:
    paths = sorted(ROOT.joinpath(*package.split(".")).rglob("*.py"))
    assert paths, f"there is no package {package}"
    return tuple(parse(path, path.read_text(encoding="utf-8")) for path in paths)


def _modules(path: Path, node: ast.Import | ast.ImportFrom) -> Iterator[str]:
    """Yield the module names that an import statement may refer to."""
    if isinstance(node, ast.Import):
        yield from (alias.name for alias in node.names)
        return
    assert node.level == 0, f"{path}:{node.lineno}: relative import"
    yield node.module or ""
    yield from (f"{node.module}.{alias.name}" for alias in node.names)


def _checked_only(node: ast.If) -> range:
    if isinstance(node.test, ast.Name) and node.test.id == "TYPE_CHECKING":
        return range(node.lineno, (node.body[-1].end_lineno or node.lineno) + 1)
    return range(0)
