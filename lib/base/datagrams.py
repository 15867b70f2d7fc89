"""Reading and answering UDP datagrams in batches, with recvmmsg(2) and sendmmsg(2).

The socket module needs two system calls for each datagram, and converts the client's address to text and back. That takes
a sixth of the time of a cached DNS response. Here a reply reuses the buffer, the address and the packet info of its request.
"""

import ctypes
import mmap
import os
import socket
import struct
from collections.abc import Sequence
from functools import lru_cache, partial
from typing import Any, Final, NamedTuple

BATCH_SIZE: Final = 64

_MAX_DATAGRAM_BYTES: Final = 65535
_SLOT_BYTES: Final = 65536 + 256
"""The distance between two buffers. With a power of two, all of them would compete for the same lines of the CPU's cache."""
_ADDRESS_BYTES: Final = 32
_CONTROL_BYTES: Final = 64
_CONTROL_HEADER: Final = struct.Struct("Nii")
_WORD_BYTES: Final = 4

_ADDRESS_LAYOUTS: Final = {socket.AF_INET: struct.Struct("!2xH4s24x"), socket.AF_INET6: struct.Struct("!2xH4x16s8x")}
"""The port and the host in a `sockaddr_in` and a `sockaddr_in6`."""
_SCOPE_LAYOUT: Final = struct.Struct("=24xI")
_INTERFACE_OFFSETS: Final = {socket.AF_INET: 0, socket.AF_INET6: 16}
"""The position of the interface index in an `in_pktinfo` and an `in6_pktinfo`."""

_libc: Final = ctypes.CDLL(None, use_errno=True)
_libc.recvmmsg.argtypes = (ctypes.c_int, ctypes.c_void_p, ctypes.c_uint, ctypes.c_int, ctypes.c_void_p)
_libc.sendmmsg.argtypes = (ctypes.c_int, ctypes.c_void_p, ctypes.c_uint, ctypes.c_int)

type Request = tuple[bytes, tuple[str, int]]
"""A datagram, with the host and port that sent it."""


class ReturnPath(NamedTuple):
    """The arguments of `socket.sendmsg` that make a datagram the reply to a request."""

    peer: tuple[Any, ...]
    ancillary: Sequence[tuple[int, int, bytes]] = ()


class _IoVector(ctypes.Structure):
    _fields_ = (("base", ctypes.c_void_p), ("size", ctypes.c_size_t))


class _MessageHeader(ctypes.Structure):
    _fields_ = (
        ("address", ctypes.c_void_p),
        ("address_size", ctypes.c_uint),
        ("vectors", ctypes.c_void_p),
        ("vector_count", ctypes.c_size_t),
        ("control", ctypes.c_void_p),
        ("control_size", ctypes.c_size_t),
        ("flags", ctypes.c_int),
    )


class _Message(ctypes.Structure):
    _fields_ = (("header", _MessageHeader), ("received_size", ctypes.c_uint))


class Datagrams:
    """The requests on a non-blocking UDP socket.

    If the socket reports packet info, a reply comes from the address that its request was sent to. Clients require that
    of a server that listens on a wildcard address.
    """

    def __init__(self, sock: socket.socket) -> None:
        self._socket = sock
        self._layout = _ADDRESS_LAYOUTS[sock.family]
        self._format_host = lru_cache(4096)(partial(socket.inet_ntop, sock.family))
        self._data = mmap.mmap(-1, BATCH_SIZE * _SLOT_BYTES, mmap.MAP_PRIVATE)  # Unused pages take no memory.
        self._addresses = bytearray(BATCH_SIZE * _ADDRESS_BYTES)
        self._controls = bytearray(BATCH_SIZE * _CONTROL_BYTES)
        self._vectors, self._messages = (_IoVector * BATCH_SIZE)(), (_Message * BATCH_SIZE)()
        for slot, (vector, message) in enumerate(zip(self._vectors, self._messages, strict=True)):
            vector.base, vector.size = _address_of(self._data, slot * _SLOT_BYTES), _MAX_DATAGRAM_BYTES
            address = _address_of(self._addresses, slot * _ADDRESS_BYTES)
            control = _address_of(self._controls, slot * _CONTROL_BYTES)
            message.header = _MessageHeader(
                address, _ADDRESS_BYTES, ctypes.addressof(vector), 1, control, _CONTROL_BYTES
            )
        self._blank = [(memoryview(each).cast("B"), bytes(each)) for each in (self._vectors, self._messages)]
        # Views of one field in every slot. They are several times faster than the attributes of ctypes.
        self._reply_sizes = _column(self._vectors, "N", _IoVector.size.offset)
        self._request_sizes = _column(self._messages, "I", _Message.received_size.offset)
        self._interfaces = _column(self._controls, "I", _CONTROL_HEADER.size + _INTERFACE_OFFSETS[sock.family])
        self._any_interface = memoryview(bytes(BATCH_SIZE * _WORD_BYTES)).cast("I")
        self._first_slot = 0
        self.unanswered: list[Request] = []
        """The requests that `receive` has read, and that `send` has not got replies for."""

    def receive(self) -> None:
        """Fill `unanswered`, which must be empty. Raises OSError, and BlockingIOError if there is no request."""
        for view, blank in self._blank:
            view[:] = blank
        count = _libc.recvmmsg(self._socket.fileno(), self._messages, BATCH_SIZE, 0, None)
        if count < 0:
            raise _last_error()
        self._interfaces[:] = self._any_interface  # The route back to the client can use another interface.
        data, format_host = self._data, self._format_host
        starts = range(0, count * _SLOT_BYTES, _SLOT_BYTES)
        slots = zip(starts, self._request_sizes, self._layout.iter_unpack(self._addresses), strict=False)
        self._first_slot = 0
        self.unanswered = [
            (data[start : start + size], (format_host(host), port)) for start, size, (port, host) in slots
        ]

    def send(self, replies: Sequence[bytes | None]) -> list[OSError]:
        """Reply to as many requests from the start of `unanswered`. None sends nothing. Return the errors."""
        data, sizes, errors = self._data, self._reply_sizes, []
        first = self._first_slot
        for slot, reply in enumerate(replies, first):
            if reply is None:  # One system call sends consecutive slots.
                errors += self._send_slots(first, slot)
                first = slot + 1
            else:
                start = slot * _SLOT_BYTES
                sizes[slot] = size = len(reply)
                data[start : start + size] = reply
        self._first_slot += len(replies)
        del self.unanswered[: len(replies)]
        return errors + self._send_slots(first, self._first_slot)

    def return_path(self, index: int) -> ReturnPath:
        """Return how to reply later to the request at `index` in `unanswered`."""
        slot = self._first_slot + index
        peer: tuple[Any, ...] = self.unanswered[index][1]
        if self._socket.family == socket.AF_INET6:
            peer = (*peer, 0, *_SCOPE_LAYOUT.unpack_from(self._addresses, slot * _ADDRESS_BYTES))
        if not self._messages[slot].header.control_size:
            return ReturnPath(peer)
        control = bytes(self._controls[slot * _CONTROL_BYTES : (slot + 1) * _CONTROL_BYTES])
        size, level, kind = _CONTROL_HEADER.unpack_from(control)
        return ReturnPath(peer, [(level, kind, control[_CONTROL_HEADER.size : size])])

    def _send_slots(self, first: int, end: int) -> list[OSError]:
        errors = []
        while first < end:
            count = _libc.sendmmsg(self._socket.fileno(), ctypes.byref(self._messages[first]), end - first, 0)
            if count < 0:  # The error is about the first message.
                errors.append(_last_error())
            first += max(count, 1)
        return errors


def _address_of(buffer: mmap.mmap | bytearray, offset: int) -> int:
    return ctypes.addressof(ctypes.c_char.from_buffer(buffer, offset))


def _column(table: Any, code: Any, offset: int) -> memoryview:
    """Return a view of the integer at `offset` in each of the slots of `table`. `code` is its type, as in `struct`."""
    view: memoryview = memoryview(table).cast("B").cast(code)
    return view[offset // view.itemsize :: len(view) // BATCH_SIZE]


def _last_error() -> OSError:
    return OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
