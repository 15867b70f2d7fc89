"""Calls in both directions between `dns-api up` and its name server process, over a socket pair.

The parent sends pickles. The child is not trusted, so it sends JSON of a bounded size.
"""

import asyncio
import pickle
from collections.abc import Awaitable, Callable, Mapping
from enum import StrEnum
from itertools import count
from typing import Any, Final

import orjson
import structlog

from dns_api.standalone.store.errors import DataDirUnusableError
from server.answer.forward import MAX_PENDING
from server.listening.sockets import ListenError
from server.process import STARTUP_ERRORS

MAX_CHILD_MESSAGE_BYTES: Final = 256 * 1024
"""The largest message has one DNS message in hexadecimal."""
MAX_OPEN_CALLS: Final = 8 * MAX_PENDING
_LENGTH_BYTES: Final = 4

type Handler = Callable[..., Awaitable[object]]

log = structlog.get_logger(__name__)


class CallError(OSError):
    """The other process has ended, or has reported an error."""


_DISTINCT_ERRORS: Final = {each.__name__: each for each in (ListenError, DataDirUnusableError)}
"""The errors that keep their type, because the caller handles them differently."""
CALL_ERRORS: Final = (OSError, ListenError, DataDirUnusableError)
_EXPECTED_ERRORS: Final = (*STARTUP_ERRORS, DataDirUnusableError)
_CLOSED: Final = "the name server process has ended unexpectedly; see the log for the cause"


class _Kind(StrEnum):
    CALL = "call"
    CANCEL = "cancel"
    RESULT = "result"
    ERROR = "error"


class Channel:
    """One end of the connection. The other end can call `handlers` by name. Calls complete only during `run`."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, *, is_parent: bool) -> None:
        self._reader, self._writer = reader, writer
        self._is_parent = is_parent
        self._numbers = count()
        self._results: dict[int, asyncio.Future[Any]] = {}
        self._open_calls: dict[int, asyncio.Task[None]] = {}

    async def call(self, method: str, *arguments: object) -> Any:
        """Return the result of the other end's handler, which is cancelled with this call. Raises CALL_ERRORS."""
        if not self._writer.is_closing():
            await self._writer.drain()  # Calls must not pile up in memory while the other process is stopped.
        if self._writer.is_closing():
            raise CallError(_CLOSED)
        number = next(self._numbers)
        result = self._results[number] = asyncio.get_running_loop().create_future()
        self._send(_Kind.CALL, number, (method, arguments))
        try:
            return await result
        finally:
            del self._results[number]
            if result.cancelled():
                self._send(_Kind.CANCEL, number, None)

    async def run(self, handlers: Mapping[str, Handler]) -> None:
        """Receive messages until the other end closes the connection or breaks the protocol."""
        try:
            while True:
                self._dispatch(await self._receive(), handlers)
                await asyncio.sleep(0)  # A flood of forwarded requests gets only one turn among the other tasks.
        except EOFError, OSError:
            pass
        except (ValueError, TypeError, LookupError) as error:
            log.warning("Invalid message between the name server and its parent.", error=type(error).__name__)
        finally:
            await self._close()

    async def _close(self) -> None:
        self._writer.transport.abort()
        for result in self._results.values():
            if not result.done():
                result.set_exception(CallError(_CLOSED))
        for task in self._open_calls.values():
            task.cancel()
        await asyncio.gather(*self._open_calls.values(), return_exceptions=True)

    async def _receive(self) -> Any:
        size_bytes = int.from_bytes(await self._reader.readexactly(_LENGTH_BYTES))
        if not self._is_parent:
            return pickle.loads(await self._reader.readexactly(size_bytes))
        if size_bytes > MAX_CHILD_MESSAGE_BYTES:
            raise ValueError("the message is too large")
        await self._writer.drain()  # A child that does not read its results gets no more of them.
        return orjson.loads(await self._reader.readexactly(size_bytes))

    def _send(self, kind: _Kind, number: int, body: object) -> None:
        message = (kind.value, number, body)
        data = pickle.dumps(message) if self._is_parent else orjson.dumps(message, default=list)
        if not self._writer.is_closing():
            self._writer.write(len(data).to_bytes(_LENGTH_BYTES) + data)

    def _dispatch(self, message: Any, handlers: Mapping[str, Handler]) -> None:
        kind, number, body = message
        result = self._results.get(number)
        match _Kind(kind):
            case _Kind.CALL:
                method, arguments = body
                self._accept(number, handlers[method], arguments)
            case _Kind.CANCEL if number in self._open_calls:
                self._open_calls[number].cancel()
            case _Kind.RESULT if result is not None and not result.done():
                result.set_result(body)
            case _Kind.ERROR if result is not None and not result.done():
                name, text = body
                result.set_exception(_DISTINCT_ERRORS.get(name, CallError)(str(text)))
            case _:
                pass  # A cancellation and a result have crossed.

    def _accept(self, number: int, handler: Handler, arguments: Any) -> None:
        if number in self._open_calls:
            raise ValueError("the call is already open")
        if len(self._open_calls) >= MAX_OPEN_CALLS:
            self._send(_Kind.ERROR, number, ("", "too many requests are in progress"))
            return
        task = self._open_calls[number] = asyncio.create_task(self._answer(number, handler, arguments))
        task.add_done_callback(lambda _: self._open_calls.pop(number))

    async def _answer(self, number: int, handler: Handler, arguments: Any) -> None:
        try:
            self._send(_Kind.RESULT, number, await handler(*arguments))
        except _EXPECTED_ERRORS as error:
            self._send(_Kind.ERROR, number, (type(error).__name__, str(error)))
        except Exception:  # One failing call must not affect the others.
            log.exception("A call between the name server and its parent failed.")
            self._send(_Kind.ERROR, number, ("", "internal error; see the log for the cause"))
