"""Random RecordSet writers that track the valid states after a crash.

An acknowledged write must be stored. A write without a response may or may not be stored.
"""

import random
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any

from controllers.api.group import RECORD_SETS
from lib.kube.errors import AlreadyExists, RetryableError
from tests.product.claim import Claim, claim
from tests.product.harness import Harness, Object

DELETED_SHARE = 0.2
VALUES: dict[str, Callable[[int], str]] = {
    "A": lambda number: f"192.0.{number % 256}.{number // 256 % 256}",
    "AAAA": lambda number: f"2001:db8::{number % 65536:x}",
    "TXT": lambda number: f"value {number}",
    "MX": lambda number: f"{number % 1000} mx{number}.example.net",
    "CNAME": lambda number: f"target-{number}.example.net",
}


@dataclass(slots=True)
class TrackedRecord:
    """The possible states of one RecordSet, where None means absent.

    `states` lists the values that may be stored now. `window` contains those that may have been served since the
    last convergence.
    """

    owner: str
    type: str
    states: list[Claim | None] = field(default_factory=lambda: [None])
    window: set[Claim | None] = field(default_factory=lambda: {None})

    @property
    def name(self) -> str:
        return claim(self.owner, self.type).name

    @property
    def state(self) -> Claim | None:
        """The stored value, which must be unambiguous."""
        (state,) = self.states
        return state

    def resolve(self, obj: Object | None) -> None:
        """Narrow the possible states to the observed object, failing if it matches none."""
        deleting = obj is not None and "deletionTimestamp" in obj["metadata"]
        if obj is None or deleting:
            assert None in self.states, f"{self.name} was acknowledged and is lost; it may be {self.states}"
            self.states = [None]
            return
        found = [each for each in self.states if each is not None and each.manifest()["spec"] == obj["spec"]]
        assert found, f"{self.name} is {obj['spec']}, it may be {self.states}"
        self.states = [found[0]]

    def mark_served(self) -> None:
        """Record that the stored value is being served."""
        self.window = {self.state}


def make_tracked_records(count: int) -> list[TrackedRecord]:
    """Return `count` records, cycling through the record types."""
    types = list(VALUES)
    return [TrackedRecord(f"name-{number}", types[number % len(types)]) for number in range(count)]


class Writer:
    """A sequential writer with exclusive use of its records."""

    def __init__(self, tracked: list[TrackedRecord], seed: int) -> None:
        self.acknowledged = 0
        self._records = tracked
        self._random = random.Random(seed)

    async def run(self, harness: Harness) -> None:
        """Write until the API no longer answers."""
        try:
            while True:
                await self._write(harness, self._random.choice(self._records))
        except RetryableError:
            return

    async def _write(self, harness: Harness, record: TrackedRecord) -> None:
        if record.state is None:
            await self._attempt(record, self._new(record), lambda desired: _create(harness, desired))
        elif self._random.random() < DELETED_SHARE:
            await self._attempt(record, None, lambda _: _delete(harness, record))
        else:
            await self._attempt(record, self._new(record), lambda desired: _edit(harness, desired))

    async def _attempt(
        self, record: TrackedRecord, desired: Claim | None, write: Callable[[Any], Awaitable[bool]]
    ) -> None:
        before = record.state
        record.states = [before, desired]
        record.window.add(desired)
        done = await write(desired)  # If this raises, both states remain possible.
        record.states = [desired if done else before]
        self.acknowledged += done

    def _new(self, record: TrackedRecord) -> Claim:
        number = self._random.randrange(2**32)
        return claim(record.owner, record.type, VALUES[record.type](number), ttl=1 + number % 1000)


async def _create(harness: Harness, desired: Claim) -> bool:
    manifest = desired.manifest()
    manifest["metadata"]["namespace"] = harness.namespace
    try:
        await harness.client.create(RECORD_SETS, manifest)
    except AlreadyExists:  # The previous object is still terminating.
        return False
    return True


async def _edit(harness: Harness, desired: Claim) -> bool:
    patch = {"spec": desired.manifest()["spec"]}
    await harness.client.patch_merge(RECORD_SETS, patch, namespace=harness.namespace, name=desired.name)
    return True


async def _delete(harness: Harness, record: TrackedRecord) -> bool:
    await harness.delete(RECORD_SETS, record.name)
    return True
