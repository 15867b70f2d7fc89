"""Import rules that the import-linter contracts in pyproject.toml do not cover."""

import re
import subprocess
import sys
from graphlib import CycleError, TopologicalSorter

import pytest

from controllers.registry import REGISTRATIONS
from tests.rules.source import ROOT, sources

ALLOWED_IMPORTERS = {
    "kubernetes": ("lib.kube.credentials",),
    # Provider rules and CRD validation rules share one CEL adapter.
    "cel_expr_python": ("controllers.core.celruntime",),
    "re2": ("controllers.api.pattern", "dns_api.standalone.schema"),
    "botocore": ("controllers.providers.route53",),
    "cloudflare": ("controllers.providers.cloudflare",),
}


def test_no_import_cycles() -> None:
    below = {source.module: {each.module for each in source.imports} for source in sources()}
    ordered = TopologicalSorter({name: below[name] & below.keys() - {name} for name in below})
    try:
        ordered.prepare()
    except CycleError as cycle:
        pytest.fail(" -> ".join(cycle.args[1]))


@pytest.mark.parametrize(("library", "allowed"), ALLOWED_IMPORTERS.items())
def test_library_is_imported_only_by_allowed_modules(library: str, allowed: tuple[str, ...]) -> None:
    violations = [
        f"{source.path}:{each.line} imports {each.module}"
        for source in sources()
        if not source.module.startswith(allowed)
        for each in source.imports
        if each.module.split(".", 1)[0] == library
    ]
    assert violations == []


def test_operations_do_not_depend_on_a_front_end() -> None:
    front_ends = ("typer", "click", "rich", "jinja2", "aiohttp")
    violations = [
        f"{source.path}:{each.line} imports {each.module}"
        for source in sources("dns_api.operations")
        for each in source.imports
        if each.module.split(".", 1)[0] in front_ends
    ]
    assert violations == []


def test_front_ends_write_only_through_operations() -> None:
    """`dns_api/cli/objects/` is exempt, because its commands handle any object, as those of kubectl do."""
    write = re.compile(r"\bclient\.(create|update|patch|apply|delete)\w*\(")
    paths = (each for each in (ROOT / "dns_api/cli").rglob("*.py") if each.parent.name != "objects")
    assert [each for each in paths if write.search(each.read_text(encoding="utf-8"))] == []


def test_provider_sdks_are_imported_lazily() -> None:
    code = "import controllers.manager, controllers.manifests, controllers.registry, sys; print(*sys.modules)"
    run = subprocess.run([sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True, check=True)
    needed = {library for each in REGISTRATIONS for library in each.libraries}
    assert needed & set(run.stdout.split()) == set()
