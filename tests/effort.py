"""Iteration counts and durations for randomized and slow tests.

CI runs every scenario with the reduced value. `make test-endurance` sets DNS_API_ENDURANCE=1 to select the full value.
"""

from __future__ import annotations

import os


def effort(reduced: int, *, full: int) -> int:
    """Return `full` in an endurance run and `reduced` otherwise."""
    return full if os.environ.get("DNS_API_ENDURANCE") == "1" else reduced
