"""One measured figure, the bar it is held to, and how it is printed.

docs/benchmarks.md and its plots, written from the figures of a run.

Owns the form. A run replaces the part of what it measured; the other parts stay as their own runs left them.
"""

from __future__ import annotations

import os
import platform
import re
import statistics
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from html import escape
from pathlib import Path
from typing import Final


@dataclass(frozen=True, slots=True)
class Measurement:
    """`at_most` or `at_least` is the bar; a figure without one is only told. Those of one `chart` are drawn side by side as `label`."""

    name: str
    value: float
    unit: str
    at_most: float | None = None
    at_least: float | None = None
    chart: str = ""
    label: str = ""

    @property
    def passed(self) -> bool:
        if self.at_least is not None and self.value < self.at_least:
            return False
        return self.at_most is None or self.value <= self.at_most

    @property
    def target(self) -> str:
        """What the value is held to, in words; empty for what is only told."""
        limits = ((self.at_most, "at most"), (self.at_least, "at least"))
        return " and ".join(f"{relation} {target:g} {self.unit}" for target, relation in limits if target is not None)

    @property
    def result(self) -> str:
        return ("PASS" if self.passed else "FAIL") if self.target else ""

    def format_line(self) -> str:
        """Return the figure as one line of the report."""
        target = f"  {self.target}  {self.result}" if self.target else ""
        return f"{self.name:<72} {self.value:>10.2f} {self.unit:<4}{target}"


def chart_point(chart: str, label: str, value: float, unit: str) -> Measurement:
    """Return a figure without a bar, drawn beside others."""
    return Measurement(f"{label}: {chart}", value, unit, chart=chart, label=label)


def percentile(values: Sequence[float], fraction: float) -> float:
    """Return the value that `share` (0 to 1) of the values do not pass."""
    ordered = sorted(values)
    return ordered[min(len(ordered) - 1, max(0, round(fraction * len(ordered)) - 1))]


def median(values: Sequence[float]) -> float:
    """Return the median."""
    return statistics.median(values)


def describe_machine() -> str:
    """Return what the figures were measured on."""
    system = f"{platform.system()} {platform.release()}, Python {platform.python_version()}"
    return f"{os.cpu_count()} cores of {_processor()}, {system}"


def _processor() -> str:
    try:
        lines = Path("/proc/cpuinfo").read_text().splitlines()
    except OSError:
        return platform.machine()
    names = (line.partition(":")[2].strip() for line in lines if line.startswith("model name"))
    return next(names, platform.machine())


PAGE: Final = Path(__file__).resolve().parents[1] / "docs" / "benchmarks.md"
PLOTS: Final = PAGE.with_name("benchmarks")

_PREAMBLE: Final = """# Benchmarks

Every table and plot here was written by the run that measured it; `make bench-NAME` measures again and writes its part anew. Each part
names its machine. Peers are those of the system's packages, pinned and configured as `bench/name_server.py` has it, and take turns with
dns-api; figures are medians of all rounds. dnsperf ends near 165,000 queries a second on one core, so UDP is measured with the load
generator of `bench/generator`.
"""

_WIDTH: Final = 720
_ROW: Final = 26
_LABEL: Final = 200
_BAR: Final = 400


def write(name: str, description: str, measurements: Sequence[Measurement], page: Path = PAGE) -> None:
    """Put the figures of one benchmark into the page, with a plot of each chart; `what` says what was measured."""
    charts = dict.fromkeys(measurement.chart for measurement in measurements if measurement.chart)
    plots = page.with_name(page.stem)
    plots.mkdir(exist_ok=True)
    for old in plots.glob(f"{name}-*.svg"):
        old.unlink()
    images = []
    for number, chart in enumerate(charts, 1):
        file = plots / f"{name}-{number}.svg"
        file.write_text(
            _render_svg(chart, [measurement for measurement in measurements if measurement.chart == chart]),
            encoding="utf-8",
        )
        images.append(f"![{chart}]({plots.name}/{file.name})")
    section = "\n\n".join([f"## {name}", description, _format_environment(), _render_table(measurements), *images])
    text = page.read_text(encoding="utf-8") if page.exists() else _PREAMBLE
    page.write_text(_PREAMBLE.rstrip("\n") + "\n\n" + _replace_section(text, name, section), encoding="utf-8")


def _format_environment() -> str:
    return f"Measured on {describe_machine()}, on {datetime.now(UTC):%Y-%m-%d}."


def _replace_section(text: str, name: str, section: str) -> str:
    """Return the parts of a page, in order of their names, with one of them replaced."""
    parts = {found[3:].partition("\n")[0]: found.strip() for found in re.split(r"(?m)^(?=## )", text)[1:]}
    parts[name] = section
    return "\n\n".join(parts[each] for each in sorted(parts)) + "\n"


def _render_table(measurements: Iterable[Measurement]) -> str:
    rows = ["| | value | bar | |", "|---|---:|---|---|"]
    rows += (
        f"| {each.name} | {each.value:,.2f} {each.unit} | {each.target} | {each.result} |" for each in measurements
    )
    return "\n".join(rows)


def _render_svg(chart: str, measurements: Sequence[Measurement]) -> str:
    """Return horizontal bars, one for each figure."""
    maximum = max(measurement.value for measurement in measurements) or 1.0
    height = _ROW * (len(measurements) + 1) + 14
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {_WIDTH} {height}" font-family="sans-serif" font-size="13">',
        f'<rect width="{_WIDTH}" height="{height}" fill="#ffffff"/>',
        f'<text x="8" y="20" font-weight="bold">{escape(chart)} ({escape(measurements[0].unit)})</text>',
    ]
    for number, measurement in enumerate(measurements, 1):
        top = number * _ROW + 6
        width = max(1, round(_BAR * measurement.value / maximum))
        colour = "#1f6feb" if measurement.label.startswith("dns-api") else "#8c959f"
        parts += [
            f'<text x="{_LABEL - 8}" y="{top + 15}" text-anchor="end">{escape(measurement.label)}</text>',
            f'<rect x="{_LABEL}" y="{top}" width="{width}" height="{_ROW - 8}" fill="{colour}"/>',
            f'<text x="{_LABEL + width + 6}" y="{top + 15}">{measurement.value:,.2f}</text>',
        ]
    return "\n".join([*parts, "</svg>"]) + "\n"
