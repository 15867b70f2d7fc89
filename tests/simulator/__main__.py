"""Run generated simulations: `python -m tests.simulator --count 200`, or `--seed N` to repeat one."""

import argparse
import itertools
import os
import random
import sys

ENVIRONMENT = {"PYTHONHASHSEED": "0", "DNS_API_RESOLV_CONF": os.devnull}
"""The order of a set of strings depends on the hash seed, and the host's resolvers must not matter."""


def parse_numbers(text: str) -> list[int]:
    """Parse a list such as `3,17,101-120`."""
    numbers: list[int] = []
    for each in filter(None, text.split(",")):
        first, _, last = each.partition("-")
        numbers += range(int(first), int(last or first) + 1)
    return numbers


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.simulator", description=__doc__)
    parser.add_argument("--seed", type=int, default=random.randrange(10**9), help="First seed. Default: a random one.")
    parser.add_argument("--count", type=int, default=1, help="Number of consecutive seeds to run.")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="Number of runs at a time.")
    parser.add_argument("--steps", type=parse_numbers, help="Take only these steps, such as 3,17 or 101-200.")
    parser.add_argument(
        "--tracked-at",
        choices=("route53", "cloudflare", "rfc2136", "webhook"),
        help="Skip seeds unless their first four parts track ownership at this provider.",
    )
    parser.add_argument("--verbose", action="store_true", help="Print the steps and the warnings in the log.")
    parser.add_argument(
        "--reduce",
        default="first",
        choices=("first", "none"),
        help="Reduce the `first` failing run (the default), or `none`.",
    )
    options = parser.parse_args()
    if not ENVIRONMENT.items() <= os.environ.items():
        os.execve(sys.executable, sys.orig_argv, os.environ | ENVIRONMENT)
    if os.access("/dev/shm", os.W_OK):  # The API server syncs every write to disk.
        os.environ.setdefault("TMPDIR", "/dev/shm")

    # Imported late, because the process may first have to start again with another hash seed.
    from tests.simulator.generated.batch import Batch
    from tests.simulator.generated.generator import tracks_ownership_at

    provider = options.tracked_at
    seeds = (each for each in itertools.count(options.seed) if provider is None or tracks_ownership_at(provider, each))
    batch = Batch(list(itertools.islice(seeds, options.count)), options.steps, is_verbose=options.verbose)
    return batch.run(options.jobs, options.reduce)


if __name__ == "__main__":
    sys.exit(main())
