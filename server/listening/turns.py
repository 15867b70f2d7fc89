"""Round-robin scheduling of TCP work by client, so that more connections give a client no more time."""

import asyncio
from collections import OrderedDict, deque
from collections.abc import Callable
from typing import Final

from lib.base.system import monotonic

TIME_SLICE_S: Final = 0.002
"""The time after which a batch ends, and after which no more batches start in an iteration of the event loop."""
MAX_BATCHES_PER_ITERATION: Final = 64


class ClientTurns:
    """A queue of batches for each client. The clients take turns, with one batch each."""

    def __init__(self) -> None:
        self._queues: OrderedDict[str, deque[Callable[[], None]]] = OrderedDict()
        self._waiting = 0
        self._is_scheduled = False

    def add(self, client: str, answer_batch: Callable[[], None]) -> None:
        """Call `answer_batch` in a later turn of the client."""
        if client not in self._queues:
            self._queues[client] = deque()
        self._queues[client].append(answer_batch)
        self._waiting += 1
        self._schedule()

    def _schedule(self) -> None:
        if self._waiting and not self._is_scheduled:
            self._is_scheduled = True
            asyncio.get_running_loop().call_soon(self._run)

    def _run(self) -> None:
        deadline = monotonic() + TIME_SLICE_S
        try:
            for _ in range(min(self._waiting, MAX_BATCHES_PER_ITERATION)):
                client, queue = self._queues.popitem(last=False)
                answer_batch = queue.popleft()
                self._waiting -= 1
                if queue:
                    self._queues[client] = queue
                answer_batch()
                if monotonic() > deadline:
                    break
        finally:
            self._is_scheduled = False
            self._schedule()
