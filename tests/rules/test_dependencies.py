"""Every imported library is declared in pyproject.toml."""

import re
import sys
import tomllib
from functools import cache
from importlib.metadata import packages_distributions

import pytest

from controllers.registry import REGISTRATIONS
from lib.base.extras import EXTRA_BY_MODULE
from tests.rules.source import PACKAGES, ROOT, sources

# The extras that each package may use in addition to the base dependencies.
CLOUD = ("manager", "route53", "cloudflare")
EXTRAS = {
    "controllers": CLOUD,
    "dns_api.standalone": CLOUD,
    "tests": (*CLOUD, "dnstap", "test", "test-slow"),
    "bench": CLOUD,
    "tools": (*CLOUD, "download", "test"),
}
OURS = {*PACKAGES, "tests", "bench", "tools"}
# Transitive dependencies that are part of a declared library's public API.
PART_OF = {
    "pydantic-core": "pydantic",
    "markupsafe": "jinja2",
    "httpx": "cloudflare",
}


distributions_by_module = cache(packages_distributions)


def canonical(name: str) -> str:
    return re.sub(r"[-_.]+", "-", name).lower()


def requirement_name(line: str) -> str:
    return canonical(re.split(r"[\[<>=!~ ;]", line, maxsplit=1)[0])


def declared(package: str) -> set[str]:
    """Return the distributions that a package may import."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    lines = [*project["dependencies"]]
    for extra in EXTRAS.get(package, ()):
        lines += project["optional-dependencies"][extra]
    return {requirement_name(line) for line in lines}


def third_party(module: str) -> bool:
    return module not in OURS and module not in sys.stdlib_module_names


@pytest.mark.parametrize(
    "package", [*sorted(OURS - {"dns_api"}), "dns_api.cli", "dns_api.operations", "dns_api.standalone"]
)
def test_package_imports_only_declared_dependencies(package: str) -> None:
    wanted, providers = declared(package), distributions_by_module()
    violations = []
    for source in sources(package):
        for each in source.imports:
            top = each.module.split(".", 1)[0]
            names = {canonical(name) for name in providers.get(top, ())}
            if each.type_checking_only or not third_party(top) or wanted & {PART_OF.get(name, name) for name in names}:
                continue
            violations.append(
                f"{source.path}:{each.line} imports {top}, which pyproject.toml does not declare for {package}"
            )
    assert violations == []


def test_every_requirement_is_pinned_without_urls() -> None:
    config = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    constraints = (ROOT / "constraints.txt").read_text(encoding="utf-8")
    groups = [
        config["build-system"]["requires"],
        config["project"]["dependencies"],
        *config["project"]["optional-dependencies"].values(),
        *config["dependency-groups"].values(),
    ]
    required = {requirement_name(line) for group in groups for line in group} - {"dns-api"}
    assert required <= set(re.findall(r"^(\S+)==", constraints, re.MULTILINE)), "run `make lock`"
    assert "://" not in constraints


def test_every_optional_dependency_has_an_install_hint() -> None:
    extras = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]["optional-dependencies"]
    providers = distributions_by_module()
    hinted = {(extra, canonical(name)) for module, extra in EXTRA_BY_MODULE.items() for name in providers[module]}
    runtime_extras = extras.keys() - {"dev", "docs", "download", "interop", "lint", "test", "test-slow"}
    runtime_extras -= {provider.name for provider in REGISTRATIONS if provider.libraries}  # `enable` gives the hint.
    optional = {(extra, requirement_name(line)) for extra in runtime_extras for line in extras[extra]}
    assert {name for _, name in optional - hinted} <= {"dns-api"}, "extend EXTRA_BY_MODULE"
