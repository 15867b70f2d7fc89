"""Run `dns-api` with a wall clock that jumps by a day or two every half second."""

import time

from dns_api.cli.main import main
from lib.base import system

OFFSETS_S = (0, 86_400, -86_400)

if __name__ == "__main__":
    jumping = system.System()
    jumping.time = lambda: time.time() + OFFSETS_S[int(time.monotonic() * 2) % len(OFFSETS_S)]
    with system.replaced_by(jumping):
        main()
