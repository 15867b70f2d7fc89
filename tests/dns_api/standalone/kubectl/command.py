"""Subprocess helpers for kubectl and Helm."""

import json
import os
import selectors
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import IO, Any

from tools.process import GO_ENV

TIMEOUT_S = 90.0


@dataclass(frozen=True, slots=True)
class Result:
    """A command's exit code and output."""

    code: int
    stdout: str
    stderr: str


@dataclass(frozen=True, slots=True)
class Command:
    """A program with an isolated home directory and an optional `--namespace` argument."""

    program: Path
    home: Path
    namespace: str | None = None

    def with_namespace(self, namespace: str) -> Command:
        return replace(self, namespace=namespace)

    def run(self, *arguments: str, stdin: str | None = None, environment: dict[str, str] | None = None) -> Result:
        done = subprocess.run(
            self._build_argv(arguments),
            env=self._environment(environment),
            input="" if stdin is None else stdin,
            capture_output=True,
            text=True,
            timeout=TIMEOUT_S,
            check=False,
        )
        return Result(done.returncode, done.stdout, done.stderr)

    def ok(self, *arguments: str, stdin: str | None = None, environment: dict[str, str] | None = None) -> str:
        """Run the command, assert that it succeeds with empty stderr, and return stdout."""
        result = self.run(*arguments, stdin=stdin, environment=environment)
        assert (result.code, result.stderr) == (0, ""), f"{' '.join(arguments)}: {result}"
        return result.stdout

    def fails(self, *arguments: str, stdin: str | None = None, code: int = 1) -> str:
        """Run the command, assert that it exits with `code`, and return stderr."""
        result = self.run(*arguments, stdin=stdin)
        assert result.code == code, f"{' '.join(arguments)}: {result}"
        return result.stderr

    def json(self, *arguments: str) -> Any:
        return json.loads(self.ok(*arguments, "-o", "json"))

    @contextmanager
    def stream(self, *arguments: str) -> Iterator[LineReader]:
        """Run the command in the background and yield its output. The process is stopped on exit."""
        process = subprocess.Popen(
            self._build_argv(arguments),
            env=self._environment(None),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )
        assert process.stdout is not None
        try:
            with process.stdout as output:
                yield LineReader(process, output)
                process.terminate()
        finally:
            process.kill()
            process.wait(TIMEOUT_S)

    def _build_argv(self, arguments: tuple[str, ...]) -> list[str]:
        scope = () if self.namespace is None else ("--namespace", self.namespace)
        return [str(self.program), *scope, *arguments]

    def _environment(self, extra: dict[str, str] | None) -> dict[str, str]:
        """Build an environment without the user's configuration, caches or proxies."""
        own = {"HOME": str(self.home), "KUBECONFIG": str(self.home / "kubeconfig"), "PATH": os.environ["PATH"]}
        return own | GO_ENV | (extra or {})


class LineReader:
    """A line reader with timeouts for a running process."""

    def __init__(self, process: subprocess.Popen[bytes], output: IO[bytes]) -> None:
        self._process = process
        self._output = output
        self._buffer = b""
        self.seen: list[str] = []

    def wait_for_line(self, predicate: Callable[[str], bool]) -> str:
        """Return the next line that matches `predicate`, or fail after TIMEOUT_S."""
        deadline = time.monotonic() + TIMEOUT_S
        with selectors.DefaultSelector() as selector:
            selector.register(self._output, selectors.EVENT_READ)
            while time.monotonic() < deadline:
                line = self._next_line()
                if line is not None:
                    self.seen.append(line)
                    if predicate(line):
                        return line
                elif selector.select(timeout=0.5):
                    part = os.read(self._output.fileno(), 65536)
                    assert part, f"process exited early; output: {self.seen} {self._buffer!r}"
                    self._buffer += part
        raise AssertionError(f"timed out waiting for a matching line; output: {self.seen} {self._buffer!r}")

    def wait_for_exit(self) -> int:
        """Wait for the process to exit and return its exit code."""
        return self._process.wait(TIMEOUT_S)

    def _next_line(self) -> str | None:
        line, separator, rest = self._buffer.partition(b"\n")
        if not separator:
            return None
        self._buffer = rest
        return line.decode()
