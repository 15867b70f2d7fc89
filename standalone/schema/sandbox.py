"""Rules that may take long are evaluated in a process of their own, which can be ended.

Owns which rules those are, that process, and how long it may take. The engine counts the turns of loops, but not what
one turn costs, and lets nobody else in this process go on meanwhile.
"""

from __future__ import annotations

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

from standalone.schema.errors import FieldError, format_path_with_keys, invalid
from standalone.schema.node import ABSENT
from standalone.schema.rules import RuleNode, compile_rules, evaluate_rules

BUDGET_S: Final = 2.0
OUT_OF_BUDGET: Final = "validation failed due to running out of cost budget, no further validation rules will be run"
START_TIMEOUT_S: Final = 30.0
MAX_MEMORY_BYTES: Final = 1024 * 1024 * 1024


def validate_rules(tree: RuleNode, obj: Any, old: Any) -> list[FieldError]:
    """Return a fault for each rule that does not hold, and one when it takes too long to find out.

    `old` is the object before the update, or ABSENT. Blocks; call it beside an event loop when `tree.may_take_long`.
    """
    if not tree.is_expensive or _encoded_size(obj) + _encoded_size(old) <= tree.max_inline_bytes:
        return list(evaluate_rules(tree, obj, old))
    errors = _WORKER.evaluate(tree, obj, old)
    return [invalid(format_path_with_keys(None), "object", OUT_OF_BUDGET)] if errors is None else errors


def _encoded_size(value: Any) -> int:
    return 0 if value is ABSENT else len(orjson.dumps(value, option=orjson.OPT_NON_STR_KEYS))


class _Worker:
    """The process: started when it is first needed, ended when a question takes too long."""

    def __init__(self) -> None:
        self._lock = Lock()
        self._process: subprocess.Popen[bytes] | None = None
        self._connection: Connection | None = None

    def evaluate(self, tree: RuleNode, obj: Any, old: Any) -> list[FieldError] | None:
        """Return what the process finds; None when it took longer or more memory than it may."""
        request = (_serialize_schema(tree), obj, old)
        with self._lock:
            was_running = self._process is not None
            try:
                try:
                    return self._send_request(request)
                except (EOFError, ConnectionError):
                    if not was_running:
                        raise
                    self.stop()  # somebody may have ended it for reasons of his own: that is not to this question's blame
                    return self._send_request(request)
            except (TimeoutError, EOFError, ConnectionError):
                self.stop()
                return None
            except BaseException:
                self.stop()  # the next answer would be to this question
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
        _receive(self._connection, START_TIMEOUT_S)  # it has compiled the rules
        errors: list[FieldError] = _receive(self._connection, BUDGET_S)
        return errors


def _start_process() -> tuple[subprocess.Popen[bytes], Connection]:
    """Start the process, which finds the same modules as this one, and is no concern of a terminal's Ctrl-C."""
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
    """Wait for an answer. Raises TimeoutError, EOFError and ConnectionError."""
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
    """Answer questions until nobody asks any more, or one takes too much memory.

    Who asked may be gone while a rule is evaluated, which then has its end, too.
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
