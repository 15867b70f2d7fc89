"""Tests that run the lookup case files over UDP and TCP."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.server.client import DnsClient, Expectation, read_cases

CASES = [case for path in sorted((Path(__file__).parent / "cases").glob("*.cases")) for case in read_cases(path)]


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.id)
def test_lookup_case_over_udp(case: Expectation, target: DnsClient) -> None:
    case.assert_matches(target.query(case.name, case.rdtype))


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.id)
def test_lookup_case_over_tcp_with_edns(case: Expectation, target: DnsClient) -> None:
    case.assert_matches(target.query(case.name, case.rdtype, tcp=True, use_edns=0, payload=1232))
