"""Generate the chart's derived files, the kustomizations, JSON Schemas and docs: `python -m tools.generate`."""

from collections.abc import Iterator
from pathlib import Path

from tools.chart import CHART, KUSTOMIZE, ROOT
from tools.chart_files import chart_files
from tools.chart_providers import VALUES, render_values
from tools.docs_reference import PAGES, render_reference
from tools.identity_list import render_identities
from tools.json_schemas import schema_files
from tools.kustomization import kustomize_files
from tools.runbook import render_page
from tools.values_schema import VALUES_SCHEMA, render_values_schema


def files() -> Iterator[tuple[Path, str]]:
    """Yield each generated path and its content. Chart files come first because the kustomizations depend on them."""
    for name, text in chart_files():
        yield CHART / name, text
    yield VALUES, render_values()
    yield VALUES_SCHEMA, render_values_schema()
    for name, text in kustomize_files():
        yield KUSTOMIZE / name, text
    for name, text in schema_files():
        yield ROOT / "schemas" / name, text
    yield ROOT / "docs" / "runbooks.md", render_page()
    yield ROOT / "controllers" / "api" / "identities.py", render_identities()
    for page in PAGES:
        yield page, render_reference(page)


def write() -> None:
    for path, text in files():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")


if __name__ == "__main__":
    write()
