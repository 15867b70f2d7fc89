"""The state table that keeps a delegated Zone until no resolver refers to it."""

from datetime import UTC, datetime, timedelta

import pytest

from controllers.api.zone import MAX_DELEGATION_TTL_S
from controllers.core.declaration.delegation_lifetime import Evidence, Lifetime, next_lifetime

NOW = datetime(2026, 1, 1, tzinfo=UTC)
LIVE = Lifetime(60)
EXPIRING = Lifetime(60, NOW + timedelta(seconds=1))
EXPIRED = Lifetime(60, NOW)


@pytest.mark.parametrize(
    ("stored", "evidence", "expected"),
    [
        (None, Evidence(), None),
        (None, Evidence(60), LIVE),
        (None, Evidence(0), Lifetime(0)),
        (None, Evidence(60, is_terminating=True), None),
        (LIVE, Evidence(30, is_terminating=True), LIVE),
        (LIVE, Evidence(MAX_DELEGATION_TTL_S + 1), Lifetime(MAX_DELEGATION_TTL_S)),
        (LIVE, Evidence(is_parent_switching=True, is_replaced_in_place=True), LIVE),
        (LIVE, Evidence(is_replaced_in_place=True), None),
        (LIVE, Evidence(), Lifetime(60, NOW + timedelta(seconds=61))),
        (EXPIRING, Evidence(30), LIVE),
        (EXPIRING, Evidence(), EXPIRING),
        (EXPIRING, Evidence(is_replaced_in_place=True), None),
        (EXPIRED, Evidence(is_parent_switching=True), None),
    ],
)
def test_next_lifetime_follows_the_table(
    stored: Lifetime | None, evidence: Evidence, expected: Lifetime | None
) -> None:
    assert next_lifetime(stored, evidence, NOW) == expected
