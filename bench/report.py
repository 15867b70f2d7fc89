"""Benchmark results, and the README's chart."""

import os
import platform
import statistics
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from html import escape
from pathlib import Path
from typing import Final


@dataclass(frozen=True, slots=True)
class Measurement:
    """A result with an optional target."""

    name: str
    value: float
    unit: str
    at_most: float | None = None
    at_least: float | None = None
    label: str = ""
    servers: Mapping[str, float] = field(default_factory=dict)
    """The result of each server, if `value` compares them. With a `label`, it appears in the README's chart."""
    runs: Sequence[float] = ()
    """The result of each run, if `value` summarizes several."""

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

    @property
    def spread(self) -> str:
        """The formatted range of the runs, or an empty string if there was only one."""
        return f"{min(self.runs):,.2f} to {max(self.runs):,.2f}" if len(self.runs) > 1 else ""

    def format_line(self) -> str:
        parts = [f"{self.name:<72} {self.value:>10.2f} {self.unit:<4}"]
        if self.servers:
            parts.append(", ".join(f"{name} {value:,.2f}" for name, value in self.servers.items()))
        if self.runs:
            parts.append(f"runs: {' '.join(f'{each:.2f}' for each in self.runs)}")
        if self.target:
            parts += [self.target, self.result]
        return "  ".join(parts)


def quarter_above(earlier: float) -> float:
    """Return the limit for a cost whose only target is not to get worse. `earlier` is its figure in version 0.3.0."""
    return round(1.25 * earlier, 2)


def quarter_below(earlier: float) -> float:
    """Return the same kind of limit as `quarter_above`, for a rate."""
    return round(0.75 * earlier, 2)


def repeated(name: str, runs: Iterable[float], unit: str, scale: float = 1) -> Measurement:
    """Return the median of several runs, each multiplied by `scale`."""
    scaled = [scale * each for each in runs]
    return Measurement(name, median(scaled), unit, runs=scaled)


def compare(
    title: str, results: Mapping[str, Sequence[float]], unit: str, at_most: float | None = None
) -> list[Measurement]:
    """Return two named results, and the median ratio of the first to the second. Their runs are paired in order."""
    (name, runs), (base_name, base_runs) = results.items()
    return [
        repeated(f"{title}: {name}", runs, unit),
        repeated(f"{title}: {base_name}", base_runs, unit),
        ratio(f"{title}: {name} / {base_name}", runs, base_runs, at_most),
    ]


def ratio(name: str, runs: Sequence[float], base_runs: Sequence[float], at_most: float | None) -> Measurement:
    """Return the median ratio of runs that are paired in order."""
    ratios = [run / base for run, base in zip(runs, base_runs, strict=True)]
    return Measurement(name, median(ratios), "x", at_most, runs=ratios)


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


SUMMARY_CHART: Final = Path(__file__).resolve().parents[1] / "docs/images/benchmark.svg"
_WIDTH: Final = 720
_ROW: Final = 17
_LABEL: Final = 300
_BAR: Final = 350


def render_table(measurements: Sequence[Measurement]) -> str:
    """Render a Markdown table, with a column for each compared server."""
    servers = list(dict.fromkeys(server for each in measurements for server in each.servers))
    header = ["Measurement", *servers, "Ratio" if servers else "Value", "Range", "Target", "Result"]
    rows = [f"| {' | '.join(header)} |", f"|---|{'---:|' * (len(servers) + 2)}---|---|"]
    for each in measurements:
        results = "".join(f" {each.servers[name]:,.2f} |" if name in each.servers else " |" for name in servers)
        cells = (f"{each.value:,.2f} {each.unit}", each.spread, each.target, each.result)
        rows.append(f"| {each.name} |{results} {' | '.join(cells)} |")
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
