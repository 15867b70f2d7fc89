"""Tests for progress output of the ownership commands."""

import io
import sys

import pytest

from dns_api.cli import progress as cli_progress
from dns_api.cli.progress import show_progress


class Terminal(io.StringIO):
    def isatty(self) -> bool:
        return True


def test_short_operation_prints_no_progress_without_terminal(capsys: pytest.CaptureFixture[str]) -> None:
    with show_progress() as progress:
        progress("markers written", 1, 2)
        progress("markers written", 2, 2)
    assert capsys.readouterr() == ("", "")


def test_long_operation_prints_progress_lines_without_terminal(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(cli_progress, "_LINE_PERIOD_S", 0.0)
    with show_progress() as progress:
        progress("markers written", 1_000, 16_384)
    assert capsys.readouterr() == ("", "markers written: 1,000 of 16,384\n")


def test_progress_line_estimates_the_remaining_time_of_its_step(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("lib.base.system.monotonic", iter([0.0, 1.0, 2.0, 12.0]).__next__)
    with show_progress() as progress:
        progress("markers read", 500, 500)
        progress("markers written", 0, 1000)
        progress("markers written", 100, 1000)
    assert capsys.readouterr().err == "markers written: 100 of 1,000, 0:01:30 remaining\n"


def test_terminal_shows_progress_bar(monkeypatch: pytest.MonkeyPatch) -> None:
    terminal = Terminal()
    monkeypatch.setattr(sys, "stderr", terminal)
    with show_progress() as progress:
        for done in range(1, 4):
            progress("markers written", done, 3)
    assert "markers written" in terminal.getvalue()
    assert "3/3" in terminal.getvalue()
