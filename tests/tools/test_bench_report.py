"""The page that the benchmarks write."""

from __future__ import annotations

from pathlib import Path

from bench import report
from bench.name_server import describe_build
from bench.report import Measurement, compare


def test_summary_repeats_the_latest_headlines_of_other_sections(tmp_path: Path) -> None:
    page = tmp_path / "benchmarks.md"
    page.write_text("# Benchmarks\n\n## summary\n\nQueries.\n")
    report.write("edit", "Edits.", compare("bytes", {"large": 90, "small": 10}, "KB", 5), page)
    report.write("edit", "Edits.", compare("bytes", {"large": 40, "small": 10}, "KB", 5), page)
    report.write("update", "Updates.", [Measurement("one", 6, "x", 5, servers={"BIND": 1}, headline=True)], page)
    summary = page.read_text().partition("## summary")[2].partition("\n## ")[0]
    assert summary.startswith("\n\nQueries.\n\n### Cost of changes")
    assert summary.splitlines()[-2:] == [
        "| [edit](#edit) | bytes: large / small | 4.00 x | at most 5 x | PASS |",
        "| [update](#update) | one | 6.00 x | at most 5 x | FAIL |",
    ]


def test_negative_ratio_misses_its_target() -> None:
    assert [Measurement("load", each, "x", at_most=2).result for each in (-0.15, 0.15)] == ["FAIL", "PASS"]


def test_peer_is_described_by_its_version_and_build_options() -> None:
    output = "NSD version 4.6.1\nConfigure line: --prefix=/usr --enable-checking --disable-recvmmsg\nOpenSSL 3.0.1"
    assert describe_build("NSD", output) == "NSD 4.6.1, built with `--enable-checking --disable-recvmmsg`"
    assert describe_build("Knot", "knotd, version 3.2.6") == "Knot 3.2.6, which does not report its build options"
