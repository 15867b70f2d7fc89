"""Output and input arrive whole through pipes that the parent process has made non-blocking."""

import fcntl
import os
import select
import subprocess
import sys
import termios
from pathlib import Path

import pytest

from tests.dns_api.cli.command import ROOT, TIMEOUT_S, Cli
from tools.polling import poll_until

pytestmark = [pytest.mark.slow, pytest.mark.real_process]

IMPORT = [sys.executable, "-m", "dns_api", "zone", "import"]
HEADER = "$ORIGIN a.example.\n$TTL 60\n@ SOA ns h 1 2 3 4 5\n@ NS ns.other.example.\n"


@pytest.mark.parametrize("unbuffered", ["1", ""])
@pytest.mark.parametrize(("stream", "line"), [("stdout", "h{} A 192.0.2.1\n"), ("stderr", "h{} A mistake\n")])
def test_output_waits_for_a_slow_reader(tmp_path: Path, unbuffered: str, stream: str, line: str) -> None:
    file = tmp_path / "a.zone"
    file.write_text(HEADER + "".join(map(line.format, range(200))))
    expected = Cli({}).run("zone", "import", str(file))
    reading, writing = os.pipe()
    capacity = fcntl.fcntl(writing, fcntl.F_SETPIPE_SZ, 4096)
    assert len(getattr(expected, stream)) > capacity
    os.set_blocking(writing, False)

    streams = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL, stream: writing}
    environment = os.environ | {"PYTHONUNBUFFERED": unbuffered}
    with subprocess.Popen([*IMPORT, file], cwd=ROOT, env=environment, **streams) as process, open(reading) as pipe:
        poll_until(lambda: not select.select([], [writing], [], 0)[1], "a full pipe")
        assert not os.get_blocking(writing)
        os.close(writing)
        assert pipe.read() == getattr(expected, stream)
        assert process.wait(TIMEOUT_S) == expected.code


def test_input_waits_for_a_slow_writer() -> None:
    reading, writing = os.pipe()
    os.set_blocking(reading, False)
    os.write(writing, HEADER.encode())
    with subprocess.Popen([*IMPORT, "-"], cwd=ROOT, stdin=reading, stdout=subprocess.PIPE, text=True) as process:
        with open(writing, "w") as pipe:
            poll_until(lambda: not any(fcntl.ioctl(reading, termios.FIONREAD, bytes(4))), "an empty pipe")
            pipe.write("late A 192.0.2.1\n")
        assert "name: late" in process.communicate(timeout=TIMEOUT_S)[0]
    os.close(reading)
