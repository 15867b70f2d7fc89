"""Evaluation of expensive CEL rules in a subprocess with time and memory limits.

The CEL runtime limits loop iterations but not their cost, and it holds the GIL, so a thread is not enough.
"""

import atexit
import os
import pickle
import resource
import signal
import subprocess
import sys
from contextlib import suppress
from functools import lru_cache
from math import ceil
from multiprocessing.connection import Connection, Pipe
from threading import Lock
from typing import Any, Final

import orjson

from dns_api.standalone.schema.errors import FieldError, format_path_with_keys, invalid
from dns_api.standalone.schema.node import ABSENT
from dns_api.standalone.schema.rules import RuleNode, compile_rules, evaluate_rules

BUDGET_S: Final = 2.0
OUT_OF_BUDGET: Final = "validation failed due to running out of cost budget, no further validation rules will be run"
START_TIMEOUT_S: Final = 30.0
MAX_MEMORY_BYTES: Final = 1024 * 1024 * 1024


def validate_rules(tree: RuleNode, obj: Any, old: Any) -> list[FieldError]:
    """Return an error for each failed rule, or a single error if evaluation exceeds its budget.

    `old` is the stored object, or ABSENT. This blocks, so call it in a thread if `tree.is_expensive`.
    """
    if not tree.is_expensive or _encoded_size(obj) + _encoded_size(old) <= tree.max_inline_bytes:
        return list(evaluate_rules(tree, obj, old))
    errors = _WORKER.evaluate(tree, obj, old)
    return [invalid(format_path_with_keys(None), "object", OUT_OF_BUDGET)] if errors is None else errors


def _encoded_size(value: Any) -> int:
    return 0 if value is ABSENT else len(orjson.dumps(value, option=orjson.OPT_NON_STR_KEYS))


class _Worker:
    """The evaluation subprocess, which starts on first use and is killed on timeout."""

    def __init__(self) -> None:
        self._lock = Lock()
        self._process: subprocess.Popen[bytes] | None = None
        self._connection: Connection | None = None

    def evaluate(self, tree: RuleNode, obj: Any, old: Any) -> list[FieldError] | None:
        """Return the validation errors, or None if the subprocess exceeds its time or memory limit."""
        request = (_serialize_schema(tree), obj, old)
        with self._lock:
            was_running = self._process is not None
            try:
                try:
                    return self._send_request(request)
                except EOFError, ConnectionError:
                    if not was_running:
                        raise
                    self.stop()  # The subprocess may have been killed while idle, so retry once.
                    return self._send_request(request)
            except TimeoutError, EOFError, ConnectionError:
                self.stop()
                return None
            except BaseException:
                self.stop()  # Otherwise the next request would receive this one's response.
                raise

    def stop(self) -> None:
        process, self._process = self._process, None
        connection, self._connection = self._connection, None
        if connection is not None:
            connection.close()
        if process is not None:
            process.kill()
            process.wait()

    def _send_request(self, request: tuple[bytes, Any, Any]) -> list[FieldError]:
        if self._connection is None:
            self._process, self._connection = _start_process()
        self._connection.send(request)
        _receive(self._connection, START_TIMEOUT_S)  # Wait for compilation, which is not part of the budget.
        errors: list[FieldError] = _receive(self._connection, BUDGET_S)
        return errors


def _start_process() -> tuple[subprocess.Popen[bytes], Connection]:
    """Start the subprocess in its own process group, so that it does not receive the terminal's Ctrl-C."""
    parent_end, child_end = Pipe()
    with child_end:
        process = subprocess.Popen(
            [sys.executable, "-P", "-m", __name__, str(child_end.fileno())],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            pass_fds=[child_end.fileno()],
            env=os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)},
            process_group=0,
        )
    return process, parent_end


def _receive(connection: Connection, timeout_s: float) -> Any:
    """Wait for a message. Raises TimeoutError, EOFError or ConnectionError."""
    if not connection.poll(timeout_s):
        raise TimeoutError
    return connection.recv()


_WORKER: Final = _Worker()
atexit.register(_WORKER.stop)


@lru_cache(maxsize=256)
def _serialize_schema(tree: RuleNode) -> bytes:
    return pickle.dumps(tree.node)


@lru_cache(maxsize=64)
def _compile_schema(schema: bytes) -> RuleNode:
    return compile_rules(pickle.loads(schema), "")


def _serve(connection: Connection) -> None:
    """Handle requests until the connection closes or memory runs out.

    The alarm stops a long evaluation even if the parent process has died.
    """
    resource.setrlimit(resource.RLIMIT_AS, (MAX_MEMORY_BYTES, MAX_MEMORY_BYTES))
    with suppress(EOFError, ConnectionError, MemoryError):
        while True:
            schema, obj, old = connection.recv()
            tree = _compile_schema(schema)
            connection.send(None)
            signal.alarm(ceil(BUDGET_S) + 1)
            connection.send(list(evaluate_rules(tree, obj, old)))
            signal.alarm(0)


if __name__ == "__main__":
    _serve(Connection(int(sys.argv[1])))
