"""Each package's `__init__.py` tells a new reader where to start."""

import ast
import re

from tests.rules.source import PACKAGES, ROOT, sources

PATH = re.compile(r"`([\w/]+(?:\.py|/))`")
FIRST = re.compile(r"\bRead\s[^.]*?`([\w/]+\.py)`|\bStart with\s`([\w/]+\.py)`")


def docstrings():
    return {
        source.path.parent: ast.get_docstring(ast.parse(source.text)) or ""
        for source in sources(*PACKAGES, "bench", "tools")
        if source.path.name == "__init__.py"
    }


def test_a_package_of_several_modules_names_the_file_to_read_first():
    lacking = []
    for package, text in docstrings().items():
        modules = [path for path in package.rglob("*.py") if path.name != "__init__.py"]
        first = FIRST.search(text)
        if not text or (len(modules) > 1 and not (first and (package / first[first.lastindex]).is_file())):
            lacking.append(str(package.relative_to(ROOT)))
    assert lacking == [], "Say what happens in the package, and add a sentence such as: Read `controller.py` first."


def test_every_path_in_a_package_docstring_exists():
    missing = [
        f"{package.relative_to(ROOT)}: {path}"
        for package, text in docstrings().items()
        for path in PATH.findall(text)
        if not (package / path).exists() and not (ROOT / path).exists()
    ]
    assert missing == []
