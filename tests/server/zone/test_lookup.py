"""Tests that run the lookup case files over UDP and TCP."""

import pytest

from tests.server.client import DnsClient, Expectation
from tests.server.lookup_cases import CASES


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.id)
def test_lookup_case_over_udp(case: Expectation, target: DnsClient) -> None:
    case.assert_matches(target.query(case.name, case.rdtype))


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.id)
def test_lookup_case_over_tcp_with_edns(case: Expectation, target: DnsClient) -> None:
    case.assert_matches(target.query(case.name, case.rdtype, tcp=True, use_edns=0, payload=1232))
