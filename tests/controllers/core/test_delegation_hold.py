"""The state table that keeps a delegated Zone until no resolver refers to it."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import pytest

from controllers.api.zone import MAX_DELEGATION_TTL_S
from controllers.core.declaration.delegation_hold import Evidence, Hold, next_hold

NOW = datetime(2026, 1, 1, tzinfo=UTC)
HELD = Hold(60)
EXPIRING = Hold(60, NOW + timedelta(seconds=1))
EXPIRED = Hold(60, NOW)


@pytest.mark.parametrize(
    ("stored", "evidence", "expected"),
    [
        (None, Evidence(), None),
        (None, Evidence(60), HELD),
        (None, Evidence(0), Hold(0)),
        (None, Evidence(60, is_terminating=True), None),
        (HELD, Evidence(30, is_terminating=True), HELD),
        (HELD, Evidence(MAX_DELEGATION_TTL_S + 1), Hold(MAX_DELEGATION_TTL_S)),
        (HELD, Evidence(is_parent_switching=True, is_replaced_in_place=True), HELD),
        (HELD, Evidence(is_replaced_in_place=True), None),
        (HELD, Evidence(), Hold(60, NOW + timedelta(seconds=61))),
        (EXPIRING, Evidence(30), HELD),
        (EXPIRING, Evidence(), EXPIRING),
        (EXPIRING, Evidence(is_replaced_in_place=True), None),
        (EXPIRED, Evidence(is_parent_switching=True), None),
    ],
)
def test_next_hold_follows_the_table(stored: Hold | None, evidence: Evidence, expected: Hold | None) -> None:
    assert next_hold(stored, evidence, NOW) == expected
