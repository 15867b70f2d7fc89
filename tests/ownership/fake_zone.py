"""An in-memory ownership backend that supports failure injection and step-by-step execution."""

import contextlib
import types
from collections import defaultdict
from collections.abc import Callable, Collection, Coroutine, Generator, Sequence
from dataclasses import dataclass, field
from enum import Enum
from typing import Any

from lib.zonemodel.name import Fqdn
from ownership.backends.protocol import TxtRecord
from ownership.codec.encoding import MAX_VALUE_BYTES
from ownership.errors import ConflictError, OutcomeUnknownError, UnavailableError
from ownership.naming import OwnerID, is_marker_name, state_hash, state_names

ZONE = Fqdn("example.com")


class CallOutcome(Enum):
    """The simulated outcome of a backend call."""

    DONE = "done"
    LOST = "applied, response lost"
    UNSENT = "request lost"
    CONFLICT = "spurious conflict"
    LATE = "applied late, response lost"


@types.coroutine
def yield_control() -> Generator[None]:
    """Suspend the coroutine so that the test can run other work or abandon it."""
    yield


@dataclass
class FakeZone:
    """A zone's TXT records and a count of backend calls."""

    texts: dict[Fqdn, set[bytes]] = field(default_factory=lambda: defaultdict(set))
    calls: int = 0
    in_flight: list[tuple[int, Callable[[], None]]] = field(default_factory=list)
    """Delayed writes, each with the call count at which it takes effect."""

    def apply_delayed_writes(self) -> None:
        """Apply the delayed writes that are due."""
        for due in [each for each in self.in_flight if each[0] <= self.calls]:
            self.in_flight.remove(due)
            with contextlib.suppress(ConflictError):
                due[1]()

    def put(self, name: str, *values: bytes) -> None:
        self.texts[Fqdn(name)].update(values)

    def names(self) -> list[str]:
        return sorted(name for name, values in self.texts.items() if values)

    def copy(self) -> FakeZone:
        return FakeZone(defaultdict(set, {name: set(values) for name, values in self.texts.items()}))


@dataclass
class FakeBackend:
    """A backend for a FakeZone. `outcome` maps each zero-based call number to its simulated outcome."""

    content: FakeZone = field(default_factory=FakeZone)
    enumerates: bool = True
    conditional: bool = True
    txt_value_bytes: int = MAX_VALUE_BYTES
    zone: Fqdn = ZONE
    outcome: Callable[[int], CallOutcome] = lambda _: CallOutcome.DONE
    delay: int = 3

    async def list_states(self, owners: Collection[OwnerID]) -> Sequence[TxtRecord]:
        names = set(state_names(self.zone, owners))
        if self.enumerates:
            names = {name for name in self.content.texts if state_hash(name, self.zone) is not None}
        return await self._read(lambda: self._texts(names))

    async def list_markers(self) -> Sequence[TxtRecord]:
        names = {name for name in self.content.texts if is_marker_name(name, self.zone)}
        return await self._read(lambda: self._texts(names))

    async def read_txt(self, name: Fqdn) -> Sequence[bytes]:
        return await self._read(lambda: sorted(self.content.texts.get(name, ())))

    async def add_txt(self, name: Fqdn, value: bytes, seen: Collection[bytes]) -> None:
        def add() -> None:
            current = self.content.texts[name]
            if self.conditional and value not in current and current != set(seen):
                raise ConflictError(f"{name} has other values")
            current.add(value)

        await self._write(add)

    async def delete_txt(self, name: Fqdn, value: bytes) -> None:
        await self._write(lambda: self.content.texts[name].discard(value))

    def _texts(self, names: Collection[Fqdn]) -> list[TxtRecord]:
        return [TxtRecord(name, value) for name in names for value in self.content.texts.get(name, ())]

    async def _read[T](self, read: Callable[[], T]) -> T:
        await yield_control()
        self.content.apply_delayed_writes()
        found = read()
        await yield_control()
        if self._next() is not CallOutcome.DONE:
            raise UnavailableError("read timed out")
        return found

    async def _write(self, write: Callable[[], None]) -> None:
        await yield_control()
        outcome = self._next()
        if outcome is CallOutcome.LATE:
            self.content.in_flight.append((self.content.calls + self.delay, write))
        if outcome in {CallOutcome.DONE, CallOutcome.LOST}:
            write()
        await yield_control()
        if outcome is CallOutcome.CONFLICT:
            raise ConflictError("simulated conflict")
        if outcome is not CallOutcome.DONE:
            raise OutcomeUnknownError("write timed out")

    def _next(self) -> CallOutcome:
        self.content.apply_delayed_writes()
        self.content.calls += 1
        return self.outcome(self.content.calls - 1)


def run[T](coroutine: Coroutine[Any, Any, T]) -> T:
    """Run a coroutine to completion without an event loop."""
    while True:
        try:
            coroutine.send(None)
        except StopIteration as end:
            value: T = end.value
            return value


def run_until(coroutine: Coroutine[Any, Any, object], steps: int) -> bool:
    """Advance a coroutine by at most `steps` suspensions and return whether it finished."""
    for _ in range(steps):
        try:
            coroutine.send(None)
        except StopIteration:
            return True
    return False
