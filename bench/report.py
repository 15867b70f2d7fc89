"""Benchmark results, and generation of docs/benchmarks.md and its charts."""

from __future__ import annotations

import os
import platform
import re
import statistics
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from html import escape
from pathlib import Path
from typing import Final


@dataclass(frozen=True, slots=True)
class Measurement:
    """A result with an optional target. Results with the same `chart` are plotted together, named by `label`."""

    name: str
    value: float
    unit: str
    at_most: float | None = None
    at_least: float | None = None
    chart: str = ""
    label: str = ""
    servers: Mapping[str, float] = field(default_factory=dict)
    """The result of each server, if `value` compares them. With a `label`, it appears in the README's chart."""
    headline: bool = False
    """Whether the summary repeats this result, in its table of the cost of changes."""

    @property
    def passed(self) -> bool:
        if self.unit == "x" and self.value < 0:
            return False  # Noise in a subtracted baseline exceeded the result, so nothing was measured.
        if self.at_least is not None and self.value < self.at_least:
            return False
        return self.at_most is None or self.value <= self.at_most

    @property
    def target(self) -> str:
        """The formatted target, or an empty string if there is none."""
        limits = ((self.at_most, "at most"), (self.at_least, "at least"))
        return " and ".join(f"{relation} {target:g} {self.unit}" for target, relation in limits if target is not None)

    @property
    def result(self) -> str:
        return ("PASS" if self.passed else "FAIL") if self.target else ""

    def format_line(self) -> str:
        target = f"  {self.target}  {self.result}" if self.target else ""
        return f"{self.name:<72} {self.value:>10.2f} {self.unit:<4}{target}"


def chart_point(chart: str, label: str, value: float, unit: str) -> Measurement:
    """Create a measurement that is plotted and has no target."""
    return Measurement(f"{label}: {chart}", value, unit, chart=chart, label=label)


def compare(title: str, results: Mapping[str, float], unit: str, at_most: float) -> list[Measurement]:
    """Return two named results, and the ratio of the first to the second as a headline with a target."""
    (name, value), (base_name, base) = results.items()
    return [
        Measurement(f"{title}: {name}", value, unit),
        Measurement(f"{title}: {base_name}", base, unit),
        Measurement(f"{title}: {name} / {base_name}", value / base, "x", at_most, headline=True),
    ]


def percentile(values: Sequence[float], fraction: float) -> float:
    """Return the percentile for `fraction`, which ranges from 0 to 1."""
    ordered = sorted(values)
    return ordered[min(len(ordered) - 1, max(0, round(fraction * len(ordered)) - 1))]


def median(values: Sequence[float]) -> float:
    return statistics.median(values)


def describe_machine() -> str:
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
SUMMARY: Final = "summary"
SUMMARY_CHART: Final = "images/benchmark.svg"

_PREAMBLE: Final = """# Benchmarks

The benchmarks generate this page. To rerun one and update its section, use `make bench-NAME`.
To run only some workloads, see `python -m bench --help`.

Each section names the versions and build options of the other name servers. `make bench-peers` builds current versions of
NSD and Knot for speed, and `--peer-dir` selects other binaries. Without either, the benchmarks use Debian's packages, whose
NSD has assertions enabled and lacks `recvmmsg`. `bench/name_server.py` configures the servers and pins them to one core.
Each round runs every server in turn, and the tables show the median of all
rounds. UDP load comes from `bench/generator`, because dnsperf peaks at about 165,000 queries per second on one core.

In the tables, `k` means thousands, `us` means microseconds, and `A / B` is the ratio of two results.

Each section names its machine and date, and describes the code of that date. Compare times and rates only within a section.
"""

_HEADLINES: Final = "### Cost of changes"
_WIDTH: Final = 720
_ROW: Final = 17
_LABEL: Final = 300
_BAR: Final = 350


def write(name: str, description: str, measurements: Sequence[Measurement], page: Path = PAGE) -> None:
    """Replace one benchmark's section and charts, leaving the other sections unchanged."""
    charts = dict.fromkeys(measurement.chart for measurement in measurements if measurement.chart)
    plots = page.with_name(page.stem)
    plots.mkdir(exist_ok=True)
    for old in plots.glob(f"{name}-*.svg"):
        old.unlink()
    images = []
    for number, chart in enumerate(charts, 1):
        file = plots / f"{name}-{number}.svg"
        points = [each for each in measurements if each.chart == chart]
        svg = _render_svg(f"{chart} ({points[0].unit})", {"": {each.label: each.value for each in points}})
        file.write_text(svg, encoding="utf-8")
        images.append(f"![{chart}]({plots.name}/{file.name})")
    if name == SUMMARY:
        (page.parent / SUMMARY_CHART).write_text(render_summary_chart(measurements), encoding="utf-8")
        images.append(f"![Query throughput]({SUMMARY_CHART})")
    body = [description, _format_environment()]
    body.insert(0 if name == SUMMARY else len(body), render_table(measurements))
    section = "\n\n".join([f"## {name}", *body, *images])
    text = page.read_text(encoding="utf-8") if page.exists() else _PREAMBLE
    page.write_text(_PREAMBLE.rstrip("\n") + "\n\n" + _replace_section(text, name, section), encoding="utf-8")


def _format_environment() -> str:
    return f"Measured on {describe_machine()}, on {datetime.now(UTC):%Y-%m-%d}."


def _replace_section(text: str, name: str, section: str) -> str:
    """Return the summary and then the other sections by name, with one replaced or added."""
    parts = {found[3:].partition("\n")[0]: found.strip() for found in re.split(r"(?m)^(?=## )", text)[1:]}
    parts[name] = section
    summary = parts.pop(SUMMARY, f"## {SUMMARY}").partition(_HEADLINES)[0].strip()
    others = dict(sorted(parts.items()))
    return "\n\n".join([summary, *_render_headlines(others), *others.values()]) + "\n"


def _render_headlines(sections: Mapping[str, str]) -> list[str]:
    """Return the heading and the table that repeat the bold rows of other sections, or nothing if there are none."""
    rows = []
    for name, section in sections.items():
        for title, cells in re.findall(r"(?m)^\| \*\*(.+)\*\* \|(.*)\|$", section):
            rows.append(f"| [{name}](#{name}) | {title} |{'|'.join(cells.split('|')[-3:])}|")
    table = ["| Benchmark | Measurement | Value | Target | Result |", "|---|---|---:|---|---|", *rows]
    return [_HEADLINES, "\n".join(table)] if rows else []


def render_table(measurements: Sequence[Measurement]) -> str:
    """Render a Markdown table, with a column for each compared server."""
    servers = list(dict.fromkeys(server for each in measurements for server in each.servers))
    header = ["Measurement", *servers, "Ratio" if servers else "Value", "Target", "Result"]
    rows = [f"| {' | '.join(header)} |", f"|---|{'---:|' * (len(servers) + 1)}---|---|"]
    for each in measurements:
        results = "".join(f" {each.servers[name]:,.2f} |" if name in each.servers else " |" for name in servers)
        title = f"**{each.name}**" if each.headline else each.name
        rows.append(f"| {title} |{results} {each.value:,.2f} {each.unit} | {each.target} | {each.result} |")
    return "\n".join(rows)


def render_summary_chart(measurements: Sequence[Measurement]) -> str:
    """Plot the query rate of each server for the labeled workloads."""
    groups = {each.label: each.servers for each in measurements if each.label}
    return _render_svg("Thousands of queries per second on one core (higher is better)", groups)


def _render_svg(title: str, groups: Mapping[str, Mapping[str, float]]) -> str:
    """Render named groups of horizontal bars. The opaque background keeps the text legible on any page."""
    maximum = max(value for bars in groups.values() for value in bars.values()) or 1.0
    parts, top = [f'<text x="12" y="22" font-weight="bold">{escape(title)}</text>'], 36
    for group, bars in groups.items():
        parts.append(f'<text x="12" y="{top + 11}">{escape(group)}</text>')
        for label, value in bars.items():
            width = max(1, round(_BAR * value / maximum))
            colour = "#2f81f7" if label.startswith("dns-api") else "#8c959f"
            parts += [
                f'<text x="{_LABEL - 8}" y="{top + 11}" text-anchor="end">{escape(label)}</text>',
                f'<rect x="{_LABEL}" y="{top}" width="{width}" height="{_ROW - 4}" fill="{colour}"/>',
                f'<text x="{_LABEL + width + 6}" y="{top + 11}">{value:,.{2 if value < 10 else 0}f}</text>',
            ]
            top += _ROW
        top += 10
    header = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {_WIDTH} {top}" font-family="sans-serif" font-size="13">',
        "<style>@media (prefers-color-scheme: dark) { #page { fill: #0d1117 } text { fill: #e6edf3 } }</style>",
        f'<rect id="page" width="{_WIDTH}" height="{top}" rx="6" fill="#ffffff"/>',
    ]
    return "\n".join([*header, *parts, "</svg>"]) + "\n"
