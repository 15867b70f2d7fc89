"""Tests for the non-blocking log stream."""

import os
from pathlib import Path
from types import SimpleNamespace

import pytest

from lib.base.log_stream import NonBlockingStream


def test_lines_are_dropped_and_counted_when_the_pipe_is_full() -> None:
    reading, writing = os.pipe()
    stream, lines = NonBlockingStream(writing), [f"{number:05} {'x' * 90}\n" for number in range(2000)]
    for line in lines:
        stream.write(line)
    received = os.read(reading, 1_000_000).decode().splitlines(keepends=True)
    assert 0 < len(received) < len(lines)
    assert received == lines[: len(received)]
    stream.write("again\n")
    assert os.read(reading, 1000).decode() == f"{len(lines) - len(received)} log lines were dropped\nagain\n"
    os.close(reading)
    stream.write("the reader is closed\n")
    os.close(writing)


def test_total_wait_for_a_slow_reader_is_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    reading, writing = os.pipe()
    stream = NonBlockingStream(writing)
    poller, waited_s = stream._poller, 0.0

    def poll(timeout_ms: float) -> list[tuple[int, int]]:
        nonlocal waited_s
        waited_s += timeout_ms / 1000
        return poller.poll(0)

    monkeypatch.setattr(stream, "_poller", SimpleNamespace(poll=poll))
    monkeypatch.setattr("lib.base.log_stream.time", SimpleNamespace(monotonic=lambda: waited_s))
    for _ in range(40):
        stream.write("x" * 100_000 + "\n")
        os.read(reading, 8192)
    assert 0 < waited_s < 0.1
    os.close(reading)
    os.close(writing)


def test_truncated_line_is_terminated_before_the_next() -> None:
    reading, writing = os.pipe()
    stream = NonBlockingStream(writing)
    stream.write("x" * 1_000_000 + "\n")
    assert set(os.read(reading, 1_000_000)) == {ord("x")}
    stream.write("next\n")
    assert os.read(reading, 1000) == b"\nnext\n"
    os.close(reading)
    os.close(writing)


def test_regular_file_receives_all_output(tmp_path: Path) -> None:
    with (tmp_path / "log").open("wb") as file:
        NonBlockingStream(file.fileno()).write("x" * 1_000_000 + "\n")
    assert (tmp_path / "log").stat().st_size == 1_000_001
