import subprocess
import sys

import pytest

from tools.process import ROOT

COUNT_HEAPS = """
import ctypes, sys, threading
from dns_api.cli.run.process import share_one_heap

if sys.argv[1] == "shared":
    share_one_heap()
barrier = threading.Barrier(3)
threads = [threading.Thread(target=lambda: (bytearray(10_000), barrier.wait())) for _ in range(barrier.parties)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
ctypes.CDLL(None).malloc_stats()
"""


@pytest.mark.parametrize(("mode", "heaps"), [("default", 4), ("shared", 1)])
def test_worker_threads_get_no_heaps_of_their_own(mode: str, heaps: int) -> None:
    command = [sys.executable, "-c", COUNT_HEAPS, mode]
    statistics = subprocess.run(command, cwd=ROOT, env={}, capture_output=True, text=True, check=True).stderr
    assert statistics.count("Arena ") == heaps
