"""The warning about a Rust extension that is absent or broken. These tests do not need the extension."""

import sys
from importlib.machinery import PathFinder
from pathlib import Path

import pytest
from structlog.testing import CapturingLogger

from server.plane.factory import has_native


@pytest.fixture
def log(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> CapturingLogger:
    """Make Python look for the extension in `tmp_path`, and return the logger that gets the warning."""
    monkeypatch.delitem(sys.modules, "server._native", raising=False)
    monkeypatch.delattr("server._native", raising=False)
    monkeypatch.setattr("server.__path__", [str(tmp_path)])
    monkeypatch.setattr(sys, "meta_path", [PathFinder])  # An editable installation also looks in the checkout.
    logger = CapturingLogger()
    monkeypatch.setattr("server.plane.factory.log", logger)
    return logger


def test_absent_extension_is_reported_without_an_import_error(log: CapturingLogger) -> None:
    assert not has_native.__wrapped__()
    (warning,) = log.calls
    assert "is not built" in warning.args[0]
    assert warning.kwargs == {}


def test_broken_extension_is_reported_with_the_reason(log: CapturingLogger, tmp_path: Path) -> None:
    library = tmp_path / "_native.abi3.so"
    library.write_text("This is not a library.")
    assert not has_native.__wrapped__()
    (warning,) = log.calls
    assert "cannot be loaded" in warning.args[0]
    assert str(library) in warning.kwargs["reason"]
