"""Many writes in one HTTP request, which only the embedded API server accepts.

A batch changes how writes travel, and nothing else. The server passes each write to the handler of a single request,
and returns its own response. So a caller sends single writes, and handles their errors as it does on Kubernetes.

A write and its response each take two lines: a JSON array that describes it, and its JSON body.
"""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Final, NamedTuple

import orjson

from lib.kube.errors import Unavailable

BATCH_PATH: Final = "/batch"
BATCH_HEADER: Final = "Dns-Api-Batch"
"""The response header by which a server says that it accepts batches."""
BATCH_MEDIA_TYPE: Final = "application/jsonl"
MAX_BATCH_WRITES: Final = 100
MAX_BATCH_BYTES: Final = 120 * 1024
"""The size at which a client ends a batch. The server closes the connection after a request of more than 128 KiB."""

_IS_BATCHING: Final = ContextVar("is_batching", default=False)


@contextmanager
def batching() -> Iterator[None]:
    """Let the concurrent writes of the block share requests, if the server accepts batches."""
    token = _IS_BATCHING.set(True)
    try:
        yield
    finally:
        _IS_BATCHING.reset(token)


def is_batching() -> bool:
    return _IS_BATCHING.get()


class BatchedWrite(NamedTuple):
    """One request in a batch. `path` is percent-encoded."""

    method: str
    path: str
    query: Mapping[str, str]
    media_type: str
    body: bytes

    def encode(self) -> bytes:
        return b"%s\n%s\n" % (orjson.dumps(self[:-1]), self.body)


class BatchedResponse(NamedTuple):
    """The response to one write of a batch. `warnings` are the values of its Warning headers."""

    code: int
    warnings: Sequence[str]
    body: bytes

    def encode(self) -> bytes:
        return b"%s\n%s\n" % (orjson.dumps(self[:-1]), self.body)


def split_entries(content: bytes) -> list[tuple[bytes, bytes]]:
    """Return the two lines of each write or response. Raises ValueError if there are too many, or one is incomplete."""
    *lines, rest = content.split(b"\n", 2 * MAX_BATCH_WRITES)
    if rest or len(lines) % 2:
        raise ValueError(f"must have two complete lines for each of at most {MAX_BATCH_WRITES} writes")
    return list(zip(lines[::2], lines[1::2], strict=True))


class BatchQueue:
    """The writes that wait for a batch. One batch is sent at a time, and the writes that arrive meanwhile form the next.

    `post` sends the body of a batch, and returns that of the response.
    """

    def __init__(self, post: Callable[[bytes], Awaitable[bytes]]) -> None:
        self._post = post
        self._waiting: deque[tuple[bytes, asyncio.Future[BatchedResponse]]] = deque()
        self._sender: asyncio.Task[None] | None = None

    async def send(self, write: BatchedWrite) -> BatchedResponse:
        """Return the response to a write. Raises KubeError if its whole batch has failed."""
        response: asyncio.Future[BatchedResponse] = asyncio.get_running_loop().create_future()
        self._waiting.append((write.encode(), response))
        if self._sender is None or self._sender.done():
            self._sender = asyncio.create_task(self._send_all())
        return await response

    async def close(self) -> None:
        sender, self._sender = self._sender, None  # After a prompt, a command opens its client on another event loop.
        if sender is not None:
            sender.cancel()
            await asyncio.wait([sender])

    async def _send_all(self) -> None:
        futures: list[asyncio.Future[BatchedResponse]] = []
        try:
            while self._waiting:
                await self._wait_for_stragglers()
                if batch := self._take_batch():
                    futures = list(batch)
                    await self._send_batch(batch)
        finally:
            # After a cancellation, as when the client closes, no writer may be left waiting.
            for each in (*futures, *(response for _, response in self._waiting)):
                each.cancel()

    async def _wait_for_stragglers(self) -> None:
        """Let the other tasks run for as long as they add writes. This takes no timer, so it delays no lone write."""
        count = 0
        while count < len(self._waiting) < MAX_BATCH_WRITES:
            count = len(self._waiting)
            await asyncio.sleep(0)

    def _take_batch(self) -> dict[asyncio.Future[BatchedResponse], bytes]:
        batch: dict[asyncio.Future[BatchedResponse], bytes] = {}
        size_bytes = 0
        while self._waiting and len(batch) < MAX_BATCH_WRITES:
            size_bytes += len(self._waiting[0][0])
            if batch and size_bytes > MAX_BATCH_BYTES:
                break
            encoded, response = self._waiting.popleft()
            if not response.cancelled():
                batch[response] = encoded
        return batch

    async def _send_batch(self, batch: Mapping[asyncio.Future[BatchedResponse], bytes]) -> None:
        try:
            responses = _decode_responses(await self._post(b"".join(batch.values())), len(batch))
        except Exception as error:  # noqa: BLE001 - each writer raises it
            for future in batch:
                if not future.cancelled():
                    future.set_exception(error)
            return
        for future, response in zip(batch, responses, strict=True):
            if not future.cancelled():
                future.set_result(response)


def _decode_responses(content: bytes, count: int) -> list[BatchedResponse]:
    try:
        responses = [BatchedResponse._make((*orjson.loads(head), body)) for head, body in split_entries(content)]
    except (ValueError, TypeError) as error:
        raise Unavailable(f"the response to a batch is malformed: {content[:60]!r}") from error
    if len(responses) != count:
        raise Unavailable(f"the response to a batch of {count} writes has {len(responses)} results")
    return responses
