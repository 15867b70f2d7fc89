"""Zone loader for external conformance suites: `conformance_load.py PORT FILE...`.

It stops any previous server on 127.0.0.1:PORT and, if files are given, starts one that serves them. It exits with
0 once the server answers, or prints the error and exits with 1. State is kept under $CONF_STATE or the temporary
directory.
"""

import os
import select
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
START_TIMEOUT_S = 60.0
STOP_TIMEOUT_S = 10.0


def main(port: int, files: list[str]) -> int:
    state = Path(os.environ.get("CONF_STATE") or tempfile.gettempdir()) / f"dns-api-conformance-{port}"
    state.mkdir(parents=True, exist_ok=True)
    pid_file = state / "pid"
    _stop(pid_file)
    return _start(port, files, state, pid_file) if files else 0


def _start(port: int, files: list[str], state: Path, pid_file: Path) -> int:
    ready, ready_write = os.pipe()
    command = [
        sys.executable,
        "-m",
        "dns_api.cli.main",
        "server",
        "--listen",
        f"127.0.0.1:{port}",
        "--ready-fd",
        str(ready_write),
    ]
    for file in files:
        command += ["--zonefile", str(Path(file).resolve())]
    log = state / "log"
    with log.open("w") as output:
        server = subprocess.Popen(
            command,
            cwd=ROOT,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            pass_fds=(ready_write,),
            start_new_session=True,
        )
    os.close(ready_write)
    pid_file.write_text(str(server.pid))
    readable, _, _ = select.select([ready], [], [], START_TIMEOUT_S)
    if readable and os.read(ready, 1):
        return 0
    print(log.read_text()[-2000:], file=sys.stderr)
    return 1


def _stop(pid_file: Path) -> None:
    """Stop the previous server, if there is one."""
    if not pid_file.exists():
        return
    pid = int(pid_file.read_text())
    for signum in (signal.SIGTERM, signal.SIGKILL):
        if _is_server(pid):
            os.kill(pid, signum)
        deadline = time.monotonic() + STOP_TIMEOUT_S
        while _is_server(pid) and time.monotonic() < deadline:
            time.sleep(0.01)


def _is_server(pid: int) -> bool:
    """Return whether the server is running. Its PID may have been reused."""
    try:
        return b"--ready-fd" in Path(f"/proc/{pid}/cmdline").read_bytes()
    except OSError:
        return False


if __name__ == "__main__":
    raise SystemExit(main(int(sys.argv[1]), sys.argv[2:]))
