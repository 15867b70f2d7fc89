"""Run `dns-api` with a wall clock that jumps by a day or two every half second."""

from __future__ import annotations

import time
from datetime import UTC, datetime, timedelta

import kube.timestamp

OFFSETS = (timedelta(), timedelta(days=1), timedelta(days=-1))


def jumping_now() -> datetime:
    return datetime.now(UTC) + OFFSETS[int(time.monotonic() * 2) % len(OFFSETS)]


if __name__ == "__main__":
    kube.timestamp.utc_now = jumping_now  # Patch before modules bind it as a default argument.
    from cli.main import main

    main()
