"""Import rules that the import-linter contracts in pyproject.toml do not cover."""

from __future__ import annotations

import subprocess
import sys
from graphlib import CycleError, TopologicalSorter

import pytest

from controllers.registry import REGISTRATIONS
from tests.rules.source import ROOT, sources

ONLY_HERE = {
    "kubernetes": ("kube.credentials",),
    # Two rule languages on one engine: that of Provider contracts and that of CustomResourceDefinitions.
    "cel_expr_python": ("controllers.core.celruntime",),
    "re2": ("controllers.core.pattern", "standalone.schema"),
    "boto3": ("controllers.providers.route53",),
    "botocore": ("controllers.providers.route53",),
    "cloudflare": ("controllers.providers.cloudflare",),
}


def test_no_modules_import_each_other_in_a_circle() -> None:
    below = {source.module: {each.module for each in source.imports} for source in sources()}
    ordered = TopologicalSorter({name: below[name] & below.keys() - {name} for name in below})
    try:
        ordered.prepare()
    except CycleError as circle:
        pytest.fail(" -> ".join(circle.args[1]))


@pytest.mark.parametrize(("library", "homes"), ONLY_HERE.items())
def test_a_foreign_api_stays_in_its_module_trees(library: str, homes: tuple[str, ...]) -> None:
    faults = [
        f"{source.path}:{each.line} imports {each.module}"
        for source in sources()
        if not source.module.startswith(homes)
        for each in source.imports
        if each.module.split(".", 1)[0] == library
    ]
    assert faults == []


def test_a_provider_that_nobody_runs_needs_no_library_of_its_own() -> None:
    code = "import controllers.manager, controllers.manifests, controllers.registry, sys; print(*sys.modules)"
    run = subprocess.run([sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True, check=True)
    needed = {library for each in REGISTRATIONS for library in each.libraries}
    assert needed & set(run.stdout.split()) == set()
