"""Iteration counts, durations and seeds for randomized and slow tests.

CI runs every scenario with the reduced value and fixed seeds. `make test-endurance` sets DNS_API_ENDURANCE=1 to select the
full value and a random seed. DNS_API_SEED is `random`, or the number that an earlier run printed.
"""

import os
import secrets


def effort(reduced: int, *, full: int) -> int:
    """Return `full` in an endurance run and `reduced` otherwise."""
    return full if os.environ.get("DNS_API_ENDURANCE") == "1" else reduced


def _choose_seed() -> int | None:
    """Return the seed of this run, and pass it on to workers and child processes."""
    text = os.environ.get("DNS_API_SEED") or ("random" if effort(0, full=1) else "")
    if not text:
        return None
    if text == "random":
        text = os.environ["DNS_API_SEED"] = str(secrets.randbits(32))
    if not text.isdecimal():
        raise SystemExit(f"error: DNS_API_SEED must be a number or `random`, got {text!r}")
    return int(text)


SEED = _choose_seed()
"""None if the tests use their fixed seeds."""


def vary_seed(fixed: int) -> int:
    """Return the seed for a fuzzer's `random.Random`: `fixed`, or another number for each value of SEED."""
    return fixed + (SEED or 0)
