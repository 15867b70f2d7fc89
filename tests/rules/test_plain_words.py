"""Messages must help someone who has only the installed command or the console."""

import ast
import re
from collections.abc import Iterator

import pytest

from dns_api.operations.diagnose.runbook import load_runbook
from tests.rules.source import PACKAGES, ROOT, sources

FORBIDDEN = re.compile(
    r"(?<![\w/.-])(docs|examples|helm|config|crds|tests|tools)/\w[\w./-]*"  # a path in the repository
    r"|\w\.md\b"
    r"|\[[A-Za-z][\w ]+\]\([\w#./:-]+\)|\*\*\w[\w ]*\*\*"  # a Markdown link or emphasis
    r"|\bkubectl\s"
)


def strings(text: str) -> Iterator[tuple[int, str]]:
    """Yield the string literals of a module, except docstrings."""
    nodes = list(ast.walk(ast.parse(text)))
    docstrings = {each.value for each in nodes if isinstance(each, ast.Expr)}
    for each in nodes:
        if isinstance(each, ast.Constant) and isinstance(each.value, str) and each not in docstrings:
            yield each.lineno, each.value


@pytest.mark.parametrize("text", ["see docs/a.json", "see [The guide](guides/x#y)", "run `kubectl get x`", "**No**"])
def test_pattern_finds_each_kind(text: str) -> None:
    assert FORBIDDEN.search(text)


@pytest.mark.parametrize("package", PACKAGES)
def test_product_strings_need_no_repository_markdown_or_kubectl(package: str) -> None:
    found = [
        f"{source.module}:{line}: {text}"
        for source in sources(package)
        if FORBIDDEN.search(source.text) and not source.module.startswith("controllers.manifests")
        for line, text in strings(source.text)
        if FORBIDDEN.search(text)
    ]
    assert found == []


def test_runbook_and_templates_need_no_repository_markdown_or_kubectl() -> None:
    texts = {reason: " ".join(entry) for reason, entry in load_runbook().items()}
    texts |= {path.name: path.read_text() for path in (ROOT / "dns_api/cli/console/templates").iterdir()}
    assert [name for name, text in texts.items() if FORBIDDEN.search(text)] == []


def test_errors_of_everyday_operations_keep_flags_out_of_the_console() -> None:
    """A flag belongs in `cli_fix`, which only the CLI prints."""
    shared = (
        "dns_api.operations.records.",
        "dns_api.operations.change.",
        "dns_api.operations.read.",
        "dns_api.operations.access.update_keys",
        "dns_api.operations.zones.lifecycle",
        "dns_api.operations.zones.settings",
    )
    found = [
        f"{source.module}:{call.lineno}"
        for source in sources("dns_api.operations")
        if source.module.startswith(shared)
        for call in ast.walk(ast.parse(source.text))
        if isinstance(call, ast.Call) and ast.unparse(call.func) in ("CommandError", "InputError")
        if any(re.search(r"\s--[a-z]", " " + ast.unparse(each).replace("'", " ")) for each in call.args)
    ]
    assert found == []
