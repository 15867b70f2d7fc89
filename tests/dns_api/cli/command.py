"""Helpers that run `dns-api` in the test process or as a subprocess."""

import os
import queue
import re
import shlex
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import cache
from pathlib import Path
from typing import IO, Any

import yaml
from typer.main import get_command
from typer.testing import CliRunner

from dns_api.cli.main import build_app
from tools.fork import ForkedCommand

ROOT = Path(__file__).parents[3]
TIMEOUT_S = 60.0


@cache
def load_command(name: str) -> Any:
    """Return the CLI with one command loaded. Building it takes longer than running most commands."""
    return get_command(build_app(name))


def with_defaults(args: Sequence[str], defaults: Mapping[str, str]) -> list[str]:
    """Append each of the default options that `args` does not set, because an option cannot be repeated."""
    given = {each.partition("=")[0] for each in args}
    return [*args, *(f"{name}={value}" for name, value in defaults.items() if name not in given)]


def with_overrides(args: Sequence[str], overrides: Sequence[str]) -> list[str]:
    """Append options in place of those of the same name, which `args` must spell as one word, as the chart does."""

    def name_of(arg: str) -> str:
        return arg.partition("=")[0].replace("--no-", "--", 1)

    replaced = {name_of(each) for each in overrides if each.startswith("--")}
    return [*(each for each in args if name_of(each) not in replaced), *overrides]


def printed_restore(output: str) -> list[str]:
    """Return the arguments of the `dns-api restore` command that `zone delete` has printed."""
    (command,) = re.findall(r"`dns-api (restore .*)`", output)
    return shlex.split(command)


@dataclass(frozen=True, slots=True)
class Result:
    code: int
    stdout: str
    stderr: str
    output: str = field(default="", repr=False, compare=False)
    """Both streams, as a terminal shows them. Only a command that runs in this process has it."""


@dataclass(frozen=True, slots=True)
class Cli:
    """A CLI runner with a fixed environment. `namespace`, if set, is the default of `-n`."""

    environment: Mapping[str, str]
    namespace: str | None = None

    def in_namespace(self, namespace: str) -> Cli:
        return replace(self, namespace=namespace)

    def run(self, *args: str, stdin: str | bytes | None = None) -> Result:
        """Run a command in this process."""
        code = 0
        with CliRunner().isolation(input=stdin, env=dict(self.environment)) as (stdout, stderr, output):
            try:
                load_command(args[0]).main(self._arguments(args), prog_name="dns-api")
            except SystemExit as exiting:
                code = int(exiting.code or 0)
            sys.stdout.flush()
            sys.stderr.flush()
            return Result(code, stdout.getvalue().decode(), stderr.getvalue().decode(), output.getvalue().decode())

    def ok(self, *args: str, stdin: str | bytes | None = None) -> str:
        """Assert that the command succeeds and return its stdout."""
        result = self.run(*args, stdin=stdin)
        assert result.code == 0, f"{args}: {result}"
        return result.stdout

    def fails(self, *args: str, stdin: str | None = None, code: int = 1) -> str:
        """Assert that the command fails without a traceback and return its stderr."""
        result = self.run(*args, stdin=stdin)
        assert result.code == code, f"{args}: {result}"
        assert "Traceback" not in result.stderr
        return result.stderr

    def object(self, *args: str) -> Any:
        """Return the parsed output of `get … -o yaml`."""
        return yaml.safe_load(self.ok("get", *args, "-o", "yaml"))

    @contextmanager
    def spawn(self, *args: str) -> Iterator[Process]:
        with spawn(*self._arguments(args), environment=self.environment) as process:
            yield process

    def _arguments(self, args: tuple[str, ...]) -> list[str]:
        names_one = any(each.partition("=")[0] in ("-n", "--namespace") for each in args)
        return [*args, "-n", self.namespace] if self.namespace and not names_one else list(args)


class Process:
    """A CLI subprocess with buffered stdout and stderr."""

    def __init__(self, process: ForkedCommand | subprocess.Popen[str]) -> None:
        self._process = process
        self.stdout = LineReader(process.stdout)
        self.stderr = LineReader(process.stderr)

    @property
    def pid(self) -> int:
        return self._process.pid

    @property
    def running(self) -> bool:
        return self._process.poll() is None

    def send_signal(self, number: int) -> None:
        self._process.send_signal(number)

    def wait(self) -> int:
        code = self._process.wait(TIMEOUT_S)
        self.stdout.close()
        self.stderr.close()
        return code

    def stop(self) -> None:
        """Terminate the process, killing it if it does not exit in time."""
        if self.running:
            self._process.terminate()
            try:
                self._process.wait(TIMEOUT_S)
            except subprocess.TimeoutExpired:
                self._process.kill()
        self.wait()


class LineReader:
    """A reader that drains a pipe in a background thread."""

    def __init__(self, pipe: IO[str] | None) -> None:
        assert pipe is not None
        self._pipe = pipe
        self._lines: queue.SimpleQueue[str | None] = queue.SimpleQueue()
        self.seen: list[str] = []
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def read_until(self, text: str) -> str:
        """Return the next line that contains `text`. Fails on timeout or EOF."""
        deadline = time.monotonic() + TIMEOUT_S
        while True:
            try:
                line = self._lines.get(timeout=max(0.0, deadline - time.monotonic()))
            except queue.Empty:
                raise AssertionError(f"timed out waiting for {text!r}; output: {self.seen}") from None
            if line is None:
                raise AssertionError(f"EOF before {text!r}; output: {self.seen}")
            self.seen.append(line)
            if text in line:
                return line

    def read_all(self) -> str:
        """Return the full output of a process that has exited."""
        self.close()
        while not self._lines.empty():
            line = self._lines.get()
            self.seen += [] if line is None else [line]
        return "\n".join(self.seen)

    def close(self) -> None:
        self._reader.join(TIMEOUT_S)
        self._pipe.close()

    def _read(self) -> None:
        for line in self._pipe:
            self._lines.put(line.rstrip("\n"))
        self._lines.put(None)


@contextmanager
def spawn(*args: str, environment: Mapping[str, str], folder: Path = ROOT) -> Iterator[Process]:
    """Start a CLI subprocess and stop it when the context exits."""
    inherited = {name: value for name, value in os.environ.items() if name not in ("KUBECONFIG", "HOME")}
    process = Process(
        ForkedCommand(
            [sys.executable, "-m", "dns_api.cli.main", *args],
            cwd=folder,
            env={**inherited, "PYTHONPATH": str(ROOT), **environment},
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )
    )
    try:
        yield process
    except AssertionError as error:
        process.stop()
        error.add_note(f"Standard error of the process:\n{process.stderr.read_all()}")
        raise
    finally:
        process.stop()


def run_process(*args: str, environment: Mapping[str, str], folder: Path = ROOT) -> Result:
    """Run a CLI subprocess to completion."""
    with spawn(*args, environment=environment, folder=folder) as process:
        code = process.wait()
        return Result(code, process.stdout.read_all(), process.stderr.read_all())


def write_kubeconfig(path: Path, server: str = "http://127.0.0.1:1", **more: Any) -> Path:
    content = {
        "current-context": "here",
        "contexts": [{"name": "here", "context": {"cluster": "c", "user": "u", "namespace": "team"}}],
        "clusters": [{"name": "c", "cluster": {"server": server}}],
        "users": [{"name": "u", "user": {}}],
        **more,
    }
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(yaml.safe_dump(content), encoding="utf-8")
    path.chmod(0o600)
    return path


def run_import(*arguments: str | Path) -> Result:
    return Cli({}).run("zone", "import", *map(str, arguments))


def documents(result: Result) -> list[dict[str, Any]]:
    return list(yaml.safe_load_all(result.stdout))
