"""Run and time `dns-api zone import --apply`."""

import subprocess
import time

from bench.dns_zone import write_large_zone
from bench.standalone_process import COMMAND, StandaloneProcess
from bench.usage import wait_until_idle


def import_zone(up: StandaloneProcess, records: int) -> float:
    """Import A records named h0, h1 and so on. Return the seconds that it took, once `dns-api up` is idle again.

    The command waits until the records are served, and compares the answers.
    """
    write_large_zone(zone := up.directory / "zone", records)
    options = ("--apply", "--strict", "--timeout=10m", f"--kubeconfig={up.kubeconfig}")
    command = (*COMMAND, "zone", "import", str(zone), *options)
    started_s = time.perf_counter()
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    elapsed_s = time.perf_counter() - started_s
    if result.returncode:
        raise RuntimeError(f"the import exited with {result.returncode}: {result.stderr[-1000:]}")
    wait_until_idle(up.process.pid)
    return elapsed_s
