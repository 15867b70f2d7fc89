"""The Traffic page: what the name servers were asked, as stacked columns over time and as totals."""

import math
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from itertools import batched
from typing import Final

from aiohttp import web

from dns_api.cli.console.server import Page, Request
from dns_api.cli.console.traffic import Interval
from lib.base.timestamp import format_time

MAX_COLUMNS: Final = 60
MIN_COLUMNS: Final = 24
"""The first few samples would otherwise be as wide as the page."""
MAX_SERIES: Final = 6
"""Each has a colour in console.css. Further names share the last one."""
OTHERS: Final = "All others"
_TITLES: Final = {"zone": "By zone", "type": "By record type", "rcode": "By response code"}
_RCODE_TONES: Final = {"NOERROR": "ok", "NXDOMAIN": "warn", "SERVFAIL": "bad", "REFUSED": "series-3"}


@dataclass(frozen=True, slots=True)
class Series:
    name: str
    total: float
    tone: str


@dataclass(frozen=True, slots=True)
class Column:
    """The queries per second of each series, in the period that ends at the RFC 3339 `time`."""

    time: str
    rates: Sequence[float]


@dataclass(frozen=True, slots=True)
class Chart:
    """`series` are drawn, and `rows` lists every name. `top` is the rate at the upper edge."""

    kind: str
    title: str
    series: Sequence[Series]
    rows: Sequence[Series]
    columns: Sequence[Column]
    top: float


async def traffic(request: Request) -> Page:
    if request.user:  # The counts do not come from the API server, so no role covers them.
        raise web.HTTPForbidden(text="The traffic of all zones is counted together, so only the owner can see it.")
    intervals = request.cluster.traffic.intervals()
    rates = [sum(each.counts["rcode"].values()) / each.duration_s for each in intervals]
    charts = [build_chart(kind, intervals) for kind in _TITLES] if intervals else []
    return Page("traffic", charts=charts, rates=rates, min_columns=MIN_COLUMNS, error=request.cluster.traffic.error)


def build_chart(kind: str, intervals: Sequence[Interval]) -> Chart:
    ranked = sorted(_add_up(kind, intervals).items(), key=lambda each: (-each[1], each[0]))
    # Sorted by name, so that a series keeps its colour when another overtakes it.
    drawn = sorted(name for name, _ in ranked[:MAX_SERIES])
    tones = {name: f"series-{index}" for index, name in enumerate(drawn)}
    if kind == "rcode":
        tones = {name: _RCODE_TONES.get(name, "series-0") for name in drawn}
    rows = [Series(name, total, tones.get(name, "plain")) for name, total in ranked]
    series = rows[:MAX_SERIES]
    if rest := rows[MAX_SERIES:]:
        series.append(Series(OTHERS, sum(each.total for each in rest), "plain"))

    size, columns = math.ceil(len(intervals) / MAX_COLUMNS), []
    for group in batched(intervals, size, strict=False):
        counts, duration_s = dict(_add_up(kind, group)), sum(each.duration_s for each in group)
        values = [counts.pop(each.name, 0) for each in rows[:MAX_SERIES]] + ([sum(counts.values())] if rest else [])
        time = format_time(datetime.fromtimestamp(group[-1].end_s, UTC))
        columns.append(Column(time, [each / duration_s for each in values]))
    return Chart(kind, _TITLES[kind], series, rows, columns, _round_up(max(sum(each.rates) for each in columns)))


def _add_up(kind: str, intervals: Sequence[Interval]) -> Mapping[str, float]:
    totals: Counter[str] = Counter()
    for each in intervals:
        totals.update(each.counts[kind])
    return +totals


def _round_up(rate: float) -> float:
    """Return the next of 1, 2, 5, 10, 20 and so on."""
    scale: float = 10 ** math.floor(math.log10(max(rate, 1)))
    return next(each * scale for each in (1, 2, 5, 10) if each * scale >= rate)
