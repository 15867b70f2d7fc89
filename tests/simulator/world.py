"""Simulated processes on one thread, with one virtual clock and one seed.

The world runs only while a test waits: in `run_until`, in a blocking DNS query or in a CLI command. Time jumps ahead
whenever no process has work.
"""

import asyncio
import contextvars
import importlib
import os
import pickle
import shutil
import signal
import socket
import sys
from collections.abc import Callable, Coroutine, Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from ipaddress import ip_address
from math import inf
from pathlib import Path
from random import Random
from typing import Any, Final, cast
from unittest.mock import patch

import structlog

from lib.base import system
from server.plane.factory import PURE_PYTHON_ENV
from tests.simulator.loop import SimulatedLoop
from tests.simulator.network import BlockingSocket, Network, VirtualDatagrams, VirtualSocket

EPOCH_S: Final = 1_767_225_600.0
"""The Unix time at which the monotonic clock is zero: 2026-01-01."""
STEP_S: Final = 0.00002
"""The time that one iteration of the event loops takes, so that a task which only yields cannot stop the clock."""
TIMEOUT_S: Final = 120.0
LOOPBACK: Final = "127.0.0.1"


@dataclass(frozen=True, slots=True)
class LogEntry:
    at_s: float
    process: str
    level: str
    message: str
    fields: dict[str, Any]

    def __str__(self) -> str:
        fields = " ".join(f"{name}={value}" for name, value in self.fields.items())
        return f"{self.at_s:.3f} {self.process} [{self.level}] {self.message} {fields}"


class Process:
    """An event loop with its sockets, and optionally a directory that survives `kill`.

    Attributes:
        is_paused: Set it to stop the process, as SIGSTOP does. Its sockets keep receiving.
        main: The task that `World.spawn` started. The process ends with it.
    """

    def __init__(self, world: World, name: str, address: str = LOOPBACK, disk: Path | None = None) -> None:
        self.world = world
        self.name = name
        self.address = address
        self.sockets: dict[int, VirtualSocket] = {}
        self.readable: dict[int, None] = {}
        self.is_paused = False
        self.is_dead = False
        self.is_running = False
        self.main: asyncio.Task[Any] | None = None
        self.children: list[Process] = []
        self._disk = disk
        self.skipped_s = 0.0
        self.loop = SimulatedLoop(self)
        self.loop.set_exception_handler(self._log_exception)
        world.processes.append(self)

    def __repr__(self) -> str:
        return f"<process {self.name}>"

    @property
    def has_ended(self) -> bool:
        return self.loop.is_closed()

    def monotonic(self) -> float:
        return self.world.now + self.skipped_s

    def source_address(self, destination: str) -> str:
        if ip_address(destination).version == 6:
            return "::1"
        return LOOPBACK if ip_address(destination).is_loopback else self.address

    def start_task[T](
        self, work: Coroutine[Any, Any, T], context: contextvars.Context | None = None
    ) -> asyncio.Task[T]:
        return self.loop.create_task(work, context=contextvars.Context() if context is None else context)

    def run[T](self, work: Coroutine[Any, Any, T], timeout_s: float = inf) -> T:
        """Run the world until `work` has finished in this process, and return its result."""
        task = self.start_task(work)
        assert self.world.run_until(task.done, timeout_s), f"{work} did not finish within {timeout_s:g} s"
        return task.result()

    def send_signal(self, number: int) -> None:
        self.loop.call_soon(self.loop.signal_handlers[number])

    def stop(self) -> None:
        """Send SIGTERM, or cancel the main task if there is no handler. Wait for the end, and raise its error."""
        if self.main is None or self.is_dead:
            return
        self.is_paused = False
        if not self.main.done():
            self.loop.call_soon(self.loop.signal_handlers.get(signal.SIGTERM, self.main.cancel))
        assert self.world.run_until(lambda: self.has_ended, TIMEOUT_S), f"{self.name} did not stop"
        if not self.main.cancelled():
            self.main.result()

    def kill(self) -> None:
        """End the process at once, as SIGKILL does. It can be called at any point, also by the process itself."""
        if self.is_dead or self.has_ended:
            return
        for sock in list(self.sockets.values()):
            sock.close()
        self.is_dead = True
        if self._disk is not None and self._disk.exists():
            shutil.copytree(self._disk, self._crash_image)
        for child in self.children:
            child.kill()
        if not self.is_running:
            self.clean_up()

    @property
    def _crash_image(self) -> Path:
        assert self._disk is not None
        return self._disk.with_name(f"{self._disk.name}.crash")

    def step(self) -> None:
        """Run one iteration of the event loop."""
        world, loop = self.world, self.loop
        outer_process, outer_loop, outer_hooks = world.current, asyncio._get_running_loop(), sys.get_asyncgen_hooks()
        # Since Python 3.14, a thread has one current task, however many loops it runs.
        outer_task = asyncio.current_task() if outer_loop is not None else None
        if outer_task is not None:
            asyncio._leave_task(outer_task.get_loop(), outer_task)
        world.current, self.is_running = self, True
        asyncio._set_running_loop(loop)
        sys.set_asyncgen_hooks(loop._asyncgen_firstiter_hook, loop._asyncgen_finalizer_hook)
        try:
            loop.step()
        finally:
            world.current, self.is_running = outer_process, False
            asyncio._set_running_loop(outer_loop)
            sys.set_asyncgen_hooks(*outer_hooks)
            if outer_task is not None:
                asyncio._enter_task(outer_task.get_loop(), outer_task)

    def clean_up(self) -> None:
        """Cancel the remaining tasks and close the loop. Nothing that a killed process does meanwhile has an effect."""
        self._finish_tasks()
        self.start_task(self.loop.shutdown_asyncgens())
        self._run_alone()
        self.loop.close()
        if self.is_dead and self._disk is not None and self._crash_image.exists():
            shutil.rmtree(self._disk)
            self._crash_image.rename(self._disk)

    def _finish_tasks(self) -> None:
        while tasks := sorted(asyncio.all_tasks(self.loop), key=hash):
            for task in tasks:
                task.cancel()
            self._run_alone()

    def _run_alone(self) -> None:
        """Run this process, on a clock of its own, until its tasks have ended or seem stuck."""
        deadline = self.monotonic() + TIMEOUT_S
        while self.monotonic() < deadline:
            if self.loop.has_work():
                self.step()
            elif asyncio.all_tasks(self.loop):
                self.skipped_s += min(self.loop.next_timer(), deadline) - self.monotonic()
            else:
                return
            self.skipped_s += STEP_S

    def remove(self) -> None:
        for sock in list(self.sockets.values()):
            sock.close()
        if self in self.world.processes:
            self.world.processes.remove(self)

    def _log_exception(self, _: object, context: dict[str, Any]) -> None:
        self.world.record(self, "error", context["message"], {"exception": repr(context.get("exception"))})


class SimulatedChild:
    """A process that has the name and address of its parent, and is killed with it."""

    def __init__(self, parent: Process, module: str) -> None:
        self._parent = parent
        self._serve = importlib.import_module(module).serve
        self._process = Process(parent.world, parent.name, parent.address)
        parent.children.append(self._process)

    def begin(self, settings: object) -> socket.socket:
        ours, theirs = (
            VirtualSocket(each, socket.AF_UNIX, socket.SOCK_STREAM) for each in (self._parent, self._process)
        )
        ours.pair_with(theirs)
        self._process.main = self._process.start_task(self._serve(pickle.loads(pickle.dumps(settings)), theirs))
        return cast(socket.socket, ours)

    def end(self) -> int:
        self._process.kill()
        self._parent.children.remove(self._process)
        return -signal.SIGKILL


class World(system.System):
    """The operating system of simulated processes. Use it inside `activated()`.

    Attributes:
        now: The monotonic time in seconds.
        propagation_s: What waits allow in addition to their timeout, because a provider is slow to confirm changes.
        wall_offset_s: The error of the wall clock. Change it to make that clock jump.
        scheduler: The randomness that orders processes and packets.
        tester: The process of the code that is outside all others.
    """

    def __init__(self, seed: int = 0) -> None:
        self.now = 1000.0
        self.wall_offset_s = 0.0
        self.propagation_s = 0.0
        self.scheduler = Random(f"scheduler {seed}")
        self.network = Network(self)
        self.processes: list[Process] = []
        self.log: list[LogEntry] = []
        self.tester = self.current = Process(self, "tester")
        self._start_service: Callable[[Coroutine[Any, Any, None]], object] | None = None
        entropy = Random(f"entropy {seed}")
        self.random = entropy.random
        self.token_bytes = entropy.randbytes
        self.monotonic = lambda: self.current.monotonic()
        self.time = lambda: EPOCH_S + self.wall_offset_s + self.now
        self.cpu_time = lambda: 0.0

    # The interface of the product

    def boot_time(self) -> float:
        return self.monotonic()

    def open_socket(self, family: socket.AddressFamily, kind: socket.SocketKind) -> socket.socket:
        return cast(socket.socket, VirtualSocket(self.current, family, kind))

    def open_datagrams(self, sock: socket.socket) -> Any:
        return VirtualDatagrams(cast(VirtualSocket, sock))

    def start_child(self, module: str) -> SimulatedChild:
        return SimulatedChild(self.current, module)

    def run[T](self, main: Coroutine[Any, Any, T]) -> T:
        """Run a command in a process of its own. Like `asyncio.run`, it sees the context variables of the caller."""
        process = Process(self, "command", LOOPBACK, None)
        process.main = process.start_task(main, contextvars.copy_context())
        self.run_until(lambda: process.has_ended)
        return cast(T, process.main.result())

    def serve(self, main: Callable[[], Coroutine[Any, Any, None]], prepare: Callable[[], None]) -> None:
        """Start a service and return at once. It shares the interpreter with others, so `prepare` does not apply."""
        assert self._start_service is not None, "start services with World.spawn_command"
        self._start_service(main())

    # Processes

    def spawn(
        self, name: str, main: Coroutine[Any, Any, Any], *, address: str = LOOPBACK, disk: Path | None = None
    ) -> Process:
        process = Process(self, name, address, disk)
        process.main = process.start_task(main)
        return process

    def spawn_command(self, name: str, command: Callable[[], object], *, disk: Path | None = None) -> Process:
        """Call a command that ends in `system.serve`, and return the process of its service."""
        started: list[Process] = []
        self._start_service = lambda main: started.append(self.spawn(name, main, disk=disk))
        try:
            command()
        finally:
            self._start_service = None
        (process,) = started
        return process

    def new_event_loop(self) -> SimulatedLoop:
        """Return a loop for `asyncio.Runner`. Like any loop, it runs only during a call."""
        process = Process(self, "test")
        process.is_paused = True
        return process.loop

    # Time

    def run_until(self, is_done: Callable[[], object], timeout_s: float = inf) -> bool:
        """Run the processes until `is_done()`, which is called very often. Return False after `timeout_s`."""
        deadline = self.now + timeout_s
        while not is_done():
            if self.now >= deadline:
                return False
            self._step(deadline)
        return True

    def sleep(self, duration_s: float) -> None:
        self.run_until(lambda: False, duration_s)

    def poll_until(self, is_done: Callable[[], object], what: object, timeout_s: float = TIMEOUT_S) -> None:
        """Wait for a condition that needs requests to check. Raises AssertionError, which describes `what`.

        If `what` is a function, it is called at the timeout.
        """
        timeout_s += self.propagation_s
        deadline, interval_s = self.now + timeout_s, 0.05
        while not is_done():
            assert self.now < deadline, (
                f"timed out after {timeout_s:g} s waiting for {what() if callable(what) else what}"
            )
            self.sleep(interval_s)
            interval_s = min(2 * interval_s, 5.0)

    def suspend(self, duration_s: float) -> None:
        """Let time pass while no process runs. Unlike `sleep`, a month costs no more than a second."""
        self.now += duration_s

    def _step(self, deadline: float) -> None:
        self.network.deliver_due_packets()
        awake = [each for each in self.processes if not each.is_paused and not each.is_running]
        busy = [each for each in awake if each.loop.has_work()]
        if not busy:
            due = min(deadline, self.network.next_arrival(), *[each.loop.next_timer() for each in awake])
            assert due < inf, "deadlock: no process has work or a timer"
            self.now = max(self.now, due)
            return
        self.scheduler.shuffle(busy)
        for process in busy:
            if process.is_paused or process.has_ended:  # An earlier process can have triggered a fault.
                continue
            process.step()
            if process.is_dead or (process.main is not None and process.main.done()):
                process.clean_up()
        self.now += STEP_S

    # Activation

    @contextmanager
    def activated(self) -> Iterator[World]:
        """Replace the operating system for the product and its libraries, and capture the log."""
        with ExitStack() as stack:
            stack.enter_context(system.replaced_by(self))
            # The Rust data plane has real threads and a real clock.
            stack.enter_context(patch.dict(os.environ, {PURE_PYTHON_ENV: "1"}))
            stack.enter_context(patch("dns.query.socket_factory", self._open_blocking_socket))
            stack.enter_context(patch("dns.entropy.random_16", lambda: int.from_bytes(self.token_bytes(2))))
            for module in ("dns.message", "dns.renderer", "dns.dnssec"):  # They read the clock for signatures.
                stack.enter_context(patch(f"{module}.time", system))
            # HTTP clients read the clock to decide whether to reuse a connection.
            stack.enter_context(patch("aiohttp.connector.monotonic", system.monotonic))
            stack.enter_context(patch("httpcore._async.http11.time", system))
            stack.enter_context(patch("tools.polling.time", self))
            stack.callback(structlog.configure, **structlog.get_config())
            structlog.configure(
                processors=[_drop_debug_log, structlog.processors.format_exc_info, self._capture_log],
                # A processor drops debug entries, so that `structlog.testing.capture_logs` still sees them.
                wrapper_class=structlog.make_filtering_bound_logger("debug"),
            )
            yield self

    def close(self) -> None:
        """Kill the remaining processes. The world must be activated."""
        for process in reversed(list(self.processes)):
            process.kill()

    def _open_blocking_socket(self, family: int, kind: int, _: int) -> BlockingSocket:
        return BlockingSocket(self.current, family, kind)

    def _capture_log(self, _: object, level: str, event: Any) -> Any:
        self.record(self.current, level, event.pop("event"), event)
        raise structlog.DropEvent

    def record(self, process: Process, level: str, message: str, fields: dict[str, Any]) -> None:
        if not process.is_dead:
            self.log.append(LogEntry(self.now, process.name, level, message, fields))

    def logged_errors(self, process: str | None = None) -> str:
        """Return the errors and tracebacks that the processes of one name have logged, or else all."""
        errors = [each for each in self.log if each.level == "error" or "exception" in each.fields]
        return "\n".join(str(each) for each in errors if process in (None, each.process))


def _drop_debug_log(_: object, level: str, event: Any) -> Any:
    if level == "debug":
        raise structlog.DropEvent
    return event


def active_world() -> World | None:
    """Return the world that has replaced the operating system, if one has."""
    return system._current if isinstance(system._current, World) else None


@contextmanager
def simulate(seed: int = 0) -> Iterator[World]:
    """Run a new world until the block ends."""
    with World(seed).activated() as world, closing(world):
        yield world
