"""Tests for the logging setup."""

from __future__ import annotations

import json
import os
import subprocess
import sys

PROGRAM = """
import logging
from cli.run.logs import LogFormat, LogLevel, configure_logging
configure_logging(log_format=LogFormat.JSON, level=LogLevel.INFO)
for _ in range(3000):
    logging.getLogger("library").warning("hear %s", "this")
"""


def test_library_logs_use_the_configured_format_and_do_not_block() -> None:
    reading, writing = os.pipe()
    subprocess.run([sys.executable, "-c", PROGRAM], stderr=writing, check=True, timeout=60)
    os.close(writing)
    line = json.loads(os.read(reading, 1_000_000).splitlines()[0])
    os.close(reading)
    assert (line["event"], line["level"]) == ("hear this", "warning")
