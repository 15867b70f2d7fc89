"""The cost of parsing hostile DNS messages, counted in executed lines of Python, including those of dnspython."""

import sys
from collections.abc import Callable
from functools import partial
from typing import Any

import dns.rdatatype
import pytest

from bench.hostile_messages import HOSTILE, ordinary
from bench.parsers import FORWARDED_QUERY, MAX_RATIO, TARGETS, build_soa_query
from lib.zonemodel.records.rdata import canonical_rdata, format_rdata


def count_lines(function: Callable[[bytes], object], wire: bytes) -> int:
    lines = 0

    def trace(_frame: object, event: str, _argument: object) -> Any:
        nonlocal lines
        lines += event == "line"
        return trace

    previous = sys.gettrace()
    sys.settrace(trace)
    try:
        function(wire)
    finally:
        sys.settrace(previous)
    return lines


def assert_linear_in_labels(function: Callable[[bytes], object], build: Callable[[bytes], bytes]) -> None:
    function(build(b"\1q"))  # dnspython imports a record type when it is first used.
    short, medium, long = (count_lines(function, build(b"\1q" * labels)) for labels in (40, 80, 120))
    assert 0 < long - medium <= 1.1 * (medium - short)


@pytest.mark.slow
@pytest.mark.parametrize("title", TARGETS)
def test_hostile_message_costs_at_most_ten_ordinary_ones(title: str) -> None:
    target = TARGETS[title]
    target.parse(target.build(ordinary))
    usual = count_lines(target.parse, target.build(ordinary))
    ratios = {name: count_lines(target.parse_or_reject, target.build(each)) / usual for name, each in HOSTILE.items()}
    assert {name: ratio for name, ratio in ratios.items() if ratio > MAX_RATIO} == {}


def test_ixfr_request_with_a_pointer_chain_is_rejected_at_once() -> None:
    target = TARGETS["IXFR request"]
    wire = target.build(HOSTILE["pointer chain"])
    assert (target.parse(target.build(ordinary)), target.parse(wire)) == (0, None)
    assert count_lines(target.parse, wire) < 5000


def test_refusing_a_query_is_linear_in_the_length_of_its_name() -> None:
    assert_linear_in_labels(FORWARDED_QUERY.parse, build_soa_query)


@pytest.mark.parametrize(("kind", "prefix"), [("NS", b""), ("HTTPS", b"\0\1"), ("HIP", b"\1\2\0\1ab")])
@pytest.mark.parametrize("function", [canonical_rdata, format_rdata])
def test_converting_a_record_is_linear_in_the_length_of_its_name(
    kind: str, prefix: bytes, function: Callable[[int, bytes], object]
) -> None:
    uncached = b"\1" + function.__name__[:1].encode()  # The functions share a cache of records.
    convert = partial(function, dns.rdatatype.from_text(kind))
    assert_linear_in_labels(convert, lambda labels: prefix + labels + uncached + b"\0")
