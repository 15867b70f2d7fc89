"""Generated installation files match their sources."""

import pytest

from tools.chart import CHART, KUSTOMIZE, ROOT
from tools.generate import files


def test_generated_files_are_up_to_date() -> None:
    for path, text in files():
        name = path.relative_to(ROOT)
        assert path.is_file(), f"{name} is missing: run `python -m tools.generate`"
        assert path.read_text(encoding="utf-8") == text, f"{name} is out of date: run `python -m tools.generate`"


@pytest.mark.slow
def test_no_obsolete_generated_files_remain() -> None:
    generated = {path for path, _ in files()}
    kept = set((CHART / "crds").iterdir())
    kept |= {path for path in (CHART / "files").rglob("*.yaml") if path.parent.name != "alerts"}
    kept |= {path for path in KUSTOMIZE.rglob("*") if path.is_file()}
    assert kept - generated == set()
