"""The results that the benchmarks print."""

from pathlib import Path

from bench import everyday, fleet, report, writes
from bench.feature_site import Cost
from bench.name_server import describe_build
from bench.report import Measurement, compare
from bench.versions import Version


def test_comparison_shows_the_median_and_range_of_paired_runs() -> None:
    measurements = compare("bytes", {"large": [90, 40, 120], "small": [10, 10, 20]}, "KB", 5)
    assert report.render_table(measurements).splitlines()[2:] == [
        "| bytes: large | 90.00 KB | 40.00 to 120.00 |  |  |",
        "| bytes: small | 10.00 KB | 10.00 to 20.00 |  |  |",
        "| bytes: large / small | 6.00 x | 4.00 to 9.00 | at most 5 x | FAIL |",
    ]
    assert "runs: 9.00 4.00 6.00" in measurements[-1].format_line()


def test_everyday_target_limits_the_growth_with_the_number_of_zones() -> None:
    measurements = everyday.summarize(everyday.Row("CPU", growth=1.2), {10: [2.0], 300: [6.0]})
    assert [(each.name, each.value, each.result) for each in measurements] == [
        ("CPU: 10 zones", 2, ""),
        ("CPU: 300 zones", 6, ""),
        ("CPU: 300 / 10 zones", 3, "FAIL"),
    ]


def test_fleet_table_checks_a_target_only_if_its_programs_ran() -> None:
    table = {
        fleet.Row("writes", 6): {"external-dns": 0, "default": 5.5, "smallest": 7},
        fleet.Row("memory", 2, fleet.SMALLEST, fleet.EXTERNAL_DNS): {"external-dns": 80.0, "smallest": 200.0},
        fleet.Row("CPU", 0.8, base=fleet.EXTERNAL_DNS): {"default": 30.0},
    }
    assert fleet.render_comparison(table).splitlines()[2:] == [
        "| writes | 0 | 5.5 | 7 | default: at most 6 |",
        "| memory | 80 |  | 200 | smallest / external-dns = 2.50: **misses** 2 |",
        "| CPU |  | 30 |  |  |",
    ]


def test_write_is_judged_by_its_share_of_the_earlier_cpu_time_and_memory() -> None:
    costs = {Version("new", Path()): Cost(4, 210), Version("old", Path()): Cost(10, 200)}
    assert report.render_table(writes.compare_costs("Import", costs, 0.45)).splitlines()[2:] == [
        "| Import: CPU, s | 4.00 | 10.00 | 0.40 x |  | at most 0.45 x | PASS |",
        "| Import: peak memory, MB | 210.00 | 200.00 | 1.05 x |  | at most 1 x | FAIL |",
    ]


def test_known_loss_fails_only_when_it_is_a_quarter_worse() -> None:
    costs = [Measurement("cost", each, "x", at_most=report.quarter_above(8)) for each in (10, 10.1)]
    rates = [Measurement("rate", each, "x", at_least=report.quarter_below(8)) for each in (6, 5.9)]
    assert [each.result for each in costs + rates] == ["PASS", "FAIL", "PASS", "FAIL"]


def test_negative_ratio_misses_its_target() -> None:
    assert [Measurement("load", each, "x", at_most=2).result for each in (-0.15, 0.15)] == ["FAIL", "PASS"]


def test_peer_is_described_by_its_version_and_build_options() -> None:
    output = "NSD version 4.6.1\nConfigure line: --prefix=/usr --enable-checking --disable-recvmmsg\nOpenSSL 3.0.1"
    assert describe_build("NSD", output) == "NSD 4.6.1, built with `--enable-checking --disable-recvmmsg`"
    assert describe_build("Knot", "knotd, version 3.2.6") == "Knot 3.2.6, which does not report its build options"
